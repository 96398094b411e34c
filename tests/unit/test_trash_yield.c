/* The trash yields to the limits that it counts against, and only when that helps. */
#include "trash_fixture.h"

#include "master/fs/inodes/inode.h"
#include "master/fs/trash/trash.h"
#include "master/fs/tree/tree.h"

#define OK(call)    assert_int_equal(call, GFS_OK)
#define LOOK        7U
#define XATTR_BYTES 1000U /* what one attribute counts */

static struct fixture fx;
static struct ns_yield yield;

static int begin(void **state)
{
    fixture_open(&fx);
    yield = (struct ns_yield){.limit = LIMIT_XATTR_MEMORY};
    ns_set_memory_limits(fx.ns, 0, 100ULL * XATTR_BYTES);
    return 0;
}

static int end(void **state)
{
    ns_yield_release(&yield);
    fixture_close(&fx);
    return 0;
}

static const char *numbered(const char *prefix, unsigned number)
{
    static char path[64];
    snprintf(path, sizeof(path), "%s%u", prefix, number);
    return path;
}

static struct inode *find(const char *path)
{
    struct inode *inode = NULL;
    OK(fixture_lookup(&fx, path, &inode));
    return inode;
}

static enum gfs_err set_xattr(const char *path)
{
    static const uint8_t value[XATTR_BYTES - RARE_ITEM_BYTES - DEDUP_OVERHEAD_BYTES - 10];
    const struct ns_xattr_edit edit = {
        {(const uint8_t *)"user.a", 6}, {value, sizeof(value)}, false, false, false};
    struct ns_draft draft;
    ns_draft_init(&draft, fx.ns, find(path), &(struct ns_setattr_args){0});
    OK(ns_draft_xattr(&draft, &edit));
    enum gfs_err err = ns_setattr(fx.ns, find(path), &draft.args, fx.now_ms, &fx.changes);
    ns_draft_release(&draft);
    return err;
}

static void make_objects(const char *prefix, unsigned count, bool removed)
{
    for (unsigned i = 0; i < count; i++) {
        make_file(&fx, numbered(prefix, i), 1);
        OK(set_xattr(numbered(prefix, i)));
        if (removed) {
            OK(discard(&fx, numbered(prefix, i)));
        }
    }
}

static void run(void)
{
    bool more = true;
    for (unsigned turn = 0; more && ns_yield_is_due(fx.ns, &yield); turn++) {
        uint64_t before = fx.ns->files;
        more = ns_yield_run(fx.ns, &yield, true, LOOK, fx.now_ms, &fx.changes);
        assert_true(turn < 100000 && before - fx.ns->files <= 2ULL * LOOK);
    }
}

static bool in_trash(const char *path)
{
    struct ns_trash_entry entry;
    struct inode *inode = NULL;
    return ns_trash_find(fx.ns, path, strlen(path), &entry, &inode) == GFS_OK;
}

static uint64_t percent(void)
{
    return limit_percent(ns_limit_use(fx.ns, yield.limit));
}

static void the_oldest_entries_that_hold_some_go_also_after_a_load(void **state)
{
    make_file(&fx, "/plain", 1);
    OK(discard(&fx, "/plain"));
    make_objects("/a", 90, true);
    run();
    assert_int_equal(percent(), 90);
    make_objects("/b", 1, true);
    load_anew(&fx);
    ns_set_memory_limits(fx.ns, 0, 100ULL * XATTR_BYTES);
    run();
    assert_int_equal(percent(), 85);
    assert_true(in_trash("/plain") && !in_trash("/a5") && in_trash("/a6") && in_trash("/b0"));
}

static void a_tree_goes_only_if_it_holds_some(void **state)
{
    OK(fixture_mkdir(&fx, "/plain", false));
    OK(fixture_mkdir(&fx, "/tree/below", true));
    for (unsigned i = 0; i < 30; i++) {
        make_file(&fx, numbered("/plain/", i), 1);
        make_file(&fx, numbered("/tree/a", i), 1);
    }
    make_objects("/tree/below/", 50, false);
    OK(discard(&fx, "/plain"));
    OK(discard(&fx, "/tree"));
    make_objects("/later", 45, true);
    run();
    assert_true(in_trash("/plain") && !in_trash("/tree") && in_trash("/later0"));
    assert_true(percent() <= 90);
}

