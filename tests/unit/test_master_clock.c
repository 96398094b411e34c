/* The client's estimate of the master's clock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "client/lib/session/master_clock.h"
#include "client/lib/write/writer_view.h"

#define WALL_MS  1700000000000LL
#define NS(ms)   ((ms)*1000000LL)
#define BEGIN_US 5000000ULL

static void stamps_follow_the_fastest_reply(void **state)
{
    struct master_clock clock = {0};
    assert_int_equal(master_clock_stamp(&clock, BEGIN_US), 0);
    master_clock_sample(&clock, WALL_MS, BEGIN_US);
    assert_int_equal(master_clock_stamp(&clock, BEGIN_US + 2500), NS(WALL_MS + 2));
    master_clock_sample(&clock, WALL_MS + 10, BEGIN_US + 500000);
    assert_int_equal(master_clock_stamp(&clock, BEGIN_US + 500000), NS(WALL_MS + 500));
    master_clock_sample(&clock, WALL_MS + 700, BEGIN_US + 600000);
    assert_int_equal(master_clock_stamp(&clock, BEGIN_US + 600000), NS(WALL_MS + 700));
    master_clock_sample(&clock, 0, BEGIN_US + 700000); /* an older master leads now */
    assert_int_equal(master_clock_stamp(&clock, BEGIN_US + 700000), 0);
}

static void a_stamp_is_later_than_all_times_seen(void **state)
{
    struct master_clock clock = {0};
    master_clock_sample(&clock, WALL_MS, BEGIN_US);
    master_clock_observe(&clock, NS(WALL_MS + 30) + 7, BEGIN_US);
    master_clock_observe(&clock, NS(WALL_MS + 3600000), BEGIN_US);
    assert_int_equal(master_clock_stamp(&clock, BEGIN_US), NS(WALL_MS + 30) + 8);
    assert_int_equal(master_clock_stamp(&clock, BEGIN_US), NS(WALL_MS + 30) + 9);
}

static void stamps_follow_a_clock_that_is_set_back(void **state)
{
    struct master_clock clock = {0};
    master_clock_sample(&clock, WALL_MS, BEGIN_US);
    assert_int_equal(master_clock_stamp(&clock, BEGIN_US), NS(WALL_MS));
    master_clock_sample(&clock, WALL_MS - 60000, BEGIN_US);
    assert_int_equal(master_clock_stamp(&clock, BEGIN_US), NS(WALL_MS - 60000));
}

static void a_write_keeps_its_time_in_a_file_from_before_the_clock_was_set_back(void **state)
{
    static struct gfs fs = {.lock = PTHREAD_MUTEX_INITIALIZER};
    static struct writer writer = {.fs = &fs,
                                   .lock = PTHREAD_MUTEX_INITIALIZER,
                                   .written_ns = NS(WALL_MS)};
    struct gfs_inode_attr attr = {.mtime_s = WALL_MS / 1000 + 86400,
                                  .ctime_s = WALL_MS / 1000 + 86400};
    struct writer_unsynced unsynced = {.written_ns = writer.written_ns};
    fs_sample_clock(&fs, WALL_MS + 49);
    writer_unsynced_restamp(&writer, &attr, &unsynced);
    writer_unsynced_apply(&unsynced, &attr);
    assert_int_equal(writer.written_ns, NS(WALL_MS));
    assert_int_equal(attr.mtime_s, WALL_MS / 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(stamps_follow_the_fastest_reply),
        cmocka_unit_test(a_stamp_is_later_than_all_times_seen),
        cmocka_unit_test(stamps_follow_a_clock_that_is_set_back),
        cmocka_unit_test(a_write_keeps_its_time_in_a_file_from_before_the_clock_was_set_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
