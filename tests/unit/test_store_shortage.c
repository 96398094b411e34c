/* store: lacking descriptors is no damage: told, and gone without a trace when there are some. */
#include "store_rig.h"

#include <sys/resource.h>

#include "chunkserver/store/index/store_index.h"
#include "chunkserver/store/index/store_table.h"

#define CHUNKS       20
#define CHUNK_BYTES  300000u
#define DB_MAX_BYTES (1u << 20)
#define LIMIT_MAX    200

static uint8_t data[CHUNKS][CHUNK_BYTES];

/* From now on no descriptor at or above count is given out. */
static void files_limit(rlim_t count)
{
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    limit.rlim_cur = count;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
}

static rlim_t files_limit_now(void)
{
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    return limit.rlim_cur;
}

/* Several data databases, and whatever is in a log goes to tables at the next open. */
static void chunks_write(struct rig *rig)
{
    store_close(rig->store);
    rig->opts.data_db_max_bytes = DB_MAX_BYTES;
    rig_open(rig);
    for (uint64_t c = 0; c < CHUNKS; c++) {
        rig_fill(data[c], CHUNK_BYTES, c + 10);
        assert_int_equal(rig_write(rig, c + 1, 0, data[c], CHUNK_BYTES), GFS_OK);
    }
}

static void chunks_expect(struct rig *rig)
{
    for (uint64_t c = 0; c < CHUNKS; c++)
        rig_expect(rig, c + 1, 0, CHUNK_BYTES, data[c]);
}

static bool is_shortage(enum gfs_err err)
{
    return err == GFS_ERR_NO_FILES || err == GFS_ERR_LOCAL;
}

static bool is_set_aside(const struct rig *rig)
{
    DIR *dir = opendir(rig->path);
    assert_non_null(dir);
    bool found = false;
    for (struct dirent *entry = readdir(dir); entry != NULL; entry = readdir(dir))
        found = found || strstr(entry->d_name, ".bad") != NULL;
    closedir(dir);
    return found;
}

/* As a daemon with ulimit -n too low meets it: open gets one descriptor further each time. */
static void a_start_without_descriptors_changes_nothing(void **state)
{
    struct rig *rig = *state;
    rlim_t before = files_limit_now();
    size_t refused = 0;
    chunks_write(rig);
    store_close(rig->store);
    rig->store = NULL;
    for (rlim_t limit = 3; limit < LIMIT_MAX; limit++) {
        struct store *store;
        files_limit(limit);
        enum gfs_err err = store_open(rig->path, &rig->opts, &store);
        files_limit(before);
        if (err == GFS_OK) {
            rig->store = store;
            break;
        }
        assert_true(is_shortage(err));
        refused++;
        assert_false(is_set_aside(rig));
    }
    assert_true(refused > 0);
    assert_non_null(rig->store);
    rig_reopen(rig);
    chunks_expect(rig);
    for (uint64_t c = 0; c < CHUNKS; c++)
        assert_false(rig_is_corrupt(rig, c + 1));
}

/* Damages the first three databases of the log beyond opening. */
static void databases_damage(const struct rig *rig)
{
    rig_run("for f in $(ls -d %s/data-*/%s | head -n 3); do echo scribble > $f; done", rig->path,
            strcmp(rig_medium, "segment") == 0 ? "segment" : "MANIFEST-*");
}

/* What went with a database is written down before it is put out of the way: else a start that is
 * cut off in between would leave replicas that pass for good. */
static void a_start_that_fails_forgets_no_loss(void **state)
{
    struct rig *rig = *state;
    rlim_t before = files_limit_now();
    size_t refused = 0, lost = 0;
    chunks_write(rig);
    store_close(rig->store);
    rig->store = NULL;
    databases_damage(rig);
    for (rlim_t limit = 3; rig->store == NULL && limit < LIMIT_MAX; limit++) {
        struct store *store;
        files_limit(limit);
        enum gfs_err err = store_open(rig->path, &rig->opts, &store);
        files_limit(before);
        rig->store = err == GFS_OK ? store : NULL;
        refused += err != GFS_OK;
        assert_int_equal(is_set_aside(rig), err == GFS_OK);
    }
    assert_true(refused > 0);
    assert_non_null(rig->store);
    for (uint64_t c = 0; c < CHUNKS; c++)
        lost += rig_is_corrupt(rig, c + 1);
    assert_in_range(lost, 3, CHUNKS - 1);
}

