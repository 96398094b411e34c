/* Clones of read-only snapshots in the namespace. */
#include "trash_fixture.h"

#include "follower.h"
#include "master/fs/snapshots/history.h"
#include "master/fs/snapshots/view_clone.h"
#include "tree_dump.h"

#define CHUNKS 20000U

static const struct path_name NAME = {(const uint8_t *)"s", 1};
static struct fixture fixture;
static struct fixture *const fx = &fixture;
static struct follower follower;

static struct inode *at(const char *path)
{
    struct inode *inode = NULL;
    assert_int_equal(fixture_lookup(fx, path, &inode), GFS_OK);
    return inode;
}

static const char *allow(const struct namespace *ns, const struct ns_user *user,
                         const struct inode *dir, const struct inode *inode, bool is_top)
{
    return NULL;
}

/* Of the root's snapshot s, which is removed after so many slices. */
static enum gfs_err clone_root(const char *to, int slices)
{
    struct ns_snapshot snapshot;
    struct view_clone clone;
    const struct ns_resolved from = {.inode = tree_dump_top(fx->ns, NS_ROOT_INODE, "s")};
    assert_int_equal(ns_snapshot_begin(fx->ns, &from, RESOLVED(fx->ns, to, 2), &snapshot), GFS_OK);
    ns_views_release(fx->ns, 0);
    view_clone_init(&clone, fx->ns, &snapshot, at("/"), allow);
    enum gfs_err err = GFS_OK;
    while (err == GFS_OK && !snapshot.built) {
        follower_save(&follower, fx);
        if (slices-- == 0) {
            assert_int_equal(history_remove(fx->ns, NS_ROOT_INODE, NAME, 0, &fx->changes), GFS_OK);
        }
        err = view_clone_run(&clone, &(struct ns_user){0}, fx->now_ms, &fx->changes);
        assert_true(fx->changes.len_bytes < 300000);
    }
    if (err == GFS_OK) {
        err = ns_snapshot_finish(fx->ns, &snapshot, RESOLVED(fx->ns, to, 2), 0, &fx->changes);
    }
    view_clone_release(&clone);
    ns_snapshot_release(fx->ns, &snapshot);
    return err;
}

static void test_a_clone_comes_in_slices_and_may_lose_its_snapshot(void **state)
{
    fixture_open(fx);
    follower_open(&follower, fx);
    make_file(fx, "/a", 1);
    struct inode *file = at("/a");
    for (uint32_t i = 1; i < CHUNKS; i++) {
        assert_int_equal(ns_chunk_create(fx->ns, file, i, &fx->changes, &(struct chunk *){NULL}),
                         GFS_OK);
    }
    assert_int_equal(history_take(fx->ns, at("/"), NAME, 0, fx->now_ms, &fx->changes), GFS_OK);
    assert_int_equal(clone_root("/b", INT32_MAX), GFS_OK);
    for (uint32_t i = 0; i < CHUNKS; i++) {
        assert_ptr_equal(ns_chunk_at(fx->ns, at("/b/a"), i), ns_chunk_at(fx->ns, file, i));
    }
    assert_int_equal(clone_root("/c", 1), GFS_ERR_STALE_HANDLE);
    assert_int_equal(ns_chunk_at(fx->ns, file, 0)->references, 3);
    while (ns_reap(fx->ns, 100, fx->now_ms, &fx->changes)) {
    }
    assert_int_equal(ns_chunk_at(fx->ns, file, 0)->references, 2);
    follower_restart(&follower, fx);
    follower_close(&follower);
    fixture_close(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_clone_comes_in_slices_and_may_lose_its_snapshot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
