/* Three members over their disks on one loop: they form a group, elect, commit, and remember. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/kv/kv.h"
#include "common/loop/loop.h"
#include "master/cluster/raft/raft_conf.h"
#include "master/cluster/raft/raft_node.h"
#include "master/cluster/raft/raft_store.h"
#include "steady_clock.h"

#define MEMBERS  3
#define GROUP    4711
#define LIMIT_MS 60000

struct member {
    struct group *group;
    struct raft_node *node;
    char dir[128];
    char address[16];
    uint64_t id;
    uint64_t applied;
    uint64_t sum; /* of the data applied, in order */
    enum raft_node_role role;
    uint64_t term;
    bool deaf;
    bool stuck; /* it applies nothing more */
    bool failed;
};

struct message {
    struct loop_task task;
    struct group *group;
    uint64_t to;
    size_t len_bytes;
    uint8_t bytes[];
};

struct group {
    struct loop *loop;
    char dir[64];
    struct member members[MEMBERS];
    size_t answers;
    enum gfs_err answer;
};

static void deliver(struct loop_task *task)
{
    struct message *message = (struct message *)task;
    for (size_t i = 0; i < MEMBERS; i++) {
        struct member *member = &message->group->members[i];
        if (member->id == message->to && member->node != NULL && !member->deaf) {
            raft_node_receive(member->node, message->bytes, message->len_bytes);
        }
    }
    free(message);
}

static void on_send(void *arg, uint64_t peer, const char *address, const void *bytes,
                    size_t len_bytes)
{
    struct member *member = arg;
    assert_true(len_bytes <= RAFT_NODE_SEND_MAX_BYTES);
    if (member->deaf) {
        return;
    }
    struct message *message = calloc(1, sizeof(*message) + len_bytes);
    message->task.fn = deliver;
    message->group = member->group;
    message->to = peer;
    message->len_bytes = len_bytes;
    memcpy(message->bytes, bytes, len_bytes);
    loop_post(member->group->loop, &message->task);
}

static void on_role(void *arg, enum raft_node_role role, uint64_t term,
                    const struct raft_node_leader *leader)
{
    struct member *member = arg;
    member->role = role;
    member->term = term;
}

static void on_apply(void *arg, const struct raft_node_entry *list, size_t count)
{
    struct member *member = arg;
    if (member->stuck) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(list[i].index, member->applied + 1);
        member->applied++;
        for (size_t j = 0; j < list[i].size_bytes; j++) {
            member->sum = member->sum * 31 + ((const uint8_t *)list[i].data)[j];
        }
    }
    raft_node_applied(member->node, member->applied);
}

static void on_failed(void *arg, enum gfs_err err, const char *text)
{
    ((struct member *)arg)->failed = true;
}

static void done(void *arg, enum gfs_err err)
{
    struct group *group = arg;
    group->answers++;
    group->answer = err;
}

static enum gfs_err start(struct member *member, char *text, size_t text_bytes)
{
    struct raft_node_options options = {.dir = member->dir,
                                        .address = member->address,
                                        .applied = member->applied};
    struct raft_node_io io = {
        .arg = member,
        .send = on_send,
        .on_role = on_role,
        .apply = on_apply,
        .on_failed = on_failed,
    };
    member->role = RAFT_NODE_NEW;
    return raft_node_new(member->group->loop, &options, &io, &member->node, text, text_bytes);
}

static void stop(struct member *member)
{
    raft_node_free(member->node);
    member->node = NULL;
}

static bool turn(struct group *group, uint64_t until_ms)
{
    assert_true(loop_turn(group->loop));
    clock_sleep_us(200); /* between two looks at the conditions */
    return loop_now_ms() < until_ms;
}

#define WAIT(group, condition)                         \
    do {                                               \
        uint64_t until_ms_ = loop_now_ms() + LIMIT_MS; \
        while (!(condition)) {                         \
            assert_true(turn(group, until_ms_));       \
        }                                              \
    } while (0)

/* A request that is answered by done. */
#define ASK(group, request, wanted)                \
    do {                                           \
        (group)->answers = 0;                      \
        request;                                   \
        WAIT(group, (group)->answers == 1);        \
        assert_int_equal((group)->answer, wanted); \
    } while (0)

static void pass(struct group *group, uint64_t for_ms)
{
    for (uint64_t until_ms = loop_now_ms() + for_ms; turn(group, until_ms);) {
    }
}

