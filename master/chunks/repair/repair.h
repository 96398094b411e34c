/*
 * repair: which chunks want another replica, or one less, in what order and how fast. Public header
 * of the core of master/chunks/repair. Floor 5, pure.
 *
 * The shell shows it the chunks of a worklist (monitor.c). A chunk that wants something is queued
 * by danger; from there it is taken as servers and rates allow:
 *
 *   examined         -> QUEUED, one list a class
 *                         | a source and a target are free
 *                         v
 *                      COPYING   SLICE after SLICE, each paid for from the buckets of source,
 *                         |      target and cluster, and only while nothing graver waits
 *                         | all blocks are there
 *                         v
 *                      JOINING   a lease round in which the target takes part as a replica to be
 *                         |      made good: what was written meanwhile is fetched, CRCs are proved
 *                         v
 *                       (gone)   the chunk is whole, or is queued again
 *
 *   A slice or round that fails parks the chunk for a while; the replica that the target has so far
 *   is incoming, and the next copy goes on there. A chunk that turns out whole is let go at once.
 *
 *   More good replicas than wanted: TRIM, a lease round of those that stay. Only when each of them
 *   has made the new version durable the one left out is stale, and may be deleted.
 *
 *   A part of a coded chunk is moved in the same way. One that has no good replica, or whose server
 *   fails, is rebuilt from k parts instead. Its class follows from how many of them are spare.
 *
 * Invariants:
 * - Of the parts of one chunk, one at a time is copied, rebuilt or trimmed.
 * - A copy is under way at most once a chunk, never more than copies_server move data from a
 * server, as many to it, and copies_max in all.
 * - While a chunk with one good copy is queued or being copied, no chunk with more gets a slice.
 * - Nothing here deletes: a replica is dropped only after a round without it, or when it never was
 *   good.
 * What can fail: memory for the queue; then the next round queues the chunk.
 */
#ifndef MASTER_REPAIR_H
#define MASTER_REPAIR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "gfs_limits.h"
#include "master/chunks/heat/heat.h"
#include "master/chunks/map/chunkmap.h"
#include "master/chunks/placement/placing.h"
#include "master/cluster/servers/servers.h"

#define REPAIR_COPIES_MAX 131072u
#define REPAIR_RATE_MAX   (1ull << 40)
#define REPAIR_RATE_AUTO \
    UINT64_MAX /* as much as each chunkserver reports that its clients tolerate */

/* Why, the gravest first. */
enum repair_class {
    REPAIR_LAST,    /* one good copy is left */
    REPAIR_FEW,     /* two */
    REPAIR_LOW,     /* more, and fewer than wanted */
    REPAIR_DRAIN,   /* enough only with those on servers that are drained */
    REPAIR_SPREAD,  /* misplaced: see enum repair_misplaced */
    REPAIR_HOT,     /* as many as wanted, and read so much that more are of use */
    REPAIR_BALANCE, /* a replica is on a server that is much fuller than another */
    REPAIR_SURPLUS, /* more than wanted */
    REPAIR_CLASSES,
    REPAIR_WHOLE = REPAIR_CLASSES, /* nothing to do */
    REPAIR_LOST,                   /* there is nothing to copy from */
    REPAIR_AWAITED,                /* servers that have just gone away may bring back the rest */
};
const char *repair_class_name(enum repair_class cls);

struct repair_limits {
    uint64_t grace_ms;        /* how long a server that went away is waited for */
    uint64_t source_rate;     /* bytes a second; 0: no limit; or REPAIR_RATE_AUTO */
    uint64_t target_rate;     /* likewise */
    uint64_t cluster_rate;    /* likewise */
    uint32_t copies_server;   /* at once that read of a server, and that write to it */
    uint32_t copies_max;      /* at once */
    uint32_t rounds_max;      /* joins and trims at once; 0: no limit */
    uint32_t balance_percent; /* servers may be fuller than others by so much of their capacity */
    uint64_t last_from_ms;    /* no repair before this: servers are still reporting */
    uint64_t others_from_ms;  /* the same for chunks with more than one copy */
};

/* More servers than a chunk has replicas, so one of a full sample always lacks the chunk. */
#define REPAIR_SAMPLE_MAX (LAYOUT_SERVERS_MAX + 1u)
struct repair_sample {
    uint16_t count;
    uint16_t slots[REPAIR_SAMPLE_MAX];
};

/* The servers with one label that are up and in service, with a sound disk. */
struct repair_pool {
    uint64_t label; /* 0: all servers */
    uint32_t in_service;
    uint32_t writable; /* not full; the fields below cover only these */
    uint64_t free_bytes;
    struct repair_sample emptiest; /* most free space first */
    struct repair_sample racks;    /* one server of each rack, none that is slow */
    struct repair_sample machines; /* likewise of each machine */
};
#define REPAIR_POOLS_MAX 66u /* chunks are not moved to servers for further labels */

