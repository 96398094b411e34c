/* Hard links, exchange and open files without a name: the rules of docs/reference/attributes.md. */
#include "trash_fixture.h"

#include "master/fs/files/orphans.h"
#include "master/fs/files/recount.h"
#include "master/fs/inodes/attrs.h"
#include "master/fs/inodes/link_table.h"

static struct fixture fx;

static int setup(void **state)
{
    fixture_open(&fx);
    assert_int_equal(fixture_mkdir(&fx, "/a", false), GFS_OK);
    assert_int_equal(fixture_mkdir(&fx, "/b", false), GFS_OK);
    make_file(&fx, "/a/f", 100);
    return 0;
}

static int teardown(void **state)
{
    load_anew(&fx);
    fixture_close(&fx);
    return 0;
}

static struct inode *find(const char *path)
{
    struct inode *inode = NULL;
    assert_int_equal(fixture_lookup(&fx, path, &inode), GFS_OK);
    return inode;
}

static struct inode_attr attr_of(const struct inode *inode)
{
    struct inode_attr attr;
    ns_attr(fx.ns, inode, &attr);
    return attr;
}

static uint32_t nlink(const char *path)
{
    return attr_of(find(path)).nlink;
}

static uint64_t bytes_below(const char *path)
{
    return attr_of(find(path)).below_bytes;
}

static struct ns_counters counters(void)
{
    struct ns_counters all;
    ns_counters(fx.ns, &all);
    return all;
}

static void add_link(const char *from, const char *to)
{
    assert_int_equal(fixture_link(&fx, from, to), GFS_OK);
}

static enum gfs_err exchange(const char *a, const char *b)
{
    return ns_exchange(fx.ns, RESOLVED(fx.ns, a, strlen(a)), RESOLVED(fx.ns, b, strlen(b)), &BIN,
                       &BIN, fx.now_ms, &fx.changes);
}

static void set_policy(const char *path, enum policy_key key, uint64_t value)
{
    const struct policy_change change = {.key = key, .value = value};
    assert_int_equal(ns_policy_set(fx.ns, find(path), &change, 1, fx.now_ms, &fx.changes), GFS_OK);
}

static enum gfs_err grow(struct inode *file, uint64_t length_bytes)
{
    return ns_commit(fx.ns, file, length_bytes, NULL, 0, fx.now_ms, &fx.changes);
}

static void reap(void)
{
    while (ns_reap(fx.ns, 100, fx.now_ms, &fx.changes)) {
    }
}

static void empty_trash(void)
{
    pass_time(&fx, 2000);
    while (past_first(&fx.ns->trash.past) != NULL) {
        ns_trash_expire(fx.ns, 1, 100, fx.now_ms, &fx.changes);
    }
    reap();
}

static void bad_links_are_refused_and_change_nothing(void **state)
{
    struct inode *anonymous;
    assert_int_equal(fixture_create(&fx, "/x", false, true, &anonymous), GFS_OK);
    fixture_save(&fx);
    assert_int_equal(fixture_link(&fx, "/a", "/b/d"), GFS_ERR_PERM);
    assert_int_equal(fixture_link(&fx, "/a/f", "/a/f"), GFS_ERR_EXISTS);
    assert_int_equal(fixture_link(&fx, "/a/f", "/"), GFS_ERR_EXISTS);
    assert_int_equal(fixture_link(&fx, "/a/f", "/c/g"), GFS_ERR_NOT_FOUND);
    assert_int_equal(fixture_link(&fx, "/a/f", "/a/f/g"), GFS_ERR_NOT_DIR);
    assert_int_equal(ns_link(fx.ns, anonymous, RESOLVED(fx.ns, "/x", 2), fx.now_ms, &fx.changes),
                     GFS_ERR_NOT_FOUND);
    assert_true(changes_empty(&fx.changes));
}

