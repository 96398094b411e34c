#include "raft_core.h"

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

static int start(struct raft_core *core)
{
    struct raft *raft = &core->lib.raft;
    raft_set_election_timeout(raft, core->options.election_ms);
    raft_set_heartbeat_timeout(raft, core->options.heartbeat_ms);
    raft_set_pre_vote(raft, true);
    raft_set_max_catch_up_round_duration(raft, RAFT_CORE_CATCH_UP_MS);
    int rv = votes_alone(core) ? raft_core_queue_term(core, core->disk_term + 1, 0) : 0;
    return rv != 0 ? rv : raft_lib_start(core);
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
    core->now_ms = core->began_ms = core->append_heard_ms = now_ms;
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
    if (raft_lib_init(core) != 0) {
        raft_loaded_release(&core->loaded);
        raft_free(core->point.members);
        free(core);
        return GFS_ERR_NO_MEMORY;
    }
    int rv = start(core);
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
    raft_lib_close(core);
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
    enum gfs_err err = core->failed ? GFS_OK : raft_lib_check(core);
    if (err != GFS_OK) {
        core->failed = true;
        core->io.on_failed(core->io.arg, err,
                           err == GFS_ERR_STOPPING
                               ? "a membership change was rolled back; restart required"
                               : "the log conflicts with the group's, or out of memory");
    }
    return !core->failed;
}

/* ---- messages ------------------------------------------------------------------------------ */
/* Entries are not taken back while they are being written, and the election of a transfer needs
 * the whole log on disk. */
static bool must_wait(const struct raft_core *core, const struct raft_message *message)
{
    switch (message->type) {
    case RAFT_IO_TIMEOUT_NOW:
        return !raft_core_disk_is_idle(core);
    case RAFT_IO_APPEND_ENTRIES:
        return raft_core_takes_back(core, &message->append_entries) != 0 &&
               !raft_core_disk_is_idle(core);
    default:
        return raft_lib_must_wait(core, message);
    }
}

/* A restarted member has forgotten its leader, so it gives no vote while a lease may still run. */
static bool is_refused(const struct raft_core *core, const struct raft_message *message)
{
    if (message->type == RAFT_IO_REQUEST_VOTE) {
        return core->now_ms - core->began_ms < core->options.election_ms;
    }
    return message->type == RAFT_IO_APPEND_ENTRIES && raft_lib_state(core) == RAFT_LEADER &&
           message->append_entries.term == raft_lib_term(core);
}

static void hear(struct raft_core *core, const struct raft_core_in *in)
{
    struct raft_core_peer *peer = raft_core_peer(core, in->head.from);
    if (peer == NULL) {
        return;
    }
    peer->heard_ms = core->now_ms;
    if (in->message.type == RAFT_IO_APPEND_ENTRIES) {
        core->append_heard_ms = core->now_ms;
    }
    if (in->message.type == RAFT_IO_APPEND_ENTRIES_RESULT) {
        peer->fitness = in->head.fitness;
    }
    /* Members of older releases may return the stamp of an earlier leader. */
    if (in->message.type == RAFT_IO_APPEND_ENTRIES_RESULT && raft_lib_state(core) == RAFT_LEADER &&
        in->message.append_entries_result.term == raft_lib_term(core) &&
        in->head.stamp_ms > peer->acked_ms && in->head.stamp_ms <= core->now_ms) {
        peer->acked_ms = in->head.stamp_ms;
    }
}

/* libraft takes entries that were cut for new ones (rule E). They are committed, so the message may
 * as well begin behind them. */
static void skip_cut(const struct raft_core *core, struct raft_message *message)
{
    struct raft_point snapshot = raft_lib_snapshot(core);
    struct raft_append_entries *append = &message->append_entries;
    uint64_t known = snapshot.index;
    if (append->prev_log_index > raft_lib_offset(core) || append->prev_log_index >= known) {
        return;
    }
    uint64_t skipped = known - append->prev_log_index;
    append->prev_log_index = known;
    append->prev_log_term = snapshot.term;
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
    if (append->term >= raft_lib_term(core)) {
        skip_cut(core, message);
    }
    if (append->n_entries > 0 && core->not_given_bytes > RAFT_CORE_NOT_GIVEN_BYTES) {
        raft_wire_release(message); /* the state is to catch up first: as if they were lost */
        append->entries = NULL;
        append->n_entries = 0;
    }
    core->proof = (struct raft_core_proof){
        .is_set = true,
        .index = append->prev_log_index + append->n_entries,
        .term = append->term,
        .stamp_ms = in->head.stamp_ms,
    };
}

