/* Chunkservers of another cluster, which a master refuses in the handshake. Layer 7. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "master.h"
#include "master/cluster/servers/servers_module.h"
#include "master/cluster/shadow/shadow.h"

struct refusal {
    struct loop_task task;
    struct master *master;
    struct foreign_server server;
};

static void note_refusal(struct loop_task *task)
{
    struct refusal *refusal = (struct refusal *)task;
    struct master *master = refusal->master;
    atomic_fetch_sub(&master->foreign_queued, 1);
    refusal->server.heard_ms = loop_now_ms();
    if (!master->stopping && foreign_note(&master->foreign, &refusal->server) &&
        master_service(master) != NULL) {
        service_foreign_added(master_service(master), &refusal->server);
    }
    free(refusal);
}

/* A refusal that is dropped here comes again with the chunkserver's next attempt. */
void master_on_foreign(void *arg, const struct rpc_foreign *peer)
{
    struct master *master = arg;
    if (peer->role != GFS_ROLE_CHUNKSERVER ||
        atomic_load(&master->foreign_queued) >= REGISTRY_SERVERS_MAX) {
        return;
    }
    struct refusal *refusal = malloc(sizeof(*refusal));
    if (refusal == NULL) {
        return;
    }
    *refusal = (struct refusal){.task.fn = note_refusal, .master = master};
    memcpy(refusal->server.id, peer->peer_id, GFS_UUID_BYTES);
    memcpy(refusal->server.cluster_id, peer->cluster_id, GFS_UUID_BYTES);
    const char *port = strrchr(peer->addr, ':');
    (void)snprintf(refusal->server.host, sizeof(refusal->server.host), "%.*s",
                   port != NULL ? (int)(port - peer->addr) : 0, peer->addr);
    atomic_fetch_add(&master->foreign_queued, 1);
    loop_post(master->loop, &refusal->task);
}

bool master_looks_empty(struct master *master)
{
    const struct service *service = master_service(master);
    if (service != NULL) {
        return service_looks_empty(service);
    }
    return master->shadow != NULL && shadow_looks_empty(master->shadow);
}
