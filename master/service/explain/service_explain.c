#include "service_explain.h"
#include "master/compare/compare.h"
#include "master/service/chunks/chunks.h"

#include <stdlib.h>
#include <string.h>

/* How long after startup to wait for servers that are up but have not reported. */
#define EXPLAIN_EARLY_MS 60000u

void explain_health(const struct repair_view *view, const struct chunk *chunk,
                    struct explain_health *ret_health)
{
    struct repair_health health;
    repair_health(view, chunk, &health);
    struct spread_score score = spread_score(&health.good, 0, NULL, NULL);
    *ret_health = (struct explain_health){
        .good = health.good.count,
        .racks = score.racks,
        .machines = score.machines,
    };
    /* A chunk with no committed bytes has nothing to lose, and perhaps no replica yet. */
    if (chunk->length_bytes == 0) {
        return;
    }
    uint32_t most = chunk->goal + heat_extra_lately(view->heat, chunk->handle);
    bool corrupt = health.replicas[CHUNK_LOCATION_CORRUPT] > 0;
    if (!health.under) {
        ret_health->misplaced = repair_misplaced(view, chunk, &health);
    }
    bool misplaced = ret_health->misplaced != REPAIR_WELL_PLACED;
    ret_health->found = (uint32_t)health.under << GFS__CHECK_FOUND__FOUND_UNDER |
                        (uint32_t)(health.good.count > most) << GFS__CHECK_FOUND__FOUND_OVER |
                        (uint32_t)health.lost << GFS__CHECK_FOUND__FOUND_LOST |
                        (uint32_t)corrupt << GFS__CHECK_FOUND__FOUND_CORRUPT |
                        (uint32_t)misplaced << GFS__CHECK_FOUND__FOUND_MISPLACED;
    if (voters_differ(view->voters, chunk->handle)) {
        ret_health->found |= 1U << GFS__CHECK_FOUND__FOUND_DIFFERENT;
    }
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
