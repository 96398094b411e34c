#include "service_explain.h"
#include "master/service/chunks/chunks.h"

#include <stdlib.h>
#include <string.h>

/* How long after startup to wait for servers that are up but have not reported. */
#define EXPLAIN_EARLY_MS 60000u

/* For a chunk with enough good replicas: true if they could be placed better. */
static bool is_misplaced(const struct repair_view *view, const struct chunk *chunk,
                         struct explain_health *health)
{
    uint32_t racks = repair_racks_possible(view, chunk, chunk->goal);
    health->off_label = repair_is_off_label(view, chunk, chunk->goal);
    return health->off_label || health->racks < racks;
}

void explain_health(const struct service *service, const struct chunk *chunk,
                    const struct repair_view *view, struct explain_health *ret_health)
{
    const struct chunkmap *map = ns_chunkmap(service->parts.ns);
    struct explain_health health = {0};
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(map, chunk, i);
        bool up = registry_is_up(&service->registry, location.server);
        health.good += up && location.state == CHUNK_LOCATION_OK;
        health.corrupt += up && location.state == CHUNK_LOCATION_CORRUPT;
    }
    health.racks = service_chunk_racks(service, chunk);
    /* A chunk with no committed bytes has nothing to lose, and perhaps no replica yet. */
    if (chunk->length_bytes > 0) {
        health.found |= (uint32_t)(health.good < chunk->goal) << GFS__CHECK_FOUND__FOUND_UNDER;
        uint32_t most = chunk->goal + heat_extra_lately(service->heat, chunk->handle);
        health.found |= (uint32_t)(health.good > most) << GFS__CHECK_FOUND__FOUND_OVER;
        health.found |= (uint32_t)(health.good == 0) << GFS__CHECK_FOUND__FOUND_LOST;
        health.found |= (uint32_t)(health.corrupt > 0) << GFS__CHECK_FOUND__FOUND_CORRUPT;
        bool misplaced =
            health.good >= chunk->goal && view != NULL && is_misplaced(view, chunk, &health);
        health.found |= (uint32_t)misplaced << GFS__CHECK_FOUND__FOUND_MISPLACED;
    }
    *ret_health = health;
}

bool explain_is_early(const struct service *service)
{
    if (service_is_starting(service)) {
        return true;
    }
    if (loop_now_ms() - service->started_ms >= EXPLAIN_EARLY_MS) {
        return false;
    }
    for (size_t i = 0; i < service->registry.count; i++) {
        const struct registry_server *server = service->registry.servers[i];
        if (server->up && !server->reported) {
            return true;
        }
    }
    return false;
}

ProtobufCBinaryData explain_path(struct op *op, const struct inode *inode)
{
    uint8_t path[GFS_PATH_MAX_BYTES];
    size_t len = ns_path(op->service->parts.ns, inode, path, sizeof(path));
    return op_copy(op, path, len <= sizeof(path) ? len : 0);
}

static bool fill_replicas(struct op *op, const struct chunk *chunk, Gfs__CheckedChunk *checked)
{
    struct service *service = op->service;
    Gfs__Replica **pointers = op_alloc(op, chunk->location_count, sizeof(*pointers));
    Gfs__Replica *replicas = op_alloc(op, chunk->location_count, sizeof(*replicas));
    if (pointers == NULL || replicas == NULL) {
        return false;
    }
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(ns_chunkmap(service->parts.ns), chunk, i);
        const struct registry_server *server = registry_get(&service->registry, location.server);
        gfs__replica__init(&replicas[i]);
        replicas[i].server = op_copy(op, server->uuid, GFS_UUID_BYTES);
        replicas[i].addr = (char *)op_copy(op, server->addr, strlen(server->addr) + 1).data;
        replicas[i].rack = (char *)op_copy(op, server->rack, strlen(server->rack) + 1).data;
        replicas[i].state = service_replica_state(&service->registry, &location);
        pointers[i] = &replicas[i];
    }
    checked->replicas = pointers;
    checked->n_replicas = chunk->location_count;
    return op->err == GFS_OK;
}

Gfs__CheckedChunk *explain_chunk(struct op *op, const struct inode *file, uint32_t index,
                                 const struct chunk *chunk, const struct explain_health *health)
{
    Gfs__CheckedChunk *checked = op_alloc(op, 1, sizeof(*checked));
    if (checked == NULL) {
        return NULL;
    }
    gfs__checked_chunk__init(checked);
    if (file != NULL) {
        checked->path = explain_path(op, file);
    }
    checked->index = index;
    checked->handle = chunk->handle;
    checked->version = chunk->version;
    checked->length = chunk->length_bytes;
    checked->goal = chunk->goal;
    checked->good = health->good;
    checked->racks = health->racks;
    checked->found = health->found;
    return fill_replicas(op, chunk, checked) ? checked : NULL;
}
