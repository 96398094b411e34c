/* Which marks and handles prove that the metadata is outdated, and which do not. */
#include "namespace_fixture.h"

#include "master/cluster/lineage/lineage.h"

#define NOW_MS 1800000000000LL

static struct fixture fx;
static struct lineage *lineage;
static struct journal_backend backend;
static uint64_t random_state;
static int64_t now_ms;

static void commit(void)
{
    const struct changes *list[1] = {&fx.changes};
    assert_int_equal(backend.commit(backend.arg, list, 1), GFS_OK);
    changes_clear(&fx.changes);
}

/* As a master's start: without a run, as one of a release that records none. */
static void load(void)
{
    char detail[IMAGE_DETAIL_BYTES];
    lineage_free(lineage);
    fixture_drop_state(&fx);
    fixture_new_state(&fx);
    assert_int_equal(image_load(fx.kv, fx.ns, fx.window, 0, detail, NULL), GFS_OK);
    assert_int_equal(ns_start(fx.ns, &fx.changes), GFS_OK);
    fixture_save(&fx);
    assert_int_equal(lineage_load(fx.kv, fx.ns, &lineage), GFS_OK);
    backend = journal_backend_kv(fx.kv);
}

static void begin_run(uint32_t epoch)
{
    random_state = random_state * 6364136223846793005ULL + 1442695040888963407ULL;
    const struct lineage_start start = {
        .id = random_state,
        .random = random_state >> 16,
        .now_ms = now_ms,
        .epoch = epoch,
    };
    assert_int_equal(lineage_begin(lineage, &start, &fx.changes), GFS_OK);
    commit();
}

static void start(uint32_t epoch)
{
    load();
    backend = lineage_backend(lineage, &backend);
    begin_run(epoch);
}

static uint64_t issue_handle(void)
{
    uint64_t handle = 0;
    assert_int_equal(ns_take_handle(fx.ns, &fx.changes, &handle), GFS_OK);
    assert_int_equal(lineage_reserve_handle(handle, &fx.changes), GFS_OK);
    commit();
    return handle;
}

static int setup(void **state)
{
    fixture_open(&fx);
    lineage = NULL;
    now_ms = NOW_MS;
    start(1);
    return 0;
}

static int teardown(void **state)
{
    lineage_free(lineage);
    fixture_close(&fx);
    return 0;
}

static void a_later_position_or_another_run_is_proof(void **state)
{
    struct lineage_mark mark;
    issue_handle();
    lineage_mark(lineage, &mark);
    start(2);
    assert_int_equal(lineage_judge(lineage, NULL), LINEAGE_KNOWN);
    assert_int_equal(lineage_judge(lineage, &mark.msg), LINEAGE_KNOWN);
    mark.points[0].position++;
    assert_int_equal(lineage_judge(lineage, &mark.msg), LINEAGE_BEHIND);
    issue_handle();
    assert_int_equal(lineage_judge(lineage, &mark.msg), LINEAGE_FORKED);

    lineage_mark(lineage, &mark);
    assert_int_equal(mark.msg.n_points, 2);
    mark.points[0].run ^= 2; /* a copy with the same epoch and position */
    assert_int_equal(lineage_judge(lineage, &mark.msg), LINEAGE_FORKED);
}

static void a_position_that_this_process_never_sent_is_proof(void **state)
{
    struct lineage_mark mark;
    issue_handle();
    lineage_mark(lineage, &mark);
    issue_handle();
    issue_handle();
    assert_int_equal(lineage_judge(lineage, &mark.msg), LINEAGE_KNOWN);
    mark.points[0].position++;
    assert_int_equal(lineage_judge(lineage, &mark.msg), LINEAGE_FORKED);
}

static void handles_between_runs_were_never_issued(void **state)
{
    uint64_t first = issue_handle();
    start(2);
    uint64_t second = issue_handle();
    assert_false(lineage_skipped(lineage, first));
    assert_true(lineage_skipped(lineage, first + 1));
    assert_true(lineage_skipped(lineage, second - 1));
    assert_false(lineage_skipped(lineage, second));
}

static void a_run_of_an_older_release_raises_no_alarm(void **state)
{
    struct lineage_mark mark;
    issue_handle();
    lineage_mark(lineage, &mark);
    load();
    uint64_t unrecorded = issue_handle();
    start(3);
    assert_false(lineage_skipped(lineage, unrecorded));
    assert_int_equal(lineage_judge(lineage, &mark.msg), LINEAGE_KNOWN);
}

