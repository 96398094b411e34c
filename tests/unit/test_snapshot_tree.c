/* Snapshots in the namespace: bounds, sharing, what is given back, what a restart finds. */
#include "master/fs/files/orphans.h"
#include "namespace_fixture.h"

#define SIZE GFS_CHUNK_SIZE_MIN_BYTES

static enum gfs_err snapshot(struct fixture *fx, const char *from, const char *to)
{
    return fixture_snapshot(fx, from, to);
}

static struct inode *make_file(struct fixture *fx, const char *path, const uint32_t *indexes,
                               size_t count)
{
    struct inode *inode;
    assert_int_equal(fixture_create(fx, path, true, false, &inode), GFS_OK);
    for (size_t i = 0; i < count; i++) {
        struct chunk *chunk;
        assert_int_equal(ns_chunk_create(fx->ns, inode, indexes[i], &fx->changes, &chunk), GFS_OK);
        struct ns_commit_chunk commit = {indexes[i], chunk->handle, 1, SIZE / 2};
        assert_int_equal(ns_commit(fx->ns, inode, 0, &commit, 1, fx->now_ms, &fx->changes), GFS_OK);
    }
    return inode;
}

static struct inode *find(struct fixture *fx, const char *path)
{
    struct inode *inode;
    assert_int_equal(fixture_lookup(fx, path, &inode), GFS_OK);
    return inode;
}

static void reload(struct fixture *fx)
{
    fixture_save(fx);
    fixture_drop_state(fx);
    fixture_new_state(fx);
    char detail[IMAGE_DETAIL_BYTES] = "";
    assert_int_equal(image_load(fx->kv, fx->ns, fx->window, fx->now_ms, detail, NULL), GFS_OK);
    assert_int_equal(ns_start(fx->ns, &fx->changes), GFS_OK);
}

static void reap(struct fixture *fx)
{
    while (ns_reap(fx->ns, 100, fx->now_ms, &fx->changes)) {
    }
}

static void test_a_sparse_file_is_shared_chunk_by_chunk(void **state)
{
    struct fixture fx;
    fixture_open(&fx);
    const uint32_t indexes[] = {0, 1, 63, 64, 700};
    make_file(&fx, "/f", indexes, 5);
    assert_int_equal(snapshot(&fx, "/f", "/s"), GFS_OK);
    for (int pass = 0; pass < 2; pass++) {
        const struct inode *file = find(&fx, "/f");
        const struct inode *copy = find(&fx, "/s");
        struct inode_attr a, b;
        ns_attr(fx.ns, file, &a);
        ns_attr(fx.ns, copy, &b);
        assert_int_equal(a.length_bytes, b.length_bytes);
        assert_int_equal(a.chunk_count, 701);
        assert_int_equal(b.chunk_count, 701);
        for (uint32_t i = 0; i < 701; i++) {
            const struct chunk *chunk = ns_chunk_at(fx.ns, file, i);
            assert_ptr_equal(chunk, ns_chunk_at(fx.ns, copy, i));
            assert_true(chunk == NULL || chunk->references == 2);
        }
        reload(&fx);
    }
    assert_int_equal(fixture_remove(&fx, "/f", false, false), GFS_OK);
    reap(&fx);
    for (size_t i = 0; i < 5; i++) {
        assert_int_equal(ns_chunk_at(fx.ns, find(&fx, "/s"), indexes[i])->references, 1);
    }
    struct ns_counters counters;
    ns_counters(fx.ns, &counters);
    assert_int_equal(counters.chunks, 5);
    assert_int_equal(fixture_remove(&fx, "/s", false, false), GFS_OK);
    reap(&fx);
    ns_counters(fx.ns, &counters);
    assert_int_equal(counters.chunks, 0);
    assert_int_equal(counters.length_bytes, 0);
    fixture_close(&fx);
}

