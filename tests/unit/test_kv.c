/* kv: errors are told apart, iterators pin, a flush writes synced tables. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "common/kv/kv.h"
#include "common/seal/seal.h"

static char path[64];
static const struct kv_options create = {.create = true, .bloom_bits = 10, .cache_bytes = 1 << 20};

/* In place of the C library's, for LevelDB too: the disk may fail it once. */
static bool access_fails;
__attribute__((visibility("default"))) int access(const char *name, int mode)
{
    if (access_fails) {
        access_fails = false;
        errno = EIO;
        return -1;
    }
    return faccessat(AT_FDCWD, name, mode, 0);
}

static bool disk_is_full;
__attribute__((visibility("default"))) int mkdir(const char *name, mode_t mode)
{
    errno = ENOSPC;
    return disk_is_full ? -1 : mkdirat(AT_FDCWD, name, mode);
}

static int setup(void **state)
{
    strcpy(path, "/tmp/store-kv-XXXXXX");
    return mkdtemp(path) != NULL ? 0 : -1;
}

static int teardown(void **state)
{
    char command[128];
    snprintf(command, sizeof(command), "rm -rf %s", path);
    return system(command);
}

static struct kv *open_it(void)
{
    struct kv *kv;
    struct kv_text text;
    assert_int_equal(kv_open(path, &create, &kv, &text), GFS_OK);
    return kv;
}

static void put_number(struct kv *kv, unsigned number)
{
    char key[16];
    snprintf(key, sizeof(key), "%06u", number);
    assert_int_equal(kv_put(kv, key, 6, key, 6, false), GFS_OK);
}

static void opening_tells_its_errors_apart(void **state)
{
    struct kv *kv;
    struct kv *second;
    struct kv_text text = {""};
    struct kv_options none = {0};
    assert_int_equal(kv_open(path, &none, &kv, &text), GFS_ERR_INVAL);
    assert_true(text.text[0] != '\0');
    kv = open_it();
    assert_int_equal(kv_open(path, &create, &second, &text), GFS_ERR_LOCKED);
    kv_close(kv);
    struct kv_options fresh = {.create = true, .must_be_new = true};
    assert_int_equal(kv_open(path, &fresh, &kv, NULL), GFS_ERR_INVAL);
    assert_int_equal(kv_destroy(path, &text), GFS_OK);
    disk_is_full = true;
    enum gfs_err err = kv_open(path, &fresh, &kv, NULL);
    disk_is_full = false;
    assert_int_equal(err, GFS_ERR_NO_SPACE);
    assert_int_equal(kv_open(path, &fresh, &kv, NULL), GFS_OK);
    kv_close(kv);
    kv_close(NULL);
}

static void what_cannot_be_looked_at_is_not_made_anew(void **state)
{
    char file[96];
    struct kv *kv = open_it();
    put_number(kv, 1);
    kv_close(kv);
    access_fails = true;
    assert_int_equal(kv_open(path, &create, &kv, NULL), GFS_ERR_IO);
    assert_false(access_fails);
    kv = open_it();
    struct kv_value value;
    assert_int_equal(kv_get(kv, "000001", 6, &value), GFS_OK);
    kv_value_release(&value);
    kv_close(kv);
    snprintf(file, sizeof(file), "%s/CURRENT", path);
    assert_int_equal(unlink(file), 0);
    assert_int_equal(kv_open(path, &create, &kv, NULL), GFS_ERR_CORRUPT);
}

static void batches_are_put_got_and_kept(void **state)
{
    struct kv *kv = open_it();
    struct kv_batch *batch = kv_batch_new();
    kv_batch_put(batch, "a", 1, "1", 1);
    kv_batch_put(batch, "b", 1, "22", 2);
    kv_batch_delete(batch, "a", 1);
    assert_int_equal(kv_batch_count(batch), 3);
    assert_int_equal(kv_batch_bytes(batch), 6);
    assert_int_equal(kv_write(kv, batch, true), GFS_OK);
    kv_batch_clear(batch);
    assert_int_equal(kv_batch_count(batch), 0);
    kv_batch_free(batch);
    kv_close(kv);
    kv = open_it();
    struct kv_value value;
    assert_int_equal(kv_get(kv, "a", 1, &value), GFS_ERR_NOT_FOUND);
    assert_int_equal(kv_get(kv, "b", 1, &value), GFS_OK);
    assert_int_equal(value.len_bytes, 2);
    assert_memory_equal(value.data, "22", 2);
    kv_value_release(&value);
    kv_close(kv);
}

