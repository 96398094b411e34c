#include "raft_core.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "raft_conf.h"
#include "raft_core_impl.h"

static void pump(struct raft_core *core);

/* ---- life ---------------------------------------------------------------------------------- */
void raft_loaded_release(struct raft_loaded *loaded)
{
    for (size_t i = 0; i < loaded->count; i++) {
        raft_free(loaded->entries[i].buf.base);
    }
    raft_free(loaded->entries);
    raft_free(loaded->point.members);
    memset(loaded, 0, sizeof(*loaded));
}

/* libraft believes what it loads. */
static enum gfs_err check_loaded(const struct raft_loaded *loaded, uint64_t applied)
{
    struct raft_node_member members[RAFT_NODE_MEMBERS_MAX];
    size_t count;
    for (size_t i = 0; i < loaded->count; i++) {
        const struct raft_entry *entry = &loaded->entries[i];
        if (entry->type == RAFT_CHANGE &&
            raft_conf_decode(entry->buf.base, entry->buf.len, members, &count) != GFS_OK) {
            return GFS_ERR_CORRUPT;
        }
    }
    if (loaded->point.index == 0 && loaded->count > 0 &&
        (loaded->first_index != 1 || loaded->entries[0].type != RAFT_CHANGE)) {
        return GFS_ERR_CORRUPT;
    }
    if (loaded->point.index != 0 &&
        raft_conf_decode(loaded->point.members, loaded->point.members_bytes, members, &count) !=
            GFS_OK) {
        return GFS_ERR_CORRUPT;
    }
    /* A state that ends before the log begins, or behind its end, is of another log. */
    return applied + 1 < loaded->first_index || applied > loaded->first_index + loaded->count - 1
               ? GFS_ERR_CORRUPT
               : GFS_OK;
}

static void closed(struct raft *raft)
{
}

enum gfs_err raft_core_new(const struct raft_core_options *options, struct raft_loaded *take_loaded,
                           const struct raft_core_io *io, uint64_t now_ms,
                           struct raft_core **ret_core)
{
    struct raft_core *core = calloc(1, sizeof(*core));
    enum gfs_err err =
        core == NULL ? GFS_ERR_NO_MEMORY : check_loaded(take_loaded, options->applied);
    if (err != GFS_OK) {
        raft_loaded_release(take_loaded);
        free(core);
        return err;
    }
    core->io = *io;
    core->pump = pump;
    core->options = *options;
    strncpy(core->address, options->address, sizeof(core->address) - 1);
    core->loaded = *take_loaded;
    memset(take_loaded, 0, sizeof(*take_loaded));
    core->now_ms = core->began_ms = now_ms;
    core->disk_term = core->loaded.term;
    core->disk_vote = core->loaded.vote;
    core->tail = core->durable_index = core->loaded.first_index + core->loaded.count - 1;
    core->given = core->applied = options->applied;
    core->options.keep = options->keep != 0 ? options->keep : RAFT_CORE_KEEP;
    core->point = core->loaded.point;
    core->loaded.point = (struct raft_point){0};
    core->saved = core->point.index;
    core->fitness = RAFT_NODE_COLD;
    for (size_t i = 0; i < core->loaded.count; i++) {
        if (core->loaded.first_index + i > core->applied) {
            core->not_given_bytes += core->loaded.entries[i].buf.len;
        }
    }
    core->role = RAFT_NODE_NEW;
    raft_core_io_init(core);
    int rv = raft_init(&core->raft, &core->rio, &core->fsm, options->self_id, core->address);
    if (rv != 0) {
        raft_loaded_release(&core->loaded);
        free(core);
        return GFS_ERR_NO_MEMORY;
    }
    core->rio.data = &core->raft;
    raft_set_election_timeout(&core->raft, options->election_ms);
    raft_set_heartbeat_timeout(&core->raft, options->heartbeat_ms);
    raft_set_snapshot_threshold(&core->raft, UINT_MAX);
    raft_set_pre_vote(&core->raft, true);
    raft_set_max_catch_up_round_duration(&core->raft, RAFT_CORE_CATCH_UP_MS);
    rv = raft_start(&core->raft);
    if (rv != 0) {
        raft_core_free(core);
        return rv == RAFT_NOMEM ? GFS_ERR_NO_MEMORY : GFS_ERR_CORRUPT;
    }
    *ret_core = core;
    return GFS_OK;
}

static void in_free(struct raft_core_in *in)
{
    raft_wire_release(&in->message);
    free(in);
}

