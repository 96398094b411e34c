/*
 * write: the shell of the mutation core, on the control thread. Pushed data is pinned
 * from WRITE or APPLY until it is durable here and everywhere, and goes to the store in place.
 * Small writes are inlined in WRITE and APPLY and take the same way through the push buffer.
 */
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chunkserver/read/read.h"
#include "common/base/base.h"
#include "write.h"
#include "write_op.h"

void write_unpin(struct write_op *write, bool written)
{
    if (write->data && written)
        pushbuf_done(write->cs->pushbuf, write->data);
    else if (write->data)
        pushbuf_unpin(write->cs->pushbuf, write->data, loop_now_ms());
    write->data = NULL;
}

void write_free(struct write_op *take_write)
{
    free(take_write->pieces);
    free(take_write);
}

void write_refuse(struct write_op *take_write, enum gfs_err err, const char *detail)
{
    write_unpin(take_write, false);
    cs_reply_error(take_write->cs, take_write->request, err, detail);
    write_free(take_write);
}

/* Committer thread. */
static void write_local_done(struct store_mutation *mutation, enum gfs_err err)
{
    struct write_op *write = mutation->arg;

    write->local_err = err;
    loop_post(write->cs->control.loop, &write->local_task);
}

/* Records the local write's time: in the queue, in its batch, and in the sync. */
static void write_spent_local(struct write_op *write)
{
    const struct store_mutation *local = &write->local;
    uint32_t *spent_us = write->request->spent_us;
    uint64_t took_us;

    write->stored_us = clock_now_us();
    took_us = write->stored_us - write->submitted_us;
    spent_us[RPC_SPENT_SYNC] = local->sync_us;
    spent_us[RPC_SPENT_STORE] = local->commit_us - local->sync_us;
    if (took_us > local->commit_us)
        spent_us[RPC_SPENT_QUEUE] = (uint32_t)(took_us - local->commit_us);
}

static void write_local_task(struct loop_task *task)
{
    struct write_op *write = container_of(task, struct write_op, local_task);
    struct chunkserver *cs = write->cs;

    write_spent_local(write);
    if (write->local_err == GFS_OK) {
        write->length_bytes = write->local.result.length_bytes;
        if (write->op.create)
            cs_chunk_changed(cs, write->op.handle);
    }
    mutation_local_done(cs->mutations, &write->op, write->local_err, loop_now_ms());
    cs_mutations_drain(cs);
}

static void write_local(struct chunkserver *cs, struct write_op *write)
{
    struct store_mutation *local = &write->local;
    enum gfs_err err = GFS_OK;

    local->op = write->op.seal ? STORE_OP_SEAL : STORE_OP_WRITE;
    local->handle = write->op.handle;
    local->version = write->op.version;
    local->serial = write->op.serial;
    local->create = write->op.create;
    local->offset_bytes = write->op.offset_bytes;
    local->length_bytes = write->op.length_bytes;
    local->producer = write->op.seal ? 0 : write->op.producer;
    local->sequence = write->op.seal ? 0 : write->op.sequence;
    local->more_follows = write->more_follows;
    local->is_uncached = !write->op.primary;
    local->once = !write->append;
    if (write->op.primary && write->append && !write->op.seal)
        err = write_cut(write);
    if (write->op.seal) {
        local->length_bytes = write->op.offset_bytes + write->op.length_bytes;
    } else if (write->pieces) {
        local->pieces = write->pieces;
        local->piece_count = write->piece_count;
    } else {
        local->pieces = pushbuf_data_pieces(write->data, &local->piece_count);
    }
    local->done = write_local_done;
    local->arg = write;
    write->local_task.fn = write_local_task;
    cs_unsettled_note(cs);
    write->submitted_us = clock_now_us();
    if (err == GFS_OK)
        err = store_submit(cs->store, local);
    mutation_submitted(cs->mutations, &write->op, err);
}

static void write_acked(void *arg, const struct rpc_answer *answer)
{
    struct write_send *sent = arg;
    struct chunkserver *cs = sent->write->cs;
    uint64_t now_ms = loop_now_ms();

    if (answer->err == GFS_OK || answer->err == GFS_ERR_TIMEOUT)
        peers_note(&cs->peers, sent->write->op.group->addrs[sent->index], now_ms - sent->sent_ms,
                   now_ms);
    mutation_ack(cs->mutations, &sent->write->op, sent->index, answer->err, now_ms);
    cs_mutations_drain(cs);
}

static void payload_release(void *arg)
{
    buf_unref(arg);
}

