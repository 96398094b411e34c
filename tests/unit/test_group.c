/* A group of masters: the list, its founding, what stands in its log, the database made of it. */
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
#include "master/cluster/group/entry.h"
#include "master/cluster/group/form.h"
#include "master/cluster/group/replica.h"
#include "master/cluster/raft/raft_node.h"
#include "master/core/journal/journal.h"

/* ---- the list ------------------------------------------------------------------------------ */

static void test_a_list_of_masters_and_lists_that_are_none(void **state)
{
    static const char *const bad[][2] = {
        {"", "is not an address"},
        {"a:1,,c:3", "is not an address"},
        {"a:1,b:2", "3, 5, 7 or 9"},
        {"a:1,b:2,c:3,d:4", "3, 5, 7 or 9"},
        {"a:1,b:2,b:2", "b:2 is listed twice"},
        {"a:1,b,c:3", "not HOST:PORT"},
        {"a:1,b:2,x y:3", "not HOST:PORT"},
        {"b:1,c:2,d:3", "--listen a:1 is not among them"},
        {"a:1,a:2,a:3,a:4,a:5,a:6,a:7,a:8,a:9,a:10,a:11", "more than 9"},
    };
    char detail[MEMBERS_DETAIL_BYTES];
    struct members members;
    assert_int_equal(members_parse("b:2,a:1,c:3", "a:1", &members, detail), GFS_OK);
    assert_int_equal(members.count, 3);
    assert_int_equal(members.self, 1);
    assert_string_equal(members.addr[2], "c:3");
    assert_int_equal(members_find(&members, "d:4"), 3);
    char a[] = "a:1", b[] = "b:2", c[] = "c:3";
    char *same[] = {b, a, c}, *other[] = {a, b, c};
    assert_true(members_equal(&members, same, 3));
    assert_false(members_equal(&members, other, 3));
    assert_false(members_equal(&members, same, 2));
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_int_equal(members_parse(bad[i][0], "a:1", &members, detail), GFS_ERR_INVAL);
        assert_non_null(strstr(detail, bad[i][1]));
    }
}

static void test_one_that_joins_names_the_others(void **state)
{
    char detail[MEMBERS_DETAIL_BYTES];
    struct members members, turned = {0};
    assert_int_equal(members_parse_join("b:2,c:3", "a:1", &members, detail), GFS_OK);
    assert_int_equal(members.count, 2);
    assert_int_equal(members.self, members.count);
    assert_int_equal(members_parse_join("b:2,a:1", "a:1", &members, detail), GFS_ERR_INVAL);
    assert_non_null(strstr(detail, "names the others"));
    assert_int_equal(members_parse_join("b:2,,c:3", "a:1", &members, detail), GFS_ERR_INVAL);
    members_put(&turned, "c:3");
    assert_false(members_same(&members, &turned));
    members_put(&turned, "b:2");
    members_put(&turned, "b:2");
    assert_int_equal(turned.count, 2);
    assert_true(members_same(&members, &turned));
    for (char addr[] = "a:1"; addr[0] <= 'z'; addr[0]++) {
        members_put(&turned, addr);
    }
    assert_int_equal(turned.count, MEMBERS_MAX);
}

/* ---- the founding -------------------------------------------------------------------------- */

static struct form form_of(uint32_t self)
{
    struct form form = {.self_id = 10 + self};
    char detail[MEMBERS_DETAIL_BYTES], addr[8];
    snprintf(addr, sizeof(addr), "%c:%u", 'a' + self, self + 1);
    assert_int_equal(members_parse("a:1,b:2,c:3", addr, &form.members, detail), GFS_OK);
    return form;
}

static void says(struct form *form, uint32_t at, uint64_t now_ms, uint64_t group)
{
    form->said[at] =
        (struct form_said){.at_ms = now_ms, .id = 10 + at, .group = group, .same_list = true};
    for (uint32_t i = 0; group != 0 && i < 3; i++) {
        form->said[at].member_id[i] = 10 + i;
        snprintf(form->said[at].member_addr[i], ADDR_TEXT_MAX_BYTES, "%c:%u", 'a' + i, i + 1);
        form->said[at].member_count++;
    }
}