static struct member *leader_of(struct group *group)
{
    for (size_t i = 0; i < MEMBERS; i++) {
        struct member *member = &group->members[i];
        if (member->node != NULL && !member->deaf && member->role == RAFT_NODE_LEADER) {
            return member;
        }
    }
    return NULL;
}

static void form(struct group *group, struct member *member, uint64_t id)
{
    struct raft_node_member members[MEMBERS];
    memset(members, 0, sizeof(members));
    for (size_t i = 0; i < MEMBERS; i++) {
        members[i].id = group->members[i].id;
        members[i].voter = true;
        strcpy(members[i].address, group->members[i].address);
    }
    group->answers = 0;
    raft_node_form(member->node, id, members, MEMBERS, done, group);
    WAIT(group, group->answers == 1);
}

static int setup(void **state)
{
    struct group *group = calloc(1, sizeof(*group));
    assert_int_equal(loop_new("test", &group->loop), GFS_OK);
    strcpy(group->dir, "/tmp/test_raft_XXXXXX");
    assert_non_null(mkdtemp(group->dir));
    for (size_t i = 0; i < MEMBERS; i++) {
        struct member *member = &group->members[i];
        struct raft_node_stat stat;
        member->group = group;
        snprintf(member->dir, sizeof(member->dir), "%s/m%zu", group->dir, i);
        snprintf(member->address, sizeof(member->address), "m%zu:1", i);
        assert_int_equal(start(member, NULL, 0), GFS_OK);
        raft_node_stat(member->node, &stat);
        member->id = stat.self_id;
        assert_true(member->id != 0);
        assert_int_equal(stat.role, RAFT_NODE_NEW);
    }
    for (size_t i = 0; i < MEMBERS; i++) {
        form(group, &group->members[i], GROUP);
        assert_int_equal(group->answer, GFS_OK);
    }
    *state = group;
    return 0;
}

static int teardown(void **state)
{
    struct group *group = *state;
    for (size_t i = 0; i < MEMBERS; i++) {
        stop(&group->members[i]);
    }
    loop_turn(group->loop);
    loop_free(group->loop);
    for (size_t i = 0; i < MEMBERS; i++) {
        assert_int_equal(kv_destroy(group->members[i].dir, NULL), GFS_OK);
    }
    rmdir(group->dir);
    free(group);
    return 0;
}

struct proposal {
    struct raft_node_proposal base;
    bool is_done;
    enum gfs_err err;
};

static void proposed(struct raft_node_proposal *base, enum gfs_err err)
{
    struct proposal *proposal = (struct proposal *)base;
    proposal->is_done = true;
    proposal->err = err;
}

static enum gfs_err propose(struct group *group, struct member *member, const void *data,
                            size_t size_bytes)
{
    struct proposal proposal = {.base = {.done = proposed}};
    raft_node_propose(member->node, data, size_bytes, &proposal.base);
    assert_false(proposal.is_done);
    WAIT(group, proposal.is_done);
    return proposal.err;
}

static bool all_at(const struct group *group, uint64_t index)
{
    for (size_t i = 0; i < MEMBERS; i++) {
        if (group->members[i].applied < index) {
            return false;
        }
    }
    return true;
}

static struct member *elected(struct group *group)
{
    WAIT(group, leader_of(group) != NULL);
    return leader_of(group);
}

/* Who leads, when all have the same log. */
static struct member *settled(struct group *group)
{
    struct member *leader = elected(group);
    assert_int_equal(propose(group, leader, "one", 3), GFS_OK);
    WAIT(group, all_at(group, leader->applied));
    return leader;
}

static void test_a_group_elects_and_commits(void **state)
{
    struct group *group = *state;
    struct member *leader = elected(group);
    assert_int_equal(propose(group, leader, "hello", 5), GFS_OK);
    uint8_t *large = calloc(1, RAFT_NODE_DATA_MAX_BYTES);
    memset(large, 7, RAFT_NODE_DATA_MAX_BYTES);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(propose(group, leader, large, RAFT_NODE_DATA_MAX_BYTES), GFS_OK);
    }
    free(large);
    WAIT(group, all_at(group, leader->applied));
    for (size_t i = 0; i < MEMBERS; i++) {
        assert_int_equal(group->members[i].sum, leader->sum);
        if (&group->members[i] != leader) {
            assert_int_equal(propose(group, &group->members[i], "x", 1), GFS_ERR_NOT_LEADER);
        }
    }
    WAIT(group, raft_node_leads_until_ms(leader->node) > loop_now_ms());
}

