/* The table under libraft: what it asks of disk and network, with the rules of raft_core.h. */
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "raft_conf.h"
#include "raft_core_impl.h"

static struct raft_core *core_of(struct raft_io *io)
{
    return io->impl;
}

/* ---- disk ---------------------------------------------------------------------------------- */
static int queue_term(struct raft_core *core)
{
    struct raft_op *op = core->waiting.last;
    if (op == NULL || op->kind != RAFT_OP_TERM) {
        op = raft_core_op(core, RAFT_OP_TERM);
    }
    if (op == NULL) {
        return RAFT_NOMEM;
    }
    op->term = core->disk_term;
    op->vote = core->disk_vote;
    core->term_op = core->queued;
    return 0;
}

static int io_set_term(struct raft_io *io, raft_term term)
{
    struct raft_core *core = core_of(io);
    core->disk_term = term;
    core->disk_vote = 0;
    return queue_term(core);
}

static int io_set_vote(struct raft_io *io, raft_id id)
{
    struct raft_core *core = core_of(io);
    core->disk_vote = id;
    return queue_term(core);
}

static int io_append(struct raft_io *io, struct raft_io_append *req,
                     const struct raft_entry entries[], unsigned n, raft_io_append_cb cb)
{
    struct raft_core *core = core_of(io);
    struct raft_op *op = raft_core_op(core, RAFT_OP_APPEND);
    if (op == NULL) {
        return RAFT_NOMEM;
    }
    req->cb = cb;
    op->append = req;
    op->index = core->tail + 1;
    op->entries = entries;
    op->count = n;
    op->append_term = core->raft.current_term;
    op->stamp_ms = core->proof.is_set ? core->proof.stamp_ms : 0;
    core->tail += n;
    for (unsigned i = 0; i < n; i++) {
        core->not_given_bytes += entries[i].buf.len;
    }
    return 0;
}

static int io_truncate(struct raft_io *io, raft_index index)
{
    struct raft_core *core = core_of(io);
    struct raft_op *op = raft_core_op(core, RAFT_OP_TRUNCATE);
    if (op == NULL) {
        return RAFT_NOMEM;
    }
    op->index = index;
    for (uint64_t at = index; at <= core->tail; at++) { /* still in memory */
        const struct raft_entry *entry = raft_core_entry(core, at);
        core->not_given_bytes -= entry != NULL ? entry->buf.len : 0;
    }
    core->tail = index - 1;
    core->members_doubted = true;
    return 0;
}

void raft_core_hand_over(struct raft_core *core)
{
    if (core->writing.first == NULL && core->waiting.first != NULL) {
        core->writing = core->waiting;
        memset(&core->waiting, 0, sizeof(core->waiting));
        core->io.persist(core->io.arg, &core->writing);
    }
}

static void op_done(struct raft_core *core, struct raft_op *op)
{
    if (op->kind == RAFT_OP_TRUNCATE) {
        core->durable_index = op->index - 1;
    }
    if (op->kind == RAFT_OP_APPEND) {
        core->durable_index = op->index + op->count - 1;
        core->proof = (struct raft_core_proof){
            .is_set = true,
            .from_disk = true,
            .index = core->durable_index,
            .term = op->append_term,
            .stamp_ms = op->stamp_ms,
        };
        op->append->cb(op->append, 0);
        core->proof.is_set = false;
    }
    if (op->kind == RAFT_OP_COMPACT) {
        raft_core_cut_done(core, op);
    }
}

void raft_core_persisted(struct raft_core *core, uint64_t now_ms)
{
    core->now_ms = now_ms;
    struct raft_ops ops = core->writing;
    memset(&core->writing, 0, sizeof(core->writing));
    while (ops.first != NULL && !core->failed) {
        struct raft_op *op = ops.first;
        ops.first = op->next;
        core->durable++;
        op_done(core, op);
        raft_core_complete_sends(core);
        free(op);
    }
    core->pump(core);
}

