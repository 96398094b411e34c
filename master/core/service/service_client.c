/*
 * Recent clients, in a set-associative table of fixed size: a new client evicts the one in its set
 * that has been silent longest. Used for top, and to detect requests delayed by the network.
 */
#include <string.h>

#include "common/process/process.h"
#include "service_core.h"
#include "service_op.h"

#define CLIENT_SETS 8192u
#define CLIENT_WAYS 4u

#define RETRY_TRANSIT_MS 60000 /* for a retry on its way, and for the clocks of two leaders */

struct service_clients {
    int64_t wall_offset_ms;
    struct service_client list[CLIENT_SETS][CLIENT_WAYS];
};

static enum gfs_err service_clients_init(struct service *service)
{
    module_clients(service)->wall_offset_ms = service_wall_ms() - (int64_t)loop_now_ms();
    return GFS_OK;
}

uint64_t service_requester(const struct rpc_request *request)
{
    const struct auth_subject *who = rpc_conn_subject(request->conn);
    return who != NULL ? index_hash_bytes(who->role, who->name, strlen(who->name)) | 1 : 0;
}

uint64_t service_retrier(const struct rpc_request *request)
{
    const Gfs__Caller *caller = request_caller(request);
    uint64_t requester = service_requester(request);
    return caller != NULL ? index_hash_bytes(requester, &caller->uid, sizeof(caller->uid)) | 1
                          : requester;
}

/* A step of the clock while this master leads does not change the age of a result. */
static int64_t steady_wall_ms(const struct service *service)
{
    return module_clients(service)->wall_offset_ms + (int64_t)loop_now_ms();
}

bool service_retry_is_too_late(const struct service *service, const struct rpc_request *request,
                               ProtobufCBinaryData id)
{
    if (id.len == 0 || request->retry_age_s == 0) {
        return false;
    }
    const struct opwindow *window = service->parts.window;
    struct opwindow_result result;
    int64_t age_ms = ((int64_t)request->retry_age_s * 1000) + RETRY_TRANSIT_MS;
    int64_t sent_ms = request->retry_age_s < UINT16_MAX ? steady_wall_ms(service) - age_ms : 0;
    return opwindow_may_have_lost(window, sent_ms) &&
           !opwindow_find(window, service_retrier(request), id.data, id.len, request->type,
                          &result);
}

bool op_find_done(const struct op *op, ProtobufCBinaryData id, struct opwindow_result *ret_result)
{
    return opwindow_find(op->service->parts.window, service_retrier(op->request), id.data, id.len,
                         op->request->type, ret_result);
}

void op_record_done(const struct op *op, ProtobufCBinaryData id,
                    const struct opwindow_result *result)
{
    struct opwindow_result done = *result;
    done.user = service_retrier(op->request);
    done.at_ms = steady_wall_ms(op->service);
    done.awaits_ack = (rpc_conn_peer_features(op->request->conn) & GFS_FEATURE_FORMAT_4) != 0;
    opwindow_record(op->service->parts.window, id.data, id.len, &done, &op->service->changes);
}

static struct service_client *find_client(struct service_clients *clients,
                                          const struct rpc_request *request, const uint8_t *id)
{
    uint64_t requester = service_requester(request);
    uint64_t mix;
    memcpy(&mix, id, sizeof(mix));
    mix = (mix ^ mix >> 32) * 0x9e3779b97f4a7c15u;
    struct service_client *set = clients->list[(mix >> 48) % CLIENT_SETS];
    struct service_client *oldest = &set[0];
    for (size_t i = 0; i < CLIENT_WAYS; i++) {
        if (set[i].count > 0 && set[i].requester == requester &&
            memcmp(set[i].id, id, GFS_UUID_BYTES) == 0) {
            return &set[i];
        }
        oldest = set[i].last_ms < oldest->last_ms ? &set[i] : oldest;
    }
    *oldest = (struct service_client){.requester = requester};
    memcpy(oldest->id, id, GFS_UUID_BYTES);
    strncpy(oldest->addr, rpc_conn_peer_addr(request->conn), sizeof(oldest->addr) - 1);
    return oldest;
}

void service_client_dismiss(struct service *service, const struct rpc_request *successor,
                            const uint8_t id[GFS_UUID_BYTES])
{
    struct service_client *client = find_client(module_clients(service), successor, id);
    client->count++;
    client->last_ms = loop_now_ms();
    client->conn_number = UINT64_MAX;
}

bool service_client_heard(struct service *service, const struct rpc_request *request)
{
    if (request->peer_role != GFS_ROLE_CLIENT) {
        return true;
    }
    struct service_client *client = find_client(module_clients(service), request, request->peer_id);
    uint64_t number = rpc_conn_number(request->conn);
    client->count++;
    client->last_ms = loop_now_ms();
    if (number < client->conn_number && !uuid_is_zero(client->id)) {
        return false;
    }
    client->conn_number = number;
    return true;
}

const struct service_client *service_client_next(const struct service *service, size_t *inout_at)
{
    const struct service_client *list = &module_clients(service)->list[0][0];
    while (*inout_at < (size_t)CLIENT_SETS * CLIENT_WAYS) {
        const struct service_client *client = &list[(*inout_at)++];
        if (client->count > 0) {
            return client;
        }
    }
    return NULL;
}

const struct master_module clients_module = {
    .state_bytes = sizeof(struct service_clients),
    .init = service_clients_init,
};
