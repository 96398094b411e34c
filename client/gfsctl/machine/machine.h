/*
 * machine: `gfsctl init`, `join`, `recover` and `leave`, which set up and run one machine of a
 * secure cluster. Public header of client/gfsctl/machine.
 */
#ifndef GFSCTL_MACHINE_H
#define GFSCTL_MACHINE_H

#include "client/gfsctl/core/core.h"

#define MACHINE_OPTIONS                                                                        \
    (CTL_BIT(CTL_OPTION_INSTALL) | CTL_BIT(CTL_OPTION_ADDRESS) | CTL_BIT(CTL_OPTION_METRICS) | \
     CTL_BIT(CTL_OPTION_STATE) | CTL_BIT(CTL_OPTION_MOUNT) | CTL_BIT(CTL_OPTION_S3) |          \
     CTL_BIT(CTL_OPTION_MOUNT_OPTIONS) | CTL_BIT(CTL_OPTION_MACHINE_NAME) |                    \
     CTL_BIT(CTL_OPTION_BIN) | CTL_LOCAL)

enum ctl_exit machine_init(struct ctl *ctl);
enum ctl_exit machine_join(struct ctl *ctl);
enum ctl_exit machine_recover(struct ctl *ctl);
enum ctl_exit machine_leave(struct ctl *ctl);

#endif
