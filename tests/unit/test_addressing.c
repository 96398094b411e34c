/* Relative paths, symbolic links, conditions and listings, through the master's requests. */
#include "master_calls.h"

#include <sys/stat.h>

#include "inode.pb-c.h"
#include "policy.pb-c.h"
#include "trash.pb-c.h"

#define NONE    GFS__FOLLOW__FOLLOW_NONE
#define PARENTS GFS__FOLLOW__FOLLOW_PARENTS
#define ALL     GFS__FOLLOW__FOLLOW_ALL

static enum gfs_err stat_with(Gfs__LookupRequest *msg, Gfs__Attr *ret_attr)
{
    struct rig_answer answer;
    enum gfs_err err = rig_call(GFS_MSG_LOOKUP, msg, &answer);
    *ret_attr = err == GFS_OK ? *((Gfs__LookupReply *)answer.msg)->attr : (Gfs__Attr){0};
    rig_free_msg(&answer);
    return err;
}

static enum gfs_err stat_at(uint64_t base, const char *path, Gfs__Follow follow,
                            Gfs__Attr *ret_attr)
{
    Gfs__LookupRequest msg = GFS__LOOKUP_REQUEST__INIT;
    msg.base_inode = base;
    msg.path = rig_bytes(path);
    msg.follow = follow;
    return stat_with(&msg, ret_attr);
}

static enum gfs_err error_at(uint64_t base, const char *path, Gfs__Follow follow)
{
    return stat_at(base, path, follow, &(Gfs__Attr){0});
}

static Gfs__Attr attr_of(const char *path)
{
    Gfs__Attr attr;
    assert_int_equal(stat_at(0, path, ALL, &attr), GFS_OK);
    return attr;
}

/* Returns its inode. */
static uint64_t make_dirs(uint64_t base, const char *path, uint32_t mode)
{
    Gfs__MkdirRequest msg = GFS__MKDIR_REQUEST__INIT;
    struct rig_answer answer;
    msg.base_inode = base;
    msg.path = rig_bytes(path);
    msg.parents = msg.mode_is_exact = true;
    msg.mode = mode;
    assert_int_equal(rig_call(GFS_MSG_MKDIR, &msg, &answer), GFS_OK);
    const Gfs__Attr *attr = ((Gfs__MkdirReply *)answer.msg)->attr;
    uint64_t inode = attr->inode;
    assert_int_equal(attr->mode, mode);
    rig_free_msg(&answer);
    return inode;
}

static void make_link(const char *path, const char *target)
{
    Gfs__MknodRequest msg = GFS__MKNOD_REQUEST__INIT;
    msg.path = rig_bytes(path);
    msg.format = S_IFLNK;
    msg.target = rig_bytes(target);
    assert_int_equal(rig_do(GFS_MSG_MKNOD, &msg), GFS_OK);
}

static enum gfs_err remove_at(uint64_t base, const char *path, Gfs__Condition *condition)
{
    Gfs__RemoveRequest msg = GFS__REMOVE_REQUEST__INIT;
    msg.base_inode = base;
    msg.path = rig_bytes(path);
    msg.follow = ALL;
    msg.recursive = true;
    msg.condition = condition;
    return rig_do(GFS_MSG_REMOVE, &msg);
}

static enum gfs_err undelete(const char *path, const char *to)
{
    Gfs__UndeleteRequest msg = GFS__UNDELETE_REQUEST__INIT;
    msg.path = rig_bytes(path);
    msg.to = rig_bytes(to);
    msg.recursive = true;
    return rig_do(GFS_MSG_UNDELETE, &msg);
}

/* An anonymous file, and the request that would publish it. */
static Gfs__PublishRequest prepare(const char *path)
{
    Gfs__CreateRequest create = GFS__CREATE_REQUEST__INIT;
    Gfs__PublishRequest msg = GFS__PUBLISH_REQUEST__INIT;
    struct rig_answer answer;
    create.path = msg.path = rig_bytes(path);
    create.follow = msg.follow = ALL;
    create.anonymous = create.parents = msg.parents = msg.replace = true;
    create.uid = 7;
    assert_int_equal(rig_call(GFS_MSG_CREATE, &create, &answer), GFS_OK);
    msg.inode = ((Gfs__CreateReply *)answer.msg)->attr->inode;
    rig_free_msg(&answer);
    return msg;
}

