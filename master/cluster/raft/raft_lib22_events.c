/* Messages and time for libraft 0.22, with corrections for the defects that decision 60 lists. */
#include "raft_lib.h"

#if RAFT_LIB == 22

#include "raft_core_impl.h"

/* The version of a vote's result from which libraft reads its pre_vote field. */
#define VOTE_RESULT_VERSION 2

static int deliver(struct raft_core *core, struct raft_message *message)
{
    struct raft_event event = {.type = RAFT_RECEIVE, .receive.message = message};
    return raft_lib_step(core, &event);
}

void raft_lib_enter_term(struct raft_core *core, uint64_t term)
{
    struct raft_message message = raft_core_term_message(core, term);
    deliver(core, &message);
}

/* ---- a follower's appends ------------------------------------------------------------------ */
static void advance(struct raft_append_entries *append, unsigned count)
{
    append->prev_log_index += count;
    append->prev_log_term = append->entries[count - 1].term;
    append->entries += count;
    append->n_entries -= count;
}

/*
 * libraft gets only entries that are new and that it will accept. It frees a message's data in
 * every other case, and we copy from it.
 *
 * Each configuration begins a step of its own, because libraft files it under the index of the
 * step's first entry. It also remembers only one uncommitted configuration. A leader appends the
 * next one only after the previous is committed, so we confirm that first.
 */
static void receive_append(struct raft_core *core, struct raft_message *message)
{
    struct raft_append_entries rest = message->append_entries;
    bool is_current = rest.term >= raft_lib_term(core);
    if (is_current) {
        core->lib.leader_heard_ms = core->now_ms;
    }
    if (!is_current || raft_core_term_at(core, rest.prev_log_index) != rest.prev_log_term) {
        rest.n_entries = 0;
    }
    while (rest.n_entries > 0 &&
           raft_core_term_at(core, rest.prev_log_index + 1) == rest.entries[0].term) {
        advance(&rest, 1);
    }
    do {
        unsigned count = rest.n_entries > 0;
        while (count < rest.n_entries && rest.entries[count].type != RAFT_CHANGE) {
            count++;
        }
        if (count > 0 && rest.entries[0].type == RAFT_CHANGE &&
            core->lib.members_index <= rest.prev_log_index) {
            raft_lib_confirm_members(core);
        }
        struct raft_message part = *message;
        part.append_entries = rest;
        part.append_entries.n_entries = count;
        if (deliver(core, &part) != 0 && count > 0) {
            raft_free(message->append_entries.entries);
            return; /* libraft may have freed the data, and the member stops */
        }
        if (count > 0) {
            advance(&rest, count);
        }
    } while (rest.n_entries > 0);
    raft_wire_release(message);
}

/* ---- a leader's answers -------------------------------------------------------------------- */
/* libraft asserts that a member never rejects an index that it has acknowledged. A late rejection
 * does, and so does a member whose disk has lost entries. Both get the entries again from here. */
static void resend(struct raft_core *core, const struct raft_message *answer)
{
    const struct raft_append_entries_result *result = &answer->append_entries_result;
    uint64_t prev =
        result->last_log_index < result->rejected ? result->last_log_index : result->rejected - 1;
    uint64_t prev_term = raft_core_term_at(core, prev);
    if (prev_term == 0 && (prev > 0 || core->lib.offset > 0)) {
        raft_lib_set_behind(core, answer->server_id, true);
        return;
    }
    struct raft_message message = {
        .type = RAFT_APPEND_ENTRIES,
        .server_id = answer->server_id,
        .server_address = answer->server_address,
        .append_entries = {.term = raft_lib_term(core),
                           .prev_log_index = prev,
                           .prev_log_term = prev_term,
                           .leader_commit = core->lib.committed,
                           .entries = (struct raft_entry *)raft_core_entry(core, prev + 1),
                           .n_entries = (unsigned)(core->tail - prev)},
    };
    raft_core_send(core, &message);
}

static void receive_answer(struct raft_core *core, const struct raft_wire_head *head,
                           struct raft_message *message)
{
    struct raft_append_entries_result *result = &message->append_entries_result;
    if (raft_lib_state(core) != RAFT_LEADER || result->term != raft_lib_term(core) ||
        raft_core_server(core, head->from) == NULL) {
        deliver(core, message);
        return;
    }
    bool matches =
        head->last_term != 0 && raft_core_term_at(core, result->last_log_index) == head->last_term;
    if (matches && result->rejected > 0 && result->last_log_index <= core->lib.committed &&
        raft_lib_is_behind(core, head->from)) {
        /* It has fetched a state that is older than libraft's snapshot, and the entries after it
         * are still here. Committed entries may be counted although they are not on its disk. */
        struct raft_message accepted = *message;
        accepted.append_entries_result.rejected = 0;
        deliver(core, &accepted);
    }
    if (matches) {
        raft_lib_set_behind(core, head->from, false);
    }
    uint64_t match = raft_lib_match(core, head->from);
    if (result->rejected > 0 && result->rejected <= match) {
        resend(core, message);
        result->rejected = 0; /* to libraft, only a sign of life */
        result->last_log_index = 0;
    } else if (result->rejected > 0 && result->last_log_index < match) {
        result->last_log_index = match;
    }
    deliver(core, message);
}