/* The message. Inlined data goes along. */
static void apply_fill(const struct write_op *write, Gfs__ApplyRequest *msg)
{
    const struct mutation_op *op = &write->op;

    msg->handle = op->handle;
    msg->version = op->version;
    msg->serial = op->serial;
    msg->offset = op->offset_bytes;
    msg->length = op->length_bytes;
    msg->settled = op->settled_serial;
    msg->seal = op->seal;
    if (op->seal)
        return;
    msg->producer = op->producer;
    msg->sequence = op->sequence;
    msg->append = write->append;
    msg->more_follows = write->more_follows;
    msg->data_id.data = (uint8_t *)write->data_id;
    msg->data_id.len = sizeof write->data_id;
    if (!write->request->payload)
        return;
    if (write->request->type == GFS_MSG_APPEND) {
        const Gfs__AppendRequest *request = (const Gfs__AppendRequest *)write->request->msg;

        msg->first_block_bytes = request->first_block_bytes;
        msg->crcs = request->crcs;
        msg->n_crcs = request->n_crcs;
    } else {
        const Gfs__WriteRequest *request = (const Gfs__WriteRequest *)write->request->msg;

        msg->first_block_bytes = request->first_block_bytes;
        msg->crcs = request->crcs;
        msg->n_crcs = request->n_crcs;
    }
}

static void write_send(struct chunkserver *cs, struct write_op *write)
{
    const struct mutation_group *group = write->op.group;
    struct buf *payload = write->op.seal ? NULL : write->request->payload;
    Gfs__ApplyRequest msg = GFS__APPLY_REQUEST__INIT;
    uint32_t timeout_ms = min_u64(cs_time_left_ms(write->request), cs->options->apply_timeout_ms);

    apply_fill(write, &msg);
    for (uint32_t i = 0; i < group->count; i++) {
        struct rpc_call_args args = {.type = GFS_MSG_APPLY, .msg = &msg.base};
        struct rpc_piece piece;
        struct rpc_payload with = {.pieces = &piece, .piece_count = 1, .release = payload_release};

        if (payload) {
            piece = (struct rpc_piece){payload->data, payload->len_bytes};
            with.arg = buf_ref(payload);
            args.payload = &with;
        }
        msg.token.data = (uint8_t *)group->passes[i].token.data;
        msg.token.len = group->passes[i].token.len_bytes;
        write->sends[i].write = write;
        write->sends[i].index = i;
        write->sends[i].sent_ms = loop_now_ms();
        args.timeout_ms = timeout_ms;
        args.trace = write->request->trace;
        args.host = group->passes[i].host;
        args.done = write_acked;
        args.arg = &write->sends[i];
        rpc_client_call(cs->control.client, group->addrs[i], &args);
    }
}

/* "ADDR,ADDR: NAME" */
static void failed_detail(const struct mutation_op *op, char *ret_detail, size_t detail_bytes)
{
    size_t len = 0;

    ret_detail[0] = 0;
    for (uint32_t i = 0; i < op->group->count; i++) {
        if ((op->failed & 1u << i) == 0 || len >= detail_bytes)
            continue;
        len += (size_t)snprintf(ret_detail + len, detail_bytes - len, "%s%s", len ? "," : "",
                                op->group->addrs[i]);
    }
    if (len < detail_bytes)
        snprintf(ret_detail + len, detail_bytes - len, ": %s", gfs_err_name(op->failed_err));
}

static void write_finish(struct chunkserver *cs, struct write_op *write)
{
    struct mutation_op *op = &write->op;
    enum gfs_err err = op->err;

    write_unpin(write, err == GFS_OK);
    if (op->primary && write->stored_us)
        write->request->spent_us[RPC_SPENT_NETWORK] = (uint32_t)(clock_now_us() - write->stored_us);
    if (err == GFS_OK && write->finish) {
        write->finish(cs, write);
        return;
    }
    if (err == GFS_OK && op->primary) {
        Gfs__WriteReply reply = GFS__WRITE_REPLY__INIT;

        reply.serial = op->serial;
        reply.length = write->length_bytes;
        cs_reply(cs, write->request, &reply.base, NULL);
    } else if (err == GFS_ERR_REPLICA_FAILED) {
        char detail[RPC_DETAIL_MAX_BYTES];

        failed_detail(op, detail, sizeof detail);
        cs_reply_error(cs, write->request, err, detail);
    } else {
        cs_reply_status(cs, write->request, err);
    }
    mutation_op_release(op);
    write_free(write);
}

void cs_mutations_drain(struct chunkserver *cs)
{
    struct mutation_op *op;
    enum mutation_effect effect;

    while ((effect = mutation_next(cs->mutations, &op)) != MUTATION_NONE) {
        struct write_op *write = (struct write_op *)op;

        if (effect == MUTATION_LOCAL)
            write_local(cs, write);
        else if (effect == MUTATION_SEND)
            write_send(cs, write);
        else
            write_finish(cs, write);
    }
    cs_settled(cs);
}

