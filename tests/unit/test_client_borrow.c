/* gfs_read_borrow and the client's receiving threads, against a cluster of fakes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "client/lib/file/file.h"
#include "fake_cluster.h"

#define FILE_BYTES    (3u * CHUNK_BYTES + 12345)
#define REQUEST_BYTES (256u << 10)
#define WINDOW        3u
#define WRITABLE      (GFS_OPEN_READ | GFS_OPEN_WRITE | GFS_OPEN_CREATE)

static uint8_t data[FILE_BYTES];
static struct gfs *fs;
static struct gfs_file *file;

static void file_open(int flags, bool fresh_reads)
{
    const struct gfs_options opts = {.timeout_ms = 60000,
                                     .server_timeout_ms = 60000,
                                     .read_window = WINDOW,
                                     .request_bytes = REQUEST_BYTES,
                                     .fresh_reads = fresh_reads};
    assert_int_equal(gfs_close(file), GFS_OK);
    gfs_disconnect(fs);
    assert_int_equal(gfs_connect(fake.addrs[MASTER], &opts, &fs), GFS_OK);
    assert_int_equal(gfs_open(fs, "/f", flags, NULL, &file), GFS_OK);
}

static int begin(void **state)
{
    set_up(state);
    for (size_t i = 0; i < FILE_BYTES; i++) {
        data[i] = (uint8_t)(i * 7 + i / 1000 + i / 65536);
    }
    file_open(WRITABLE, false);
    assert_int_equal(gfs_pwrite(file, 0, data, FILE_BYTES), GFS_OK);
    assert_int_equal(gfs_sync(file), GFS_OK);
    return 0;
}

static int end(void **state)
{
    gfs_abandon(file);
    gfs_disconnect(fs);
    file = NULL;
    fs = NULL;
    return tear_down(state);
}

static size_t borrow(uint64_t position, uint64_t max_bytes)
{
    const void *got;
    size_t len;
    assert_int_equal(gfs_read_borrow(file, max_bytes, &got, &len), GFS_OK);
    assert_true(len <= max_bytes && len <= REQUEST_BYTES && position + len <= FILE_BYTES);
    assert_true(len > 0 || position == FILE_BYTES || max_bytes == 0);
    assert_memory_equal(got, data + position, len);
    assert_true(file->cache->ahead.count <= 2 * WINDOW);
    return len;
}

static void borrow_all(void)
{
    gfs_seek(file, 0);
    for (uint64_t position = 0; position < FILE_BYTES;) {
        position += borrow(position, UINT64_MAX);
    }
    assert_int_equal(borrow(FILE_BYTES, UINT64_MAX), 0);
}

static void it_mixes_with_reads_and_seeks(void **state)
{
    static uint8_t got[FILE_BYTES];
    unsigned seed = 5;
    uint64_t position = 0;
    for (int i = 0; i < 200; i++) {
        size_t want = (size_t)rand_r(&seed) % (i % 5 == 0 ? FILE_BYTES : 90000), len;
        if (i % 11 == 10) {
            position = (uint64_t)rand_r(&seed) % FILE_BYTES;
            gfs_seek(file, position);
        }
        if (rand_r(&seed) % 3 == 0) {
            assert_int_equal(gfs_read(file, got, want, &len), GFS_OK);
            assert_int_equal(len, want < FILE_BYTES - position ? want : FILE_BYTES - position);
            assert_memory_equal(got, data + position, len);
        } else {
            len = borrow(position, i % 50 == 0 ? 0 : want);
        }
        position += len;
    }
}

static void requests_stay_in_flight_up_to_what_is_wanted(void **state)
{
    assert_int_equal(borrow(0, REQUEST_BYTES + 10), REQUEST_BYTES);
    assert_int_equal(file->cache->ahead.next_offset, REQUEST_BYTES + 10);
    assert_int_equal(borrow(REQUEST_BYTES, UINT64_MAX), 10);
    assert_int_equal(file->cache->ahead.count, WINDOW);
    fs->read_bytes_per_ms = UINT32_MAX;
    borrow(REQUEST_BYTES + 10, UINT64_MAX);
    assert_int_equal(file->cache->ahead.count, 2 * WINDOW);
}

static void overwrite(struct gfs_file *through, uint64_t offset)
{
    data[offset]++;
    assert_int_equal(gfs_pwrite(through, offset, data + offset, 1), GFS_OK);
}

static void it_sees_its_own_writes(void **state)
{
    uint64_t position = borrow(0, UINT64_MAX);
    overwrite(file, position);
    borrow(position, UINT64_MAX);
    assert_int_equal(gfs_sync(file), GFS_OK);
    gfs_seek(file, position);
    borrow(position, UINT64_MAX);
}

static void with_fresh_reads_it_sees_the_writes_of_others(void **state)
{
    struct gfs_file *other;
    file_open(GFS_OPEN_READ, true);
    assert_int_equal(gfs_open(fs, "/f", WRITABLE, NULL, &other), GFS_OK);
    uint64_t position = borrow(0, UINT64_MAX);
    assert_int_equal(file->cache->ahead.count, 0);
    overwrite(other, position);
    assert_int_equal(gfs_close(other), GFS_OK);
    borrow(position, UINT64_MAX);
}

static void flip(bool first, bool others)
{
    pthread_mutex_lock(&fake.lock);
    fake.flip[0] = first;
    fake.flip[1] = fake.flip[2] = others;
    pthread_mutex_unlock(&fake.lock);
}

static void damaged_bytes_are_never_lent(void **state)
{
    const void *got = NULL;
    size_t len = 7;
    file_open(GFS_OPEN_READ, false);
    flip(false, true);
    borrow_all();
    flip(true, true);
    gfs_seek(file, 0);
    fs->opts.timeout_ms = 1;
    assert_int_not_equal(gfs_read_borrow(file, UINT64_MAX, &got, &len), GFS_OK);
    assert_true(got == NULL && len == 7);
    fs->opts.timeout_ms = 60000;
    flip(false, false);
    borrow(0, UINT64_MAX);
}

static void threads_start_only_for_long_and_fast_reads(void **state)
{
    struct receivers *receivers = &fs->receivers;
    const uint32_t fast = RECEIVERS_MIN_BYTES_PER_MS;
    assert_int_equal(receivers->count_max, 1); /* without TLS */
    receivers->count_max = 3;
    receivers_pick(receivers, RECEIVERS_START_BYTES, fast - 1);
    receivers_pick(receivers, RECEIVERS_START_BYTES - REQUEST_BYTES, fast);
    assert_int_equal(receivers->count, 1);
    receivers_pick(receivers, REQUEST_BYTES, fast);
    assert_int_equal(receivers->count, 3);
    const struct receiver *picks[3];
    for (size_t i = 0; i < 3; i++) {
        picks[i] = receivers_pick(receivers, REQUEST_BYTES, fast);
        assert_ptr_equal(receivers_pick(receivers, 4096, fast)->rpc, fs->rpc);
    }
    assert_true(picks[0] != picks[1] && picks[1] != picks[2] && picks[0] != picks[2]);
}

/* Each seek abandons requests in flight, which their own threads must detach from the buffers. */
static void several_threads_receive_one_file(void **state)
{
    fs->receivers.count_max = 3;
    receivers_pick(&fs->receivers, RECEIVERS_START_BYTES, UINT32_MAX);
    uint64_t turns = fs->receivers.turn;
    for (uint64_t i = 0; i < 20; i++) {
        fs->read_bytes_per_ms = UINT32_MAX;
        gfs_seek(file, i % 2 * CHUNK_BYTES);
        borrow(i % 2 * CHUNK_BYTES, UINT64_MAX);
    }
    assert_true(fs->receivers.turn >= turns + 20 * 2 * WINDOW);
    flip(true, false);
    borrow_all();
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(it_mixes_with_reads_and_seeks),    TEST(requests_stay_in_flight_up_to_what_is_wanted),
        TEST(it_sees_its_own_writes),           TEST(with_fresh_reads_it_sees_the_writes_of_others),
        TEST(damaged_bytes_are_never_lent),     TEST(threads_start_only_for_long_and_fast_reads),
        TEST(several_threads_receive_one_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
