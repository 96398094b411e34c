/* steps: the state of one run of init, join, recover or leave, and its steps that wait for other
 * processes. */
#ifndef GFSCTL_STEPS_H
#define GFSCTL_STEPS_H

#include "daemons.h"

#define STEPS_CALL_MS 3000

struct machine {
    struct ctl *ctl;
    struct plan plan;
    struct daemons daemons;
    struct gfs *admin;  /* may be NULL; ctl->fs has the master's credential, if any */
    bool is_rebuilding; /* the master is collecting its metadata from the chunkservers */
    bool follows_rebuild;
    bool old_address_is_taken;    /* by the master of another machine */
    uint64_t unreadable_since_ms; /* chunks have been, while a disk awaits replacement; 0: none */
    char masters[AUTH_MASTERS_BYTES];
    char why[AUTH_DETAIL_BYTES]; /* a step failed */
};

struct machine *steps_new(struct ctl *ctl);
void steps_free(struct machine *machine);

/* On failure it sets `why`. */
typedef enum gfs_err step_fn(struct machine *machine);
/* Repeats it while the cause may pass, and prints the error. In the foreground it has no time
 * limit: after a power cut, the other machines may come late. */
enum ctl_exit steps_retry(struct machine *machine, step_fn *step);
/* Sets `why` to the library's last error, and returns err. */
enum gfs_err steps_note(struct machine *machine, enum gfs_err err);
enum gfs_err steps_connect(struct machine *machine, enum plan_role role, struct gfs **inout_fs);
/* With --credential or the user's login, which must be an administrator's. */
enum gfs_err steps_connect_as_operator(const struct machine *machine, struct gfs **ret_fs);
void steps_disconnect(struct machine *machine);

/* Sets `masters`. */
enum gfs_err steps_reach_cluster(struct machine *machine);
enum gfs_err steps_connect_as_master(struct machine *machine);
enum gfs_err steps_find_servers(struct machine *machine);

#endif
