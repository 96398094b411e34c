/* Times, the change counter, file formats and rare attributes, and that they are durable. */
#include "namespace_fixture.h"

#include "follower.h"
#include "master/fs/tree/tree.h"

#define OK(call) assert_int_equal(call, GFS_OK)

static struct fixture fx;
static struct follower follower;
static uint8_t large[NS_XATTR_VALUE_MAX_BYTES];

static struct ns_bytes text(const char *string)
{
    return (struct ns_bytes){(const uint8_t *)string, strlen(string)};
}

static struct inode *find(const char *path)
{
    struct inode *inode = NULL;
    OK(fixture_lookup(&fx, path, &inode));
    return inode;
}

static struct inode_attr attr_of(const char *path)
{
    struct inode_attr attr;
    ns_attr(fx.ns, find(path), &attr);
    return attr;
}

static enum gfs_err make(const char *path, struct ns_mknod_args args)
{
    struct inode *inode = NULL;
    return ns_mknod(fx.ns, RESOLVED(fx.ns, path, strlen(path)), &args, fx.now_ms, &fx.changes,
                    &inode);
}

static void make_file(const char *path)
{
    OK(make(path, (struct ns_mknod_args){.format = NS_FORMAT_REGULAR, .mode = 0644}));
}

static void set(const char *path, struct ns_setattr_args args)
{
    OK(ns_setattr(fx.ns, find(path), &args, fx.now_ms, &fx.changes));
}

/* value_bytes < 0 removes it. */
static enum gfs_err set_xattr(const char *path, const char *name, int value_bytes)
{
    struct ns_draft draft;
    const struct ns_xattr_edit edit = {
        .name = text(name),
        .value = {large, value_bytes < 0 ? 0 : (size_t)value_bytes},
        .remove = value_bytes < 0,
    };
    ns_draft_init(&draft, fx.ns, find(path), &(struct ns_setattr_args){0});
    enum gfs_err err = ns_draft_xattr(&draft, &edit);
    if (err == GFS_OK) {
        err = ns_setattr(fx.ns, find(path), &draft.args, fx.now_ms, &fx.changes);
    }
    ns_draft_release(&draft);
    assert_int_equal(fx.changes.held_bytes, 0);
    return err;
}

static void expect_xattr(const char *path, const char *name, size_t value_bytes)
{
    uint8_t buffer[NS_RARE_BUFFER_BYTES];
    struct ns_bytes value;
    OK(ns_xattr_get(fx.ns, MAY_ALL, find(path), text(name), buffer, &value));
    assert_int_equal(value.len_bytes, value_bytes);
    assert_memory_equal(value.data, large, value_bytes);
}

static size_t count_rare_keys(void)
{
    const uint8_t kind = RECORD_KIND_RARE;
    size_t count = 0;
    size_t key_bytes = 0;
    follower_save(&follower, &fx);
    struct kv_iter *iter = kv_iter_new(fx.kv);
    for (kv_iter_seek(iter, &kind, 1);
         kv_iter_valid(iter) && *(const uint8_t *)kv_iter_key(iter, &key_bytes) == kind;
         kv_iter_next(iter)) {
        count++;
    }
    kv_iter_free(iter);
    return count;
}

static int set_up(void **state)
{
    for (size_t i = 0; i < sizeof(large); i++) {
        large[i] = (uint8_t)(i % 251);
    }
    fixture_open(&fx);
    follower_open(&follower, &fx);
    return 0;
}

static int tear_down(void **state)
{
    follower_save(&follower, &fx);
    follower_check(&follower, &fx);
    follower_close(&follower);
    fixture_close(&fx);
    return 0;
}

static void expect_grown(const char *path, uint64_t *inout_change)
{
    uint64_t change = attr_of(path).change;
    assert_true(change > *inout_change);
    follower_restart(&follower, &fx);
    assert_int_equal(attr_of(path).change, change);
    *inout_change = change;
}

