/* A member takes over the database of another one: whole, or not at all, wherever it is killed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/kv/kv.h"
#include "common/loop/loop.h"
#include "master/cluster/group/group.h"
#include "master/cluster/group/saved.h"
#include "master/cluster/group/state.h"
#include "master/cluster/raft/raft_conf.h"
#include "master/cluster/raft/raft_node.h"
#include "master/core/journal/journal.h"

#define GROUP 4711

struct fixture {
    char dir[64];
    char log[96];
};

static int setup(void **state)
{
    struct fixture *fixture = calloc(1, sizeof(*fixture));
    strcpy(fixture->dir, "/tmp/test_group_state.XXXXXX");
    assert_non_null(mkdtemp(fixture->dir));
    snprintf(fixture->log, sizeof(fixture->log), "%s/raft", fixture->dir);
    *state = fixture;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fixture = *state;
    char command[128];
    snprintf(command, sizeof(command), "rm -r %s", fixture->dir);
    assert_int_equal(system(command), 0);
    free(fixture);
    return 0;
}

/* A database that says whose it is. */
static void make(const struct fixture *fixture, const char *name, const char *whose)
{
    char path[128];
    struct kv_options options = {.create = true};
    struct kv *kv;
    snprintf(path, sizeof(path), "%s/%s", fixture->dir, name);
    assert_int_equal(kv_open(path, &options, &kv, NULL), GFS_OK);
    assert_int_equal(kv_put(kv, "whose", 5, whose, strlen(whose), true), GFS_OK);
    kv_close(kv);
}

static void check(const struct fixture *fixture, const char *whose)
{
    char path[128];
    struct kv_options options = {0};
    struct kv_value value;
    struct kv *kv;
    snprintf(path, sizeof(path), "%s/meta", fixture->dir);
    assert_int_equal(kv_open(path, &options, &kv, NULL), GFS_OK);
    assert_int_equal(kv_get(kv, "whose", 5, &value), GFS_OK);
    assert_int_equal(value.len_bytes, strlen(whose));
    assert_memory_equal(value.data, whose, value.len_bytes);
    kv_value_release(&value);
    kv_close(kv);
    snprintf(path, sizeof(path), "%s/meta.next", fixture->dir);
    assert_int_not_equal(access(path, F_OK), 0);
    snprintf(path, sizeof(path), "%s/meta.point", fixture->dir);
    assert_int_not_equal(access(path, F_OK), 0);
}

static void finish(const struct fixture *fixture)
{
    char detail[STATE_DETAIL_BYTES] = "";
    enum gfs_err err = state_finish(fixture->dir, detail);
    assert_string_equal(detail, "");
    assert_int_equal(err, GFS_OK);
}

static struct state_point point_at(uint64_t index)
{
    struct raft_node_member member = {.id = 7, .address = "a:1", .voter = true};
    struct state_point point = {.group = GROUP,
                                .epoch = 9,
                                .whole = index + 5,
                                .log = {.index = index, .term = 3, .members_index = 1}};
    assert_int_equal(raft_conf_encode(&member, 1, &point.log.members, &point.log.members_bytes),
                     GFS_OK);
    return point;
}

static void decide(const struct fixture *fixture, uint64_t index)
{
    struct state_point point = point_at(index);
    assert_int_equal(state_decide(fixture->dir, &point), GFS_OK);
    raft_point_release(&point.log);
}

static void test_what_broke_off_leaves_the_old_state(void **state)
{
    make(*state, "meta", "old");
    make(*state, "meta.next", "half");
    finish(*state);
    check(*state, "old");
}

static void test_what_was_decided_is_done(void **state)
{
    struct fixture *fixture = *state;
    char text[64] = "", path[128];
    uint32_t epoch;
    make(fixture, "meta", "old");
    make(fixture, "meta.next", "new");
    decide(fixture, 100);
    finish(fixture);
    check(fixture, "new");
    snprintf(path, sizeof(path), "%s/APPLIED", fixture->log);
    FILE *file = fopen(path, "r");
    assert_non_null(fgets(text, sizeof(text), file));
    fclose(file);
    assert_string_equal(text, "applied=100 whole=105\n");
    assert_int_equal(epoch_read(fixture->dir, &epoch), GFS_OK);
    assert_int_equal(epoch, 9);
    finish(fixture); /* nothing is left to do */
    check(fixture, "new");
}

static void test_killed_at_any_step_it_is_done_the_next_time(void **state)
{
    struct fixture *fixture = *state;
    char path[128], text[256];
    make(fixture, "meta", "old");
    make(fixture, "meta.next", "new");
    decide(fixture, 100);
    /* The log was begun, no more. */
    struct state_point point = point_at(100);
    assert_int_equal(raft_node_begin_at(fixture->log, GROUP, &point.log, text, sizeof(text)),
                     GFS_OK);
    /* And the old one was half removed. */
    snprintf(path, sizeof(path), "%s/meta/CURRENT", fixture->dir);
    assert_int_equal(unlink(path), 0);
    finish(fixture);
    check(fixture, "new");
    /* All was done but for the last word. */
    decide(fixture, 100);
    finish(fixture);
    check(fixture, "new");
}

static void test_an_older_state_is_left_out(void **state)
{
    make(*state, "meta", "old");
    make(*state, "meta.next", "new");
    decide(*state, 100);
    finish(*state);
    make(*state, "meta.next", "older");
    decide(*state, 50);
    finish(*state);
    check(*state, "new");
}

