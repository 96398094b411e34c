/* What every file of raft_core needs: operations for the disk, entries in memory, peers, terms. */
#include <stdlib.h>

#include "raft_core_impl.h"

bool raft_core_disk_is_idle(const struct raft_core *core)
{
    return core->durable == core->queued;
}

struct raft_op *raft_core_op(struct raft_core *core, enum raft_op_kind kind)
{
    struct raft_op *op = calloc(1, sizeof(*op));
    if (op == NULL) {
        return NULL;
    }
    op->kind = kind;
    if (core->waiting.last != NULL) {
        core->waiting.last->next = op;
    } else {
        core->waiting.first = op;
    }
    core->waiting.last = op;
    core->waiting.count++;
    core->queued++;
    return op;
}

const struct raft_entry *raft_core_entry(const struct raft_core *core, uint64_t index)
{
    const struct raft_log *log = &core->raft.log;
    size_t count =
        log->front <= log->back ? log->back - log->front : log->size - log->front + log->back;
    if (index <= log->offset || index - log->offset > count) {
        return NULL;
    }
    return &log->entries[(log->front + (index - log->offset - 1)) % log->size];
}

struct raft_core_peer *raft_core_peer(struct raft_core *core, uint64_t id)
{
    for (size_t i = 0; i < core->peer_count; i++) {
        if (core->peers[i].id == id) {
            return &core->peers[i];
        }
    }
    if (core->peer_count == sizeof(core->peers) / sizeof(core->peers[0])) {
        return NULL;
    }
    struct raft_core_peer *peer = &core->peers[core->peer_count++];
    *peer = (struct raft_core_peer){.id = id, .heard_ms = UINT64_MAX};
    return peer;
}

/* Makes libraft enter the term, by a fake vote request with an empty log. */
void raft_core_enter_term(struct raft_core *core, uint64_t term)
{
    struct raft_message message = {
        .type = RAFT_IO_REQUEST_VOTE,
        .server_id = core->options.self_id,
        .server_address = core->address,
        .request_vote = {.term = term,
                         .candidate_id = core->options.self_id,
                         .disrupt_leader = true},
    };
    core->recv(&core->rio, &message);
}