static void a_directory_counts_its_subdirectories(void **state)
{
    assert_int_equal(nlink("/"), 4);
    assert_int_equal(nlink("/a"), 2);
    assert_int_equal(fixture_rename(&fx, "/b", "/a/b", false), GFS_OK);
    load_anew(&fx);
    assert_int_equal(nlink("/"), 3);
    assert_int_equal(nlink("/a"), 3);
}

static void the_oldest_name_carries_bytes_and_policies(void **state)
{
    struct policy_value racks;
    set_policy("/b", POLICY_RACKS, 2);
    assert_int_equal(fixture_rename(&fx, "/a/f", "/b/f", false), GFS_OK);
    add_link("/b/f", "/a/g");
    assert_int_equal(fixture_rename(&fx, "/b/f", "/b/z", false), GFS_OK);
    load_anew(&fx); /* meets /a/g first */
    assert_int_equal(bytes_below("/a"), 0);
    assert_int_equal(bytes_below("/b"), 100);
    assert_true(ns_policy(fx.ns, find("/a/g"), POLICY_RACKS, &racks));
    assert_int_equal(discard(&fx, "/b/z"), GFS_OK);
    assert_int_equal(bytes_below("/a"), 100);
    assert_false(ns_policy(fx.ns, find("/a/g"), POLICY_RACKS, &racks));
}

static void a_rename_between_names_of_one_file_does_nothing(void **state)
{
    add_link("/a/f", "/b/g");
    fixture_save(&fx);
    assert_int_equal(fixture_rename(&fx, "/a/f", "/b/g", false), GFS_OK);
    assert_int_equal(fixture_rename(&fx, "/a/f", "/b/g", true), GFS_ERR_EXISTS);
    assert_int_equal(exchange("/a/f", "/b/g"), GFS_OK);
    assert_true(changes_empty(&fx.changes));
}

static void names_stay_under_one_quota(void **state)
{
    set_policy("/a", POLICY_QUOTA_FILES, 3);
    make_file(&fx, "/b/plain", 1);
    assert_int_equal(fixture_mkdir(&fx, "/a/d", false), GFS_OK);
    assert_int_equal(fixture_link(&fx, "/a/f", "/b/g"), GFS_ERR_CROSS_QUOTA);
    assert_int_equal(fixture_link(&fx, "/b/plain", "/a/g"), GFS_ERR_CROSS_QUOTA);
    add_link("/a/f", "/a/d/g");
    assert_int_equal(fixture_link(&fx, "/a/f", "/a/h"), GFS_ERR_QUOTA);
    assert_int_equal(fixture_rename(&fx, "/a/d/g", "/b/g", false), GFS_ERR_CROSS_QUOTA);
    assert_int_equal(fixture_rename(&fx, "/a/d", "/b/d", false), GFS_ERR_CROSS_QUOTA);
    assert_int_equal(exchange("/b/plain", "/a/f"), GFS_ERR_CROSS_QUOTA);
    assert_int_equal(fixture_rename(&fx, "/a", "/b/a", false), GFS_OK); /* with its quota */
}

static void only_the_last_name_goes_to_the_trash(void **state)
{
    struct inode *then = NULL;
    assert_int_equal(ns_history_keep(fx.ns, true, fx.now_ms, &fx.changes), GFS_OK);
    pass_time(&fx, 10);
    int64_t linked_ms = fx.now_ms;
    add_link("/a/f", "/b/g");
    pass_time(&fx, 10);
    uint64_t change = attr_of(find("/a/f")).change;
    assert_int_equal(discard(&fx, "/b/g"), GFS_OK);
    assert_true(attr_of(find("/a/f")).change > change);
    load_anew(&fx);
    assert_int_equal(counters().kept_entries, 0);
    assert_int_equal(undelete(&fx, "/b/g", NULL, false), GFS_ERR_NOT_FOUND);
    assert_int_equal(ns_lookup_at(fx.ns, MAY_ALL,
                                  &(struct ns_address){.path = "/b/g", .path_bytes = 4}, linked_ms,
                                  &(struct ns_trace){0}, &then),
                     GFS_OK);
    assert_ptr_equal(then, find("/a/f"));
    assert_int_equal(discard(&fx, "/a/f"), GFS_OK);
    assert_int_equal(counters().kept_bytes, 100);
}

