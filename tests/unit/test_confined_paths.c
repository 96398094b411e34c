/* Symbolic links do not lead a user out of the directory that a credential confines them to. */
#include "namespace_fixture.h"

#include "master/fs/inodes/attrs.h"
#include "master/fs/tree/resolve.h"
#include "master/fs/tree/setattr.h"

static const struct auth_delegation JAIL = {.keeps_root = true, .directory = "/home/jail"};
static const struct auth_ids IDS = {.has_uid = true, .uid = 7, .delegation = &JAIL};
static struct fixture fx;

static int setup(void **state)
{
    struct inode *file = NULL;
    fixture_open(&fx);
    assert_int_equal(fixture_mkdir(&fx, "/home/jail/sub", true), GFS_OK);
    assert_int_equal(fixture_mkdir(&fx, "/home/other", false), GFS_OK);
    assert_int_equal(fixture_create(&fx, "/home/file", true, false, &file), GFS_OK);
    return 0;
}

static int teardown(void **state)
{
    fixture_close(&fx);
    return 0;
}

/* Makes a link in the user's directory, and follows it from an open handle of that directory. */
static enum gfs_err follow(const char *target)
{
    static const char path[] = "/home/jail/link";
    const struct ns_mknod_args args = {.format = NS_FORMAT_LINK,
                                       .target = {(const uint8_t *)target, strlen(target)}};
    struct inode *link = NULL;
    struct inode *jail = NULL;
    assert_int_equal(ns_mknod(fx.ns, RESOLVED(fx.ns, path, strlen(path)), &args, fx.now_ms,
                              &fx.changes, &link),
                     GFS_OK);
    assert_int_equal(fixture_lookup(&fx, JAIL.directory, &jail), GFS_OK);
    const struct ns_address address = {.base = inode_id(jail),
                                       .path = "link",
                                       .path_bytes = 4,
                                       .follow = NS_FOLLOW_ALL};
    struct ns_resolved at;
    struct ns_denial denial;
    ns_resolve_at(fx.ns, &address, &at);
    at.base_is_open = true;
    enum gfs_err err = ns_access(fx.ns, &(struct ns_user){&IDS}, &at, NS_ACCESS_READ, &denial);
    assert_int_equal(fixture_remove(&fx, path, false, false), GFS_OK);
    return err != GFS_OK ? err : at.err;
}

static void an_open_directory_does_not_open_those_above_it(void **state)
{
    assert_int_equal(follow(".."), GFS_ERR_ACCESS);
    assert_int_equal(follow("/"), GFS_ERR_ACCESS);
    assert_int_equal(follow("/home/."), GFS_ERR_ACCESS);
    assert_int_equal(follow("sub/.."), GFS_OK);
    assert_int_equal(follow("/home/jail/sub"), GFS_OK);
}

static void a_link_does_not_show_which_names_exist_outside(void **state)
{
    assert_int_equal(follow("../other/x"), GFS_ERR_ACCESS);
    assert_int_equal(follow("../none/x"), GFS_ERR_ACCESS);
    assert_int_equal(follow("../file/x"), GFS_ERR_ACCESS);
    assert_int_equal(follow("../jail/none/x"), GFS_ERR_NOT_FOUND);
    assert_int_equal(follow("link"), GFS_ERR_SYMLINK_LOOP);
}

static enum gfs_err stat_parent(const char *path)
{
    struct inode *dir = NULL;
    struct ns_resolved at;
    struct ns_denial denial;
    assert_int_equal(fixture_lookup(&fx, path, &dir), GFS_OK);
    const struct ns_address address = {.base = inode_id(dir),
                                       .path = "..",
                                       .path_bytes = 2,
                                       .may_be_parent = true};
    const struct ns_user user = {&IDS};
    ns_resolve_at(fx.ns, &address, &at);
    assert_int_equal(at.err, GFS_OK);
    return ns_access(fx.ns, &user, &at, NS_ACCESS_STAT, &denial);
}

static void the_parent_of_the_directory_is_outside(void **state)
{
    assert_int_equal(stat_parent("/home/jail/sub"), GFS_OK);
    assert_int_equal(stat_parent("/home/jail"), GFS_ERR_ACCESS);
    assert_int_equal(stat_parent("/home/other"), GFS_ERR_ACCESS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_open_directory_does_not_open_those_above_it, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_link_does_not_show_which_names_exist_outside, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(the_parent_of_the_directory_is_outside, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