static void test_families_and_goals(void **state)
{
    struct fixture fx;
    fixture_open(&fx);
    const uint32_t first[] = {0};
    struct inode *file = make_file(&fx, "/f", first, 1);
    uint64_t origin = ns_chunk_at(fx.ns, file, 0)->handle;
    struct chunk *chunk;
    for (int i = 0; i < 3; i++) { /* a copy of a copy of a copy */
        char to[] = "/s0";
        to[2] = (char)('0' + i);
        assert_int_equal(snapshot(&fx, "/f", to), GFS_OK);
        uint64_t handle;
        assert_int_equal(ns_take_handle(fx.ns, &fx.changes, &handle), GFS_OK);
        assert_int_equal(ns_chunk_replace(fx.ns, file, 0, handle, fx.now_ms, &fx.changes, &chunk),
                         GFS_OK);
        assert_int_equal(ns_chunk_family(fx.ns, chunk), origin);
        assert_int_equal(ns_chunk_replace(fx.ns, file, 0, handle, fx.now_ms, &fx.changes, &chunk),
                         GFS_ERR_INVAL);
    }
    reload(&fx);
    chunk = ns_chunk_at(fx.ns, find(&fx, "/f"), 0);
    assert_int_equal(ns_chunk_family(fx.ns, chunk), origin);
    assert_int_not_equal(chunk->handle, origin);
    assert_int_equal(ns_chunk_family(fx.ns, ns_chunk_at(fx.ns, find(&fx, "/s0"), 0)), origin);

    /* Shared by /s2 and /t: the goal is the higher one. */
    assert_int_equal(snapshot(&fx, "/s2", "/t"), GFS_OK);
    (void)fixture_set_goal(&fx, find(&fx, "/t"), 5, false);
    (void)fixture_set_goal(&fx, find(&fx, "/s2"), 1, false);
    assert_int_equal(ns_chunk_at(fx.ns, find(&fx, "/t"), 0)->copies, 5);
    uint64_t handle;
    assert_int_equal(ns_take_handle(fx.ns, &fx.changes, &handle), GFS_OK);
    assert_int_equal(ns_chunk_replace(fx.ns, find(&fx, "/s2"), 0, handle, fx.now_ms, &fx.changes,
                                      &chunk),
                     GFS_OK);
    assert_int_equal(chunk->copies, 1);
    fixture_close(&fx);
}

/* ---- while it is being made ----------------------------------------------------------------- */
static struct ns_snapshot begin(struct fixture *fx, const char *from, const char *to)
{
    struct ns_snapshot begun;
    assert_int_equal(ns_snapshot_begin(fx->ns, RESOLVED(fx->ns, from, strlen(from)),
                                       RESOLVED(fx->ns, to, strlen(to)), &begun),
                     GFS_OK);
    return begun;
}

static bool run(struct fixture *fx, struct ns_snapshot *begun, uint32_t max)
{
    bool more;
    assert_int_equal(ns_snapshot_run(fx->ns, begun, max, fx->now_ms, &fx->changes, &more), GFS_OK);
    return more;
}

static void finish(struct fixture *fx, struct ns_snapshot *begun, const char *to)
{
    while (run(fx, begun, 3)) {
    }
    assert_int_equal(ns_snapshot_finish(fx->ns, begun, RESOLVED(fx->ns, to, strlen(to)), fx->now_ms,
                                        &fx->changes),
                     GFS_OK);
    ns_snapshot_release(fx->ns, begun);
}

static enum gfs_err touch(struct fixture *fx, struct ns_snapshot *begun, const char *path)
{
    return ns_snapshot_touch(fx->ns, begun, find(fx, path), fx->now_ms, &fx->changes);
}

static enum gfs_err admits(struct fixture *fx, struct ns_snapshot *begun, const char *dir,
                           const char *moves)
{
    return ns_snapshot_admits(fx->ns, begun, find(fx, dir), moves != NULL ? find(fx, moves) : NULL);
}

static uint64_t length_of(struct fixture *fx, const char *path)
{
    struct inode_attr attr;
    ns_attr(fx->ns, find(fx, path), &attr);
    return attr.length_bytes;
}

/* /d with a, b, c, e, each a directory with files f and g. */
static void make_tree(struct fixture *fx)
{
    static const char *const names[] = {"a", "b", "c", "e"};
    const uint32_t first[] = {0};
    for (size_t i = 0; i < 4; i++) {
        char path[32];
        snprintf(path, sizeof(path), "/d/%s", names[i]);
        assert_int_equal(fixture_mkdir(fx, path, true), GFS_OK);
        snprintf(path, sizeof(path), "/d/%s/f", names[i]);
        make_file(fx, path, first, 1);
        snprintf(path, sizeof(path), "/d/%s/g", names[i]);
        make_file(fx, path, first, 1);
    }
}

