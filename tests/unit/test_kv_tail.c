/* kv_tail: a torn last write is dropped, damage is refused, and no acknowledged write is lost. */
#include <assert.h>
#include <glob.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/kv/kv.h"

#define FILE_MAX_BYTES (256u << 10)
#define BLOCK_BYTES    32768u
#define SECTOR_BYTES   512u
#define MARKER_BYTES   19u

static const struct kv_options OPTIONS = {.create = true, .paranoid = true, .verify = true};
static char dir[64];
static struct kv *kv;
static unsigned acknowledged;

/* One file of the database, as it was before the test spoiled it. */
static struct {
    char path[128];
    uint8_t data[FILE_MAX_BYTES];
    size_t len_bytes;
} file;
static uint8_t spoiled[FILE_MAX_BYTES];

static int setup(void **state)
{
    snprintf(dir, sizeof(dir), "/tmp/test_kv_tail-XXXXXX");
    acknowledged = 0;
    return mkdtemp(dir) != NULL && kv_open(dir, &OPTIONS, &kv, NULL) == GFS_OK ? 0 : -1;
}

static int teardown(void **state)
{
    char torn[128];
    snprintf(torn, sizeof(torn), "%s/TORN", dir);
    unlink(torn);
    kv_close(kv);
    return kv_destroy(dir, NULL) == GFS_OK ? 0 : -1;
}

static void close_database(void)
{
    kv_close(kv);
    kv = NULL;
}

static void write_synced(size_t value_bytes)
{
    static uint8_t value[FILE_MAX_BYTES];
    memset(value, 'v', value_bytes);
    assert_int_equal(kv_put(kv, &acknowledged, sizeof(acknowledged), value, value_bytes, true),
                     GFS_OK);
}

static void write_acknowledged(size_t value_bytes)
{
    write_synced(value_bytes);
    assert_int_equal(kv_mark_synced(kv), GFS_OK);
    acknowledged++;
}

/* Returns its length. */
static size_t load(const char *pattern)
{
    glob_t found;
    snprintf(file.path, sizeof(file.path), "%s/%s", dir, pattern);
    assert_int_equal(glob(file.path, 0, NULL, &found), 0);
    snprintf(file.path, sizeof(file.path), "%s", found.gl_pathv[found.gl_pathc - 1]);
    globfree(&found);
    FILE *in = fopen(file.path, "rb");
    assert(in != NULL);
    file.len_bytes = fread(file.data, 1, sizeof(file.data), in);
    fclose(in);
    memcpy(spoiled, file.data, file.len_bytes);
    return file.len_bytes;
}

static void store(const char *path, const uint8_t *data, size_t len_bytes)
{
    FILE *out = fopen(path, "wb");
    assert(out != NULL);
    assert_int_equal(fwrite(data, 1, len_bytes, out), len_bytes);
    assert_int_equal(fclose(out), 0);
}

/* Checks the database with `spoiled` in the file's place; *ret_bytes is what is left of it. */
static enum gfs_err check(size_t len_bytes, size_t *ret_bytes)
{
    struct kv_text text;
    struct stat info;
    store(file.path, spoiled, len_bytes);
    enum gfs_err err = kv_check_tail(dir, text.text, sizeof(text.text));
    assert_int_equal(stat(file.path, &info), 0);
    *ret_bytes = (size_t)info.st_size;
    memcpy(spoiled, file.data, file.len_bytes);
    return err;
}

static void assert_torn(size_t len_bytes, size_t kept_bytes)
{
    size_t left_bytes;
    assert_int_equal(check(len_bytes, &left_bytes), GFS_OK);
    assert_int_equal(left_bytes, kept_bytes);
}

static void assert_damaged(size_t len_bytes)
{
    size_t left_bytes;
    assert_int_equal(check(len_bytes, &left_bytes), GFS_ERR_CORRUPT);
    assert_int_equal(left_bytes, len_bytes);
}

static void assert_opens_whole(void)
{
    assert_int_equal(kv_open(dir, &OPTIONS, &kv, NULL), GFS_OK);
    for (unsigned key = 0; key < acknowledged; key++) {
        struct kv_value value;
        assert_int_equal(kv_get(kv, &key, sizeof(key), &value), GFS_OK);
        kv_value_release(&value);
    }
}

