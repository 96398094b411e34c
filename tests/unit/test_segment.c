/* Segments: what power cuts, failed writes, bad sectors and damaged heads leave of them. */
#include <errno.h>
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
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

#include "chunkserver/store/log/segment.h"
#include "chunkserver/store/log/segment_file.h"
#include "common/base/base.h"

#define PAGE SEGMENT_PAGE_BYTES
/* With the head of a commit and its own header a record of it ends at a page's end. */
#define DATA_BYTES (2 * PAGE - SEGMENT_HEAD_BYTES - STORE_RECORD_KEY_BYTES)
#define BAD_MAX    40

struct fixture {
    char root[64];
    char dir[96];
    char file[128];
    struct segment *segment;
};

/* Bad sectors: pages that the disk does not give. */
static uint64_t bad_pages[BAD_MAX];
static size_t bad_count;

ssize_t pread(int fd, void *bytes, size_t len_bytes, off_t at)
{
    for (size_t i = 0; i < bad_count; i++) {
        if ((uint64_t)at < bad_pages[i] + PAGE && (uint64_t)at + len_bytes > bad_pages[i]) {
            errno = EIO;
            return -1;
        }
    }
    return syscall(SYS_pread64, fd, bytes, len_bytes, at);
}

/* ---- commits ------------------------------------------------------------------------------- */

static void stage(struct segment_batch *batch, uint64_t seq, char fill, uint32_t length)
{
    uint8_t key[STORE_RECORD_KEY_BYTES];
    char *data = test_malloc(length + 1);
    memset(data, fill, length);
    struct store_record record = {
        .seq = seq,
        .kind = length > 0 ? STORE_RECORD_WRITE : STORE_RECORD_HEAD,
        .length_bytes = length,
        .data_crc = crc32c(0, data, length),
    };
    store_record_encode(&record, key);
    segment_batch_add(batch, key, data, length);
    test_free(data);
}

/* Two records: the second begins at a page. */
static enum gfs_err append(struct fixture *fixture, uint64_t seq, char fill)
{
    struct segment_batch *batch = segment_batch_new();
    assert_non_null(batch);
    stage(batch, seq, fill, DATA_BYTES);
    stage(batch, seq + 1, fill, DATA_BYTES);
    enum gfs_err err = segment_append(fixture->segment, batch, true);
    segment_batch_free(batch);
    return err;
}

static enum gfs_err look(struct fixture *fixture, uint64_t seq, char *ret_fill)
{
    uint8_t bytes[STORE_RECORD_KEY_BYTES + DATA_BYTES];
    size_t len;
    enum gfs_err err = segment_read(fixture->segment, seq, bytes, sizeof(bytes), &len);
    if (err == GFS_OK) {
        assert_int_equal(be64_get(bytes), seq);
        *ret_fill = (char)bytes[STORE_RECORD_KEY_BYTES];
    }
    return err;
}

static void expect(struct fixture *fixture, uint64_t seq, char fill)
{
    char found = '\0';
    assert_int_equal(look(fixture, seq, &found), GFS_OK);
    assert_int_equal(found, fill);
}

static void reopen(struct fixture *fixture, bool may_be_torn)
{
    segment_close(fixture->segment);
    fixture->segment = NULL;
    assert_int_equal(segment_open(fixture->dir, 1, &fixture->segment), GFS_OK);
    assert_int_equal(segment_learn(fixture->segment, may_be_torn), GFS_OK);
}

/* ---- the file ------------------------------------------------------------------------------ */

static uint64_t size_of(const struct fixture *fixture)
{
    struct stat info;
    assert_int_equal(stat(fixture->file, &info), 0);
    return (uint64_t)info.st_size;
}

/* Behind the end there are zeros. */
static void bytes_get(const struct fixture *fixture, uint64_t at, void *bytes, size_t len_bytes)
{
    int fd = open(fixture->file, O_RDONLY);
    memset(bytes, 0, len_bytes);
    assert_true(pread(fd, bytes, len_bytes, (off_t)at) >= 0);
    close(fd);
}

static void bytes_put(const struct fixture *fixture, uint64_t at, const void *bytes,
                      size_t len_bytes)
{
    int fd = open(fixture->file, O_WRONLY);
    assert_int_equal(pwrite(fd, bytes, len_bytes, (off_t)at), len_bytes);
    close(fd);
}