static void test_a_damaged_decision_is_told(void **state)
{
    struct fixture *fixture = *state;
    char path[128], detail[STATE_DETAIL_BYTES] = "";
    make(fixture, "meta", "old");
    make(fixture, "meta.next", "new");
    decide(fixture, 100);
    snprintf(path, sizeof(path), "%s/meta.point", fixture->dir);
    FILE *file = fopen(path, "r+");
    fseek(file, 30, SEEK_SET);
    fputc(0x5a, file);
    fclose(file);
    assert_int_equal(state_finish(fixture->dir, detail), GFS_ERR_CORRUPT);
    assert_non_null(strstr(detail, "meta.point"));
}

/* ---- a single master becomes a group of one ------------------------------------------------- */
static void test_a_single_master_has_a_log_that_begins_behind_its_database(void **state)
{
    struct fixture *fixture = *state;
    char detail[GROUP_DETAIL_BYTES], next[128], text[256];
    struct raft_point point = {.index = 1, .term = 8, .members_index = 1};
    struct raft_node_member member = {.id = 5, .address = "a:1", .voter = true};
    make(fixture, "meta", "mine");
    /* What a try has left that was killed. */
    snprintf(next, sizeof(next), "%s/raft.next", fixture->dir);
    assert_int_equal(raft_node_begin_alone(next, 1, "a:1", 1, text, sizeof(text)), GFS_OK);
    assert_int_equal(saved_write(next, 9, 9), GFS_OK);
    assert_false(group_was_here(fixture->dir));
    assert_int_equal(group_take_state(fixture->dir, detail), GFS_OK);
    assert_int_equal(group_begin_alone(fixture->dir, "a:1", 7, detail), GFS_OK);
    assert_true(group_was_here(fixture->dir));
    assert_int_equal(access(next, F_OK), -1);
    check(fixture, "mine");
    /* It is of a group, and of no other one. */
    assert_int_equal(raft_conf_encode(&member, 1, &point.members, &point.members_bytes), GFS_OK);
    assert_int_equal(raft_node_begin_at(fixture->log, GROUP, &point, text, sizeof(text)),
                     GFS_ERR_EXISTS);
}

static void test_an_address_that_others_cannot_use_makes_no_group(void **state)
{
    static const char *const bad[] = {"0.0.0.0:7400", "[::]:7400", ":7400", "a", "a:0"};
    struct fixture *fixture = *state;
    char detail[GROUP_DETAIL_BYTES];
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_int_equal(group_begin_alone(fixture->dir, bad[i], 0, detail), GFS_ERR_INVAL);
        assert_non_null(strstr(detail, "--listen"));
    }
    assert_false(group_was_here(fixture->dir));
}

static void ignore_lead(void *arg, uint32_t term)
{
}

static void ignore_news(void *arg, struct group_news *news)
{
}

static void ignore_standing(void *arg, const struct rpc_standing *standing)
{
}

/* A master that stops answers its last changes after group_end, and asks this for each. */
static void test_a_group_that_has_ended_does_not_lead(void **state)
{
    struct fixture *fixture = *state;
    char detail[GROUP_DETAIL_BYTES], path[128];
    struct group *group = NULL;
    const _Atomic uint32_t reported_servers = 0;
    const struct group_events events = {.on_lead = ignore_lead,
                                        .on_news = ignore_news,
                                        .on_standing = ignore_standing};
    struct group_options options = {
        .data_dir = fixture->dir,
        .listen = "127.0.0.1:1",
        .peers = "",
        .join = "",
        .election_ms = 1000,
        .log_entries = 100,
        .reported_servers = &reported_servers,
    };
    (void)snprintf(path, sizeof(path), "%s/meta", fixture->dir);
    assert_int_equal(kv_open(path, &(struct kv_options){.create = true}, &options.kv, NULL),
                     GFS_OK);
    assert_int_equal(loop_new("test", &options.loop), GFS_OK);
    assert_int_equal(group_begin_alone(fixture->dir, options.listen, 7, detail), GFS_OK);
    assert_int_equal(group_new(&options, &events, &group, detail), GFS_OK);
    assert_int_equal(group_start(group), GFS_OK);
    group_stop(group);
    group_end(group);
    assert_false(group_leads(group));
    while (loop_drain(options.loop) || group_drain(group)) {
    }
    loop_free(options.loop);
    group_free(group);
    kv_close(options.kv);
}

static void count_copied(void *arg)
{
    ++*(int *)arg;
}

static void count_done(void *arg, enum gfs_err err, const char *words)
{
    ++*(int *)arg;
}

/* Its thread always ends by posting to the loop, which runs only afterwards here. */
static void test_a_copy_that_is_freed_under_way_tells_nothing(void **state)
{
    struct fixture *fixture = *state;
    struct state_point point = {.group = GROUP};
    struct state_copy *copy;
    int told = 0;
    struct state_copy_options options = {
        .data_dir = fixture->dir,
        .addr = "127.0.0.1:1",
        .copied = count_copied,
        .done = count_done,
        .arg = &told,
    };
    assert_int_equal(loop_new("test", &options.loop), GFS_OK);
    assert_int_equal(state_copy_new(&options, &point, &copy), GFS_OK);
    state_copy_free(copy);
    loop_free(options.loop);
    assert_int_equal(told, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_what_broke_off_leaves_the_old_state, setup, teardown),
        cmocka_unit_test_setup_teardown(test_what_was_decided_is_done, setup, teardown),
        cmocka_unit_test_setup_teardown(test_killed_at_any_step_it_is_done_the_next_time, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_an_older_state_is_left_out, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_damaged_decision_is_told, setup, teardown),
        cmocka_unit_test_setup_teardown(
            test_a_single_master_has_a_log_that_begins_behind_its_database, setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_address_that_others_cannot_use_makes_no_group,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_group_that_has_ended_does_not_lead, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_copy_that_is_freed_under_way_tells_nothing, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
