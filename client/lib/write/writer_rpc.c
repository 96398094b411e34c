/*
 * The calls a writer makes on behalf of its window, and whom to blame when one fails.
 *
 * A server is blamed when it cannot be reached, when it says itself that it cannot go on, or when
 * another one names it, by address or id, in the text of its error (see chunk.proto). A timeout
 * blames nobody, since the silent server may be further down the chain: the window then probes all
 * replicas.
 */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chunk.pb-c.h"
#include "common/process/process.h"
#include "rpc.pb-c.h"
#include "writer.h"

#define LEASE_TIMEOUT_MS 10000u
#define PROBE_TIMEOUT_MS 1500u

/* ---- blame --------------------------------------------------------------------------------- */

/* Whether the text holds the word, and not within a longer number or name. */
static bool text_names(const char *text, const char *word)
{
    size_t word_bytes = strlen(word);
    for (const char *at = strstr(text, word); at != NULL && word_bytes > 0;
         at = strstr(at + 1, word)) {
        unsigned char before = at == text ? ' ' : (unsigned char)at[-1];
        unsigned char after = (unsigned char)at[word_bytes];
        if (!isalnum(before) && before != '.' && !isalnum(after))
            return true;
    }
    return false;
}

static uint32_t blame_named(const struct write_lease *lease, const char *detail)
{
    uint32_t named = 0;
    for (uint32_t i = 0; i < lease->replica_count; i++) {
        char id[37];
        uuid_format(lease->replicas[i].server, id);
        if (text_names(detail, lease->replicas[i].addr) || text_names(detail, id))
            named |= 1u << i;
    }
    return named;
}

uint32_t writer_blame(const struct write_lease *lease, uint32_t asked_index,
                      const struct rpc_answer *answer)
{
    uint32_t asked = 1u << asked_index;
    uint32_t named = blame_named(lease, answer->detail);
    switch (answer->err) {
    case GFS_ERR_CONN:
    case GFS_ERR_NO_SPACE:
    case GFS_ERR_READ_ONLY:
    case GFS_ERR_IO:
    case GFS_ERR_CORRUPT:
    case GFS_ERR_STOPPING:
    case GFS_ERR_STARTING:
        return named != 0 ? named : asked;
    case GFS_ERR_REPLICA_FAILED:
        return named;
    case GFS_ERR_TIMEOUT:
        return named != asked ? named : 0;
    default:
        return 0;
    }
}

/* Lock held. */
static void note_detail(struct writer *writer, const char *what, const char *addr,
                        const struct rpc_answer *answer)
{
    if (answer->err == GFS_OK)
        return;
    snprintf(writer->detail, sizeof(writer->detail), "%s %s: %s%s%s", what, addr,
             gfs_err_text(answer->err), answer->detail[0] != '\0' ? ": " : "", answer->detail);
}

/* ---- push and write ------------------------------------------------------------------------ */

/* One attempt at pushing, or at writing, a mutation. While it is the mutation's current attempt,
 * the chunk's replicas are the ones it began with. */
struct mutation_op {
    struct writer *writer;
    struct writer_mutation *mutation;
    uint32_t attempt;
    uint32_t parts_left; /* sent and not answered */
    uint32_t sent_bytes;
    uint32_t turn; /* selects the chain of a push */
    uint64_t began_ms;
    bool wants_more;            /* as the last reply to a push said */
    struct write_result result; /* the first failure */
    uint32_t asked;             /* index into the lease's replicas */
    char addr[ADDR_TEXT_MAX_BYTES];
    char host[AUTH_NAME_BYTES];
};

static struct mutation_op *op_new(struct writer *writer, struct writer_mutation *mutation,
                                  uint32_t asked)
{
    struct mutation_op *op = calloc(1, sizeof(*op));
    if (op == NULL)
        return NULL;
    op->writer = writer;
    op->mutation = mutation;
    op->attempt = mutation->core.attempt;
    op->asked = asked;
    memcpy(op->addr, mutation->core.chunk->lease.replicas[asked].addr, sizeof(op->addr));
    memcpy(op->host, mutation->core.chunk->lease.replicas[asked].host, sizeof(op->host));
    writer_ref(writer);
    mutation->refs++;
    return op;
}