struct write_op *write_make(struct chunkserver *cs, struct rpc_request *take_request)
{
    struct write_op *write = NULL;

    if (loop_now_ms() >= take_request->deadline_ms) {
        cs_reply_error(cs, take_request, GFS_ERR_TIMEOUT, NULL);
        return NULL;
    }
    write = calloc(1, sizeof *write);
    if (!write) {
        cs_reply_error(cs, take_request, GFS_ERR_NO_MEMORY, NULL);
        return NULL;
    }
    write->cs = cs;
    write->request = take_request;
    return write;
}

bool write_set_producer(struct write_op *write, uint64_t producer)
{
    const struct auth_subject *who = rpc_conn_subject(write->request->conn);
    uint64_t bound;

    write->op.producer = producer;
    if (!who || producer == 0) {
        return true;
    }
    if (!auth_bind_id(who, producer, &bound)) {
        write_refuse(write, GFS_ERR_NO_MEMORY, NULL);
        return false;
    }
    write->op.producer = write->cs->append.binds_producers ? bound : producer;
    write->op.producer_alias = write->cs->append.binds_producers ? producer : bound;
    return true;
}

/* Inlined data is put where pushed data would be. */
static enum gfs_err write_keep_payload(struct write_op *write, const struct write_data *data)
{
    struct pushbuf_part part = {
        .total_bytes = data->length_bytes,
        .first_block_bytes = data->first_block_bytes,
        .hops_left = (uint32_t)data->hops_left,
        .is_urgent = true, /* or urgent pushes would shut small writes out */
        .crcs = data->crcs,
        .crc_count = data->crc_count,
        .buf = write->request->payload,
    };

    if (part.buf->len_bytes > GFS_WRITE_INLINE_MAX_BYTES || data->hops_left >= GFS_GOAL_MAX)
        return GFS_ERR_INVAL;
    if (atomic_load(&write->cs->read_only))
        return GFS_ERR_READ_ONLY;
    memcpy(part.id, write->data_id, sizeof part.id);
    return pushbuf_add(write->cs->pushbuf, &part, loop_now_ms());
}

enum gfs_err write_find(struct write_op *write, const struct write_data *data)
{
    enum gfs_err err = GFS_OK;

    if (data->id.len != sizeof write->data_id)
        return GFS_ERR_INVAL;
    memcpy(write->data_id, data->id.data, sizeof write->data_id);
    if (write->request->payload)
        err = write_keep_payload(write, data);
    if (err != GFS_OK)
        return err;
    err = pushbuf_pin(write->cs->pushbuf, write->data_id, loop_now_ms(), &write->data);
    if (err != GFS_OK)
        return err;
    return pushbuf_data_bytes(write->data) == data->length_bytes ? GFS_OK : GFS_ERR_INVAL;
}

enum gfs_err write_cut(struct write_op *write)
{
    if (pushbuf_data_fits(write->data, write->op.offset_bytes))
        return GFS_OK;
    write->pieces = pushbuf_data_cut(write->data, write->op.offset_bytes, &write->piece_count);
    return write->pieces ? GFS_OK : GFS_ERR_NO_MEMORY;
}

/* A write's data was cut by the client, who knows the offset. */
static enum gfs_err write_check_cut(const struct write_op *write)
{
    return pushbuf_data_fits(write->data, write->op.offset_bytes) ? GFS_OK : GFS_ERR_INVAL;
}

static void write_go(struct chunkserver *cs, struct write_op *write)
{
    const Gfs__WriteRequest *msg = (const Gfs__WriteRequest *)write->request->msg;
    const struct write_data data = {.id = msg->data_id,
                                    .length_bytes = msg->length,
                                    .first_block_bytes = msg->first_block_bytes,
                                    .crcs = msg->crcs,
                                    .crc_count = msg->n_crcs,
                                    .hops_left = msg->n_secondaries};
    enum gfs_err err = GFS_ERR_INVAL;

    if (msg->length <= GFS_MUTATION_MAX_BYTES)
        err = write_find(write, &data);
    if (err == GFS_OK)
        err = write_check_cut(write);
    if (err == GFS_OK)
        err = mutation_write(cs->mutations, &write->op, msg->secondaries, msg->n_secondaries,
                             loop_now_ms());
    if (err != GFS_OK) {
        write_refuse(write, err, GFS_WRITE_NOT_STARTED);
        return;
    }
    cs_mutations_drain(cs);
}