static Gfs__Condition condition_of(uint64_t inode, uint64_t change)
{
    Gfs__Condition condition = GFS__CONDITION__INIT;
    condition.inode = inode;
    condition.change = change;
    return condition;
}

/* ---- bases --------------------------------------------------------------------------------- */

static void a_bad_base_or_path_is_refused(void **state)
{
    uint64_t dir = make_dirs(0, "/d", 0755);
    uint64_t inner = make_dirs(0, "/gone/inner", 0);
    uint64_t file = make_file("/d/f");
    assert_int_equal(remove_at(0, "/gone", NULL), GFS_OK);
    assert_int_equal(error_at(dir, "f", NONE), GFS_OK);
    assert_int_equal(error_at(dir, "/f", NONE), GFS_OK);
    assert_int_equal(error_at(dir, "/d", NONE), GFS_ERR_NOT_FOUND);
    assert_int_equal(error_at(dir, "../d", ALL), GFS_ERR_BAD_PATH);
    assert_int_equal(error_at(dir, "f", (Gfs__Follow)4), GFS_ERR_INVAL);
    assert_int_equal(error_at(file, "x", NONE), GFS_ERR_NOT_DIR);
    assert_int_equal(error_at(inner, "", NONE), GFS_ERR_STALE_HANDLE);
    assert_int_equal(error_at(dir + (1ULL << 48), "", NONE), GFS_ERR_STALE_HANDLE);
    assert_int_equal(remove_at(UINT64_MAX, "f", NULL), GFS_ERR_STALE_HANDLE);
    assert_int_equal(remove_at(dir, "", NULL), GFS_ERR_NOT_FOUND);
    assert_int_equal(remove_at(file, "/", NULL), GFS_ERR_NOT_FOUND);
    assert_int_equal(attr_of("/d").entry_count, 1);
}

static void the_trash_has_whole_paths(void **state)
{
    char name[GFS_NAME_MAX_BYTES + 1] = "";
    uint64_t dir = make_dirs(0, "/a/b", 0755);
    make_file("/a/b/f");
    make_link("/link", "a/b");
    assert_int_equal(remove_at(dir, "f", NULL), GFS_OK);
    assert_int_equal(undelete("/a/b/f", ""), GFS_OK);
    assert_int_equal(remove_at(0, "/link/f", NULL), GFS_OK);
    assert_int_equal(undelete("/a/b/f", ""), GFS_OK);

    memset(name, 'n', GFS_NAME_MAX_BYTES);
    for (unsigned i = 0; i < 17; i++) {
        dir = make_dirs(dir, name, 0755);
    }
    uint64_t deep = make_dirs(dir, "deep", 0755);
    assert_int_equal(remove_at(dir, "deep", NULL), GFS_OK);
    rig_restart();
    assert_int_equal(undelete("/.../deep", "/back"), GFS_OK);
    assert_int_equal(attr_of("/back").inode, deep);
}

static void a_base_of_the_past_may_be_in_the_trash(void **state)
{
    Gfs__LookupRequest msg = GFS__LOOKUP_REQUEST__INIT;
    Gfs__Attr attr;
    msg.base_inode = make_dirs(0, "/d", 0755);
    msg.path = rig_bytes("f");
    uint64_t file = make_file("/d/f");
    msg.at_ms = attr_of("/d/f").ctime_ms;
    assert_int_equal(remove_at(0, "/d", NULL), GFS_OK);
    assert_int_equal(stat_with(&msg, &attr), GFS_OK);
    assert_int_equal(attr.inode, file);
}

static enum gfs_err share(uint64_t from, uint64_t to, uint64_t offset, uint64_t length)
{
    Gfs__SnapshotRequest msg = GFS__SNAPSHOT_REQUEST__INIT;
    msg.from_base = from;
    msg.to_base = to;
    msg.range_offset = offset;
    msg.range_length = length;
    return rig_do(GFS_MSG_SNAPSHOT, &msg);
}