/* What the core looks at; the shell's. */
struct repair_view {
    const struct chunkmap *map;
    const struct registry *registry;
    struct repair_limits limits;
    uint64_t now_ms;
    struct topology *topology;   /* NULL: the cluster is small */
    const bool *assumed_down;    /* by slot; NULL: none */
    const struct heat *heat;     /* NULL: nothing is hot */
    const struct voters *voters; /* NULL: no replicas are known to differ */
    /* NULL: no policy sets a label or racks. */
    struct spread_policy (*label_of)(const void *arg, const struct chunk *chunk);
    const void *label_arg;
    struct repair_pool pools[REPAIR_POOLS_MAX];
    uint32_t pool_count;
    bool has_old_servers; /* some that are up report no rate */
};
void repair_view_init(struct repair_view *ret_view, const struct chunkmap *map,
                      const struct registry *registry, const struct repair_limits *limits,
                      uint64_t now_ms);
/* The value of copies_max at which the other limits bind first. */
uint32_t repair_auto_copies(const struct repair_view *view);
/* Makes the view treat these servers, by slot, as down. For predictions only. */
void repair_view_assume_down(struct repair_view *view, const bool *down);

struct repair;
enum gfs_err repair_new(struct repair **ret_repair) GFS_MUST_CHECK;
void repair_free(struct repair *repair);

/* ---- a chunk's health (repair_health.c) ------------------------------------------------------ */

/* The parts of a coded chunk; for a part, those of its chunk. An empty part counts as good. */
struct repair_parts {
    struct code code;      /* zeroed: there are none */
    uint32_t good;         /* with a current replica on a server that is up */
    uint32_t sound;        /* of those: on a disk that is not failing */
    uint32_t corrupt;      /* of the others: most of their blocks may still be read */
    uint32_t awaited;      /* likewise: on a server that is expected back */
    bool has_surplus;      /* a part has several replicas, of any state */
    struct spread single;  /* the servers of the parts that have exactly one good replica */
    struct spread servers; /* also those that are down; for a part, of its siblings only */
};

/* The counts of replicas are those of the overlay, if the chunk has parts. */
struct repair_health {
    struct repair_parts parts;
    uint32_t replicas[CHUNK_LOCATION_STATES]; /* on servers that are up */
    struct spread good;                       /* servers that are up and have a current replica */
    struct spread staying;                    /* of those: not draining, and with a sound disk */
    uint32_t draining;                        /* of the good ones */
    uint32_t failing; /* likewise: readable, on disks that may be gone any moment */
    uint32_t awaited; /* current replicas on servers that are expected back */
    /* These are false for a chunk without committed data. */
    bool lost;           /* no good replica of those that it needs, or fewer than k good parts */
    bool under;          /* it lacks a replica or a part on a sound disk */
    bool on_one_machine; /* although the goal is above 1 */
};
void repair_health(const struct repair_view *view, const struct chunk *chunk,
                   struct repair_health *ret_health);

/* What the chunk survives with the replicas and parts that are good now. REQUIRES: it is not lost,
 * and is no part. */
struct safety repair_safety(const struct repair_view *view, const struct chunk *chunk,
                            const struct repair_health *health);

/* True if it has all its replicas and parts, and yet does not survive that. */
bool repair_is_unsafe(const struct repair_view *view, const struct chunk *chunk,
                      const struct repair_health *health, struct safety wanted);
/* Whether a good replica or a part of the chunk is on a server that does not encrypt. */
bool repair_is_on_plain_disks(const struct chunk *chunk, const struct repair_health *health);
/* Whether enough encrypting servers are in service for all of its replicas and parts. */
bool repair_fits_encrypted_disks(const struct repair_view *view, const struct chunk *chunk);

/* What a move of one replica, to a server that can take it now, would improve. */
enum repair_misplaced {
    REPAIR_WELL_PLACED,
    REPAIR_MISPLACED_LABEL,
    REPAIR_MISPLACED_RACKS,
    REPAIR_MISPLACED_MACHINES,
};
enum repair_misplaced repair_misplaced(const struct repair_view *view, const struct chunk *chunk,
                                       const struct repair_health *health);

struct repair_outlook {
    bool has_target;        /* a server can take one of the missing replicas now */
    enum shortage shortage; /* why not all of them can be made */
};
/* Predicts whether `missing` more replicas can be made, after those of the chunks that are in
 * `count` already, and adds the chunk to it. */