static void the_counter_grows_while_the_clock_stands_or_goes_back(void **state)
{
    uint64_t file = 0;
    uint64_t dir = 0;
    struct chunk *chunk = NULL;
    make_file("/f");
    OK(ns_chunk_create(fx.ns, find("/f"), 0, &fx.changes, &chunk));
    const struct ns_commit_chunk written = {0, chunk->handle, 1, 10};
    for (int round = 0; round < 2; round++, fx.now_ms -= 500) {
        OK(ns_commit(fx.ns, find("/f"), 10, &written, 1, fx.now_ms, &fx.changes));
        expect_grown("/f", &file);
        OK(ns_commit(fx.ns, find("/f"), 10, &written, 1, fx.now_ms, &fx.changes));
        expect_grown("/f", &file);
        assert_int_equal(attr_of("/f").mtime_ms, fx.now_ms);
        set("/f", (struct ns_setattr_args){.set_mtime = true, .mtime_ms = 5});
        expect_grown("/f", &file);
        OK(set_xattr("/f", "user.a", 1));
        expect_grown("/f", &file);
        make_file("/g");
        expect_grown("/", &dir);
        OK(fixture_rename(&fx, "/g", "/h", false));
        expect_grown("/", &dir);
        OK(fixture_remove(&fx, "/h", false, false));
        expect_grown("/", &dir);
    }
    assert_int_equal(attr_of("/f").atime_ms, 1000000);
}

/* As make needs it. */
static void a_later_change_of_another_file_has_a_later_time(void **state)
{
    make_file("/source");
    make_file("/target");
    set("/source", (struct ns_setattr_args){.set_mtime = true});
    set("/source", (struct ns_setattr_args){.set_mtime = true});
    set("/target", (struct ns_setattr_args){.set_mtime = true});
    assert_int_equal(attr_of("/target").mtime_ms, attr_of("/source").mtime_ms);
    assert_true(attr_of("/target").mtime_extra_ns > attr_of("/source").mtime_extra_ns);
}

static void times_keep_their_whole_range(void **state)
{
    struct ns_time time;
    OK(ns_time_of(-2, 999999999, &time));
    assert_true(time.ms == -1001 && time.extra_ns == 999999);
    OK(ns_time_of(INT64_MIN, 0, &time));
    assert_true(time.ms == -NS_TIME_MAX_MS);
    assert_int_equal(ns_time_of(0, 1000000000, &time), GFS_ERR_INVAL);
    make_file("/f");
    set("/f", (struct ns_setattr_args){.set_mtime = true,
                                       .mtime_ms = NS_TIME_MAX_MS,
                                       .mtime_extra_ns = 999999,
                                       .set_atime = true,
                                       .atime_ms = -NS_TIME_MAX_MS,
                                       .atime_extra_ns = 7});
    OK(fixture_snapshot(&fx, "/f", "/copy"));
    follower_restart(&follower, &fx);
    struct inode_attr attr = attr_of("/copy");
    assert_true(attr.mtime_ms == NS_TIME_MAX_MS && attr.mtime_extra_ns == 999999);
    assert_true(attr.atime_ms == -NS_TIME_MAX_MS && attr.atime_extra_ns == 7);
}

static void special_files_and_links_have_no_data(void **state)
{
    static const uint32_t formats[] = {NS_FORMAT_FIFO, NS_FORMAT_SOCKET, NS_FORMAT_CHAR,
                                       NS_FORMAT_BLOCK, NS_FORMAT_LINK};
    for (size_t i = 0; i < sizeof(formats) / sizeof(formats[0]); i++) {
        bool is_link = formats[i] == NS_FORMAT_LINK;
        bool is_device = formats[i] == NS_FORMAT_CHAR || formats[i] == NS_FORMAT_BLOCK;
        OK(make("/n", (struct ns_mknod_args){.format = formats[i],
                                             .rdev = UINT64_MAX,
                                             .target = text(is_link ? "../t" : "")}));
        OK(fixture_snapshot(&fx, "/n", "/copy"));
        follower_restart(&follower, &fx);
        struct inode_attr attr = attr_of("/copy");
        assert_int_equal(attr.format, formats[i]);
        assert_int_equal(attr.type, INODE_FILE);
        assert_int_equal(attr.mode, is_link ? 0120777 : 0);
        assert_int_equal(ns_rare(fx.ns, find("/copy"))->rdev, is_device ? UINT64_MAX : 0);
        assert_int_equal(ns_link_target(fx.ns, find("/copy")).len_bytes, is_link ? 4 : 0);
        assert_int_equal(ns_check_data(fx.ns, find("/n"), false), GFS_ERR_INVAL);
        assert_int_equal(ns_commit(fx.ns, find("/n"), 1, NULL, 0, 1, &fx.changes), GFS_ERR_INVAL);
        OK(fixture_remove(&fx, "/n", false, false));
        OK(fixture_remove(&fx, "/copy", false, false));
    }
    assert_int_equal(count_rare_keys(), 0);
}