static void a_torn_write_is_dropped(void **state)
{
    write_acknowledged(100);
    write_acknowledged(1000);
    size_t kept = load("*.log");
    write_synced((size_t)3 * BLOCK_BYTES);
    close_database();
    size_t len = load("*.log");
    assert_torn(len, len);
    assert_torn(kept + 3, kept);
    assert_torn(len - 1, kept);
    /* Sectors reach the disk in any order; those that did not are zeros, or stale data. */
    const size_t lost[] = {kept, BLOCK_BYTES, BLOCK_BYTES + SECTOR_BYTES, len - SECTOR_BYTES};
    for (size_t i = 0; i < 2 * sizeof(lost) / sizeof(lost[0]); i++) {
        memset(spoiled + lost[i / 2], i % 2 == 0 ? 0 : 0x5a, SECTOR_BYTES);
        assert_torn(len, kept);
    }
    assert_opens_whole();
}

/* The last acknowledged write too, and its length field, which LevelDB takes for the log's end. */
static void every_flipped_bit_is_damage(void **state)
{
    for (int i = 0; i < 3; i++) {
        write_acknowledged(10);
    }
    close_database();
    size_t len = load("*.log");
    for (size_t bit = 0; bit < 8 * (len - MARKER_BYTES); bit++) {
        spoiled[bit / 8] ^= 1u << bit % 8;
        assert_damaged(len);
    }
    spoiled[len - 1] ^= 1;
    assert_torn(len, len - MARKER_BYTES);
    assert_opens_whole();
}

static void a_zeroed_sector_is_damage(void **state)
{
    for (int i = 0; i < 4; i++) {
        write_acknowledged(1000);
    }
    close_database();
    size_t len = load("*.log");
    memset(spoiled, 0, SECTOR_BYTES);
    assert_damaged(len);
}

/* The marker may be whole in its block, split at the block's end, or behind padding. */
static void a_lost_marker_before_the_write_under_way_is_torn(void **state)
{
    for (size_t left = 0; left < 30; left += 3) {
        write_synced(BLOCK_BYTES - left - 28);
        size_t kept = load("*.log");
        assert_int_equal(kept, BLOCK_BYTES - left);
        assert_int_equal(kv_mark_synced(kv), GFS_OK);
        acknowledged++;
        size_t marked = load("*.log");
        write_synced(100);
        close_database();
        size_t len = load("*.log");
        memset(spoiled + kept, 0, marked - kept);
        assert_torn(len, kept);
        assert_opens_whole();
    }
}

static void a_bad_end_before_a_newer_log_is_damage(void **state)
{
    char newer[128];
    write_acknowledged(100);
    close_database();
    size_t len = load("*.log");
    snprintf(newer, sizeof(newer), "%s/000900.log", dir);
    store(newer, file.data, len);
    assert_damaged(len - MARKER_BYTES - 1);
    assert_torn(len - 1, len - MARKER_BYTES);
}

static void the_manifest_is_checked_too(void **state)
{
    write_acknowledged(100);
    assert_int_equal(kv_flush(kv), GFS_OK);
    write_acknowledged(100);
    close_database();
    size_t len = load("MANIFEST-*");
    for (size_t at = 0; at < len; at++) { /* its last record has replaced a log */
        spoiled[at] ^= 0x10;
        assert_damaged(len);
    }
    memset(spoiled + len, 0x01, 300);
    assert_torn(len + 300, len);
    assert_opens_whole();
}

static size_t size_of(const char *path)
{
    struct stat info;
    assert_int_equal(stat(path, &info), 0);
    return (size_t)info.st_size;
}

/* LevelDB skips a zeroed block without an error, and applies what follows. */
static void a_hole_drops_the_rest_of_its_log_and_all_newer_logs(void **state)
{
    char newer[128];
    write_acknowledged(100);
    size_t kept = load("*.log");
    for (int i = 0; i < 80; i++) {
        write_synced(1000);
    }
    close_database();
    size_t len = load("*.log");
    snprintf(newer, sizeof(newer), "%s/000900.log", dir);
    store(newer, file.data, len);
    assert_int_equal(kv_keep_intact_prefix(dir), GFS_OK);
    assert_int_equal(size_of(file.path) + size_of(newer), 2 * len);

    memset(spoiled + kept, 0, SECTOR_BYTES);
    for (int crashed = 0; crashed < 2; crashed++) { /* between the two cuts */
        store(file.path, spoiled, len);
        assert_int_equal(kv_keep_intact_prefix(dir), GFS_OK);
        assert_int_equal(size_of(file.path), kept);
        assert_int_equal(size_of(newer), 0);
    }
    assert_opens_whole();
}