static void op_note(struct mutation_op *op, const char *what, const struct rpc_answer *answer)
{
    if (answer->err == GFS_OK || op->result.err != GFS_OK)
        return;
    note_detail(op->writer, what, op->addr, answer);
    op->result.err = answer->err;
    op->result.hint_ms = answer->retry_after_ms;
    if (op->attempt == op->mutation->core.attempt)
        op->result.blamed = writer_blame(&op->mutation->core.chunk->lease, op->asked, answer);
}

/* Lock held: unlocks. */
static void op_end(struct mutation_op *op)
{
    struct writer *writer = op->writer;
    writer_mutation_unref(op->mutation);
    free(op);
    writer->pump(writer);
    writer_unlock_unref(writer);
}

static void push_parts(struct mutation_op *op, bool only_one_block);

static void stream_note_push(const struct mutation_op *op)
{
    struct write_window *window = &op->writer->window;
    uint64_t total_bytes = __atomic_load_n(&op->writer->fs->writing_bytes, __ATOMIC_RELAXED);
    uint64_t now_ms = loop_now_ms();
    if (op->result.err == GFS_OK && op->sent_bytes >= WRITE_STREAM_LARGE_BYTES) {
        write_stream_pushed(&window->stream, write_window_exempt(window),
                            op->wants_more && total_bytes < WRITE_STREAM_TOTAL_BYTES,
                            now_ms - op->began_ms, now_ms);
    }
}

static void push_done(void *arg, const struct rpc_answer *answer)
{
    struct mutation_op *op = arg;
    struct writer *writer = op->writer;
    pthread_mutex_lock(&writer->lock);
    op_note(op, "push to", answer);
    push_chain_note(writer->fs, answer->err);
    op->wants_more = answer->err == GFS_OK && ((const Gfs__PushReply *)answer->msg)->wants_more;
    const struct write_mutation *core = &op->mutation->core;
    if (op->result.err == GFS_OK && op->attempt == core->attempt) {
        push_parts(op, false);
    }
    if (--op->parts_left > 0) {
        pthread_mutex_unlock(&writer->lock);
        return;
    }
    stream_note_push(op);
    op->mutation->refusals += op->result.err == GFS_ERR_BUSY;
    if (op->result.err == GFS_OK && op->sent_bytes == core->length_bytes)
        push_pace_note(&writer->pace, op->mutation->core.length_bytes,
                       loop_now_ms() - op->began_ms);
    write_window_pushed(&writer->window, &op->mutation->core, op->attempt, &op->result,
                        writer_moment(writer));
    op_end(op);
}

static void push_part(struct mutation_op *op, Gfs__PushRequest *msg, uint32_t part_bytes)
{
    struct writer_mutation *mutation = op->mutation;
    uint32_t chunk_offset = mutation->core.offset_bytes;
    msg->crcs = mutation->crcs + block_crc_count(chunk_offset, msg->offset);
    msg->n_crcs = block_crc_count(chunk_offset + msg->offset, part_bytes);
    struct rpc_call_args args = {
        .type = GFS_MSG_PUSH,
        .host = op->host,
        .msg = &msg->base,
        .timeout_ms = op->writer->fs->opts.server_timeout_ms,
        .done = push_done,
        .arg = op,
    };
    push_chain_send(op->writer->fs, op->addr, args, mutation->data, msg->offset, part_bytes);
}

static void fail_no_memory(struct writer *writer)
{
    if (writer->window.err == GFS_OK)
        writer->window.err = GFS_ERR_NO_MEMORY;
}

static uint32_t part_bytes_at(uint32_t chunk_offset, uint32_t left_bytes, uint32_t max_bytes)
{
    uint32_t bytes = max_bytes - chunk_offset % max_bytes;
    return bytes < left_bytes ? bytes : left_bytes;
}

