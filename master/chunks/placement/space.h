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

/* The servers that space_count counts, those of one file system together. Free the array. */
const struct registry_server **space_list_servers(const struct registry *registry,
                                                  const bool *assumed_down, size_t *ret_count);
bool space_is_shared(const struct registry_server *one, const struct registry_server *other);
bool space_is_writable(const struct registry_server *server);
uint64_t space_writable_bytes(const struct registry_server *server);

/* Counts the servers that are up, except those marked in assumed_down (by slot; may be NULL). */
struct space space_count(const struct registry *registry, const bool *assumed_down);

#endif
