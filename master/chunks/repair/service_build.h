/* service_build: sends one BUILD to a chunkserver, for a conversion or a repair. Layer 6. */
#ifndef MASTER_SERVICE_BUILD_H
#define MASTER_SERVICE_BUILD_H

#include "build.pb-c.h"
#include "master/core/service/core.h"

struct service_build {
    const Gfs__BuildRequest *msg; /* without `source` and `built` */
    uint16_t target;
    const struct chunk *source; /* a part stands for all parts of its chunk */
    uint32_t length_bytes;      /* of the source */
    /* VERIFY: the servers of new parts, from msg->handle on; NULL: the source's own parts. */
    const uint16_t *built;
    void (*done)(void *arg, enum gfs_err err, uint64_t stored_bytes);
    void *arg;
};

/* On GFS_OK, `done` is called later, on the service's loop. */
enum gfs_err service_build(struct service *service,
                           const struct service_build *build) GFS_MUST_CHECK;

#endif
