/* The store's bulk commits: their order, their failures, and what a power cut leaves of them. */
#include <glob.h>
#include <semaphore.h>
#include <sys/resource.h>

#include "chunkserver/store/log/store_record.h"
#include "common/kv/kv.h"
#include "store_rig.h"

#define BLOCK       GFS_BLOCK_SIZE_BYTES
#define BULK_BYTES  (4 * BLOCK) /* so one block is a bulk commit, and eight fill one */
#define JOBS_MAX    40
#define SMALL_BYTES 1000
#define WAIT_MS     120000

static uint8_t data[JOBS_MAX * BLOCK];

struct job {
    struct store_mutation mutation;
    struct store_piece piece;
    enum gfs_err err;
    size_t rank;          /* among the completions */
    uint64_t table_bytes; /* of the database, when it completed */
};

static struct {
    struct job jobs[JOBS_MAX];
    size_t count, completed;
    struct store_mutation gate;
    sem_t at_gate, opened, done;
    char db[400];
} t;

static int setup(void **state)
{
    char name[300];
    rig_setup(state);
    struct rig *rig = *state;
    rig->opts.bulk_bytes = BULK_BYTES;
    rig->opts.write_buffer_bytes = 8 << 20;
    rig_reopen(rig);
    struct store_mutation create = {.op = STORE_OP_SET_VERSION,
                                    .handle = 99,
                                    .version = 1,
                                    .create = true};
    assert_int_equal(rig_submit(rig, &create), GFS_OK); /* record 2 */
    memset(&t, 0, sizeof(t));
    sem_init(&t.at_gate, 0, 0);
    sem_init(&t.opened, 0, 0);
    sem_init(&t.done, 0, 0);
    rig_databases(rig, name);
    snprintf(t.db, sizeof(t.db), "%s/%s", rig->path, name);
    return 0;
}

static bool is_leveldb(void)
{
    return strcmp(rig_medium, "leveldb") == 0;
}

static struct store_stat stat_of(struct rig *rig)
{
    struct store_stat stat;
    store_stat(rig->store, &stat);
    return stat;
}

static void take(sem_t *sem)
{
    while (sem_wait(sem) != 0) {
    }
}

static void gate_done(struct store_mutation *mutation, enum gfs_err err)
{
    sem_post(&t.at_gate);
    take(&t.opened);
}

/* Stops the committer, so that it finds all jobs queued when jobs_run lets it go on. */
static void gate_close(struct rig *rig)
{
    t.count = t.completed = 0;
    t.gate = (struct store_mutation){.op = STORE_OP_DELETE, .handle = 98, .done = gate_done};
    assert_int_equal(store_submit(rig->store, &t.gate), GFS_OK);
    take(&t.at_gate);
}

static void job_done(struct store_mutation *mutation, enum gfs_err err)
{
    struct job *job = mutation->arg;
    struct kv_usage usage;
    job->err = err;
    job->rank = t.completed++;
    job->table_bytes = kv_usage(t.db, &usage) == GFS_OK ? usage.table_bytes : 0;
    sem_post(&t.done);
}

static struct job *job_add(struct rig *rig, uint64_t handle, uint32_t offset, uint32_t length)
{
    struct job *job = &t.jobs[t.count++];
    job->piece = (struct store_piece){data + offset, length, crc32c(0, data + offset, length)};
    job->mutation = (struct store_mutation){.op = STORE_OP_WRITE,
                                            .handle = handle,
                                            .version = 1,
                                            .serial = ++rig->serial,
                                            .create = offset == 0,
                                            .more_follows = true,
                                            .offset_bytes = offset,
                                            .length_bytes = length,
                                            .pieces = &job->piece,
                                            .piece_count = 1,
                                            .done = job_done,
                                            .arg = job};
    assert_int_equal(store_submit(rig->store, &job->mutation), GFS_OK);
    return job;
}

