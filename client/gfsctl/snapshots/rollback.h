/* rollback: gfsctl snapshots rollback. Part of snapshots.h. */
#ifndef GFSCTL_SNAPSHOTS_ROLLBACK_H
#define GFSCTL_SNAPSHOTS_ROLLBACK_H

#include "client/gfsctl/core/core.h"

/* A name with the time, on the heap. number: from 1, for further ones in the same second. */
char *snapshots_dated_name(const char *prefix, unsigned number);
/* Rolls the directory back to its snapshot `name`, after taking one with such a name, unless the
 * prefix is NULL. Prints its failures. */
bool snapshots_roll_back(const struct ctl *ctl, const char *dir, const char *name,
                         const char *prefix);
/* Prints its failures and a summary. */
enum ctl_exit rollback_command(const struct ctl *ctl, const char *path, const char *name);

#endif
