/*
 * foreign: chunkservers that were refused because they belong to another cluster. Layer 5, pure.
 *
 * A master that starts on an empty directory founds a new cluster, and cannot know that it should
 * have found an old one. The old cluster's chunkservers are the evidence: they keep connecting.
 */
#ifndef MASTER_FOREIGN_H
#define MASTER_FOREIGN_H

#include "registry.h"

#define FOREIGN_KEEP_MS 15000U /* a chunkserver retries every few seconds */
#define FOREIGN_EMPTY_TEXT \
    "this master is empty, and its chunkservers belong to another cluster: is its disk mounted?"

struct foreign_server {
    uint8_t id[GFS_UUID_BYTES];
    uint8_t cluster_id[GFS_UUID_BYTES];
    char host[REGISTRY_ADDR_MAX_BYTES]; /* that it connected from */
    uint64_t heard_ms;
};

/* Zero it first. */
struct foreign {
    size_t count;
    struct foreign_server servers[REGISTRY_SERVERS_MAX];
};

/* True if the server was added. It is not if it is known already, or if the table is full. */
bool foreign_note(struct foreign *foreign, const struct foreign_server *server);
/* Drops the servers that have stopped connecting. While the cluster has no chunkserver of its own,
 * all are kept: older releases exit when they are refused. */
void foreign_expire(struct foreign *foreign, const struct registry *registry, uint64_t now_ms);
/* Whether the master seems to have started on the wrong directory: it has no chunks, and more
 * chunkservers belong to another cluster than to its own. */
bool foreign_master_looks_empty(const struct foreign *foreign, const struct registry *registry,
                                uint64_t chunk_count);

#endif