static void stream_add(struct rig *rig, uint64_t handle, uint32_t blocks)
{
    for (uint32_t i = 0; i < blocks; i++) {
        job_add(rig, handle, i * BLOCK, BLOCK);
    }
}

static void jobs_run(void)
{
    sem_post(&t.opened);
    for (size_t i = 0; i < t.count; i++) {
        take(&t.done);
    }
}

static void expect_no_damage(struct rig *rig)
{
    assert_int_equal(store_damage(rig->store).databases, 0);
    assert_int_equal(store_damage(rig->store).chunks, 0);
}

static void test_a_stream_is_in_tables_when_it_is_acknowledged(void **state)
{
    struct rig *rig = *state;
    gate_close(rig);
    stream_add(rig, 1, 32);
    jobs_run();
    for (size_t i = 0; i < t.count; i++) {
        assert_int_equal(t.jobs[i].err, GFS_OK);
        assert_int_equal(t.jobs[i].rank, i);
        assert_int_equal(t.jobs[i].mutation.result.length_bytes, (i + 1) * BLOCK);
        assert_true(!is_leveldb() || t.jobs[i].table_bytes > (i + 1) * BLOCK);
    }
    assert_int_equal(stat_of(rig).bulk_commits, 4);
    rig_expect(rig, 1, 0, 32 * BLOCK, data);
    rig_run("touch %s/rebuild", rig->path, NULL);
    rig_reopen(rig);
    expect_no_damage(rig);
    rig_expect(rig, 1, 0, 32 * BLOCK, data);
}

static void test_a_write_does_not_wait_for_ever_for_the_next(void **state)
{
    struct rig *rig = *state;
    gate_close(rig);
    stream_add(rig, 1, 1);
    jobs_run();
    rig_expect(rig, 1, 0, BLOCK, data);
}

static void test_cached_and_uncached_streams_get_separate_commits(void **state)
{
    struct rig *rig = *state;
    gate_close(rig);
    for (uint32_t i = 0; i < 8; i++) {
        job_add(rig, 1 + i % 2, i / 2 * BLOCK, BLOCK)->mutation.is_uncached = i % 2 == 0;
    }
    jobs_run();
    for (size_t i = 0; i < t.count; i++) {
        assert_int_equal(t.jobs[i].err, GFS_OK);
        assert_int_equal(t.jobs[i].rank, i % 2 * 4 + i / 2);
    }
    assert_int_equal(stat_of(rig).bulk_commits, 2);
    rig_reopen(rig);
    rig_expect(rig, 1, 0, 4 * BLOCK, data);
    rig_expect(rig, 2, 0, 4 * BLOCK, data);
}

static void test_a_small_write_overtakes_only_other_chunks(void **state)
{
    struct rig *rig = *state;
    gate_close(rig);
    stream_add(rig, 1, 16);
    const struct job *same = job_add(rig, 1, 16 * BLOCK, SMALL_BYTES);
    const struct job *other = job_add(rig, 2, 0, SMALL_BYTES);
    jobs_run();
    assert_int_equal(other->rank, 0);
    assert_int_equal(same->rank, 17);
    rig_expect(rig, 1, 0, 16 * BLOCK + SMALL_BYTES, data);
    rig_expect(rig, 2, 0, SMALL_BYTES, data);
}

/* LevelDB cannot begin a new log then, and skips the flush without an error. */
static void test_nothing_is_acknowledged_without_its_flush(void **state)
{
    struct rig *rig = *state;
    struct rlimit limit;
    assert_int_equal(rig_write(rig, 2, 0, data, SMALL_BYTES), GFS_OK);
    gate_close(rig);
    stream_add(rig, 1, 24);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, limit.rlim_max}), 0);
    jobs_run();
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    for (size_t i = 0; i < t.count; i++) {
        assert_int_equal(t.jobs[i].err, GFS_ERR_NO_FILES);
    }
    assert_int_equal(rig_write(rig, 3, 0, data, BLOCK), GFS_OK);
    rig_reopen(rig);
    expect_no_damage(rig);
    struct store_chunk chunk;
    assert_int_equal(store_chunk_get(rig->store, 1, &chunk), GFS_ERR_NO_CHUNK);
    rig_expect(rig, 2, 0, SMALL_BYTES, data);
    rig_expect(rig, 3, 0, BLOCK, data);
}

