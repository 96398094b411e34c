/* status: the cluster's health on one screen. Public header of client/gfsctl/status. Layer 7. */
#ifndef GFSCTL_STATUS_COMMAND_H
#define GFSCTL_STATUS_COMMAND_H

#include "client/gfsctl/core/core.h"

#endif
