/* rpc_owner: the connections of a server or client, and the wait for their end. Floor 4. */
#include <string.h>
#include <time.h>
#include <utlist.h>

#include "rpc_conn.h"
#include "rpc_trace.h"

#define RPC_OWNER_WAIT_MS 5

static void rpc_owner_set_limits(struct rpc_limits *limits, const struct rpc_limits *given)
{
    static const struct rpc_limits zero;

    *limits = given ? *given : zero;
    if (!limits->conn_max)
        limits->conn_max = 4096;
    if (!limits->conn_below)
        limits->conn_below = UINT32_MAX;
    if (!limits->requests_max)
        limits->requests_max = 1024;
    if (!limits->request_bytes)
        limits->request_bytes = 32u << 20;
    if (!limits->reply_bytes)
        limits->reply_bytes = 32u << 20;
    if (!limits->hello_timeout_ms)
        limits->hello_timeout_ms = 5000;
    if (!limits->frame_timeout_ms)
        limits->frame_timeout_ms = 60000;
    if (!limits->idle_timeout_ms)
        limits->idle_timeout_ms = 300000;
    if (!limits->total_bytes)
        limits->total_bytes = 256u << 20;
}

enum gfs_err rpc_owner_init(struct rpc_owner *owner, const struct rpc_identity *identity,
                            const struct rpc_limits *limits, const struct rpc_events *events)
{
    owner->identity = *identity;
    rpc_owner_set_limits(&owner->limits, limits);
    atomic_init(&owner->judges_masters, owner->limits.judges_masters);
    if (events)
        owner->events = *events;
    if (pthread_mutex_init(&owner->lock, NULL))
        return GFS_ERR_NO_MEMORY;
    clock_cond_init(&owner->changed);
    return GFS_OK;
}

void rpc_owner_release(struct rpc_owner *owner)
{
    rpc_trace_unref(owner->trace);
    pthread_cond_destroy(&owner->changed);
    pthread_mutex_destroy(&owner->lock);
}

struct rpc_trace *rpc_owner_get_trace(struct rpc_owner *owner)
{
    struct rpc_trace *trace = NULL;

    if (!atomic_load_explicit(&owner->is_traced, memory_order_relaxed))
        return NULL;
    pthread_mutex_lock(&owner->lock);
    if (owner->trace)
        trace = rpc_trace_ref(owner->trace);
    pthread_mutex_unlock(&owner->lock);
    return trace;
}

void rpc_owner_get_identity(struct rpc_owner *owner, struct rpc_identity *ret_identity)
{
    pthread_mutex_lock(&owner->lock);
    *ret_identity = owner->identity;
    pthread_mutex_unlock(&owner->lock);
}

void rpc_owner_set_cluster(struct rpc_owner *owner, const uint8_t cluster_id[GFS_UUID_BYTES])
{
    pthread_mutex_lock(&owner->lock);
    memcpy(owner->identity.cluster_id, cluster_id, GFS_UUID_BYTES);
    pthread_mutex_unlock(&owner->lock);
}

void rpc_owner_get_standing(struct rpc_owner *owner, struct rpc_standing *ret_standing)
{
    pthread_mutex_lock(&owner->lock);
    *ret_standing = owner->standing;
    pthread_mutex_unlock(&owner->lock);
}

void rpc_owner_set_standing(struct rpc_owner *owner, const struct rpc_standing *standing)
{
    pthread_mutex_lock(&owner->lock);
    owner->standing = *standing;
    for (struct rpc_conn *conn = owner->conns; conn; conn = conn->owner_next)
        atomic_store(&conn->term, standing->term);
    pthread_mutex_unlock(&owner->lock);
}

static void report_count(const struct rpc_owner *owner)
{
    if (owner->events.on_connections != NULL) {
        owner->events.on_connections(owner->events.arg, owner->conn_count, owner->limits.conn_max);
    }
}

void rpc_owner_add(struct rpc_owner *owner, struct rpc_conn *conn)
{
    atomic_store(&conn->term, owner->standing.term);
    DL_PREPEND2(owner->conns, conn, owner_prev, owner_next);
    owner->conn_count++;
    report_count(owner);
}

void rpc_owner_add_stranger(struct rpc_owner *owner, struct rpc_conn *conn)
{
    conn->is_stranger = true;
    DL_APPEND2(owner->strangers, conn, stranger_prev, stranger_next);
    owner->stranger_count++;
}

void rpc_owner_know(struct rpc_owner *owner, struct rpc_conn *conn)
{
    if (!conn->is_stranger)
        return;
    conn->is_stranger = false;
    DL_DELETE2(owner->strangers, conn, stranger_prev, stranger_next);
    owner->stranger_count--;
}

void rpc_owner_remove(struct rpc_owner *owner, struct rpc_conn *conn)
{
    DL_DELETE2(owner->conns, conn, owner_prev, owner_next);
    owner->conn_count--;
    report_count(owner);
    rpc_owner_know(owner, conn);
    pthread_cond_broadcast(&owner->changed);
}

void rpc_owner_close_all(struct rpc_owner *owner)
{
    for (struct rpc_conn *conn = owner->conns; conn; conn = conn->owner_next)
        rpc_conn_close(conn);
}

void rpc_owner_wait(struct rpc_owner *owner, struct loop *const *loops, size_t loop_count,
                    const bool *flag)
{
    while (owner->conn_count > 0 || (flag && *flag)) {
        pthread_mutex_unlock(&owner->lock);
        for (size_t i = 0; i < loop_count; i++)
            loop_turn(loops[i]);
        pthread_mutex_lock(&owner->lock);
        if (owner->conn_count == 0 && !(flag && *flag))
            break;
        clock_cond_wait_ms(&owner->changed, &owner->lock, RPC_OWNER_WAIT_MS);
    }
}
