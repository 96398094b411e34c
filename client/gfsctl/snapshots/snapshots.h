/* snapshots: gfsctl snapshots. Public header of client/gfsctl/snapshots. Layer 7. */
#ifndef GFSCTL_SNAPSHOTS_H
#define GFSCTL_SNAPSHOTS_H

#include "client/gfsctl/core/core.h"

extern const char snapshots_help[];
enum ctl_exit snapshots_check(struct ctl *ctl);
enum ctl_exit snapshots_run(struct ctl *ctl);

#endif
