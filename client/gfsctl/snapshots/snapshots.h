/* snapshots: gfsctl snapshots. Public header of client/gfsctl/snapshots. Layer 7. */
#ifndef GFSCTL_SNAPSHOTS_H
#define GFSCTL_SNAPSHOTS_H

#include "client/gfsctl/core/core.h"

/* A name with the time, on the heap. number: from 1, for further ones in the same second. */
char *snapshots_dated_name(const char *prefix, unsigned number);
/* Rolls the directory back to its snapshot `name`, after taking one with such a name, unless the
 * prefix is NULL. Prints its failures. */
bool snapshots_roll_back(const struct ctl *ctl, const char *dir, const char *name,
                         const char *prefix);

#endif
