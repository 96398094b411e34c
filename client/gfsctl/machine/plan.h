/*
 * plan: what this machine is to run, from the command line and from earlier runs. It is checked
 * before a token is used, and remembered only once the machine has credentials.
 */
#ifndef GFSCTL_PLAN_H
#define GFSCTL_PLAN_H

#include "common/auth/auth.h"
#include "settings.h"

#define PLAN_METRICS_OFFSET 100 /* from a chunkserver's port */

#define PLAN_NAME_FILE "machine.name" /* on each disk */
#define PLAN_NAME_MAX  56             /* a credential has room for "mount@" too */

struct daemon_dir;

/* Each has its own credential. */
enum plan_role { PLAN_MASTER, PLAN_CHUNKSERVER, PLAN_S3, PLAN_MOUNT, PLAN_ADMIN, PLAN_ROLES };
extern const char *const plan_role_names[PLAN_ROLES];

struct plan {
    struct ctl *ctl;
    bool installs;
    bool is_new;                          /* there was no machine.conf */
    char name[AUTH_NAME_BYTES];           /* in its credentials; it outlasts a change of address */
    char old_listen[ADDR_TEXT_MAX_BYTES]; /* "": the address stays */
    bool has_master_token;                /* one that this machine has not used before */
    bool restarts;                        /* running daemons have outdated credentials or masters */
    struct layout layout;                 /* `home` is the state directory */
    struct settings settings;
    bool is_new_disk[SETTINGS_DISKS_MAX];
    bool is_replaced[SETTINGS_DISKS_MAX]; /* named with --replace */
    bool is_foreign[SETTINGS_DISKS_MAX];  /* it has another machine's data, and is left alone */
    char credential_dirs[PLAN_ROLES][CHILD_PATH_BYTES];
    char credentials[PLAN_ROLES][CHILD_PATH_BYTES + CHILD_NAME_BYTES];
    struct served_mount mount;
};

/* The operands of ctl are the DIRs. masters: those of the token, or NULL. Prints the error; release
 * it in any case. REQUIRES: *plan is zeroed. */
enum ctl_exit plan_open(struct plan *plan, struct ctl *ctl, const char *masters);
/* Likewise, but only reads what an existing machine remembers. */
enum ctl_exit plan_load(struct plan *plan, struct ctl *ctl);
/* Whether the machine has a state directory, if only with credentials. Changes nothing. */
bool plan_exists(const struct ctl *ctl);
/* The advice to pass --install if an installed machine was not given it, else `otherwise`. */
const char *plan_advise_install(const struct ctl *ctl, const char *otherwise);
enum ctl_exit plan_save(struct plan *plan);
void plan_release(struct plan *plan);

static inline const char *plan_get(const struct plan *plan, enum setting setting)
{
    return plan->settings.values[setting];
}
static inline bool plan_has_moved(const struct plan *plan)
{
    return plan->old_listen[0] != '\0';
}
/* Reads the STAMP of that disk's chunkserver, from 0. False: there is none of this machine. */
bool plan_inspect_disk(const struct plan *plan, int disk, struct daemon_dir *ret_dir);
bool plan_has_disks(const struct plan *plan);
/* Root mounts for all users; any other user mounts for that user alone. */
bool plan_shares_mount(const struct plan *plan);
bool plan_has_credential(const struct plan *plan, enum plan_role role);
/* This machine's address, with a port so much above the master's. */
void plan_address(const struct plan *plan, int offset, char ret_addr[ADDR_TEXT_MAX_BYTES]);

#endif