static void nothing_goes_if_live_files_exceed_a_lowered_limit(void **state)
{
    make_objects("/live", 50, false);
    make_objects("/gone", 30, true);
    ns_set_memory_limits(fx.ns, 0, 50ULL * XATTR_BYTES);
    run();
    assert_false(ns_yield_ask(fx.ns, &yield, 1));
    run();
    assert_int_equal(fx.ns->trash.past.totals.entries, 30);
    OK(discard(&fx, "/live0"));
    assert_true(ns_yield_ask(fx.ns, &yield, XATTR_BYTES));
    run();
    make_objects("/new", 1, false);
}

static void the_trash_keeps_a_part_of_what_live_files_leave(void **state)
{
    make_objects("/live", 88, false);
    for (unsigned i = 0; i < 40; i++) {
        make_objects("/key", 1, true);
        run();
        assert_in_range(fx.ns->trash.past.totals.entries, i < 6 ? i + 1 : 6, 9);
    }
}

static void a_large_request_gets_what_it_needs_if_that_is_possible(void **state)
{
    make_objects("/live", 30, false);
    make_objects("/gone", 50, true);
    assert_false(ns_yield_ask(fx.ns, &yield, 71ULL * XATTR_BYTES));
    run();
    assert_int_equal(percent(), 80);
    assert_true(ns_yield_ask(fx.ns, &yield, 60ULL * XATTR_BYTES));
    run();
    assert_int_equal(percent(), 40);
}

static void entries_whose_files_would_stay_are_kept(void **state)
{
    make_objects("/f", 2, false);
    OK(fixture_mkdir(&fx, "/link", false));
    OK(fixture_link(&fx, "/f0", "/link/f"));
    ns_hold(fx.ns, find("/f1"));
    OK(discard(&fx, "/link"));
    OK(discard(&fx, "/f1"));
    make_objects("/gone", 95, true);
    fx.ns->open_files.holds_all = true;
    run();
    assert_int_equal(fx.ns->trash.past.totals.entries, 97);
    fx.ns->open_files.holds_all = false;
    assert_false(ns_yield_run(fx.ns, &yield, false, 1000, fx.now_ms, &fx.changes));
    assert_int_equal(fx.ns->trash.past.totals.entries, 97);
    run();
    assert_true(percent() <= 90 && in_trash("/link") && in_trash("/f1"));
}

static void it_yields_to_memory_inodes_and_chunks(void **state)
{
    uint64_t *const options[] = {&fx.ns->options.memory_max_bytes, &fx.ns->options.inodes_max,
                                 &fx.ns->options.chunks_max};
    const enum limit limits[] = {LIMIT_METADATA_MEMORY, LIMIT_INODES, LIMIT_CHUNKS};
    for (size_t i = 0; i < 3; i++) {
        uint64_t before = *options[i];
        ns_yield_release(&yield);
        yield.limit = limits[i];
        *options[i] = i == 0 ? 20000 : 50;
        for (unsigned turn = 0; turn < 200; turn++) {
            run();
            make_file(&fx, "/key", 1);
            OK(discard(&fx, "/key"));
        }
        assert_in_range(percent(), 80, 95);
        *options[i] = before;
    }
}

static void it_yields_to_policies(void **state)
{
    const struct policy_change change = {.key = POLICY_QUOTA_FILES, .value = 5};
    yield.limit = LIMIT_POLICIES;
    OK(fixture_mkdir(&fx, "/tree", false));
    for (unsigned i = 0; i <= POLICY_DIRECTORIES_MAX; i++) {
        const char *path = numbered(i < 100 ? "/tree/" : "/", i);
        OK(fixture_mkdir(&fx, path, false));
        assert_int_equal(ns_policy_set(fx.ns, find(path), &change, 1, fx.now_ms, &fx.changes),
                         i < POLICY_DIRECTORIES_MAX ? GFS_OK : GFS_ERR_BUSY);
        changes_clear(&fx.changes);
    }
    assert_int_equal(ns_take_excess(fx.ns).limit, LIMIT_POLICIES);
    OK(discard(&fx, "/tree"));
    run();
    assert_int_equal(ns_limit_use(fx.ns, LIMIT_POLICIES).used, POLICY_DIRECTORIES_MAX - 100);
}