static void a_link_made_as_a_file_keeps_its_contents(void **state)
{
    struct inode *inode = NULL;
    bool created = false;
    OK(ns_create(fx.ns, RESOLVED(fx.ns, "/l", 2), &(struct ns_create_args){.mode = 0120777},
                 fx.now_ms, &fx.changes, &inode, &created));
    assert_int_equal(attr_of("/l").format, NS_FORMAT_LINK);
    assert_int_equal(ns_link_target(fx.ns, inode).len_bytes, 0);
    OK(ns_check_data(fx.ns, inode, true));
}

static void bad_nodes_are_refused(void **state)
{
    static uint8_t letters[NS_TARGET_MAX_BYTES + 1];
    memset(letters, 'a', sizeof(letters));
    const struct {
        const char *path;
        struct ns_mknod_args args;
        enum gfs_err err;
    } cases[] = {
        {"/n", {.format = NS_FORMAT_DIR}, GFS_ERR_PERM},
        {"/n", {.format = 0}, GFS_ERR_INVAL},
        {"/n", {.format = NS_FORMAT_FIFO, .mode = 010000}, GFS_ERR_INVAL},
        {"/n", {.format = NS_FORMAT_FIFO, .target = {letters, 1}}, GFS_ERR_INVAL},
        {"/n", {.format = NS_FORMAT_LINK}, GFS_ERR_NOT_FOUND},
        {"/n", {.format = NS_FORMAT_LINK, .target = {large, 2}}, GFS_ERR_INVAL},
        {"/n", {.format = NS_FORMAT_LINK, .target = {letters, 4096}}, GFS_ERR_NAME_TOO_LONG},
        {"/", {.format = NS_FORMAT_FIFO}, GFS_ERR_EXISTS},
        {"/no/n", {.format = NS_FORMAT_LINK, .target = {letters, 1}}, GFS_ERR_NOT_FOUND},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_int_equal(make(cases[i].path, cases[i].args), cases[i].err);
        assert_true(changes_empty(&fx.changes) && fx.changes.held_bytes == 0);
    }
    OK(make("/n", (struct ns_mknod_args){.format = NS_FORMAT_LINK, .target = {letters, 4095}}));
}

static void large_values_grow_shrink_and_go_with_their_file(void **state)
{
    OK(fixture_mkdir(&fx, "/d", false));
    make_file("/d/f");
    OK(set_xattr("/d", "user.empty", 0));
    OK(set_xattr("/d/f", "user.a", 65536));
    OK(set_xattr("/d/f", "user.b", 65524));
    assert_int_equal(set_xattr("/d/f", "user.b", 65525), GFS_ERR_ATTRS_FULL);
    OK(fixture_snapshot(&fx, "/d", "/copy"));
    assert_int_equal(count_rare_keys(), 2 * (1 + 9));
    OK(set_xattr("/d/f", "user.a", -1));
    OK(set_xattr("/d/f", "user.b", 3));
    assert_int_equal(count_rare_keys(), 2 + 1 + 9);
    follower_restart(&follower, &fx);
    expect_xattr("/d/f", "user.b", 3);
    expect_xattr("/copy/f", "user.a", 65536);
    expect_xattr("/copy", "user.empty", 0);
    OK(set_xattr("/d/f", "user.b", -1));
    OK(set_xattr("/d", "user.empty", -1));
    OK(fixture_remove(&fx, "/copy", true, true));
    while (ns_reap(fx.ns, 100, fx.now_ms, &fx.changes)) {
    }
    assert_int_equal(count_rare_keys(), 0);
    assert_int_equal(fx.ns->rare.items.used_count + ns_limit_use(fx.ns, LIMIT_XATTR_MEMORY).used,
                     0);
}