static enum form_verdict decides(const struct form *form, uint64_t now_ms, const char *words)
{
    struct form_plan plan;
    form_decide(form, now_ms, &plan);
    assert_non_null(strstr(plan.words, words));
    return plan.verdict;
}

static void test_the_first_one_founds_when_all_are_new(void **state)
{
    struct form form = form_of(0);
    assert_int_equal(decides(&form, 1, "b:2, c:3"), FORM_WAIT);
    says(&form, 1, 1, 0);
    assert_int_equal(decides(&form, 1, "c:3"), FORM_WAIT);
    says(&form, 2, 2, 0);
    assert_int_equal(decides(&form, 2, ""), FORM_FOUND);
    /* What one said is forgotten when it has not been heard of since. */
    assert_int_equal(decides(&form, 2 + FORM_FRESH_MS, "b:2"), FORM_WAIT);
}

static void test_the_others_wait_for_it_and_take_part(void **state)
{
    struct form form = form_of(2);
    says(&form, 0, 1, 0);
    says(&form, 1, 1, 0);
    assert_int_equal(decides(&form, 1, "a:1, which founds"), FORM_WAIT);
    says(&form, 1, 2, 77);
    assert_int_equal(decides(&form, 2, ""), FORM_JOIN);
}

static void test_an_emptied_majority_founds_nothing(void **state)
{
    struct form form = form_of(0);
    form.self_id = 99; /* it was 10 before it was emptied */
    says(&form, 1, 1, 0);
    form.said[1].id = 98;
    assert_int_equal(decides(&form, 1, "c:3"), FORM_WAIT); /* the survivor is down */
    says(&form, 2, 2, 77);
    assert_int_equal(decides(&form, 2, "does not know this data directory"), FORM_REFUSE);
}

static void test_other_lists_and_copied_directories_are_refused(void **state)
{
    struct form form = form_of(0);
    says(&form, 1, 1, 0);
    says(&form, 2, 1, 0);
    form.said[2].same_list = false;
    assert_int_equal(decides(&form, 1, "c:3 was started with another list"), FORM_REFUSE);
    form.said[2].same_list = true;
    form.said[2].id = form.self_id;
    assert_int_equal(decides(&form, 1, "its data was copied"), FORM_REFUSE);
}

static void test_one_that_joins_founds_nothing_and_waits_to_be_added(void **state)
{
    char detail[MEMBERS_DETAIL_BYTES];
    struct form form = {.self_id = 99};
    assert_int_equal(members_parse_join("a:1,b:2", "z:9", &form.members, detail), GFS_OK);
    assert_int_equal(decides(&form, 1, "a:1, b:2"), FORM_WAIT);
    says(&form, 0, 1, 0);
    says(&form, 1, 1, 0);
    assert_int_equal(decides(&form, 1, "a:1, b:2"), FORM_WAIT);
    says(&form, 1, 1, 77);
    assert_int_equal(decides(&form, 1, "masters add: the group of b:2"), FORM_WAIT);
}

static void test_one_that_was_taken_out_hears_it_from_who_leads(void **state)
{
    struct form form = form_of(0);
    says(&form, 1, 1, 77);
    form.said[1].leads = true;
    assert_int_equal(form_left_out_by(&form, 77, 1), 3);
    form.said[1].member_id[0] = 5;
    assert_int_equal(form_left_out_by(&form, 77, 1), 1);
    assert_int_equal(form_left_out_by(&form, 78, 1), 3);
    assert_int_equal(form_left_out_by(&form, 77, 2 + FORM_FRESH_MS), 3);
    form.said[1].leads = false; /* it may not know yet that this one was added */
    assert_int_equal(form_left_out_by(&form, 77, 1), 3);
}

/* ---- what stands in the log ---------------------------------------------------------------- */

static void put(struct changes *changes, const char *key, const char *value, size_t value_bytes)
{
    assert_int_equal(changes_reserve(changes, CHANGES_HEAD_BYTES + strlen(key) + value_bytes),
                     GFS_OK);
    memcpy(changes_put(changes, key, strlen(key), value_bytes), value, value_bytes);
}

