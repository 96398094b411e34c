/* The table of owners holds exactly the combinations that inodes have. */
#include "trash_fixture.h"

#include "master/fs/inodes/inode.h"

static struct fixture fx;

static int begin(void **state)
{
    fixture_open(&fx);
    return 0;
}

static int end(void **state)
{
    fixture_close(&fx);
    return 0;
}

static enum gfs_err create(const char *path, uint32_t uid, struct inode **ret_inode)
{
    const struct ns_create_args args = {.uid = uid};
    bool created;
    changes_clear(&fx.changes);
    return ns_create(fx.ns, RESOLVED(fx.ns, path, strlen(path)), &args, fx.now_ms, &fx.changes,
                     ret_inode, &created);
}

static void remove_now(const char *path)
{
    assert_int_equal(ns_remove(fx.ns, RESOLVED(fx.ns, path, strlen(path)), false, false, NULL,
                               fx.now_ms, &fx.changes),
                     GFS_OK);
}

static uint32_t uid_of(const struct inode *inode)
{
    struct inode_attr attr;
    ns_attr(fx.ns, inode, &attr);
    return attr.uid;
}

static void a_full_table_has_room_again_when_an_owner_goes(void **state)
{
    struct inode *inode;
    char path[16];
    for (uint32_t uid = 1; uid < NS_OWNERS_MAX; uid++) {
        snprintf(path, sizeof(path), "/%u", uid);
        assert_int_equal(create(path, uid, &inode), GFS_OK);
    }
    assert_int_equal(create("/also7", 7, &inode), GFS_OK);
    assert_int_equal(discard(&fx, "/8"), GFS_OK);
    remove_now("/7");
    assert_int_equal(create("/new", 100000, &inode), GFS_ERR_CANNOT_MEET);
    remove_now("/also7");
    assert_int_equal(create("/new", 100000, &inode), GFS_OK);
    assert_int_equal(uid_of(inode), 100000);
    assert_int_equal(create("/7", 7, &inode), GFS_ERR_CANNOT_MEET);
    assert_int_equal(undelete(&fx, "/8", NULL, false), GFS_OK);
    assert_int_equal(fixture_lookup(&fx, "/8", &inode), GFS_OK);
    assert_int_equal(uid_of(inode), 8);
}

static void changes_of_one_file_never_fill_it(void **state)
{
    struct inode *inode;
    assert_int_equal(create("/f", 1, &inode), GFS_OK);
    for (uint32_t uid = 1; uid <= NS_OWNERS_MAX + 1; uid++) {
        const uint64_t entry = acl_entry(ACL_USER, 5, 4);
        const struct ns_setattr_args args = {.set_uid = true,
                                             .uid = uid,
                                             .acl = &entry,
                                             .acl_count = 1};
        assert_int_equal(ns_setattr(fx.ns, inode, &args, fx.now_ms, &fx.changes), GFS_OK);
        assert_int_equal(uid_of(inode), uid);
        changes_clear(&fx.changes);
    }
    assert_int_equal(fx.ns->acl_count, 1);
    assert_in_range(fx.ns->owner_count, 2, 3);
    remove_now("/f");
    assert_int_equal(fx.ns->acl_count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_full_table_has_room_again_when_an_owner_goes, begin, end),
        cmocka_unit_test_setup_teardown(changes_of_one_file_never_fill_it, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
