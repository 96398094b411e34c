/* top: the master's load by request type and client, and its chunkservers' load. Only the metadata
 * loop touches the counters. */
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "explain.pb-c.h"
#include "master/chunks/heat/heat_module.h"
#include "master/chunks/lease/lease_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/chunks/repair/repair_module.h"
#include "master/cluster/servers/servers_module.h"
#include "service_explain.h"

#define TOP_TYPES     512u
#define TOP_CLIENT_MS 60000u /* clients silent for longer are not shown */
#define TOP_SHOWN_MAX 200u
#define TOP_HOT_MAX   20u

struct top_op {
    uint64_t count, busy_us;
};
struct service_top {
    struct top_op ops[TOP_TYPES];
    uint64_t busy_us;
};

static const char *type_name(uint32_t type)
{
    switch (type) {
#define GFS_MSG(name, number, request, reply, from, to, right, audit) \
    case number:                                                      \
        return #name;
#include "gfs_msg.tbl"
#undef GFS_MSG
    default:
        return "?";
    }
}

static void guard(struct service *service, struct request *request)
{
    uint32_t type = request->rpc->type; /* the handler may free the request */
    uint64_t began_us = service_load(service).request_us;
    pipeline_proceed(service, request);
    if (request->saved != NULL) {
        return; /* it has been counted */
    }
    uint64_t took_us = clock_now_us() - began_us;
    module_top(service)->busy_us += took_us;
    service_history_request(service);
    if (type < TOP_TYPES) {
        module_top(service)->ops[type].count++;
        module_top(service)->ops[type].busy_us += took_us;
    }
}

/* ---- the reply ------------------------------------------------------------------------------- */

static void fill_ops(struct op *op, Gfs__TopReply *reply)
{
    const struct service_top *top = module_top(op->service);
    Gfs__OpLoad **pointers = op_alloc(op, TOP_TYPES, sizeof(*pointers));
    Gfs__OpLoad *loads = op_alloc(op, TOP_TYPES, sizeof(*loads));
    reply->ops = pointers;
    for (uint32_t type = 0; pointers != NULL && loads != NULL && type < TOP_TYPES; type++) {
        if (top->ops[type].count == 0) {
            continue;
        }
        Gfs__OpLoad *load = &loads[reply->n_ops];
        gfs__op_load__init(load);
        load->name = (char *)(uintptr_t)type_name(type);
        load->count = top->ops[type].count;
        load->busy_us = top->ops[type].busy_us;
        pointers[reply->n_ops++] = load;
    }
}

static void fill_servers(struct op *op, Gfs__TopReply *reply)
{
    const struct registry *registry = service_registry(op->service);
    uint64_t now_ms = loop_now_ms();
    Gfs__ServerLoad **pointers = op_alloc(op, registry->count, sizeof(*pointers));
    Gfs__ServerLoad *loads = op_alloc(op, registry->count, sizeof(*loads));
    reply->servers = pointers;
    for (size_t i = 0; pointers != NULL && loads != NULL && i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];
        if (server->forgotten) {
            continue;
        }
        Gfs__ServerLoad *load = &loads[reply->n_servers];
        gfs__server_load__init(load);
        load->id = op_copy(op, server->uuid, GFS_UUID_BYTES);
        load->addr = op_copy_text(op, server->addr);
        load->rack = op_copy_text(op, server->rack);
        load->up = server->up;
        load->capacity_bytes = server->load.capacity_bytes;
        load->used_bytes = server->load.used_bytes;
        load->chunks = server->load.chunk_count;
        load->requests = server->load.requests;
        load->heartbeat_age_ms = now_ms > server->heard_ms ? now_ms - server->heard_ms : 0;
        load->state = (char *)(uintptr_t)service_states[service_state_of(server)];
        pointers[reply->n_servers++] = load;
    }
}

static void fill_clients(struct op *op, Gfs__TopReply *reply)
{
    const struct service_client *client;
    size_t at = 0;
    uint64_t now_ms = loop_now_ms();
    Gfs__ClientLoad **pointers = op_alloc(op, TOP_SHOWN_MAX, sizeof(*pointers));
    Gfs__ClientLoad *loads = op_alloc(op, TOP_SHOWN_MAX, sizeof(*loads));
    reply->clients = pointers;
    while (pointers != NULL && loads != NULL && reply->n_clients < TOP_SHOWN_MAX &&
           (client = service_client_next(op->service, &at)) != NULL) {
        if (now_ms - client->last_ms > TOP_CLIENT_MS) {
            continue;
        }
        Gfs__ClientLoad *load = &loads[reply->n_clients];
        gfs__client_load__init(load);
        load->id = op_copy(op, client->id, GFS_UUID_BYTES);
        load->addr = op_copy_text(op, client->addr);
        load->count = client->count;
        load->idle_ms = now_ms - client->last_ms;
        pointers[reply->n_clients++] = load;
    }
}

static void fill_hot(struct op *op, Gfs__TopReply *reply)
{
    struct heat_kept kept[HEAT_CHUNKS_MAX];
    size_t count = heat_keep(service_heat(op->service), kept);
    Gfs__HotLoad **pointers = op_alloc(op, TOP_HOT_MAX, sizeof(*pointers));
    Gfs__HotLoad *loads = op_alloc(op, TOP_HOT_MAX, sizeof(*loads));
    reply->hot = pointers;
    for (size_t i = 0; pointers != NULL && loads != NULL && i < count; i++) {
        const struct chunk *chunk =
            chunkmap_find(ns_chunkmap(service_ns(op->service)), kept[i].handle);
        const struct inode *owner =
            chunk != NULL ? ns_chunk_owner(service_ns(op->service), chunk) : NULL;
        if (owner == NULL || reply->n_hot == TOP_HOT_MAX) {
            continue;
        }
        Gfs__HotLoad *load = &loads[reply->n_hot];
        gfs__hot_load__init(load);
        load->handle = kept[i].handle;
        load->path = explain_path(op, owner);
        load->replicas_more = kept[i].extra;
        pointers[reply->n_hot++] = load;
    }
}

static enum gfs_err apply_top(struct op *op, struct request *request)
{
    struct service *service = op->service;
    Gfs__TopReply *reply = op_alloc(op, 1, sizeof(*reply));
    if (reply != NULL) {
        struct journal_stat stat;
        journal_stat(service_journal(service), &stat);
        gfs__top_reply__init(reply);
        reply->uptime_ms = loop_now_ms() - module_servers(service)->started_ms;
        char cluster_id[37];
        uuid_format(service_parts(service)->cluster_id, cluster_id);
        reply->cluster_id = (char *)op_copy(op, cluster_id, sizeof(cluster_id)).data;
        reply->version = (char *)version_number();
        reply->busy_us = module_top(service)->busy_us;
        if (((const Gfs__TopRequest *)op->request->msg)->history) {
            service_history_fill(op, reply);
            fill_hot(op, reply);
        } else {
            fill_ops(op, reply);
            fill_servers(op, reply);
            fill_clients(op, reply);
        }
        reply->waiting = service_load(service).op_count;
        reply->leases = lease_count(service_leases(service));
        reply->journal_commits = stat.commits;
        reply->journal_bytes = stat.bytes;
        service_count_replicas(service);
        reply->under_replicated = service_replica_counts(service)->under_replicated;
        reply->lost = service_replica_counts(service)->lost;
        op->reply = &reply->base;
    }
    return GFS_OK;
}

const struct request_type request_top = {.flags = REQUEST_STATUS, .apply = apply_top};

const struct master_module top_module = {
    .state_bytes = sizeof(struct service_top),
    .guard = guard,
};
