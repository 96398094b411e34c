/* REPAIR: what is copied, what waits, how long it will take. */

#include "master/chunks/placement/placement_module.h"
#include "master/cluster/servers/servers_module.h"
#include "repair.h"
#include "repair.pb-c.h"
#include "repair_module.h"

#define LISTED_COPIES_MAX 256U

static char *copy_addr(struct op *op, uint16_t slot)
{
    const struct registry_server *server = registry_get(service_registry(op->service), slot);
    return op_copy_text(op, server != NULL ? server->addr : "");
}

static ProtobufCBinaryData copy_path(struct op *op, const struct chunk *chunk)
{
    const struct namespace *ns = service_ns(op->service);
    ProtobufCBinaryData path = {0};
    const struct inode *owner = chunk_released(chunk) ? NULL : ns_chunk_owner(ns, chunk);
    if (owner == NULL) {
        return path;
    }
    path.len = ns_path(ns, owner, NULL, 0);
    path.data = op_alloc(op, path.len + 1, 1);
    if (path.data == NULL) {
        path.len = 0;
    } else {
        (void)ns_path(ns, owner, path.data, path.len);
    }
    return path;
}

static void fill_copy(struct op *op, const struct repair_copy *copy, uint64_t now_ms,
                      Gfs__RepairCopy *info)
{
    const struct chunk *chunk = chunkmap_find(ns_chunkmap(service_ns(op->service)), copy->handle);
    info->handle = copy->handle;
    if (chunk != NULL) {
        info->path = copy_path(op, chunk);
        info->chunk_bytes = chunk_released(chunk) ? 0 : chunk->length_bytes;
    }
    info->from = copy_addr(op, copy->state == REPAIR_TRIMMING ? CHUNK_SERVER_MAX : copy->source);
    info->to = copy_addr(op, copy->target);
    info->why = op_copy_text(op, repair_class_name((enum repair_class)copy->cls));
    info->state = op_copy_text(op, repair_state_name((enum repair_state)copy->state));
    info->bytes = copy->bytes;
    info->blocks_done = copy->blocks_done;
    info->blocks_total = copy->blocks_total;
    info->age_ms = now_ms > copy->began_ms ? now_ms - copy->began_ms : 0;
}

static void fill_copies(struct op *op, const struct repair_status *status, Gfs__RepairReply *reply)
{
    uint32_t count = (uint32_t)min_u64(status->copy_count, LISTED_COPIES_MAX);
    Gfs__RepairCopy **infos = op_make_list(op, &gfs__repair_copy__descriptor, count);
    if (infos == NULL) {
        return;
    }
    for (uint32_t i = 0; i < count; i++) {
        fill_copy(op, &status->copies[i], loop_now_ms(), infos[i]);
    }
    reply->copies = infos;
    reply->n_copies = count;
}

static void fill_classes(struct op *op, const struct repair_status *status, Gfs__RepairReply *reply)
{
    Gfs__RepairClass **infos = op_make_list(op, &gfs__repair_class__descriptor, REPAIR_CLASSES);
    if (infos == NULL) {
        return;
    }
    for (int i = 0; i < REPAIR_CLASSES; i++) {
        infos[i]->name = op_copy_text(op, repair_class_name((enum repair_class)i));
        infos[i]->chunks = status->chunks[i];
        infos[i]->bytes = status->bytes[i];
        infos[i]->queued = status->queued[i];
        infos[i]->parked = status->parked[i];
    }
    reply->classes = infos;
    reply->n_classes = REPAIR_CLASSES;
}

static uint64_t fixed_rate(uint64_t rate)
{
    return rate != REPAIR_RATE_AUTO ? rate : 0;
}

static enum gfs_err apply_repair(struct op *op, struct request *request)
{
    struct service *service = op->service;
    Gfs__RepairReply *reply = op->reply;
    struct repair_view view;
    struct repair_status status;
    service_repair_view(service, &view);
    repair_status(service_repair_core(service), &view, &status);
    fill_classes(op, &status, reply);
    fill_copies(op, &status, reply);
    reply->awaited = status.awaited;
    reply->lost = status.lost;
    reply->blocked = service_blocked_copies(op, &status.shortages, NULL);
    reply->rate = status.rate;
    reply->limited_by = op_copy_text(op, repair_limit_name(status.limited_by));
    reply->left_bytes = status.left_bytes;
    reply->left_chunks = status.left_chunks;
    reply->eta_known = status.eta_s != REPAIR_ETA_UNKNOWN;
    reply->eta_s = reply->eta_known ? status.eta_s : 0;
    reply->copies_done = status.totals.copies_done;
    reply->copies_failed = status.totals.copies_failed;
    reply->copies_dropped = status.totals.copies_dropped;
    reply->trims_done = status.totals.trims_done;
    reply->bytes_copied = status.totals.bytes_copied;
    reply->source_rate = fixed_rate(view.limits.source_rate);
    reply->target_rate = fixed_rate(view.limits.target_rate);
    reply->cluster_rate = fixed_rate(view.limits.cluster_rate);
    return GFS_OK;
}

const struct request_type request_repair = {.flags = REQUEST_STATUS, .apply = apply_repair};