static void a_snapshot_of_a_range_takes_whole_chunks_of_two_files(void **state)
{
    uint64_t dir = make_dirs(0, "/d", 0755), from = make_file("/from"), to = make_file("/to");
    uint64_t chunk = attr_of("/from").chunk_size;
    Gfs__TruncateRequest grow = GFS__TRUNCATE_REQUEST__INIT;
    grow.inode = from;
    grow.length = 300 * chunk + 5;
    assert_int_equal(rig_do(GFS_MSG_TRUNCATE, &grow), GFS_OK);
    const uint64_t bad[][2] = {{1, chunk},       {0, chunk + 1},      {300 * chunk, 6},
                               {0, 257 * chunk}, {chunk, UINT64_MAX}, {0 - chunk, chunk}};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_int_equal(share(from, to, bad[i][0], bad[i][1]), GFS_ERR_INVAL);
    }
    assert_int_equal(share(from, from, 0, chunk), GFS_ERR_INVAL);
    assert_int_equal(share(dir, to, 0, chunk), GFS_ERR_INVAL);
    assert_int_equal(share(from, dir, 0, chunk), GFS_ERR_INVAL);
    assert_int_equal(share(from, 0, 0, chunk), GFS_ERR_STALE_HANDLE);
    assert_int_equal(attr_of("/to").length, 0);
    assert_int_equal(share(from, to, 299 * chunk, chunk + 5), GFS_OK);
    assert_int_equal(share(from, to, 0, chunk), GFS_OK);
    assert_int_equal(attr_of("/to").length, grow.length);
}

static void a_snapshot_takes_relative_paths(void **state)
{
    Gfs__SnapshotRequest msg = GFS__SNAPSHOT_REQUEST__INIT;
    msg.from_base = make_dirs(0, "/from", 0755);
    msg.to_base = make_dirs(0, "/to", 0755);
    make_file("/from/f");
    assert_int_equal(rig_do(GFS_MSG_SNAPSHOT, &msg), GFS_ERR_NOT_FOUND);
    msg.to = rig_bytes("copy");
    assert_int_equal(rig_do(GFS_MSG_SNAPSHOT, &msg), GFS_OK);
    assert_int_equal(error_at(0, "/to/copy/f", NONE), GFS_OK);
    msg.from_base = prepare("/unpublished").inode;
    msg.to = rig_bytes("other");
    assert_int_equal(rig_do(GFS_MSG_SNAPSHOT, &msg), GFS_ERR_NOT_FOUND);
}

/* ---- links --------------------------------------------------------------------------------- */

static void links_are_followed_as_asked(void **state)
{
    uint64_t dir = make_dirs(0, "/d/e", 0755);
    uint64_t file = make_file("/d/f");
    Gfs__Attr attr;
    make_link("/d/e/root", "/");
    make_link("/d/e/f", "../../../../d/./f");
    assert_int_equal(error_at(dir, "root/d", NONE), GFS_ERR_NOT_DIR);
    assert_int_equal(attr_of("/d/e/root").inode, NS_ROOT_INODE);
    assert_int_equal(stat_at(dir, "root/d/e/f", PARENTS, &attr), GFS_OK);
    assert_int_equal(attr.format, S_IFLNK);
    assert_int_equal(attr_of("/d/e/root/d/e/f").inode, file);
    assert_int_equal(remove_at(dir, "f", NULL), GFS_OK);
    assert_int_equal(attr_of("/d/f").inode, file);

    Gfs__CreateRequest old = GFS__CREATE_REQUEST__INIT;
    old.path = rig_bytes("/old");
    old.mode = NS_MODE_LINK | 0777;
    assert_int_equal(rig_do(GFS_MSG_CREATE, &old), GFS_OK);
    assert_int_equal(error_at(0, "/old", PARENTS), GFS_OK);
    assert_int_equal(error_at(0, "/old", ALL), GFS_ERR_UNSUPPORTED);
}

