/* The queues for the disk and the network. No message leaves before the state that it reports is
 * durable. */
#include <stdlib.h>
#include <string.h>

#include "raft_core_impl.h"

#define YIELD_TIMEOUTS 8ULL

/* ---- disk ---------------------------------------------------------------------------------- */
int raft_core_queue_term(struct raft_core *core, uint64_t term, uint64_t vote)
{
    core->disk_term = term;
    core->disk_vote = vote;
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

struct raft_op *raft_core_queue_append(struct raft_core *core, const struct raft_entry *entries,
                                       unsigned count)
{
    struct raft_op *op = raft_core_op(core, RAFT_OP_APPEND);
    if (op == NULL) {
        return NULL;
    }
    op->index = core->tail + 1;
    op->entries = entries;
    op->count = count;
    op->append_term = raft_lib_term(core);
    op->stamp_ms = core->proof.is_set ? core->proof.stamp_ms : 0;
    core->tail += count;
    for (unsigned i = 0; i < count; i++) {
        core->not_given_bytes += entries[i].buf.len;
    }
    return op;
}

int raft_core_queue_truncate(struct raft_core *core, uint64_t index)
{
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
    if (core->durable_index > core->tail) {
        core->durable_index = core->tail;
    }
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

/* ---- network ------------------------------------------------------------------------------- */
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
    if (result->pre_vote == RAFT_LIB_TRUE && result->vote_granted && core->asked_term > 0 &&
        result->term < core->asked_term - 1) {
        result->term = core->asked_term - 1;
    }
    if (!result->vote_granted && raft_lib_term(core) > core->asked_term) {
        result->term = raft_lib_term(core); /* else it is the one that was asked for */
    }
}

/* To Raft this is a lost message, which is always safe. */
static bool is_withheld(const struct raft_core *core, const struct raft_message *message)
{
    return core->yields && message->type == RAFT_IO_REQUEST_VOTE &&
           message->request_vote.pre_vote &&
           core->now_ms - core->append_heard_ms < YIELD_TIMEOUTS * core->options.election_ms;
}

static void queue_out(struct raft_core *core, const struct raft_message *message)
{
    if (is_withheld(core, message)) {
        return;
    }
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
        head.fitness =
            core->yields && core->fitness == RAFT_NODE_FIT ? RAFT_NODE_COLD : core->fitness;
    }
    head.behind =
        message->type == RAFT_IO_APPEND_ENTRIES && raft_lib_is_behind(core, message->server_id);
    memcpy(head.from_address, core->address, sizeof(core->address));
    strncpy(out->address, message->server_address, sizeof(out->address) - 1);
    out->peer = message->server_id;
    /* Operations become durable in order, so a vote also waits for the entries before it. */
    out->after = core->term_op;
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

void raft_core_send(struct raft_core *core, const struct raft_message *message)
{
    if (message->server_id == 0 || message->server_id == core->options.self_id ||
        message->server_address == NULL || message->type == RAFT_IO_INSTALL_SNAPSHOT) {
        return;
    }
    struct raft_message limited = *message;
    if (message->type == RAFT_IO_APPEND_ENTRIES) {
        limit_append(core, message->server_id, &limited.append_entries);
    } else if (message->type == RAFT_IO_REQUEST_VOTE_RESULT) {
        limit_vote(core, &limited.request_vote_result);
    } else if (message->type == RAFT_IO_REQUEST_VOTE &&
               limited.request_vote.term != core->disrupt_term) {
        /* libraft would go on to unseat leaders in later terms, whose leases run. */
        limited.request_vote.disrupt_leader = false;
    }
    queue_out(core, &limited);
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