static void test_the_next_leader_has_what_was_committed(void **state)
{
    struct group *group = *state;
    struct member *first = elected(group);
    assert_int_equal(propose(group, first, "one", 3), GFS_OK);
    first->deaf = true;
    struct member *second = elected(group);
    assert_int_equal(second->sum, first->sum);
    assert_int_equal(propose(group, second, "two", 3), GFS_OK);
    /* Who is cut off gives up: what it promised before is over. */
    WAIT(group, first->role != RAFT_NODE_LEADER);
    assert_int_equal(raft_node_leads_until_ms(first->node), 0);
    assert_int_equal(propose(group, first, "three", 5), GFS_ERR_NOT_LEADER);
    first->deaf = false;
    WAIT(group, all_at(group, second->applied));
    assert_int_equal(second->sum, first->sum);
}

static void test_who_cannot_apply_lets_go_of_what_waits(void **state)
{
    struct group *group = *state;
    struct proposal proposal = {.base = {.done = proposed}};
    struct member *leader = elected(group);
    leader->stuck = true;
    raft_node_propose(leader->node, "x", 1, &proposal.base);
    pass(group, 100);
    assert_false(proposal.is_done);
    raft_node_give_up(leader->node);
    assert_true(proposal.is_done && proposal.err == GFS_ERR_CANCELLED);
}

static void test_what_was_committed_outlives_all_of_them(void **state)
{
    struct group *group = *state;
    WAIT(group, leader_of(group) != NULL);
    assert_int_equal(propose(group, leader_of(group), "kept", 4), GFS_OK);
    uint64_t sum = leader_of(group)->sum;
    for (size_t i = 0; i < MEMBERS; i++) {
        struct member *member = &group->members[i];
        stop(member);
        member->applied = 0; /* its state is lost: the log has it */
        member->sum = 0;
    }
    for (size_t i = 0; i < MEMBERS; i++) {
        assert_int_equal(start(&group->members[i], NULL, 0), GFS_OK);
    }
    WAIT(group, leader_of(group) != NULL && leader_of(group)->sum == sum);
}

static void test_leadership_is_handed_over(void **state)
{
    struct group *group = *state;
    struct member *first = settled(group);
    struct member *next = &group->members[first == &group->members[0] ? 1 : 0];
    ASK(group, raft_node_transfer(first->node, next->id, done, group), GFS_OK);
    assert_ptr_equal(elected(group), next);
    group->answers = 0;
    raft_node_transfer(first->node, 0, done, group);
    assert_int_equal(group->answers, 0);
    WAIT(group, group->answers == 1);
    assert_int_equal(group->answer, GFS_ERR_NOT_LEADER);
}

static void test_a_dead_member_is_replaced_by_an_empty_one(void **state)
{
    struct group *group = *state;
    struct member *leader = elected(group);
    struct member *dead = &group->members[leader == &group->members[0] ? 1 : 0];
    assert_int_equal(propose(group, leader, "kept", 4), GFS_OK);
    uint64_t before = dead->id;
    stop(dead);
    assert_int_equal(kv_destroy(dead->dir, NULL), GFS_OK);
    dead->applied = 0;
    dead->sum = 0;
    strcpy(dead->address, "m9:1");
    assert_int_equal(start(dead, NULL, 0), GFS_OK);
    struct raft_node_stat stat;
    raft_node_stat(dead->node, &stat);
    dead->id = stat.self_id;
    group->answers = 0;
    raft_node_join(dead->node, GROUP, done, group);
    raft_node_remove(leader->node, before, done, group);
    WAIT(group, group->answers == 2);
    assert_int_equal(group->answer, GFS_OK);
    ASK(group, raft_node_add(leader->node, dead->id, dead->address, done, group), GFS_OK);
    WAIT(group, dead->role == RAFT_NODE_FOLLOWER && dead->sum == leader->sum);
    ASK(group, raft_node_remove(leader->node, leader->id, done, group), GFS_ERR_INVAL);
}

static void test_leadership_goes_to_nobody_who_is_dead(void **state)
{
    struct group *group = *state;
    struct member *leader = settled(group);
    struct member *dead = &group->members[leader == &group->members[0] ? 1 : 0];
    struct raft_node_stat before, after;
    raft_node_stat(leader->node, &before);
    stop(dead);
    pass(group, 1000);
    ASK(group, raft_node_transfer(leader->node, dead->id, done, group), GFS_ERR_CANNOT_MEET);
    raft_node_remove(leader->node, leader->id, done, group); /* not even unseated */
    WAIT(group, group->answers == 2);
    assert_int_equal(group->answer, GFS_ERR_CANNOT_MEET);
    assert_ptr_equal(leader_of(group), leader);
    raft_node_stat(leader->node, &after);
    assert_int_equal(after.term, before.term);
    raft_node_transfer(leader->node, 0, done, group);
    WAIT(group, group->answers == 3 && leader_of(group) != NULL);
    assert_int_equal(group->answer, GFS_OK);
    assert_ptr_not_equal(leader_of(group), leader);
}