static void test_a_snapshot_shows_one_moment(void **state)
{
    struct fixture fx;
    fixture_open(&fx);
    const uint32_t first[] = {0};
    make_tree(&fx);
    struct ns_snapshot begun = begin(&fx, "/d", "/s");
    assert_true(run(&fx, &begun, 4)); /* a with both of its files, and b */

    /* Behind the walk everything is free. */
    assert_int_equal(admits(&fx, &begun, "/d", "/d/a"), GFS_OK);
    assert_int_equal(touch(&fx, &begun, "/d/a/f"), GFS_OK);
    assert_int_equal(fixture_remove(&fx, "/d/a", true, true), GFS_OK);
    assert_int_equal(fixture_mkdir(&fx, "/d/aa", false), GFS_OK);
    ns_snapshot_enters(fx.ns, &begun, find(&fx, "/d/aa"));

    /* Before it, a file is copied first, and directories cannot move. */
    assert_int_equal(admits(&fx, &begun, "/d", "/d/b"), GFS_ERR_BUSY);
    assert_int_equal(admits(&fx, &begun, "/d", "/d/e"), GFS_ERR_BUSY);
    assert_int_equal(touch(&fx, &begun, "/d/e/f"), GFS_OK);
    assert_int_equal(fixture_remove(&fx, "/d/e/f", false, false), GFS_OK);
    assert_int_equal(fixture_mkdir(&fx, "/d/e/f", false), GFS_OK); /* in its place */
    ns_snapshot_enters(fx.ns, &begun, find(&fx, "/d/e/f"));
    make_file(&fx, "/d/e/f/later", first, 1); /* below a latecomer */
    assert_int_equal(touch(&fx, &begun, "/d/e/f/later"), GFS_OK);
    assert_int_equal(admits(&fx, &begun, "/d/e", "/d/e/f"), GFS_OK);
    assert_int_equal(admits(&fx, &begun, "/d/c", NULL), GFS_OK);
    make_file(&fx, "/d/c/later", first, 1);
    ns_snapshot_enters(fx.ns, &begun, find(&fx, "/d/c/later"));
    assert_int_equal(touch(&fx, &begun, "/d/e/g"), GFS_OK);
    struct chunk *cut;
    assert_int_equal(ns_truncate(fx.ns, find(&fx, "/d/e/g"), 0, fx.now_ms, &fx.changes, &cut),
                     GFS_OK);
    assert_int_equal(touch(&fx, &begun, "/d/c"), GFS_OK);
    struct ns_setattr_args args = {.set_mode = true, .mode = 0700};
    assert_int_equal(ns_setattr(fx.ns, find(&fx, "/d/c"), &args, fx.now_ms, &fx.changes), GFS_OK);
    finish(&fx, &begun, "/s");

    for (int pass = 0; pass < 2; pass++) {
        assert_int_equal(length_of(&fx, "/s/a/f"), SIZE / 2);
        assert_int_equal(length_of(&fx, "/s/b/g"), SIZE / 2);
        assert_int_equal(length_of(&fx, "/s/e/f"), SIZE / 2);
        assert_int_equal(length_of(&fx, "/s/e/g"), SIZE / 2);
        assert_int_equal(length_of(&fx, "/d/e/g"), 0);
        struct inode *none;
        assert_int_equal(fixture_lookup(&fx, "/s/aa", &none), GFS_ERR_NOT_FOUND);
        struct inode_attr attr;
        ns_attr(fx.ns, find(&fx, "/s/c"), &attr);
        assert_int_equal(attr.mode, 0755);
        assert_int_equal(attr.entry_count, 2);
        reload(&fx);
    }
    fixture_close(&fx);
}

static void test_a_restart_in_the_middle_leaves_nothing(void **state)
{
    struct fixture fx;
    fixture_open(&fx);
    const uint32_t first[] = {0};
    make_tree(&fx);
    struct ns_counters before, after;
    ns_counters(fx.ns, &before);
    for (uint32_t max = 1; max < 12; max++) {
        struct ns_snapshot begun = begin(&fx, "/d", "/s");
        assert_true(run(&fx, &begun, max));
        assert_int_equal(touch(&fx, &begun, "/d/e/g"), GFS_OK);
        reload(&fx);
        begun.copy = 0; /* that was the memory of before */
        ns_snapshot_release(fx.ns, &begun);
        reap(&fx);
        ns_counters(fx.ns, &after);
        assert_int_equal(after.files, before.files);
        assert_int_equal(after.directories, before.directories);
        assert_int_equal(after.length_bytes, before.length_bytes);
        assert_int_equal(ns_chunk_at(fx.ns, find(&fx, "/d/a/f"), 0)->references, 1);
        assert_int_equal(ns_chunk_at(fx.ns, find(&fx, "/d/e/g"), 0)->references, 1);
    }
    /* One that is given up is the same without a restart. */
    struct ns_snapshot begun = begin(&fx, "/d", "/s");
    assert_true(run(&fx, &begun, 5));
    make_file(&fx, "/s", first, 1);
    while (run(&fx, &begun, 3)) {
    }
    assert_int_equal(ns_snapshot_finish(fx.ns, &begun, RESOLVED(fx.ns, "/s", 2), fx.now_ms,
                                        &fx.changes),
                     GFS_ERR_EXISTS);
    ns_snapshot_release(fx.ns, &begun);
    reap(&fx);
    ns_counters(fx.ns, &after);
    assert_int_equal(after.files, before.files + 1);
    reload(&fx);
    fixture_close(&fx);
}

