/*
 * orders: what the master tells us to do with chunks. Control thread; durable before the answer.
 */
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "chunkserver/build/build.h"
#include "control.pb-c.h"
#include "control_inner.h"

#define ORDERS_DELETES_AT_ONCE 64u
#define ORDERS_MARGIN_MIN_MS   100u

/* A change of one chunk that the store makes durable. */
struct order {
    struct store_mutation mutation;
    struct cs_step step;
    struct rpc_request *request; /* of a SET_VERSION */
    struct delete_run *run;      /* of a DELETE_CHUNKS */
};

struct delete_run {
    struct chunkserver *cs;
    struct rpc_request *request;
    size_t next;
    size_t in_flight;
    enum gfs_err err;
    struct order orders[ORDERS_DELETES_AT_ONCE];
};

static struct order *order_of(struct loop_task *task)
{
    return container_of(task, struct order, step.task);
}

static void set_version_done(struct loop_task *task)
{
    struct order *order = order_of(task);

    if (order->step.err == GFS_OK) {
        Gfs__SetVersionReply reply = GFS__SET_VERSION_REPLY__INIT;

        reply.length = order->mutation.result.length_bytes;
        reply.serial = order->mutation.result.serial;
        reply.corrupt = order->mutation.result.corrupt;
        reply.incoming = order->mutation.result.incoming;
        cs_chunk_changed(order->step.cs, order->mutation.handle);
        cs_reply(order->step.cs, order->request, &reply.base, NULL);
    } else {
        cs_reply_error(order->step.cs, order->request, order->step.err, NULL);
    }
    free(order);
}

/* See control.proto for what is accepted. */
static enum gfs_err set_version_check(struct chunkserver *cs, const Gfs__SetVersionRequest *msg,
                                      bool *ret_join)
{
    struct store_chunk chunk;

    if (msg->handle == 0 || msg->version == 0 || msg->from_version > msg->version ||
        msg->length > GFS_CHUNK_SIZE_MAX_BYTES)
        return GFS_ERR_INVAL;
    *ret_join = msg->join;
    if (store_chunk_get(cs->store, msg->handle, &chunk) != GFS_OK)
        return *ret_join || msg->create ? GFS_OK : GFS_ERR_NO_CHUNK;
    *ret_join = msg->join && chunk.version < msg->from_version;
    if ((chunk.version < msg->from_version && !*ret_join) || chunk.version > msg->version)
        return GFS_ERR_STALE_VERSION;
    return GFS_OK;
}

static struct order *set_version_make(struct rpc_request *request,
                                      const Gfs__SetVersionRequest *msg, bool join)
{
    struct order *order = calloc(1, sizeof *order);

    if (!order)
        return NULL;
    order->request = request;
    order->mutation.op = STORE_OP_SET_VERSION;
    order->mutation.handle = msg->handle;
    order->mutation.version = msg->version;
    order->mutation.from_version = msg->from_version;
    order->mutation.create = msg->create || join;
    order->mutation.join = join;
    order->mutation.truncate = msg->truncate;
    order->mutation.length_bytes = msg->length;
    return order;
}

void set_version_serve(struct chunkserver *cs, struct rpc_request *take_request)
{
    const Gfs__SetVersionRequest *msg = (const Gfs__SetVersionRequest *)take_request->msg;
    uint64_t handle = msg->handle;
    uint32_t version = msg->version;
    struct order *order = NULL;
    bool join = false;
    enum gfs_err err = set_version_check(cs, msg, &join);

    if (err == GFS_OK) {
        cs_mark_take(cs, msg->mark);
        order = set_version_make(take_request, msg, join);
        err = order ? cs_step_submit(cs, &order->step, &order->mutation, set_version_done)
                    : GFS_ERR_NO_MEMORY;
    }
    if (err != GFS_OK) {
        free(order);
        cs_reply_error(cs, take_request, err, NULL);
        return;
    }
    mutation_fence(cs->mutations, handle, version);
    cs_mutations_drain(cs);
}

uint64_t cs_lease_expiry_ms(uint64_t from_ms, uint32_t lease_ms, uint32_t margin_ms)
{
    if (margin_ms < ORDERS_MARGIN_MIN_MS)
        margin_ms = ORDERS_MARGIN_MIN_MS;
    return lease_ms > margin_ms ? from_ms + lease_ms - margin_ms : from_ms;
}

static void delete_run_end(struct delete_run *run)
{
    cs_reply_status(run->cs, run->request, run->err);
    free(run);
}

static void delete_done(struct loop_task *task);

/* Submits the next delete, if any, in this slot. */
static void delete_next(struct delete_run *run, struct order *order)
{
    struct chunkserver *cs = run->cs;
    const Gfs__DeleteChunksRequest *msg = (const Gfs__DeleteChunksRequest *)run->request->msg;

    while (run->err == GFS_OK && run->next < msg->n_handles) {
        uint64_t handle = msg->handles[run->next];
        uint32_t version = msg->versions[run->next++];
        struct store_chunk chunk;
        enum gfs_err err;

        if (store_chunk_get(cs->store, handle, &chunk) != GFS_OK || chunk.version > version)
            continue;
        memset(&order->mutation, 0, sizeof order->mutation);
        order->mutation.op = STORE_OP_DELETE;
        order->mutation.handle = handle;
        order->mutation.version = version; /* a higher one may be in the store's queue */
        err = cs_step_submit(cs, &order->step, &order->mutation, delete_done);
        if (err != GFS_OK) {
            run->err = err;
            return;
        }
        run->in_flight++;
        mutation_forget(cs->mutations, handle);
        build_forget(cs, handle);
        return;
    }
}

static void delete_done(struct loop_task *task)
{
    struct order *order = order_of(task);
    struct delete_run *run = order->run;

    run->in_flight--;
    if (order->step.err == GFS_OK)
        cs_chunk_changed(run->cs, order->mutation.handle);
    else if (order->step.err != GFS_ERR_NO_CHUNK && order->step.err != GFS_ERR_STALE_VERSION)
        run->err = order->step.err;
    delete_next(run, order);
    cs_mutations_drain(run->cs);
    if (run->in_flight == 0)
        delete_run_end(run);
}

void delete_chunks_serve(struct chunkserver *cs, struct rpc_request *take_request)
{
    const Gfs__DeleteChunksRequest *msg = (const Gfs__DeleteChunksRequest *)take_request->msg;
    bool fits = msg->n_versions == msg->n_handles;
    struct delete_run *run = fits ? calloc(1, sizeof *run) : NULL;

    if (!run) {
        cs_reply_error(cs, take_request, fits ? GFS_ERR_NO_MEMORY : GFS_ERR_INVAL, NULL);
        return;
    }
    run->cs = cs;
    run->request = take_request;
    for (size_t i = 0; i < ORDERS_DELETES_AT_ONCE; i++) {
        run->orders[i].run = run;
        delete_next(run, &run->orders[i]);
    }
    cs_mutations_drain(cs);
    if (run->in_flight == 0)
        delete_run_end(run);
}