static void test_a_new_member_that_is_dead_holds_nobody_up(void **state)
{
    struct group *group = *state;
    struct raft_node_stat stat;
    struct member *leader = settled(group);
    ASK(group, raft_node_add(leader->node, 77, "m7:1", done, group),
        GFS_ERR_TIMEOUT); /* within less than LIMIT_MS */
    raft_node_stat(leader->node, &stat);
    assert_false(stat.is_changing);
    raft_node_add(leader->node, 77, "m7:1", done, group);
    raft_node_transfer(leader->node, 0, done, group); /* as on SIGTERM */
    assert_int_equal(group->answers, 2);
    assert_int_equal(group->answer, GFS_ERR_CANCELLED);
    WAIT(group, group->answers == 3 && leader_of(group) != NULL);
    assert_int_equal(group->answer, GFS_OK);
    assert_ptr_not_equal(leader_of(group), leader);
}

static void test_leadership_goes_to_the_fittest(void **state)
{
    struct group *group = *state;
    for (size_t at = 0; at < MEMBERS; at++) { /* whoever is first of the list, and whoever leads */
        struct member *leader = settled(group);
        struct member *warm = &group->members[(size_t)(leader - group->members + 1 + at % 2) % 3];
        for (size_t i = 0; i < MEMBERS; i++) {
            raft_node_set_fitness(group->members[i].node,
                                  &group->members[i] == warm ? RAFT_NODE_FIT : RAFT_NODE_COLD);
        }
        pass(group, 200); /* the leader hears of it */
        ASK(group, raft_node_transfer(leader->node, 0, done, group), GFS_OK);
        assert_ptr_equal(elected(group), warm);
    }
}

static void test_who_is_unfit_is_not_elected(void **state)
{
    struct group *group = *state;
    struct member *leader = settled(group);
    struct member *ill = &group->members[leader == &group->members[0] ? 1 : 0];
    raft_node_set_fitness(ill->node, RAFT_NODE_UNFIT);
    raft_node_set_fitness(ill->node, RAFT_NODE_FIT); /* too late */
    pass(group, 200);
    ASK(group, raft_node_transfer(leader->node, ill->id, done, group), GFS_ERR_CANNOT_MEET);
    assert_ptr_equal(leader_of(group), leader);
    raft_node_transfer(leader->node, 0, done, group); /* as on SIGTERM */
    WAIT(group, group->answers == 2 && leader_of(group) != NULL);
    assert_int_equal(group->answer, GFS_OK);
    assert_ptr_not_equal(leader_of(group), ill);
    /* It votes still, so two are enough; but only for a log that is as long as its own. */
    struct member *next = settled(group);
    stop(next);
    next->role = RAFT_NODE_NEW;
    WAIT(group, leader_of(group) != NULL);
    assert_ptr_not_equal(leader_of(group), ill);
}

/* Whoever asks again meanwhile must not take it for done. */
static void test_a_removal_that_may_be_taken_back_is_told_as_such(void **state)
{
    struct group *group = *state;
    struct raft_node_stat stat;
    struct member *leader = settled(group);
    struct member *gone = &group->members[leader == &group->members[0] ? 1 : 0];
    raft_node_stat(leader->node, &stat);
    assert_false(stat.is_changing);
    group->answers = 0;
    raft_node_remove(leader->node, gone->id, done, group);
    WAIT(group, (raft_node_stat(leader->node, &stat), stat.is_changing) || group->answers == 1);
    assert_int_equal(group->answers, 0);
    assert_int_equal(stat.peer_count, MEMBERS - 1); /* it is as if it was done */
    WAIT(group, group->answers == 1);
    raft_node_stat(leader->node, &stat);
    assert_false(stat.is_changing);
}

static void test_a_member_is_of_one_group(void **state)
{
    struct group *group = *state;
    form(group, &group->members[0], GROUP);
    assert_int_equal(group->answer, GFS_OK);
    form(group, &group->members[0], GROUP + 1);
    assert_int_equal(group->answer, GFS_ERR_EXISTS);
}

