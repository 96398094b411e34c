/* kv_reader: finds every record of LevelDB's tables, and survives any damage to them. */
#include "store_rig.h"

#include <endian.h>
#include <glob.h>

#include "chunkserver/store/log/store_record.h"
#include "common/kv/kv.h"
#include "common/kv/kv_format.h"
#include "common/kv/kv_log.h"

#define FIRST            0xfe00u /* the numbers carry into another byte */
#define RECORDS          900u
#define TABLE_RECORDS    150u
#define VALUE_MAX        9000u
#define ROUNDS           5000u
#define LOG_HEADER_BYTES 7u
#define FOOTER_BYTES     48u
#define FILE_MAX         (1u << 20)

static char dir[64];
static struct kv *kv;
static struct kv_reader *reader;

/* From none to more than a block. */
static size_t record_make(uint64_t number, uint8_t *ret_key, uint8_t *ret_value)
{
    uint64_t big = htobe64(number);
    size_t len = number % 3 == 0 ? number * 7919 % VALUE_MAX : number % 50;
    rig_fill(ret_key, STORE_RECORD_KEY_BYTES, number);
    memcpy(ret_key, &big, sizeof(big));
    rig_fill(ret_value, len, number + 1);
    return len;
}

/* With the deletions that begin the batches of a bulk commit. */
static void records_write(uint64_t first, uint64_t count)
{
    uint8_t key[STORE_RECORD_KEY_BYTES], value[VALUE_MAX];
    struct kv_batch *batch = kv_batch_new();
    for (uint64_t number = first; number < first + count; number++) {
        size_t len = record_make(number, key, value);
        if (number % 4 == 0) {
            kv_batch_delete(batch, key, STORE_RECORD_SEQ_BYTES);
        }
        kv_batch_put(batch, key, sizeof(key), value, len);
    }
    assert_int_equal(kv_write(kv, batch, false), GFS_OK);
    assert_int_equal(kv_flush(kv), GFS_OK);
    kv_batch_free(batch);
}

static int setup(void **state)
{
    const struct kv_options options = {.create = true, .clear = store_record_clear};
    snprintf(dir, sizeof(dir), "/tmp/test_kv_reader-XXXXXX");
    assert_non_null(mkdtemp(dir));
    assert_int_equal(kv_open(dir, &options, &kv, NULL), GFS_OK);
    for (uint64_t i = 0; i < RECORDS; i += TABLE_RECORDS) {
        records_write(FIRST + i, TABLE_RECORDS);
    }
    reader = kv_reader_new(dir, store_record_clear);
    return 0;
}

static int teardown(void **state)
{
    kv_reader_free(reader);
    kv_close(kv);
    return kv_destroy(dir, NULL) == GFS_OK ? 0 : -1;
}

/* How many records one request returns. They must be the right ones. */
static size_t run_check(uint64_t first, uint64_t last)
{
    uint8_t key[STORE_RECORD_KEY_BYTES], value[VALUE_MAX];
    struct kv_scan_record record;
    size_t count = 0;
    struct kv_run *run = kv_reader_read(reader, first, last);
    if (run == NULL) {
        return 0;
    }
    for (; kv_run_next(run, &record); count++) {
        assert_int_equal(record.value_bytes, record_make(first + count, key, value));
        assert_int_equal(record.key_bytes, sizeof(key));
        assert_int_equal(memcmp(record.key, key, sizeof(key)), 0);
        assert_int_equal(memcmp(record.value, value, record.value_bytes), 0);
    }
    kv_run_unref(run);
    return count;
}

static void every_record_is_found(void **state)
{
    for (uint64_t i = 0; i < RECORDS; i++) {
        size_t left = TABLE_RECORDS - i % TABLE_RECORDS;
        assert_int_equal(run_check(FIRST + i, FIRST + i), 1);
        assert_int_equal(run_check(FIRST + i, FIRST + i + 9), left < 10 ? left : 10);
    }
    assert_int_equal(run_check(FIRST - 1, FIRST - 1), 0);
    assert_int_equal(run_check(FIRST + RECORDS, FIRST + RECORDS), 0);
}

static void new_and_merged_tables_are_seen_after_forget(void **state)
{
    kv_reader_load(reader);
    records_write(FIRST + RECORDS / 2, RECORDS);
    kv_compact(kv, NULL, 0, NULL, 0);
    assert_int_equal(run_check(FIRST + RECORDS, FIRST + RECORDS), 0);
    kv_reader_forget(reader);
    for (uint64_t number = FIRST; number < FIRST + RECORDS + RECORDS / 2; number++) {
        assert_int_equal(run_check(number, number), 1);
    }
}

static size_t load(const char *pattern, uint8_t *ret_data)
{
    char path[128];
    glob_t found;
    snprintf(path, sizeof(path), "%s/%s", dir, pattern);
    assert_int_equal(glob(path, 0, NULL, &found), 0);
    int fd = open(found.gl_pathv[0], O_RDONLY);
    ssize_t len = read(fd, ret_data, FILE_MAX);
    close(fd);
    globfree(&found);
    assert_in_range(len, 1, FILE_MAX - 1);
    return (size_t)len;
}

static void a_damaged_index_is_refused_or_unchanged(void **state)
{
    static uint8_t file[FILE_MAX];
    size_t len = load("*.ldb", file), count, other_count;
    struct kv_block *good = kv_format_index(file, len, len, FIRST, &count);
    assert_non_null(good);
    for (size_t at = len - 3000; at < len; at++) {
        file[at] ^= 1u << at % 8;
        struct kv_block *other = kv_format_index(file, len, len, FIRST, &other_count);
        assert_true(other == NULL ||
                    (other_count == count && memcmp(other, good, count * sizeof(*good)) == 0));
        free(other);
        file[at] ^= 1u << at % 8;
    }
    for (size_t tail = 0; tail < 100; tail++) {
        assert_null(kv_format_index(file + len - tail, tail, len, FIRST, &count));
    }
    free(good);
}

