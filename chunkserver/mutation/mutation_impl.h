/*
 * mutation_impl: what mutation_session.c and mutation_order.c share. Floor 5.
 */
#ifndef CHUNKSERVER_MUTATION_IMPL_H
#define CHUNKSERVER_MUTATION_IMPL_H

#include <uthash.h>

#include "append_room.h"
#include "mutation.h"
#include "unsettled.h"

struct mutation_chunk {
    uint64_t handle;
    uint32_t version;
    uint32_t chunk_size_bytes;
    uint64_t next_serial;         /* to give (primary) or to take (secondary) */
    uint64_t durable_serial;      /* every one up to it in this version is on our disk */
    uint32_t end_bytes;           /* of the chunk, with what is under way */
    enum gfs_err broken;          /* what broke the session, GFS_OK: nothing */
    bool fresh;                   /* the chunk is made by serial 1 */
    struct mutation_group *group; /* lease held: the secondaries. NULL: no lease */
    uint64_t lease_expires_ms;
    uint32_t in_flight; /* taken ops that are not held and not finished */
    uint32_t held_count;
    struct mutation_op *held; /* by serial */
    uint64_t used_ms;

    struct unsettled unsettled; /* of this and of earlier sessions */
    uint64_t unsettled_since_ms;
    uint64_t told_serial;       /* primary: the secondaries know that it is settled */
    struct window *window;      /* primary: the appends it knows; NULL: none yet */
    struct append_rooms *rooms; /* primary: kept for appends to come; NULL: none yet */
    struct mutation_op *seal;   /* primary: under way */

    UT_hash_handle hh;
    struct mutation_chunk *prev, *next;                     /* in by_use */
    struct mutation_chunk *tell_prev, *tell_next;           /* in to_tell, when telling */
    struct mutation_chunk *unsettled_prev, *unsettled_next; /* while something is unsettled */
    struct mutation_chunk *holding_prev, *holding_next;     /* while something is held */
    bool telling;
    bool doubted; /* made by mutation_doubt: not counted against chunks_max */
};

struct mutation_core {
    struct mutation_limits limits;
    struct mutation_chunk *by_handle;
    struct mutation_chunk *by_use;  /* least recently used first */
    struct mutation_chunk *to_tell; /* primaries with news for their secondaries */
    /* Short lists, even when many small files are written: a tick scans only these. */
    struct mutation_chunk *unsettled, *holding;
    struct mutation_op *effects; /* in order */
    uint32_t unsettled_chunks;
    uint32_t doubted_chunks;
};

static inline uint64_t mutation_serial_first(uint32_t version)
{
    return (uint64_t)version << 32 | 1;
}

struct mutation_chunk *mutation_chunk_find(const struct mutation_core *core, uint64_t handle);
/* NULL: too many, or no memory. */
struct mutation_chunk *mutation_chunk_make(struct mutation_core *core, uint64_t handle,
                                           uint64_t now_ms);
void mutation_chunk_touch(struct mutation_core *core, struct mutation_chunk *chunk,
                          uint64_t now_ms);
void mutation_session_begin(struct mutation_core *core, struct mutation_chunk *chunk,
                            uint32_t version, const struct mutation_have *have);
/* An effect for mutation_next. */
void mutation_effect_add(struct mutation_core *core, struct mutation_op *op,
                         enum mutation_effect effect);
/* Unlinks the first held op. */
struct mutation_op *mutation_held_take(struct mutation_core *core, struct mutation_chunk *chunk);
/* Fails all held ops with err. */
void mutation_held_end(struct mutation_core *core, struct mutation_chunk *chunk, enum gfs_err err);
/* The session of the op's version is broken. */
void mutation_session_break(struct mutation_core *core, struct mutation_op *op, enum gfs_err err);
bool mutation_is_fresh(uint32_t version, const struct mutation_have *have);

/* These change the unsettled list, and update the core's count and the primary's news. */
enum gfs_err mutation_unsettled_add(struct mutation_core *core, struct mutation_chunk *chunk,
                                    uint64_t serial, uint32_t from_bytes, uint32_t to_bytes,
                                    uint64_t now_ms) GFS_MUST_CHECK;
void mutation_unsettled_back(struct mutation_core *core, struct mutation_chunk *chunk,
                             uint64_t serial);
void mutation_unsettled_done(struct mutation_core *core, struct mutation_chunk *chunk,
                             uint64_t serial, uint64_t now_ms);
void mutation_unsettled_upto(struct mutation_core *core, struct mutation_chunk *chunk,
                             uint64_t serial, uint64_t now_ms);
/* Every serial up to it is on every replica. */
uint64_t mutation_settled_serial(const struct mutation_chunk *chunk);

#endif
