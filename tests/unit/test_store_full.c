/* store: deleting makes room on a full disk, also if another program took the rest. As root. */
#include "store_rig.h"

#include <errno.h>
#include <sys/mount.h>

#include "chunkserver/store/store_impl.h"

#define MIB         (1u << 20)
#define CHUNK_BYTES (MIB / 4)
#define FREE_MIN    (8 * MIB)

static uint8_t data[CHUNK_BYTES + 4096];

/* The defaults in proportion: a database may hold several times the free space. */
static int setup(void **state)
{
    assert_int_equal(rig_setup(state), 0);
    struct rig *rig = *state;
    store_close(rig->store);
    assert_int_equal(mount("tmpfs", rig->path, "tmpfs", 0, "size=48m"), 0);
    rig->opts.free_min_bytes = FREE_MIN;
    rig->opts.write_buffer_bytes = FREE_MIN / 16;
    rig->opts.data_db_max_bytes = 4 * FREE_MIN;
    rig_open(rig);
    return 0;
}

static int teardown(void **state)
{
    struct rig *rig = *state;
    store_close(rig->store);
    rig->store = NULL;
    int err = umount(rig->path);
    return rig_teardown(state) + err;
}

static struct store_stat stat_of(struct rig *rig)
{
    struct store_stat stat;
    store_stat(rig->store, &stat);
    return stat;
}

/* Writes chunks from `handle` on until the store refuses one. Returns that one's handle. */
static uint64_t fill(struct rig *rig, uint64_t handle)
{
    enum gfs_err err;
    while ((err = rig_write(rig, handle, 0, data + handle, CHUNK_BYTES)) == GFS_OK) {
        handle++;
    }
    assert_int_equal(err, GFS_ERR_READ_ONLY);
    return handle;
}

static void other_program_fills(const struct rig *rig)
{
    char path[128];
    snprintf(path, sizeof(path), "%s/other", rig->path);
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND, 0600);
    assert_true(fd >= 0);
    while (write(fd, data, 4096) > 0) {
    }
    assert_int_equal(errno, ENOSPC);
    close(fd);
}

static uint64_t reserve_bytes(const struct rig *rig)
{
    char path[128];
    struct stat info;
    snprintf(path, sizeof(path), "%s/reserve", rig->path);
    return stat(path, &info) == 0 ? (uint64_t)info.st_size : 0;
}

/* Compaction shares the working space and may use it up for a while. The master repeats a delete.
 */
static void delete_every(struct rig *rig, uint64_t step, uint64_t end)
{
    for (uint64_t handle = step; handle < end; handle += step) {
        enum gfs_err err;
        RIG_UNTIL((err = rig_delete(rig, handle)) != GFS_ERR_NO_SPACE);
        assert_int_equal(err, GFS_OK);
    }
}

static void expect_rest(struct rig *rig, uint64_t step, uint64_t end)
{
    for (uint64_t handle = 1; handle < end; handle++) {
        if (handle % step != 0) {
            rig_expect(rig, handle, 0, CHUNK_BYTES, data + handle);
        }
    }
}

static void room_for(struct rig *rig, uint64_t bytes, uint64_t handle)
{
    RIG_UNTIL(stat_of(rig).free_bytes >= FREE_MIN + bytes &&
              rig_write(rig, handle, 0, data + handle, CHUNK_BYTES) == GFS_OK);
}

static void deleting_half_makes_room_in_a_directory_without_a_reserve(void **state)
{
    struct rig *rig = *state;
    uint64_t end = fill(rig, 1);
    store_close(rig->store);
    rig_run("cd %s && rm reserve && head -c 1M /dev/zero > other", rig->path, NULL);
    rig_open(rig);
    assert_int_equal(reserve_bytes(rig), FREE_MIN / 2);
    delete_every(rig, 2, end);
    room_for(rig, 11 * MIB, end);
    expect_rest(rig, 2, end);
}

