/* Tells master/chunks/compare about the replicas that rounds synchronize. */
#include "compare.h"
#include "compare_module.h"

void service_note_copy(struct service *service, const struct chunk *chunk, uint16_t target)
{
    uint16_t holders[CHUNK_LOCATIONS_MAX];
    size_t count = 0;
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(ns_chunkmap(service_ns(service)), chunk, i);
        if (location.state == CHUNK_LOCATION_OK) {
            holders[count++] = location.server;
        }
    }
    voters_note_copy(module_voters(service), chunk->handle, holders, count, target);
}

static void chunk_event(struct service *service, const struct chunk_event *event)
{
    if (event->kind == CHUNK_EVENT_COPIED) {
        voters_inherit(module_voters(service), event->handle, event->copy);
    }
}

static void release(struct service *service)
{
    voters_release(module_voters(service));
}

const struct master_module voters_module = {
    .state_bytes = sizeof(struct voters),
    .release = release,
    .chunk_event = chunk_event,
};
