/*
 * Events and requests for libraft 0.15, with the rules that only this version needs:
 *
 * - A: no entry of an earlier term counts as committed before one of the leader's own term is on a
 *   majority: a new leader appends a no-op at once, and hears no answers of followers before that
 *   is on its own disk, so that libraft counts for this entry first.
 * - B: a follower acknowledges at most what the very message proved: previous index + its entries,
 *   and only to the leader of the term in which it came (raft_lib15_io.c).
 * - C: a follower commits at most that too.
 * - D: votes are asked and given by what is on disk: a request waits until the disk is idle.
 * - F: a follower does not become a candidate while entries are on their way to its disk: libraft
 *   would forget the changes of the group among them.
 */
#include "raft_lib.h"

#if RAFT_LIB == 15

#include <limits.h>

#include "raft_conf.h"
#include "raft_core_impl.h"

/* ---- life ---------------------------------------------------------------------------------- */
int raft_lib_start(struct raft_core *core)
{
    raft_set_snapshot_threshold(&core->lib.raft, UINT_MAX);
    core->lib.change.data = core;
    core->lib.transfer.data = core;
    return raft_start(&core->lib.raft);
}

static void closed(struct raft *raft)
{
}

void raft_lib_close(struct raft_core *core)
{
    raft_close(&core->lib.raft, closed);
}

/* ---- taking back --------------------------------------------------------------------------- */
/* libraft rolls a configuration back to the previous one, which it expects to find in the log. */
static void take_back_members(struct raft_core *core, uint64_t index)
{
    struct raft *raft = &core->lib.raft;
    struct raft_configuration before;
    if (raft->configuration_uncommitted_index == 0 ||
        raft->configuration_uncommitted_index < index ||
        raft_core_entry(core, raft->configuration_index) != NULL) {
        return;
    }
    if (raft_conf_load(core->point.members, core->point.members_bytes, &before) != GFS_OK) {
        core->lib.members_gone = true; /* read again at the next start */
        return;
    }
    raft_configuration_close(&raft->configuration);
    raft->configuration = before;
    raft->configuration_uncommitted_index = 0;
}

/* libraft rolls back only the last configuration change that it received: not the one it started
 * with, nor to one whose index it has forgotten. */
bool raft_lib_has_members_of_log(const struct raft_core *core)
{
    const struct raft_configuration *has = &core->lib.raft.configuration;
    struct raft_configuration said;
    uint64_t index = core->tail;
    const struct raft_entry *entry = raft_core_entry(core, index);
    while (entry != NULL && entry->type != RAFT_CHANGE) {
        entry = raft_core_entry(core, --index);
    }
    const void *data = entry != NULL ? entry->buf.base : core->point.members;
    size_t size_bytes = entry != NULL ? entry->buf.len : core->point.members_bytes;
    if (size_bytes == 0) {
        return has->n == 0;
    }
    if (raft_conf_load(data, size_bytes, &said) != GFS_OK) {
        return false;
    }
    bool same = has->n == said.n;
    for (unsigned i = 0; same && i < has->n; i++) {
        same = has->servers[i].id == said.servers[i].id &&
               has->servers[i].role == said.servers[i].role;
    }
    raft_configuration_close(&said);
    return same;
}

enum gfs_err raft_lib_check(struct raft_core *core)
{
    if (core->lib.raft.state == RAFT_UNAVAILABLE) {
        return GFS_ERR_CORRUPT;
    }
    if (!raft_core_disk_is_idle(core)) {
        return GFS_OK;
    }
    if (core->lib.members_doubted) {
        core->lib.members_doubted = false;
        core->lib.members_gone = core->lib.members_gone || !raft_lib_has_members_of_log(core);
    }
    return core->lib.members_gone ? GFS_ERR_STOPPING : GFS_OK;
}

/* ---- messages ------------------------------------------------------------------------------ */
bool raft_lib_must_wait(const struct raft_core *core, const struct raft_message *message)
{
    if (message->type == RAFT_IO_REQUEST_VOTE) {
        return !raft_core_disk_is_idle(core); /* rule D */
    }
    return message->type == RAFT_IO_APPEND_ENTRIES_RESULT && core->lib.raft.state == RAFT_LEADER &&
           (core->lead_term == 0 || core->durable_index < core->barrier_index); /* rule A */
}

void raft_lib_enter_term(struct raft_core *core, uint64_t term)
{
    struct raft_message message = raft_core_term_message(core, term);
    core->lib.recv(&core->lib.rio, &message);
}

/* libraft refuses a vote where it does not find itself among the voters; but the candidate knows
 * better who has a vote, and counts no other. */
static void take_vote_request(struct raft_core *core, struct raft_message *message)
{
    struct raft_server self = {.id = core->options.self_id,
                               .address = core->address,
                               .role = RAFT_VOTER};
    struct raft_configuration kept = core->lib.raft.configuration;
    if (kept.n > 0) {
        core->lib.raft.configuration = (struct raft_configuration){.servers = &self, .n = 1};
    }
    core->lib.recv(&core->lib.rio, message);
    core->lib.raft.configuration = kept;
}

