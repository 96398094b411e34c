/* snapshots: gfsctl snapshots. Public header of client/gfsctl/snapshots. Layer 7. */
#ifndef GFSCTL_SNAPSHOTS_H
#define GFSCTL_SNAPSHOTS_H

#include "client/gfsctl/core/core.h"

/* A name with the time, on the heap. number: from 1, for further ones in the same second. */
char *snapshots_dated_name(const char *prefix, unsigned number);
/* Takes a snapshot with such a name, and returns that. NULL: it failed, and has said why. */
char *snapshots_create_dated(const struct ctl *ctl, const char *dir, const char *prefix);

#endif
