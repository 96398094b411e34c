/* The master's side of writes: holes, stored bytes, reservations of quota, and times of writes. */
#include "namespace_fixture.h"

#include "follower.h"
#include "gfs_msg.h"
#include "master/fs/tree/tree.h"

#define OK(call) assert_int_equal(call, GFS_OK)
#define CHUNK    ((uint64_t)GFS_CHUNK_SIZE_MIN_BYTES)
#define NS(ms)   ((ms)*1000000LL)

static struct inode *make(struct fixture *fx, const char *path)
{
    struct inode *file;
    OK(fixture_create(fx, path, false, false, &file));
    return file;
}

static enum gfs_err grow(struct fixture *fx, struct inode *file, uint64_t length_bytes)
{
    return ns_commit(fx->ns, file, length_bytes, NULL, 0, fx->now_ms, &fx->changes);
}

/* The chunk at this index, as a lease would make it the file's own. */
static struct chunk *own_chunk(struct fixture *fx, struct inode *file, uint32_t index)
{
    struct chunk *chunk = ns_chunk_at(fx->ns, file, index);
    uint64_t handle;
    if (chunk == NULL) {
        OK(ns_chunk_create(fx->ns, file, index, &fx->changes, &chunk));
    } else if (chunk->references > 1) {
        OK(ns_take_handle(fx->ns, &fx->changes, &handle));
        OK(ns_chunk_replace(fx->ns, file, index, handle, fx->now_ms, &fx->changes, &chunk));
    }
    if (chunk->truncating) {
        OK(ns_chunk_set_version(fx->ns, chunk, chunk->version + 1, 0, &fx->changes));
    }
    return chunk;
}

static void write_at(struct fixture *fx, struct inode *file, uint32_t index, uint32_t length_bytes,
                     int64_t written_ns)
{
    const struct chunk *chunk = own_chunk(fx, file, index);
    const struct ns_commit_chunk commit = {index, chunk->handle, chunk->version, length_bytes};
    OK(ns_commit_written(fx->ns, file, 0, &commit, 1, written_ns, fx->now_ms, &fx->changes));
}

static void assert_stored_bytes(struct namespace *ns, const char *path)
{
    struct inode *file;
    uint64_t bytes = 0;
    OK(ns_lookup(ns, path, strlen(path), &file));
    for (uint32_t i = 0; i < inode_chunk_count(file); i++) {
        bytes += ns_chunk_at(ns, file, i) != NULL ? ns_chunk_at(ns, file, i)->length_bytes : 0;
    }
    assert_int_equal(ns_stored_bytes(ns, file), bytes);
}

static uint32_t draw(uint64_t *state, uint32_t below)
{
    *state = *state * 6364136223846793005ULL + 1442695040888963407ULL;
    return (uint32_t)(*state >> 33) % below;
}

static void random_step(struct fixture *fx, uint64_t *random, const char *path, const char *other)
{
    struct inode *file = make(fx, path);
    uint32_t index = draw(random, 2) == 0 ? draw(random, 3) : draw(random, 200);
    uint32_t bytes = 1 + draw(random, CHUNK - 1);
    uint32_t count = 1 + draw(random, GFS_PUNCH_CHUNKS_MAX) / (1 + draw(random, 100));
    uint64_t length_bytes = file->length_bytes;
    struct chunk *cut;
    switch (draw(random, 12)) {
    case 0:
    case 1:
        OK(ns_punch(fx->ns, file, index, count, fx->now_ms, &fx->changes));
        assert_int_equal(file->length_bytes, length_bytes);
        for (uint32_t i = index; i < index + count && i * CHUNK < length_bytes; i++) {
            assert_null(ns_chunk_at(fx->ns, file, i));
        }
        break;
    case 2:
        own_chunk(fx, file, index);
        OK(ns_truncate(fx->ns, file, index * CHUNK + bytes, fx->now_ms, &fx->changes, &cut));
        break;
    case 3:
        OK(fixture_remove(fx, other, false, false));
        OK(fixture_snapshot(fx, path, other));
        break;
    default:
        write_at(fx, file, index, bytes, 0);
    }
}

static void stored_bytes_are_exact_on_leader_follower_and_disk(void **state)
{
    static const char *const paths[] = {"/a", "/b"};
    struct fixture fx;
    struct follower follower;
    uint64_t random = 1;
    fixture_open(&fx);
    make(&fx, paths[0]);
    make(&fx, paths[1]);
    fixture_save(&fx);
    follower_open(&follower, &fx);
    for (uint32_t step = 1; step <= 3000; step++) {
        uint32_t which = draw(&random, 2);
        random_step(&fx, &random, paths[which], paths[1 - which]);
        if (draw(&random, 3) == 0) {
            follower_feed(&follower, &fx, 1);
        }
        for (size_t i = 0; i < 2; i++) {
            assert_stored_bytes(fx.ns, paths[i]);
            assert_stored_bytes(follower.ns, paths[i]);
        }
        if (step % 300 == 0) {
            follower_restart(&follower, &fx);
        }
    }
    follower_close(&follower);
    fixture_close(&fx);
}

/* ---- reservations ---- */

static void set_quota(struct fixture *fx, const char *path, uint64_t bytes)
{
    const struct policy_change change = {POLICY_QUOTA_BYTES, false, bytes, NULL};
    struct inode *dir;
    OK(fixture_mkdir(fx, path, true));
    OK(fixture_lookup(fx, path, &dir));
    OK(ns_policy_set(fx->ns, dir, &change, 1, fx->now_ms, &fx->changes));
}