static void forty_links_are_followed_however_they_nest(void **state)
{
    char path[16];
    char target[16];
    make_dir("/0");
    for (unsigned i = 1; i <= NS_SYMLINKS_MAX + 1; i++) {
        snprintf(path, sizeof(path), "/%u", i);
        snprintf(target, sizeof(target), "%u/.", i - 1);
        make_link(path, target);
    }
    assert_int_equal(error_at(0, "/40/x", ALL), GFS_ERR_NOT_FOUND);
    assert_int_equal(attr_of("/40").inode, attr_of("/0").inode);
    assert_int_equal(error_at(0, "/41", ALL), GFS_ERR_SYMLINK_LOOP);

    char dots[GFS_PATH_MAX_BYTES] = "";
    for (size_t i = 0; i < GFS_PATH_MAX_BYTES - 1; i++) {
        dots[i] = i % 2 == 0 ? '.' : '/';
    }
    make_link("/long", dots);
    assert_int_equal(error_at(0, "/long/0", ALL), GFS_OK);
    assert_int_equal(error_at(0, "/long/long/0", ALL), GFS_ERR_NAME_TOO_LONG);
}

static void parents_are_not_made_behind_a_dangling_link(void **state)
{
    Gfs__MkdirRequest msg = GFS__MKDIR_REQUEST__INIT;
    make_link("/link", "missing");
    msg.parents = true;
    msg.follow = ALL;
    msg.path = rig_bytes("/link");
    assert_int_equal(rig_do(GFS_MSG_MKDIR, &msg), GFS_ERR_EXISTS);
    msg.path = rig_bytes("/link/a/b");
    assert_int_equal(rig_do(GFS_MSG_MKDIR, &msg), GFS_ERR_NOT_FOUND);
    assert_int_equal(attr_of("/").entry_count, 1);
    make_dir("/missing");
    assert_int_equal(rig_do(GFS_MSG_MKDIR, &msg), GFS_OK);
    assert_int_equal(error_at(0, "/missing/a/b", NONE), GFS_OK);
}

/* ---- permissions --------------------------------------------------------------------------- */

static struct {
    struct ns_address address;
    uint32_t uid;
    bool base_is_open;
    enum gfs_err err;
} asked;

static void ask_on_loop(void)
{
    const struct auth_ids ids = {.has_uid = true, .uid = asked.uid};
    struct ns_resolved at;
    struct ns_denial denial;
    ns_resolve_at(rig.fx.ns, &asked.address, &at);
    at.base_is_open = asked.base_is_open;
    asked.err = ns_access(rig.fx.ns, &(struct ns_user){.ids = &ids}, &at, NS_ACCESS_STAT, &denial);
}

static bool may_stat(uint32_t uid, uint64_t base, const char *path, bool base_is_open)
{
    asked.address = request_address(base, rig_bytes(path), ALL);
    asked.uid = uid;
    asked.base_is_open = base_is_open;
    rig_on_loop(ask_on_loop);
    return asked.err == GFS_OK;
}

static void an_inode_number_gives_no_more_than_its_path(void **state)
{
    uint64_t closed = make_dirs(0, "/closed", 0700);
    uint64_t inner = make_dirs(closed, "inner", 0777);
    uint64_t anonymous = prepare("/new").inode;
    assert_true(may_stat(1000, closed, "", false));
    assert_false(may_stat(1000, closed, "inner", false));
    assert_false(may_stat(1000, closed, "inner", true));
    assert_false(may_stat(1000, inner, "", false));
    assert_false(may_stat(1000, inner, "missing", false));
    assert_true(may_stat(1000, inner, "missing", true));
    assert_false(may_stat(1000, anonymous, "", false));
    assert_true(may_stat(7, anonymous, "", false));
}