/* Continues a retry after the lookup: the first try either succeeded or never will. */
static void retry_known(struct loop_task *task)
{
    struct write_op *write = container_of(task, struct write_op, local_task);
    struct chunkserver *cs = write->cs;
    const Gfs__WriteRequest *msg = (const Gfs__WriteRequest *)write->request->msg;

    if (write->local_err != GFS_OK) {
        write_refuse(write, write->local_err, GFS_WRITE_NOT_STARTED);
    } else if (!write->known) {
        write_go(cs, write);
    } else if (!mutation_leads(cs->mutations, msg->handle, msg->version, loop_now_ms())) {
        write_refuse(write, GFS_ERR_NO_LEASE, GFS_WRITE_NOT_STARTED);
    } else {
        Gfs__WriteReply reply = GFS__WRITE_REPLY__INIT;

        cs_reply(cs, write->request, &reply.base, NULL);
        write_free(write);
    }
}

/* Storage thread. */
static void retry_look(struct storepool_job *job)
{
    struct write_op *write = container_of(job, struct write_op, job);
    const Gfs__WriteRequest *msg = (const Gfs__WriteRequest *)write->request->msg;
    struct store_append *entries = NULL;
    size_t count = 0;

    write->local_err = store_window(write->cs->store, msg->handle, &entries, &count);
    if (write->local_err == GFS_ERR_NO_CHUNK)
        write->local_err = GFS_OK;
    for (size_t i = 0; i < count; i++)
        write->known |= (entries[i].producer == write->op.producer ||
                         entries[i].producer == write->op.producer_alias) &&
                        entries[i].sequence == msg->sequence && entries[i].length_bytes > 0;
    free(entries);
    write->local_task.fn = retry_known;
    loop_post(write->cs->control.loop, &write->local_task);
}

void write_serve(struct chunkserver *cs, struct rpc_request *take_request)
{
    const Gfs__WriteRequest *msg = (const Gfs__WriteRequest *)take_request->msg;
    struct write_op *write = write_make(cs, take_request);
    enum gfs_err err = GFS_OK;

    if (!write)
        return;
    write->op.handle = msg->handle;
    write->op.version = msg->version;
    write->op.offset_bytes = msg->offset;
    write->op.length_bytes = msg->length;
    write->op.sequence = msg->sequence;
    write->more_follows = msg->more_follows;
    if (!write_set_producer(write, msg->producer)) {
        return;
    }
    if (!msg->retry || msg->producer == 0) {
        write_go(cs, write);
        return;
    }
    /* Its first try may be among those under way. */
    if (!mutation_leads(cs->mutations, msg->handle, msg->version, loop_now_ms()))
        err = GFS_ERR_NO_LEASE;
    else if (mutation_is_busy(cs->mutations, msg->handle))
        err = GFS_ERR_BUSY;
    write->job.fn = retry_look;
    write->job.key = msg->handle;
    if (err == GFS_OK)
        err = storepool_submit(cs->pool, &write->job);
    if (err != GFS_OK)
        write_refuse(write, err, GFS_WRITE_NOT_STARTED);
}

/* A seal brings no data; an append's is cut here, as the primary did. */
static enum gfs_err apply_data(struct write_op *write, const Gfs__ApplyRequest *msg)
{
    const struct write_data data = {.id = msg->data_id,
                                    .length_bytes = msg->length,
                                    .first_block_bytes = msg->first_block_bytes,
                                    .crcs = msg->crcs,
                                    .crc_count = msg->n_crcs};
    enum gfs_err err;

    if (msg->seal)
        return msg->producer || write->request->payload ? GFS_ERR_INVAL : GFS_OK;
    err = write_find(write, &data);
    if (err != GFS_OK)
        return err;
    return msg->append ? write_cut(write) : write_check_cut(write);
}

void apply_serve(struct chunkserver *cs, struct rpc_request *take_request)
{
    const Gfs__ApplyRequest *msg = (const Gfs__ApplyRequest *)take_request->msg;
    struct write_op *write = write_make(cs, take_request);
    struct mutation_have have;
    enum gfs_err err;

    if (!write)
        return;
    write->op.handle = msg->handle;
    write->op.version = msg->version;
    write->op.serial = msg->serial;
    write->op.offset_bytes = msg->offset;
    write->op.length_bytes = msg->length;
    write->op.producer = msg->producer;
    write->op.sequence = msg->sequence;
    write->op.seal = msg->seal;
    write->append = msg->append;
    write->more_follows = msg->more_follows;
    have = cs_have(cs, msg->handle);
    /* Before our first registration, the order is meant for the previous server at this address. */
    err = uuid_is_zero(cs->dir->cluster_id) ? GFS_ERR_NO_CHUNK : apply_data(write, msg);
    if (err == GFS_OK)
        err = mutation_apply(cs->mutations, &write->op, &have, msg->settled, loop_now_ms());
    if (err != GFS_OK)
        write_refuse(write, err, NULL);
    cs_mutations_drain(cs);
}
