/*
 * recovery: a side that knows less never overwrites one that knows more.
 *
 * A cluster that was restored, rebuilt or rolled back only adds to the copies that it made before,
 * until `gfsctl rollback finish`. The way back is in update.h.
 */
#ifndef GFSCTL_ARCHIVE_RECOVERY_H
#define GFSCTL_ARCHIVE_RECOVERY_H

#include <stdbool.h>

struct ctl;
struct run;

/* Tells the user why the target keeps its files. Also for a plain mirror. */
void recovery_warn(const struct ctl *ctl, const char *target);
/* Asks the open source for its recovery and its moment, which a new copy records. Prints its
 * failure. */
bool recovery_load(struct run *run);
/* If the open target is older than that recovery, the run only adds to it. If it is older than a
 * finished one, the run compares all contents. It leaves out each directory whose restore is
 * unfinished. False: that is the top, and it has said so. */
bool recovery_check_target(struct run *run);
/* That, or --update: the keys and limits that the target has may be the newer ones. */
bool recovery_keeps_target(const struct run *run);

#endif