/* The newest first: libraft takes back what was not written, from each one's first entry on. */
static void cancel_ops(struct raft_ops *ops)
{
    struct raft_op *newest = NULL;
    while (ops->first != NULL) {
        struct raft_op *op = ops->first;
        ops->first = op->next;
        op->next = newest;
        newest = op;
    }
    while (newest != NULL) {
        struct raft_op *op = newest;
        newest = op->next;
        if (op->append != NULL) {
            op->append->cb(op->append, RAFT_CANCELED);
        }
        if (op->put != NULL) {
            op->put->cb(op->put, RAFT_CANCELED);
            raft_free(op->point.members);
        }
        free(op);
    }
    memset(ops, 0, sizeof(*ops));
}

/* ---- network ------------------------------------------------------------------------------- */
/* Rule B: an answer speaks of what the message that it answers has proved, not of what the log
 * happens to hold beyond; one that comes from the disk goes to the leader of that term or nobody.
 */
static bool limit_answer(struct raft_core *core, struct raft_append_entries_result *result)
{
    if (!core->proof.is_set) {
        return true;
    }
    if (core->proof.from_disk && core->raft.current_term != core->proof.term) {
        return false;
    }
    if (result->rejected == 0 && result->last_log_index > core->proof.index) {
        result->last_log_index = core->proof.index;
    }
    return true;
}

/* A member that is silent gets no entries until it has answered. */
static void limit_append(struct raft_core *core, uint64_t id, struct raft_append_entries *append)
{
    const struct raft_core_peer *peer = raft_core_peer(core, id);
    if (peer == NULL || peer->heard_ms == UINT64_MAX ||
        core->now_ms - peer->heard_ms > 2 * core->options.election_ms) {
        append->n_entries = 0;
    }
}

/* A member asked for a pre-vote keeps its term, and libraft ignores a yes from a lower term: two
 * members in different terms would ask each other for ever. */
static void limit_vote(const struct raft_core *core, struct raft_request_vote_result *result)
{
    if (result->pre_vote == raft_tribool_true && result->vote_granted && core->asked_term > 0 &&
        result->term < core->asked_term - 1) {
        result->term = core->asked_term - 1;
    }
    if (!result->vote_granted && core->raft.current_term > core->asked_term) {
        result->term = core->raft.current_term; /* else it is the one that was asked for */
    }
}

/* Which operations must be durable before the message may leave. */
static uint64_t needs(const struct raft_core *core, const struct raft_message *message)
{
    bool is_vote =
        message->type == RAFT_IO_REQUEST_VOTE || message->type == RAFT_IO_REQUEST_VOTE_RESULT;
    return is_vote ? core->queued : core->term_op;
}

static void queue_out(struct raft_core *core, const struct raft_message *message)
{
    struct raft_core_out *out = calloc(1, sizeof(*out));
    if (out == NULL || core->out_count == RAFT_CORE_OUT_MAX) {
        free(out);
        return;
    }
    struct raft_wire_head head = {
        .group = core->options.group_id,
        .from = core->options.self_id,
        .to = message->server_id,
        .stamp_ms = message->type == RAFT_IO_APPEND_ENTRIES ? core->now_ms : 0,
    };
    /* A stamp from an earlier term was read from another clock, and must not extend a lease. */
    if (message->type == RAFT_IO_APPEND_ENTRIES_RESULT && core->proof.is_set &&
        core->proof.term == message->append_entries_result.term) {
        head.stamp_ms = core->proof.stamp_ms;
    }
    if (message->type == RAFT_IO_APPEND_ENTRIES_RESULT) {
        head.last_term = raft_core_term_at(core, message->append_entries_result.last_log_index);
        head.fitness = core->fitness;
    }
    head.behind =
        message->type == RAFT_IO_APPEND_ENTRIES && raft_core_is_behind(core, message->server_id);
    memcpy(head.from_address, core->address, sizeof(core->address));
    strncpy(out->address, message->server_address, sizeof(out->address) - 1);
    out->peer = message->server_id;
    out->after = needs(core, message);
    if (raft_wire_encode(&head, message, &out->bytes, &out->len_bytes) != GFS_OK) {
        free(out);
        return;
    }
    if (core->out_last != NULL) {
        core->out_last->next = out;
    } else {
        core->out_first = out;
    }
    core->out_last = out;
    core->out_count++;
}