static void a_name_outside_a_removed_tree_keeps_the_file(void **state)
{
    add_link("/a/f", "/b/g");
    assert_int_equal(discard(&fx, "/a"), GFS_OK);
    assert_int_equal(nlink("/b/g"), 1);
    assert_int_equal(bytes_below("/b"), 100);
    assert_int_equal(counters().kept_bytes, 0);
    assert_int_equal(undelete(&fx, "/a", NULL, true), GFS_OK);
    assert_int_equal(nlink("/b/g"), 2);
    assert_int_equal(discard(&fx, "/a"), GFS_OK);
    empty_trash();
    assert_int_equal(length_of(&fx, "/b/g"), 100);
    assert_int_equal(counters().chunks, 1);
}

static void the_last_name_outlives_an_older_tree_in_the_trash(void **state)
{
    add_link("/a/f", "/b/g");
    pass_time(&fx, 10);
    assert_int_equal(discard(&fx, "/a"), GFS_OK);
    pass_time(&fx, 900);
    assert_int_equal(discard(&fx, "/b/g"), GFS_OK);
    load_anew(&fx);
    pass_time(&fx, 200);
    for (int i = 0; i < 2; i++) {
        ns_trash_expire(fx.ns, 1, 100, fx.now_ms, &fx.changes);
    }
    reap();
    assert_int_equal(undelete(&fx, "/a", NULL, true), GFS_ERR_NOT_FOUND);
    assert_int_equal(undelete(&fx, "/b/g", NULL, false), GFS_OK);
    assert_int_equal(length_of(&fx, "/b/g"), 100);
}

static void many_names_are_copied_and_reaped_in_slices(void **state)
{
    enum { MANY = 4 * LINK_CHECK_MAX };
    char path[32];
    for (uint32_t i = 1; i < MANY; i++) {
        sprintf(path, "/b/%u", i);
        add_link("/a/f", path);
    }
    load_anew(&fx);
    assert_int_equal(nlink("/a/f"), MANY);
    assert_int_equal(fixture_snapshot(&fx, "/b", "/s"), GFS_OK);
    assert_int_equal(nlink("/s/7"), MANY - 1);
    assert_ptr_not_equal(find("/s/7"), find("/b/7"));
    assert_int_equal(fixture_remove(&fx, "/b", true, true), GFS_OK);
    assert_int_equal(nlink("/a/f"), 1);
    assert_true(ns_reap(fx.ns, 100, fx.now_ms, &fx.changes));
    assert_true(inode_dentry_count(fx.ns, find("/a/f")) >= MANY - 101);
    reap();
    assert_false(ns_has_links(fx.ns, find("/a")));
}

static void a_file_has_a_limit_of_names_and_is_swept_in_parts(void **state)
{
    char path[32];
    for (uint32_t i = 1; i < NS_LINKS_MAX; i++) {
        snprintf(path, sizeof(path), "/b/%05u", i);
        add_link("/a/f", path);
    }
    assert_int_equal(fixture_link(&fx, "/a/f", "/b/more"), GFS_ERR_TOO_MANY_LINKS);
    load_anew(&fx);
    assert_int_equal(nlink("/a/f"), NS_LINKS_MAX);
    assert_int_equal(discard(&fx, "/b"), GFS_OK);
    assert_in_range(nlink("/a/f"), 2, NS_LINKS_MAX - 1);
    reap();
    assert_int_equal(nlink("/a/f"), 1);
    assert_int_equal(undelete(&fx, "/b", NULL, true), GFS_OK);
    assert_int_equal(fixture_remove(&fx, "/a/f", false, false), GFS_OK);
    reap();
    assert_int_equal(nlink("/b/00007"), NS_LINKS_MAX - 1);
    assert_int_equal(bytes_below("/b"), 100);
}

