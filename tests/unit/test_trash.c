/* The trash: what is removed or replaced, kept, brought back and given back. */
#include "trash_fixture.h"

#include <time.h>

#include "master/fs/inodes/inode.h"
#include "master/fs/inodes/policy.h"

static void test_the_newest_of_a_path_comes_back(void **state)
{
    struct fixture fx;
    fixture_open(&fx);
    assert_int_equal(fixture_mkdir(&fx, "/d/e", true), GFS_OK);
    for (uint64_t length = 1; length <= 2; length++) {
        make_file(&fx, "/d/e/f", length);
        assert_int_equal(discard(&fx, "/d/e//f/"), GFS_OK);
        fx.now_ms += 10;
    }
    make_file(&fx, "/d/e/f", 3);
    assert_int_equal(discard(&fx, "/d"), GFS_OK);
    load_anew(&fx);
    assert_int_equal(undelete(&fx, "/d", NULL, false), GFS_ERR_IS_DIR);
    assert_int_equal(undelete(&fx, "/x", NULL, false), GFS_ERR_NOT_FOUND);
    assert_int_equal(undelete(&fx, "/", NULL, true), GFS_ERR_PERM);
    /* Out of the tree first, then those before it. */
    for (uint64_t length = 3; length >= 1; length--) {
        assert_int_equal(undelete(&fx, "/d/e/f", NULL, false), GFS_OK);
        assert_int_equal(length_of(&fx, "/d/e/f"), length);
        assert_int_equal(undelete(&fx, "/d/e/f", NULL, false),
                         length > 1 ? GFS_ERR_EXISTS : GFS_ERR_NOT_FOUND);
        assert_int_equal(fixture_rename(&fx, "/d/e/f", "/kept", false), GFS_OK);
        load_anew(&fx);
    }
    assert_int_equal(undelete(&fx, "/d/e/f", NULL, false), GFS_ERR_NOT_FOUND);
    make_file(&fx, "/file", 1);
    assert_int_equal(undelete(&fx, "/d/e", "/file/e", true), GFS_ERR_NOT_DIR);
    assert_int_equal(undelete(&fx, "/d/e", "/", true), GFS_ERR_EXISTS);
    assert_int_equal(undelete(&fx, "/d/e", "/new/e", true), GFS_OK);
    assert_int_equal(undelete(&fx, "/d", NULL, true), GFS_ERR_EXISTS);
    fixture_close(&fx);
}

static void test_what_is_in_the_trash_is_read_and_not_changed(void **state)
{
    struct fixture fx;
    struct inode *inode, *same;
    fixture_open(&fx);
    assert_int_equal(fixture_mkdir(&fx, "/d", false), GFS_OK);
    make_file(&fx, "/d/f", 5);
    assert_int_equal(fixture_lookup(&fx, "/d/f", &inode), GFS_OK);
    uint64_t id = inode_id(inode);
    assert_int_equal(discard(&fx, "/d"), GFS_OK);
    for (int turn = 0; turn < 2; turn++) {
        while (ns_reap(fx.ns, 10, fx.now_ms, &fx.changes)) {
        }
        assert_int_equal(ns_inode(fx.ns, id, &inode), GFS_OK);
        assert_int_equal(ns_inode_live(fx.ns, id, &same), GFS_ERR_STALE_HANDLE);
        assert_non_null(ns_chunk_at(fx.ns, inode, 0));
        load_anew(&fx);
    }
    assert_int_equal(undelete(&fx, "/d", "/e", true), GFS_OK);
    assert_int_equal(ns_inode_live(fx.ns, id, &same), GFS_OK);
    assert_int_equal(length_of(&fx, "/e/f"), 5);
    fixture_close(&fx);
}

