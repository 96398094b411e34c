#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "repair_impl.h"

#define LOOK_AHEAD    32u /* queued chunks looked at for one that can go on */
#define TRIMS_MAX     8u  /* rounds at once; a large cluster has one for each server */
#define AVOID_MS      5000u
#define JOINS_MAX     8u
#define JOINS_STRICT  4u
#define JOIN_AGAIN_MS 500u
#define METER_UNIT    1000u /* copies are counted in thousandths, rates of them are below one */
#define IDLE_MS       1000u /* to look again when nothing is due */
#define FEW_COPIES    256u  /* so many are all checked in each turn; more, only when they are due */

/* For large clusters. Work is counted in servers visited. */
#define LOOK_FURTHER   128u /* LOOK_AHEAD, not counting those that start */
#define START_EVERY_MS 10u
#define START_WORK_MAX 10000u /* of one turn */
#define WORK_A_MS      500u   /* so much delays the next turn by a millisecond */
#define BEHIND_MS      100u   /* if the master is so late, more copies would only delay all */
#define WORK_OF_CHUNK  8u

enum gfs_err repair_new(struct repair **ret_repair)
{
    struct repair *repair = calloc(1, sizeof(*repair));
    if (repair == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    repair->slots = calloc(REGISTRY_SERVERS_MAX, sizeof(*repair->slots));
    if (repair->slots == NULL) {
        free(repair);
        return GFS_ERR_NO_MEMORY;
    }
    repair_queue_init(&repair->queue);
    *ret_repair = repair;
    return GFS_OK;
}

void repair_free(struct repair *repair)
{
    if (repair == NULL) {
        return;
    }
    repair_queue_release(&repair->queue);
    free(repair->slots);
    free(repair->copies);
    free(repair->heap);
    free(repair->chains);
    free(repair);
}

/* ---- copies -------------------------------------------------------------------------------- */

static void count_reads(struct repair *repair, const struct repair_copy *copy, int by)
{
    for (uint32_t i = 0; i < copy->source_count; i++) {
        assert(by >= 0 || repair->slots[copy->sources[i]].reads > 0);
        repair->slots[copy->sources[i]].reads += (uint32_t)by;
    }
}

static void occupy(struct repair *repair, const struct repair_view *view,
                   const struct repair_copy *copy)
{
    assert(repair->slots[copy->target].writes < view->limits.copies_server);
    assert(copy->rebuilds || (copy->source != copy->target &&
                              repair->slots[copy->source].reads < view->limits.copies_server));
    assert(repair->copy_count - repair->running[REPAIR_SURPLUS] <= view->limits.copies_max);
    count_reads(repair, copy, 1);
    repair->slots[copy->target].writes++;
    repair->slots[copy->target].in_bytes += copy->length_bytes;
    repair->slots[copy->relieved].out_bytes += copy->relieves ? copy->length_bytes : 0;
}

/* All data is there: others may move theirs while the round is under way. */
static void begin_join(struct repair *repair, struct repair_copy *copy)
{
    assert(copy->state == REPAIR_COPYING && repair->slots[copy->target].writes > 0);
    count_reads(repair, copy, -1);
    repair->slots[copy->target].writes--;
    repair->slots[copy->target].joins++;
    copy->state = REPAIR_JOINING;
}

/* `cls` is what the chunk is now. */
static void end_copy(struct repair *repair, struct repair_copy *copy, enum repair_class cls)
{
    uint64_t handle = copy->handle;
    if (copy->state != REPAIR_TRIMMING) {
        bool joins = copy->state == REPAIR_JOINING;
        const struct repair_slot *target = &repair->slots[copy->target];
        assert((joins ? target->joins : target->writes) > 0);
        assert(target->in_bytes >= copy->length_bytes);
        assert(!copy->relieves || repair->slots[copy->relieved].out_bytes >= copy->length_bytes);
        count_reads(repair, copy, joins ? 0 : -1);
        repair->slots[copy->target].writes -= !joins;
        repair->slots[copy->target].joins -= joins;
        repair->slots[copy->target].in_bytes -= copy->length_bytes;
        repair->slots[copy->relieved].out_bytes -= copy->relieves ? copy->length_bytes : 0;
    }
    repair_copies_remove(repair, copy);
    repair_queue_set(&repair->queue, handle, cls);
}

static enum repair_class class_now(const struct repair_view *view, uint64_t handle)
{
    const struct chunk *chunk = chunkmap_find(view->map, handle);
    struct repair_verdict verdict;
    if (chunk == NULL) {
        return REPAIR_WHOLE;
    }
    repair_judge(view, chunk, &verdict);
    return verdict.cls;
}

static void fail_copy(struct repair *repair, const struct repair_view *view,
                      struct repair_copy *copy)
{
    uint64_t handle = copy->handle;
    repair->totals.copies_failed++;
    end_copy(repair, copy, class_now(view, handle));
    repair_queue_park(&repair->queue, handle, view->now_ms);
}

static bool has_replicas(const struct repair_view *view, uint64_t handle)
{
    const struct chunk *chunk = chunkmap_find(view->map, handle);
    return chunk != NULL && chunk_has_replicas(view->map, chunk);
}

static bool wants_copy(enum repair_class cls)
{
    return cls < REPAIR_SURPLUS;
}

/* False: it was let go. Between calls only. */
static bool still_wanted(struct repair *repair, const struct repair_view *view,
                         struct repair_copy *copy)
{
    const struct registry *registry = view->registry;
    enum repair_class cls = class_now(view, copy->handle);
    if (cls == REPAIR_WHOLE && copy->cls == REPAIR_BALANCE && has_replicas(view, copy->handle)) {
        cls = REPAIR_BALANCE;
    }
    /* A part is decoded from whichever others answer. */
    bool has_source = copy->rebuilds || repair_server_works(registry_get(registry, copy->source));
    if (wants_copy(cls) && has_source &&
        registry_takes_chunks(registry_get(registry, copy->target))) {
        assert(repair->running[copy->cls] > 0);
        repair->running[copy->cls]--;
        repair->running[cls]++;
        copy->cls = (uint8_t)cls;
        return true;
    }
    repair->totals.copies_dropped++;
    end_copy(repair, copy, cls);
    return false;
}

/* ---- starting ------------------------------------------------------------------------------ */

/* Its siblings' places must stay as they are while a part is placed. */
static bool has_busy_sibling(const struct repair *repair, const struct repair_view *view,
                             const struct chunk *chunk)
{
    const struct stripe_set *set = chunk_is_part(chunk) ? chunk_stripe_set(view->map, chunk) : NULL;
    for (uint32_t i = 0; set != NULL && i < code_parts(set->code); i++) {
        if (repair_find_copy(repair, set->first_part + i) != NULL) {
            return true;
        }
    }
    return false;
}

static enum repair_plan plan_copy(struct repair *repair, const struct repair_view *view,
                                  const struct chunk *chunk, struct repair_copy *copy)
{
    if (copy->rebuilds) {
        return repair_plan_rebuild(repair->slots, view, chunk, copy);
    }
    struct repair_move move = {0};
    enum repair_plan plan =
        copy->relieves ? repair_plan_move(repair->slots, view, chunk, &move)
                       : repair_plan(repair->slots, view, chunk, &move.source, &move.target);
    copy->source = copy->sources[copy->source_count++] = move.source;
    copy->target = move.target;
    copy->relieved = move.relieved;
    return plan;
}

/* A copy needs its source twice: to read it, and to raise its version in the round. */
static bool has_reliable_source(const struct repair *repair, const struct repair_view *view,
                                const struct repair_health *health)
{
    for (uint32_t i = 0; i < health->good.count; i++) {
        const struct registry_server *server = health->good.servers[i];
        if (!registry_is_failing(server) &&
            view->now_ms >= repair->slots[server->slot].avoid_until_ms) {
            return true;
        }
    }
    return false;
}

static bool start_copy(struct repair *repair, const struct repair_view *view,
                       const struct chunk *chunk, const struct repair_verdict *verdict)
{
    const struct repair_health *health = &verdict->health;
    enum repair_class cls = verdict->cls;
    uint32_t sound = health->staying.count + health->draining;
    bool is_stranded = cls != REPAIR_BALANCE && !has_reliable_source(repair, view, health);
    bool rebuilds =
        chunk_is_part(chunk) && (sound + health->failing == 0 || (is_stranded && !health->lost));
    struct repair_copy copy = {
        .handle = chunk->handle,
        .rebuilds = rebuilds,
        .rescues = !rebuilds && is_stranded && (sound == 0 || health->good.count == 1),
        .relieves = cls == REPAIR_BALANCE,
        .cls = (uint8_t)cls,
        .state = REPAIR_COPYING,
        .strict = true,
        .length_bytes = chunk->length_bytes,
        .began_ms = view->now_ms,
    };
    enum repair_plan plan = plan_copy(repair, view, chunk, &copy);
    if (plan == REPAIR_PLAN_NONE && cls == REPAIR_BALANCE) {
        repair_queue_set(&repair->queue, chunk->handle, REPAIR_WHOLE);
    } else if (plan == REPAIR_PLAN_NONE) {
        repair_queue_park(&repair->queue, chunk->handle, view->now_ms);
    }
    if (plan != REPAIR_PLAN_OK || !repair_copies_add(repair, &copy)) {
        return false;
    }
    occupy(repair, view, &copy);
    return true;
}

static bool start_trim(struct repair *repair, const struct repair_view *view,
                       const struct chunk *chunk)
{
    const struct repair_copy trim = {
        .handle = chunk->handle,
        .target = repair_victim(repair->slots, view, chunk),
        .cls = REPAIR_SURPLUS,
        .state = REPAIR_TRIMMING,
        .began_ms = view->now_ms,
    };
    assert(trim.target != CHUNK_SERVER_MAX);
    assert_slow(chunk_count_locations(view->map, chunk, CHUNK_LOCATION_OK) > chunk_copies(chunk));
    return repair_copies_add(repair, &trim);
}

static bool is_full(const struct repair *repair, const struct repair_view *view, bool of_copies)
{
    uint32_t trims = repair->running[REPAIR_SURPLUS];
    if (of_copies) {
        return repair->copy_count - trims >= min_u64(view->limits.copies_max, REPAIR_COPIES_MAX);
    }
    return trims >= (view->topology != NULL ? view->registry->up_count : TRIMS_MAX);
}

enum start { START_DONE, START_WAITS, START_FULL };

/* DONE: it was started, or is no longer of this class. */
static enum start start_chunk(struct repair *repair, const struct repair_view *view,
                              enum repair_class cls, uint64_t handle)
{
    const struct chunk *chunk = chunkmap_find(view->map, handle);
    struct repair_verdict verdict = {.cls = REPAIR_WHOLE};
    if (chunk != NULL) {
        repair_judge(view, chunk, &verdict);
    }
    if (cls == REPAIR_BALANCE && verdict.cls == REPAIR_WHOLE && verdict.wanted > 0) {
        verdict.cls = REPAIR_BALANCE; /* whether it still is, the plan finds */
    }
    if (verdict.cls != cls) {
        repair_queue_set(&repair->queue, handle, verdict.cls);
        return START_DONE;
    }
    if (has_busy_sibling(repair, view, chunk)) {
        return START_WAITS;
    }
    bool copies = wants_copy(cls);
    if (is_full(repair, view, copies)) {
        return START_FULL;
    }
    bool started =
        copies ? start_copy(repair, view, chunk, &verdict) : start_trim(repair, view, chunk);
    if (!started) {
        return START_WAITS;
    }
    repair_queue_set(&repair->queue, handle, REPAIR_WHOLE);
    return START_DONE;
}

/* Starts what can be started of a class. In a large cluster a few chunks with busy servers would
 * keep all other servers idle, so they go to the back. The first ones keep their places, because
 * clients may wait for them. */
static void start_class(struct repair *repair, const struct repair_view *view,
                        enum repair_class cls)
{
    bool is_large = view->topology != NULL;
    uint32_t ref = repair->queue.ready[cls].first;
    uint32_t left = min_u64(repair->queue.ready[cls].count, is_large ? UINT32_MAX : LOOK_AHEAD);
    for (uint32_t waiting = 0; left > 0 && waiting < LOOK_FURTHER && repair->work < START_WORK_MAX;
         left--) {
        uint64_t handle = repair_queue_handle(&repair->queue, ref);
        uint64_t visits = topology_visits(view->topology);
        ref = repair_queue_next(&repair->queue, ref);
        enum start start = start_chunk(repair, view, cls, handle);
        if (start == START_FULL) {
            return;
        }
        repair->work += WORK_OF_CHUNK + topology_visits(view->topology) - visits;
        if (start == START_WAITS && (++waiting > LOOK_AHEAD || repair->work >= START_WORK_MAX)) {
            repair_queue_back(&repair->queue, handle);
        }
    }
}

/* Chunks with one good copy come alone: until they are safe nothing else is copied. */
static bool only_last(const struct repair *repair)
{
    return repair->queue.ready[REPAIR_LAST].count > 0 || repair->running[REPAIR_LAST] > 0;
}

bool repair_is_urgent(const struct repair *repair)
{
    for (int cls = REPAIR_LAST; cls <= REPAIR_LOW; cls++) {
        if (repair->queue.ready[cls].count > 0 || repair->running[cls] > 0) {
            return true;
        }
    }
    return false;
}

/* False: it has ended. Copies of other chunks make room for last replicas; what their targets have
 * so far stays, and they go on there. */
static bool goes_on(struct repair *repair, const struct repair_view *view, struct repair_copy *copy)
{
    if (copy->state != REPAIR_TRIMMING && !still_wanted(repair, view, copy)) {
        return false;
    }
    if (copy->state == REPAIR_COPYING && copy->cls != REPAIR_LAST && only_last(repair)) {
        end_copy(repair, copy, (enum repair_class)copy->cls);
        return false;
    }
    return true;
}

static void start_all(struct repair *repair, const struct repair_view *view)
{
    repair->work = 0;
    start_class(repair, view, REPAIR_LAST);
    if (repair->copy_count > FEW_COPIES && repair->heap[0].at_ms < view->now_ms &&
        view->now_ms - repair->heap[0].at_ms > BEHIND_MS) {
        return;
    }
    start_class(repair, view, REPAIR_SURPLUS);
    for (int cls = REPAIR_LAST + 1; cls < REPAIR_SURPLUS && !only_last(repair); cls++) {
        start_class(repair, view, (enum repair_class)cls);
    }
}

/* ---- going on ------------------------------------------------------------------------------ */

static void charge(struct repair *repair, const struct repair_copy *copy, int64_t bytes)
{
    const struct repair_transfer transfer = repair_transfer_of(copy);
    repair_charge(repair, &transfer, bytes, bytes);
}

/* Thousands of copies that wait for one limit must not all be checked whenever it admits one. */
static uint64_t jitter_ms(const struct repair *repair, const struct repair_view *view,
                          const struct repair_copy *copy)
{
    return repair->copy_count > FEW_COPIES
               ? index_mix(copy->handle + view->now_ms) % (repair->copy_count / 4)
               : 0;
}

/* When the copy may have its next slice or round. */
static uint64_t copy_due(struct repair *repair, const struct repair_view *view,
                         struct repair_copy *copy)
{
    if (copy->state != REPAIR_COPYING) { /* rounds move hardly any data */
        bool waits = view->limits.rounds_max != 0 && repair->rounds >= view->limits.rounds_max;
        return waits ? view->now_ms + 1 + jitter_ms(repair, view, copy) : copy->again_ms;
    }
    uint64_t due_ms = repair_slice_due(repair, view, copy);
    bool shares = due_ms > view->now_ms && copy->waited_for == REPAIR_LIMIT_CLUSTER_RATE;
    return shares ? due_ms + jitter_ms(repair, view, copy) : due_ms;
}

static void make_effect(struct repair *repair, const struct repair_view *view,
                        struct repair_copy *copy, struct repair_effect *ret_effect)
{
    static const enum repair_effect_kind KINDS[] = {
        [REPAIR_COPYING] = REPAIR_EFFECT_SLICE,
        [REPAIR_JOINING] = REPAIR_EFFECT_JOIN,
        [REPAIR_TRIMMING] = REPAIR_EFFECT_TRIM,
    };
    *ret_effect = (struct repair_effect){
        .kind = copy->rebuilds && copy->state == REPAIR_COPYING ? REPAIR_EFFECT_REBUILD
                                                                : KINDS[copy->state],
        .rebuilt = copy->rebuilds,
        .rescues = copy->rescues,
        .first_block = copy->blocks_done,
        .attempt = copy->began_ms,
        .handle = copy->handle,
        .source = copy->source,
        .target = copy->target,
        .strict = copy->strict,
    };
    assert(copy->state != REPAIR_COPYING || copy->cls == REPAIR_LAST || !only_last(repair));
    assert_slow(!repair_queue_has(&repair->queue, copy->handle));
    copy->calling = true;
    copy->turn = repair->turn++;
    repair->rounds += copy->state != REPAIR_COPYING;
    repair_copies_schedule(repair, copy, UINT64_MAX);
    if (copy->state == REPAIR_COPYING) {
        copy->asked_bytes = repair_slice_bytes(view, copy);
        ret_effect->max_bytes = copy->asked_bytes;
        charge(repair, copy, copy->asked_bytes);
    }
}

void repair_turn(struct repair *repair, const struct repair_view *view)
{
    if (view->now_ms < repair->start_ms) {
        return;
    }
    repair_queue_unpark(&repair->queue, view->now_ms);
    for (uint32_t i = repair->copy_count <= FEW_COPIES ? repair->copy_count : 0; i-- > 0;) {
        struct repair_copy *copy = &repair->copies[i];
        if (!copy->calling && goes_on(repair, view, copy)) {
            repair_copies_schedule(repair, copy, view->now_ms); /* its rates may have changed */
        }
    }
    start_all(repair, view);
    if (view->topology != NULL) {
        repair->start_ms = view->now_ms + START_EVERY_MS + repair->work / WORK_A_MS;
    }
}

bool repair_next(struct repair *repair, const struct repair_view *view,
                 struct repair_effect *ret_effect, uint64_t *ret_due_ms)
{
    uint64_t due_ms = view->now_ms + IDLE_MS;
    for (uint32_t i = 0;
         i < FEW_COPIES && repair->copy_count > 0 && repair->heap[0].at_ms <= view->now_ms; i++) {
        struct repair_copy *copy = &repair->copies[repair->heap[0].copy];
        assert(!copy->calling);
        if (!goes_on(repair, view, copy)) {
            due_ms = view->now_ms; /* another can take its place */
            continue;
        }
        uint64_t at_ms = copy_due(repair, view, copy);
        if (at_ms <= view->now_ms) {
            make_effect(repair, view, copy, ret_effect);
            return true;
        }
        repair_copies_schedule(repair, copy, min_u64(at_ms, view->now_ms + IDLE_MS));
    }
    if (view->topology != NULL && repair->queue.by_handle.count > 0) {
        due_ms = min_u64(due_ms, repair->start_ms);
    }
    *ret_due_ms = repair->copy_count > 0 ? min_u64(due_ms, repair->heap[0].at_ms) : due_ms;
    return false;
}

/* ---- events -------------------------------------------------------------------------------- */

static void end_call(struct repair *repair, const struct repair_view *view,
                     struct repair_copy *copy)
{
    assert(copy->state == REPAIR_COPYING || repair->rounds > 0);
    repair->rounds -= copy->state != REPAIR_COPYING;
    copy->calling = false;
    repair_copies_schedule(repair, copy, view->now_ms);
}

/* Errors blamed on the target. Those about the chunk or the source would hit any target. */
static bool is_targets_fault(enum gfs_err err)
{
    return err == GFS_ERR_CONN || err == GFS_ERR_TIMEOUT || err == GFS_ERR_NO_SPACE ||
           err == GFS_ERR_READ_ONLY || err == GFS_ERR_IO;
}

void repair_sliced(struct repair *repair, const struct repair_view *view, uint64_t handle,
                   const struct repair_slice *slice)
{
    struct repair_copy *copy = repair_find_copy(repair, handle);
    if (copy == NULL || !copy->calling || copy->state != REPAIR_COPYING) {
        return;
    }
    end_call(repair, view, copy);
    charge(repair, copy, (int64_t)slice->bytes - copy->asked_bytes);
    copy->bytes += slice->bytes;
    repair->totals.bytes_copied += slice->bytes;
    repair_meter_add(&repair->bytes, slice->bytes, view->now_ms);
    if (slice->err != GFS_OK && slice->err != GFS_ERR_EXISTS) {
        if (is_targets_fault(slice->err)) {
            repair->slots[copy->target].avoid_until_ms = view->now_ms + AVOID_MS;
        }
        /* The target answers the same when it cannot reach the source. */
        bool is_network = slice->err == GFS_ERR_CONN || slice->err == GFS_ERR_TIMEOUT;
        if (!copy->rebuilds && (is_network || !is_targets_fault(slice->err))) {
            repair->slots[copy->source].avoid_until_ms = view->now_ms + AVOID_MS;
        }
        fail_copy(repair, view, copy);
        return;
    }
    copy->blocks_done = slice->blocks_done;
    copy->blocks_total = slice->blocks_total;
    /* EXISTS: it has a good one that we did not know of, or took for another. */
    if (slice->done || slice->err == GFS_ERR_EXISTS) {
        begin_join(repair, copy);
    }
}

void repair_joined(struct repair *repair, const struct repair_view *view, uint64_t handle,
                   enum gfs_err err)
{
    struct repair_copy *copy = repair_find_copy(repair, handle);
    if (copy == NULL || !copy->calling || copy->state != REPAIR_JOINING) {
        return;
    }
    end_call(repair, view, copy);
    if (err == GFS_OK) {
        repair->totals.copies_done++;
        repair_meter_add(&repair->copies_ended, METER_UNIT, view->now_ms);
        end_copy(repair, copy, class_now(view, handle));
    } else if (err == GFS_ERR_STALE_HANDLE || ++copy->joins >= JOINS_MAX) {
        if (!copy->rebuilds && (err == GFS_ERR_NO_REPLICA || copy->rescues)) {
            repair->slots[copy->source].avoid_until_ms = view->now_ms + AVOID_MS;
        }
        fail_copy(repair, view, copy);
    } else {
        /* Perhaps a good one did not answer: in the end the round goes on without it. Not for a
         * chunk that has its goal: that replica may be the only one on its machine. */
        copy->strict = copy->joins < JOINS_STRICT || copy->cls >= REPAIR_SPREAD;
        copy->again_ms = view->now_ms + JOIN_AGAIN_MS;
    }
}

void repair_trimmed(struct repair *repair, const struct repair_view *view, uint64_t handle,
                    enum gfs_err err)
{
    struct repair_copy *copy = repair_find_copy(repair, handle);
    if (copy == NULL || !copy->calling || copy->state != REPAIR_TRIMMING) {
        return;
    }
    end_call(repair, view, copy);
    repair->totals.trims_done += err == GFS_OK;
    end_copy(repair, copy, class_now(view, handle));
    if (err != GFS_OK) {
        repair_queue_park(&repair->queue, handle, view->now_ms);
    }
}
