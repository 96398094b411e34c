/* Reads cells from other chunkservers. See the header. Layer 6. */
#include "fetch.h"

#include <assert.h>
#include <stdio.h>

#include "chunk.pb-c.h"

#define FETCH_FOREGROUND_MS 2000U
#define FETCH_BACKGROUND_MS 20000U
#define FETCH_MIN_MS        200U

static void calls_start(struct fetch *fetch);

static enum gfs_err answer_check(const struct fetch_call *call, const struct rpc_answer *answer)
{
    const Gfs__ReadReply *reply = (const Gfs__ReadReply *)answer->msg;
    if (answer->err != GFS_OK) {
        return answer->err;
    }
    if (!call->column->is_part && reply->version != call->column->version) {
        return GFS_ERR_STALE_VERSION;
    }
    if (reply->n_crcs != call->read.count || answer->payload == NULL ||
        answer->payload->len_bytes != call->read.length_bytes) {
        return GFS_ERR_PROTO;
    }
    return GFS_OK;
}

static void call_answered(void *arg, const struct rpc_answer *answer)
{
    struct fetch_call *call = arg;
    struct fetch *fetch = call->fetch;
    struct column *column = call->column;
    enum gfs_err err = answer_check(call, answer);

    if (err == GFS_OK) {
        column_read_done(column, &call->read, answer->payload,
                         ((const Gfs__ReadReply *)answer->msg)->crcs);
        fetch->read_bytes += call->read.length_bytes;
    } else {
        column_read_failed(column, &call->read, err);
    }
    if (err != GFS_OK && fetch->err == GFS_OK) {
        (void)snprintf(fetch->failure, sizeof(fetch->failure), "chunk %016llx on %s: %s",
                       (unsigned long long)column->handle,
                       column->replicas[call->read.replica]->addr, gfs_err_name(err));
    }
    if (err == GFS_ERR_STALE_VERSION && !column->is_part) {
        fetch->err = err;
    }
    call->column = NULL;
    fetch->call_count--;
    if (fetch->err == GFS_OK && !fetch->cs->closed && loop_now_ms() < fetch->deadline_ms) {
        calls_start(fetch);
    }
    if (fetch->call_count == 0) {
        fetch->done(fetch, fetch->err);
    }
}

/* A server that hangs must leave time to ask the others. The clock stops while dest_bytes arrive.
 */
static uint32_t call_timeout_ms(const struct fetch *fetch)
{
    uint64_t now_ms = loop_now_ms();
    uint64_t share_ms = fetch->deadline_ms > now_ms ? (fetch->deadline_ms - now_ms) / 3 : 0;
    uint32_t most_ms = fetch->background ? FETCH_BACKGROUND_MS : FETCH_FOREGROUND_MS;
    return (uint32_t)max_u64(FETCH_MIN_MS, min_u64(share_ms, most_ms));
}

static void call_send(struct fetch_call *call)
{
    const struct column *column = call->column;
    const Gfs__Replica *replica = column->replicas[call->read.replica];
    Gfs__ReadRequest msg = GFS__READ_REQUEST__INIT;

    msg.handle = column->handle;
    msg.version = column->version;
    msg.offset = column->cells[call->read.first].offset_bytes;
    msg.length = call->read.length_bytes;
    msg.background = call->fetch->background;
    msg.salvage = call->read.salvages;
    msg.token = replica->token;
    rpc_client_call(call->fetch->cs->control.client, replica->addr,
                    &(struct rpc_call_args){.type = GFS_MSG_READ,
                                            .host = replica->host,
                                            .msg = &msg.base,
                                            .timeout_ms = call_timeout_ms(call->fetch),
                                            .dest_bytes = msg.length,
                                            .is_named_by_peer = true,
                                            .done = call_answered,
                                            .arg = call});
}

/* The columns take turns, so that their servers work at the same time. */
static bool call_take_read(struct fetch *fetch, struct fetch_call *call)
{
    for (uint32_t i = 0; i < fetch->column_count; i++) {
        struct column *column = fetch->columns[fetch->next_column++ % fetch->column_count];
        if (column_next_read(column, &call->read)) {
            call->fetch = fetch;
            call->column = column;
            return true;
        }
    }
    return false;
}

static void calls_start(struct fetch *fetch)
{
    for (uint32_t i = 0; i < FETCH_CALLS_MAX; i++) {
        if (fetch->calls[i].column != NULL) {
            continue;
        }
        if (!call_take_read(fetch, &fetch->calls[i])) {
            return;
        }
        fetch->call_count++;
        call_send(&fetch->calls[i]);
    }
}

void fetch_run(struct fetch *fetch)
{
    assert(fetch->call_count == 0);
    calls_start(fetch);
    assert(fetch->call_count > 0);
}