static void iterators_see_one_moment_and_pin(void **state)
{
    struct kv *kv = open_it();
    for (unsigned i = 0; i < 10; i++)
        put_number(kv, i);
    struct kv_iter *iter = kv_iter_new(kv);
    kv_iter_seek(iter, "000004", 6);
    size_t bytes;
    const void *value = kv_iter_value(iter, &bytes);
    struct kv_batch *batch = kv_batch_new();
    for (char key[] = "000002"; key[5] < '8'; key[5]++) {
        kv_batch_delete(batch, key, 6);
    }
    assert_int_equal(kv_write(kv, batch, false), GFS_OK);
    kv_batch_free(batch);
    assert_int_equal(kv_flush(kv), GFS_OK);
    kv_compact(kv, NULL, 0, NULL, 0);
    assert_memory_equal(value, "000004", 6);
    unsigned left = 0;
    for (; kv_iter_valid(iter); kv_iter_next(iter))
        left++;
    assert_int_equal(left, 6);
    assert_int_equal(kv_iter_err(iter), GFS_OK);
    kv_iter_free(iter);

    iter = kv_iter_new(kv);
    left = 0;
    for (kv_iter_seek_last(iter); kv_iter_valid(iter); kv_iter_prev(iter))
        left++;
    assert_int_equal(left, 4);
    kv_iter_free(iter);
    kv_close(kv);
}

/* Names with the ending in the database's directory, and their bytes. */
static unsigned files_count(const char *ending, off_t *ret_bytes)
{
    DIR *dir = opendir(path);
    assert_non_null(dir);
    unsigned count = 0;
    *ret_bytes = 0;
    for (struct dirent *entry = readdir(dir); entry != NULL; entry = readdir(dir)) {
        size_t len = strlen(entry->d_name);
        if (len < 4 || strcmp(entry->d_name + len - 4, ending) != 0)
            continue;
        char file[400];
        snprintf(file, sizeof(file), "%s/%s", path, entry->d_name);
        int fd = open(file, O_RDONLY);
        *ret_bytes += lseek(fd, 0, SEEK_END);
        close(fd);
        count++;
    }
    closedir(dir);
    return count;
}

/* What moving a watermark rests on. */
static void a_flush_moves_the_log_into_tables(void **state)
{
    struct kv *kv = open_it();
    off_t bytes;
    for (unsigned i = 0; i < 1000; i++)
        put_number(kv, i);
    assert_int_equal(files_count(".ldb", &bytes), 0);
    for (unsigned round = 1; round <= 3; round++) {
        put_number(kv, 1000 + round);
        assert_int_equal(kv_flush(kv), GFS_OK);
        assert_int_equal(files_count(".ldb", &bytes), round);
        assert_true(bytes > 1000);
        files_count(".log", &bytes);
        assert_int_equal(bytes, 0);
    }
    assert_true(kv_approximate_bytes(kv, "0", 1, "9", 1) > 1000);
    kv_close(kv);
}

/* In place of the C library's: LevelDB cannot open a new log. */
static _Atomic bool logs_fail;
__attribute__((visibility("default"))) int open(const char *name, int flags, ...)
{
    if (logs_fail && (flags & O_CREAT) && strstr(name, ".log") != NULL) {
        errno = EMFILE;
        return -1;
    }
    return openat(AT_FDCWD, name, flags, 0644);
}

