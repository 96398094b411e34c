/* STATFS and SERVERS: what clients ask about the chunkservers. */
#include <stdlib.h>
#include <string.h>

#include "master/chunks/coding/coding_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/chunks/repair/repair_module.h"
#include "master/chunks/write/write.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/snapshots/snapshots.h"

#define PAGE_SLOTS 1000U /* so that a reply fits a message */

static enum gfs_err apply_statfs(struct op *op, struct request *request)
{
    struct service *service = op->service;
    Gfs__StatfsReply *reply = op->reply;
    struct ns_counters counters;
    service_count_replicas(service);
    ns_counters(service_ns(service), &counters);
    service_fill_status(op, reply);
    service_histories_fill(service, reply->status);
    reply->files = counters.files - counters.kept_files - counters.anonymous;
    reply->directories = counters.directories - counters.kept_directories;
    reply->trash_entries = counters.kept_entries;
    reply->trash_files = counters.kept_files;
    reply->trash_directories = counters.kept_directories;
    reply->trash_bytes = counters.kept_bytes;
    reply->chunks = counters.chunks - service_spare_count(service);
    reply->servers_up = (uint32_t)service_registry(service)->up_count;
    reply->servers_down = (uint32_t)(registry_known_count(service_registry(service)) -
                                     service_registry(service)->up_count);
    reply->under_replicated = service_replica_counts(service).under_replicated;
    reply->lost = service_replica_counts(service).lost;
    reply->on_one_host = service_replica_counts(service).on_one_machine;
    reply->unsafe_chunks = service_convert_status(service)->unsafe_chunks;
    registry_count_machines(service_registry(service), &reply->hosts_up, &reply->hosts_down);
    reply->memory_bytes = counters.memory_bytes;
    reply->coding = service_coding_status(op);
    service_lineage_fill(op, reply);
    return GFS_OK;
}

const struct request_type request_statfs = {.flags = REQUEST_STATUS, .apply = apply_statfs};

static int by_state(const void *a, const void *b)
{
    const struct registry_server *one = *(const struct registry_server *const *)a;
    const struct registry_server *other = *(const struct registry_server *const *)b;
    int order = (int)service_state_of(one) - (int)service_state_of(other);
    return order != 0 ? order : strcmp(one->addr, other->addr);
}

/* The servers to list: all or a page in slot order, or the first `limit` sorted by state. */
static size_t choose_servers(const struct registry *registry, const Gfs__ServersRequest *msg,
                             const struct registry_server **ret_servers, Gfs__ServersReply *reply)
{
    size_t count = 0;
    size_t first = 0;
    size_t end = registry->count;
    uint32_t limit = msg->limit;
    if (limit == 0 && msg->page > 0) {
        first = (size_t)(msg->page - 1) * PAGE_SLOTS;
        end = min_u64(first + PAGE_SLOTS, registry->count);
        reply->next_page = end < registry->count ? msg->page + 1 : 0;
    }
    for (size_t i = first; i < end; i++) {
        if (!registry->servers[i]->forgotten) {
            ret_servers[count++] = registry->servers[i];
        }
    }
    size_t shown = limit != 0 && limit < count ? limit : count;
    if (limit != 0) {
        qsort(ret_servers, count, sizeof(struct registry_server *), by_state);
    }
    reply->left_off = (uint32_t)(count - shown);
    return shown;
}

static enum gfs_err apply_servers(struct op *op, struct request *request)
{
    struct service *service = op->service;
    const Gfs__ServersRequest *msg = request->msg;
    const struct registry *registry = service_registry(service);
    const struct registry_server **servers =
        op_alloc(op, registry->count, sizeof(struct registry_server *));
    Gfs__ServersReply *reply = op->reply;
    size_t count = 0;
    if (servers != NULL) {
        count = choose_servers(registry, msg, servers, reply);
    }
    Gfs__ServerInfo **infos = op_make_list(op, &gfs__server_info__descriptor, count);
    if (servers != NULL && infos != NULL) {
        for (size_t i = 0; i < count; i++) {
            service_fill_server(op, servers[i], infos[i]);
        }
        reply->warnings = msg->page <= 1 ? service_warnings(op) : NULL;
        reply->journal_warning = op_alloc(op, 1, SERVICE_WARNING_BYTES);
        if (reply->journal_warning != NULL) {
            (void)service_journal_warning(service, reply->journal_warning);
        }
        reply->servers = infos;
        reply->n_servers = count;
    }
    return GFS_OK;
}

const struct request_type request_servers = {.flags = REQUEST_STATUS, .apply = apply_servers};