/* Loads the log as a kill would leave it. */
static void write_until_preallocated(void)
{
    for (int i = 0; i < 100; i++) {
        write_acknowledged(10);
    }
    assert_int_equal(load("*.log"), FILE_MAX_BYTES);
}

/* Returns the length of the log's records. */
static size_t close_preallocated(void)
{
    struct stat info;
    close_database();
    assert_int_equal(stat(file.path, &info), 0);
    assert_in_range(info.st_size, 100 * MARKER_BYTES, BLOCK_BYTES);
    return (size_t)info.st_size;
}

static void preallocated_zeros_are_neither_torn_nor_damage(void **state)
{
    char torn[128], newer[128];
    snprintf(torn, sizeof(torn), "%s/TORN", dir);
    snprintf(newer, sizeof(newer), "%s/000099.log", dir);
    write_until_preallocated();
    size_t used = close_preallocated();
    assert_torn(FILE_MAX_BYTES, used);
    store(newer, file.data, used);
    assert_torn(FILE_MAX_BYTES, used);
    assert_int_not_equal(access(torn, F_OK), 0);
    spoiled[used - MARKER_BYTES] ^= 1;
    assert_torn(FILE_MAX_BYTES, used - MARKER_BYTES);
    memset(spoiled + used - MARKER_BYTES - 2, 0, MARKER_BYTES + 2);
    assert_damaged(FILE_MAX_BYTES);
}

static void damage_before_preallocated_zeros_is_found(void **state)
{
    write_until_preallocated();
    size_t used = close_preallocated();
    for (size_t at = used - 150; at < used - MARKER_BYTES - 60; at += 7) {
        memset(spoiled + at, 0, 60);
        assert_damaged(FILE_MAX_BYTES);
    }
    spoiled[used - MARKER_BYTES - 1] ^= 1;
    assert_damaged(FILE_MAX_BYTES);
    memset(spoiled + used + SECTOR_BYTES, 0x5a, SECTOR_BYTES);
    assert_torn(FILE_MAX_BYTES, used);
    assert_opens_whole();
}

static void writes_go_on_beyond_the_zeros(void **state)
{
    for (int i = 0; i < 200; i++) {
        write_acknowledged(3000);
    }
    close_database();
    assert_opens_whole();
}

/* On a file system that copies on write, even an overwrite can find the disk full. */
static void a_write_that_fails_within_the_zeros_is_mended(void **state)
{
    static const uint8_t value[2 * BLOCK_BYTES] = {1};
    struct rlimit usual;
    write_until_preallocated();
    signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &usual), 0);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){BLOCK_BYTES, usual.rlim_max}), 0);
    enum gfs_err err = kv_put(kv, "k", 1, value, sizeof(value), true);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &usual), 0);
    assert_int_not_equal(err, GFS_OK);
    assert_int_equal(kv_mend(kv), GFS_OK);
    write_acknowledged(10);
    close_database();
    assert_opens_whole();
}

int main(void)
{
#define TAIL_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TAIL_TEST(a_torn_write_is_dropped),
        TAIL_TEST(every_flipped_bit_is_damage),
        TAIL_TEST(a_zeroed_sector_is_damage),
        TAIL_TEST(a_lost_marker_before_the_write_under_way_is_torn),
        TAIL_TEST(a_bad_end_before_a_newer_log_is_damage),
        TAIL_TEST(preallocated_zeros_are_neither_torn_nor_damage),
        TAIL_TEST(damage_before_preallocated_zeros_is_found),
        TAIL_TEST(writes_go_on_beyond_the_zeros),
        TAIL_TEST(a_write_that_fails_within_the_zeros_is_mended),
        TAIL_TEST(the_manifest_is_checked_too),
        TAIL_TEST(a_hole_drops_the_rest_of_its_log_and_all_newer_logs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
