/* kv_io: unlogged writes, early writeback and direct I/O. Linked like the daemons: with the static
 * LevelDB, unless the build has none. */
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/kv/kv.h"

#define MIB         (1 << 20)
#define VALUE_BYTES 50000 /* no multiple of the log's blocks */

extern int wrapped_open(const char *path, int flags, ...) __asm__("__wrap_open")
    __attribute__((weak));

static char path[64];
static const struct kv_options options = {.create = true,
                                          .paranoid = true,
                                          .verify = true,
                                          .write_buffer_bytes = 8 * MIB};
static _Atomic off_t writeback_end;
static _Atomic bool writeback_is_wrong;

/* In place of the C library's. It fails, which must not matter. */
int sync_file_range(int fd, off64_t offset, off64_t count, unsigned flags)
{
    /* A call that waits would take a write error away from LevelDB's sync. */
    if (flags != SYNC_FILE_RANGE_WRITE || offset != writeback_end ||
        offset + count > lseek(fd, 0, SEEK_CUR)) {
        writeback_is_wrong = true;
    }
    writeback_end = offset + count;
    return -1;
}

static bool is_static(void)
{
    return wrapped_open != NULL;
}

static int setup(void **state)
{
    struct kv *kv;
    snprintf(path, sizeof(path), "/tmp/store-kv-io-XXXXXX");
    if (mkdtemp(path) == NULL || kv_open(path, &options, &kv, NULL) != GFS_OK) {
        return -1;
    }
    *state = kv;
    return 0;
}

static int teardown(void **state)
{
    kv_close(*state);
    return kv_destroy(path, NULL) == GFS_OK ? 0 : -1;
}

/* Closing flushes nothing, so this is what a restart after a kill finds. */
static struct kv *reopen(void **state)
{
    struct kv *kv;
    kv_close(*state);
    *state = NULL;
    assert_int_equal(kv_drop_provisional(path), GFS_OK);
    assert_int_equal(kv_open(path, &options, &kv, NULL), GFS_OK);
    *state = kv;
    return kv;
}

static enum gfs_err put(struct kv *kv, uint8_t key, bool is_logged)
{
    static uint8_t value[VALUE_BYTES];
    struct kv_batch *batch = kv_batch_new();
    memset(value, key, sizeof(value));
    if (!is_logged) {
        kv_batch_delete(batch, "unused", 6);
    }
    kv_batch_put(batch, &key, 1, value, sizeof(value));
    enum gfs_err err = is_logged ? kv_write(kv, batch, true) : kv_write_unlogged(kv, batch);
    kv_batch_free(batch);
    return err;
}

static bool has(struct kv *kv, uint8_t key)
{
    struct kv_value value;
    enum gfs_err err = kv_get(kv, &key, 1, &value);
    if (err == GFS_ERR_NOT_FOUND) {
        return false;
    }
    assert_int_equal(err, GFS_OK);
    assert_int_equal(value.len_bytes, VALUE_BYTES);
    assert_int_equal(((const uint8_t *)value.data)[VALUE_BYTES - 1], key);
    kv_value_release(&value);
    return true;
}

static struct kv_usage usage(void)
{
    struct kv_usage found;
    assert_int_equal(kv_usage(path, &found), GFS_OK);
    return found;
}

static void an_unlogged_write_lasts_only_after_a_flush(void **state)
{
    struct kv *kv = *state;
    assert_int_equal(put(kv, 1, true), GFS_OK);
    uint64_t log_bytes = usage().log_bytes;
    assert_int_equal(put(kv, 2, false), GFS_OK);
    assert_true(has(kv, 2));
    assert_int_equal(usage().log_bytes == log_bytes, is_static());
    kv = reopen(state);
    assert_true(has(kv, 1));
    assert_false(has(kv, 2));

    assert_int_equal(put(kv, 3, false), GFS_OK);
    assert_int_equal(kv_flush(kv), GFS_OK);
    assert_true(has(reopen(state), 3));
}

static void a_synced_write_behind_an_unlogged_one_lasts(void **state)
{
    struct kv *kv = *state;
    assert_int_equal(put(kv, 1, false), GFS_OK);
    assert_int_equal(put(kv, 2, true), GFS_OK);
    uint64_t table_bytes = usage().table_bytes;
    assert_int_equal(put(kv, 3, true), GFS_OK);
    assert_int_equal(usage().table_bytes, table_bytes); /* only the first one has flushed */
    kv = reopen(state);
    assert_true(has(kv, 1) && has(kv, 2) && has(kv, 3));
}

static void a_synced_write_fails_while_the_flush_before_it_does(void **state)
{
    struct kv *kv = *state;
    struct rlimit usual;
    assert_int_equal(put(kv, 1, false), GFS_OK);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &usual), 0);
    const struct rlimit none = {0, usual.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
    enum gfs_err first = put(kv, 2, true);
    enum gfs_err second = put(kv, 2, true);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &usual), 0);
    assert_int_equal(first, GFS_ERR_NO_FILES);
    assert_int_equal(second, GFS_ERR_NO_FILES);
    assert_int_equal(put(kv, 3, true), GFS_OK);
    kv = reopen(state);
    assert_true(has(kv, 1) && !has(kv, 2) && has(kv, 3));
}

static void a_table_goes_to_the_disk_while_it_is_built(void **state)
{
    struct kv *kv = *state;
    for (uint8_t key = 0; key < 70; key++) {
        assert_int_equal(put(kv, key, false), GFS_OK);
    }
    assert_int_equal(kv_flush(kv), GFS_OK);
    assert_false(writeback_is_wrong);
    assert_int_equal(writeback_end, is_static() ? 3 * MIB : 0);
    assert_true(has(reopen(state), 69));
}

/* Enough for two direct writes and a rest. */
static void put_hundred(struct kv *kv)
{
    for (uint8_t key = 0; key < 100; key++) {
        assert_int_equal(put(kv, key, false), GFS_OK);
    }
}

/* The file size limit makes a write short or unaligned, and fails the next one. */
static void an_uncached_flush_is_complete_or_fails(void **state)
{
    static const rlim_t limits[] = {MIB, 3 * MIB + 1, 4 * MIB + 1};
    struct rlimit usual;
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &usual), 0);
    signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(put(*state, 200, true), GFS_OK);
    for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++) {
        put_hundred(*state);
        assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){limits[i], usual.rlim_max}), 0);
        enum gfs_err err = kv_flush_uncached(*state);
        assert_int_equal(setrlimit(RLIMIT_FSIZE, &usual), 0);
        assert_int_not_equal(err, GFS_OK);
        assert_true(has(reopen(state), 200));
        assert_false(has(*state, 0));
    }
    put_hundred(*state);
    assert_int_equal(kv_flush_uncached(*state), GFS_OK);
    struct kv *kv = reopen(state);
    for (uint8_t key = 0; key < 100; key++) {
        assert_true(has(kv, key));
    }
}

#define IO_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        IO_TEST(an_unlogged_write_lasts_only_after_a_flush),
        IO_TEST(a_synced_write_behind_an_unlogged_one_lasts),
        IO_TEST(a_synced_write_fails_while_the_flush_before_it_does),
        IO_TEST(a_table_goes_to_the_disk_while_it_is_built),
        IO_TEST(an_uncached_flush_is_complete_or_fails),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