static void test_its_time_ends_and_so_does_what_was_moved(void **state)
{
    struct fixture fx;
    struct ns_counters counters;
    struct ns_trash_entry entry;
    struct inode *inode;
    fixture_open(&fx);
    make_file(&fx, "/a", 1);
    make_file(&fx, "/b", 2);
    assert_int_equal(ns_rename(fx.ns, RESOLVED(fx.ns, "/a", 2), RESOLVED(fx.ns, "/b", 2), false,
                               &BIN, &BIN, fx.now_ms, &fx.changes),
                     GFS_OK);
    assert_int_equal(ns_trash_find(fx.ns, "/b", 2, &entry, &inode), GFS_OK);
    assert_int_equal(entry.bytes, 2);
    assert_int_equal(entry.removed_ms, fx.now_ms);
    assert_memory_equal(entry.by, "10.0.0.9", entry.by_bytes);
    pass_time(&fx, 7000);
    const struct ns_bin longer = {.by = "", .keep_s = 20};
    assert_int_equal(ns_remove(fx.ns, RESOLVED(fx.ns, "/b", 2), false, false, &longer, fx.now_ms,
                               &fx.changes),
                     GFS_OK);
    struct {
        int64_t after_ms;
        uint64_t entries;
    } steps[] = {{0, 2}, {2999, 2}, {1, 1}, {7000, 1}, {9999, 1}, {1, 0}};
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        pass_time(&fx, steps[i].after_ms);
        for (int turn = 0; turn < 3; turn++) {
            ns_trash_expire(fx.ns, 10, 2, fx.now_ms, &fx.changes);
        }
        ns_counters(fx.ns, &counters);
        assert_int_equal(counters.kept_entries, steps[i].entries);
        load_anew(&fx);
    }
    ns_counters(fx.ns, &counters);
    assert_int_equal(counters.files, 0);
    assert_int_equal(counters.chunks, 0);
    fixture_close(&fx);
}

static void
test_the_past_begins_when_it_was_switched_on_and_ends_with_what_is_forgotten(void **state)
{
    struct fixture fx;
    int64_t since_ms;
    struct inode *inode;
    fixture_open(&fx);
    assert_false(ns_history_begin(fx.ns, &since_ms));
    fx.now_ms += 1000;
    assert_int_equal(ns_history_keep(fx.ns, true, fx.now_ms, &fx.changes), GFS_OK);
    load_anew(&fx);
    assert_true(ns_history_begin(fx.ns, &since_ms));
    assert_int_equal(since_ms, fx.now_ms);
    fx.now_ms += 1000;
    make_file(&fx, "/a", 7);
    int64_t made_ms = fx.now_ms;
    assert_int_equal(ns_lookup_at(fx.ns, MAY_ALL, ADDRESS("/a"), made_ms - 1, &(struct ns_trace){0},
                                  &inode),
                     GFS_ERR_NOT_FOUND);
    assert_int_equal(ns_lookup_at(fx.ns, MAY_ALL, ADDRESS("/a"), made_ms, &(struct ns_trace){0},
                                  &inode),
                     GFS_OK);
    fx.now_ms += 1000;
    assert_int_equal(discard(&fx, "/a"), GFS_OK);
    assert_int_equal(ns_lookup_at(fx.ns, MAY_ALL, ADDRESS("/a"), fx.now_ms - 1,
                                  &(struct ns_trace){0}, &inode),
                     GFS_OK);
    assert_int_equal(ns_lookup_at(fx.ns, MAY_ALL, ADDRESS("/a"), fx.now_ms, &(struct ns_trace){0},
                                  &inode),
                     GFS_ERR_NOT_FOUND);
    /* Given back for lack of space: 3 replicas of 7 bytes. */
    assert_int_equal(ns_trash_give_back(fx.ns, 1, 10, fx.now_ms, &fx.changes), 21);
    assert_int_equal(ns_trash_give_back(fx.ns, 1, 10, fx.now_ms, &fx.changes), 0);
    load_anew(&fx);
    assert_true(ns_history_begin(fx.ns, &since_ms));
    assert_int_equal(since_ms, fx.now_ms);
    assert_int_equal(ns_history_keep(fx.ns, false, fx.now_ms, &fx.changes), GFS_OK);
    load_anew(&fx);
    assert_false(ns_history_begin(fx.ns, &since_ms));
    fixture_close(&fx);
}

