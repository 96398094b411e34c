/*
 * chunkmap: handle -> chunk, with its replica locations. Door of master/chunks/map. Floor 5, pure;
 * the master loop's thread.
 *
 * Chunks live in a slab, 40 bytes each, found by a linear-hash index that grows one bucket at a
 * time, so no insert ever stalls. Version, length, goal and references are persistent and change
 * only through namespace.h, which records the change; locations are in RAM only, and the service's.
 *
 * Life: live (references > 0) -> released (its last file dropped it; queued in order of release,
 * locations kept so that the service knows where to send deletes) -> freed by chunkmap_drop.
 */
#ifndef MASTER_CHUNKMAP_H
#define MASTER_CHUNKMAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/coding/coding.h"
#include "extension.h"
#include "gfs_err.h"
#include "keepers.h"
#include "master/core/tables/tables.h"
#include "tally.h"

#define CHUNK_INLINE_LOCATIONS 4u
#define CHUNK_LOCATIONS_MAX    32u
#define CHUNK_SERVER_MAX       65535u /* server indexes are below it */
#define CHUNK_REFERENCES_MAX   ((1u << 21) - 1)
#define CHUNK_SIZE_SHIFT_MIN   20u /* GFS_CHUNK_SIZE_MIN_BYTES */
#define CHUNK_SIZE_SHIFT_PART  15U /* marks a part of a coded chunk */

enum chunk_location_state {
    CHUNK_LOCATION_OK = 0,
    CHUNK_LOCATION_STALE = 1,
    CHUNK_LOCATION_CORRUPT = 2,
    CHUNK_LOCATION_INCOMING = 3, /* a copy in the making */
};
#define CHUNK_LOCATION_STATES 4u

/* Read the plain fields freely; write none of them outside this folder and namespace*.c. */
struct chunk {
    uint64_t handle;
    uint32_t version;
    union {
        struct {
            uint32_t length_bytes : 31; /* committed */
            uint32_t truncating : 1;    /* cut at the master, not yet on the replicas */
        };
        uint32_t released_s; /* released: now_s then; 0: CHUNK_QUEUE_AT_ONCE */
    };
    uint32_t references : 21; /* files that hold it; 0: released; above 1: a snapshot shares it */
    uint32_t encrypted : 1;   /* made under LABEL_ENCRYPTED; stays set in any file */
    uint32_t extended : 1;    /* it has a struct extension */
    uint32_t size_shift : 4;  /* log2 of the chunk size, minus CHUNK_SIZE_SHIFT_MIN */
    uint32_t copies : 5;      /* read it with chunk_copies or chunk_layout */
    /* Slab reference of the inode that holds it, 0: not known. Known as long as only the file it
     * was made for has held it, and again after ns_chunk_claim. Released: next in queue.
     * Of a part: its stripe set. */
    uint32_t owner;
    uint32_t index_next; /* the index's */
    uint8_t location_count : 6;
    /* With `truncating`: replicas may hold uncommitted bytes before the cut. */
    uint8_t cut_loses : 1;
    /* Some replica, perhaps on a server that is down, may hold unacknowledged data. Cleared once
     * all replicas are reconciled under a higher version. */
    uint8_t doubted : 1;
    uint8_t inline_states; /* 2 bits each */
    uint16_t cuts;         /* truncations, and losses from GFS_CUTS_LOSS up; each byte wraps */
    union {
        uint16_t inline_servers[CHUNK_INLINE_LOCATIONS];
        uint32_t overflow; /* when location_count > CHUNK_INLINE_LOCATIONS */
    };
};

struct chunk_location {
    uint16_t server;
    enum chunk_location_state state;
};

/* Released chunks wait in one of two queues, so that delayed ones do not hold up urgent ones. */
enum chunk_queue { CHUNK_QUEUE_LATER, CHUNK_QUEUE_AT_ONCE, CHUNK_QUEUES };
/* Pass as the release time to select CHUNK_QUEUE_AT_ONCE. */
#define CHUNK_AT_ONCE_MS INT64_MIN

struct chunk_released {
    uint64_t count;
    uint32_t first, last;
};