/* Twelve tables in level 0 would stop all writes, and merging them would write the data again. */
static void test_the_tables_of_commits_are_not_merged(void **state)
{
    struct rig *rig = *state;
    char pattern[420];
    glob_t found;
    for (uint32_t i = 0; i < 14; i++) {
        assert_int_equal(rig_write(rig, 1, i * BLOCK, data + i * BLOCK, BLOCK), GFS_OK);
    }
    snprintf(pattern, sizeof(pattern), "%s/*.ldb", t.db);
    assert_int_equal(glob(pattern, 0, NULL, &found), 0);
    assert_int_equal(found.gl_pathc, 14);
    globfree(&found);
}

static void test_compaction_makes_bulk_commits(void **state)
{
    struct rig *rig = *state;
    rig->opts.data_db_max_bytes = 24 * BLOCK;
    rig_reopen(rig);
    assert_int_equal(rig_write(rig, 1, 0, data, 8 * BLOCK), GFS_OK);
    assert_int_equal(rig_write(rig, 2, 0, data, 24 * BLOCK), GFS_OK);
    assert_int_equal(rig_delete(rig, 2), GFS_OK);
    for (int ms = 0; access(t.db, F_OK) == 0; ms += 10) {
        assert_true(ms < WAIT_MS);
        poll(NULL, 0, 10);
    }
    assert_true(stat_of(rig).bulk_commits > 2);
    rig_expect(rig, 1, 0, 8 * BLOCK, data);
}

static void tiny_done(struct store_mutation *mutation, enum gfs_err err)
{
    *(enum gfs_err *)mutation->arg = err;
    sem_post(&t.done);
}

/* Each tiny write adds two extents to block 0. A commit that is staged ahead does not see those of
 * the commit before it, and the two together must not overflow the block. */
static void test_two_commits_do_not_overflow_a_block(void **state)
{
    enum { PIECES = 100, PIECE_BYTES = 640, TINY = 1022, STRIDE = 30 };
    static struct job tiny[2 * TINY];
    struct rig *rig = *state;
    struct store_piece pieces[PIECES];
    for (size_t i = 0; i < PIECES; i++) {
        const uint8_t *bytes = data + i * PIECE_BYTES;
        pieces[i] = (struct store_piece){bytes, PIECE_BYTES, crc32c(0, bytes, PIECE_BYTES)};
    }
    struct store_mutation write = {.op = STORE_OP_WRITE,
                                   .handle = 1,
                                   .version = 1,
                                   .create = true,
                                   .length_bytes = PIECES * PIECE_BYTES,
                                   .pieces = pieces,
                                   .piece_count = PIECES};
    assert_int_equal(rig_submit(rig, &write), GFS_OK);
    gate_close(rig);
    for (uint32_t i = 0; i < 2 * TINY; i++) {
        if (i % TINY == 0) {
            job_add(rig, 1, BLOCK, BLOCK);
        }
        uint32_t at = i * STRIDE + 1;
        tiny[i].piece = (struct store_piece){data + at, 1, crc32c(0, data + at, 1)};
        tiny[i].mutation = (struct store_mutation){.op = STORE_OP_WRITE,
                                                   .handle = 1,
                                                   .version = 1,
                                                   .offset_bytes = at,
                                                   .length_bytes = 1,
                                                   .pieces = &tiny[i].piece,
                                                   .piece_count = 1,
                                                   .done = tiny_done,
                                                   .arg = &tiny[i].err};
        assert_int_equal(store_submit(rig->store, &tiny[i].mutation), GFS_OK);
    }
    jobs_run();
    for (size_t i = 0; i < 2 * TINY; i++) {
        take(&t.done);
    }
    for (size_t i = 0; i < 2 * TINY; i++) {
        assert_true(tiny[i].err == GFS_OK || tiny[i].err == GFS_ERR_BUSY);
    }
    rig_reopen(rig);
    expect_no_damage(rig);
    rig_expect(rig, 1, 0, PIECES * PIECE_BYTES, data);
}

