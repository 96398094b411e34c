/* service: gfsctl replication serve. It claims the pairs on which no other process works. */
#ifndef GFSCTL_REPLICATION_SERVICE_H
#define GFSCTL_REPLICATION_SERVICE_H

#include "client/gfsctl/core/core.h"

/* Connects by itself, outlasts all failures, and returns after a signal. */
enum ctl_exit service_run(struct ctl *ctl);

#endif
