/* store: a data database that is away is no damage, until an operator says that it is lost. */
#include "common/kv/kv.h"
#include "store_rig.h"

#define CHUNKS      24u /* two in a database: a start does not open the first ones */
#define CHUNK_BYTES 40000u
#define FIRST_DB    "data-0000000000000001"

static uint8_t data[CHUNKS + 1][CHUNK_BYTES];

static void stop(struct rig *rig)
{
    store_close(rig->store);
    rig->store = NULL;
}

static int setup(void **state)
{
    rig_setup(state);
    struct rig *rig = *state;
    rig->opts.data_db_max_bytes = 2 * CHUNK_BYTES;
    rig_reopen(rig);
    for (uint64_t handle = 1; handle <= CHUNKS; handle++) {
        rig_fill(data[handle], CHUNK_BYTES, handle);
        assert_int_equal(rig_write(rig, handle, 0, data[handle], CHUNK_BYTES), GFS_OK);
    }
    return 0;
}

static void expect_from(struct rig *rig, uint64_t first)
{
    for (uint64_t handle = first; handle <= CHUNKS; handle++)
        rig_expect(rig, handle, 0, CHUNK_BYTES, data[handle]);
}

/* Twice: the first refusal must not make the store forget. */
static void expect_refused(struct rig *rig, const char *name)
{
    for (int i = 0; i < 2; i++) {
        struct store_missing missing = {0};
        struct store_options opts = rig->opts;
        opts.ret_missing = &missing;
        assert_int_equal(store_open(rig->path, &opts, &rig->store), GFS_ERR_NOT_FOUND);
        assert_int_equal(missing.databases, 1);
        assert_string_equal(missing.name, name);
    }
}

static void away_and_back(struct rig *rig, const char *name)
{
    rig_run("cd %s && mv %s away", rig->path, name);
    expect_refused(rig, name);
    rig_run("cd %s && mv -T away %s", rig->path, name);
    rig_open(rig);
    expect_from(rig, 1);
}

static void one_that_comes_back_has_lost_nothing(void **state)
{
    struct rig *rig = *state;
    stop(rig);
    away_and_back(rig, FIRST_DB);
}

static void nor_has_the_last_one_that_holds_only_a_version(void **state)
{
    struct rig *rig = *state;
    char last[300];
    assert_int_equal(rig_set_version(rig, 1, 1, 2), GFS_OK);
    assert_int_equal(rig_databases(rig, last), CHUNKS / 2 + 1);
    stop(rig);
    away_and_back(rig, last);
}

/* As a mount point without its disk, or a segment's directory without the file. */
static void an_empty_directory_is_a_missing_database(void **state)
{
    struct rig *rig = *state;
    char last[300];
    rig_databases(rig, last);
    const char *const names[] = {FIRST_DB, last};
    for (size_t i = 0; i < 2; i++) {
        stop(rig);
        rig_run("cd %s && mkdir away && mv %s/* away", rig->path, names[i]);
        expect_refused(rig, names[i]);
        rig_run("cd %s && mv away/* %s/ && rmdir away", rig->path, names[i]);
        rig_open(rig);
        expect_from(rig, 1);
    }
}

static void one_that_leaves_a_running_store_is_an_io_error(void **state)
{
    static uint8_t buf[CHUNK_BYTES];
    struct rig *rig = *state;
    rig->opts.data_dbs_open = 1;
    rig_reopen(rig);
    rig_run("cd %s && mv %s away", rig->path, FIRST_DB);
    expect_from(rig, 3); /* closes it, should it have been open */
    assert_int_equal(rig_read(rig, 1, 0, CHUNK_BYTES, buf), GFS_ERR_IO);
    rig_run("cd %s && mv -T away %s", rig->path, FIRST_DB);
    expect_from(rig, 1);
}

static void a_loss_is_accepted_for_one_start(void **state)
{
    struct rig *rig = *state;
    char last[300];
    stop(rig);
    rig_run("cd %s && rm -r %s && touch " STORE_ACCEPT_LOSS_NAME, rig->path, FIRST_DB);
    rig_open(rig);
    assert_int_equal(store_damage(rig->store).chunks, 2);
    rig_reopen(rig);
    assert_true(rig_is_corrupt(rig, 1) && rig_is_corrupt(rig, 2));
    expect_from(rig, 3);
    stop(rig);
    rig_databases(rig, last);
    rig_run("cd %s && mv %s away", rig->path, last);
    expect_refused(rig, last);
}

static void one_that_was_set_aside_may_be_deleted(void **state)
{
    struct rig *rig = *state;
    stop(rig);
    rig_run("for f in %s/" FIRST_DB "/%s; do echo scribble > $f; done", rig->path,
            strcmp(rig_medium, "segment") == 0 ? "segment" : "MANIFEST-*");
    rig_open(rig);
    char bad[128];
    snprintf(bad, sizeof(bad), "%s/" FIRST_DB ".bad", rig->path);
    static uint8_t buf[CHUNK_BYTES];
    assert_int_equal(rig_read(rig, 1, 0, CHUNK_BYTES, buf), GFS_ERR_CORRUPT);
    RIG_UNTIL(access(bad, F_OK) == 0);
    stop(rig);
    rig_run("rm -r %s", bad, NULL);
    rig_open(rig);
    assert_true(rig_is_corrupt(rig, 1) && rig_is_corrupt(rig, 2));
    expect_from(rig, 3);
}