void raft_core_free(struct raft_core *core)
{
    if (core == NULL) {
        return;
    }
    raft_core_end_proposals(core);
    raft_core_end_change(core, GFS_ERR_CANCELLED);
    raft_close(&core->raft, closed);
    while (core->in_first != NULL) {
        struct raft_core_in *in = core->in_first;
        core->in_first = in->next;
        in_free(in);
    }
    while (core->out_first != NULL) {
        struct raft_core_out *out = core->out_first;
        core->out_first = out->next;
        free(out->bytes);
        free(out);
    }
    raft_loaded_release(&core->loaded);
    raft_free(core->point.members);
    free(core);
}

static bool check_alive(struct raft_core *core)
{
    if (!core->failed && core->raft.state == RAFT_UNAVAILABLE) {
        core->failed = true;
        core->io.on_failed(core->io.arg, GFS_ERR_CORRUPT,
                           "the log conflicts with the group's, or out of memory");
    }
    if (core->members_doubted && raft_core_disk_is_idle(core)) {
        core->members_doubted = false;
        core->members_gone = core->members_gone || !raft_core_has_members_of_log(core);
    }
    if (!core->failed && core->members_gone && raft_core_disk_is_idle(core)) {
        core->failed = true;
        core->io.on_failed(core->io.arg, GFS_ERR_STOPPING,
                           "a membership change was rolled back; restart required");
    }
    return !core->failed;
}

/* ---- messages ------------------------------------------------------------------------------ */
/* The first entry that libraft would take back for this; 0: none. */
static uint64_t takes_back(const struct raft_core *core, const struct raft_append_entries *append)
{
    for (unsigned i = 0; i < append->n_entries; i++) {
        const struct raft_entry *have = raft_core_entry(core, append->prev_log_index + 1 + i);
        if (have != NULL && have->term != append->entries[i].term) {
            return append->prev_log_index + 1 + i;
        }
    }
    return 0;
}

/* Rule D, and rule A's half: answers are not heard before our no-op is on disk. */
static bool must_wait(const struct raft_core *core, const struct raft_message *message)
{
    switch (message->type) {
    case RAFT_IO_REQUEST_VOTE:
    case RAFT_IO_TIMEOUT_NOW:
        return !raft_core_disk_is_idle(core);
    case RAFT_IO_APPEND_ENTRIES:
        return takes_back(core, &message->append_entries) != 0 && !raft_core_disk_is_idle(core);
    case RAFT_IO_APPEND_ENTRIES_RESULT:
        return core->raft.state == RAFT_LEADER &&
               (core->lead_term == 0 || core->durable_index < core->barrier_index);
    default:
        return false;
    }
}

/* A restarted member has forgotten its leader, so it gives no vote while a lease may still run. */
static bool is_refused(const struct raft_core *core, const struct raft_message *message)
{
    if (message->type == RAFT_IO_REQUEST_VOTE) {
        return core->now_ms - core->began_ms < core->options.election_ms;
    }
    return message->type == RAFT_IO_APPEND_ENTRIES && core->raft.state == RAFT_LEADER &&
           message->append_entries.term == core->raft.current_term;
}

static void hear(struct raft_core *core, const struct raft_core_in *in)
{
    struct raft_core_peer *peer = raft_core_peer(core, in->head.from);
    if (peer == NULL) {
        return;
    }
    peer->heard_ms = core->now_ms;
    if (in->message.type == RAFT_IO_APPEND_ENTRIES_RESULT) {
        peer->fitness = in->head.fitness;
    }
    /* Members of older releases may return the stamp of an earlier leader. */
    if (in->message.type == RAFT_IO_APPEND_ENTRIES_RESULT && core->raft.state == RAFT_LEADER &&
        in->message.append_entries_result.term == core->raft.current_term &&
        in->head.stamp_ms > peer->acked_ms && in->head.stamp_ms <= core->now_ms) {
        peer->acked_ms = in->head.stamp_ms;
    }
}

/* libraft refuses a vote where it does not find itself among the voters; but the candidate knows
 * better who has a vote, and counts no other. */
static void take_vote_request(struct raft_core *core, struct raft_message *message)
{
    struct raft_server self = {.id = core->options.self_id,
                               .address = core->address,
                               .role = RAFT_VOTER};
    struct raft_configuration kept = core->raft.configuration;
    if (kept.n > 0) {
        core->raft.configuration = (struct raft_configuration){.servers = &self, .n = 1};
    }
    core->recv(&core->rio, message);
    core->raft.configuration = kept;
}

/* libraft takes entries that were cut for new ones (rule E). They are committed, so the message may
 * as well begin behind them. */
static void skip_cut(const struct raft_core *core, struct raft_message *message)
{
    const struct raft_log *log = &core->raft.log;
    struct raft_append_entries *append = &message->append_entries;
    uint64_t known = log->snapshot.last_index;
    if (append->prev_log_index > log->offset || append->prev_log_index >= known) {
        return;
    }
    uint64_t skipped = known - append->prev_log_index;
    append->prev_log_index = known;
    append->prev_log_term = log->snapshot.last_term;
    if (skipped >= append->n_entries) {
        raft_wire_release(message);
        append->entries = NULL;
        append->n_entries = 0;
        return;
    }
    append->n_entries -= (unsigned)skipped;
    memmove(append->entries, append->entries + skipped,
            append->n_entries * sizeof(*append->entries));
}