static void a_link_needs_search_permission_where_it_leads(void **state)
{
    make_dirs(make_dirs(0, "/closed", 0700), "inner", 0777);
    make_dirs(0, "/open", 0755);
    make_link("/direct", "open");
    make_link("/into", "closed/inner");
    make_link("/through", "closed/../open");
    make_link("/probe", "closed/missing/x");
    make_link("/closed/out", "/open");
    assert_true(may_stat(1000, 0, "/direct", false));
    assert_false(may_stat(1000, 0, "/into", false));
    assert_false(may_stat(1000, 0, "/through", false));
    assert_false(may_stat(1000, 0, "/probe", false));
    assert_false(may_stat(1000, 0, "/closed/out", false));
}

/* ---- conditions and publishing ------------------------------------------------------------- */

static void a_condition_guards_create_and_remove(void **state)
{
    Gfs__CreateRequest msg = GFS__CREATE_REQUEST__INIT;
    Gfs__Condition condition = condition_of(5, 0);
    msg.path = rig_bytes("/f");
    msg.mode_is_exact = true;
    msg.condition = &condition;
    assert_int_equal(rig_do(GFS_MSG_CREATE, &msg), GFS_ERR_PRECONDITION);
    condition = condition_of(0, 1);
    assert_int_equal(rig_do(GFS_MSG_CREATE, &msg), GFS_ERR_INVAL);
    condition = condition_of(0, 0);
    assert_int_equal(rig_do(GFS_MSG_CREATE, &msg), GFS_OK);
    assert_int_equal(rig_do(GFS_MSG_CREATE, &msg), GFS_ERR_PRECONDITION);

    Gfs__Attr attr = attr_of("/f");
    assert_int_equal(attr.mode, 0);
    Gfs__TruncateRequest cut = GFS__TRUNCATE_REQUEST__INIT;
    cut.inode = attr.inode;
    cut.length = 1;
    assert_int_equal(rig_do(GFS_MSG_TRUNCATE, &cut), GFS_OK);
    condition = condition_of(attr.inode, attr.change);
    assert_int_equal(remove_at(0, "/f", &condition), GFS_ERR_PRECONDITION);
    condition = condition_of(attr.inode, attr_of("/f").change);
    rig_restart();
    assert_int_equal(remove_at(0, "/f", &condition), GFS_OK);
}

static void one_conditional_publish_wins_and_its_retry_changes_nothing(void **state)
{
    Gfs__PublishRequest first = prepare("/f");
    Gfs__PublishRequest second = prepare("/f");
    Gfs__Condition condition = condition_of(0, 0);
    first.condition = second.condition = &condition;
    first.op_id = rig_bytes("0123456789abcdef");
    assert_int_equal(rig_do(GFS_MSG_PUBLISH, &first), GFS_OK);
    assert_int_equal(rig_do(GFS_MSG_PUBLISH, &second), GFS_ERR_PRECONDITION);
    assert_int_equal(rig_do(GFS_MSG_PUBLISH, &first), GFS_OK);

    Gfs__Condition match = condition_of(first.inode, attr_of("/f").change);
    second.condition = &match;
    assert_int_equal(rig_do(GFS_MSG_PUBLISH, &second), GFS_OK);
    rig_restart();
    assert_int_equal(rig_do(GFS_MSG_PUBLISH, &first), GFS_OK);
    assert_int_equal(attr_of("/f").inode, second.inode);
}

static void set_file_quota(const char *path, uint64_t files)
{
    Gfs__PolicySetRequest msg = GFS__POLICY_SET_REQUEST__INIT;
    Gfs__PolicyChange change = GFS__POLICY_CHANGE__INIT;
    Gfs__PolicyChange *changes[] = {&change};
    change.key = policy_number(POLICY_QUOTA_FILES);
    change.value = files;
    msg.path = rig_bytes(path);
    msg.changes = changes;
    msg.n_changes = 1;
    assert_int_equal(rig_do(GFS_MSG_POLICY_SET, &msg), GFS_OK);
}

