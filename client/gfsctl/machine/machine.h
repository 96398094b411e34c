/*
 * machine: `gfsctl init`, `join`, `recover` and `leave`, which set up and run one machine of a
 * secure cluster. Public header of client/gfsctl/machine.
 */
#ifndef GFSCTL_MACHINE_H
#define GFSCTL_MACHINE_H

#include "client/gfsctl/core/core.h"

#define MACHINE_OPTIONS                                                                        \
    CTL_WITH(INSTALL), CTL_WITH(ADDRESS), CTL_WITH(METRICS), CTL_WITH(STATE), CTL_WITH(MOUNT), \
        CTL_WITH(S3), CTL_WITH(MOUNT_OPTIONS), CTL_WITH(MACHINE_NAME), CTL_WITH(BIN),          \
        CTL_WITH(REJOIN), CTL_WITH(LOCAL)

#endif
