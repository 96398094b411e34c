#include "probe.h"

#include <stdlib.h>

#include "master/cluster/servers/servers_module.h"
#include "rpc.pb-c.h"

#define CALLS_MAX  8U /* at once */
#define TIMEOUT_MS 3000U
#define STEP_MS    100U
#define PAUSE_MS   1000U /* after the last server */

struct probe_call {
    struct probe *probe;
    char addr[ADDR_TEXT_MAX_BYTES];
};

static void on_answer(void *arg, const struct rpc_answer *answer)
{
    struct probe_call *call = arg;
    struct probe *probe = call->probe;
    struct service *service = master_service(probe->master);
    probe->pending--;
    if (probe->client != NULL && service != NULL && !probe->master->stopping) {
        service_note_probe(service, call->addr, answer->err, answer->detail);
        rpc_client_drop(probe->client, call->addr);
    }
    free(call);
}

static void call_server(struct probe *probe, const char *addr)
{
    const Gfs__Ping ping = GFS__PING__INIT;
    struct probe_call *call = malloc(sizeof(*call));
    if (call == NULL) {
        return;
    }
    call->probe = probe;
    COPY_TEXT(call->addr, addr);
    probe->pending++;
    rpc_client_call(probe->client, addr,
                    &(struct rpc_call_args){.type = GFS_MSG_PING,
                                            .msg = &ping.base,
                                            .timeout_ms = TIMEOUT_MS,
                                            .done = on_answer,
                                            .arg = call});
}

static void on_timer(struct loop_timer *timer)
{
    struct probe *probe = container_of(timer, struct probe, timer);
    const struct service *service = master_service(probe->master);
    if (service == NULL) {
        return;
    }
    for (uint32_t i = probe->pending; i < CALLS_MAX; i++) {
        const char *addr = service_next_probe(service, &probe->cursor);
        if (addr == NULL) {
            probe->cursor = 0;
            loop_timer_arm(timer, PAUSE_MS);
            return;
        }
        call_server(probe, addr);
    }
    loop_timer_arm(timer, STEP_MS);
}

enum gfs_err probe_init(struct probe *probe, struct master *master)
{
    const struct rpc_identity identity = {.role = GFS_ROLE_MASTER, .auth = master->options->auth};
    const struct rpc_events events = {0};
    if (identity.auth == NULL) {
        return GFS_OK;
    }
    probe->master = master;
    enum gfs_err err = loop_timer_init(&probe->timer, master->loop, on_timer);
    if (err == GFS_OK) {
        err = rpc_client_new(master->loop, &identity, NULL, &events, &probe->client);
    }
    probe_begin(probe); /* a single master leads already */
    return err;
}

void probe_begin(struct probe *probe)
{
    if (probe->client != NULL) {
        loop_timer_arm(&probe->timer, 0);
    }
}

void probe_release(struct probe *probe)
{
    struct rpc_client *client = probe->client;
    probe->client = NULL;
    loop_timer_release(&probe->timer);
    if (client != NULL) {
        rpc_client_free(client);
    }
}