static enum gfs_err create_as(const char *path, uint32_t uid)
{
    const struct ns_create_args args = {.uid = uid};
    struct inode *inode = NULL;
    bool created = false;
    changes_clear(&fx.changes);
    return ns_create(fx.ns, RESOLVED(fx.ns, path, strlen(path)), &args, fx.now_ms, &fx.changes,
                     &inode, &created);
}

static void an_owner_is_freed_only_if_all_its_files_are_in_the_trash(void **state)
{
    yield.limit = LIMIT_OWNERS;
    for (uint32_t uid = 1; uid < NS_OWNERS_MAX; uid++) {
        OK(create_as(numbered("/", uid), uid));
    }
    OK(create_as("/also7", 7));
    OK(create_as("/also8", 8));
    OK(discard(&fx, "/7"));
    OK(discard(&fx, "/8"));
    assert_int_equal(create_as("/new", 100000), GFS_ERR_CANNOT_MEET);
    assert_false(ns_yield_ask(fx.ns, &yield, 1));
    OK(discard(&fx, "/also8"));
    assert_true(ns_yield_ask(fx.ns, &yield, 1));
    run();
    OK(create_as("/new", 100000));
    assert_true(in_trash("/7") && !in_trash("/8") && !in_trash("/also8"));
}

static void names_in_the_trash_yield_to_a_new_link(void **state)
{
    make_file(&fx, "/f", 1);
    for (unsigned i = 1; i < NS_LINKS_MAX; i++) {
        char path[32];
        snprintf(path, sizeof(path), "/%u/f", i);
        OK(fixture_mkdir(&fx, numbered("/", i), false));
        OK(fixture_link(&fx, "/f", path));
    }
    assert_int_equal(ns_yield_link(fx.ns, find("/f"), fx.now_ms, &fx.changes),
                     GFS_ERR_TOO_MANY_LINKS);
    OK(discard(&fx, "/9"));
    OK(discard(&fx, "/2"));
    for (unsigned retry = 0; retry < 2; retry++) {
        assert_int_equal(ns_yield_link(fx.ns, find("/f"), fx.now_ms, &fx.changes), GFS_ERR_BUSY);
    }
    while (ns_reap(fx.ns, 100, fx.now_ms, &fx.changes)) {
    }
    OK(fixture_link(&fx, "/f", "/new"));
    assert_true(!in_trash("/9") && in_trash("/2"));
}

static void a_warning_ends_well_below_where_it_begins(void **state)
{
    assert_false(limit_is_near((struct limit_use){79, 100}, false));
    assert_true(limit_is_near((struct limit_use){80, 100}, false));
    assert_true(limit_is_near((struct limit_use){70, 100}, true));
    assert_false(limit_is_near((struct limit_use){69, 100}, true));
    assert_false(limit_is_near((struct limit_use){0, 0}, false));
    assert_true(limit_is_near((struct limit_use){UINT64_MAX, 1}, false));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_oldest_entries_that_hold_some_go_also_after_a_load),
        TEST(a_tree_goes_only_if_it_holds_some),
        TEST(nothing_goes_if_live_files_exceed_a_lowered_limit),
        TEST(the_trash_keeps_a_part_of_what_live_files_leave),
        TEST(a_large_request_gets_what_it_needs_if_that_is_possible),
        TEST(entries_whose_files_would_stay_are_kept),
        TEST(it_yields_to_memory_inodes_and_chunks),
        TEST(it_yields_to_policies),
        TEST(an_owner_is_freed_only_if_all_its_files_are_in_the_trash),
        TEST(names_in_the_trash_yield_to_a_new_link),
        cmocka_unit_test(a_warning_ends_well_below_where_it_begins),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
