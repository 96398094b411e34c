/* sim_rpc_client: clients, with a connection for each peer. See sim_rpc.h. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "sim_rpc.h"

struct rpc_client {
    struct sim_owner owner; /* first */
    struct loop *loop;
    struct sim_peer *peers;
};

/* The network has no TCP. */
bool rpc_has_congestion(const char *name)
{
    return true;
}

enum gfs_err rpc_client_new(struct loop *loop, const struct rpc_identity *identity,
                            const struct rpc_limits *limits, const struct rpc_events *events,
                            struct rpc_client **ret_client)
{
    struct rpc_client *client = calloc(1, sizeof(*client));

    assert(client);
    sim_owner_init(&client->owner, identity, limits, events);
    client->loop = loop;
    *ret_client = client;
    return GFS_OK;
}

static struct sim_peer *find_peer(struct rpc_client *client, const char *addr)
{
    struct sim_peer *peer = client->peers;

    while (peer && strcmp(peer->addr, addr) != 0) {
        peer = peer->next;
    }
    return peer;
}

static struct sim_peer *get_peer(struct rpc_client *client, const char *addr)
{
    struct sim_peer *peer = find_peer(client, addr);

    if (peer) {
        return peer;
    }
    peer = calloc(1, sizeof(*peer));
    assert(peer);
    snprintf(peer->addr, sizeof(peer->addr), "%s", addr);
    peer->next = client->peers;
    client->peers = peer;
    return peer;
}

void rpc_client_call(struct rpc_client *client, const char *addr, const struct rpc_call_args *args)
{
    struct sim_peer *peer = get_peer(client, addr);
    uint64_t wait_us = 0;

    if (!peer->conn) {
        struct rpc_conn *conn = sim_conn_new(&client->owner, client->loop, addr);

        conn->is_outgoing = true;
        conn->peer = peer;
        peer->conn = conn;
        if (peer->backoff_ms && peer->retry_at_us > sim->now_us) {
            wait_us = peer->retry_at_us - sim->now_us;
        }
        sim_conn_step_in(conn, wait_us + sim_below(SIM_STREAM_NET, 40));
    }
    sim_call_begin(peer->conn, args);
    sim_task_yield();
}

void rpc_client_set_cluster(struct rpc_client *client, const uint8_t cluster_id[GFS_UUID_BYTES])
{
    memcpy(client->owner.identity.cluster_id, cluster_id, GFS_UUID_BYTES);
}

void rpc_client_keep_below(struct rpc_client *client, uint32_t conn_below)
{
    client->owner.limits.conn_below = conn_below;
}

void rpc_client_judge_masters(struct rpc_client *client)
{
    client->owner.limits.judges_masters = true;
}

bool rpc_client_detach(struct rpc_client *client, const char *addr, const void *arg)
{
    struct sim_peer *peer = find_peer(client, addr);
    struct rpc_call *call = peer && peer->conn ? peer->conn->calls : NULL;

    assert(loop_is_current(client->loop));
    while (call && call->arg != arg) {
        call = call->next;
    }
    if (call) {
        call->is_detached = true;
    }
    return call != NULL;
}

/* Nothing is traced here. */
void rpc_client_trace(struct rpc_client *client, struct rpc_trace *trace)
{
}

void rpc_client_drop(struct rpc_client *client, const char *addr)
{
    struct sim_peer *peer = find_peer(client, addr);

    if (!peer || !peer->conn) {
        return;
    }
    rpc_conn_close(peer->conn);
    peer->conn->peer = NULL;
    peer->conn = NULL;
}

void rpc_client_free(struct rpc_client *client)
{
    if (!client) {
        return;
    }
    assert(!loop_is_current(client->loop));
    sim_owner_close_all(&client->owner);
    while (client->peers) {
        struct sim_peer *peer = client->peers;

        client->peers = peer->next;
        free(peer);
    }
    free(client);
}