static void a_restore_gives_up_what_came_before(void **state)
{
    const struct ns_origin origin = {.kind = NS_ORIGIN_BACKUP, .epoch = 1000};
    struct lineage_mark mark;
    uint64_t lost = issue_handle() + 1;
    start(2);
    lineage_mark(lineage, &mark)->points[0]->position += 5;
    assert_int_equal(ns_begin_again(fx.ns, &origin, &fx.changes), GFS_OK);
    commit();
    start(1001);
    assert_true(lineage_is_first_run(lineage));
    assert_int_equal(lineage_judge(lineage, &mark.msg), LINEAGE_ABANDONED);
    assert_false(lineage_skipped(lineage, lost));
    assert_false(lineage_skipped(lineage, ns_handle_next(fx.ns) - 1));
    start(1002);
    assert_false(lineage_is_first_run(lineage));
}

/* The first inode number of a run that begins at this time and is then lost. */
static uint64_t lost_run(int64_t at_ms)
{
    const struct lineage_start lost = {.now_ms = at_ms, .epoch = 2000};
    char detail[IMAGE_DETAIL_BYTES];
    lineage_free(lineage);
    fixture_drop_state(&fx);
    fixture_new_state(&fx);
    assert_int_equal(image_load(fx.kv, fx.ns, fx.window, 0, detail, NULL), GFS_OK);
    assert_int_equal(ns_start(fx.ns, &fx.changes), GFS_OK);
    assert_int_equal(lineage_load(fx.kv, fx.ns, &lineage), GFS_OK);
    assert_int_equal(lineage_begin(lineage, &lost, &fx.changes), GFS_OK);
    changes_clear(&fx.changes);
    return ns_inode_next(fx.ns);
}

static void copies_of_the_metadata_issue_different_inode_numbers(void **state)
{
    const struct ns_origin origin = {.kind = NS_ORIGIN_BACKUP, .epoch = 1000};
    const int64_t hour_ms = 3600000;
    assert_int_equal(lost_run(NOW_MS + 1000) - lost_run(NOW_MS), 64000);
    assert_int_equal(lost_run(1000) - lost_run(0), 64000); /* a clock that was never set */
    start(2);
    uint64_t used = ns_inode_next(fx.ns);
    assert_true(lost_run(NOW_MS - hour_ms) >= used + NS_ID_RANGE);
    assert_int_equal(lost_run(NOW_MS + 2000) - lost_run(NOW_MS + 1000), 64000);
    start(3);
    assert_int_equal(ns_begin_again(fx.ns, &origin, &fx.changes), GFS_OK);
    commit();
    assert_int_equal(lost_run(NOW_MS + 2 * hour_ms) - lost_run(NOW_MS + hour_ms), 64 * hour_ms);
}

static void old_runs_are_forgotten_without_an_alarm(void **state)
{
    struct lineage_mark mark;
    const uint8_t first_key[] = {RECORD_KIND_HEAT, 0, 0, 0, 1};
    issue_handle();
    lineage_mark(lineage, &mark);
    for (uint32_t epoch = 2; epoch <= LINEAGE_RUNS_MAX + 1; epoch++) {
        const struct lineage_start next = {.id = 2ULL * epoch, .epoch = epoch};
        assert_int_equal(lineage_begin(lineage, &next, &fx.changes), GFS_OK);
    }
    commit();
    start(LINEAGE_RUNS_MAX + 2);
    assert_int_equal(lineage_judge(lineage, &mark.msg), LINEAGE_KNOWN);
    struct kv_iter *iter = kv_iter_new(fx.kv);
    size_t key_bytes = 0;
    kv_iter_seek(iter, first_key, sizeof(first_key));
    assert_int_equal(be32_get((const uint8_t *)kv_iter_key(iter, &key_bytes) + 1), 3);
    kv_iter_free(iter);
}

/* A search for missing replicas must not visit the handles between two runs. */
static void the_tally_knows_the_leaps_between_runs(void **state)
{
    static struct tally tally;
    const uint64_t far = 1ULL << 58;
    tally_init(&tally);
    tally_cover(&tally, 7);
    tally_cover(&tally, far);
    assert_int_equal(tally_after_leap(&tally, 7), 7);
    assert_int_equal(tally_after_leap(&tally, 8), far);
    assert_in_range(tally_width(&tally, (struct tally_span){1, far + 3}), 10, 12);
    tally_cover(&tally, 9); /* out of turn */
    assert_int_equal(tally_after_leap(&tally, 9), 9);
    assert_int_equal(tally_after_leap(&tally, 10), far);
    tally_release(&tally);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(a_later_position_or_another_run_is_proof),
        T(a_position_that_this_process_never_sent_is_proof),
        T(handles_between_runs_were_never_issued),
        T(a_run_of_an_older_release_raises_no_alarm),
        T(a_restore_gives_up_what_came_before),
        T(copies_of_the_metadata_issue_different_inode_numbers),
        T(old_runs_are_forgotten_without_an_alarm),
        cmocka_unit_test(the_tally_knows_the_leaps_between_runs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
