/* Orders of messages that the simulator hardly reaches, played to member 1 of three. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "master/cluster/raft/raft_conf.h"
#include "master/cluster/raft/raft_core.h"
#include "master/cluster/raft/raft_lib.h"
#include "master/cluster/raft/raft_wire.h"

#define ELECTION_MS  300
#define HEARTBEAT_MS 60

struct rig {
    struct raft_node_proposal proposal; /* first, for proposal_done */
    enum gfs_err proposal_err;
    struct raft_core *core;
    uint64_t now_ms;
    bool writing;
    uint64_t giving; /* the last index given to apply; 0: none */
    unsigned votes_given;
    uint64_t lowest_prev; /* of the appends with entries that member 2 was sent */
};

static void on_send(void *arg, uint64_t peer, const char *address, const void *bytes,
                    size_t len_bytes)
{
    struct rig *rig = arg;
    struct raft_wire_head head;
    struct raft_message message;
    assert_int_equal(raft_wire_decode(bytes, len_bytes, &head, &message), GFS_OK);
    if (message.type == RAFT_IO_REQUEST_VOTE_RESULT) {
        rig->votes_given += message.request_vote_result.vote_granted;
    }
    if (message.type == RAFT_IO_APPEND_ENTRIES && peer == 2 &&
        message.append_entries.n_entries > 0 &&
        message.append_entries.prev_log_index < rig->lowest_prev) {
        rig->lowest_prev = message.append_entries.prev_log_index;
    }
    raft_wire_release(&message);
}

static void on_persist(void *arg, const struct raft_ops *ops)
{
    ((struct rig *)arg)->writing = true;
}

static void on_apply(void *arg, const struct raft_node_entry *list, size_t count)
{
    ((struct rig *)arg)->giving = list[count - 1].index;
}

static void on_role(void *arg, enum raft_node_role role, uint64_t term,
                    const struct raft_node_leader *leader)
{
}

static void on_failed(void *arg, enum gfs_err err, const char *text)
{
    fail_msg("%s", text);
}

static uint32_t on_random(void *arg, uint32_t below)
{
    return 0;
}

static void proposal_done(struct raft_node_proposal *proposal, enum gfs_err err)
{
    ((struct rig *)proposal)->proposal_err = err;
}

/* Completes every write and every apply. */
static void drain(struct rig *rig)
{
    while (rig->writing || rig->giving != 0) {
        if (rig->writing) {
            rig->writing = false;
            raft_core_persisted(rig->core, rig->now_ms);
        } else {
            uint64_t index = rig->giving;
            rig->giving = 0;
            raft_core_applied(rig->core, rig->now_ms, index);
        }
    }
}

static void start(struct rig *rig, bool votes)
{
    const struct raft_node_member members[] = {{1, "m1", votes}, {2, "m2", true}, {3, "m3", true}};
    struct raft_entry *first = raft_calloc(1, sizeof(*first));
    *first = (struct raft_entry){.term = 1, .type = RAFT_CHANGE};
    assert_int_equal(raft_conf_encode(members, 3, &first->buf.base, &first->buf.len), GFS_OK);
    struct raft_loaded loaded = {.term = 1, .first_index = 1, .entries = first, .count = 1};
    struct raft_core_options options = {.self_id = 1,
                                        .address = "m1",
                                        .group_id = 7,
                                        .election_ms = ELECTION_MS,
                                        .heartbeat_ms = HEARTBEAT_MS};
    struct raft_core_io io = {.arg = rig,
                              .send = on_send,
                              .persist = on_persist,
                              .apply = on_apply,
                              .on_role = on_role,
                              .on_failed = on_failed,
                              .random = on_random};
    *rig = (struct rig){.proposal.done = proposal_done, .now_ms = 1000};
    assert_int_equal(raft_core_new(&options, &loaded, &io, rig->now_ms, &rig->core), GFS_OK);
}

static void pass(struct rig *rig, uint64_t ms)
{
    rig->now_ms += ms;
    raft_core_tick(rig->core, rig->now_ms);
    drain(rig);
}

static struct raft_node_stat stat_of(const struct rig *rig)
{
    struct raft_node_stat stat;
    raft_core_stat(rig->core, &stat);
    return stat;
}

static void receive(struct rig *rig, uint64_t from, struct raft_message message)
{
    struct raft_wire_head head = {.group = 7, .from = from, .to = 1, .from_address = "other"};
    uint8_t *bytes = NULL;
    size_t len_bytes = 0;
    assert_int_equal(raft_wire_encode(&head, &message, &bytes, &len_bytes), GFS_OK);
    raft_core_receive(rig->core, rig->now_ms, bytes, len_bytes);
    free(bytes);
    drain(rig);
    assert_int_equal(stat_of(rig).dropped, 0);
}

