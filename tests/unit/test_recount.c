/* Counts that the namespace keeps, counted anew: what differs is found, what changes is not. */
#include "namespace_fixture.h"

#include "master/fs/files/recount.h"
#include "master/fs/inodes/inode.h"

#define FILES 300u

static struct fixture fx;

static void add_file(const char *path, uint32_t chunks)
{
    struct inode *inode;
    struct chunk *chunk;
    assert_int_equal(fixture_create(&fx, path, true, false, &inode), GFS_OK);
    for (uint32_t i = 0; i < chunks; i++) {
        assert_int_equal(ns_chunk_create(fx.ns, inode, i, &fx.changes, &chunk), GFS_OK);
        struct ns_commit_chunk commit = {i, chunk->handle, 1, 4096};
        assert_int_equal(ns_commit(fx.ns, inode, 0, &commit, 1, fx.now_ms, &fx.changes), GFS_OK);
    }
}

static int setup(void **state)
{
    char path[64];
    fixture_open(&fx);
    assert_int_equal(fixture_mkdir(&fx, "/a/b", true), GFS_OK);
    for (uint32_t i = 0; i < FILES; i++) {
        sprintf(path, "/a/b/f%u", i);
        add_file(path, i % 3);
    }
    add_file("/a/long", 200);
    assert_int_equal(fixture_snapshot(&fx, "/a", "/s"), GFS_OK);
    return 0;
}

static int teardown(void **state)
{
    fixture_close(&fx);
    return 0;
}

static struct inode *find(const char *path)
{
    struct inode *inode;
    assert_int_equal(fixture_lookup(&fx, path, &inode), GFS_OK);
    return inode;
}

/* Counts with something done between two slices. Returns how many differ. */
static uint64_t count(void (*meanwhile)(uint32_t), struct recount_found *ret_first)
{
    struct recount *recount, *other;
    const struct recount_found *found;
    size_t found_count;
    assert_int_equal(recount_new(fx.ns, &recount), GFS_OK);
    assert_int_equal(recount_new(fx.ns, &other), GFS_ERR_BUSY);
    for (uint32_t i = 0; recount_run(recount, 37); i++) {
        if (meanwhile != NULL) {
            meanwhile(i);
        }
    }
    uint64_t all = recount_found(recount, &found, &found_count);
    if (found_count > 0) {
        *ret_first = found[0];
    }
    recount_free(recount);
    return all;
}

static void test_nothing_differs(void **state)
{
    struct recount_found first;
    assert_int_equal(count(NULL, &first), 0);
}

/* Files come, go, move, grow, are shared, and get chunks of their own. */
static void change(uint32_t i)
{
    char path[64], other[64];
    struct chunk *chunk;
    uint64_t handle;
    sprintf(path, "/a/b/f%u", i * 7 % FILES);
    sprintf(other, "/s/b/new%u", i);
    switch (i % 6) {
    case 0:
        add_file(other, 2);
        break;
    case 1:
        assert_int_equal(fixture_rename(&fx, path, other, true), GFS_OK);
        break;
    case 2:
        assert_int_equal(fixture_remove(&fx, path, false, false), GFS_OK);
        break;
    case 3:
        assert_int_equal(ns_truncate(fx.ns, find("/a/long"), (200ull - i) << 20, fx.now_ms,
                                     &fx.changes, &chunk),
                         GFS_OK);
        break;
    case 4:
        sprintf(other, "/t%u", i);
        assert_int_equal(fixture_snapshot(&fx, "/a/long", other), GFS_OK);
        break;
    default:
        assert_int_equal(ns_take_handle(fx.ns, &fx.changes, &handle), GFS_OK);
        assert_int_equal(ns_chunk_replace(fx.ns, find("/s/long"), i % 100, handle, fx.now_ms,
                                          &fx.changes, &chunk),
                         GFS_OK);
    }
    (void)ns_reap(fx.ns, 2, fx.now_ms, &fx.changes);
}

static void test_what_changes_meanwhile_does_not_differ(void **state)
{
    struct recount_found first;
    assert_int_equal(count(change, &first), 0);
    assert_int_equal(count(NULL, &first), 0);
}

static void test_a_wrong_use_is_found(void **state)
{
    struct recount_found first;
    struct inode *dir = find("/a/b");
    dir_use_at(fx.ns, dir)->bytes += 5;
    /* Its own, and that of the directory above it, which counts on it. */
    assert_int_equal(count(NULL, &first), 2);
    assert_int_equal(first.kind, RECOUNT_BYTES);
    assert_int_equal(first.says, first.is + (first.id == inode_id(dir) ? 5 : -5));
    dir_use_at(fx.ns, dir)->bytes -= 5;
    dir_use_at(fx.ns, find("/"))->inodes--;
    assert_int_equal(count(NULL, &first), 1);
    assert_int_equal(first.kind, RECOUNT_FILES);
    assert_int_equal(first.id, NS_ROOT_INODE);
    dir_use_at(fx.ns, find("/"))->inodes++;
}

static void test_a_wrong_count_of_holders_is_found(void **state)
{
    struct recount_found first;
    struct chunk *shared = ns_chunk_at(fx.ns, find("/a/long"), 77);
    assert_int_equal(shared->references, 2);
    shared->references = 3;
    assert_int_equal(count(NULL, &first), 1);
    assert_int_equal(first.kind, RECOUNT_HOLDERS);
    assert_int_equal(first.id, shared->handle);
    assert_int_equal(first.says, 3);
    assert_int_equal(first.is, 2);
    shared->references = 2;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_nothing_differs),
        TEST(test_what_changes_meanwhile_does_not_differ),
        TEST(test_a_wrong_use_is_found),
        TEST(test_a_wrong_count_of_holders_is_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
