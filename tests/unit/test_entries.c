/* The tree of a directory's names stays shallow, whatever has used their memory before. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "master/fs/inodes/entries.h"
#include "namespace_fixture.h"

#define FILES     3000U
#define DEPTH_MAX 60U /* a random tree has about 28 levels */

static struct fixture fx;

static uint32_t depth_of(const struct dentry *wanted, const struct inode *dir)
{
    struct path_name name = dentry_name(fx.ns, wanted);
    uint32_t depth = 0;
    for (const struct dentry *at = dentry_at(fx.ns, dir->first); at != wanted; depth++) {
        struct path_name other = dentry_name(fx.ns, at);
        at = dentry_at(fx.ns, path_name_compare(&name, &other) < 0 ? at->left : at->right);
    }
    return depth;
}

static void assert_shallow(const char *path)
{
    static struct dentry *entries[FILES];
    struct inode *dir = NULL;
    assert_int_equal(fixture_lookup(&fx, path, &dir), GFS_OK);
    assert_int_equal(entries_list(fx.ns, dir, NULL, entries, FILES), FILES);
    for (uint32_t i = 0; i < FILES; i++) {
        assert_in_range(depth_of(entries[i], dir), 0, DEPTH_MAX);
    }
}

static void fill(const char *dir, bool ascends)
{
    assert_int_equal(fixture_mkdir(&fx, dir, false), GFS_OK);
    for (uint32_t i = 0; i < FILES; i++) {
        char path[32];
        struct inode *file = NULL;
        (void)snprintf(path, sizeof(path), "%s/%05u", dir, ascends ? i : FILES - i);
        assert_int_equal(fixture_create(&fx, path, true, false, &file), GFS_OK);
        changes_clear(&fx.changes);
    }
}

static void destroy(const char *dir)
{
    assert_int_equal(fixture_remove(&fx, dir, true, true), GFS_OK);
    while (ns_reap(fx.ns, FILES, fx.now_ms, &fx.changes)) {
        changes_clear(&fx.changes);
    }
}

static void test_sorted_names_after_a_large_directory_was_destroyed(void **state)
{
    fixture_open(&fx);
    for (uint32_t round = 0; round < 4; round++) {
        fill("/d", round % 2 != 0);
        assert_shallow("/d");
        destroy("/d");
    }
    fixture_close(&fx);
}

static void test_a_snapshot_after_another_was_destroyed(void **state)
{
    fixture_open(&fx);
    fill("/d", true);
    for (uint32_t round = 0; round < 3; round++) {
        assert_int_equal(fixture_snapshot(&fx, "/d", "/copy"), GFS_OK);
        assert_shallow("/copy");
        destroy("/copy");
    }
    fixture_close(&fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_sorted_names_after_a_large_directory_was_destroyed),
        cmocka_unit_test(test_a_snapshot_after_another_was_destroyed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
