/*
 * forecast: how much of the free space new files can use. Layer 5, pure.
 *
 * The replicas of a chunk need different chunkservers, machines and racks, so the rest of the
 * largest ones is useless, or less safe, once the others are full. The forecast is for constant
 * writing. Slow writing and balancing favour large disks more, and then more fits.
 */
#ifndef MASTER_FORECAST_H
#define MASTER_FORECAST_H

#include "master/cluster/servers/servers.h"

struct forecast {
    uint64_t usable_bytes; /* by all replicas together */
    uint64_t unusable_bytes;
    uint32_t replicas, machines; /* of a new chunk now */
    /* The machine, or rack:NAME, whose last disk ends the writing. "": little is unusable. */
    char limited_by[MACHINE_NAME_BYTES];
};

/* Until a chunk would get fewer replicas or machines than now, or fewer racks than both now and
 * `racks`. A full disk counts as if it had a last byte, so filling one never raises the result. */
struct forecast forecast_make(const struct registry *registry, uint32_t replicas, uint32_t racks);

#endif