/* Sends what has not been sent yet. The lock is held, so no answer is handled meanwhile. */
static void push_parts(struct mutation_op *op, bool only_one_block)
{
    struct writer_mutation *mutation = op->mutation;
    const struct write_mutation *core = &mutation->core;
    if (op->sent_bytes == core->length_bytes) {
        return;
    }
    struct push_chain chain;
    push_chain_choose(op->writer->fs, &core->chunk->lease, op->turn, &chain);
    Gfs__PushRequest msg = GFS__PUSH_REQUEST__INIT;
    msg.data_id = (ProtobufCBinaryData){.len = FS_ID_BYTES, .data = mutation->id};
    msg.total_length = core->length_bytes;
    msg.first_block_bytes = GFS_BLOCK_SIZE_BYTES - core->offset_bytes % GFS_BLOCK_SIZE_BYTES;
    msg.urgent = mutation->refusals >= PUSH_CHAIN_URGENT_REFUSALS;
    push_chain_tell(&chain, &msg);
    uint32_t max_bytes =
        only_one_block ? GFS_BLOCK_SIZE_BYTES : push_pace_part_bytes(&op->writer->pace);
    do {
        msg.offset = op->sent_bytes;
        uint32_t part_bytes = part_bytes_at(core->offset_bytes + msg.offset,
                                            core->length_bytes - msg.offset, max_bytes);
        op->sent_bytes += part_bytes;
        op->parts_left++;
        push_part(op, &msg, part_bytes);
    } while (!only_one_block && op->sent_bytes < core->length_bytes);
}

static bool goes_inline(const struct writer_mutation *mutation)
{
    return mutation->core.length_bytes <= GFS_WRITE_INLINE_MAX_BYTES;
}

/* A small write is inlined in WRITE: nothing is pushed, half the messages are saved. */
static void skip_push(struct writer *writer, struct writer_mutation *mutation)
{
    const struct write_result pushed = {.err = GFS_OK};
    fs_make_data_id(writer->fs, mutation->id);
    write_window_pushed(&writer->window, &mutation->core, mutation->core.attempt, &pushed,
                        writer_moment(writer));
}

void writer_send_push(struct writer *writer, struct writer_mutation *mutation)
{
    if (goes_inline(mutation)) {
        skip_push(writer, mutation);
        return;
    }
    const struct write_lease *lease = &mutation->core.chunk->lease;
    struct push_chain chain;
    /* Streams that share a slow link starve each other: there all pushes enter by one server, and
     * not by the primary, so that no WRITE waits behind them. */
    uint32_t turn = push_pace_is_slow(&writer->pace) ? 1 : writer->pushes++;
    push_chain_choose(writer->fs, lease, turn, &chain);
    struct mutation_op *op = op_new(writer, mutation, chain.first);
    if (op == NULL) {
        fail_no_memory(writer);
        return;
    }
    fs_make_data_id(writer->fs, mutation->id);
    op->turn = turn;
    op->began_ms = loop_now_ms();
    push_parts(op, push_chain_is_congested(writer->fs));
}

static void write_done(void *arg, const struct rpc_answer *answer)
{
    struct mutation_op *op = arg;
    struct writer *writer = op->writer;
    struct writer_mutation *mutation = op->mutation;
    pthread_mutex_lock(&writer->lock);
    op_note(op, "write to", answer);
    if (answer->err != GFS_OK && strcmp(answer->detail, GFS_WRITE_NOT_STARTED) == 0) {
        mutation->uncertain--;
    }
    __atomic_sub_fetch(&writer->fs->writing_bytes, mutation->core.length_bytes, __ATOMIC_RELAXED);
    write_stream_written(&writer->window.stream, loop_now_ms() - op->began_ms, loop_now_ms());
    const Gfs__WriteReply *reply =
        answer->err == GFS_OK ? (const Gfs__WriteReply *)answer->msg : NULL;
    if (reply != NULL && reply->n_failed > 0) {
        op->result.err = GFS_ERR_REPLICA_FAILED;
        const struct write_lease *lease = &mutation->core.chunk->lease;
        for (size_t f = 0; f < reply->n_failed && op->attempt == mutation->core.attempt; f++)
            for (uint32_t i = 0; i < lease->replica_count; i++)
                if (reply->failed[f].len == GFS_UUID_BYTES &&
                    memcmp(reply->failed[f].data, lease->replicas[i].server, GFS_UUID_BYTES) == 0)
                    op->result.blamed |= 1u << i;
    }
    if (write_window_written(&writer->window, &mutation->core, op->attempt, &op->result,
                             writer_moment(writer))) {
        writer_mutation_unref(mutation);
        /* Unlocked, or the woken thread would block on the lock at once. */
        pthread_mutex_unlock(&writer->lock);
        pthread_cond_broadcast(&writer->changed);
        pthread_mutex_lock(&writer->lock);
    }
    op_end(op);
}