static void prepare_append(struct raft_core *core, const struct raft_core_in *in,
                           struct raft_message *message)
{
    struct raft_append_entries *append = &message->append_entries;
    if (append->term >= core->raft.current_term) {
        skip_cut(core, message);
    }
    if (append->n_entries > 0 && core->not_given_bytes > RAFT_CORE_NOT_GIVEN_BYTES) {
        raft_wire_release(message); /* the state is to catch up first: as if they were lost */
        append->entries = NULL;
        append->n_entries = 0;
    }
    uint64_t proved = append->prev_log_index + append->n_entries;
    if (append->leader_commit > proved) {
        append->leader_commit = proved; /* rule C */
    }
    core->proof = (struct raft_core_proof){
        .is_set = true,
        .index = proved,
        .term = append->term,
        .stamp_ms = in->head.stamp_ms,
    };
    uint64_t back = takes_back(core, append);
    if (back != 0 && append->term >= core->raft.current_term &&
        raft_core_term_at(core, append->prev_log_index) == append->prev_log_term) {
        raft_core_take_back_members(core, back);
    }
}

static void tell_behind(struct raft_core *core, const struct raft_wire_head *head, uint64_t term)
{
    if (core->raft.state == RAFT_FOLLOWER && core->raft.current_term == term) {
        struct raft_node_leader leader = {.id = head->from};
        memcpy(leader.address, head->from_address, sizeof(leader.address));
        core->io.on_behind(core->io.arg, &leader);
    }
}

static void process(struct raft_core *core, struct raft_core_in *in)
{
    struct raft_message *message = &in->message;
    hear(core, in);
    if (is_refused(core, message)) {
        raft_wire_release(message);
        return;
    }
    uint64_t append_term = 0;
    if (message->type == RAFT_IO_APPEND_ENTRIES) {
        append_term = message->append_entries.term;
        prepare_append(core, in, message);
    }
    if (message->type == RAFT_IO_APPEND_ENTRIES_RESULT) {
        raft_core_see_answer(core, &in->head, &message->append_entries_result);
    }
    if (message->type == RAFT_IO_REQUEST_VOTE && message->request_vote.pre_vote) {
        core->asked_term = message->request_vote.term;
    }
    if (message->type == RAFT_IO_TIMEOUT_NOW) {
        core->disrupt_term = message->timeout_now.term + 1;
    }
    message->server_address = in->head.from_address;
    if (message->type == RAFT_IO_REQUEST_VOTE_RESULT &&
        !message->request_vote_result.vote_granted &&
        message->request_vote_result.term > core->raft.current_term + 1) {
        /* A pre-vote candidate does not learn from a no that others are in a much later term, and
         * would ask for ever. */
        raft_core_enter_term(core, message->request_vote_result.term);
    } else if (message->type == RAFT_IO_REQUEST_VOTE) {
        take_vote_request(core, message);
    } else {
        core->recv(&core->rio, message); /* takes the entries */
    }
    core->proof.is_set = false;
    core->asked_term = 0;
    if (append_term != 0 && in->head.behind) {
        tell_behind(core, &in->head, append_term);
    }
}

static void take_in(struct raft_core *core)
{
    struct raft_core_in *in = core->in_first;
    if (in == NULL || must_wait(core, &in->message)) {
        return;
    }
    core->in_first = in->next;
    if (core->in_first == NULL) {
        core->in_last = NULL;
    }
    core->in_count--;
    core->in_bytes -= in->len_bytes;
    process(core, in);
    free(in);
    core->again = true;
}

void raft_core_receive(struct raft_core *core, uint64_t now_ms, const void *bytes, size_t len_bytes)
{
    core->now_ms = now_ms;
    struct raft_core_in *in = NULL;
    if (!core->failed && core->in_count < RAFT_CORE_IN_MAX &&
        core->in_bytes + len_bytes <= RAFT_CORE_IN_BYTES) {
        in = calloc(1, sizeof(*in));
    }
    if (in == NULL || raft_wire_decode(bytes, len_bytes, &in->head, &in->message) != GFS_OK) {
        free(in);
        core->dropped++;
        return;
    }
    if (in->head.group != core->options.group_id || in->head.to != core->options.self_id ||
        in->head.from == core->options.self_id ||
        (core->fitness == RAFT_NODE_UNFIT && in->message.type == RAFT_IO_TIMEOUT_NOW)) {
        in_free(in);
        core->dropped++;
        return;
    }
    in->len_bytes = len_bytes;
    if (core->in_last != NULL) {
        core->in_last->next = in;
    } else {
        core->in_first = in;
    }
    core->in_last = in;
    core->in_count++;
    core->in_bytes += len_bytes;
    pump(core);
}

