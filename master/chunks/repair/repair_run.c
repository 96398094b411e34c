#include <stdlib.h>
#include <string.h>

#include "repair_impl.h"

#define LOOK_AHEAD    32u /* queued chunks looked at for one that can go on */
#define TRIMS_MAX     8u  /* rounds at once: they move no data */
#define AVOID_MS      5000u
#define JOINS_MAX     8u
#define JOINS_STRICT  4u
#define JOIN_AGAIN_MS 500u
#define METER_UNIT    1000u /* copies are counted in thousandths, rates of them are below one */
#define IDLE_MS       1000u /* to look again when nothing is due */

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
    free(repair);
}

/* ---- copies -------------------------------------------------------------------------------- */

static void count_reads(struct repair *repair, const struct repair_copy *copy, int by)
{
    for (uint32_t i = 0; i < copy->source_count; i++) {
        repair->slots[copy->sources[i]].reads += (uint32_t)by;
    }
}

static void occupy(struct repair *repair, const struct repair_copy *copy)
{
    count_reads(repair, copy, 1);
    repair->slots[copy->target].writes++;
    repair->slots[copy->target].in_bytes += copy->length_bytes;
    repair->slots[copy->relieved].out_bytes += copy->relieves ? copy->length_bytes : 0;
}

/* All data is there: others may move theirs while the round is under way. */
static void begin_join(struct repair *repair, struct repair_copy *copy)
{
    count_reads(repair, copy, -1);
    repair->slots[copy->target].writes--;
    repair->slots[copy->target].joins++;
    copy->state = REPAIR_JOINING;
}

/* It is over. The walk comes by the chunk again; `cls` is what it is now. */
static void end_copy(struct repair *repair, struct repair_copy *copy, enum repair_class cls)
{
    uint64_t handle = copy->handle;
    if (copy->state == REPAIR_TRIMMING) {
        repair->trims--;
    } else {
        bool joins = copy->state == REPAIR_JOINING;
        count_reads(repair, copy, joins ? 0 : -1);
        repair->slots[copy->target].writes -= !joins;
        repair->slots[copy->target].joins -= joins;
        repair->slots[copy->target].in_bytes -= copy->length_bytes;
        repair->slots[copy->relieved].out_bytes -= copy->relieves ? copy->length_bytes : 0;
    }
    *copy = repair->copies[--repair->copy_count];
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
        copy->cls = (uint8_t)cls;
        return true;
    }
    repair->totals.copies_dropped++;
    end_copy(repair, copy, cls);
    return false;
}

/* ---- starting ------------------------------------------------------------------------------ */

static uint64_t first_part_of(const struct repair_view *view, const struct chunk *chunk)
{
    return chunk_is_part(chunk) ? chunk_stripe_set(view->map, chunk)->first_part : 0;
}