static void publish_makes_parents_and_attributes_or_nothing(void **state)
{
    Gfs__SetattrRequest attributes = GFS__SETATTR_REQUEST__INIT;
    Gfs__Xattr xattr = GFS__XATTR__INIT;
    Gfs__Xattr *xattrs[] = {&xattr};
    make_dir("/d");
    Gfs__PublishRequest msg = prepare("/d/a/b/f");
    attributes.set_mode = true;
    attributes.mode = 0400;
    xattr.name = rig_bytes("unknown.etag");
    msg.attributes = &attributes;
    msg.xattrs = xattrs;
    msg.n_xattrs = 1;
    assert_int_equal(rig_do(GFS_MSG_PUBLISH, &msg), GFS_ERR_UNSUPPORTED);
    xattr.name = rig_bytes("user.etag");
    msg.parents = false;
    assert_int_equal(rig_do(GFS_MSG_PUBLISH, &msg), GFS_ERR_NOT_FOUND);
    msg.parents = true;
    set_file_quota("/d", 2);
    assert_int_equal(rig_do(GFS_MSG_PUBLISH, &msg), GFS_ERR_QUOTA);
    assert_int_equal(attr_of("/d").entry_count, 0);
    set_file_quota("/d", 3);
    assert_int_equal(rig_do(GFS_MSG_PUBLISH, &msg), GFS_OK);
    rig_restart();
    Gfs__Attr file = attr_of("/d/a/b/f");
    assert_true(file.inode == msg.inode && file.mode == 0400 && file.has_xattrs);
    assert_true(attr_of("/d/a").mode == 0755 && attr_of("/d/a/b").uid == 7);
}

/* ---- listings ------------------------------------------------------------------------------ */

/* Between pages, the last entry goes, and entries come and go on both sides of the position. */
static void a_listing_shows_each_lasting_entry_once(void **state)
{
    enum { COUNT = 60 };
    Gfs__ReaddirRequest msg = GFS__READDIR_REQUEST__INIT;
    char last[GFS_NAME_MAX_BYTES + 1] = "";
    char name[32];
    unsigned seen = 0;
    msg.base_inode = make_dirs(0, "/d", 0755);
    msg.limit = 4;
    for (unsigned i = 0; i < COUNT; i++) {
        snprintf(name, sizeof(name), "%03u", i * 7 % COUNT);
        make_dirs(msg.base_inode, name, 0755);
    }
    for (unsigned page = 0, more = true; more; page++) {
        struct rig_answer answer;
        msg.after = rig_bytes(last);
        assert_int_equal(rig_call(GFS_MSG_READDIR, &msg, &answer), GFS_OK);
        const Gfs__ReaddirReply *reply = (const void *)answer.msg;
        for (size_t i = 0; i < reply->n_entries; i++) {
            ProtobufCBinaryData got = reply->entries[i]->name;
            snprintf(name, sizeof(name), "%.*s", (int)got.len, (const char *)got.data);
            assert_true(strcmp(name, last) > 0);
            assert_true(got.len > 3 || strtoul(name, NULL, 10) == seen++);
            snprintf(last, sizeof(last), "%s", name);
        }
        more = reply->more;
        rig_free_msg(&answer);
        assert_int_equal(remove_at(msg.base_inode, last, NULL), GFS_OK);
        snprintf(name, sizeof(name), "%03u+%u", page * 11 % COUNT, page);
        make_dirs(msg.base_inode, name, 0755);
        if (page == 5) {
            rig_restart();
        }
    }
    assert_int_equal(seen, COUNT);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup_with_trash, rig_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_bad_base_or_path_is_refused),
        TEST(the_trash_has_whole_paths),
        TEST(a_base_of_the_past_may_be_in_the_trash),
        TEST(a_snapshot_of_a_range_takes_whole_chunks_of_two_files),
        TEST(a_snapshot_takes_relative_paths),
        TEST(links_are_followed_as_asked),
        TEST(forty_links_are_followed_however_they_nest),
        TEST(parents_are_not_made_behind_a_dangling_link),
        TEST(an_inode_number_gives_no_more_than_its_path),
        TEST(a_link_needs_search_permission_where_it_leads),
        TEST(a_condition_guards_create_and_remove),
        TEST(one_conditional_publish_wins_and_its_retry_changes_nothing),
        TEST(publish_makes_parents_and_attributes_or_nothing),
        TEST(a_listing_shows_each_lasting_entry_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