static void test_who_was_emptied_is_somebody_else(void **state)
{
    struct group *group = *state;
    struct member *member = &group->members[0];
    uint64_t before = member->id;
    WAIT(group, leader_of(group) != NULL);
    for (size_t i = 0; i < 2; i++) {
        stop(&group->members[i]);
        assert_int_equal(kv_destroy(group->members[i].dir, NULL), GFS_OK);
        group->members[i].applied = 0;
        assert_int_equal(start(&group->members[i], NULL, 0), GFS_OK);
    }
    struct raft_node_stat stat;
    raft_node_stat(member->node, &stat);
    assert_int_not_equal(stat.self_id, before);
    /* Two of three were emptied: nobody leads over the one that has the data. */
    WAIT(group, group->members[2].role != RAFT_NODE_LEADER);
    uint64_t until_ms = loop_now_ms() + 1500;
    while (turn(group, until_ms)) {
        assert_null(leader_of(group));
    }
}

static void test_a_damaged_log_is_refused(void **state)
{
    struct group *group = *state;
    struct member *member = &group->members[1];
    WAIT(group, leader_of(group) != NULL);
    assert_int_equal(propose(group, leader_of(group), "kept", 4), GFS_OK);
    WAIT(group, member->applied >= leader_of(group)->applied);
    stop(member);
    struct kv *kv;
    struct kv_options options = {0};
    const uint8_t key[9] = {'e', 0, 0, 0, 0, 0, 0, 0, 2};
    struct kv_value value;
    char text[256] = "";
    assert_int_equal(kv_open(member->dir, &options, &kv, NULL), GFS_OK);
    assert_int_equal(kv_get(kv, key, sizeof(key), &value), GFS_OK);
    ((uint8_t *)value.data)[value.len_bytes - 1] ^= 1;
    assert_int_equal(kv_put(kv, key, sizeof(key), value.data, value.len_bytes, true), GFS_OK);
    kv_close(kv);
    assert_int_equal(start(member, text, sizeof(text)), GFS_ERR_CORRUPT);
    assert_non_null(strstr(text, member->dir));
    ((uint8_t *)value.data)[value.len_bytes - 1] ^= 1;
    assert_int_equal(kv_open(member->dir, &options, &kv, NULL), GFS_OK);
    assert_int_equal(kv_put(kv, key, sizeof(key), value.data, value.len_bytes, true), GFS_OK);
    kv_close(kv);
    kv_value_release(&value);
    uint64_t applied = member->applied;
    member->applied += 100; /* a log that ends before what was applied has lost something */
    assert_int_equal(start(member, text, sizeof(text)), GFS_ERR_CORRUPT);
    member->applied = applied;
    assert_int_equal(start(member, text, sizeof(text)), GFS_OK);
}

static void test_rubbish_is_dropped(void **state)
{
    struct group *group = *state;
    struct member *member = &group->members[0];
    uint8_t bytes[64];
    for (int i = 0; i < 2000; i++) {
        for (size_t j = 0; j < sizeof(bytes); j++) {
            bytes[j] = (uint8_t)rand();
        }
        raft_node_receive(member->node, bytes, (size_t)rand() % sizeof(bytes));
    }
    struct raft_node_stat stat;
    raft_node_stat(member->node, &stat);
    assert_int_equal(stat.dropped, 2000);
    WAIT(group, leader_of(group) != NULL);
    raft_node_stat(leader_of(group)->node, &stat);
    assert_int_equal(stat.peer_count, MEMBERS);
    assert_int_equal(stat.group_id, GROUP);
    assert_string_equal(stat.leader.address, leader_of(group)->address);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(test_a_group_elects_and_commits),
        T(test_the_next_leader_has_what_was_committed),
        T(test_what_was_committed_outlives_all_of_them),
        T(test_who_cannot_apply_lets_go_of_what_waits),
        T(test_leadership_is_handed_over),
        T(test_a_dead_member_is_replaced_by_an_empty_one),
        T(test_a_removal_that_may_be_taken_back_is_told_as_such),
        T(test_leadership_goes_to_nobody_who_is_dead),
        T(test_a_new_member_that_is_dead_holds_nobody_up),
        T(test_leadership_goes_to_the_fittest),
        T(test_who_is_unfit_is_not_elected),
        T(test_a_member_is_of_one_group),
        T(test_who_was_emptied_is_somebody_else),
        T(test_a_damaged_log_is_refused),
        T(test_rubbish_is_dropped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