/* Data blocks are parsed without a checksum. */
static void entries_of_a_damaged_block_stay_within_it(void **state)
{
    static uint8_t file[FILE_MAX];
    size_t len = load("*.ldb", file), count;
    struct kv_block *blocks = kv_format_index(file, len, len, FIRST, &count);
    struct kv_entries entries;
    assert_non_null(blocks);
    len = blocks[0].end_bytes;
    for (size_t bit = 0; bit < 8 * len; bit++) {
        file[bit / 8] ^= 1u << bit % 8;
        for (kv_entries_start(&entries, file, len); kv_entries_next(&entries);) {
            assert_true(entries.value.at >= file && entries.value.end <= file + len);
            assert_true(entries.key_bytes + KV_KEY_TRAILER_BYTES <= KV_KEY_MAX_BYTES);
        }
        file[bit / 8] ^= 1u << bit % 8;
    }
    free(blocks);
}

static void a_torn_manifest_gives_its_earlier_tables(void **state)
{
    static uint8_t file[FILE_MAX];
    size_t count = 0;
    size_t len = load("MANIFEST-*", file);
    free(kv_format_manifest(file, len - 1, &count));
    assert_int_equal(count, RECORDS / TABLE_RECORDS - 1);
}

/* Overwrites a few bytes. A run of 0xff makes a huge varint. */
static void scramble(uint8_t *bytes, size_t len, unsigned *seed)
{
    for (int left = 1 + rand_r(seed) % 3; left > 0; left--) {
        size_t at = (size_t)rand_r(seed) % len;
        size_t run = rand_r(seed) % 4 == 0 ? (size_t)rand_r(seed) % 11 : 0;
        for (; run > 0 && at + 1 < len; run--) {
            bytes[at++] = 0xff;
        }
        bytes[at] = (uint8_t)rand_r(seed);
    }
}

/* Of the exact size, so that a sanitizer sees any access beyond it. */
static uint8_t *copy_of(const uint8_t *bytes, size_t len)
{
    uint8_t *copy = malloc(len);
    assert_non_null(copy);
    return memcpy(copy, bytes, len);
}

static void a_garbled_manifest_with_a_valid_checksum_is_survived(void **state)
{
    static uint8_t file[FILE_MAX];
    size_t payload =
        kv_log_join(file + LOG_HEADER_BYTES, load("MANIFEST-*", file + LOG_HEADER_BYTES));
    size_t accepted = 0;
    for (unsigned round = 0, seed = 1; round < ROUNDS; round++) {
        size_t len = round % 2 == 0 ? payload : 1 + (size_t)rand_r(&seed) % payload, count = 0;
        uint8_t *log = copy_of(file, LOG_HEADER_BYTES + len);
        scramble(log + LOG_HEADER_BYTES, len, &seed);
        le32_put(log + 3, (uint32_t)len << 8 | 1u << 24); /* length; type: a full record */
        le32_put(log, kv_log_mask(crc32c(0, log + LOG_HEADER_BYTES - 1, len + 1)));
        struct kv_table_file *tables = kv_format_manifest(log, LOG_HEADER_BYTES + len, &count);
        for (size_t i = 1; i < count; i++) {
            assert_true(tables[i - 1].first_number <= tables[i].first_number);
        }
        accepted += count > 0;
        free(tables);
        free(log);
    }
    assert_in_range(accepted, 1, ROUNDS - 1);
}

/* The reader slices its buffer by these offsets. */
static void a_garbled_index_with_a_valid_checksum_gives_ordered_blocks(void **state)
{
    static uint8_t file[FILE_MAX];
    size_t file_bytes = load("*.ldb", file), count, accepted = 0;
    struct kv_block *blocks = kv_format_index(file, file_bytes, file_bytes, FIRST, &count);
    assert_non_null(blocks);
    /* An empty meta index lies between the data and the index. */
    size_t from = blocks[count - 1].end_bytes + 2 * sizeof(uint32_t) + KV_BLOCK_TRAILER_BYTES;
    size_t len = file_bytes - from, crc_at = len - FOOTER_BYTES - sizeof(uint32_t);
    free(blocks);
    for (unsigned round = 0, seed = 1; round < ROUNDS; round++) {
        uint8_t *tail = copy_of(file + from, len);
        scramble(tail, len, &seed);
        le32_put(tail + crc_at, kv_log_mask(crc32c(0, tail, crc_at)));
        blocks = kv_format_index(tail, len, file_bytes, FIRST, &count);
        for (size_t i = 0; blocks != NULL && i < count; i++) {
            assert_in_range(blocks[i].end_bytes, i > 0 ? blocks[i - 1].end_bytes + 1 : 1,
                            file_bytes);
        }
        accepted += blocks != NULL;
        free(blocks);
        free(tail);
    }
    assert_in_range(accepted, ROUNDS / 10, ROUNDS - 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(every_record_is_found),
        TEST(new_and_merged_tables_are_seen_after_forget),
        TEST(a_damaged_index_is_refused_or_unchanged),
        TEST(entries_of_a_damaged_block_stay_within_it),
        TEST(a_torn_manifest_gives_its_earlier_tables),
        TEST(a_garbled_manifest_with_a_valid_checksum_is_survived),
        TEST(a_garbled_index_with_a_valid_checksum_gives_ordered_blocks),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    rig_encrypt();
    return failed + cmocka_run_group_tests(tests, NULL, NULL);
}
