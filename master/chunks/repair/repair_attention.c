/*
 * Which chunks repair must examine again. Layer 5.
 *
 * A verdict depends on the chunk, the servers and the time. A change of the chunk marks it, a
 * change of the servers' digest starts a walk, and a chunk for which anything else matters keeps
 * waiting.
 */
#include "master/chunks/compare/compare.h"
#include "repair_impl.h"

/* A chunk that is lost, or that the cluster is too small for, would hold up every restart. */
static bool is_fragile(const struct repair_view *view, const struct chunk *chunk,
                       const struct repair_health *health)
{
    if (!health->under || health->lost) {
        return false;
    }
    uint32_t wanted =
        health->parts.code.data != 0 ? code_parts(health->parts.code) : chunk_copies(chunk);
    return wanted <= registry_known_count(view->registry) &&
           repair_safety(view, chunk, health).machines <= 1;
}

bool repair_count_replicas(const struct repair_view *view, const struct chunk *chunk,
                           const struct repair_health *health, struct replica_counts *counts)
{
    if (chunk_released(chunk) || chunk->length_bytes == 0) {
        return false;
    }
    uint32_t useless = 0;
    for (uint32_t state = CHUNK_LOCATION_OK + 1; state < CHUNK_LOCATION_STATES; state++) {
        counts->replicas[state] += health->replicas[state];
        useless += health->replicas[state];
    }
    if (chunk_is_part(chunk)) {
        return useless > 0;
    }
    bool is_crowded = health->on_one_machine ||
                      part_placement_is_crowded(&health->parts.servers, health->parts.code);
    counts->fragile += is_fragile(view, chunk, health);
    counts->lost += health->lost;
    counts->under_replicated += health->under;
    counts->on_one_machine += is_crowded;
    return useless > 0 || health->lost || health->under || is_crowded;
}

bool repair_has_work(const struct repair_view *view, const struct chunk *chunk,
                     const struct repair_verdict *verdict)
{
    return verdict->cls != REPAIR_WHOLE || verdict->leftovers ||
           repair_count_replicas(view, chunk, &verdict->health, &(struct replica_counts){0});
}

/* Its racks follow the policies of all its files, which conversion collects in every round. */
static bool has_shared_label(const struct repair_view *view, const struct chunk *chunk)
{
    if (view->label_of == NULL) {
        return false;
    }
    if (chunk_is_part(chunk)) {
        chunk = chunkmap_at(view->map, chunk_stripe_set(view->map, chunk)->holder);
    }
    return chunk != NULL && chunk->references > 1;
}

bool repair_may_get_work(const struct repair_view *view, const struct chunk *chunk,
                         const struct repair_verdict *verdict)
{
    const struct repair_health *health = &verdict->health;
    if (chunk_released(chunk) || chunk->length_bytes == 0) {
        return false;
    }
    if (health->under || health->awaited > 0 || health->parts.awaited > 0 ||
        heat_extra(view->heat, chunk->handle) > 0 || voters_differ(view->voters, chunk->handle) ||
        !chunk_is_marked_with_parts(view->map, chunk) || has_shared_label(view, chunk)) {
        return true;
    }
    return view->now_ms < view->limits.others_from_ms &&
           repair_misplaced(view, chunk, health) != REPAIR_WELL_PLACED;
}

static void mix(uint64_t *digest, uint64_t value)
{
    *digest = index_mix(*digest + value + 1);
}

struct repair_digest repair_digest(const struct repair_view *view)
{
    struct repair_digest digest = {
        .waits = (view->now_ms < view->limits.last_from_ms) +
                 (view->now_ms < view->limits.others_from_ms),
        .targets = view->label_of != NULL,
    };
    for (size_t i = 0; i < view->registry->count; i++) {
        const struct registry_server *server = view->registry->servers[i];
        mix(&digest.members, (uint64_t)server->machine_id << 32 | (uint64_t)server->rack_id << 2 |
                                 server->forgotten << 1 | (server->duty == REGISTRY_DRAINING));
        for (uint32_t at = 0; at < server->label_count; at++) {
            mix(&digest.members, server->labels[at]);
        }
        mix(&digest.health,
            server->up << 2 | server->load.hangs << 1 | registry_is_failing(server));
        mix(&digest.waits, !repair_server_works(server) && repair_is_awaited(view, server));
        uint64_t room_bytes = min_u64(repair_free_bytes(server), GFS_CHUNK_SIZE_MAX_BYTES + 1ULL);
        mix(&digest.targets, (server->load.read_only ? 0 : room_bytes) << 3 | server->slow << 2 |
                                 server->knows_coding << 1 |
                                 (server->duty == REGISTRY_MAINTENANCE));
    }
    return digest;
}