static void test_a_long_file_is_shared_in_parts(void **state)
{
    struct fixture fx;
    fixture_open(&fx);
    struct inode *file;
    struct chunk *chunk;
    assert_int_equal(fixture_create(&fx, "/f", true, false, &file), GFS_OK);
    for (uint32_t i = 0; i < 2000; i++) {
        assert_int_equal(ns_chunk_create(fx.ns, file, i, &fx.changes, &chunk), GFS_OK);
    }
    struct ns_snapshot begun = begin(&fx, "/f", "/s");
    assert_true(run(&fx, &begun, 100));
    assert_int_equal(touch(&fx, &begun, "/f"), GFS_ERR_BUSY); /* half of it is shared */
    fixture_save(&fx);
    finish(&fx, &begun, "/s");
    for (int pass = 0; pass < 2; pass++) {
        struct inode *copy = find(&fx, "/s");
        for (uint32_t i = 0; i < 2000; i++) {
            chunk = ns_chunk_at(fx.ns, find(&fx, "/f"), i);
            assert_ptr_equal(chunk, ns_chunk_at(fx.ns, copy, i));
            assert_int_equal(chunk->references, 2);
        }
        reload(&fx);
    }
    fixture_close(&fx);
}

static void test_what_is_removed_is_told_from_what_is_there(void **state)
{
    struct fixture fx;
    fixture_open(&fx);
    assert_int_equal(fixture_mkdir(&fx, "/a/b/c", true), GFS_OK);
    struct inode *file = make_file(&fx, "/a/b/c/f", NULL, 0);
    uint64_t top = inode_id(find(&fx, "/a"));
    assert_true(ns_is_below(fx.ns, file, top));
    assert_true(ns_is_below(fx.ns, file, inode_id(file)));
    assert_true(ns_is_below(fx.ns, file, NS_ROOT_INODE));
    assert_false(ns_is_below(fx.ns, find(&fx, "/"), top));
    assert_false(ns_is_removed(fx.ns, file));
    assert_int_equal(fixture_remove(&fx, "/a/b", true, true), GFS_OK);
    assert_true(ns_is_removed(fx.ns, file));
    assert_false(ns_is_below(fx.ns, file, top));
    fixture_close(&fx);
}

static void test_an_unnamed_snapshot_is_not_freed_with_other_trees(void **state)
{
    struct fixture fx;
    fixture_open(&fx);
    make_tree(&fx);
    struct ns_snapshot unnamed;
    assert_int_equal(ns_snapshot_begin(fx.ns, RESOLVED(fx.ns, "/d/a", 4), NULL, &unnamed), GFS_OK);
    while (run(&fx, &unnamed, 3)) {
    }
    struct inode *copy = NULL;
    assert_int_equal(ns_inode(fx.ns, unnamed.copy + 1, &copy), GFS_OK);
    assert_true(ns_is_below(fx.ns, copy, unnamed.copy));

    const struct inode *removed = find(&fx, "/d/b/f");
    assert_int_equal(fixture_remove(&fx, "/d/b", true, true), GFS_OK);
    assert_true(ns_is_being_freed(fx.ns, removed));
    assert_false(ns_is_being_freed(fx.ns, copy));
    ns_snapshot_release(fx.ns, &unnamed);
    assert_true(ns_is_being_freed(fx.ns, copy));
    fixture_close(&fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_sparse_file_is_shared_chunk_by_chunk),
        cmocka_unit_test(test_families_and_goals),
        cmocka_unit_test(test_a_snapshot_shows_one_moment),
        cmocka_unit_test(test_a_restart_in_the_middle_leaves_nothing),
        cmocka_unit_test(test_a_long_file_is_shared_in_parts),
        cmocka_unit_test(test_what_is_removed_is_told_from_what_is_there),
        cmocka_unit_test(test_an_unnamed_snapshot_is_not_freed_with_other_trees),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