static void test_changes_go_through_entries_whole(void **state)
{
    struct changes first, second;
    size_t long_bytes = 2 * ENTRY_MAX_BYTES + 100;
    char *value = test_calloc(1, long_bytes);
    uint8_t *entry = test_malloc(ENTRY_MAX_BYTES);
    changes_init(&first);
    changes_init(&second);
    put(&first, "a", "1", 1);
    memset(value, 'x', long_bytes);
    put(&second, "b", value, long_bytes);
    const struct changes *list[] = {&first, &second};
    struct entry_cut cut = {.list = list, .count = 2};
    struct entry_join join = {0};
    struct entry_whole whole;
    size_t bytes, entries = 0, kept;
    while ((bytes = entry_cut_next(&cut, entry)) > 0) {
        assert_int_equal(entry_join_add(&join, 5, entry, bytes, &whole), GFS_OK);
        entries++;
        assert_int_equal(whole.kind, entries < 3 ? ENTRY_PART : ENTRY_CHANGES);
    }
    assert_int_equal(entries, 3);
    struct change change;
    size_t at = 0;
    assert_true(changes_next(&whole.changes, &at, &change));
    assert_memory_equal(change.key, "a", 1);
    assert_true(changes_next(&whole.changes, &at, &change));
    assert_int_equal(change.value_bytes, long_bytes);
    assert_memory_equal(change.value, value, long_bytes);
    assert_false(changes_next(&whole.changes, &at, &change));

    /* Parts whose leader was lost in between have no end: they leave nothing behind. */
    struct entry_cut again = {.list = list, .count = 2};
    kept = entry_cut_next(&again, entry);
    assert_int_equal(entry_join_add(&join, 6, entry, kept, &whole), GFS_OK);
    assert_true(join.parts.len_bytes > 0);
    entry_join_see(&join, 7);
    assert_int_equal(join.parts.len_bytes, 0);
    const struct changes *alone[] = {&first};
    struct entry_cut small = {.list = alone, .count = 1};
    bytes = entry_cut_next(&small, entry);
    assert_int_equal(entry_join_add(&join, 7, entry, bytes, &whole), GFS_OK);
    assert_int_equal(whole.changes.len_bytes, first.len_bytes);
    entry_join_release(&join);
    changes_release(&first);
    changes_release(&second);
    test_free(entry);
    test_free(value);
}

static void test_an_entry_that_is_none_is_an_error(void **state)
{
    struct entry_join join = {0};
    struct entry_whole whole;
    uint8_t epoch[ENTRY_EPOCH_BYTES];
    struct changes changes;
    entry_put_epoch(0x01020304, epoch);
    assert_int_equal(entry_join_add(&join, 1, epoch, sizeof(epoch), &whole), GFS_OK);
    assert_int_equal(whole.kind, ENTRY_EPOCH);
    assert_int_equal(whole.epoch, 0x01020304);
    assert_int_equal(entry_join_add(&join, 1, epoch, 4, &whole), GFS_ERR_CORRUPT);
    epoch[0] = 9;
    assert_int_equal(entry_join_add(&join, 1, epoch, sizeof(epoch), &whole), GFS_ERR_CORRUPT);
    assert_int_equal(entry_join_add(&join, 1, epoch, 0, &whole), GFS_ERR_CORRUPT);
    changes_init(&changes);
    put(&changes, "key", "value", 5);
    uint8_t entry[64] = {ENTRY_CHANGES};
    memcpy(entry + 1, changes.data, changes.len_bytes);
    for (size_t bytes = 1; bytes <= changes.len_bytes; bytes++) {
        assert_int_equal(entry_join_add(&join, 1, entry, bytes, &whole), GFS_ERR_CORRUPT);
    }
    assert_int_equal(entry_join_add(&join, 1, entry, changes.len_bytes + 1, &whole), GFS_OK);
    entry[1] = 7; /* neither put nor delete */
    assert_int_equal(entry_join_add(&join, 1, entry, changes.len_bytes + 1, &whole),
                     GFS_ERR_CORRUPT);
    changes_release(&changes);
    entry_join_release(&join);
}

/* ---- the database -------------------------------------------------------------------------- */

struct told {
    struct loop *loop;
    uint64_t applied;
    uint64_t saved;
    enum gfs_err err;
    bool done;
};

