/*
 * recovery: makes this machine's master the only one of its cluster, from its own metadata, a
 * backup or the chunkservers. The functions print their errors.
 *
 * The other masters are shut out twice: the new term is far above theirs, and their credentials are
 * revoked. A file in the state directory says that a recovery is unfinished, so that any later
 * start continues it.
 */
#ifndef GFSCTL_RECOVERY_H
#define GFSCTL_RECOVERY_H

#include "common/enrolment/enrolment.h"
#include "steps.h"

#define RECOVERY_FILE           "recovering"
#define RECOVERY_OLD_GROUP_FILE "old-masters" /* their addresses, until other machines may join */

/* Fails if the masters that an unfinished recovery replaces have a leader again. */
enum ctl_exit recovery_check_still_needed(const struct plan *plan);
/* Prepares the master's credential and directory. */
enum ctl_exit recovery_begin(struct machine *machine);
bool recovery_is_unfinished(const struct plan *plan);
/* Fails if recovery_begin was interrupted. REQUIRES: no recovery is unfinished. */
enum ctl_exit recovery_check_not_begun(const struct plan *plan);
/* Once the master runs. It starts the chunkservers too. */
enum ctl_exit recovery_finish(struct machine *machine);
/* The machine joins another master instead. */
enum ctl_exit recovery_give_up(struct plan *plan, const struct join_token *token);
/* A step that connects ctl->fs and sets `is_rebuilding`, unless the machine has only disks. */
enum gfs_err recovery_ask(struct machine *machine);
/* Connects ctl->fs again once the rebuild is over. */
enum ctl_exit recovery_await_rebuild(struct machine *machine);

#endif
