/*
 * repair_impl: what the queue, the choice of servers and the machine of repair share. Floor 5.
 */
#ifndef MASTER_REPAIR_IMPL_H
#define MASTER_REPAIR_IMPL_H

#include "repair.h"

#define REPAIR_QUEUE_MAX 2000000u

/* ---- the queue (repair_queue.c): 24 bytes a chunk, and 4 of the index ------------------------ */

struct repair_entry {
    uint32_t handle_low, handle_high;
    uint32_t index_next;
    uint32_t next, prev; /* of its list */
    uint8_t cls;
    bool parked;
    uint16_t parked_s; /* when, of a clock that wraps */
};

struct repair_list {
    uint32_t first, last;
    uint32_t count;
};

struct repair_queue {
    struct slab entries;
    struct index by_handle;
    struct repair_list ready[REPAIR_CLASSES];
    struct repair_list parked[REPAIR_CLASSES];
};

void repair_queue_init(struct repair_queue *queue);
void repair_queue_release(struct repair_queue *queue);
/* Sets the chunk's class; WHOLE and above remove it from the queue. */
void repair_queue_set(struct repair_queue *queue, uint64_t handle, enum repair_class cls);
bool repair_queue_has(const struct repair_queue *queue, uint64_t handle);
void repair_queue_front(struct repair_queue *queue, uint64_t handle);
/* To the end of its list, if it is queued. */
void repair_queue_back(struct repair_queue *queue, uint64_t handle);
/* Nothing can be done for it now; it is ready again after REPAIR_PARK_S. */
void repair_queue_park(struct repair_queue *queue, uint64_t handle, uint64_t now_ms);
void repair_queue_unpark(struct repair_queue *queue, uint64_t now_ms);
/* The next one of its list: 0 at the end. */
uint32_t repair_queue_next(const struct repair_queue *queue, uint32_t ref);
uint64_t repair_queue_handle(const struct repair_queue *queue, uint32_t ref);

/* ---- rates (repair_pace.c) ------------------------------------------------------------------- */

/* May go below zero by one slice; nothing more is taken until it is above again. */
struct repair_bucket {
    int64_t bytes;
    uint64_t at_ms;
};
/* How far it is in debt, in ms of its rate; 0: a slice can begin. */
uint64_t repair_bucket_debt_ms(const struct repair_bucket *bucket, uint64_t rate, uint64_t now_ms);
/* When something may be taken: now_ms, or later. */
uint64_t repair_bucket_due(struct repair_bucket *bucket, uint64_t rate, uint64_t now_ms);

#define REPAIR_METER_S 60u
/* Bytes of the last minute. */
struct repair_meter {
    uint64_t seconds[REPAIR_METER_S];
    uint64_t at_s;
    uint64_t from_s; /* since when there was work without a pause of a minute */
};
void repair_meter_add(struct repair_meter *meter, uint64_t bytes, uint64_t now_ms);
uint64_t repair_meter_rate(struct repair_meter *meter, uint64_t now_ms);

/* ---- the rates in force (repair_rate.c) ------------------------------------------------------ */

struct repair_rate {
    uint64_t bytes; /* a second; 0: no limit */
    enum repair_limit cause;
};
struct repair_rate repair_source_rate(const struct repair_view *view,
                                      const struct registry_server *server, enum repair_class cls);
struct repair_rate repair_target_rate(const struct repair_view *view,
                                      const struct registry_server *server, enum repair_class cls);
/* At most what the rates that the operator has set allow now. */
uint64_t repair_cap_rate(const struct repair_view *view, uint64_t rate);
/* When the copy's three buckets allow its next slice. Notes in the copy what it waits for. */
uint64_t repair_slice_due(struct repair *repair, const struct repair_view *view,
                          struct repair_copy *copy);
static inline struct repair_transfer repair_transfer_of(const struct repair_copy *copy)
{
    return (struct repair_transfer){.sources = copy->sources,
                                    .source_count = copy->source_count,
                                    .target = copy->target};
}
/* Takes source_bytes from each source's bucket, and their sum from the cluster's. */
void repair_charge(struct repair *repair, const struct repair_transfer *transfer,
                   int64_t source_bytes, int64_t target_bytes);
uint32_t repair_slice_bytes(const struct repair_view *view, const struct repair_copy *copy);

/* ---- servers (repair_plan.c) ----------------------------------------------------------------- */

struct repair_slot {
    struct repair_bucket source, target;
    uint32_t reads;     /* copies from it that move data */
    uint32_t writes;    /* likewise, to it */
    uint32_t joins;     /* rounds of what was copied to it */
    uint64_t in_bytes;  /* of copies to it */
    uint64_t out_bytes; /* of replicas that go when copies are done */
    /* Of replicas that are about to be trimmed, by the last round and by the running one. */
    uint64_t surplus_bytes, counting_surplus_bytes;
    uint64_t avoid_until_ms; /* a copy failed there */
};

enum repair_plan { REPAIR_PLAN_OK, REPAIR_PLAN_BUSY, REPAIR_PLAN_NONE };
/* A source and a target for one more replica. BUSY: all suitable servers are at their limit. */
enum repair_plan repair_plan(const struct repair_slot *slots, const struct repair_view *view,
                             const struct chunk *chunk, uint16_t *ret_source, uint16_t *ret_target);
/* The same for a part without a good replica: fills in the copy's target and sources. */
enum repair_plan repair_plan_rebuild(const struct repair_slot *slots,
                                     const struct repair_view *view, const struct chunk *part,
                                     struct repair_copy *copy);