static bool is_pushing(const struct write_window *window)
{
    const struct write_mutation *mutation = window->mutations;
    while (mutation != NULL && mutation->state != WRITE_MUTATION_PUSHING &&
           mutation->state != WRITE_MUTATION_PUSHED) {
        mutation = mutation->next;
    }
    return mutation != NULL;
}

/* Coding forgets which writes were applied. A second application could undo another client's later
 * write. */
static void fail_too_late(struct writer *writer, const struct write_chunk *chunk)
{
    writer->window.err = GFS_ERR_TOO_LATE;
    writer->window.err_chunk_index = chunk->index;
    snprintf(writer->detail, sizeof(writer->detail), "%s",
             "it was erasure-coded before a failed write could be retried; "
             "the data may or may not be in the file");
}

void writer_send_write(struct writer *writer, struct writer_mutation *mutation)
{
    const struct write_chunk *chunk = mutation->core.chunk;
    if (mutation->uncertain > 0 && mutation->codings != chunk->lease.codings) {
        fail_too_late(writer, chunk);
        return;
    }
    struct mutation_op *op = op_new(writer, mutation, 0); /* the primary */
    if (op == NULL) {
        fail_no_memory(writer);
        return;
    }
    char *secondaries[GFS_GOAL_MAX];
    for (uint32_t i = 1; i < chunk->lease.replica_count; i++)
        secondaries[i - 1] = (char *)chunk->lease.replicas[i].addr;
    Gfs__WriteRequest msg = GFS__WRITE_REQUEST__INIT;
    msg.handle = chunk->lease.handle;
    msg.version = chunk->lease.version;
    msg.offset = mutation->core.offset_bytes;
    msg.length = mutation->core.length_bytes;
    msg.data_id = (ProtobufCBinaryData){.len = FS_ID_BYTES, .data = mutation->id};
    msg.secondaries = secondaries;
    msg.n_secondaries = chunk->lease.replica_count - 1;
    if (mutation->sequence == 0)
        mutation->sequence = ++writer->sequence;
    msg.producer = writer->producer;
    msg.sequence = mutation->sequence;
    msg.retry = mutation->sent;
    msg.more_follows = write_stream_has_more(&writer->window.stream, is_pushing(&writer->window));
    op->began_ms = loop_now_ms();
    __atomic_add_fetch(&writer->fs->writing_bytes, msg.length, __ATOMIC_RELAXED);
    msg.token = attr_give_token(&chunk->lease.token);
    if (mutation->sent)
        fs_count(&writer->fs->retries);
    mutation->sent = true;
    mutation->uncertain++;
    mutation->codings = chunk->lease.codings;
    struct rpc_call_args args = {
        .type = GFS_MSG_WRITE,
        .host = op->host,
        .msg = &msg.base,
        .timeout_ms = writer->fs->opts.server_timeout_ms,
        .done = write_done,
        .arg = op,
    };
    if (goes_inline(mutation)) {
        msg.first_block_bytes = GFS_BLOCK_SIZE_BYTES - msg.offset % GFS_BLOCK_SIZE_BYTES;
        msg.crcs = mutation->crcs;
        msg.n_crcs = block_crc_count(msg.offset, msg.length);
        push_chain_send(writer->fs, op->addr, args, mutation->data, 0, msg.length);
    } else {
        rpc_client_call(writer->fs->rpc, op->addr, &args);
    }
}