/* ---- after a power cut ----------------------------------------------------------------------- */

static void block_put(struct kv *kv, uint64_t seq, bool is_provisional)
{
    const struct store_record record = {.seq = seq,
                                        .kind = STORE_RECORD_WRITE,
                                        .handle = seq,
                                        .family = seq,
                                        .version = 1,
                                        .chunk_length = BLOCK,
                                        .length_bytes = BLOCK,
                                        .data_crc = crc32c(0, data, BLOCK)};
    uint8_t key[STORE_RECORD_KEY_BYTES];
    struct kv_batch *batch = kv_batch_new();
    store_record_encode(&record, key);
    if (is_provisional) {
        kv_batch_delete(batch, key, STORE_RECORD_SEQ_BYTES);
    }
    kv_batch_put(batch, key, sizeof(key), data, BLOCK);
    assert_int_equal(kv_write(kv, batch, false), GFS_OK);
    kv_batch_free(batch);
}

/* Ends the log with four chunks of one block, named by their records: 3 and 4 were synced, 5 and 6
 * were not. Then zeroes a page of the file, at the given share of its size, and opens the store. */
static void open_with_hole(struct rig *rig, int percent)
{
    static const uint8_t zeros[4096];
    char pattern[420];
    struct kv *kv;
    glob_t found;
    store_close(rig->store);
    const struct kv_options options = {.clear = store_record_clear};
    assert_int_equal(kv_open(t.db, &options, &kv, NULL), GFS_OK);
    for (uint64_t seq = 3; seq <= 6; seq++) {
        block_put(kv, seq, seq >= 5);
    }
    kv_close(kv);
    snprintf(pattern, sizeof(pattern), "%s/*.log", t.db);
    assert_int_equal(glob(pattern, 0, NULL, &found), 0);
    int fd = open(found.gl_pathv[0], O_WRONLY);
    off_t at = lseek(fd, 0, SEEK_END) * percent / 100 / 4096 * 4096;
    assert_int_equal(pwrite(fd, zeros, sizeof(zeros), at), sizeof(zeros));
    close(fd);
    globfree(&found);
    rig_open(rig);
}

static void test_a_hole_in_an_unflushed_commit_is_no_damage(void **state)
{
    struct rig *rig = *state;
    struct store_chunk chunk;
    open_with_hole(rig, 60);
    expect_no_damage(rig);
    rig_expect(rig, 3, 0, BLOCK, data);
    rig_expect(rig, 4, 0, BLOCK, data);
    assert_int_equal(store_chunk_get(rig->store, 5, &chunk), GFS_ERR_NO_CHUNK);
    assert_int_equal(store_chunk_get(rig->store, 6, &chunk), GFS_ERR_NO_CHUNK);
}

static void test_a_hole_before_an_unflushed_commit_is_damage(void **state)
{
    struct rig *rig = *state;
    open_with_hole(rig, 5);
    assert_true(store_damage(rig->store).chunks > 0);
}

/* Returns the open log, which has zeros behind so many small commits of chunk 1. */
static int write_small_commits(struct rig *rig, uint32_t count)
{
    char pattern[420];
    glob_t found;
    for (uint32_t i = 0; i < count; i++) {
        assert_int_equal(rig_write(rig, 1, i * 4096, data + i * 4096, 4096), GFS_OK);
    }
    snprintf(pattern, sizeof(pattern), "%s/*.log", t.db);
    assert_int_equal(glob(pattern, 0, NULL, &found), 0);
    int fd = open(found.gl_pathv[0], O_RDWR);
    globfree(&found);
    return fd;
}

