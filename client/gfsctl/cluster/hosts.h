/* hosts: which machine each chunkserver runs on. Private to this module. Floor 7. */
#ifndef GFSCTL_HOSTS_H
#define GFSCTL_HOSTS_H

#include "gfs.h"

struct hosts {
    struct gfs_fact *by_id; /* sorted by server id */
    size_t count;
};

enum gfs_err hosts_load(struct gfs *fs, struct hosts *ret_hosts) GFS_MUST_CHECK;
void hosts_release(struct hosts *hosts);
/* "" if it is not known. */
const char *hosts_of_server(const struct hosts *hosts, const char *id);
/* The number of machines with a good replica. */
uint32_t hosts_of_replicas(const struct hosts *hosts, const struct gfs_replica *replicas,
                           uint32_t count);

#endif
