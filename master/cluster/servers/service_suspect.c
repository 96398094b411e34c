/*
 * A suspected chunkserver gets no new chunks while there are others. It may only be short of CPU,
 * so the master pings it, and the answer ends the suspicion. Heartbeats end it too, but later: the
 * first one to arrive may have been sent before the failure.
 */
#include <stdlib.h>

#include "rpc.pb-c.h"
#include "servers.h"
#include "servers_module.h"

struct suspect_ping {
    struct loop_task task; /* first */
    struct service *service;
    uint16_t slot;
};

static void ping_answered(struct loop_task *task)
{
    struct suspect_ping *ping = (struct suspect_ping *)task;
    registry_get(service_registry(ping->service), ping->slot)->doubts = 0;
    free(ping);
}

/* Runs on the connection's loop. */
static void ping_done(void *arg, const struct rpc_answer *answer)
{
    struct suspect_ping *ping = arg;
    if (answer->err == GFS_OK) {
        loop_post(service_loop(ping->service), &ping->task);
    } else {
        free(ping);
    }
}

void service_suspect(struct service *service, const struct registry_server *server)
{
    static const Gfs__Ping msg = GFS__PING__INIT;
    const struct master_options *options = service_options(service);
    bool is_new = server->doubts == 0;
    registry_doubt(service_registry(service), server->slot);
    struct suspect_ping *ping = is_new && server->up ? malloc(sizeof(*ping)) : NULL;
    if (ping == NULL) {
        return;
    }
    *ping =
        (struct suspect_ping){.task.fn = ping_answered, .service = service, .slot = server->slot};
    const struct rpc_call_args args = {
        .type = GFS_MSG_PING,
        .msg = &msg.base,
        .timeout_ms = (uint32_t)(options->heartbeat_ms * options->dead_missed),
        .done = ping_done,
        .arg = ping,
    };
    rpc_call(server->link, &args);
}