static void a_flush_without_a_new_log_fails_and_can_be_repeated(void **state)
{
    struct kv *kv = open_it();
    off_t bytes;
    put_number(kv, 1);
    logs_fail = true;
    enum gfs_err err = kv_flush(kv);
    logs_fail = false;
    assert_int_equal(err, GFS_ERR_NO_FILES);
    assert_int_equal(files_count(".ldb", &bytes), 0);
    assert_false(kv_is_unwanted(kv));
    put_number(kv, 2);
    assert_int_equal(kv_flush(kv), GFS_OK);
    assert_int_equal(files_count(".ldb", &bytes), 1);
    kv_close(kv);
}

static void a_flush_that_cannot_write_its_table_fails_until_a_reopen(void **state)
{
    struct kv *kv = open_it();
    struct rlimit usual;
    struct kv_value value;
    for (unsigned i = 0; i < 10000; i++) {
        put_number(kv, i);
    }
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &usual), 0);
    signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){16384, usual.rlim_max}), 0);
    enum gfs_err err = kv_flush(kv);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &usual), 0);
    assert_int_equal(err, GFS_ERR_IO);
    assert_int_equal(kv_put(kv, "a", 1, "", 0, false), GFS_ERR_IO);
    assert_int_equal(kv_mend(kv), GFS_OK);
    put_number(kv, 10000);
    assert_int_equal(kv_flush(kv), GFS_OK);
    assert_int_equal(kv_get(kv, "009999", 6, &value), GFS_OK);
    kv_value_release(&value);
    kv_close(kv);
}

static _Atomic bool writers_stop;

static void *writer_main(void *kv)
{
    enum gfs_err err = GFS_OK;
    while (!writers_stop && err == GFS_OK) {
        err = kv_put(kv, "other", 5, "", 0, true);
    }
    return err == GFS_OK ? NULL : kv;
}

/* Counts the logs that contain the key. */
static int logs_with(const char *key)
{
    char command[160];
    int count = -1;
    snprintf(command, sizeof(command), "cat %s/*.log 2>/dev/null | grep -ac %s", path, key);
    FILE *out = popen(command, "r");
    assert_non_null(out);
    assert_int_equal(fscanf(out, "%d", &count), 1);
    pclose(out);
    return count;
}

static void a_flush_happens_while_others_write(void **state)
{
    struct kv *kv = open_it();
    pthread_t writers[4];
    int skipped = 0;
    writers_stop = false;
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(pthread_create(&writers[i], NULL, writer_main, kv), 0);
    }
    for (int round = 0; round < 10; round++) {
        assert_int_equal(kv_put(kv, "flushed", 7, "", 0, false), GFS_OK);
        assert_int_equal(kv_flush(kv), GFS_OK);
        skipped += logs_with("flushed") > 0;
    }
    writers_stop = true;
    for (size_t i = 0; i < 4; i++) {
        void *failed;
        assert_int_equal(pthread_join(writers[i], &failed), 0);
        assert_null(failed);
    }
    assert_int_equal(skipped, 0);
    kv_close(kv);
}

static void a_damaged_log_is_refused_when_paranoid(void **state)
{
    struct kv *kv = open_it();
    for (unsigned i = 0; i < 100; i++)
        put_number(kv, i);
    kv_close(kv);
    char command[160];
    snprintf(command, sizeof(command),
             "printf x | dd of=$(ls %s/*.log) bs=1 seek=300 conv=notrunc "
             "2>/dev/null",
             path);
    assert_int_equal(system(command), 0);
    struct kv_options paranoid = {.paranoid = true};
    struct kv_text text;
    assert_int_equal(kv_open(path, &paranoid, &kv, &text), GFS_ERR_CORRUPT);
    kv = open_it();
    struct kv_value value;
    assert_int_equal(kv_get(kv, "000099", 6, &value), GFS_ERR_NOT_FOUND);
    kv_close(kv);
}