static double cpu_s(void)
{
    struct timespec now;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

#define REPLACED 30000

/* Removes so many files, of one name or of as many, asks for something below that name, and lets
 * their time end. */
static double time_of_removals(bool one_name)
{
    struct fixture fx;
    struct ns_counters counters;
    struct inode *inode;
    char path[32] = "/f";
    fixture_open(&fx);
    double began_s = cpu_s();
    for (int i = 0; i < REPLACED; i++) {
        if (!one_name) {
            snprintf(path, sizeof(path), "/f%d", i);
        }
        assert_int_equal(fixture_create(&fx, path, true, false, &inode), GFS_OK);
        fx.now_ms++;
        assert_int_equal(discard(&fx, path), GFS_OK);
        changes_clear(&fx.changes);
    }
    assert_int_equal(undelete(&fx, "/f/x", NULL, false),
                     one_name ? GFS_ERR_TOO_LARGE : GFS_ERR_NOT_FOUND);
    assert_int_equal(ns_lookup_at(fx.ns, MAY_ALL, ADDRESS(path), fx.now_ms - 1,
                                  &(struct ns_trace){0}, &inode),
                     GFS_OK);
    pass_time(&fx, 10000000);
    for (int turn = 0; turn < 2; turn++) {
        ns_trash_expire(fx.ns, 10, 2 * REPLACED, fx.now_ms, &fx.changes);
    }
    double took_s = cpu_s() - began_s;
    ns_counters(fx.ns, &counters);
    assert_int_equal(counters.kept_entries, 0);
    fixture_close(&fx);
    return took_s;
}

static void test_a_name_that_is_replaced_all_the_time_costs_no_more_than_others(void **state)
{
    double others_s = time_of_removals(false);
    double one_s = time_of_removals(true);
    if (one_s > 10 * others_s) {
        fail_msg("%.3f s for one name, %.3f s for as many names as removals", one_s, others_s);
    }
}

static struct inode *keep_for(struct fixture *fx, const char *path, uint64_t keep_s)
{
    struct inode *dir;
    const struct policy_change change = {.key = POLICY_TRASH_S, .value = keep_s};
    assert_int_equal(fixture_mkdir(fx, path, true), GFS_OK);
    assert_int_equal(fixture_lookup(fx, path, &dir), GFS_OK);
    assert_int_equal(ns_policy_set(fx->ns, dir, &change, 1, fx->now_ms, &fx->changes), GFS_OK);
    changes_clear(&fx->changes);
    return dir;
}

static void test_the_longest_time_below_a_directory_is_found_in_bounded_time(void **state)
{
    struct fixture fx;
    char path[32];
    fixture_open(&fx);
    struct inode *small = keep_for(&fx, "/small", 900), *large = keep_for(&fx, "/large", 900);
    keep_for(&fx, "/elsewhere", 1000);
    keep_for(&fx, "/small/a/b", 50);
    for (int i = 0; i < 3000; i++) {
        snprintf(path, sizeof(path), "/large/a/%d", i);
        keep_for(&fx, path, i == 2900 ? 70 : 10);
    }
    assert_int_equal(ns_policy_highest_below(fx.ns, large, POLICY_TRASH_S), 70);
    for (int i = 0; i < 60000; i++) {
        snprintf(path, sizeof(path), "/home/a/b/c/%d", i);
        keep_for(&fx, path, 100);
    }
    keep_for(&fx, "/large/last", 500);
    double began_s = cpu_s();
    assert_int_equal(ns_policy_highest_below(fx.ns, small, POLICY_TRASH_S), 50);
    assert_int_equal(ns_policy_highest_below(fx.ns, large, POLICY_TRASH_S), 500);
    print_message("among 63,000 policies: %.1f ms\n", (cpu_s() - began_s) * 1000);
    fixture_close(&fx);
}

static uint32_t height(const struct past_table *table, uint32_t ref)
{
    if (ref == 0) {
        return 0;
    }
    const struct past *past = slab_at(&table->slab, ref);
    uint32_t left = height(table, past->left), right = height(table, past->right);
    return 1 + (left > right ? left : right);
}

static void test_a_listing_goes_on_behind_a_record_that_is_gone_in_few_steps(void **state)
{
    const uint64_t count = 20000;
    struct past_table table;
    past_init(&table, 12345);
    for (uint64_t i = 0; i < count; i++) {
        struct past past = {.text = (uint8_t *)strdup("f"), .text_bytes = 1, .name_bytes = 1};
        assert_int_equal(past_reserve(&table, 1), GFS_OK);
        past_add(&table, &past);
    }
    for (uint64_t i = 0; i < count; i++) {
        uint64_t seq = 1 + i * 7919 % count;
        if (seq % 4 != 0) {
            past_drop(&table, past_find(&table, seq));
        }
    }
    assert_in_range(height(&table, table.by_seq), 1, 40);

    /* The queue is hidden, so a search that walks it finds nothing. */
    struct past_list queue = table.queue;
    table.queue = (struct past_list){0};
    for (uint64_t seq = 0; seq <= count; seq++) {
        const struct past *next = past_behind(&table, &(struct past_place){.seq = seq});
        assert_int_equal(next != NULL ? next->seq : 0, seq < count ? seq / 4 * 4 + 4 : 0);
        assert_int_equal(past_find(&table, seq) != NULL, seq > 0 && seq % 4 == 0);
    }
    assert_null(past_behind(&table, &(struct past_place){.seq = UINT64_MAX}));
    table.queue = queue;
    past_release(&table);
}

static void remove_often(struct fixture *fx, const char *path, int count)
{
    for (int i = 0; i < count; i++) {
        assert_int_equal(fixture_mkdir(fx, path, true), GFS_OK);
        assert_int_equal(discard(fx, path), GFS_OK);
        changes_clear(&fx->changes);
    }
}

static void test_undelete_says_when_it_gives_up_the_search(void **state)
{
    struct fixture fx;
    fixture_open(&fx);
    assert_int_equal(fixture_mkdir(&fx, "/tmp/job", true), GFS_OK);
    make_file(&fx, "/tmp/job/near", 1);
    make_file(&fx, "/tmp/job/far", 2);
    assert_int_equal(discard(&fx, "/tmp/job"), GFS_OK);
    remove_often(&fx, "/tmp/job", 3000);
    assert_int_equal(undelete(&fx, "/tmp/job/missing", NULL, false), GFS_ERR_NOT_FOUND);
    assert_int_equal(undelete(&fx, "/tmp/job/near", "/near", false), GFS_OK);
    remove_often(&fx, "/tmp/job", 1000);
    assert_int_equal(undelete(&fx, "/tmp/job/missing", NULL, false), GFS_ERR_TOO_LARGE);
    assert_int_equal(undelete(&fx, "/tmp/job/far", NULL, false), GFS_ERR_TOO_LARGE);

    /* Older removals do not hide a newer one, whether its path is longer or shorter. */
    const char *removed[] = {"/tmp/job/new", "/tmp"};
    assert_int_equal(fixture_mkdir(&fx, "/tmp/job", true), GFS_OK);
    make_file(&fx, "/tmp/job/new", 3);
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(discard(&fx, removed[i]), GFS_OK);
        assert_int_equal(undelete(&fx, "/tmp/job/new", NULL, false), GFS_OK);
        assert_int_equal(length_of(&fx, "/tmp/job/new"), 3);
    }
    fixture_close(&fx);
}