/* ---- votes --------------------------------------------------------------------------------- */
static bool has_leader(struct raft_core *core)
{
    raft_id id = 0;
    const char *address = NULL;
    raft_lib_leader(core, &id, &address);
    return id != 0;
}

/* libraft refuses a vote where it does not find itself among the voters; but the candidate knows
 * better who has a vote, and counts no other. So this applies the rules of a vote itself. */
static void vote_as_non_voter(struct raft_core *core, const struct raft_message *message)
{
    const struct raft_request_vote *request = &message->request_vote;
    bool may_vote = request->disrupt_leader || !has_leader(core);
    if (may_vote && !request->pre_vote && request->term > raft_lib_term(core)) {
        raft_lib_enter_term(core, request->term);
    }
    uint64_t last_term = raft_core_term_at(core, core->tail);
    bool granted = may_vote && !core->lib.broken && request->term >= raft_lib_term(core) &&
                   (request->last_log_term > last_term ||
                    (request->last_log_term == last_term && request->last_log_index >= core->tail));
    if (granted && !request->pre_vote) {
        granted = raft_core_queue_term(core, request->term, request->candidate_id) == 0;
    }
    struct raft_message answer = {
        .type = RAFT_REQUEST_VOTE_RESULT,
        .server_id = message->server_id,
        .server_address = message->server_address,
        .request_vote_result = {.term = request->pre_vote ? request->term : raft_lib_term(core),
                                .vote_granted = granted,
                                .pre_vote = request->pre_vote},
    };
    raft_core_send(core, &answer);
}

static void receive_vote_request(struct raft_core *core, struct raft_message *message)
{
    struct raft_request_vote *request = &message->request_vote;
    /* libraft does not know of the votes that vote_as_non_voter gave. */
    if (!request->pre_vote && request->term == core->disk_term && core->disk_vote != 0 &&
        core->disk_vote != request->candidate_id) {
        return;
    }
    const struct raft_server *self = raft_core_server(core, core->options.self_id);
    if (core->lib.members.n > 0 && (self == NULL || self->role != RAFT_VOTER)) {
        vote_as_non_voter(core, message);
        return;
    }
    request->disrupt_leader = request->disrupt_leader || raft_lib_leader_is_silent(core);
    deliver(core, message);
}

/* ---- events -------------------------------------------------------------------------------- */
bool raft_lib_must_wait(const struct raft_core *core, const struct raft_message *message)
{
    return false;
}

void raft_lib_receive(struct raft_core *core, const struct raft_wire_head *head,
                      struct raft_message *message)
{
    switch (message->type) {
    case RAFT_APPEND_ENTRIES:
        receive_append(core, message);
        break;
    case RAFT_APPEND_ENTRIES_RESULT:
        receive_answer(core, head, message);
        break;
    case RAFT_REQUEST_VOTE:
        receive_vote_request(core, message);
        break;
    case RAFT_REQUEST_VOTE_RESULT:
        /* In other states libraft reads the candidate's fields from a union that holds others. */
        if (raft_lib_state(core) == RAFT_CANDIDATE) {
            message->request_vote_result.version = VOTE_RESULT_VERSION;
            deliver(core, message);
        }
        break;
    default:
        deliver(core, message);
        break;
    }
}

bool raft_lib_before_tick(struct raft_core *core)
{
    return true;
}

/* At each timeout, a leader stops pipelining to every member that has not answered since the
 * previous one. So it gets one timeout per heartbeat, and then sends to all members together. */
void raft_lib_tick(struct raft_core *core)
{
    struct raft_lib *lib = &core->lib;
    if (raft_lib_state(core) == RAFT_LEADER && core->now_ms < lib->heartbeat_ms) {
        return;
    }
    struct raft_event event = {.type = RAFT_TIMEOUT};
    lib->heartbeat_ms = core->now_ms + core->options.heartbeat_ms;
    raft_set_heartbeat_timeout(&lib->raft, 0);
    raft_lib_step(core, &event);
    raft_set_heartbeat_timeout(&lib->raft, core->options.heartbeat_ms);
}

#endif