static void tell_behind(struct raft_core *core, const struct raft_wire_head *head, uint64_t term)
{
    if (raft_lib_state(core) == RAFT_FOLLOWER && raft_lib_term(core) == term) {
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
    if (message->type == RAFT_IO_REQUEST_VOTE && message->request_vote.pre_vote) {
        core->asked_term = message->request_vote.term;
    }
    if (message->type == RAFT_IO_TIMEOUT_NOW) {
        core->disrupt_term = message->timeout_now.term + 1;
    }
    message->server_address = in->head.from_address;
    raft_lib_receive(core, &in->head, message);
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
    const struct raft_configuration *conf = raft_lib_members(core);
    bool alone = raft_lib_state(core) == RAFT_FOLLOWER;
    bool votes = false;
    for (unsigned i = 0; i < conf->n; i++) {
        bool is_self = conf->servers[i].id == core->options.self_id;
        votes = votes || (is_self && conf->servers[i].role == RAFT_VOTER);
        alone = alone && (is_self || conf->servers[i].role != RAFT_VOTER);
    }
    if (alone && votes) {
        raft_lib_enter_term(core, raft_lib_term(core) + 1);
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
        raft_lib_poll(core);
        raft_core_lead(core);
        raft_core_members(core);
        raft_lib_poll(core);
        take_in(core);
        raft_lib_poll(core);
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
    bool may_stand = raft_lib_before_tick(core) && core->fitness != RAFT_NODE_UNFIT;
    if (raft_lib_state(core) != RAFT_FOLLOWER || may_stand) {
        leave_term(core);
        raft_core_watch_new(core);
        raft_lib_tick(core);
    }
    pump(core);
}

static void op_done(struct raft_core *core, struct raft_op *op)
{
    if (op->kind == RAFT_OP_APPEND) {
        core->durable_index = op->index + op->count - 1;
        core->proof = (struct raft_core_proof){
            .is_set = true,
            .from_disk = true,
            .index = core->durable_index,
            .term = op->append_term,
            .stamp_ms = op->stamp_ms,
        };
    }
    if (op->kind == RAFT_OP_COMPACT) {
        raft_free(core->point.members);
        core->point = op->point;
    }
    raft_lib_persisted(core, op);
    core->proof.is_set = false;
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
        free(op);
    }
    pump(core);
}

void raft_core_set_yields(struct raft_core *core, bool yields)
{
    core->yields = yields;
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
    const struct raft_configuration *conf = raft_lib_members(core);
    memset(ret_stat, 0, sizeof(*ret_stat));
    ret_stat->self_id = core->options.self_id;
    ret_stat->group_id = core->options.group_id;
    ret_stat->role = core->role;
    ret_stat->elected = raft_lib_state(core) == RAFT_LEADER;
    ret_stat->is_changing = core->change.step != RAFT_CORE_NO_CHANGE || raft_lib_is_changing(core);
    ret_stat->term = raft_lib_term(core);
    ret_stat->voted_for = core->disk_vote;
    ret_stat->leader = core->leader;
    ret_stat->last_index = core->tail;
    ret_stat->commit_index = raft_lib_committed(core);
    ret_stat->applied_index = core->applied;
    ret_stat->dropped = core->dropped;
    for (unsigned i = 0; i < conf->n && i < RAFT_NODE_MEMBERS_MAX; i++) {
        const struct raft_server *server = &conf->servers[i];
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
        if (raft_lib_state(core) == RAFT_LEADER) {
            stat->match_index = raft_lib_match(core, server->id);
        }
        if (server->id == core->options.self_id) {
            stat->heard_ms = 0;
            stat->match_index = core->durable_index;
        }
    }
}
