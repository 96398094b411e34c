/* store: data databases are opened when they are needed, and only so many stay open. */
#include "store_rig.h"

#include <sys/resource.h>

#define CHUNKS      24u /* two in a database */
#define CHUNK_BYTES 40000u
#define OPEN_MAX    3u
#define READERS     4u
#define FIRST_DB    "data-0000000000000001"

static uint8_t data[CHUNKS + 1][CHUNK_BYTES];

static int setup(void **state)
{
    rig_setup(state);
    struct rig *rig = *state;
    rig->opts.data_db_max_bytes = 2 * CHUNK_BYTES;
    rig->opts.data_dbs_open = OPEN_MAX;
    rig_reopen(rig);
    for (uint64_t handle = 1; handle <= CHUNKS; handle++) {
        rig_fill(data[handle], CHUNK_BYTES, handle);
        assert_int_equal(rig_write(rig, handle, 0, data[handle], CHUNK_BYTES), GFS_OK);
    }
    assert_int_equal(rig_databases(rig, NULL), CHUNKS / 2);
    rig_reopen(rig);
    return 0;
}

static struct store_stat stat_of(struct rig *rig)
{
    struct store_stat stat;
    store_stat(rig->store, &stat);
    return stat;
}

static void expect_from(struct rig *rig, uint64_t first)
{
    for (uint64_t handle = first; handle <= CHUNKS; handle++)
        rig_expect(rig, handle, 0, CHUNK_BYTES, data[handle]);
}

static void *read_all(void *rig)
{
    expect_from(rig, 1);
    return NULL;
}

static void readers_open_them_and_what_is_pinned_stays(void **state)
{
    struct rig *rig = *state;
    struct store_read *held;
    pthread_t readers[READERS];
    assert_int_equal(store_read(rig->store, 1, 0, 0, CHUNK_BYTES, &held), GFS_OK);
    for (size_t i = 0; i < READERS; i++)
        assert_int_equal(pthread_create(&readers[i], NULL, read_all, rig), 0);
    for (size_t i = 0; i < READERS; i++)
        pthread_join(readers[i], NULL);
    RIG_UNTIL(stat_of(rig).open_databases == OPEN_MAX);
    assert_memory_equal(store_read_info(held)->pieces[0].data, data[1], CHUNK_BYTES);
    store_read_release(held);
    assert_int_equal(rig_write(rig, 100, 0, data[1], CHUNK_BYTES), GFS_OK);
}

static void one_that_lacks_a_descriptor_opens_later(void **state)
{
    static uint8_t buf[CHUNK_BYTES];
    struct rig *rig = *state;
    struct rlimit before;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    enum gfs_err err = GFS_ERR_NO_FILES;
    struct rlimit limit = {3, before.rlim_max};
    for (; err == GFS_ERR_NO_FILES; limit.rlim_cur++) {
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
        err = rig_read(rig, 1, 0, CHUNK_BYTES, buf);
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    }
    assert_int_equal(err, GFS_OK);
    assert_true(limit.rlim_cur > 4);
    expect_from(rig, 1);
}

static void one_whose_disk_is_away_opens_later(void **state)
{
    static uint8_t buf[CHUNK_BYTES];
    struct rig *rig = *state;
    rig_run("cd %s && d=%s && mv $d away && ln -s $d $d", rig->path, FIRST_DB);
    assert_int_equal(rig_read(rig, 1, 0, CHUNK_BYTES, buf), GFS_ERR_IO);
    rig_run("cd %s && d=%s && rm $d && mv away $d", rig->path, FIRST_DB);
    expect_from(rig, 1);
}

/* The start does not see it. */
static void damage_first(struct rig *rig)
{
    store_close(rig->store);
    rig_run("for f in %s/" FIRST_DB "/%s; do echo scribble > $f; done", rig->path,
            strcmp(rig_medium, "segment") == 0 ? "segment" : "MANIFEST-*");
    rig_open(rig);
    assert_int_equal(store_damage(rig->store).databases, 0);
}

static void expect_first_given_up(struct rig *rig)
{
    RIG_UNTIL(stat_of(rig).late_databases == 1);
    rig_run("test -d %s/%s.bad", rig->path, FIRST_DB);
    rig_reopen(rig);
    assert_true(rig_is_corrupt(rig, 1) && rig_is_corrupt(rig, 2));
    expect_from(rig, 3);
}

static void damage_that_a_reader_finds_marks_all_its_chunks(void **state)
{
    static uint8_t buf[CHUNK_BYTES];
    struct rig *rig = *state;
    damage_first(rig);
    assert_int_equal(rig_read(rig, 1, 0, CHUNK_BYTES, buf), GFS_ERR_CORRUPT);
    expect_first_given_up(rig);
}

static void damage_is_found_without_a_reader(void **state)
{
    struct rig *rig = *state;
    damage_first(rig);
    expect_from(rig, 3);
    expect_first_given_up(rig);
}

static void a_closed_one_is_compacted(void **state)
{
    struct rig *rig = *state;
    char path[128];
    snprintf(path, sizeof(path), "%s/" FIRST_DB, rig->path);
    assert_int_equal(rig_delete(rig, 1), GFS_OK);
    RIG_UNTIL(access(path, F_OK) != 0);
    expect_from(rig, 2);
}

static void the_index_is_made_of_more_than_may_be_open(void **state)
{
    struct rig *rig = *state;
    store_close(rig->store);
    rig_run("rm -r %s/index", rig->path, NULL);
    rig_open(rig);
    assert_int_equal(stat_of(rig).open_databases, OPEN_MAX);
    expect_from(rig, 1);
}

/* LevelDB cannot open a database whose lock file is a directory. */
static void a_read_opens_no_leveldb(void **state)
{
    struct rig *rig = *state;
    /* The keeper may not have flushed its log in time. The first read then does. */
    rig_expect(rig, 1, 0, CHUNK_BYTES, data[1]);
    rig_reopen(rig);
    if (strcmp(rig_medium, "leveldb") == 0) {
        rig_run("cd %s/%s && rm LOCK && mkdir LOCK", rig->path, FIRST_DB);
    }
    expect_from(rig, 1);
    rig_run("rm -rf %s/%s/LOCK", rig->path, FIRST_DB);
}

static void no_flag_keeps_more_than_eight_leveldbs_open(void **state)
{
    struct rig *rig = *state;
    store_close(rig->store);
    rig_run("rm -r %s/index", rig->path, NULL); /* the rebuild opens them all */
    rig->opts.data_dbs_open = 1000;
    rig_open(rig);
    expect_from(rig, 1);
    assert_int_equal(stat_of(rig).open_databases,
                     strcmp(rig_medium, "leveldb") == 0 ? 8 : CHUNKS / 2);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)
    const struct CMUnitTest tests[] = {
        TEST(readers_open_them_and_what_is_pinned_stays),
        TEST(one_that_lacks_a_descriptor_opens_later),
        TEST(one_whose_disk_is_away_opens_later),
        TEST(damage_that_a_reader_finds_marks_all_its_chunks),
        TEST(damage_is_found_without_a_reader),
        TEST(a_closed_one_is_compacted),
        TEST(a_read_opens_no_leveldb),
        TEST(no_flag_keeps_more_than_eight_leveldbs_open),
        TEST(the_index_is_made_of_more_than_may_be_open),
    };
    return rig_run_tests(tests);
}