/* From member 2, with up to two entries of that term. */
static void append(struct rig *rig, struct raft_append_entries args)
{
    static char data[] = "data";
    struct raft_entry entries[2];
    entries[0] = entries[1] =
        (struct raft_entry){.term = args.term, .type = RAFT_COMMAND, .buf = {data, sizeof(data)}};
    args.entries = entries;
    receive(rig, 2, (struct raft_message){.type = RAFT_IO_APPEND_ENTRIES, .append_entries = args});
}

/* From member 2, in term 2. */
static void answer(struct rig *rig, uint64_t rejected, uint64_t last_index)
{
    struct raft_message message = {.type = RAFT_IO_APPEND_ENTRIES_RESULT,
                                   .append_entries_result = {.term = 2,
                                                             .rejected = rejected,
                                                             .last_log_index = last_index}};
    receive(rig, 2, message);
}

static void ask_for_vote(struct rig *rig, uint64_t from, uint64_t term, uint64_t last_index)
{
    struct raft_message message = {.type = RAFT_IO_REQUEST_VOTE,
                                   .request_vote = {.term = term,
                                                    .last_log_index = last_index,
                                                    .last_log_term = 2}};
    receive(rig, from, message);
}

/* Leads term 2. Its no-op, entry 2, is committed, and its proposal is entry 3. */
static void start_leading(struct rig *rig)
{
    start(rig, true);
    pass(rig, 2 * ELECTION_MS + 1);
    struct raft_message vote = {.type = RAFT_IO_REQUEST_VOTE_RESULT,
                                .request_vote_result = {.term = 2,
                                                        .vote_granted = true,
                                                        .pre_vote = RAFT_LIB_TRUE}};
    receive(rig, 2, vote);
    vote.request_vote_result.pre_vote = RAFT_LIB_FALSE;
    receive(rig, 2, vote);
    answer(rig, 0, 2);
    assert_int_equal(raft_core_propose(rig->core, rig->now_ms, "mine", 4, &rig->proposal), GFS_OK);
    drain(rig);
    assert_int_equal(stat_of(rig).last_index, 3);
}

static void a_proposal_that_the_next_leader_replaced_is_not_acknowledged(void **state)
{
    struct rig rig;
    start_leading(&rig);
    append(&rig, (struct raft_append_entries){.term = 3,
                                              .prev_log_index = 2,
                                              .prev_log_term = 2,
                                              .leader_commit = 3,
                                              .n_entries = 1});
    assert_int_equal(stat_of(&rig).applied_index, 3);
    assert_int_equal(rig.proposal_err, GFS_ERR_CANCELLED);
    raft_core_free(rig.core);
}

static void a_member_that_lost_acknowledged_entries_gets_them_again(void **state)
{
    struct rig rig;
    start_leading(&rig);
    rig.lowest_prev = UINT64_MAX;
    answer(&rig, 3, 1);
    answer(&rig, 2, 1);
    pass(&rig, HEARTBEAT_MS);
    assert_int_equal(rig.lowest_prev, 1);
    answer(&rig, 0, 3);
    assert_int_equal(stat_of(&rig).applied_index, 3);
    raft_core_free(rig.core);
}

static void a_late_append_does_not_lower_the_commit_index(void **state)
{
    struct rig rig;
    struct raft_append_entries args = {
        .term = 2, .prev_log_index = 1, .prev_log_term = 1, .leader_commit = 3, .n_entries = 2};
    start(&rig, true);
    append(&rig, args);
    args.leader_commit = 4;
    args.n_entries = 0;
    append(&rig, args);
    assert_int_equal(stat_of(&rig).commit_index, 3);
    raft_core_free(rig.core);
}

static void a_non_voter_votes_by_the_usual_rules(void **state)
{
    struct rig rig;
    start(&rig, false);
    pass(&rig, ELECTION_MS);
    append(&rig, (struct raft_append_entries){
                     .term = 2, .prev_log_index = 1, .prev_log_term = 1, .n_entries = 2});
    ask_for_vote(&rig, 3, 3, 3); /* it has a leader */
    assert_int_equal(stat_of(&rig).term, 2);
    pass(&rig, 2 * ELECTION_MS);
    ask_for_vote(&rig, 3, 3, 2); /* a shorter log */
    assert_int_equal(rig.votes_given, 0);
    ask_for_vote(&rig, 3, 4, 3);
    assert_int_equal(rig.votes_given, 1);
    ask_for_vote(&rig, 2, 4, 3); /* a second candidate of that term */
    assert_int_equal(rig.votes_given, 1);
    assert_int_equal(stat_of(&rig).voted_for, 3);
    raft_core_free(rig.core);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_proposal_that_the_next_leader_replaced_is_not_acknowledged),
        cmocka_unit_test(a_member_that_lost_acknowledged_entries_gets_them_again),
        cmocka_unit_test(a_late_append_does_not_lower_the_commit_index),
        cmocka_unit_test(a_non_voter_votes_by_the_usual_rules),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