#define CHUNK_DOUBTS_MAX 8192U

/* The chunks with `doubted`, and some that no longer have it. */
struct chunk_doubts {
    uint32_t count;
    bool has_overflowed; /* the list is incomplete */
    uint64_t handles[CHUNK_DOUBTS_MAX];
};

/* The good replicas of live chunks with data on one server, whether it is up or not. */
struct chunk_usage {
    uint64_t replicas, bytes;
};

/* The live chunks that have parts and data. Holes take no space. */
struct coded_totals {
    uint64_t chunks, bytes;
    uint64_t overlay_chunks;   /* of those */
    uint64_t stored_bytes;     /* in their parts and overlays; an estimate */
    uint64_t replicated_bytes; /* that their goals of replicas would take instead */
};

static inline int64_t coded_saved_bytes(struct coded_totals totals)
{
    return (int64_t)totals.replicated_bytes - (int64_t)totals.stored_bytes;
}

/* Repair examines the chunks, and conversion the inodes. */
struct chunk_worklists {
    struct worklist chunks, inodes;
    struct worklist degraded; /* chunks that have lost a good replica are examined first */
};

struct chunkmap {
    struct slab chunks;
    struct slab overflows;
    struct index by_handle;
    struct extensions extensions;
    struct slab stripe_sets;
    struct keepers keepers; /* changed through namespace.h */
    uint64_t seed;
    uint64_t highest;         /* handle that was ever added */
    uint32_t highest_version; /* that a chunk has ever had */
    uint64_t live_count;
    uint64_t part_count; /* of those */
    uint32_t now_s;      /* the cluster's uptime, above 0; the namespace keeps it current */
    struct chunk_released released[CHUNK_QUEUES];
    /* During a recount (recount.c): holders seen, by slab reference. UINT32_MAX: the chunk gained
     * or lost a holder meanwhile. */
    uint32_t *seen;
    uint32_t seen_count;
    struct tally tally; /* of locations */
    struct chunk_doubts doubts;
    struct chunk_usage *usage; /* by server */
    uint32_t usage_count;
    struct coded_totals coded;
    struct chunk_worklists *worklists; /* the leader's; NULL: changes are not tracked */
};

void chunkmap_init(struct chunkmap *map, uint64_t seed);
void chunkmap_release(struct chunkmap *map);
/* Live or released (chunk_released tells); NULL when unknown. Valid until it is dropped. */
struct chunk *chunkmap_find(const struct chunkmap *map, uint64_t handle);
/* A hint that the handle, known or not, is soon to be found or added. */
void chunkmap_prefetch(const struct chunkmap *map, uint64_t handle);
/* The same for up to INDEX_PREFETCH_MAX known ones, with the chunks and their keepers. */
void chunkmap_prefetch_all(const struct chunkmap *map, const uint64_t *handles, size_t count);
static inline bool chunk_released(const struct chunk *chunk)
{
    return chunk->references == 0;
}

static inline bool chunk_is_part(const struct chunk *chunk)
{
    return chunk->size_shift == CHUNK_SIZE_SHIFT_PART;
}

static inline uint32_t chunk_size_bytes(const struct chunk *chunk)
{
    return chunk_is_part(chunk) ? GFS_CHUNK_SIZE_MAX_BYTES
                                : 1u << (CHUNK_SIZE_SHIFT_MIN + chunk->size_shift);
}

/* ---- layouts (layout.c) ---- */
/* How a chunk is stored. A part is itself a chunk with one replica, and no file holds it. */
struct layout {
    uint32_t replicas;        /* wanted; 0: the parts hold everything */
    uint64_t first_part;      /* the parts have consecutive handles; 0: there are none */
    struct striping striping; /* zeroed without parts */
    uint16_t hole_blocks;     /* that the data parts do not store */
};

/* The parts of a coded chunk, which its copies share. */
struct stripe_set {
    uint64_t first_part;
    uint32_t length_bytes; /* that they encode */
    uint32_t references;
    uint32_t holder; /* slab reference of one of those chunks; 0: not known */
    struct code code;
    uint16_t hole_blocks; /* as in struct layout */
};

