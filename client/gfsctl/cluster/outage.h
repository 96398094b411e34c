/* outage: what the duty of a chunkserver says about the master at its IP address. */
#ifndef GFSCTL_OUTAGE_H
#define GFSCTL_OUTAGE_H

#include "common/health/health.h"
#include "gfs_admin.h"

static inline enum health_outage outage_of_duty(const struct gfs_server_info *server)
{
    if (server->duty == GFS_SERVER_IN_SERVICE) {
        return HEALTH_OUTAGE_NONE;
    }
    return server->duty == GFS_SERVER_MAINTENANCE ? HEALTH_OUTAGE_ANNOUNCED : HEALTH_OUTAGE_UNKNOWN;
}

#endif