static void a_tmpfile_counts_against_its_quota_and_gets_a_name(void **state)
{
    const struct ns_create_args args = {0};
    struct inode *file = NULL;
    set_policy("/a", POLICY_QUOTA_BYTES, 150);
    assert_int_equal(ns_create_tmpfile(fx.ns, find("/a/f"), &args, fx.now_ms, &fx.changes, &file),
                     GFS_ERR_NOT_DIR);
    assert_int_equal(ns_create_tmpfile(fx.ns, find("/a"), &args, fx.now_ms, &fx.changes, &file),
                     GFS_OK);
    uint64_t id = inode_id(file);
    ns_hold(fx.ns, file);
    assert_int_equal(grow(file, 51), GFS_ERR_QUOTA);
    assert_int_equal(grow(file, 50), GFS_OK);
    load_anew(&fx);
    assert_int_equal(ns_inode(fx.ns, id, &file), GFS_OK);
    ns_hold(fx.ns, file);
    assert_int_equal(attr_of(file).nlink, 0);
    assert_int_equal(ns_link(fx.ns, file, RESOLVED(fx.ns, "/b/t", 4), fx.now_ms, &fx.changes),
                     GFS_ERR_CROSS_QUOTA);
    assert_int_equal(ns_link(fx.ns, file, RESOLVED(fx.ns, "/a/t", 4), fx.now_ms, &fx.changes),
                     GFS_OK);
    assert_int_equal(nlink("/a/t"), 1);
    assert_int_equal(bytes_below("/a"), 150);
    assert_int_equal(fixture_remove(&fx, "/a/t", false, false), GFS_OK);
    assert_int_equal(ns_link(fx.ns, file, RESOLVED(fx.ns, "/a/t", 4), fx.now_ms, &fx.changes),
                     GFS_ERR_NOT_FOUND);
    ns_unhold(fx.ns, file);
    assert_int_equal(ns_create_tmpfile(fx.ns, find("/b"), &args, fx.now_ms, &fx.changes, &file),
                     GFS_OK);
    reap();
    assert_int_equal(counters().files, 1);
}

static enum gfs_err rename_with_whiteout(const char *from, const char *to)
{
    const struct ns_create_args whiteout = {.uid = 7, .mode_is_exact = true};
    return ns_rename_whiteout(fx.ns, RESOLVED(fx.ns, from, strlen(from)),
                              RESOLVED(fx.ns, to, strlen(to)), false, &BIN, &BIN, &whiteout,
                              fx.now_ms, &fx.changes);
}

static void a_rename_leaves_a_whiteout_or_changes_nothing(void **state)
{
    set_policy("/a", POLICY_QUOTA_FILES, 2);
    assert_int_equal(rename_with_whiteout("/a/f", "/a/g"), GFS_OK);
    struct inode_attr attr = attr_of(find("/a/f"));
    assert_true(attr.format == NS_FORMAT_CHAR && attr.uid == 7 && attr.nlink == 1);
    fixture_save(&fx);
    assert_int_equal(rename_with_whiteout("/a/g", "/a/h"), GFS_ERR_QUOTA);
    assert_int_equal(rename_with_whiteout("/a/g", "/b"), GFS_ERR_IS_DIR);
    assert_true(changes_empty(&fx.changes));
    assert_int_equal(rename_with_whiteout("/a/g", "/a/f"), GFS_OK);
    assert_int_equal(length_of(&fx, "/a/f"), 100);
    assert_int_equal(rename_with_whiteout("/b", "/c"), GFS_OK);
    assert_int_equal(attr_of(find("/b")).format, NS_FORMAT_CHAR);
    assert_int_equal(counters().anonymous, 0);
}

