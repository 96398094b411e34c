/* What directories say of their files: inherited, overridden, taken back, kept over a restart. */
#include "common/coding/coding.h"
#include "master/fs/inodes/inode.h"
#include "namespace_fixture.h"

static struct inode *find(struct fixture *fx, const char *path)
{
    struct inode *inode;
    assert_int_equal(fixture_lookup(fx, path, &inode), GFS_OK);
    return inode;
}

static enum gfs_err set(struct fixture *fx, const char *path, enum policy_key key, bool unset,
                        uint64_t value)
{
    struct policy_change change = {key, unset, value, NULL};
    return ns_policy_set(fx->ns, find(fx, path), &change, 1, fx->now_ms, &fx->changes);
}

static void reload(struct fixture *fx)
{
    char detail[IMAGE_DETAIL_BYTES] = "";
    fixture_save(fx);
    fixture_drop_state(fx);
    fixture_new_state(fx);
    if (image_load(fx->kv, fx->ns, fx->window, fx->now_ms, detail, NULL) != GFS_OK) {
        fail_msg("load: %s", detail);
    }
    assert_int_equal(ns_start(fx->ns, &fx->changes), GFS_OK);
}

static void assert_said(struct fixture *fx, const char *path, enum policy_key key, uint64_t value,
                        const char *from)
{
    struct policy_value said;
    assert_true(ns_policy(fx->ns, find(fx, path), key, &said));
    assert_int_equal(said.value, value);
    assert_ptr_equal(said.from, from != NULL ? find(fx, from) : NULL);
}

static struct inode_attr make(struct fixture *fx, const char *path)
{
    struct ns_create_args args = {.exclusive = true};
    struct inode *inode;
    struct inode_attr attr;
    bool created;
    assert_int_equal(ns_create(fx->ns, RESOLVED(fx->ns, path, strlen(path)), &args, fx->now_ms,
                               &fx->changes, &inode, &created),
                     GFS_OK);
    ns_attr(fx->ns, inode, &attr);
    return attr;
}

static void test_the_nearest_directory_that_says_it_wins(void **state)
{
    struct fixture fx;
    fixture_open(&fx);
    assert_int_equal(fixture_mkdir(&fx, "/a/b/c", true), GFS_OK);
    assert_said(&fx, "/a/b/c", POLICY_GOAL, GFS_GOAL_DEFAULT, "/");
    assert_said(&fx, "/a/b/c", POLICY_CHUNK_SIZE, GFS_CHUNK_SIZE_DEFAULT_BYTES, NULL);
    assert_int_equal(set(&fx, "/a", POLICY_GOAL, false, 2), GFS_OK);
    assert_int_equal(set(&fx, "/a/b", POLICY_CHUNK_SIZE, false, 4u << 20), GFS_OK);
    assert_said(&fx, "/a/b/c", POLICY_GOAL, 2, "/a");
    assert_said(&fx, "/a/b/c", POLICY_CHUNK_SIZE, 4u << 20, "/a/b");
    struct inode_attr attr = make(&fx, "/a/b/c/f");
    assert_int_equal(attr.goal, 2);
    assert_int_equal(attr.chunk_size_bytes, 4u << 20);
    assert_said(&fx, "/a/b/c/f", POLICY_GOAL, 2, "/a");
    /* The same as above said here stays when that changes. */
    assert_int_equal(set(&fx, "/a/b", POLICY_GOAL, false, 2), GFS_OK);
    assert_int_equal(set(&fx, "/a", POLICY_GOAL, false, 5), GFS_OK);
    reload(&fx);
    assert_said(&fx, "/a/b/c", POLICY_GOAL, 2, "/a/b");
    assert_said(&fx, "/a/b/c", POLICY_CHUNK_SIZE, 4u << 20, "/a/b");
    assert_int_equal(make(&fx, "/a/g").goal, 5);
    /* Taken back. */
    assert_int_equal(set(&fx, "/a/b", POLICY_GOAL, true, 0), GFS_OK);
    assert_int_equal(set(&fx, "/a/b", POLICY_CHUNK_SIZE, true, 0), GFS_OK);
    reload(&fx);
    assert_said(&fx, "/a/b/c", POLICY_GOAL, 5, "/a");
    assert_said(&fx, "/a/b/c", POLICY_CHUNK_SIZE, GFS_CHUNK_SIZE_DEFAULT_BYTES, NULL);
    assert_int_equal(set(&fx, "/", POLICY_GOAL, false, 1), GFS_OK);
    assert_int_equal(set(&fx, "/", POLICY_GOAL, true, 0), GFS_OK);
    assert_said(&fx, "/", POLICY_GOAL, GFS_GOAL_DEFAULT, "/");
    fixture_close(&fx);
}