static void one_is_missed_without_an_index_too(void **state)
{
    struct rig *rig = *state;
    char last[300];
    rig_databases(rig, last);
    stop(rig);
    rig_run("rm -r %s/index", rig->path, NULL);
    away_and_back(rig, last);
    stop(rig);
    rig_run("touch %s/rebuild", rig->path, NULL);
    away_and_back(rig, FIRST_DB);
}

/* Its first bytes must not be read as zeros. */
static void a_loss_that_is_accepted_without_an_index_leaves_no_hole(void **state)
{
    struct rig *rig = *state;
    assert_int_equal(rig_write(rig, 1, CHUNK_BYTES, "more", 4), GFS_OK);
    assert_int_equal(rig_write(rig, 3, CHUNK_BYTES, "more", 4), GFS_OK);
    stop(rig);
    rig_run("cd %s && rm -r index %s && touch " STORE_ACCEPT_LOSS_NAME, rig->path, FIRST_DB);
    for (int i = 0; i < 2; i++) {
        rig_open(rig);
        assert_true(rig_is_corrupt(rig, 1));
        expect_from(rig, 3);
        stop(rig);
        rig_run("rm -r %s/index", rig->path, NULL);
    }
}

/* As an older version leaves them: none for what it made, one for what it compacted. */
static void a_start_puts_the_listings_right(void **state)
{
    struct rig *rig = *state;
    stop(rig);
    rig_run("cd %s && rm -f has-* && touch has-0000000000000002", rig->path, NULL);
    rig_open(rig);
    stop(rig);
    rig_run("rm -r %s/index", rig->path, NULL);
    away_and_back(rig, FIRST_DB);
}

/* As a kill leaves it: a LevelDB without its first record. */
static void one_whose_making_was_cut_off_is_made_again(void **state)
{
    struct rig *rig = *state;
    char last[300];
    char path[400];
    struct kv *kv;
    stop(rig);
    rig_run("cp -a %s %s.before", rig->path, rig->path);
    rig_open(rig);
    assert_int_equal(rig_set_version(rig, 1, 1, 2), GFS_OK);
    assert_int_equal(rig_databases(rig, last), CHUNKS / 2 + 1);
    stop(rig);
    rig_run("rm -r %s", rig->path, NULL);
    rig_run("mv %s.before %s", rig->path, rig->path);
    snprintf(path, sizeof(path), "%s/%s", rig->path, last);
    assert_int_equal(kv_open(path, &(struct kv_options){.create = true}, &kv, NULL), GFS_OK);
    kv_close(kv);
    rig->opts.data_log = "segment";
    rig_open(rig);
    assert_int_equal(rig_set_version(rig, 1, 1, 2), GFS_OK);
    stop(rig);
    rig_run("rm -r %s/index", rig->path, NULL);
    rig_open(rig);
    expect_from(rig, 1);
}

/* It opens and shows no record, like one whose making was cut off. */
static void a_last_one_whose_only_table_is_damaged_is_not_missing(void **state)
{
    struct rig *rig = *state;
    char last[300];
    stop(rig);
    rig->opts.data_log = "leveldb";
    rig_open(rig);
    assert_int_equal(rig_set_version(rig, 1, 1, 2), GFS_OK);
    rig_databases(rig, last);
    stop(rig);
    rig_open(rig); /* its log becomes a table */
    stop(rig);
    rig_run("for t in %s/%s/*.ldb; do n=$(wc -c <$t) && head -c $n /dev/zero >$t || exit 1; done",
            rig->path, last);
    rig_run("rm -r %s/index", rig->path, NULL);
    rig_open(rig);
    assert_int_equal(rig_write(rig, CHUNKS + 1, 0, (const uint8_t *)"x", 1), GFS_OK);
}

/* As a kill leaves it between the two steps of a removal. */
static void one_that_was_being_removed_is_not_missing(void **state)
{
    struct rig *rig = *state;
    stop(rig);
    rig_run("cd %s && mkdir data-00000000ffffffff.gone && touch has-00000000ffffffff", rig->path,
            NULL);
    rig_run("rm -r %s/index", rig->path, NULL);
    rig_open(rig);
    expect_from(rig, 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)
    const struct CMUnitTest tests[] = {
        TEST(one_that_comes_back_has_lost_nothing),
        TEST(nor_has_the_last_one_that_holds_only_a_version),
        TEST(an_empty_directory_is_a_missing_database),
        TEST(one_that_leaves_a_running_store_is_an_io_error),
        TEST(a_loss_is_accepted_for_one_start),
        TEST(one_that_was_set_aside_may_be_deleted),
        TEST(one_is_missed_without_an_index_too),
        TEST(a_loss_that_is_accepted_without_an_index_leaves_no_hole),
        TEST(a_start_puts_the_listings_right),
        TEST(one_whose_making_was_cut_off_is_made_again),
        TEST(a_last_one_whose_only_table_is_damaged_is_not_missing),
        TEST(one_that_was_being_removed_is_not_missing),
    };
    return rig_run_tests(tests);
}