/* ---- lease --------------------------------------------------------------------------------- */

enum gfs_err writer_take_replicas(Gfs__Replica *const *msgs, size_t count,
                                  struct write_lease *ret_lease)
{
    if (count > GFS_GOAL_MAX)
        return GFS_ERR_PROTO;
    for (size_t i = 0; i < count; i++)
        if (msgs[i]->server.len != GFS_UUID_BYTES || strlen(msgs[i]->addr) >= ADDR_TEXT_MAX_BYTES)
            return GFS_ERR_PROTO;
    ret_lease->replica_count = (uint32_t)count;
    for (size_t i = 0; i < count; i++) {
        memcpy(ret_lease->replicas[i].server, msgs[i]->server.data, GFS_UUID_BYTES);
        snprintf(ret_lease->replicas[i].addr, ADDR_TEXT_MAX_BYTES, "%s", msgs[i]->addr);
        snprintf(ret_lease->replicas[i].host, AUTH_NAME_BYTES, "%s", msgs[i]->host);
    }
    return GFS_OK;
}

enum gfs_err writer_take_lease(const Gfs__Lease *msg, uint32_t chunk_size_bytes,
                               struct write_lease *ret_lease)
{
    if (msg == NULL || msg->handle == 0 || msg->n_replicas == 0 ||
        msg->chunk_size != chunk_size_bytes || !striping_take(msg->stripes, &ret_lease->striping))
        return GFS_ERR_PROTO;
    enum gfs_err err = writer_take_replicas(msg->replicas, msg->n_replicas, ret_lease);
    if (err != GFS_OK)
        return err;
    ret_lease->handle = msg->handle;
    ret_lease->version = msg->version;
    ret_lease->cuts = msg->cuts;
    ret_lease->family = msg->family;
    ret_lease->codings = msg->codings;
    ret_lease->may_stripe = msg->may_stripe;
    attr_take_token(&msg->token, &ret_lease->token);
    /* Expire a fifth early, to allow for the transit time of this reply and of the write. */
    ret_lease->expires_ms = loop_now_ms() + msg->remaining_ms - msg->remaining_ms / 5;
    return GFS_OK;
}

struct chunk_op {
    struct writer *writer;
    struct write_chunk *chunk;
    /* of a probe */
    uint32_t left;
    uint32_t silent;
    struct probe_call {
        struct chunk_op *op;
        uint32_t replica;
    } calls[GFS_GOAL_MAX];
};

static struct chunk_op *chunk_op_new(struct writer *writer, struct write_chunk *chunk)
{
    struct chunk_op *op = calloc(1, sizeof(*op));
    if (op == NULL) {
        fail_no_memory(writer);
        return NULL;
    }
    op->writer = writer;
    op->chunk = chunk;
    writer_ref(writer);
    return op;
}

/* The master names what keeps the servers from taking a chunk. Those that are down may return. */
static bool stays_unplaced(const struct write_chunk *chunk, const struct rpc_answer *answer)
{
    return answer->err == GFS_ERR_NO_SERVERS && failure_is_lasting(answer->detail) &&
           chunk->stuck_since_ms != 0 &&
           loop_now_ms() >= chunk->stuck_since_ms + WRITE_FULL_WAIT_MS;
}

static void lease_done(void *arg, const struct rpc_answer *answer)
{
    struct chunk_op *op = arg;
    struct writer *writer = op->writer;
    struct write_lease lease = {0};
    struct write_result result = {.err = answer->err, .hint_ms = answer->retry_after_ms};
    if (result.err == GFS_OK)
        result.err = writer_take_lease(((const Gfs__LeaseReply *)answer->msg)->lease,
                                       writer->chunk_size_bytes, &lease);
    pthread_mutex_lock(&writer->lock);
    char master[ADDR_TEXT_MAX_BYTES];
    leader_addr(&writer->fs->leader, master);
    note_detail(writer, "lease from master", master, answer);
    enum gfs_err before = writer->window.err;
    if (result.err == GFS_OK) {
        writer->generation++;
        writer->quota.applies |= ((const Gfs__LeaseReply *)answer->msg)->lease->room != 0;
        write_window_leased(&writer->window, op->chunk, &lease, writer_moment(writer));
        if (before == GFS_OK && writer->window.err != GFS_OK && op->chunk->dirty &&
            write_lease_descends(&op->chunk->lease, &lease) != GFS_OK)
            writer_note_lost(writer, writer->window.err);
    } else {
        result.is_final = stays_unplaced(op->chunk, answer);
        write_window_lease_failed(&writer->window, op->chunk, &result, writer_moment(writer));
    }
    free(op);
    if (writer->awaits_leases) {
        pthread_cond_broadcast(&writer->changed);
    }
    writer->pump(writer);
    writer_unlock_unref(writer);
}