static void on_applied(void *arg, uint64_t index)
{
    struct told *told = arg;
    told->applied = index;
    told->done = true;
}

static void on_saved(void *arg, uint64_t index)
{
    struct told *told = arg;
    assert_true(index <= told->applied);
    told->saved = index;
}

static void on_failed(void *arg, enum gfs_err err, const char *words)
{
    struct told *told = arg;
    assert_non_null(strstr(words, "entry "));
    told->err = err;
    told->done = true;
}

static void wait_told(struct replica *replica, struct told *told, struct raft_node_entry *list,
                      size_t count)
{
    told->done = false;
    replica_apply(replica, list, count);
    while (!told->done) {
        assert_true(loop_turn(told->loop));
    }
}

static void test_entries_become_the_database_and_its_epoch(void **state)
{
    char dir[] = "/tmp/test_group.XXXXXX", path[64], command[96];
    assert_non_null(mkdtemp(dir));
    struct kv_options options = {.create = true};
    struct told told = {0};
    struct replica_events events = {on_applied, on_saved, on_failed, &told, NULL};
    struct replica *replica;
    struct kv *kv;
    struct changes changes;
    uint8_t entry[64], epoch[ENTRY_EPOCH_BYTES];
    uint32_t kept;
    snprintf(path, sizeof(path), "%s/meta", dir);
    assert_int_equal(kv_open(path, &options, &kv, NULL), GFS_OK);
    assert_int_equal(loop_new("test", &told.loop), GFS_OK);
    assert_int_equal(replica_new(kv, dir, dir, 1, told.loop, &events, &replica), GFS_OK);
    assert_int_equal(replica_applied(replica), 0);
    changes_init(&changes);
    put(&changes, "k", "v", 1);
    const struct changes *list[] = {&changes};
    struct entry_cut cut = {.list = list, .count = 1};
    size_t bytes = entry_cut_next(&cut, entry);
    entry_put_epoch(4, epoch);
    struct raft_node_entry entries[] = {
        {.index = 1, .term = 1},
        {.index = 2, .term = 1, .data = entry, .size_bytes = bytes},
        {.index = 3, .term = 1, .data = epoch, .size_bytes = sizeof(epoch)},
    };
    wait_told(replica, &told, entries, 3);
    assert_int_equal(told.applied, 3);
    assert_int_equal(told.err, GFS_OK);
    struct kv_value value;
    assert_int_equal(kv_get(kv, "k", 1, &value), GFS_OK);
    kv_value_release(&value);
    assert_int_equal(epoch_read(dir, &kept), GFS_OK);
    assert_int_equal(kept, 4);
    while (told.saved < 3) { /* flushed and noted, by a thread of its own */
        assert_true(loop_turn(told.loop));
    }
    /* Applied again, as after a start: the same database, and no epoch goes back. */
    entry_put_epoch(2, epoch);
    wait_told(replica, &told, entries, 3);
    assert_int_equal(epoch_read(dir, &kept), GFS_OK);
    assert_int_equal(kept, 4);
    replica_free(replica);
    assert_int_equal(replica_new(kv, dir, dir, 1, told.loop, &events, &replica), GFS_OK);
    assert_int_equal(replica_applied(replica), 3);
    entry[0] = 9;
    wait_told(replica, &told, entries + 1, 1);
    assert_int_equal(told.err, GFS_ERR_CORRUPT);
    replica_free(replica);
    loop_free(told.loop);
    changes_release(&changes);
    kv_close(kv);
    snprintf(command, sizeof(command), "rm -r %s", dir);
    assert_int_equal(system(command), 0);
}

