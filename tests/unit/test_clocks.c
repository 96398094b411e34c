/* What must not depend on the wall clock, and what must count a suspend. */
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "trash_fixture.h"

#include "client/lib/read/read_try.h"
#include "common/loop/loop.h"
#include "master/cluster/backup/backup.h"
#include "master/fs/inodes/inode.h"
#include "master/fs/inodes/record.h"

#define KEEP_S  10
#define KEEP_MS (KEEP_S * 1000LL)
#define YEAR_MS (365 * 86400000LL)

static time_t suspended_s;

int clock_gettime(clockid_t clock, struct timespec *now)
{
    int result = (int)syscall(SYS_clock_gettime, clock, now);
    now->tv_sec += clock == CLOCK_BOOTTIME ? suspended_s : 0;
    return result;
}

static void test_the_clock_of_leases_counts_a_suspend(void **state)
{
    uint64_t before_ms = loop_now_ms();
    suspended_s += 86400;
    assert_true(loop_now_ms() - before_ms >= 86400 * 1000);
}

static void test_a_timed_wait_is_not_longer_after_a_suspend(void **state)
{
    struct read_group group;
    suspended_s += 86400;
    read_group_init(&group);
    pthread_mutex_lock(&group.lock);
    alarm(60);
    read_group_wait(&group, loop_now_ms() + 1);
    alarm(0);
    pthread_mutex_unlock(&group.lock);
    read_group_release(&group);
}

/* ---- the trash ------------------------------------------------------------------------------ */

static void begin(struct fixture *fx)
{
    fixture_open(fx);
    fx->now_ms = 50 * YEAR_MS;
    assert_int_equal(ns_history_keep(fx->ns, true, fx->now_ms, &fx->changes), GFS_OK);
    pass_time(fx, 100 * KEEP_MS);
    make_file(fx, "/f", 1);
}

/* Returns how many entries stay. */
static uint64_t expire(struct fixture *fx)
{
    struct ns_counters counters;
    for (int round = 0; round < 2; round++) {
        ns_trash_expire(fx->ns, KEEP_S, 100, fx->now_ms, &fx->changes);
    }
    ns_counters(fx->ns, &counters);
    return counters.kept_entries;
}

static void expect_whole_retention(struct fixture *fx)
{
    assert_int_equal(expire(fx), 1);
    pass_time(fx, KEEP_MS - 1);
    load_anew(fx);
    assert_int_equal(expire(fx), 1);
    pass_time(fx, 1);
    assert_int_equal(expire(fx), 0);
}

static void test_retention_is_the_same_whatever_the_wall_clock_does(void **state)
{
    static const int64_t offsets_ms[] = {0, YEAR_MS, -YEAR_MS};
    for (size_t i = 0; i < 9; i++) {
        struct fixture fx;
        int64_t since_ms;
        begin(&fx);
        fx.now_ms += offsets_ms[i / 3];
        assert_int_equal(discard(&fx, "/f"), GFS_OK);
        fx.now_ms += offsets_ms[i % 3] - offsets_ms[i / 3];
        expect_whole_retention(&fx);
        assert_true(ns_history_begin(fx.ns, &since_ms));
        assert_true(since_ms <= fx.now_ms - KEEP_MS);
        fixture_close(&fx);
    }
}

static void test_an_entry_of_an_older_release_gets_its_whole_retention(void **state)
{
    struct fixture fx;
    begin(&fx);
    assert_int_equal(discard(&fx, "/f"), GFS_OK);
    struct past *past = past_first(&fx.ns->trash.past);
    past->uptime_ms = 0;
    assert_int_equal(changes_reserve(&fx.changes, RECORD_PAST_MAX_BYTES), GFS_OK);
    record_put_past(past, &fx.changes);
    pass_time(&fx, 5 * KEEP_MS);
    load_anew(&fx);
    expect_whole_retention(&fx);
    fixture_close(&fx);
}

static void test_an_uptime_that_was_not_saved_keeps_no_entry_for_long(void **state)
{
    struct fixture fx;
    begin(&fx);
    assert_int_equal(discard(&fx, "/f"), GFS_OK);
    load_anew(&fx);
    assert_int_equal(ns_uptime_ms(fx.ns), 1);
    expect_whole_retention(&fx);
    fixture_close(&fx);
}

/* ---- backups -------------------------------------------------------------------------------- */

static void test_backups_are_ordered_by_their_time_only_as_a_last_resort(void **state)
{
    static const struct backup_head oldest_first[] = {
        {.epoch = 1, .made_ms = 9},
        {.epoch = 1, .made_ms = 10},
        {.epoch = 2, .operations = 7, .boot_ms = 500, .made_ms = 8},
        {.epoch = 2, .operations = 7, .boot_ms = 501, .made_ms = 7},
        {.epoch = 2, .operations = 8, .made_ms = 6},
        {.epoch = 3, .operations = 1, .boot_ms = 2, .made_ms = 5},
    };
    const size_t count = sizeof(oldest_first) / sizeof(oldest_first[0]);
    for (size_t i = 0; i < count; i++) {
        uint8_t bytes[BACKUP_HEAD_BYTES];
        struct backup_head head;
        backup_put_head(&oldest_first[i], bytes);
        assert_int_equal(backup_get_head(bytes, &head), GFS_OK);
        for (size_t j = 0; j < count; j++) {
            assert_int_equal(backup_is_newer(&head, &oldest_first[j]), i > j);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_clock_of_leases_counts_a_suspend),
        cmocka_unit_test(test_a_timed_wait_is_not_longer_after_a_suspend),
        cmocka_unit_test(test_retention_is_the_same_whatever_the_wall_clock_does),
        cmocka_unit_test(test_an_entry_of_an_older_release_gets_its_whole_retention),
        cmocka_unit_test(test_an_uptime_that_was_not_saved_keeps_no_entry_for_long),
        cmocka_unit_test(test_backups_are_ordered_by_their_time_only_as_a_last_resort),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
