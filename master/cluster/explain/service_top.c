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
    Gfs__OpLoad **loads = op_make_list(op, &gfs__op_load__descriptor, TOP_TYPES);
    reply->ops = loads;
    for (uint32_t type = 0; loads != NULL && type < TOP_TYPES; type++) {
        if (top->ops[type].count == 0) {
            continue;
        }
        Gfs__OpLoad *load = loads[reply->n_ops++];
        load->name = (char *)(uintptr_t)type_name(type);
        load->count = top->ops[type].count;
        load->busy_us = top->ops[type].busy_us;
    }
}

#define TOP_SERVERS_MAX  2048U /* so that the reply fits a message */
#define TOP_UNSORTED_MAX 24U

/* Those that are down first, and then the busiest. */
static int by_load(const void *a, const void *b)
{
    const Gfs__ServerLoad *one = *(Gfs__ServerLoad *const *)a;
    const Gfs__ServerLoad *other = *(Gfs__ServerLoad *const *)b;
    if (one->up != other->up) {
        return one->up - other->up;
    }
    return (one->requests < other->requests) - (one->requests > other->requests);
}

static void fill_servers(struct op *op, Gfs__TopReply *reply)
{
    const struct registry *registry = service_registry(op->service);
    uint64_t now_ms = loop_now_ms();
    Gfs__ServerLoad **loads = op_make_list(op, &gfs__server_load__descriptor, registry->count);
    reply->servers = loads;
    for (size_t i = 0; loads != NULL && i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];
        if (server->forgotten) {
            continue;
        }
        Gfs__ServerLoad *load = loads[reply->n_servers++];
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
    }
    if (loads != NULL && reply->n_servers > TOP_UNSORTED_MAX) {
        qsort(loads, reply->n_servers, sizeof(Gfs__ServerLoad *), by_load);
        reply->n_servers = min_u64(reply->n_servers, TOP_SERVERS_MAX);
    }
}

static void fill_clients(struct op *op, Gfs__TopReply *reply)
{
    const struct service_client *client;
    size_t at = 0;
    uint64_t now_ms = loop_now_ms();
    Gfs__ClientLoad **loads = op_make_list(op, &gfs__client_load__descriptor, TOP_SHOWN_MAX);
    reply->clients = loads;
    while (loads != NULL && reply->n_clients < TOP_SHOWN_MAX &&
           (client = service_client_next(op->service, &at)) != NULL) {
        if (now_ms - client->last_ms > TOP_CLIENT_MS) {
            continue;
        }
        Gfs__ClientLoad *load = loads[reply->n_clients++];
        load->id = op_copy(op, client->id, GFS_UUID_BYTES);
        load->addr = op_copy_text(op, client->addr);
        load->count = client->count;
        load->idle_ms = now_ms - client->last_ms;
    }
}

static void fill_hot(struct op *op, Gfs__TopReply *reply)
{
    struct heat_kept kept[HEAT_CHUNKS_MAX];
    size_t count = heat_keep(service_heat(op->service), kept);
    Gfs__HotLoad **loads = op_make_list(op, &gfs__hot_load__descriptor, TOP_HOT_MAX);
    reply->hot = loads;
    for (size_t i = 0; loads != NULL && i < count; i++) {
        const struct inode *owner = service_chunk_owner(op->service, kept[i].handle);
        if (owner == NULL || reply->n_hot == TOP_HOT_MAX) {
            continue;
        }
        Gfs__HotLoad *load = loads[reply->n_hot++];
        load->handle = kept[i].handle;
        load->path = op_copy_path(op, owner);
        load->replicas_more = kept[i].extra;
    }
}

static enum gfs_err apply_top(struct op *op, struct request *request)
{
    struct service *service = op->service;
    Gfs__TopReply *reply = op->reply;
    struct journal_stat stat;
    journal_stat(service_journal(service), &stat);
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
    reply->under_replicated = service_replica_counts(service).under_replicated;
    reply->lost = service_replica_counts(service).lost;
    return GFS_OK;
}

const struct request_type request_top = {.flags = REQUEST_STATUS, .apply = apply_top};

const struct master_module top_module = {
    .state_bytes = sizeof(struct service_top),
    .guard = guard,
};