static void prepare_append(struct raft_core *core, struct raft_append_entries *append)
{
    uint64_t proved = append->prev_log_index + append->n_entries;
    if (append->leader_commit > proved) {
        append->leader_commit = proved; /* rule C */
    }
    uint64_t back = raft_core_takes_back(core, append);
    if (back != 0 && append->term >= core->lib.raft.current_term &&
        raft_core_term_at(core, append->prev_log_index) == append->prev_log_term) {
        take_back_members(core, back);
    }
}

/* A member that has fetched the state now matches our log: resume sending entries. */
static void see_answer(struct raft_core *core, const struct raft_wire_head *head,
                       const struct raft_append_entries_result *result)
{
    struct raft_progress *progress = raft_lib_progress(core, head->from);
    if (progress == NULL || progress->state != RAFT_LIB_PROGRESS_SNAPSHOT || head->last_term == 0 ||
        raft_core_term_at(core, result->last_log_index) != head->last_term) {
        return;
    }
    progress->state = RAFT_LIB_PROGRESS_PROBE;
    progress->snapshot_index = 0;
    progress->next_index = result->last_log_index + 1;
}

void raft_lib_receive(struct raft_core *core, const struct raft_wire_head *head,
                      struct raft_message *message)
{
    if (message->type == RAFT_IO_APPEND_ENTRIES) {
        prepare_append(core, &message->append_entries);
    }
    if (message->type == RAFT_IO_APPEND_ENTRIES_RESULT) {
        see_answer(core, head, &message->append_entries_result);
    }
    if (message->type == RAFT_IO_REQUEST_VOTE_RESULT &&
        !message->request_vote_result.vote_granted &&
        message->request_vote_result.term > core->lib.raft.current_term + 1) {
        /* A pre-vote candidate does not learn from a no that others are in a much later term, and
         * would ask for ever. */
        raft_lib_enter_term(core, message->request_vote_result.term);
    } else if (message->type == RAFT_IO_REQUEST_VOTE) {
        take_vote_request(core, message);
    } else {
        core->lib.recv(&core->lib.rio, message); /* takes the entries */
    }
}

/* ---- time and disk ------------------------------------------------------------------------- */
/* libraft forgets a silent leader only when it becomes a candidate. A non-voter never does, so it
 * would refuse its vote for ever, even to a candidate that already counts it as a voter and needs
 * it. */
static void forget_leader(struct raft_core *core)
{
    struct raft *raft = &core->lib.raft;
    if (raft->state != RAFT_FOLLOWER || raft->follower_state.current_leader.id == 0) {
        return;
    }
    const struct raft_core_peer *peer =
        raft_core_peer(core, raft->follower_state.current_leader.id);
    if (peer != NULL && peer->heard_ms != UINT64_MAX &&
        core->now_ms - peer->heard_ms >= 2 * core->options.election_ms) {
        raft->follower_state.current_leader.id = 0;
    }
}

bool raft_lib_before_tick(struct raft_core *core)
{
    forget_leader(core);
    return raft_core_disk_is_idle(core); /* rule F */
}

void raft_lib_tick(struct raft_core *core)
{
    core->lib.tick(&core->lib.rio);
}

void raft_lib_persisted(struct raft_core *core, const struct raft_op *op)
{
    if (op->kind == RAFT_OP_APPEND) {
        op->append->cb(op->append, 0);
    }
    if (op->kind == RAFT_OP_COMPACT) {
        op->put->cb(op->put, 0);
    }
    raft_lib_poll(core);
}

/* ---- requests of a leader ------------------------------------------------------------------ */
static void barrier_done(struct raft_barrier *req, int status)
{
}

int raft_lib_barrier(struct raft_core *core)
{
    return raft_barrier(&core->lib.raft, &core->lib.barrier, barrier_done);
}

static void batch_done(struct raft_apply *req, int status, void *result)
{
}

int raft_lib_submit(struct raft_core *core, const struct raft_buffer *bufs, unsigned count)
{
    return raft_apply(&core->lib.raft, &core->lib.batch, bufs, count, batch_done);
}

static void changed(struct raft_change *req, int status)
{
    raft_core_changed(req->data, status);
}

int raft_lib_add(struct raft_core *core, uint64_t id, const char *address)
{
    return raft_add(&core->lib.raft, &core->lib.change, id, address, changed);
}

int raft_lib_promote(struct raft_core *core, uint64_t id)
{
    return raft_assign(&core->lib.raft, &core->lib.change, id, RAFT_VOTER, changed);
}

int raft_lib_remove(struct raft_core *core, uint64_t id)
{
    return raft_remove(&core->lib.raft, &core->lib.change, id, changed);
}

static void transferred(struct raft_transfer *req)
{
    raft_core_transferred(req->data);
}

int raft_lib_transfer(struct raft_core *core, uint64_t id)
{
    return raft_transfer(&core->lib.raft, &core->lib.transfer, id, transferred);
}

#endif