/* A sole voter makes itself leader in the current term. Start a new one: another member may have
 * led in this term, or this one with entries that its disk has since lost. */
static void leave_term(struct raft_core *core)
{
    const struct raft_configuration *conf = &core->raft.configuration;
    bool alone = core->raft.state == RAFT_FOLLOWER;
    bool votes = false;
    for (unsigned i = 0; i < conf->n; i++) {
        bool is_self = conf->servers[i].id == core->options.self_id;
        votes = votes || (is_self && conf->servers[i].role == RAFT_VOTER);
        alone = alone && (is_self || conf->servers[i].role != RAFT_VOTER);
    }
    if (alone && votes) {
        raft_core_enter_term(core, core->raft.current_term + 1);
    }
}

/* libraft forgets a silent leader only when it becomes a candidate. A non-voter never does, so it
 * would refuse its vote for ever, even to a candidate that already counts it as a voter and needs
 * it. */
static void forget_leader(struct raft_core *core)
{
    struct raft *raft = &core->raft;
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

/* ---- events -------------------------------------------------------------------------------- */
/* Effects may cause further events: handle them in this loop, not recursively. */
static void pump(struct raft_core *core)
{
    core->again = true;
    if (core->pumping) {
        return;
    }
    core->pumping = true;
    while (core->again && check_alive(core)) {
        core->again = false;
        raft_core_complete_sends(core);
        raft_core_lead(core);
        raft_core_members(core);
        raft_core_complete_sends(core);
        take_in(core);
        raft_core_complete_sends(core);
        raft_core_hand_over(core);
        raft_core_flush(core);
        if (check_alive(core)) {
            raft_core_deliver(core);
            raft_core_tell_role(core);
        }
    }
    core->pumping = false;
}

void raft_core_tick(struct raft_core *core, uint64_t now_ms)
{
    core->now_ms = now_ms;
    if (core->failed) {
        return;
    }
    forget_leader(core);
    /* Rule F: no candidate with entries on their way to the disk. */
    if (core->raft.state != RAFT_FOLLOWER ||
        (raft_core_disk_is_idle(core) && core->fitness != RAFT_NODE_UNFIT)) {
        leave_term(core);
        raft_core_watch_new(core);
        core->tick(&core->rio);
    }
    pump(core);
}

void raft_core_set_fitness(struct raft_core *core, enum raft_node_fitness fitness)
{
    if (core->fitness != RAFT_NODE_UNFIT) {
        core->fitness = fitness;
    }
}

/* ---- what is known ------------------------------------------------------------------------- */
void raft_core_stat(const struct raft_core *core, struct raft_node_stat *ret_stat)
{
    const struct raft *raft = &core->raft;
    memset(ret_stat, 0, sizeof(*ret_stat));
    ret_stat->self_id = core->options.self_id;
    ret_stat->group_id = core->options.group_id;
    ret_stat->role = core->role;
    ret_stat->elected = raft->state == RAFT_LEADER;
    ret_stat->is_changing =
        core->change.step != RAFT_CORE_NO_CHANGE || raft->configuration_uncommitted_index != 0;
    ret_stat->term = raft->current_term;
    ret_stat->voted_for = raft->voted_for;
    ret_stat->leader = core->leader;
    ret_stat->last_index = core->tail;
    ret_stat->commit_index = raft->last_applied;
    ret_stat->applied_index = core->applied;
    ret_stat->dropped = core->dropped;
    for (unsigned i = 0; i < raft->configuration.n && i < RAFT_NODE_MEMBERS_MAX; i++) {
        const struct raft_server *server = &raft->configuration.servers[i];
        struct raft_node_peer_stat *stat = &ret_stat->peers[ret_stat->peer_count++];
        stat->member.id = server->id;
        stat->member.voter = server->role == RAFT_VOTER;
        strncpy(stat->member.address, server->address, sizeof(stat->member.address) - 1);
        stat->heard_ms = UINT64_MAX;
        for (size_t j = 0; j < core->peer_count; j++) {
            if (core->peers[j].id == server->id && core->peers[j].heard_ms != UINT64_MAX) {
                stat->heard_ms = core->now_ms - core->peers[j].heard_ms;
            }
        }
        if (raft->state == RAFT_LEADER) {
            stat->match_index = raft->leader_state.progress[i].match_index;
        }
        if (server->id == core->options.self_id) {
            stat->heard_ms = 0;
            stat->match_index = core->durable_index;
        }
    }
}