/* 0: refused. */
static uint64_t reserve(struct fixture *fx, const struct inode *file, uint64_t session,
                        uint64_t length_bytes, uint64_t extra_bytes)
{
    const struct ns_reserve_args args = {session, 1, length_bytes, extra_bytes};
    uint64_t granted_bytes = 0;
    enum gfs_err err = ns_quota_reserve(fx->ns, file, &args, &granted_bytes);
    assert_true(err == GFS_OK || err == GFS_ERR_QUOTA);
    return granted_bytes;
}

static void a_reservation_keeps_its_space_until_it_ends(void **state)
{
    struct fixture fx;
    fixture_open(&fx);
    set_quota(&fx, "/q", 1000);
    set_quota(&fx, "/q/inner", 700);
    set_quota(&fx, "/elsewhere", 1000);
    struct inode *a = make(&fx, "/q/inner/a");
    struct inode *b = make(&fx, "/q/b");
    assert_int_equal(reserve(&fx, make(&fx, "/elsewhere/c"), 1, 900, 0), 900);
    assert_int_equal(reserve(&fx, a, 1, 701, 0), 0);
    assert_int_equal(reserve(&fx, a, 1, 600, 0), 600);
    assert_int_equal(reserve(&fx, a, 1, 100, 0), 100); /* a late duplicate does not shrink it */
    assert_int_equal(reserve(&fx, a, 2, 500, 0), 500); /* the same bytes count once */
    assert_int_equal(reserve(&fx, b, 2, 401, 0), 0);
    assert_int_equal(grow(&fx, b, 401), GFS_ERR_QUOTA);
    assert_int_equal(fixture_rename(&fx, "/elsewhere/c", "/q/c", false), GFS_OK);
    OK(grow(&fx, a, 300)); /* it is reserved, whatever has come since */
    OK(fixture_remove(&fx, "/q/c", false, false));
    ns_reservation_end(fx.ns, inode_id(a), 1, 2); /* another handle */
    assert_int_equal(reserve(&fx, b, 2, 401, 0), 0);
    ns_reservation_end(fx.ns, inode_id(a), 1, 1);
    assert_int_equal(reserve(&fx, b, 2, 501, 0), 0);
    ns_reservation_end(fx.ns, inode_id(a), 2, 0);
    assert_int_equal(reserve(&fx, b, 2, 60, 1000), 70); /* a 64th of what is left */
    assert_int_equal(reserve(&fx, b, 2, 700, 1000), 700);
    fixture_close(&fx);
}

static void a_full_table_of_reservations_still_checks_quotas(void **state)
{
    struct fixture fx;
    fixture_open(&fx);
    set_quota(&fx, "/q", 1000);
    struct inode *file = make(&fx, "/q/a");
    for (uint64_t session = 1; session <= NS_RESERVATIONS_MAX + 1; session++) {
        const struct reservation one = {inode_id(file), session, 1, 10, 10};
        reservation_put(fx.ns, &one);
    }
    assert_int_equal(fx.ns->open_files.reservations.count, NS_RESERVATIONS_MAX);
    assert_int_equal(reserve(&fx, make(&fx, "/q/b"), 1, 991, 0), 0);
    assert_int_equal(reserve(&fx, make(&fx, "/q/b"), 1, 990, 0), 990);
    fixture_close(&fx);
}

/* ---- times ---- */

static int64_t mtime_after(struct fixture *fx, struct inode *file, int64_t written_ns)
{
    uint64_t change = ns_change(fx->ns, file);
    write_at(fx, file, 0, 1, written_ns);
    assert_true(ns_change(fx->ns, file) > change);
    assert_int_equal(file->ctime_ms, fx->now_ms);
    return NS((int64_t)file->mtime_ms) + file->mtime_extra_ns;
}

static void a_plausible_time_of_a_write_becomes_the_mtime(void **state)
{
    struct fixture fx;
    fixture_open(&fx);
    struct inode *file = make(&fx, "/f");
    fx.now_ms = 100000000;
    assert_int_equal(mtime_after(&fx, file, NS(fx.now_ms - 4000000)), NS(fx.now_ms));
    fx.now_ms += 1000;
    int64_t written_ns = NS(fx.now_ms - 500) + 3;
    assert_int_equal(mtime_after(&fx, file, written_ns), written_ns);
    assert_int_equal(mtime_after(&fx, file, written_ns), written_ns); /* a retry */
    fx.now_ms++;
    assert_int_equal(mtime_after(&fx, file, written_ns - 1), NS(fx.now_ms)); /* an earlier writer */
    fx.now_ms++;
    assert_int_equal(mtime_after(&fx, file, NS(fx.now_ms + 60000)), NS(fx.now_ms));
    fx.now_ms++;
    assert_int_equal(mtime_after(&fx, file, INT64_MIN), NS(fx.now_ms));
    file->mtime_ms = fx.now_ms++ + 60000; /* as by touch -d */
    assert_int_equal(mtime_after(&fx, file, NS(fx.now_ms) + 9), NS(fx.now_ms) + 9);
    assert_true(make(&fx, "/later")->mtime_extra_ns > 9);
    fx.now_ms -= 4000; /* the clock is set back */
    write_at(&fx, file, 0, 1, NS(fx.now_ms - 30));
    assert_int_equal(file->mtime_ms, fx.now_ms - 30);
    written_ns = NS(fx.now_ms + 10);
    fx.now_ms -= 59000; /* the commit reaches a new leader, whose clock is behind */
    write_at(&fx, file, 0, 1, written_ns);
    assert_int_equal(NS((int64_t)file->mtime_ms), written_ns);
    fixture_close(&fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(stored_bytes_are_exact_on_leader_follower_and_disk),
        cmocka_unit_test(a_reservation_keeps_its_space_until_it_ends),
        cmocka_unit_test(a_full_table_of_reservations_still_checks_quotas),
        cmocka_unit_test(a_plausible_time_of_a_write_becomes_the_mtime),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