static uint32_t span_height(const struct past_table *table, uint32_t ref)
{
    if (ref == 0) {
        return 0;
    }
    const struct past *past = slab_at(&table->slab, ref);
    uint32_t earlier = span_height(table, past->earlier), later = span_height(table, past->later);
    return 1 + (earlier > later ? earlier : later);
}

static void test_what_a_name_stood_for_is_found_without_a_walk(void **state)
{
    const struct path_name name = {(const uint8_t *)"f", 1};
    struct past_table table;
    unsigned seed = 1;
    int64_t now_ms = 100;
    past_init(&table, 12345);
    for (uint64_t seq = 1; seq <= 3000; seq++) {
        struct past past = {.text = (uint8_t *)strdup("f"), .text_bytes = 1, .name_bytes = 1};
        past.from_ms = now_ms + (seq % 500 == 0 ? -50 : rand_r(&seed) % 2); /* The clock jumps. */
        past.to_ms = now_ms = past.from_ms + rand_r(&seed) % 3;
        assert_int_equal(past_reserve(&table, 1), GFS_OK);
        past_add(&table, &past);
        struct past *gone = past_find(&table, seq % 7 == 0 ? seq : rand_r(&seed) % (2 * seq));
        if (gone != NULL) {
            past_drop(&table, gone);
        }
    }
    struct past *newest = slab_at(&table.slab, table.queue.last);
    assert_in_range(span_height(&table, newest->earlier), 1, 40);
    newest->of_place.older = 0; /* The strand is hidden, so a walk along it finds nothing. */
    for (int64_t at_ms = 0; at_ms <= now_ms + 100; at_ms++) {
        const struct past *wanted = NULL;
        for (struct past *past = past_first(&table); past != NULL; past = past_next(&table, past)) {
            wanted = past->from_ms <= at_ms && at_ms < past->to_ms ? past : wanted;
        }
        assert_ptr_equal(past_at(&table, 0, &name, at_ms), wanted);
    }
    past_release(&table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_newest_of_a_path_comes_back),
        cmocka_unit_test(test_what_is_in_the_trash_is_read_and_not_changed),
        cmocka_unit_test(test_its_time_ends_and_so_does_what_was_moved),
        cmocka_unit_test(
            test_the_past_begins_when_it_was_switched_on_and_ends_with_what_is_forgotten),
        cmocka_unit_test(test_a_name_that_is_replaced_all_the_time_costs_no_more_than_others),
        cmocka_unit_test(test_the_longest_time_below_a_directory_is_found_in_bounded_time),
        cmocka_unit_test(test_a_listing_goes_on_behind_a_record_that_is_gone_in_few_steps),
        cmocka_unit_test(test_undelete_says_when_it_gives_up_the_search),
        cmocka_unit_test(test_what_a_name_stood_for_is_found_without_a_walk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
