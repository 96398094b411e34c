/* Request statistics and traces of a connection. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/session/session.h"

#define TRACE_SPANS_MAX 32768u

_Static_assert(GFS_LATENCY_STEPS == RPC_STAT_STEPS, "steps of latencies");

static void request_fill(const struct rpc_stat *stat, struct gfs_request_stats *ret_request)
{
    snprintf(ret_request->name, sizeof(ret_request->name), "%s", stat->name);
    ret_request->count = stat->answered;
    ret_request->failed = stat->refused;
    ret_request->sent_bytes = stat->sent_bytes;
    ret_request->received_bytes = stat->received_bytes;
    ret_request->took_us = stat->took_us;
    memcpy(ret_request->took, stat->took, sizeof(ret_request->took));
}

enum gfs_err gfs_stats(struct gfs *fs, struct gfs_stats **ret_stats)
{
    struct rpc_stat stat;
    size_t count = 0;
    for (unsigned type = 0; rpc_stats_next(fs->stats, &type, &stat); type++)
        count++;
    struct gfs_stats *stats = calloc(1, sizeof(*stats) + count * sizeof(stats->requests[0]));
    if (stats == NULL)
        return failure_set(GFS_ERR_NO_MEMORY, "stats: out of memory");
    stats->retries = __atomic_load_n(&fs->retries, __ATOMIC_RELAXED);
    stats->hedges = __atomic_load_n(&fs->hedges, __ATOMIC_RELAXED);
    stats->requests = (struct gfs_request_stats *)(stats + 1);
    /* A request type first used since we counted has no slot; the next call reports it. */
    for (unsigned type = 0; stats->request_count < count && rpc_stats_next(fs->stats, &type, &stat);
         type++)
        request_fill(&stat, &stats->requests[stats->request_count++]);
    *ret_stats = stats;
    return GFS_OK;
}

/* ---- traces -------------------------------------------------------------------------------- */

enum gfs_err gfs_trace_begin(struct gfs *fs)
{
    struct rpc_trace *trace;
    enum gfs_err err = rpc_trace_new(TRACE_SPANS_MAX, &trace);
    if (err != GFS_OK)
        return failure_set(err, "trace: out of memory");
    pthread_mutex_lock(&fs->lock);
    if (fs->trace != NULL)
        err = GFS_ERR_EXISTS;
    else
        fs->trace = trace;
    pthread_mutex_unlock(&fs->lock);
    if (err != GFS_OK) {
        rpc_trace_unref(trace);
        return failure_set(err, "trace: a trace is already active");
    }
    rpc_client_trace(fs->rpc, trace);
    return GFS_OK;
}

static void span_fill(const struct rpc_span *from, struct gfs_span *ret_span)
{
    snprintf(ret_span->name, sizeof(ret_span->name), "%s", from->name);
    snprintf(ret_span->server, sizeof(ret_span->server), "%s", from->addr);
    ret_span->depth = from->depth;
    ret_span->error = from->err;
    ret_span->began_us = from->began_us;
    ret_span->took_us = from->took_us;
    ret_span->served_us = from->served_us;
    ret_span->queue_us = from->spent_us[RPC_SPENT_QUEUE];
    ret_span->store_us = from->spent_us[RPC_SPENT_STORE];
    ret_span->sync_us = from->spent_us[RPC_SPENT_SYNC];
    ret_span->network_us = from->spent_us[RPC_SPENT_NETWORK];
}

enum gfs_err gfs_trace_end(struct gfs *fs, struct gfs_trace **ret_trace)
{
    pthread_mutex_lock(&fs->lock);
    struct rpc_trace *trace = fs->trace;
    fs->trace = NULL;
    pthread_mutex_unlock(&fs->lock);
    if (trace == NULL)
        return failure_set(GFS_ERR_NOT_FOUND, "trace: no trace is active");
    rpc_client_trace(fs->rpc, NULL);
    struct rpc_span *spans;
    uint64_t left_out;
    size_t count;
    rpc_trace_take(trace, &spans, &count, &left_out);
    struct gfs_trace *made = calloc(1, sizeof(*made) + count * sizeof(made->spans[0]));
    enum gfs_err err = GFS_OK;
    if (made == NULL) {
        err = failure_set(GFS_ERR_NO_MEMORY, "trace: out of memory");
        goto out;
    }
    made->id = rpc_trace_id(trace);
    made->left_out = left_out;
    made->span_count = count;
    made->spans = (struct gfs_span *)(made + 1);
    for (size_t i = 0; i < count; i++)
        span_fill(&spans[i], &made->spans[i]);
    *ret_trace = made;
out:
    free(spans);
    rpc_trace_unref(trace);
    return err;
}