static void deleting_a_twentieth_makes_room(void **state)
{
    struct rig *rig = *state;
    uint64_t end = fill(rig, 1);
    /* The store counts a record as larger than it is, until it looks at the disk again. */
    rig_reopen(rig);
    end = fill(rig, end);
    rig_reopen(rig);
    uint64_t before = stat_of(rig).free_bytes;
    delete_every(rig, 20, end);
    RIG_UNTIL(stat_of(rig).free_bytes >= before + MIB);
    expect_rest(rig, 20, end);
}

static void deleting_makes_room_on_a_disk_without_a_free_byte(void **state)
{
    struct rig *rig = *state;
    uint64_t end = fill(rig, 1);
    other_program_fills(rig);
    delete_every(rig, 2, end);
    room_for(rig, 4 * MIB, end);
    expect_rest(rig, 2, end);
}

/* The other program takes what a start leaves, and the reserve is back before it. */
static void a_store_starts_on_a_disk_without_a_free_byte(void **state)
{
    struct rig *rig = *state;
    uint64_t end = fill(rig, 1);
    store_close(rig->store);
    other_program_fills(rig);
    rig_open(rig);
    RIG_UNTIL(reserve_bytes(rig) > 2 * MIB);
    other_program_fills(rig);
    delete_every(rig, 2, end);
    room_for(rig, 4 * MIB, end);
    expect_rest(rig, 2, end);
}

/* The end of the database holds a few bytes of each block. Moving those blocks whole would not fit.
 */
static void small_overwrites_move_without_their_blocks(void **state)
{
    struct rig *rig = *state;
    const uint64_t end = 120;
    for (uint64_t handle = 1; handle < end; handle++) {
        assert_int_equal(rig_write(rig, handle, 0, data + handle, CHUNK_BYTES), GFS_OK);
    }
    for (uint64_t handle = 1; handle < end; handle += 2) {
        for (uint32_t at = 100; at < CHUNK_BYTES; at += GFS_BLOCK_SIZE_BYTES) {
            assert_int_equal(rig_write(rig, handle, at, data + handle + at, 10), GFS_OK);
        }
    }
    other_program_fills(rig);
    /* The close cannot move the watermark, so the whole log is replayed over the index. */
    rig_reopen(rig);
    assert_int_equal(stat_of(rig).used_bytes, (end - 1) * CHUNK_BYTES);
    delete_every(rig, 2, end);
    room_for(rig, 2 * MIB, end);
    expect_rest(rig, 2, end);
}

/* Earlier releases could lose the count of live bytes in a crash. */
static void a_wrong_count_of_live_bytes_does_not_use_up_the_space(void **state)
{
    struct rig *rig = *state;
    uint64_t end = fill(rig, 1);
    pthread_rwlock_rdlock(&rig->store->publish);
    __atomic_store_n(&rig->store->log.set->dbs[0]->live_bytes, 0, __ATOMIC_RELAXED);
    pthread_rwlock_unlock(&rig->store->publish);
    delete_every(rig, 2, end);
    room_for(rig, 12 * MIB, end);
    expect_rest(rig, 2, end);
}

static void a_disk_of_its_own_needs_root(void **state)
{
    skip();
}

int main(void)
{
    if (geteuid() != 0) {
        const struct CMUnitTest none[] = {cmocka_unit_test(a_disk_of_its_own_needs_root)};
        return cmocka_run_group_tests(none, NULL, NULL);
    }
#define FULL_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        FULL_TEST(deleting_half_makes_room_in_a_directory_without_a_reserve),
        FULL_TEST(deleting_a_twentieth_makes_room),
        FULL_TEST(a_store_starts_on_a_disk_without_a_free_byte),
        FULL_TEST(small_overwrites_move_without_their_blocks),
    };
    const struct CMUnitTest encrypted[] = {
        FULL_TEST(a_wrong_count_of_live_bytes_does_not_use_up_the_space),
        FULL_TEST(deleting_makes_room_on_a_disk_without_a_free_byte),
    };
    rig_fill(data, sizeof(data), 3);
    int failed = rig_run_tests(tests);
    rig_encrypt();
    return failed + rig_run_tests(encrypted);
}