void writer_send_lease(struct writer *writer, struct write_chunk *chunk)
{
    struct chunk_op *op = chunk_op_new(writer, chunk);
    if (op == NULL)
        return;
    ProtobufCBinaryData failed[GFS_GOAL_MAX];
    for (uint32_t i = 0; i < chunk->failed_count; i++)
        failed[i] = (ProtobufCBinaryData){.len = GFS_UUID_BYTES, .data = chunk->failed[i]};
    Gfs__LeaseRequest msg = GFS__LEASE_REQUEST__INIT;
    msg.inode = writer->inode;
    msg.context = context_msg(writer->context);
    msg.index = chunk->index;
    const struct write_mutation *oldest = write_window_oldest(&writer->window, chunk);
    msg.write_offset = oldest->offset_bytes;
    msg.write_length = oldest->length_bytes;
    msg.failed = failed;
    msg.n_failed = chunk->failed_count;
    msg.failed_version = write_window_failed_version(chunk);
    msg.failed_handle = msg.failed_version != 0 ? chunk->lease.handle : 0;
    msg.has_uncommitted = write_window_has_uncommitted(&writer->window, chunk);
    /* Nobody else writes to an anonymous file. Consideration for others ends in time for this
     * writer to continue on a new chunk. */
    msg.may_be_shared = !writer->anonymous &&
                        !write_window_needs_replacement(&writer->window, chunk, loop_now_ms());
    uint32_t timeout_ms = writer->fs->opts.timeout_ms;
    struct rpc_call_args args = {
        .type = GFS_MSG_LEASE,
        .msg = &msg.base,
        .timeout_ms = timeout_ms < LEASE_TIMEOUT_MS ? timeout_ms : LEASE_TIMEOUT_MS,
        .done = lease_done,
        .features = context_features(writer->context),
        .arg = op,
    };
    leader_call(&writer->fs->leader, &args);
}

/* ---- probe --------------------------------------------------------------------------------- */

static void probe_done(void *arg, const struct rpc_answer *answer)
{
    const struct probe_call *call = arg;
    struct chunk_op *op = call->op;
    struct writer *writer = op->writer;
    pthread_mutex_lock(&writer->lock);
    if (answer->err != GFS_OK)
        op->silent |= 1u << call->replica;
    if (--op->left > 0) {
        pthread_mutex_unlock(&writer->lock);
        return;
    }
    write_window_probed(&writer->window, op->chunk, op->silent, writer_moment(writer));
    free(op);
    writer->pump(writer);
    writer_unlock_unref(writer);
}

void writer_send_probe(struct writer *writer, struct write_chunk *chunk)
{
    struct chunk_op *op = chunk_op_new(writer, chunk);
    if (op == NULL)
        return;
    Gfs__Ping ping = GFS__PING__INIT;
    op->left = chunk->lease.replica_count;
    for (uint32_t i = 0; i < chunk->lease.replica_count; i++) {
        op->calls[i] = (struct probe_call){.op = op, .replica = i};
        struct rpc_call_args args = {
            .type = GFS_MSG_PING,
            .host = chunk->lease.replicas[i].host,
            .msg = &ping.base,
            .timeout_ms = PROBE_TIMEOUT_MS,
            .done = probe_done,
            .arg = &op->calls[i],
        };
        rpc_client_call(writer->fs->rpc, chunk->lease.replicas[i].addr, &args);
    }
}