/* How full it is by the replicas that are there and on their way, in parts of 2^20. */
uint64_t repair_fill(const struct repair_slot *slot, const struct repair_view *view,
                     const struct registry_server *server);
/* It takes chunks, and its fill is below `fullest` by more than the margin. */
bool repair_is_light(const struct repair_slot *slot, const struct repair_view *view,
                     const struct registry_server *server, uint64_t fullest);
/* Would a replica of this chunk, which is whole, be better on the target? */
bool repair_may_move(const struct repair_slot *slots, const struct repair_view *view,
                     const struct chunk *chunk, uint16_t target);
/* A copy from a server that is much fuller than the target: of a chunk that is whole. */
struct repair_move {
    uint16_t source, target, relieved;
};
enum repair_plan repair_plan_move(const struct repair_slot *slots, const struct repair_view *view,
                                  const struct chunk *chunk, struct repair_move *ret_move);
/* Chooses the replica to drop from a chunk that has too many; the others take part in the round. */
uint16_t repair_victim(const struct repair_slot *slots, const struct repair_view *view,
                       const struct chunk *chunk);

/* ---- repair_view.c, repair_health.c ---------------------------------------------------------- */

/* Never NULL. */
const struct repair_pool *repair_pool_of(const struct repair_view *view, uint64_t label);
/* With its label, whether any server has it or not. */
struct spread_policy repair_policy_of(const struct repair_view *view, const struct chunk *chunk);
/* Begins a search for the server of one more replica of the chunk. It borrows `health`. */
struct topology_search repair_search(const struct repair_view *view, const struct chunk *chunk,
                                     const struct repair_health *health,
                                     struct spread_policy policy);
/* A drain must not crowd a chunk because the servers that would avoid it are unavailable now. */
enum repair_drain {
    REPAIR_DRAIN_ANYWHERE, /* it is no drain, or one that was forced */
    REPAIR_DRAIN_KEEPS_SPREAD,
    REPAIR_DRAIN_WAITS,
};
enum repair_drain repair_drain_rule(const struct repair_view *view, const struct chunk *chunk,
                                    const struct repair_health *health);
/* Whether a copy on this server keeps the machines and racks that the draining ones provide. */
bool repair_keeps_spread(const struct chunk *chunk, const struct repair_health *health,
                         struct spread_policy policy, const struct registry_server *server);
uint64_t repair_free_bytes(const struct registry_server *server);
bool repair_has_room(const struct registry_server *server, const struct chunk *chunk);
static inline bool repair_is_up(const struct repair_view *view,
                                const struct registry_server *server)
{
    return server->up && (view->assumed_down == NULL || !view->assumed_down[server->slot]);
}
/* Is it up, and does its disk answer? */
bool repair_server_works(const struct registry_server *server);
/* May it come back with what it has? */
bool repair_is_awaited(const struct repair_view *view, const struct registry_server *server);

/* ---- running copies (repair_copies.c) -------------------------------------------------------- */

struct repair_due {
    uint64_t at_ms;
    uint32_t copy; /* its index */
};
/* The copy is due at once. False: memory is out. Adding and removing move other copies. */
bool repair_copies_add(struct repair *repair, const struct repair_copy *copy);
void repair_copies_remove(struct repair *repair, struct repair_copy *copy);
/* When to look at the copy again. UINT64_MAX: an event comes first. */
void repair_copies_schedule(struct repair *repair, const struct repair_copy *copy, uint64_t at_ms);
struct repair_copy *repair_find_copy(const struct repair *repair, uint64_t handle);

/* ---- repair_parts.c -------------------------------------------------------------------------- */
void repair_count_parts(const struct repair_view *view, const struct chunk *chunk,
                        struct repair_parts *ret_parts);
/* Its other parts are not moved then: they could take the server that the missing one needs. */
static inline bool repair_lacks_parts(const struct repair_parts *parts)
{
    return parts->good < code_parts(parts->code);
}
enum repair_misplaced repair_part_misplaced(const struct repair_view *view,
                                            const struct chunk *part,
                                            const struct repair_health *health);
/* Adds up to two servers that can take the part. If there is none, returns why. */
enum shortage repair_part_targets(const struct repair_view *view, const struct chunk *part,
                                  const struct repair_health *health, struct spread *targets);

struct repair {
    struct repair_queue queue;
    struct repair_slot *slots; /* REGISTRY_SERVERS_MAX */
    struct repair_bucket cluster;
    struct repair_meter bytes, copies_ended;
    struct repair_copy *copies;
    struct repair_due *heap; /* the copy that is due first is at 0 */
    uint32_t *chains;        /* by the hash of a handle: a copy's index + 1 */
    uint32_t copy_count, copy_cap;
    uint32_t running[REPAIR_CLASSES]; /* of copy_count; those of SURPLUS are the trims */
    uint32_t rounds;                  /* joins and trims that are calling */
    uint64_t turn;
    uint64_t start_ms; /* a large cluster starts no copies before this */
    uint64_t work;     /* of the present repair_turn, in servers visited */
    /* Where some servers are light, the audit looks for chunks that could move to these two. */
    bool uneven;
    uint16_t lightest;
    uint16_t light; /* rotates with each pass: spread or labels may bar the lightest */
    uint32_t fruitless_passes;
    struct repair_totals totals;
    /* of the worklist: the last round, the one under way */
    struct repair_count {
        uint64_t chunks[REPAIR_CLASSES], bytes[REPAIR_CLASSES], lost, awaited;
        uint64_t
            no_target[REPAIR_CLASSES]; /* chunks that are not queued: no server can take them */
        struct shortage_count shortages;
    } counted, counting;
};

#endif
