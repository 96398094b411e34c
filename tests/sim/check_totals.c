/* The totals that the chunk map keeps with each change equal those of a count. */
#include <string.h>

#include "check.h"
#include "master/cluster/servers/servers_module.h"

static void check_usage(const struct chunkmap *map, uint16_t server)
{
    struct chunk_usage usage = {0};
    const struct chunk *chunk = NULL;
    for (uint32_t at = 0; (chunk = chunkmap_walk(map, &at)) != NULL;) {
        enum chunk_location_state state = CHUNK_LOCATION_STALE;
        if (!chunk_released(chunk) && chunk->length_bytes > 0 && chunk_has_replicas(map, chunk) &&
            chunk_find_location(map, chunk, server, &state) && state == CHUNK_LOCATION_OK) {
            usage.replicas++;
            usage.bytes += chunk->length_bytes;
        }
    }
    const struct chunk_usage kept = chunkmap_usage(map, server);
    if (kept.replicas != usage.replicas || kept.bytes != usage.bytes) {
        sim_fail("the master's totals for server %u are not those of its replicas", server);
    }
}

static void check_coded(const struct chunkmap *map)
{
    struct coded_totals sum = {0};
    const struct chunk *chunk = NULL;
    for (uint32_t at = 0; (chunk = chunkmap_walk(map, &at)) != NULL;) {
        const struct stripe_set *set = chunk_released(chunk) ? NULL : chunk_stripe_set(map, chunk);
        if (set == NULL) {
            continue;
        }
        const struct layout parts = {.striping = {set->code, set->length_bytes},
                                     .hole_blocks = set->hole_blocks};
        uint64_t part_bytes = layout_totals(&parts, 0, 0).stored_bytes;
        if (chunk_is_part(chunk)) {
            sum.stored_bytes += chunk->handle == set->first_part ? part_bytes : 0;
        } else if (chunk->length_bytes > 0) {
            const struct layout layout = chunk_layout(map, chunk);
            const struct coded_totals own =
                layout_totals(&layout, chunk->length_bytes, chunk_copies(chunk));
            sum.chunks++;
            sum.bytes += chunk->length_bytes;
            sum.overlay_chunks += layout.striping.has_overlay;
            sum.stored_bytes += own.stored_bytes - part_bytes;
            sum.replicated_bytes += own.replicated_bytes;
        }
    }
    if (memcmp(&sum, &map->coded, sizeof(sum)) != 0) {
        sim_fail("the master's totals are not those of its coded chunks");
    }
}

void check_totals(const struct service *service)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    for (size_t slot = 0; slot < service_registry(service)->count; slot++) {
        check_usage(map, (uint16_t)slot);
    }
    check_coded(map);
}
