/*
 * chunk_viewer: lists where a chunk's replicas and parts are, for a client or for a chunkserver
 * that builds from them. Layer 6. All results are in the op's memory; if that runs out, op->err
 * says so.
 */
#ifndef MASTER_SERVICE_CHUNK_VIEWER_H
#define MASTER_SERVICE_CHUNK_VIEWER_H

#include "master/core/service/core.h"

struct chunk_viewer {
    struct op *op;
    const struct chunkmap *map;
    struct replica_view view;
    const struct rpc_conn *holder; /* of the tokens */
    bool is_follower;
    bool all_replicas; /* as in ChunksRequest */
    bool only_up;      /* servers that are down are not worth a try */
    bool is_recent;    /* the file has changed lately; never for a follower */
};

/* As in ChunkInfo. Only the primary writes a stream through its page cache. */
bool viewer_is_first_cached(const struct chunk_viewer *viewer, const struct chunk *chunk);
/* Returns how many. */
size_t viewer_replicas(const struct chunk_viewer *viewer, const struct chunk *chunk,
                       Gfs__Replica ***ret_replicas);
/* NULL: the layout has no parts. */
Gfs__Stripes *viewer_stripes(const struct chunk_viewer *viewer, const struct layout *layout);
/* The same for parts that are not in the chunk map yet. slots: their servers. */
Gfs__Stripes *viewer_new_stripes(const struct chunk_viewer *viewer, const struct layout *layout,
                                 const uint16_t *slots);

#endif