/* The replicas that it is to have while it has any: for a chunk with parts, those of its overlay.
 */
static inline uint32_t chunk_copies(const struct chunk *chunk)
{
    return chunk->copies;
}

struct layout chunk_layout(const struct chunkmap *map, const struct chunk *chunk);
/* False: it has only parts, and a replica with its handle is of no use. */
static inline bool chunk_has_replicas(const struct chunkmap *map, const struct chunk *chunk)
{
    return !chunk->extended || chunk_layout(map, chunk).replicas > 0;
}
/* Of a coded chunk or a live part; otherwise NULL. */
const struct stripe_set *chunk_stripe_set(const struct chunkmap *map, const struct chunk *chunk);
struct chunk *stripe_set_part(const struct chunkmap *map, const struct stripe_set *set,
                              uint32_t index);
/* Makes the chunk the holder of its stripe set, unless one is known. */
void chunkmap_claim_parts(struct chunkmap *map, const struct chunk *chunk);
/* The replicas' length at the last round, if they had uncommitted bytes then; otherwise 0. A
 * recovery does not grow the chunk to this length, because their writer may have died. */
uint32_t chunk_uncommitted_end(const struct chunkmap *map, const struct chunk *chunk);
enum gfs_err chunk_set_uncommitted_end(struct chunkmap *map, struct chunk *chunk,
                                       uint32_t end_bytes) GFS_MUST_CHECK;
/* Lease.codings. */
uint16_t chunk_codings(const struct chunkmap *map, const struct chunk *chunk);
/* The original chunk that this one descends from by copies; its own handle if it is no copy. */
uint64_t chunk_family(const struct chunkmap *map, const struct chunk *chunk);

/*
 * Walks all chunks, live and released, in slices: *at starts at 0; NULL at the end. Chunks made or
 * dropped between two calls are seen or not, nothing else goes wrong.
 */
struct chunk *chunkmap_walk(const struct chunkmap *map, uint32_t *at);

/* Adds the location or changes its state. BUSY: it has CHUNK_LOCATIONS_MAX. NO_MEMORY. */
enum gfs_err chunk_add_location(struct chunkmap *map, struct chunk *chunk, uint16_t server,
                                enum chunk_location_state state) GFS_MUST_CHECK;
/* false: it was not there. The order of the others may change. */
bool chunk_remove_location(struct chunkmap *map, struct chunk *chunk, uint16_t server);
void chunk_clear_locations(struct chunkmap *map, struct chunk *chunk);
/* i < chunk->location_count. */
struct chunk_location chunk_location(const struct chunkmap *map, const struct chunk *chunk,
                                     uint32_t i);
bool chunk_find_location(const struct chunkmap *map, const struct chunk *chunk, uint16_t server,
                         enum chunk_location_state *ret_state);
uint32_t chunk_count_locations(const struct chunkmap *map, const struct chunk *chunk,
                               enum chunk_location_state state);

/* ---- totals and worklists (accounting.c) ---- */
struct chunk_usage chunkmap_usage(const struct chunkmap *map, uint16_t server);
/* What one chunk with that layout would add, if it shared its parts with no other. */
struct coded_totals layout_totals(const struct layout *layout, uint32_t length_bytes,
                                  uint32_t copies);
/* Puts the chunk, and the parts or the chunk that it is judged with, on repair's worklist. */
void chunkmap_mark_for_repair(const struct chunkmap *map, const struct chunk *chunk);
/* The same, and its owner on conversion's. Every function here that changes a chunk does this. */
void chunkmap_mark(const struct chunkmap *map, const struct chunk *chunk);
/* For a change that may affect where the chunks of this file, or below this directory, belong. */
void chunkmap_mark_inode(const struct chunkmap *map, uint32_t inode_ref);
/* False: the chunk shares parts, and a change of those may mark only another chunk. */
bool chunk_is_marked_with_parts(const struct chunkmap *map, const struct chunk *chunk);

