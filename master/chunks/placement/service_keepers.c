#include "service_keepers.h"

#include "master/cluster/servers/servers_module.h"

bool service_keepers_reserve(struct service *service, const struct chunk *chunk)
{
    return service_parts(service)->mint == NULL ||
           ns_chunk_reserve_keepers(service_ns(service), chunk, service_changes(service)) == GFS_OK;
}

void service_keepers_set(struct service *service, struct chunk *chunk, const uint16_t *slots,
                         size_t count)
{
    uint32_t hosts[LAYOUT_SERVERS_MAX];
    if (service_parts(service)->mint == NULL || count == 0) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        hosts[i] = registry_get(service_registry(service), slots[i])->keeper;
        if (hosts[i] == 0) {
            return; /* this host has no name yet, and would be shut out once it has one */
        }
    }
    ns_chunk_set_keepers(service_ns(service), chunk, hosts, count, service_changes(service));
}

void service_keepers_begin(struct service *service, struct chunk *chunk)
{
    uint16_t slots[LAYOUT_SERVERS_MAX];
    size_t count = 0;
    if (service_parts(service)->mint == NULL || !service_keepers_reserve(service, chunk)) {
        return;
    }
    for (uint32_t i = 0; i < chunk->location_count && count < LAYOUT_SERVERS_MAX; i++) {
        struct chunk_location location = chunk_location(ns_chunkmap(service_ns(service)), chunk, i);
        if (location.state == CHUNK_LOCATION_OK) {
            slots[count++] = location.server;
        }
    }
    service_keepers_set(service, chunk, slots, count);
}

void service_keepers_adopt(struct service *service, struct chunk *chunk)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    uint32_t hosts[LAYOUT_SERVERS_MAX];
    if (service_parts(service)->mint == NULL || chunk->location_count < chunk_copies(chunk) ||
        chunk_keepers(map, chunk, hosts) > 0 ||
        chunk_count_locations(map, chunk, CHUNK_LOCATION_OK) < chunk_copies(chunk) ||
        ns_origin(service_ns(service))->keeps_unknown || journal_full(service_journal(service))) {
        return;
    }
    service_keepers_begin(service, chunk);
    service_save_if_changed(service);
}
