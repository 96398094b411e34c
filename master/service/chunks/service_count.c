/* Counts under-replicated and lost chunks, in repeated walks over all chunks, a slice at a time. */
#include <string.h>

#include "chunks.h"

#define COUNT_SLICE       20000u
#define COUNT_AT_ONCE_MAX 100000u /* most chunks to count while STATFS waits */

uint32_t service_good_replicas(const struct service *service, const struct chunk *chunk,
                               uint16_t but_slot)
{
    const struct chunkmap *map = ns_chunkmap(service->parts.ns);
    uint32_t good = 0;
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(map, chunk, i);
        good += location.server != but_slot && location.state == CHUNK_LOCATION_OK &&
                registry_is_up(&service->registry, location.server);
    }
    return good;
}

static void count_chunk(struct service *service, const struct chunk *chunk)
{
    if (chunk_released(chunk) || chunk->length_bytes == 0) {
        return;
    }
    const struct chunkmap *map = ns_chunkmap(service->parts.ns);
    uint64_t *replicas = service->counting_replicas, good = replicas[CHUNK_LOCATION_OK];
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(map, chunk, i);
        replicas[location.state] += registry_is_up(&service->registry, location.server);
    }
    good = replicas[CHUNK_LOCATION_OK] - good;
    service->counting_lost += good == 0;
    service->counting_under += good < chunk->goal;
}

/* Emits events for changed counts, but not during startup, when servers may still be coming. */
static void tell_counts(struct service *service)
{
    uint64_t under = service->counting_under, lost = service->counting_lost;
    if (service_is_starting(service)) {
        return;
    }
    if (lost > service->told_lost) {
        service_event(service, EVENT_CHUNKS_LOST, "lost=%llu before=%llu", (unsigned long long)lost,
                      (unsigned long long)service->told_lost);
    }
    if (under > 0 && service->told_under == 0) {
        service_event(service, EVENT_CHUNKS_UNDER, "under_replicated=%llu lost=%llu",
                      (unsigned long long)under, (unsigned long long)lost);
    } else if (under == 0 && service->told_under > 0) {
        service_event(service, EVENT_CHUNKS_AT_GOAL, "under_replicated=0 lost=0");
    }
    service->told_under = under;
    service->told_lost = lost;
}

static void begin_round(struct service *service)
{
    service->count_at = 0;
    service->counting_under = 0;
    service->counting_lost = 0;
    memset(service->counting_replicas, 0, sizeof(service->counting_replicas));
}

/* True: a whole round has ended. */
static bool count_slice(struct service *service, uint32_t max)
{
    const struct chunkmap *map = ns_chunkmap(service->parts.ns);
    for (uint32_t i = 0; i < max; i++) {
        const struct chunk *chunk = chunkmap_walk(map, &service->count_at);
        if (chunk == NULL) {
            tell_counts(service);
            service->under_replicated = service->counting_under;
            service->lost = service->counting_lost;
            memcpy(service->replicas, service->counting_replicas, sizeof(service->replicas));
            begin_round(service);
            return true;
        }
        count_chunk(service, chunk);
    }
    return false;
}

void service_count_slice(struct service *service)
{
    (void)count_slice(service, COUNT_SLICE);
}

void service_count_replicas(struct service *service)
{
    if (ns_chunkmap(service->parts.ns)->live_count > COUNT_AT_ONCE_MAX) {
        return; /* use the result of the last background count */
    }
    begin_round(service);
    while (!count_slice(service, UINT32_MAX)) {
    }
}