static int setup(void **state)
{
    struct fixture *fixture = calloc(1, sizeof(*fixture));
    struct segment_batch *first = segment_batch_new();
    strcpy(fixture->root, "/tmp/test_segment.XXXXXX");
    assert_non_null(mkdtemp(fixture->root));
    snprintf(fixture->dir, sizeof(fixture->dir), "%s/data", fixture->root);
    snprintf(fixture->file, sizeof(fixture->file), "%s/segment", fixture->dir);
    stage(first, 1, ' ', 0);
    assert_int_equal(segment_make(fixture->dir, 1, first, &fixture->segment), GFS_OK);
    segment_batch_free(first);
    *state = fixture;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fixture = *state;
    char command[128];
    bad_count = 0;
    segment_close(fixture->segment);
    snprintf(command, sizeof(command), "rm -r %s", fixture->root);
    assert_int_equal(system(command), 0);
    free(fixture);
    return 0;
}

/* ---- the tests ----------------------------------------------------------------------------- */

/* Two power cuts, each in a commit of the same form: pages of the first fit to the second's head.
 */
static void test_what_a_torn_commit_left_does_not_come_back(void **state)
{
    struct fixture *fixture = *state;
    static uint8_t before[2 * PAGE], nothing[PAGE];
    uint64_t at = size_of(fixture);
    assert_int_equal(append(fixture, 2, 'a'), GFS_OK);
    bytes_put(fixture, at, nothing, PAGE);
    reopen(fixture, true);
    assert_int_equal(segment_next_seq(fixture->segment), 2);
    bytes_get(fixture, at + 2 * PAGE, before, sizeof(before));
    assert_int_equal(append(fixture, 2, 'b'), GFS_OK);
    bytes_put(fixture, at + 2 * PAGE, before, sizeof(before));
    reopen(fixture, true);
    assert_int_equal(segment_next_seq(fixture->segment), 2);
}

static void test_a_commit_of_which_pages_are_missing_is_dropped_whole(void **state)
{
    struct fixture *fixture = *state;
    static uint8_t nothing[PAGE];
    assert_int_equal(append(fixture, 2, 'a'), GFS_OK);
    uint64_t end = size_of(fixture);
    assert_int_equal(append(fixture, 4, 'b'), GFS_OK);
    bytes_put(fixture, end + 3 * PAGE, nothing, PAGE);
    reopen(fixture, true);
    assert_int_equal(segment_next_seq(fixture->segment), 4);
    assert_int_equal(size_of(fixture), end);
    /* Where it is the last one no more, all that is there counts. */
    reopen(fixture, false);
    assert_int_equal(segment_next_seq(fixture->segment), 4);
    expect(fixture, 2, 'a');
}

/* A repair's last commit tells of appends: their records have no data, and a length for its CRC. */
static void test_a_last_commit_that_tells_of_an_append_is_whole(void **state)
{
    struct fixture *fixture = *state;
    uint8_t key[STORE_RECORD_KEY_BYTES];
    struct segment_batch *batch = segment_batch_new();
    struct store_record record = {.seq = 2, .kind = STORE_RECORD_APPEND, .data_crc = 1000};
    store_record_encode(&record, key);
    segment_batch_add(batch, key, "", 0);
    assert_int_equal(segment_append(fixture->segment, batch, true), GFS_OK);
    segment_batch_free(batch);
    reopen(fixture, true);
    assert_int_equal(segment_next_seq(fixture->segment), 3);
}

static void test_a_commit_whose_first_record_got_no_memory_fails(void **state)
{
    struct fixture *fixture = *state;
    uint8_t key[STORE_RECORD_KEY_BYTES] = {0};
    struct segment_batch *batch = segment_batch_new();
    segment_batch_add(batch, key, "", SEGMENT_RECORDS_MAX); /* refused before it is read */
    assert_int_equal(segment_append(fixture->segment, batch, true), GFS_ERR_NO_MEMORY);
    segment_batch_free(batch);
    assert_int_equal(append(fixture, 2, 'a'), GFS_OK);
}

