/* status: the cluster's health on one screen. Public header of client/gfsctl/status. Layer 7. */
#ifndef GFSCTL_STATUS_COMMAND_H
#define GFSCTL_STATUS_COMMAND_H

#include "client/gfsctl/core/core.h"

/* Connects by itself, because a cluster that does not answer also has a status. */
enum ctl_exit status_run(struct ctl *ctl);

#endif
