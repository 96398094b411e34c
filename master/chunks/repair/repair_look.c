/* Counts and queues the chunks that the walk shows to repair. Layer 5. */
#include <string.h>

#include "master/chunks/compare/compare.h"
#include "repair_impl.h"

#define HEAVY_MAX 64U /* chunks to be moved that are known at once */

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
        repair->slots[victim].counting_surplus_bytes += chunk->length_bytes;
    }
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(view->map, chunk, i);
        if (location.state == CHUNK_LOCATION_OK) {
            repair->slots[location.server].counting_bytes += chunk->length_bytes;
        }
    }
}

/* Only chunks that can move get one of the few places in the queue: the others would take them
 * again in every round. Trying two targets, not all, keeps the walk cheap. */
static bool is_heavy(const struct repair *repair, const struct repair_view *view,
                     const struct chunk *chunk)
{
    if (!repair->uneven || view->now_ms < view->limits.others_from_ms ||
        voters_differ(view->voters, chunk->handle)) {
        return false;
    }
    if (repair_queue_has(&repair->queue, chunk->handle)) {
        return true; /* until the plan, which tries all targets, finds none */
    }
    return repair->queue.ready[REPAIR_BALANCE].count < HEAVY_MAX &&
           (repair_may_move(repair->slots, view, chunk, repair->lightest) ||
            repair_may_move(repair->slots, view, chunk, repair->light));
}

/* Counts what blocks the chunk's missing replicas. True: no server can take even one of them. */
static bool count_blocked(struct repair *repair, const struct repair_view *view,
                          const struct chunk *chunk, const struct repair_verdict *verdict)
{
    if (verdict->missing == 0) {
        return false;
    }
    struct repair_outlook outlook = repair_outlook(view, chunk, &verdict->health, verdict->missing,
                                                   &repair->counting.shortages);
    repair->counting.no_target[verdict->cls] += !outlook.has_target;
    return !outlook.has_target;
}

bool repair_look(struct repair *repair, const struct repair_view *view, const struct chunk *chunk)
{
    struct repair_verdict verdict;
    repair_judge(view, chunk, &verdict);
    if (verdict.cls == REPAIR_WHOLE && chunk->length_bytes > 0 && verdict.wanted > 0 &&
        is_heavy(repair, view, chunk)) {
        verdict.cls = REPAIR_BALANCE;
    }
    if (!chunk_released(chunk)) {
        count_chunk(repair, view, chunk, &verdict);
    }
    /* In the queue, chunks without a target would hold up those that have one. */
    bool no_target = count_blocked(repair, view, chunk, &verdict);
    if (repair_find_copy(repair, chunk->handle) == NULL) {
        repair_queue_set(&repair->queue, chunk->handle, no_target ? REPAIR_WHOLE : verdict.cls);
    }
    return verdict.leftovers;
}

void repair_notice(struct repair *repair, const struct repair_view *view, const struct chunk *chunk)
{
    struct repair_verdict verdict;
    struct shortage_count unused = {0};
    repair_judge(view, chunk, &verdict);
    if (verdict.cls <= REPAIR_LOW && verdict.missing > 0 &&
        repair_find_copy(repair, chunk->handle) == NULL &&
        repair_outlook(view, chunk, &verdict.health, verdict.missing, &unused).has_target) {
        repair_queue_set(&repair->queue, chunk->handle, verdict.cls);
    }
}

static void find_light(struct repair *repair, const struct repair_view *view)
{
    const struct registry *registry = view->registry;
    uint64_t fullest = 0, least = UINT64_MAX;
    for (size_t i = 0; i < registry->count; i++) {
        uint64_t fill = repair_fill(&repair->slots[i], registry->servers[i]);
        if (repair_server_works(registry->servers[i]) && fill > fullest) {
            fullest = fill;
        }
    }
    repair->uneven = false;
    for (size_t i = 0, first = repair->light + 1u; i < registry->count; i++) {
        const struct registry_server *server = registry->servers[(first + i) % registry->count];
        const struct repair_slot *slot = &repair->slots[server->slot];
        if (!repair_is_light(slot, view, server, fullest)) {
            continue;
        }
        if (!repair->uneven) {
            repair->uneven = true;
            repair->light = server->slot;
        }
        if (repair_fill(slot, server) < least) {
            least = repair_fill(slot, server);
            repair->lightest = server->slot;
        }
    }
}

void repair_round_over(struct repair *repair, const struct repair_view *view)
{
    repair->counted = repair->counting;
    memset(&repair->counting, 0, sizeof(repair->counting));
    for (uint32_t i = 0; i < view->registry->count; i++) {
        repair->slots[i].live_bytes = repair->slots[i].counting_bytes;
        repair->slots[i].counting_bytes = 0;
        repair->slots[i].surplus_bytes = repair->slots[i].counting_surplus_bytes;
        repair->slots[i].counting_surplus_bytes = 0;
    }
    find_light(repair, view);
}

bool repair_is_idle(const struct repair *repair)
{
    uint64_t work = repair->copy_count + repair->counted.awaited + repair->uneven;
    for (uint32_t cls = 0; cls < REPAIR_CLASSES; cls++) {
        work += repair->counted.chunks[cls];
    }
    return work == 0;
}

bool repair_walk_is_urgent(struct repair *repair, const struct repair_view *view, uint32_t chunks)
{
    /* After a start, the walk queues nothing until the servers have reported. */
    uint32_t losses = view->now_ms >= view->limits.last_from_ms ? view->losses : 0;
    if (repair->urgent_chunks == 0) {
        repair->losses_before = repair->losses;
    }
    if (losses <= repair->losses_before) {
        repair->urgent_chunks = 0;
    } else if (losses > repair->losses) {
        repair->urgent_chunks = view->map->chunks.used_count;
    }
    repair->losses = losses;
    repair->urgent_chunks -= min_u64(repair->urgent_chunks, chunks);
    return repair->urgent_chunks > 0;
}

void repair_hurry(struct repair *repair, uint64_t handle)
{
    repair_queue_front(&repair->queue, handle);
}
