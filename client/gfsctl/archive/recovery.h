/*
 * recovery: a side that knows less never overwrites one that knows more.
 *
 * A cluster that was restored, rebuilt or rolled back only adds to the copies that it made before,
 * until `gfsctl rollback finish`. --update is the way back: it fetches what the cluster lacks.
 */
#ifndef GFSCTL_ARCHIVE_RECOVERY_H
#define GFSCTL_ARCHIVE_RECOVERY_H

#include <stdbool.h>

struct ctl;
struct run;

/* Tells the user why the target keeps its files. Also for a plain mirror. */
void recovery_warn(const struct ctl *ctl, const char *target);
/* Asks the open source for its recovery, which a new copy records. Prints its failure. */
bool recovery_load(struct run *run);
/* Sets run->only_adds if the open target is older than that recovery, and run->filter. */
void recovery_check_target(struct run *run);
/* That, or --update: the files, keys and limits that the target has may be the newer ones. */
bool recovery_keeps_target(const struct run *run);

#endif