static void an_exchange_swaps_any_two_names(void **state)
{
    uint64_t file = inode_id(find("/a/f"));
    uint64_t dir = inode_id(find("/b"));
    assert_int_equal(exchange("/a/f", "/a/none"), GFS_ERR_NOT_FOUND);
    assert_int_equal(exchange("/a/f", "/a"), GFS_ERR_LOOP);
    assert_int_equal(exchange("/", "/a"), GFS_ERR_LOOP);
    set_policy("/b", POLICY_QUOTA_BYTES, 99);
    make_file(&fx, "/b/small", 1);
    assert_int_equal(exchange("/b/small", "/a/f"), GFS_ERR_QUOTA);
    assert_int_equal(exchange("/a/f", "/b"), GFS_OK);
    load_anew(&fx);
    assert_int_equal(inode_id(find("/b")), file);
    assert_int_equal(inode_id(find("/a/f")), dir);
    assert_int_equal(bytes_below("/a"), 1);
    assert_int_equal(counters().kept_entries, 0);
}

static void an_open_file_without_a_name_counts_against_its_quota(void **state)
{
    struct inode *file = find("/a/f");
    uint64_t id = inode_id(file);
    set_policy("/a", POLICY_QUOTA_BYTES, 500);
    ns_hold(fx.ns, file);
    assert_int_equal(fixture_remove(&fx, "/a/f", false, false), GFS_OK);
    reap();
    assert_int_equal(ns_inode_live(fx.ns, id, &file), GFS_OK);
    assert_int_equal(attr_of(file).nlink, 0);
    assert_int_equal(grow(file, 501), GFS_ERR_QUOTA);
    assert_int_equal(grow(file, 500), GFS_OK);

    load_anew(&fx);
    ns_hold_all(fx.ns, true);
    reap();
    assert_int_equal(bytes_below("/a"), 500);
    assert_int_equal(ns_inode(fx.ns, id, &file), GFS_OK);
    ns_hold(fx.ns, file);
    ns_hold_all(fx.ns, false);
    reap();
    ns_unhold(fx.ns, file);
    assert_int_equal(ns_inode_live(fx.ns, id, &file), GFS_ERR_STALE_HANDLE);
    reap();
    assert_int_equal(bytes_below("/a"), 0);
    assert_int_equal(counters().files + counters().chunks, 0);
}

static void an_open_file_outlives_the_trash_and_its_tree(void **state)
{
    struct inode *file = find("/a/f");
    ns_hold(fx.ns, file);
    assert_int_equal(discard(&fx, "/a"), GFS_OK);
    assert_int_equal(grow(file, 300), GFS_OK);
    assert_int_equal(counters().kept_bytes, 300);
    empty_trash();
    assert_false(ns_is_removed(fx.ns, file));
    assert_int_equal(counters().chunks, 1);
    ns_unhold(fx.ns, file);
    reap();
    assert_int_equal(counters().chunks, 0);
}

static void undelete_does_not_count_bytes_twice(void **state)
{
    set_policy("/a", POLICY_QUOTA_BYTES, 150);
    set_policy("/b", POLICY_QUOTA_BYTES, 99);
    ns_hold(fx.ns, find("/a/f"));
    assert_int_equal(discard(&fx, "/a/f"), GFS_OK);
    assert_int_equal(undelete(&fx, "/a/f", "/b/f", false), GFS_ERR_QUOTA);
    assert_int_equal(undelete(&fx, "/a/f", NULL, false), GFS_OK);

    assert_int_equal(fixture_mkdir(&fx, "/a/d", false), GFS_OK);
    add_link("/a/f", "/a/d/g");
    assert_int_equal(discard(&fx, "/a/d"), GFS_OK);
    assert_int_equal(undelete(&fx, "/a/d/g", NULL, false), GFS_OK);
    assert_int_equal(bytes_below("/a"), 100);
}