static void the_memory_for_attributes_is_limited(void **state)
{
    fx.ns->options.xattr_max_bytes = 100000;
    make_file("/a");
    make_file("/b");
    OK(set_xattr("/a", "user.a", 60000));
    assert_int_equal(set_xattr("/b", "user.a", 60000), GFS_ERR_ATTRS_FULL);
    assert_int_equal(fixture_snapshot(&fx, "/a", "/copy"), GFS_ERR_ATTRS_FULL);
    fx.ns->options.xattr_max_bytes = 1;
    OK(make("/l", (struct ns_mknod_args){.format = NS_FORMAT_LINK, .target = text("a")}));
    OK(set_xattr("/a", "user.a", 30000));
    fx.ns->options.xattr_max_bytes = 100000;
    OK(set_xattr("/b", "user.a", 60000));
}

static void a_snapshot_copies_large_attributes_in_slices(void **state)
{
    struct ns_snapshot snapshot;
    bool more = true;
    char path[16];
    OK(fixture_mkdir(&fx, "/d", false));
    for (int i = 0; i < 40; i++) {
        snprintf(path, sizeof(path), "/d/%d", i);
        make_file(path);
        OK(set_xattr(path, "user.a", 65536));
    }
    OK(ns_snapshot_begin(fx.ns, RESOLVED(fx.ns, "/d", 2), RESOLVED(fx.ns, "/copy", 5), &snapshot));
    while (more) {
        follower_save(&follower, &fx);
        OK(ns_snapshot_run(fx.ns, &snapshot, 1000, fx.now_ms, &fx.changes, &more));
        assert_in_range(fx.changes.len_bytes, 1, 1200000);
    }
    OK(ns_snapshot_finish(fx.ns, &snapshot, RESOLVED(fx.ns, "/copy", 5), fx.now_ms, &fx.changes));
    ns_snapshot_release(fx.ns, &snapshot);
    assert_int_equal(attr_of("/copy").entry_count, 40);
}

static void a_missing_part_is_damage(void **state)
{
    make_file("/f");
    for (uint8_t part = 0; part < 3; part++) {
        struct namespace *ns = NULL;
        struct opwindow *window = NULL;
        char detail[IMAGE_DETAIL_BYTES] = "";
        uint8_t key[RARE_KEY_BYTES] = {RECORD_KIND_RARE, [RARE_KEY_BYTES - 1] = part};
        be64_put(key + 1, attr_of("/f").inode);
        OK(set_xattr("/f", "user.a", 40000));
        follower_feed(&follower, &fx, 1);
        OK(changes_reserve(&fx.changes, 100));
        changes_delete(&fx.changes, key, sizeof(key));
        fixture_save(&fx);
        follower.at_bytes = 0;
        OK(ns_new(&(struct ns_options){0}, &ns));
        OK(opwindow_new(1, &window));
        assert_int_equal(image_load(fx.kv, ns, window, 1, detail, NULL), GFS_ERR_CORRUPT);
        assert_non_null(strstr(detail, "attributes"));
        ns_free(ns);
        opwindow_free(window);
    }
    OK(set_xattr("/f", "user.a", 40000));
}

/* PUBLISH may replace the last other file of the new owner between the two steps. */
static void a_prepared_change_keeps_its_owner(void **state)
{
    const struct ns_setattr_args args = {.set_uid = true, .uid = 7};
    struct ns_attr_change change;
    make_file("/old");
    make_file("/new");
    set("/old", args);
    OK(ns_setattr_prepare(fx.ns, find("/new"), &args, &fx.changes, &change));
    OK(fixture_remove(&fx, "/old", false, false));
    ns_setattr_apply(fx.ns, find("/new"), &change, fx.now_ms, &fx.changes);
    assert_int_equal(attr_of("/new").uid, 7);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_counter_grows_while_the_clock_stands_or_goes_back),
        TEST(a_later_change_of_another_file_has_a_later_time),
        TEST(times_keep_their_whole_range),
        TEST(special_files_and_links_have_no_data),
        TEST(a_link_made_as_a_file_keeps_its_contents),
        TEST(bad_nodes_are_refused),
        TEST(large_values_grow_shrink_and_go_with_their_file),
        TEST(the_memory_for_attributes_is_limited),
        TEST(a_snapshot_copies_large_attributes_in_slices),
        TEST(a_missing_part_is_damage),
        TEST(a_prepared_change_keeps_its_owner),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
