/* Counts and queues the chunks of repair's worklist, and finds chunks to balance. Layer 5. */
#include <assert.h>
#include <string.h>

#include "master/chunks/compare/compare.h"
#include "repair_impl.h"

#define HEAVY_MAX     64U /* chunks to be moved that are known at once */
#define FRUITLESS_MAX 4U  /* passes in a row that hurry in vain for such chunks */

const struct repair_copy *repair_copy_of(const struct repair *repair, uint64_t handle)
{
    return repair_find_copy(repair, handle);
}

bool repair_is_copying(const struct repair *repair)
{
    return repair->copy_count > repair->running[REPAIR_SURPLUS];
}

static void count_chunk(struct repair *repair, const struct repair_view *view,
                        const struct chunk *chunk, const struct repair_verdict *verdict)
{
    struct repair_count *counting = &repair->counting;
    const struct repair_parts *parts = &verdict->health.parts;
    if (!chunk_is_part(chunk)) {
        bool is_awaited = verdict->cls == REPAIR_AWAITED || parts->awaited > 0;
        bool is_lost = parts->good + parts->corrupt + parts->awaited < parts->code.data;
        counting->lost += verdict->cls == REPAIR_LOST || is_lost;
        counting->awaited += is_awaited && !is_lost;
    }
    if (verdict->cls < REPAIR_CLASSES) {
        uint64_t copies = verdict->cls == REPAIR_SPREAD ? 1 : verdict->missing;
        counting->chunks[verdict->cls]++;
        counting->bytes[verdict->cls] += copies * chunk->length_bytes;
    }
    if (verdict->cls == REPAIR_SURPLUS) {
        uint16_t victim = repair_victim(repair->slots, view, chunk);
        assert(victim != CHUNK_SERVER_MAX);
        repair->slots[victim].counting_surplus_bytes += chunk->length_bytes;
    }
}

static bool may_balance(const struct repair *repair, const struct repair_view *view,
                        const struct chunk *chunk, const struct repair_verdict *verdict)
{
    return repair->uneven && verdict->cls == REPAIR_WHOLE && verdict->wanted > 0 &&
           chunk->length_bytes > 0 && view->now_ms >= view->limits.others_from_ms &&
           !voters_differ(view->voters, chunk->handle);
}

void repair_look(struct repair *repair, const struct repair_view *view, const struct chunk *chunk,
                 bool is_in_round, struct repair_verdict *inout_verdict)
{
    /* It stays queued until the plan, which tries all targets, finds none. */
    if (may_balance(repair, view, chunk, inout_verdict) &&
        repair_queue_has(&repair->queue, chunk->handle)) {
        inout_verdict->cls = REPAIR_BALANCE;
    }
    if (is_in_round && !chunk_released(chunk)) {
        count_chunk(repair, view, chunk, inout_verdict);
    }
    /* In the queue, chunks without a target would hold up those that have one. */
    bool has_target = true;
    if (inout_verdict->missing > 0) {
        struct shortage_count *shortages =
            is_in_round ? &repair->counting.shortages : &(struct shortage_count){0};
        has_target =
            repair_outlook(view, chunk, &inout_verdict->health, inout_verdict->missing, shortages)
                .has_target;
        repair->counting.no_target[inout_verdict->cls] += is_in_round && !has_target;
    }
    if (repair_find_copy(repair, chunk->handle) == NULL) {
        repair_queue_set(&repair->queue, chunk->handle,
                         has_target ? inout_verdict->cls : REPAIR_WHOLE);
    }
}

void repair_hurry(struct repair *repair, uint64_t handle)
{
    repair_queue_front(&repair->queue, handle);
}

/* ---- balance ------------------------------------------------------------------------------- */

static void find_light(struct repair *repair, const struct repair_view *view)
{
    const struct registry *registry = view->registry;
    uint64_t fullest = 0;
    uint64_t least = UINT64_MAX;
    for (size_t i = 0; i < registry->count; i++) {
        uint64_t fill = repair_fill(&repair->slots[i], view, registry->servers[i]);
        if (repair_server_works(registry->servers[i]) && fill > fullest) {
            fullest = fill;
        }
    }
    repair->uneven = false;
    for (size_t i = 0, first = repair->light; i < registry->count; i++) {
        const struct registry_server *server = registry->servers[(first + i) % registry->count];
        const struct repair_slot *slot = &repair->slots[server->slot];
        if (!repair_is_light(slot, view, server, fullest)) {
            continue;
        }
        if (!repair->uneven) {
            repair->uneven = true;
            repair->light = server->slot;
        }
        if (repair_fill(slot, view, server) < least) {
            least = repair_fill(slot, view, server);
            repair->lightest = server->slot;
        }
    }
}

void repair_round_over(struct repair *repair, const struct repair_view *view)
{
    repair->counted = repair->counting;
    memset(&repair->counting, 0, sizeof(repair->counting));
    for (uint32_t i = 0; i < view->registry->count; i++) {
        repair->slots[i].surplus_bytes = repair->slots[i].counting_surplus_bytes;
        repair->slots[i].counting_surplus_bytes = 0;
    }
    find_light(repair, view);
}

/* Only chunks that can move get one of the few places in the queue. Trying two targets, not all,
 * keeps the search cheap. */
bool repair_offer_move(struct repair *repair, const struct repair_view *view,
                       const struct chunk *chunk, const struct repair_verdict *verdict)
{
    if (!may_balance(repair, view, chunk, verdict) ||
        repair->queue.ready[REPAIR_BALANCE].count >= HEAVY_MAX ||
        repair_find_copy(repair, chunk->handle) != NULL ||
        (!repair_may_move(repair->slots, view, chunk, repair->lightest) &&
         !repair_may_move(repair->slots, view, chunk, repair->light))) {
        return false;
    }
    repair_queue_set(&repair->queue, chunk->handle, REPAIR_BALANCE);
    repair->fruitless_passes = 0;
    return true;
}

void repair_offers_over(struct repair *repair, const struct repair_view *view)
{
    repair->fruitless_passes = repair->uneven ? repair->fruitless_passes + 1 : 0;
    repair->light++;
    find_light(repair, view);
}

bool repair_wants_offers(const struct repair *repair)
{
    return repair->uneven && repair->fruitless_passes < FRUITLESS_MAX &&
           repair->queue.ready[REPAIR_BALANCE].count < HEAVY_MAX;
}