static void test_what_cannot_be_is_refused_whole(void **state)
{
    struct fixture fx;
    fixture_open(&fx);
    assert_int_equal(fixture_mkdir(&fx, "/a", false), GFS_OK);
    make(&fx, "/f");
    size_t before = fx.changes.len_bytes;
    struct policy_change list[] = {
        {POLICY_GOAL, false, 2, NULL},
        {POLICY_CHUNK_SIZE, false, (4u << 20) + 1, NULL},
    };
    assert_int_equal(ns_policy_set(fx.ns, find(&fx, "/a"), list, 2, 0, &fx.changes), GFS_ERR_INVAL);
    list[1].value = GFS_CHUNK_SIZE_MIN_BYTES / 2;
    assert_int_equal(ns_policy_set(fx.ns, find(&fx, "/a"), list, 2, 0, &fx.changes), GFS_ERR_INVAL);
    assert_int_equal(set(&fx, "/a", POLICY_GOAL, false, 0), GFS_ERR_INVAL);
    assert_int_equal(set(&fx, "/a", POLICY_GOAL, false, GFS_GOAL_MAX + 1), GFS_ERR_INVAL);
    assert_int_equal(set(&fx, "/f", POLICY_GOAL, false, 2), GFS_ERR_NOT_DIR);
    assert_int_equal(fx.changes.len_bytes, before);
    assert_said(&fx, "/a", POLICY_GOAL, GFS_GOAL_DEFAULT, "/");
    fixture_close(&fx);
}

static void test_a_policy_goes_with_its_directory(void **state)
{
    struct fixture fx;
    fixture_open(&fx);
    assert_int_equal(fixture_mkdir(&fx, "/a/b", true), GFS_OK);
    assert_int_equal(set(&fx, "/a/b", POLICY_CHUNK_SIZE, false, 2u << 20), GFS_OK);
    assert_int_equal(fixture_snapshot(&fx, "/a", "/s"), GFS_OK);
    assert_int_equal(fixture_rename(&fx, "/a/b", "/b", false), GFS_OK);
    reload(&fx);
    assert_said(&fx, "/s/b", POLICY_CHUNK_SIZE, 2u << 20, "/s/b");
    assert_said(&fx, "/b", POLICY_CHUNK_SIZE, 2u << 20, "/b");
    assert_int_equal(fixture_remove(&fx, "/b", true, false), GFS_OK);
    assert_int_equal(fixture_remove(&fx, "/s", false, true), GFS_OK);
    while (ns_reap(fx.ns, 100, fx.now_ms, &fx.changes)) {
    }
    reload(&fx);
    struct kv_iter *iter = kv_iter_new(fx.kv);
    size_t key_bytes;
    for (kv_iter_seek_first(iter); kv_iter_valid(iter); kv_iter_next(iter)) {
        assert_int_not_equal(*(const uint8_t *)kv_iter_key(iter, &key_bytes), 'P');
    }
    kv_iter_free(iter);
    fixture_close(&fx);
}

static void test_a_path_is_written_only_where_it_fits(void **state)
{
    struct fixture fx;
    char path[8] = "xxxxxxx";
    fixture_open(&fx);
    assert_int_equal(fixture_mkdir(&fx, "/a/bcd", true), GFS_OK);
    assert_int_equal(ns_path(fx.ns, find(&fx, "/"), path, 1), 1);
    assert_memory_equal(path, "/x", 2);
    assert_int_equal(ns_path(fx.ns, find(&fx, "/a/bcd"), path, 5), 6);
    assert_memory_equal(path, "/x", 2);
    assert_int_equal(ns_path(fx.ns, find(&fx, "/a/bcd"), path, 6), 6);
    assert_memory_equal(path, "/a/bcdx", 7);
    fixture_close(&fx);
}

static void test_a_goal_that_is_set_is_no_copy_from_the_first_release(void **state)
{
    struct fixture fx;
    fixture_open(&fx);
    assert_int_equal(fixture_mkdir(&fx, "/old", false), GFS_OK);
    assert_int_equal(set(&fx, "/", POLICY_CODE, false, code_number((struct code){2, 1})), GFS_OK);
    struct inode *old = find(&fx, "/old");
    old->goal = GFS_GOAL_DEFAULT;
    ns_set_since(fx.ns, old, 0);
    assert_int_equal(ns_placement(fx.ns, old).nearer_goal, 0);
    assert_int_equal(set(&fx, "/old", POLICY_GOAL, false, GFS_GOAL_DEFAULT), GFS_OK);
    reload(&fx);
    assert_int_equal(ns_placement(fx.ns, find(&fx, "/old")).nearer_goal, GFS_GOAL_DEFAULT);
    find(&fx, "/old")->goal_is_set = 0;
    (void)fixture_set_goal(&fx, find(&fx, "/old"), GFS_GOAL_DEFAULT, false);
    reload(&fx);
    assert_int_equal(ns_placement(fx.ns, find(&fx, "/old")).nearer_goal, GFS_GOAL_DEFAULT);
    fixture_close(&fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_nearest_directory_that_says_it_wins),
        cmocka_unit_test(test_what_cannot_be_is_refused_whole),
        cmocka_unit_test(test_a_goal_that_is_set_is_no_copy_from_the_first_release),
        cmocka_unit_test(test_a_policy_goes_with_its_directory),
        cmocka_unit_test(test_a_path_is_written_only_where_it_fits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