/* Longer ones than a batch among them. */
static void a_scan_gives_every_record_once_in_order(void **state)
{
    struct kv *kv = open_it();
    char *longer = calloc(1, 1 << 20);
    for (unsigned i = 0; i < 60000; i++)
        put_number(kv, i);
    assert_int_equal(kv_put(kv, "000777x", 7, longer, 1 << 20, false), GFS_OK);
    struct kv_scan *scan;
    struct kv_scan_record record;
    assert_int_equal(kv_scan_new(kv, &scan), GFS_OK);
    put_number(kv, 99999); /* too late to be seen */
    for (unsigned i = 0; i < 60000; i++) {
        char key[16];
        snprintf(key, sizeof(key), "%06u", i);
        assert_true(kv_scan_next(scan, &record));
        assert_int_equal(record.key_bytes, 6);
        assert_memory_equal(record.key, key, 6);
        assert_int_equal(record.value_bytes, 6);
        assert_memory_equal(record.value, key, 6);
        if (i == 777) {
            assert_true(kv_scan_next(scan, &record));
            assert_int_equal(record.value_bytes, 1 << 20);
        }
    }
    assert_false(kv_scan_next(scan, &record));
    assert_int_equal(kv_scan_err(scan), GFS_OK);
    kv_scan_free(scan);
    free(longer);
    kv_close(kv);
}

static void a_scan_may_end_early_and_be_empty(void **state)
{
    struct kv *kv = open_it();
    struct kv_scan *scan;
    struct kv_scan_record record;
    assert_int_equal(kv_scan_new(kv, &scan), GFS_OK);
    assert_false(kv_scan_next(scan, &record));
    assert_false(kv_scan_next(scan, &record));
    assert_int_equal(kv_scan_err(scan), GFS_OK);
    kv_scan_free(scan);
    for (unsigned i = 0; i < 100000; i++)
        put_number(kv, i);
    assert_int_equal(kv_scan_new(kv, &scan), GFS_OK);
    assert_true(kv_scan_next(scan, &record));
    kv_scan_free(scan);
    assert_int_equal(kv_scan_new(kv, &scan), GFS_OK);
    kv_scan_free(scan);
    kv_close(kv);
}

static void the_sums_are_of_what_is_open(void **state)
{
    struct kv_totals before, open, after;
    struct kv *kv = open_it();
    for (unsigned i = 0; i < 200000; i++)
        put_number(kv, i);
    kv_compact(kv, NULL, 0, NULL, 0);
    kv_close(kv);
    kv_totals_get(&before);
    kv = open_it();
    kv_totals_get(&open);
    assert_true(open.tables >= before.tables + 1);
    assert_true(open.table_bytes >= before.table_bytes + (1 << 20));
    kv_close(kv);
    kv_totals_get(&after);
    assert_true(after.tables == before.tables && after.table_bytes == before.table_bytes);
    assert_true(after.memory_bytes == before.memory_bytes);
}

int main(void)
{
#define KV_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        KV_TEST(opening_tells_its_errors_apart),
        KV_TEST(what_cannot_be_looked_at_is_not_made_anew),
        KV_TEST(batches_are_put_got_and_kept),
        KV_TEST(iterators_see_one_moment_and_pin),
        KV_TEST(a_flush_moves_the_log_into_tables),
        KV_TEST(a_flush_without_a_new_log_fails_and_can_be_repeated),
        KV_TEST(a_flush_that_cannot_write_its_table_fails_until_a_reopen),
        KV_TEST(a_flush_happens_while_others_write),
        KV_TEST(a_damaged_log_is_refused_when_paranoid),
        KV_TEST(a_scan_gives_every_record_once_in_order),
        KV_TEST(a_scan_may_end_early_and_be_empty),
        KV_TEST(the_sums_are_of_what_is_open),
    };
    struct seal *seal;
    int failed = cmocka_run_group_tests_name("in clear", tests, NULL, NULL);
    assert_int_equal(seal_new((const uint8_t *)"a key for tests of 32 bytes now.", &seal), GFS_OK);
    seal_install(seal);
    failed += cmocka_run_group_tests_name("encrypted", tests, NULL, NULL);
    seal_free(seal);
    return failed;
}