static int io_send(struct raft_io *io, struct raft_io_send *req, const struct raft_message *message,
                   raft_io_send_cb cb)
{
    struct raft_core *core = core_of(io);
    struct raft_core_sent *sent = need_memory(sizeof(*sent)); /* see raft_heap.c */
    *sent = (struct raft_core_sent){.next = core->sent, .req = req, .cb = cb};
    core->sent = sent;
    struct raft_message limited = *message;
    bool goes = message->server_id != 0 && message->server_id != core->options.self_id &&
                message->server_address != NULL && message->type != RAFT_IO_INSTALL_SNAPSHOT;
    if (message->type == RAFT_IO_APPEND_ENTRIES_RESULT) {
        goes = goes && limit_answer(core, &limited.append_entries_result);
    } else if (message->type == RAFT_IO_APPEND_ENTRIES) {
        limit_append(core, message->server_id, &limited.append_entries);
    } else if (message->type == RAFT_IO_REQUEST_VOTE_RESULT) {
        limit_vote(core, &limited.request_vote_result);
    } else if (message->type == RAFT_IO_REQUEST_VOTE &&
               limited.request_vote.term != core->disrupt_term) {
        /* libraft would go on to unseat leaders in later terms, whose leases run. */
        limited.request_vote.disrupt_leader = false;
    }
    if (goes) {
        queue_out(core, &limited);
    }
    return 0;
}

void raft_core_complete_sends(struct raft_core *core)
{
    raft_core_complete_gets(core);
    while (core->sent != NULL) {
        struct raft_core_sent *sent = core->sent;
        core->sent = sent->next;
        if (sent->cb != NULL) {
            sent->cb(sent->req, 0);
        }
        free(sent);
    }
}

void raft_core_flush(struct raft_core *core)
{
    struct raft_core_out **at = &core->out_first;
    struct raft_core_out *last = NULL;
    while (*at != NULL) {
        struct raft_core_out *out = *at;
        if (out->after > core->durable) {
            last = out;
            at = &out->next;
            continue;
        }
        *at = out->next;
        core->out_count--;
        core->io.send(core->io.arg, out->peer, out->address, out->bytes, out->len_bytes);
        free(out->bytes);
        free(out);
    }
    core->out_last = last;
}

/* ---- the rest of the table ----------------------------------------------------------------- */
static int io_init(struct raft_io *io, raft_id id, const char *address)
{
    return 0;
}

static void io_close(struct raft_io *io, raft_io_close_cb cb)
{
    struct raft_core *core = core_of(io);
    cancel_ops(&core->waiting);
    cancel_ops(&core->writing);
    raft_core_complete_sends(core);
    cb(io);
}

/* As in leave_term: a sole voter becomes leader as soon as it starts. */
static bool votes_alone(const struct raft_core *core)
{
    const struct raft_loaded *loaded = &core->loaded;
    struct raft_node_member members[RAFT_NODE_MEMBERS_MAX];
    size_t count = 0;
    if (core->point.index > 0 && raft_conf_decode(core->point.members, core->point.members_bytes,
                                                  members, &count) != GFS_OK) {
        return false;
    }
    for (size_t i = loaded->count; i-- > 0;) {
        const struct raft_entry *entry = &loaded->entries[i];
        if (entry->type == RAFT_CHANGE &&
            raft_conf_decode(entry->buf.base, entry->buf.len, members, &count) != GFS_OK) {
            return false;
        }
        if (entry->type == RAFT_CHANGE) {
            break;
        }
    }
    size_t voters = 0;
    bool votes = false;
    for (size_t i = 0; i < count; i++) {
        voters += members[i].voter;
        votes = votes || (members[i].voter && members[i].id == core->options.self_id);
    }
    return votes && voters == 1;
}