static void a_recursive_change_reaches_names_outside_the_tree(void **state)
{
    struct ns_goal change;
    add_link("/a/f", "/b/g");
    add_link("/a/f", "/b/h");
    ns_goal_init(&change, inode_id(find("/b")), 2, true);
    change.attr = (struct ns_setattr_args){.set_mode = true, .mode = 0750};
    for (bool more = true; more;) {
        assert_int_equal(ns_goal_run(fx.ns, &change, 1, fx.now_ms, &fx.changes, &more), GFS_OK);
    }
    ns_goal_release(&change);
    load_anew(&fx);
    assert_int_equal(attr_of(find("/a/f")).mode, 0750);
    assert_int_equal(attr_of(find("/a/f")).goal, 2);
    assert_int_equal(nlink("/a/f"), 3);
    assert_int_equal(attr_of(find("/a")).mode, 0755);
}

static void set_mode(const char *path, uint32_t mode)
{
    const struct ns_setattr_args args = {.set_mode = true, .mode = mode};
    assert_int_equal(ns_setattr(fx.ns, find(path), &args, fx.now_ms, &fx.changes), GFS_OK);
}

static void permissions_follow_linux(void **state)
{
    const struct auth_ids ids = {.has_uid = true, .uid = 7};
    const struct ns_user user = {&ids};
    static const struct {
        uint32_t mode;
        bool may;
    } cases[] = {{0644, false}, {0666, true}, {04666, false}, {02676, false}, {02666, true}};
    struct inode *file = find("/a/f");
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        set_mode("/a/f", cases[i].mode);
        assert_int_equal(ns_may_link(fx.ns, &user, file), cases[i].may);
    }
    set_mode("/a", 0700);
    assert_int_equal(ns_access_file(fx.ns, &user, inode_id(file), false), GFS_ERR_ACCESS);
    add_link("/a/f", "/b/g");
    assert_int_equal(ns_access_file(fx.ns, &user, inode_id(file), false), GFS_OK);
    assert_int_equal(fixture_remove(&fx, "/b/g", false, false), GFS_OK);
    ns_hold(fx.ns, file);
    assert_int_equal(fixture_remove(&fx, "/a/f", false, false), GFS_OK);
    assert_int_equal(ns_access_file(fx.ns, &user, inode_id(file), false), GFS_ERR_ACCESS);
}

static void fsck_finds_wrong_link_counts(void **state)
{
    struct recount *recount;
    const struct recount_found *found;
    size_t count;
    add_link("/a/f", "/b/g");
    inode_links(fx.ns, find("/a/f"))->nlink = 5;
    dir_more_at(fx.ns, find("/b"))->subdirectories = 1;
    assert_int_equal(recount_new(fx.ns, &recount), GFS_OK);
    while (recount_run(recount, 2)) {
    }
    assert_int_equal(recount_found(recount, &found, &count), 2);
    assert_true(found[0].kind == RECOUNT_LINKS && found[0].says == 3 && found[0].is == 2);
    assert_true(found[1].kind == RECOUNT_LINKS && found[1].says == 5 && found[1].is == 2);
    recount_free(recount);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(bad_links_are_refused_and_change_nothing),
        TEST(a_directory_counts_its_subdirectories),
        TEST(the_oldest_name_carries_bytes_and_policies),
        TEST(a_rename_between_names_of_one_file_does_nothing),
        TEST(names_stay_under_one_quota),
        TEST(only_the_last_name_goes_to_the_trash),
        TEST(a_name_outside_a_removed_tree_keeps_the_file),
        TEST(the_last_name_outlives_an_older_tree_in_the_trash),
        TEST(many_names_are_copied_and_reaped_in_slices),
        TEST(a_file_has_a_limit_of_names_and_is_swept_in_parts),
        TEST(a_tmpfile_counts_against_its_quota_and_gets_a_name),
        TEST(a_rename_leaves_a_whiteout_or_changes_nothing),
        TEST(an_exchange_swaps_any_two_names),
        TEST(an_open_file_without_a_name_counts_against_its_quota),
        TEST(an_open_file_outlives_the_trash_and_its_tree),
        TEST(undelete_does_not_count_bytes_twice),
        TEST(a_recursive_change_reaches_names_outside_the_tree),
        TEST(permissions_follow_linux),
        TEST(fsck_finds_wrong_link_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
