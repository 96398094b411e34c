/* What a leader says and refuses when chunkservers of another cluster connect: see foreign.h. */
#include <stdio.h>

#include "common/process/process.h"
#include "servers_module.h"

#define HINT_EMPTY                                                                              \
    "Stop the master, mount its disk and start it again; the chunkservers then rejoin, and no " \
    "data is lost. If the disk is gone, use gfs-master --rebuild-from-chunkservers or "         \
    "--restore. If a new cluster is intended, stop those chunkservers and start its own"
#define HINT_STRAY "Correct --master there; the data is untouched"

size_t service_foreign_count(const struct service *service)
{
    return service_parts(service)->foreign != NULL ? service_parts(service)->foreign->count : 0;
}

bool service_looks_empty(const struct service *service)
{
    if (service_foreign_count(service) == 0) {
        return false;
    }
    struct ns_counters counters;
    ns_counters(service_ns(service), &counters);
    return foreign_master_looks_empty(service_parts(service)->foreign, service_registry(service),
                                      counters.chunks);
}

void service_foreign_text(const struct service *service, char ret_text[SERVICE_FOREIGN_TEXT_BYTES])
{
    size_t count = service_foreign_count(service);
    ret_text[0] = '\0';
    if (count == 0) {
        return;
    }
    const struct foreign_server *first = &service_parts(service)->foreign->servers[0];
    char id[37], cluster[37], more[32] = "";
    uuid_format(first->id, id);
    uuid_format(first->cluster_id, cluster);
    if (count > 1) {
        (void)snprintf(more, sizeof(more), ", and %zu more", count - 1);
    }
    bool is_empty = service_looks_empty(service);
    (void)snprintf(ret_text, SERVICE_FOREIGN_TEXT_BYTES,
                   "%s Refused: %.8s on %s, of cluster %.8s%s. %s",
                   is_empty ? FOREIGN_EMPTY_TEXT : "chunkservers of another cluster connect here.",
                   id, first->host, cluster, more, is_empty ? HINT_EMPTY : HINT_STRAY);
}

void service_foreign_added(struct service *service, const struct foreign_server *server)
{
    char id[37], cluster[37];
    uuid_format(server->id, id);
    uuid_format(server->cluster_id, cluster);
    service_event(service, EVENT_CHUNKSERVER_OF_OTHER_CLUSTER,
                  "server=%s host=%s cluster=%s hint=\"check that the master's disk is mounted, "
                  "and the chunkserver's --master\"",
                  id, server->host, cluster);
}

/* An empty namespace would be a wrong answer: a mirror would delete its copy. */
static bool depends_on_namespace(const struct request *request)
{
    bool is_status = request_has(request, REQUEST_STATUS) && request->path_count == 0;
    return request->rpc->peer_role == GFS_ROLE_CLIENT && !is_status &&
           (request->flags & (REQUEST_WHILE_OUTDATED | REQUEST_WHILE_EMPTY)) == 0;
}

static bool receive(struct service *service, struct rpc_request *rpc)
{
    struct request request;
    if (!service_looks_empty(service)) {
        return true;
    }
    request_parse(&request, rpc->type, rpc->msg);
    request.rpc = rpc;
    if (!depends_on_namespace(&request)) {
        return true;
    }
    /* Clients wait, as for a master that is down. A backup job should fail at once. */
    service_refuse(rpc,
                   request_has(&request, REQUEST_COPIES_METADATA) ? GFS_ERR_CANCELLED
                                                                  : GFS_ERR_STARTING,
                   FOREIGN_EMPTY_TEXT " See gfsctl df");
    return false;
}

const struct master_module foreign_module = {.receive = receive};
