/*
 * grant: leases from the master. Control thread; the append window of a chunk that has one is
 * loaded by a storage thread before the grant counts.
 */
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "control.pb-c.h"
#include "control_inner.h"

struct grant {
    struct storepool_job job; /* first */
    struct loop_task task;
    struct chunkserver *cs;
    struct rpc_request *request;
    uint64_t received_ms;
    struct window *window;
    enum gfs_err err;
};

/* False unless there is one token per secondary. */
static bool passes_take(const Gfs__GrantLeaseRequest *msg,
                        struct token_pass ret_passes[MUTATION_SECONDARIES_MAX])
{
    if (msg->n_tokens != msg->n_secondaries || msg->n_tokens > MUTATION_SECONDARIES_MAX)
        return false;
    for (size_t i = 0; i < msg->n_tokens; i++) {
        size_t len_bytes = msg->tokens[i].len <= TOKEN_HELD_MAX_BYTES ? msg->tokens[i].len : 0;

        ret_passes[i].token.len_bytes = (uint8_t)len_bytes;
        if (len_bytes > 0)
            memcpy(ret_passes[i].token.data, msg->tokens[i].data, len_bytes);
        snprintf(ret_passes[i].host, sizeof ret_passes[i].host, "%s",
                 i < msg->n_secondary_hosts ? msg->secondary_hosts[i] : "");
    }
    return true;
}

static void grant_end(struct grant *take_grant)
{
    struct chunkserver *cs = take_grant->cs;
    const Gfs__GrantLeaseRequest *msg = (const Gfs__GrantLeaseRequest *)take_grant->request->msg;
    const struct mutation_have have = cs_have(cs, msg->handle);
    struct token_pass passes[MUTATION_SECONDARIES_MAX];
    struct mutation_lease lease = {
        .handle = msg->handle,
        .version = msg->version,
        .fresh = msg->fresh,
        .chunk_size_bytes = msg->chunk_size,
        .expires_ms = cs_lease_expiry_ms(take_grant->received_ms, msg->lease_ms, msg->margin_ms),
        .secondaries = (const char *const *)msg->secondaries,
        .passes = passes_take(msg, passes) ? passes : NULL,
        .secondary_count = msg->n_secondaries,
    };
    enum gfs_err err = take_grant->err;

    if (err == GFS_OK)
        err = mutation_grant(cs->mutations, &lease, &have, take_grant->window, loop_now_ms());
    if (err != GFS_OK)
        window_free(take_grant->window);
    if (err == GFS_OK)
        err = cs_append_granted(cs, msg->handle, msg->version, msg->inode, msg->index);
    cs_mutations_drain(cs);
    cs_reply_status(cs, take_grant->request, err);
    free(take_grant);
}

static void window_loaded(struct loop_task *task)
{
    grant_end(container_of(task, struct grant, task));
}

/* Storage thread. */
static void window_load(struct storepool_job *job)
{
    struct grant *grant = (struct grant *)job;
    const Gfs__GrantLeaseRequest *msg = (const Gfs__GrantLeaseRequest *)grant->request->msg;
    struct store_append *entries = NULL;
    size_t count = 0;

    grant->err = store_window(grant->cs->store, msg->handle, &entries, &count);
    grant->window = window_new(GFS_APPEND_ENTRIES_MAX);
    if (!grant->window && grant->err == GFS_OK)
        grant->err = GFS_ERR_NO_MEMORY;
    for (size_t i = 0; i < count && grant->err == GFS_OK; i++) {
        const struct window_entry entry = {.sequence = entries[i].sequence,
                                           .offset_bytes = entries[i].offset_bytes,
                                           .length_bytes = entries[i].length_bytes};

        if (entries[i].length_bytes > 0) /* 0: not known any more, see sync.c */
            grant->err = window_add(grant->window, entries[i].producer, &entry);
    }
    free(entries);
    grant->task.fn = window_loaded;
    loop_post(grant->cs->control.loop, &grant->task);
}

void grant_serve(struct chunkserver *cs, struct rpc_request *take_request)
{
    const Gfs__GrantLeaseRequest *msg = (const Gfs__GrantLeaseRequest *)take_request->msg;
    struct store_chunk chunk;
    struct grant *grant;
    enum gfs_err err;

    if (msg->revoke) {
        mutation_revoke(cs->mutations, msg->handle, msg->version);
        cs_reply_status(cs, take_request, GFS_OK);
        return;
    }
    grant = calloc(1, sizeof *grant);
    if (!grant) {
        cs_reply_error(cs, take_request, GFS_ERR_NO_MEMORY, NULL);
        return;
    }
    cs->append.binds_producers = msg->bind_producers;
    grant->cs = cs;
    grant->request = take_request;
    grant->received_ms = loop_now_ms();
    /* Only a repeated grant keeps its window: that of an older version goes with its session. */
    if (store_chunk_get(cs->store, msg->handle, &chunk) != GFS_OK || !chunk.appended ||
        mutation_leads(cs->mutations, msg->handle, msg->version, grant->received_ms)) {
        grant_end(grant);
        return;
    }
    grant->job.fn = window_load;
    grant->job.key = msg->handle;
    /* The job may be done, and the grant gone, before this returns. */
    err = storepool_submit(cs->pool, &grant->job);
    if (err != GFS_OK) {
        grant->err = err;
        grant_end(grant);
    }
}
