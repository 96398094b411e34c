/*
 * forecast: how much of the free space new files can use. Layer 5, pure.
 *
 * The replicas of a chunk need different chunkservers, so the rest of the largest disks is useless
 * once the others are full. The forecast is for constant writing. Slow writing and balancing favour
 * large disks more, and then more fits.
 */
#ifndef MASTER_FORECAST_H
#define MASTER_FORECAST_H

#include "master/cluster/servers/servers.h"

struct forecast {
    uint64_t usable_bytes; /* by all replicas together */
    uint64_t unusable_bytes;
    char
        limited_by[MACHINE_NAME_BYTES]; /* its last disk ends the writing; "": little is unusable */
};

/* Until a chunk would get fewer replicas. */
struct forecast forecast_make(const struct registry *registry, uint32_t replicas);

#endif