struct repair_outlook repair_outlook(const struct repair_view *view, const struct chunk *chunk,
                                     const struct repair_health *health, uint32_t missing,
                                     struct shortage_count *count);

/* ---- what a chunk needs (repair_judge.c) ----------------------------------------------------- */

struct repair_verdict {
    enum repair_class cls;
    uint32_t wanted;
    uint32_t missing; /* copies to be made to reach `wanted` */
    /* Replicas on servers that are up that are of no use: not good, and enough others are, or the
     * chunk is an empty part, which needs none. */
    bool leftovers;
    struct repair_health health;
};
/* True if the replicas differ and a server that could decide between them is down. A copy would
 * raise the version, and so outdate that server's replica. */
bool repair_awaits_voter(const struct repair_view *view, const struct chunk *chunk,
                         const struct repair_health *health);
void repair_judge(const struct repair_view *view, const struct chunk *chunk,
                  struct repair_verdict *ret_verdict);

/* ---- which chunks to examine again (repair_attention.c) -------------------------------------- */

/* Of live chunks with data. */
struct replica_counts {
    uint64_t under_replicated, lost, on_one_machine;
    uint64_t fragile; /* await repair, and would have no copy to spare without one more machine */
    uint64_t replicas[CHUNK_LOCATION_STATES]; /* on servers that are up */
};
/* Adds the chunk, without its good replicas. False: that was nothing. */
bool repair_count_replicas(const struct repair_view *view, const struct chunk *chunk,
                           const struct repair_health *health, struct replica_counts *counts);
/* True if the chunk is to be copied, trimmed, cleaned or counted. */
bool repair_has_work(const struct repair_view *view, const struct chunk *chunk,
                     const struct repair_verdict *verdict);
/* True if that can come about without a mark of the chunk or a change of the digest. */
bool repair_may_get_work(const struct repair_view *view, const struct chunk *chunk,
                         const struct repair_verdict *verdict);

/* Hashes of all that verdicts read of the servers. */
struct repair_digest {
    uint64_t members; /* which servers stay, with their racks, machines and labels */
    uint64_t health;  /* which are up, and have a sound disk */
    uint64_t targets; /* which can take a misplaced chunk */
    uint64_t waits;   /* which are waited for; this concerns only waiting chunks */
};
struct repair_digest repair_digest(const struct repair_view *view);

/* ---- the queue (repair_look.c) --------------------------------------------------------------- */

/* Queues the chunk as its verdict says, which may become BALANCE. A round counts it too. */
void repair_look(struct repair *repair, const struct repair_view *view, const struct chunk *chunk,
                 bool is_in_round, struct repair_verdict *inout_verdict);
/* Publishes the round's counts, and compares the servers' fill. */
void repair_round_over(struct repair *repair, const struct repair_view *view);
/* The audit offers every chunk for balancing. True: it is queued. */
bool repair_offer_move(struct repair *repair, const struct repair_view *view,
                       const struct chunk *chunk, const struct repair_verdict *verdict);
void repair_offers_over(struct repair *repair, const struct repair_view *view);
/* True while balancing waits for more chunks, and is likely to find some. */
bool repair_wants_offers(const struct repair *repair);
/* A client waits for the chunk. */
void repair_hurry(struct repair *repair, uint64_t handle);

/* ---- what to do ------------------------------------------------------------------------------ */

enum repair_effect_kind {
    REPAIR_EFFECT_SLICE,   /* CLONE_CHUNK -> repair_sliced */
    REPAIR_EFFECT_JOIN,    /* a round with `target` -> repair_joined */
    REPAIR_EFFECT_TRIM,    /* a round without `target` -> repair_trimmed */
    REPAIR_EFFECT_REBUILD, /* BUILD of a part -> repair_sliced */
};
struct repair_effect {
    enum repair_effect_kind kind;
    uint64_t handle;
    uint16_t source;
    uint16_t target;
    uint32_t max_bytes;
    bool strict;          /* JOIN: all that are good must take part */
    bool rebuilt;         /* JOIN: the target's replica is complete, and has no source */
    bool rescues;         /* JOIN: as in struct repair_copy */
    uint32_t first_block; /* REBUILD: the cell of the part to go on with */
    uint64_t attempt;     /* REBUILD */
};
/* Lets go of copies that nobody wants any more, and starts others: before repair_next. */
void repair_turn(struct repair *repair, const struct repair_view *view);
/* False: nothing can be done before *ret_due_ms, or an event. */
bool repair_next(struct repair *repair, const struct repair_view *view,
                 struct repair_effect *ret_effect, uint64_t *ret_due_ms);

