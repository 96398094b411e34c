/* space: the disk space of the chunkservers that are up, and how much of it takes data. Layer 5,
 * pure. */
#ifndef MASTER_SPACE_H
#define MASTER_SPACE_H

#include "master/cluster/servers/servers.h"

/* Free space that several chunkservers share, on one file system of one machine, counts once. */
struct space {
    uint64_t capacity_bytes; /* used, plus free on the disks */
    uint64_t used_bytes;
    uint64_t writable_bytes; /* free above free_min, on the servers that take chunks */
    uint32_t writable_servers;
    uint32_t full_servers;
    uint32_t failing_servers;
};

/* Counts the servers that are up, except those marked in assumed_down (by slot; may be NULL). */
struct space space_count(const struct registry *registry, const bool *assumed_down);

#endif