/* Another master's log must not begin within a commit: it would get an end without a beginning. */
static void test_a_long_commit_ends_with_its_last_entry(void **state)
{
    char dir[] = "/tmp/test_group.XXXXXX", path[64], command[96];
    assert_non_null(mkdtemp(dir));
    struct kv_options options = {.create = true};
    struct told told = {0};
    struct replica_events events = {on_applied, on_saved, on_failed, &told, NULL};
    struct replica *replica;
    struct kv *kv;
    struct changes changes;
    size_t long_bytes = ENTRY_MAX_BYTES + 100;
    char *value = test_calloc(1, long_bytes);
    uint8_t *part = test_malloc(ENTRY_MAX_BYTES), *end = test_malloc(ENTRY_MAX_BYTES);
    snprintf(path, sizeof(path), "%s/meta", dir);
    assert_int_equal(kv_open(path, &options, &kv, NULL), GFS_OK);
    assert_int_equal(loop_new("test", &told.loop), GFS_OK);
    assert_int_equal(replica_new(kv, dir, dir, 100, told.loop, &events, &replica), GFS_OK);
    changes_init(&changes);
    put(&changes, "k", value, long_bytes);
    const struct changes *list[] = {&changes};
    struct entry_cut cut = {.list = list, .count = 1};
    struct raft_node_entry entries[] = {
        {.index = 1, .term = 1},
        {.index = 2, .term = 1, .data = part, .size_bytes = entry_cut_next(&cut, part)},
        {.index = 3, .term = 1, .data = end, .size_bytes = entry_cut_next(&cut, end)},
        {.index = 4, .term = 1, .data = part, .size_bytes = ENTRY_MAX_BYTES},
        {.index = 5, .term = 2},
    };
    wait_told(replica, &told, entries, 2);
    assert_int_equal(told.applied, 2);
    assert_int_equal(replica_ended(replica), 1);
    wait_told(replica, &told, entries + 2, 2);
    assert_int_equal(told.applied, 4);
    assert_int_equal(replica_ended(replica), 3);
    wait_told(replica, &told, entries + 4, 1); /* its leader was lost before it ended */
    assert_int_equal(replica_ended(replica), 5);
    assert_int_equal(told.err, GFS_OK);
    replica_free(replica);
    loop_free(told.loop);
    changes_release(&changes);
    kv_close(kv);
    test_free(value);
    test_free(part);
    test_free(end);
    snprintf(command, sizeof(command), "rm -r %s", dir);
    assert_int_equal(system(command), 0);
}

/* A master that stops frees its log while the news of the last list waits in the mailbox. */
static void test_the_list_is_not_read_after_the_stop(void **state)
{
    char dir[] = "/tmp/test_group.XXXXXX", path[64], command[96];
    assert_non_null(mkdtemp(dir));
    struct kv_options options = {.create = true};
    struct told told = {0};
    struct replica_events events = {on_applied, on_saved, on_failed, &told, NULL};
    struct raft_node_entry entry = {.index = 1, .term = 1};
    struct replica *replica;
    struct kv *kv;
    snprintf(path, sizeof(path), "%s/meta", dir);
    assert_int_equal(kv_open(path, &options, &kv, NULL), GFS_OK);
    assert_int_equal(loop_new("test", &told.loop), GFS_OK);
    assert_int_equal(replica_new(kv, dir, dir, 100, told.loop, &events, &replica), GFS_OK);
    replica_apply(replica, &entry, 1);
    replica_stop(replica);
    memset(&entry, 0xdd, sizeof(entry));
    loop_free(told.loop);
    assert_int_equal(told.applied, 1);
    replica_free(replica);
    kv_close(kv);
    snprintf(command, sizeof(command), "rm -r %s", dir);
    assert_int_equal(system(command), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_list_of_masters_and_lists_that_are_none),
        cmocka_unit_test(test_one_that_joins_names_the_others),
        cmocka_unit_test(test_the_first_one_founds_when_all_are_new),
        cmocka_unit_test(test_the_others_wait_for_it_and_take_part),
        cmocka_unit_test(test_an_emptied_majority_founds_nothing),
        cmocka_unit_test(test_other_lists_and_copied_directories_are_refused),
        cmocka_unit_test(test_one_that_joins_founds_nothing_and_waits_to_be_added),
        cmocka_unit_test(test_one_that_was_taken_out_hears_it_from_who_leads),
        cmocka_unit_test(test_changes_go_through_entries_whole),
        cmocka_unit_test(test_an_entry_that_is_none_is_an_error),
        cmocka_unit_test(test_entries_become_the_database_and_its_epoch),
        cmocka_unit_test(test_a_long_commit_ends_with_its_last_entry),
        cmocka_unit_test(test_the_list_is_not_read_after_the_stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