struct repair_slice {
    enum gfs_err err;
    uint64_t bytes;
    uint32_t blocks_done, blocks_total;
    bool done;
};
void repair_sliced(struct repair *repair, const struct repair_view *view, uint64_t handle,
                   const struct repair_slice *slice);
void repair_joined(struct repair *repair, const struct repair_view *view, uint64_t handle,
                   enum gfs_err err);
void repair_trimmed(struct repair *repair, const struct repair_view *view, uint64_t handle,
                    enum gfs_err err);

/* ---- other work that shares repair's rates -----------------------------------------------------
 */
struct repair_transfer {
    const uint16_t *sources; /* share read_bytes evenly */
    uint32_t source_count;
    uint16_t target;
    uint32_t read_bytes, written_bytes;
};
/* When the transfer may begin. If that is now, it has been charged. */
uint64_t repair_admit(struct repair *repair, const struct repair_view *view,
                      const struct repair_transfer *transfer);
/* True while chunks that lack replicas or parts are being copied, or are about to be. */
bool repair_is_urgent(const struct repair *repair);

/* ---- what is told ---------------------------------------------------------------------------- */

/* What keeps a copy from going faster. */
enum repair_limit {
    REPAIR_LIMIT_NONE,
    REPAIR_LIMIT_HARDWARE, /* it waits for no rate */
    REPAIR_LIMIT_CLIENTS,
    REPAIR_LIMIT_SOURCE_RATE,
    REPAIR_LIMIT_TARGET_RATE,
    REPAIR_LIMIT_CLUSTER_RATE,
    REPAIR_LIMIT_COPIES,
    REPAIR_LIMIT_OLD_SERVERS,
    REPAIR_LIMIT_BALANCING,
    REPAIR_LIMITS,
};
const char *repair_limit_name(enum repair_limit limit);
/* An estimate of the bytes a second that a large repair would reach now. 0: the operator has
 * removed all limits. */
uint64_t repair_expected_rate(const struct repair_view *view);
bool repair_is_copying(const struct repair *repair);

enum repair_state { REPAIR_COPYING, REPAIR_JOINING, REPAIR_TRIMMING };
const char *repair_state_name(enum repair_state state);
struct repair_copy {
    uint64_t handle;
    uint16_t source;
    uint16_t target; /* TRIMMING: the one to go */
    /* The servers that are read. One, `source`, unless a part is rebuilt. */
    uint16_t sources[CODE_DATA_MAX];
    uint8_t source_count;
    bool rebuilds;
    bool rescues; /* the source has the last replica, and may be unable to store a version */
    uint8_t cls;
    uint8_t state;
    bool calling; /* a slice or round is under way */
    bool strict;
    uint8_t joins; /* rounds in vain */
    bool relieves; /* BALANCE: `relieved` is to lose its replica */
    uint16_t relieved;
    uint64_t again_ms; /* JOINING: not before */
    uint32_t length_bytes;
    uint32_t asked_bytes; /* by the slice */
    uint64_t bytes;       /* copied so far */
    uint32_t blocks_done, blocks_total;
    uint64_t began_ms;
    enum repair_limit waited_for; /* last; NONE: never */
    uint64_t waited_until_ms;
    uint64_t turn; /* of its last effect: among those that are due, the lowest goes first */
    uint32_t heap_at, hash_next; /* repair_copies.c */
};
struct repair_totals {
    uint64_t copies_done, copies_failed, copies_dropped, trims_done, bytes_copied;
};
struct repair_status {
    uint64_t queued[REPAIR_CLASSES]; /* chunks, those under way left out */
    uint64_t parked[REPAIR_CLASSES]; /* of them: nothing can be done for them now */
    /* Of the last round of the worklist. */
    uint64_t chunks[REPAIR_CLASSES]; /* wanting */
    uint64_t bytes[REPAIR_CLASSES];  /* to be copied for them */
    uint64_t lost, awaited;
    struct shortage_count shortages; /* of chunks that lack replicas */
    uint32_t copy_count;
    const struct repair_copy *copies;
    struct repair_totals totals;
    uint64_t rate;                /* bytes a second, over the last minute or since it began */
    enum repair_limit limited_by; /* most copies; NONE: none is under way */
    uint64_t left_chunks, left_bytes;
    uint64_t eta_s; /* for all that is to be copied; REPAIR_ETA_UNKNOWN if any of it is blocked */
    uint64_t memory_bytes;
};
#define REPAIR_ETA_UNKNOWN UINT64_MAX
void repair_status(struct repair *repair, const struct repair_view *view,
                   struct repair_status *ret_status);
/* The copy of the chunk that is under way, NULL: none. */
const struct repair_copy *repair_copy_of(const struct repair *repair, uint64_t handle);

#endif