/* Its siblings' places must stay as they are while a part is placed. */
static bool has_busy_sibling(const struct repair *repair, const struct repair_view *view,
                             const struct chunk *chunk)
{
    uint64_t first_part = first_part_of(view, chunk);
    for (uint32_t i = 0; first_part != 0 && i < repair->copy_count; i++) {
        if (repair->copies[i].first_part == first_part) {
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

static bool start_copy(struct repair *repair, const struct repair_view *view,
                       const struct chunk *chunk, const struct repair_verdict *verdict)
{
    const struct repair_health *health = &verdict->health;
    enum repair_class cls = verdict->cls;
    struct repair_copy copy = {
        .handle = chunk->handle,
        .rebuilds =
            chunk_is_part(chunk) && health->staying.count + health->draining + health->failing == 0,
        .first_part = first_part_of(view, chunk),
        .relieves = cls == REPAIR_BALANCE,
        .cls = (uint8_t)cls,
        .state = REPAIR_COPYING,
        .strict = true,
        .length_bytes = chunk->length_bytes,
        .began_ms = view->now_ms,
    };
    enum repair_plan plan = plan_copy(repair, view, chunk, &copy);
    switch (plan) {
    case REPAIR_PLAN_BUSY:
        return false;
    case REPAIR_PLAN_NONE:
        if (cls == REPAIR_BALANCE) {
            repair_queue_set(&repair->queue, chunk->handle, REPAIR_WHOLE);
        } else {
            repair_queue_park(&repair->queue, chunk->handle, view->now_ms);
        }
        return false;
    case REPAIR_PLAN_OK:
        break;
    }
    repair->copies[repair->copy_count++] = copy;
    occupy(repair, &copy);
    repair_queue_set(&repair->queue, chunk->handle, REPAIR_WHOLE);
    return true;
}

static bool start_trim(struct repair *repair, const struct repair_view *view,
                       const struct chunk *chunk)
{
    if (repair->trims >= TRIMS_MAX) {
        return false;
    }
    repair->copies[repair->copy_count++] = (struct repair_copy){
        .handle = chunk->handle,
        .target = repair_victim(repair->slots, view, chunk),
        .first_part = first_part_of(view, chunk),
        .cls = REPAIR_SURPLUS,
        .state = REPAIR_TRIMMING,
        .began_ms = view->now_ms,
    };
    repair->trims++;
    repair_queue_set(&repair->queue, chunk->handle, REPAIR_WHOLE);
    return true;
}

/* Starts what can be started of a class. */
static void start_class(struct repair *repair, const struct repair_view *view,
                        enum repair_class cls)
{
    uint32_t ref = repair_queue_first(&repair->queue, cls);
    for (uint32_t i = 0; i < LOOK_AHEAD && ref != 0; i++) {
        uint64_t handle = repair_queue_handle(&repair->queue, ref);
        ref = repair_queue_next(&repair->queue, ref);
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
            continue;
        }
        if (has_busy_sibling(repair, view, chunk)) {
            continue;
        }
        bool copies = wants_copy(cls);
        uint32_t most = view->limits.copies_max < REPAIR_COPIES_MAX - TRIMS_MAX
                            ? view->limits.copies_max
                            : REPAIR_COPIES_MAX - TRIMS_MAX;
        if (copies && repair->copy_count - repair->trims >= most) {
            return;
        }
        if (copies) {
            (void)start_copy(repair, view, chunk, &verdict);
        } else if (!start_trim(repair, view, chunk)) {
            return;
        }
    }
}

static bool has_copies_of(const struct repair *repair, enum repair_class cls)
{
    for (uint32_t i = 0; i < repair->copy_count; i++) {
        if (repair->copies[i].cls == cls && repair->copies[i].state != REPAIR_TRIMMING) {
            return true;
        }
    }
    return false;
}

/* Chunks with one good copy come alone: until they are safe nothing else is copied. */
static bool only_last(const struct repair *repair)
{
    return repair->queue.ready[REPAIR_LAST].count > 0 || has_copies_of(repair, REPAIR_LAST);
}

bool repair_is_urgent(const struct repair *repair)
{
    for (int cls = REPAIR_LAST; cls <= REPAIR_LOW; cls++) {
        if (repair->queue.ready[cls].count > 0 || has_copies_of(repair, (enum repair_class)cls)) {
            return true;
        }
    }
    return false;
}

/* Copies of other chunks make room; what their targets have so far stays, and they go on there. */
static void make_room(struct repair *repair)
{
    for (uint32_t i = repair->copy_count; i-- > 0;) {
        struct repair_copy *copy = &repair->copies[i];
        if (!copy->calling && copy->state == REPAIR_COPYING && copy->cls != REPAIR_LAST) {
            end_copy(repair, copy, (enum repair_class)copy->cls);
        }
    }
}

static void start_all(struct repair *repair, const struct repair_view *view)
{
    repair_queue_unpark(&repair->queue, view->now_ms);
    if (only_last(repair)) {
        make_room(repair);
    }
    start_class(repair, view, REPAIR_LAST);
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

/* When the copy may have its next slice; UINT64_MAX: an event comes first. */
static uint64_t copy_due(struct repair *repair, const struct repair_view *view,
                         struct repair_copy *copy)
{
    if (copy->state != REPAIR_COPYING) {
        return copy->again_ms; /* rounds move hardly any data */
    }
    if (copy->cls != REPAIR_LAST && only_last(repair)) {
        return UINT64_MAX;
    }
    return repair_slice_due(repair, view, copy);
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
        .first_block = copy->blocks_done,
        .attempt = copy->began_ms,
        .handle = copy->handle,
        .source = copy->source,
        .target = copy->target,
        .strict = copy->strict,
    };
    copy->calling = true;
    if (copy->state == REPAIR_COPYING) {
        copy->asked_bytes = repair_slice_bytes(view, copy);
        ret_effect->max_bytes = copy->asked_bytes;
        charge(repair, copy, copy->asked_bytes);
    }
}

/* Lets go of copies that nobody wants any more. */
static void drop_unwanted(struct repair *repair, const struct repair_view *view)
{
    for (uint32_t i = repair->copy_count; i-- > 0;) {
        struct repair_copy *copy = &repair->copies[i];
        if (!copy->calling && copy->state != REPAIR_TRIMMING) {
            (void)still_wanted(repair, view, copy);
        }
    }
}

void repair_turn(struct repair *repair, const struct repair_view *view)
{
    drop_unwanted(repair, view);
    start_all(repair, view);
}

bool repair_next(struct repair *repair, const struct repair_view *view,
                 struct repair_effect *ret_effect, uint64_t *ret_due_ms)
{
    uint64_t due_ms = view->now_ms + IDLE_MS;
    for (uint32_t i = 0; i < repair->copy_count; i++) {
        uint32_t at = (repair->copy_next + i) % repair->copy_count;
        struct repair_copy *copy = &repair->copies[at];
        uint64_t at_ms = copy->calling ? UINT64_MAX : copy_due(repair, view, copy);
        if (at_ms <= view->now_ms) {
            repair->copy_next = at + 1;
            make_effect(repair, view, copy, ret_effect);
            return true;
        }
        due_ms = at_ms < due_ms ? at_ms : due_ms;
    }
    *ret_due_ms = due_ms;
    return false;
}

/* ---- events -------------------------------------------------------------------------------- */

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
    copy->calling = false;
    charge(repair, copy, (int64_t)slice->bytes - copy->asked_bytes);
    copy->bytes += slice->bytes;
    repair->totals.bytes_copied += slice->bytes;
    repair_meter_add(&repair->bytes, slice->bytes, view->now_ms);
    if (slice->err != GFS_OK && slice->err != GFS_ERR_EXISTS) {
        if (is_targets_fault(slice->err)) {
            repair->slots[copy->target].avoid_until_ms = view->now_ms + AVOID_MS;
        } else if (!copy->rebuilds) {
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
    copy->calling = false;
    if (err == GFS_OK) {
        repair->totals.copies_done++;
        repair_meter_add(&repair->copies_ended, METER_UNIT, view->now_ms);
        end_copy(repair, copy, class_now(view, handle));
    } else if (err == GFS_ERR_STALE_HANDLE || ++copy->joins >= JOINS_MAX) {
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
    repair->totals.trims_done += err == GFS_OK;
    end_copy(repair, copy, class_now(view, handle));
    if (err != GFS_OK) {
        repair_queue_park(&repair->queue, handle, view->now_ms);
    }
}
