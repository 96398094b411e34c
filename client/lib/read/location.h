/*
 * location: where the chunks of one open file are, as the master told. Pure; no locks of its own
 * except the atomic count of references, since reads in flight keep the location they were sent by.
 *
 * The cache is direct-mapped by chunk index and so bounded: LOCATION_SLOTS chunks. Nothing in it
 * is trusted: a replica that answers otherwise makes the reader drop the entry and ask again.
 */
#ifndef CLIENT_LOCATION_H
#define CLIENT_LOCATION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/base.h"
#include "common/coding/coding.h"
#include "common/token/token.h"
#include "gfs_limits.h"

#define LOCATION_SLOTS 256

struct location_replica {
    uint8_t server[GFS_UUID_BYTES];
    char addr[ADDR_TEXT_MAX_BYTES];
    struct token_pass pass;
    bool near;    /* on this host */
    bool in_rack; /* in this host's rack */
};

struct location {
    int refs; /* atomic */
    uint32_t index;
    uint32_t version;
    uint32_t cuts;            /* as in a lease */
    uint64_t handle;          /* 0: a hole */
    uint32_t length_bytes;    /* committed */
    uint64_t file_size_bytes; /* of the file, when this was told */
    uint64_t told_ms;
    bool is_first_cached; /* as in ChunkInfo */
    /* For the disk cache; as in ChunksReply. */
    bool is_stable, needs_encryption;
    uint64_t change; /* 0: the master has not answered for_cache */
    uint8_t cluster_id[GFS_UUID_BYTES];
    /* Of a coded chunk, whose replicas are its overlay. A part has a handle, a version and
     * replicas.
     */
    struct striping striping;
    struct location *parts[CODE_PARTS_MAX]; /* references */
    struct buf *crc_table;                  /* atomic, set once: of a parity part that was read */
    uint32_t replica_count;
    struct location_replica replicas[];
};

struct location_cache {
    struct location *slots[LOCATION_SLOTS];
};

/* NULL when memory is out. Fields are zero but the count of replicas. */
struct location *location_new(uint32_t replica_count);
struct location *location_ref(struct location *location);
void location_unref(struct location *take_location); /* NULL is fine */

void location_cache_release(struct location_cache *cache); /* drops all; usable again */
/* Takes over a reference; replaces what was known of that chunk. */
void location_cache_put(struct location_cache *cache, struct location *take_location);
/* A reference for the caller, or NULL: not known. */
struct location *location_cache_get(struct location_cache *cache, uint32_t index);
/* Drops the entry if it is still `seen`, so that many readers failing on one entry cause only one
 * request to the master. */
void location_cache_drop(struct location_cache *cache, const struct location *seen);

#endif
