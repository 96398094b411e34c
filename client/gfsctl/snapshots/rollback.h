/* rollback: gfsctl snapshots rollback. Part of snapshots.h. */
#ifndef GFSCTL_SNAPSHOTS_ROLLBACK_H
#define GFSCTL_SNAPSHOTS_ROLLBACK_H

#include "client/gfsctl/core/core.h"

/* Prints its failures and a summary. */
enum ctl_exit rollback_command(const struct ctl *ctl, const char *path, const char *name);

#endif