/* As a daemon whose connections took all descriptors meets it. */
static void a_read_without_descriptors_marks_nothing(void **state)
{
    static uint8_t buf[CHUNK_BYTES];
    struct rig *rig = *state;
    rlim_t before = files_limit_now();
    size_t refused = 0;
    chunks_write(rig);
    rig_reopen(rig);
    rig_reopen(rig);
    files_limit(3);
    for (int round = 0; round < 2; round++) {
        for (uint64_t c = 0; c < CHUNKS; c++) {
            enum gfs_err err = rig_read(rig, c + 1, 0, CHUNK_BYTES, buf);
            if (err == GFS_OK)
                assert_memory_equal(buf, data[c], CHUNK_BYTES);
            else
                assert_true(is_shortage(err));
            refused += err != GFS_OK;
        }
    }
    files_limit(before);
    assert_true(refused > 0 || strcmp(rig_medium, "segment") == 0); /* which has its file open */
    struct store_stat stat;
    store_stat(rig->store, &stat);
    assert_false(stat.failed);
    for (int round = 0; round < 2; round++) {
        chunks_expect(rig);
        for (uint64_t c = 0; c < CHUNKS; c++)
            assert_false(rig_is_corrupt(rig, c + 1));
        rig_reopen(rig);
    }
}

/* Chunks of handles from on, in a table of the index of their own, with an append each. */
static void index_fill(struct store_index *index, uint64_t from)
{
    struct kv_batch *batch = kv_batch_new();
    for (uint64_t handle = from; handle < from + CHUNKS; handle++) {
        const struct store_entry entry = {.handle = handle, .family = handle, .version = 1};
        const struct store_index_append append = {.handle = handle,
                                                  .producer = 1,
                                                  .sequence = 1,
                                                  .length_bytes = 1};
        store_index_put_chunk(batch, &entry);
        store_index_put_append(batch, &append);
    }
    assert_int_equal(store_index_write(index, batch), GFS_OK);
    assert_int_equal(store_index_advance(index, from), GFS_OK);
    kv_batch_free(batch);
}

static enum gfs_err append_count(void *arg, const struct store_index_append *append)
{
    *(size_t *)arg += append->sequence;
    return GFS_OK;
}

/* An iterator steps over a table that cannot be opened: those chunks would be missed, and the
 * master told that they are gone; an append would not be known, and be made twice. */
static void what_an_unopened_table_holds_is_not_taken_for_missing(void **state)
{
    struct rig *rig = *state;
    char path[sizeof(rig->path) + 8];
    struct store_index *index;
    struct store_table table;
    rlim_t before = files_limit_now();
    size_t appends = 0;
    snprintf(path, sizeof(path), "%s/other", rig->path);
    assert_int_equal(store_index_open(path, true, &index), GFS_OK);
    index_fill(index, 1);
    index_fill(index, 1000);
    store_index_close(index);
    assert_int_equal(store_index_open(path, false, &index), GFS_OK);
    store_table_init(&table);
    files_limit(3);
    enum gfs_err load_err = store_index_load(index, &table);
    enum gfs_err each_err = store_index_each_append(index, 1, append_count, &appends);
    files_limit(before);
    assert_true(load_err == GFS_ERR_NO_FILES || table.count == 2 * CHUNKS);
    assert_true(each_err == GFS_ERR_NO_FILES || appends == 1);
    assert_true(load_err != GFS_OK || each_err != GFS_OK);
    store_table_release(&table);
    store_table_init(&table);
    assert_int_equal(store_index_load(index, &table), GFS_OK);
    assert_int_equal(table.count, 2 * CHUNKS);
    store_table_release(&table);
    store_index_close(index);
}

int main(void)
{
#define STORE_TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)
    const struct CMUnitTest tests[] = {
        STORE_TEST(a_start_without_descriptors_changes_nothing),
        STORE_TEST(a_start_that_fails_forgets_no_loss),
        STORE_TEST(a_read_without_descriptors_marks_nothing),
        STORE_TEST(what_an_unopened_table_holds_is_not_taken_for_missing),
    };
    return rig_run_tests(tests);
}