static void test_a_failed_append_leaves_nothing(void **state)
{
    struct fixture *fixture = *state;
    assert_int_equal(append(fixture, 2, 'a'), GFS_OK);
    uint64_t end = size_of(fixture);
    struct rlimit before;
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    signal(SIGXFSZ, SIG_IGN);
    struct rlimit limit = {.rlim_cur = end + PAGE, .rlim_max = before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
    enum gfs_err err = append(fixture, 4, 'b');
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    assert_int_not_equal(err, GFS_OK);
    assert_int_equal(size_of(fixture), end);
    expect(fixture, 2, 'a');
}

/* Its sums are right, its numbers are not. */
static void test_a_head_far_beyond_the_others_is_none(void **state)
{
    struct fixture *fixture = *state;
    uint8_t head[SEGMENT_HEAD_BYTES];
    assert_int_equal(append(fixture, 2, 'a'), GFS_OK);
    uint64_t end = size_of(fixture);
    assert_int_equal(append(fixture, 4, 'b'), GFS_OK);
    assert_int_equal(append(fixture, 6, 'c'), GFS_OK);
    bytes_get(fixture, end, head, sizeof(head));
    memset(head + 16, 0xff, 8); /* the first sequence number */
    uint32_t crc = crc32c(0, head, 36);
    memcpy(head + 36, &crc, 4);
    bytes_put(fixture, end, head, sizeof(head));
    reopen(fixture, false);
    char fill;
    expect(fixture, 3, 'a');
    assert_int_equal(look(fixture, 4, &fill), GFS_ERR_NOT_FOUND);
    expect(fixture, 7, 'c');
}

/* What stood there is neither known nor lost; the rest is read. */
static void test_a_bad_sector_in_a_head_costs_its_commit(void **state)
{
    struct fixture *fixture = *state;
    char fill;
    assert_int_equal(append(fixture, 2, 'a'), GFS_OK);
    uint64_t end = size_of(fixture);
    assert_int_equal(append(fixture, 4, 'b'), GFS_OK);
    assert_int_equal(append(fixture, 6, 'c'), GFS_OK);
    bad_pages[bad_count++] = end;
    reopen(fixture, false);
    expect(fixture, 3, 'a');
    expect(fixture, 7, 'c');
    assert_int_equal(look(fixture, 4, &fill), GFS_ERR_IO);
    assert_false(segment_saw_all(fixture->segment));
}

/* To read all heads of a segment takes long: it is done once. */
static void test_the_places_of_a_sealed_segment_are_noted(void **state)
{
    struct fixture *fixture = *state;
    uint8_t note[256];
    char path[128];
    uint64_t end = size_of(fixture);
    snprintf(path, sizeof(path), "%s/places", fixture->dir);
    assert_int_equal(append(fixture, 2, 'a'), GFS_OK);
    assert_int_equal(append(fixture, 4, 'b'), GFS_OK);
    segment_seal(fixture->segment);
    bad_pages[bad_count++] = end;
    reopen(fixture, false);
    assert_true(segment_saw_all(fixture->segment)); /* without a look at it */
    expect(fixture, 5, 'b');
    bad_count = 0;

    /* Damaged or gone, it is made again. */
    int fd = open(path, O_RDWR);
    ssize_t len = read(fd, note, sizeof(note));
    assert_in_range(len, 40, sizeof(note) - 1);
    for (ssize_t at = 0; at < len; at++) {
        uint8_t wrong = note[at] ^ 0x41;
        assert_int_equal(pwrite(fd, &wrong, 1, at), 1);
        reopen(fixture, false);
        expect(fixture, 3, 'a');
        expect(fixture, 5, 'b');
        uint8_t again = 0;
        assert_int_equal(pread(fd, &again, 1, at), 1);
        assert_int_equal(again, note[at]);
    }
    close(fd);
    assert_int_equal(unlink(path), 0);
    reopen(fixture, false);
    assert_int_equal(access(path, F_OK), 0);

    /* It is of a file that has grown since. */
    reopen(fixture, true);
    assert_int_equal(append(fixture, 6, 'c'), GFS_OK);
    reopen(fixture, false);
    expect(fixture, 7, 'c');
    segment_close(fixture->segment);
    fixture->segment = NULL;
    assert_int_equal(segment_file_remove(fixture->dir), GFS_OK);
    assert_int_not_equal(access(fixture->dir, F_OK), 0);
}

static void test_a_reopen_reads_no_header_unless_the_places_are_in_doubt(void **state)
{
    struct fixture *fixture = *state;
    uint64_t salt = segment_salt(fixture->segment);
    assert_int_equal(append(fixture, 2, 'a'), GFS_OK);
    assert_null(segment_reopen(fixture->dir, 1, salt));
    segment_seal(fixture->segment);
    segment_close(fixture->segment);
    bad_pages[bad_count++] = 0;
    fixture->segment = segment_reopen(fixture->dir, 1, salt);
    assert_non_null(fixture->segment);
    expect(fixture, 3, 'a');
    assert_null(segment_reopen(fixture->dir, 1, salt + 1));
    assert_int_equal(truncate(fixture->file, PAGE), 0);
    assert_null(segment_reopen(fixture->dir, 1, salt));
}

/* Nobody knows then where it ends, nor when a disk is gone what it has. */
static void test_bad_sectors_in_the_last_segment_or_many_are_an_error(void **state)
{
    struct fixture *fixture = *state;
    for (uint64_t seq = 2; seq < 2 + 2 * BAD_MAX; seq += 2) {
        bad_pages[bad_count++] = size_of(fixture);
        assert_int_equal(append(fixture, seq, 'a'), GFS_OK);
    }
    segment_close(fixture->segment);
    assert_int_equal(segment_open(fixture->dir, 1, &fixture->segment), GFS_OK);
    assert_int_equal(segment_learn(fixture->segment, false), GFS_ERR_IO);
    bad_count = 1;
    assert_int_equal(segment_learn(fixture->segment, true), GFS_ERR_IO);
    bad_count = 0;
    assert_int_equal(segment_learn(fixture->segment, true), GFS_OK);
    expect(fixture, 2, 'a');
}

static void test_a_segment_ends_at_its_size_and_takes_no_more(void **state)
{
    struct fixture *fixture = *state;
    struct stat info;
    for (uint64_t seq = 2; !segment_is_full(fixture->segment, UINT64_MAX);) {
        struct segment_batch *batch = segment_batch_new();
        assert_true(size_of(fixture) < SEGMENT_FULL_BYTES);
        for (int i = 0; i < 200; i++)
            stage(batch, seq++, 'a', DATA_BYTES);
        assert_int_equal(segment_append(fixture->segment, batch, false), GFS_OK);
        segment_batch_free(batch);
    }
    segment_seal(fixture->segment);
    assert_int_equal(stat(fixture->file, &info), 0);
    assert_true(size_of(fixture) >= SEGMENT_FULL_BYTES);
    assert_true((uint64_t)info.st_blocks * 512 < size_of(fixture) + (1u << 20));
}

/* As when the disk does not give its inode: not to be taken for a directory with nothing in it. */
static void test_a_file_that_cannot_be_looked_at_is_there(void **state)
{
    struct fixture *fixture = *state;
    char empty[128];
    assert_int_equal(unlink(fixture->file), 0);
    assert_false(segment_file_is_in(fixture->dir));
    snprintf(empty, sizeof(empty), "%s/none", fixture->root);
    assert_false(segment_file_is_in(empty));
    assert_int_equal(symlink("segment", fixture->file), 0); /* to itself */
    assert_true(segment_file_is_in(fixture->dir));
}

int main(void)
{
#define SEGMENT_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        SEGMENT_TEST(test_what_a_torn_commit_left_does_not_come_back),
        SEGMENT_TEST(test_a_commit_of_which_pages_are_missing_is_dropped_whole),
        SEGMENT_TEST(test_a_last_commit_that_tells_of_an_append_is_whole),
        SEGMENT_TEST(test_a_commit_whose_first_record_got_no_memory_fails),
        SEGMENT_TEST(test_a_failed_append_leaves_nothing),
        SEGMENT_TEST(test_a_head_far_beyond_the_others_is_none),
        SEGMENT_TEST(test_a_bad_sector_in_a_head_costs_its_commit),
        SEGMENT_TEST(test_the_places_of_a_sealed_segment_are_noted),
        SEGMENT_TEST(test_a_reopen_reads_no_header_unless_the_places_are_in_doubt),
        SEGMENT_TEST(test_bad_sectors_in_the_last_segment_or_many_are_an_error),
        SEGMENT_TEST(test_a_segment_ends_at_its_size_and_takes_no_more),
        SEGMENT_TEST(test_a_file_that_cannot_be_looked_at_is_there),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