static off_t end_of_records(int fd)
{
    off_t end = lseek(fd, 0, SEEK_END);
    for (uint8_t byte = 0; byte == 0; end -= byte == 0) {
        assert_int_equal(pread(fd, &byte, 1, end - 1), 1);
    }
    return end;
}

static void test_small_commits_do_not_lengthen_the_log(void **state)
{
    struct rig *rig = *state;
    int fd = write_small_commits(rig, 100);
    uint32_t lengthened = 0;
    for (uint32_t i = 100; i < 300; i++) {
        off_t before = lseek(fd, 0, SEEK_END);
        assert_int_equal(rig_write(rig, 1, i * 4096, data + i * 4096, 4096), GFS_OK);
        lengthened += lseek(fd, 0, SEEK_END) != before;
    }
    close(fd);
    assert_in_range(lengthened, 1, 20);
    rig_reopen(rig);
    expect_no_damage(rig);
    rig_expect(rig, 1, 0, 300 * 4096, data);
}

static void test_a_torn_commit_before_the_zeros_is_no_damage(void **state)
{
    static const uint8_t torn[] = {1, 2, 3, 4, 100, 0, 1, 5, 6, 7}; /* 3 of a record's 100 bytes */
    struct rig *rig = *state;
    int fd = write_small_commits(rig, 100);
    store_close(rig->store);
    off_t end = end_of_records(fd);
    assert_true(end + 200 < lseek(fd, 0, SEEK_END));
    assert_int_equal(pwrite(fd, torn, sizeof(torn), end), sizeof(torn));
    close(fd);
    rig_open(rig);
    expect_no_damage(rig);
    assert_int_equal(rig_write(rig, 1, 100 * 4096, data + 100 * 4096, 4096), GFS_OK);
    rig_reopen(rig);
    rig_expect(rig, 1, 0, 101 * 4096, data);
}

static void test_an_acknowledged_commit_that_reads_as_zeros_is_damage(void **state)
{
    static const uint8_t zeros[8192];
    struct rig *rig = *state;
    int fd = write_small_commits(rig, 100);
    store_close(rig->store);
    assert_int_equal(pwrite(fd, zeros, sizeof(zeros), end_of_records(fd) - 5000), sizeof(zeros));
    close(fd);
    rig_open(rig);
    assert_true(rig_is_corrupt(rig, 1));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)
    const struct CMUnitTest both[] = {
        TEST(test_a_stream_is_in_tables_when_it_is_acknowledged),
        TEST(test_a_write_does_not_wait_for_ever_for_the_next),
        TEST(test_cached_and_uncached_streams_get_separate_commits),
        TEST(test_a_small_write_overtakes_only_other_chunks),
        TEST(test_compaction_makes_bulk_commits),
        TEST(test_two_commits_do_not_overflow_a_block),
    };
    const struct CMUnitTest leveldb[] = {
        TEST(test_nothing_is_acknowledged_without_its_flush),
        TEST(test_the_tables_of_commits_are_not_merged),
        TEST(test_a_hole_in_an_unflushed_commit_is_no_damage),
        TEST(test_a_hole_before_an_unflushed_commit_is_damage),
        TEST(test_small_commits_do_not_lengthen_the_log),
        TEST(test_a_torn_commit_before_the_zeros_is_no_damage),
        TEST(test_an_acknowledged_commit_that_reads_as_zeros_is_damage),
    };
    const struct CMUnitTest encrypted[] = {
        TEST(test_a_stream_is_in_tables_when_it_is_acknowledged),
    };
    rig_fill(data, sizeof(data), 1);
    int failed = cmocka_run_group_tests(leveldb, NULL, NULL);
    failed += rig_run_tests(both);
    rig_encrypt();
    rig_medium = "leveldb";
    failed += cmocka_run_group_tests_name("encrypted", leveldb, NULL, NULL);
    return failed + rig_run_tests(encrypted);
}
