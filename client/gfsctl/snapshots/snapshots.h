/* snapshots: gfsctl snapshots. Public header of client/gfsctl/snapshots. Layer 7. */
#ifndef GFSCTL_SNAPSHOTS_H
#define GFSCTL_SNAPSHOTS_H

#include "rollback.h"

#endif