/* As in keepers.h. An unknown handle excludes nobody. */
size_t chunk_keepers(const struct chunkmap *map, const struct chunk *chunk,
                     uint32_t ret_hosts[LAYOUT_SERVERS_MAX]);
bool chunkmap_excludes(const struct chunkmap *map, uint64_t handle, uint32_t host);

/* Sets or clears `doubted`. */
void chunk_doubt(struct chunkmap *map, struct chunk *chunk, bool doubted);

/*
 * The chunk released longest ago, NULL when none is. Before a server is told to delete it, the
 * change that released it must be durable (journal_barrier), since the file is back otherwise.
 */
struct chunk *chunkmap_released_first(const struct chunkmap *map, enum chunk_queue queue);
/* Forgets a released chunk: it must be chunkmap_released_first of its queue. */
void chunkmap_drop(struct chunkmap *map, struct chunk *chunk);

uint64_t chunkmap_memory_bytes(const struct chunkmap *map);

/* For namespace*.c and image.c only. */
/* Make sure that the next chunkmap_add, or the next chunkmap_set_family, succeeds. */
enum gfs_err chunkmap_reserve(struct chunkmap *map) GFS_MUST_CHECK;
enum gfs_err chunkmap_reserve_family(struct chunkmap *map) GFS_MUST_CHECK;
/* As in keepers.h. */
enum gfs_err chunk_reserve_keepers(struct chunkmap *map, const struct chunk *chunk) GFS_MUST_CHECK;
void chunk_set_keepers(struct chunkmap *map, const struct chunk *chunk, const uint32_t *hosts,
                       size_t count);
/* The handle must be new. The chunk has no references yet. */
struct chunk *chunkmap_add(struct chunkmap *map, uint64_t handle);
void chunkmap_set_version(struct chunkmap *map, struct chunk *chunk, uint32_t version);
void chunkmap_set_length(struct chunkmap *map, struct chunk *chunk, uint32_t length_bytes);
void chunkmap_set_copies(struct chunkmap *map, struct chunk *chunk, uint32_t copies);
/* Once per chunk; family must differ from the chunk's handle. */
void chunkmap_set_family(struct chunkmap *map, struct chunk *chunk, uint64_t family);
/* Makes sure that one chunk can be added and given parts by the next functions. */
enum gfs_err chunkmap_reserve_parts(struct chunkmap *map) GFS_MUST_CHECK;
/* Like chunkmap_add. */
struct chunk *chunkmap_add_part(struct chunkmap *map, uint64_t handle);
/* False: its parts' handles are in use for something else. */
bool chunkmap_can_attach(const struct chunkmap *map, const struct layout *layout);
/* Gives parts to a chunk that has none. Parts that are not in the map yet are added. */
void chunkmap_attach(struct chunkmap *map, struct chunk *chunk, const struct layout *layout);
/* Sets coded_bytes, filled and has_overlay. */
void chunkmap_set_overlay(struct chunkmap *map, struct chunk *chunk,
                          const struct striping *striping);
void chunkmap_set_codings(struct chunkmap *map, struct chunk *chunk, uint16_t codings);
/* Takes the chunk's parts from it, if it has any. True: no other chunk has them, and the caller
 * must drop the reference to each. */
bool chunkmap_detach(struct chunkmap *map, struct chunk *chunk, struct stripe_set *ret_set);
/* One more file holds it: `owner`. */
void chunkmap_hold(struct chunkmap *map, struct chunk *chunk, uint32_t owner);
uint32_t chunkmap_ref(const struct chunkmap *map, const struct chunk *chunk);
struct chunk *chunkmap_at(const struct chunkmap *map, uint32_t ref);
/* One file less: `owner`; true: it was the last, the chunk is released now. */
bool chunkmap_let_go(struct chunkmap *map, struct chunk *chunk, uint32_t owner, int64_t now_ms);
/* For follow.c, which never releases chunks: the leader does. Drops one reference; if it was the
 * last, another file is about to take the chunk, or chunkmap_forget follows. */
void chunkmap_leave(struct chunkmap *map, struct chunk *chunk, uint32_t owner);
void chunkmap_forget(struct chunkmap *map, struct chunk *chunk);

#endif