static struct raft_snapshot *load_point(struct raft_core *core)
{
    const struct raft_point *point = &core->point;
    struct raft_snapshot *snapshot = raft_core_no_snapshot();
    if (snapshot == NULL) {
        return NULL;
    }
    if (raft_conf_load(point->members, point->members_bytes, &snapshot->configuration) != GFS_OK) {
        raft_free(snapshot->bufs);
        raft_free(snapshot);
        return NULL;
    }
    snapshot->index = point->index;
    snapshot->term = point->term;
    snapshot->configuration_index = point->members_index;
    return snapshot;
}

static int io_load(struct raft_io *io, raft_term *term, raft_id *voted_for,
                   struct raft_snapshot **snapshot, raft_index *start_index,
                   struct raft_entry *entries[], size_t *n_entries)
{
    struct raft_core *core = core_of(io);
    struct raft_loaded *loaded = &core->loaded;
    if (votes_alone(core)) {
        loaded->term++;
        loaded->vote = 0;
        int rv = io_set_term(io, loaded->term);
        if (rv != 0) {
            return rv;
        }
    }
    *term = loaded->term;
    *voted_for = loaded->vote;
    *snapshot = NULL;
    if (core->point.index > 0 && (*snapshot = load_point(core)) == NULL) {
        return RAFT_NOMEM;
    }
    *start_index = loaded->first_index;
    *entries = loaded->entries;
    *n_entries = loaded->count;
    loaded->entries = NULL;
    loaded->count = 0;
    return 0;
}

static int io_start(struct raft_io *io, unsigned msecs, raft_io_tick_cb tick, raft_io_recv_cb recv)
{
    core_of(io)->tick = tick;
    core_of(io)->recv = recv;
    return 0;
}

static raft_time io_time(struct raft_io *io)
{
    return core_of(io)->now_ms;
}

static int io_random(struct raft_io *io, int min, int max)
{
    struct raft_core *core = core_of(io);
    return min + (int)core->io.random(core->io.arg, (uint32_t)(max - min));
}

/* Entries are handed out by raft_core_deliver, from the log itself. */
static int fsm_apply(struct raft_fsm *fsm, const struct raft_buffer *buf, void **result)
{
    *result = NULL;
    return 0;
}

static int fsm_snapshot(struct raft_fsm *fsm, struct raft_buffer *bufs[], unsigned *n_bufs)
{
    return raft_core_snapshot(fsm->data, bufs, n_bufs);
}

static int io_snapshot_put(struct raft_io *io, unsigned trailing, struct raft_io_snapshot_put *req,
                           const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb)
{
    return raft_core_snapshot_put(core_of(io), req, snapshot, cb);
}

static int io_snapshot_get(struct raft_io *io, struct raft_io_snapshot_get *req,
                           raft_io_snapshot_get_cb cb)
{
    return raft_core_snapshot_get(core_of(io), req, cb);
}

static int fsm_restore(struct raft_fsm *fsm, struct raft_buffer *buf)
{
    raft_free(buf->base);
    return 0;
}

void raft_core_io_init(struct raft_core *core)
{
    core->rio = (struct raft_io){
        .version = 1,
        .impl = core,
        .init = io_init,
        .close = io_close,
        .load = io_load,
        .start = io_start,
        .set_term = io_set_term,
        .set_vote = io_set_vote,
        .send = io_send,
        .append = io_append,
        .truncate = io_truncate,
        .snapshot_put = io_snapshot_put,
        .snapshot_get = io_snapshot_get,
        .time = io_time,
        .random = io_random,
    };
    core->fsm = (struct raft_fsm){
        .version = 1,
        .data = core,
        .apply = fsm_apply,
        .snapshot = fsm_snapshot,
        .restore = fsm_restore,
    };
}
