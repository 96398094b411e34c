/* accounts: users and groups by name and by number. Those of the cluster's roster come first: it is
 * $GFS_NAMES, else ~/.gfs/names or /etc/gfs/names. Then come those of this machine. One thread. */
#ifndef GFSCTL_ACCOUNTS_H
#define GFSCTL_ACCOUNTS_H

#include <stdbool.h>

#include "client/gfsctl/core/core.h"
#include "client/lib/admin/admin.h"
#include "common/auth/auth.h"

#define ACCOUNTS_SYSTEM_IDS 1000U /* lower ids are those of system accounts */

/* With a self-renewing credential and no $GFS_NAMES, the roster comes from this run's cluster. */
void accounts_use_cluster(const struct ctl *ctl);

/* Of this machine alone. False: it knows no such user. Groups beyond AUTH_GIDS_MAX are left out. */
bool accounts_find_local(const char *name, struct auth_ids *ret_ids);

/* In the roster or on this machine. */
bool accounts_has_user(const char *name);
/* Whether the user has a private group with the uid as its id, and no group has the user's name. */
bool accounts_has_unnamed_group(const char *name);
/* On failure the line was printed, with what to do. */
enum ctl_exit accounts_find_user(const struct ctl *ctl, const char *name, struct auth_ids *ret_ids);
enum ctl_exit accounts_find_group(const struct ctl *ctl, const char *name, uint32_t *ret_gid);
/* NULL: it has none. Valid until the next call. */
const char *accounts_user_name(uint32_t uid);
const char *accounts_group_name(uint32_t gid);

/* From a result of account_list. NULL: it has no such name. */
const Gfs__Account *accounts_pick(const Gfs__Accounts *all, const char *name);

/* Applies --uid and --gids, or prints a usage error. */
enum ctl_exit accounts_take_options(const struct ctl *ctl, struct auth_ids *inout_ids);

#endif
