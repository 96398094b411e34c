#include "service_keepers.h"

bool service_keepers_reserve(struct service *service)
{
    return service->parts.mint == NULL ||
           ns_chunk_reserve_keepers(service->parts.ns, &service->changes) == GFS_OK;
}

void service_keepers_set(struct service *service, struct chunk *chunk, const uint16_t *slots,
                         size_t count)
{
    uint32_t hosts[GFS_GOAL_MAX];
    if (service->parts.mint == NULL || count == 0) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        hosts[i] = registry_get(&service->registry, slots[i])->keeper;
        if (hosts[i] == 0) {
            return; /* this host has no name yet, and would be shut out once it has one */
        }
    }
    ns_chunk_set_keepers(service->parts.ns, chunk, hosts, count, &service->changes);
}

void service_keepers_begin(struct service *service, struct chunk *chunk)
{
    uint16_t slots[GFS_GOAL_MAX];
    size_t count = 0;
    if (service->parts.mint == NULL || !service_keepers_reserve(service)) {
        return;
    }
    for (uint32_t i = 0; i < chunk->location_count && count < GFS_GOAL_MAX; i++) {
        struct chunk_location location = chunk_location(ns_chunkmap(service->parts.ns), chunk, i);
        if (location.state == CHUNK_LOCATION_OK) {
            slots[count++] = location.server;
        }
    }
    service_keepers_set(service, chunk, slots, count);
}

void service_keepers_adopt(struct service *service, struct chunk *chunk)
{
    const struct chunkmap *map = ns_chunkmap(service->parts.ns);
    uint32_t hosts[GFS_GOAL_MAX];
    if (service->parts.mint == NULL || keepers_get(&map->keepers, chunk->handle, hosts) > 0 ||
        chunk_count_locations(map, chunk, CHUNK_LOCATION_OK) < chunk->goal ||
        ns_origin(service->parts.ns)->keeps_unknown || journal_full(service->parts.journal)) {
        return;
    }
    service_keepers_begin(service, chunk);
    if (!changes_empty(&service->changes)) {
        journal_append(service->parts.journal, &service->changes, NULL);
    }
}
