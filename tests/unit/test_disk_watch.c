/* disk_watch: what hangs, what is only slow, and what recovers. */
#include "chunkserver/server/disk_watch.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define HANG_MS 1000u

static struct disk_watch watch;
static struct disk_lane lanes[DISK_WATCH_LANES];

static int setup(void **state)
{
    for (unsigned i = 0; i < DISK_WATCH_LANES; i++)
        lanes[i] = (struct disk_lane){0};
    disk_watch_init(&watch, HANG_MS, 5000);
    return 0;
}

static void an_idle_disk_does_not_hang(void **state)
{
    assert_false(disk_watch_hangs(&watch, lanes, 5000));
    assert_false(disk_watch_hangs(&watch, lanes, 100000));
    lanes[1] = (struct disk_lane){.begun = 7, .ended = 7};
    assert_false(disk_watch_hangs(&watch, lanes, 200000));
    lanes[1].begun = 8; /* counts from when it was seen idle last */
    assert_false(disk_watch_hangs(&watch, lanes, 200000 + HANG_MS - 1));
    assert_true(disk_watch_hangs(&watch, lanes, 200000 + HANG_MS));
}

static void each_lane_can_hang_while_the_other_moves(void **state)
{
    for (unsigned stuck = 0; stuck < DISK_WATCH_LANES; stuck++) {
        setup(NULL);
        lanes[stuck].begun = 1;
        for (unsigned i = 1; i < 10; i++) {
            lanes[!stuck] = (struct disk_lane){.begun = i + 1, .ended = i};
            assert_false(disk_watch_hangs(&watch, lanes, 5000 + i * 100));
        }
        lanes[!stuck].ended++;
        assert_true(disk_watch_hangs(&watch, lanes, 6000));
    }
}

static void one_slow_request_beside_others_is_no_hang(void **state)
{
    for (unsigned i = 1; i < 100; i++) {
        lanes[0] = (struct disk_lane){.begun = i + 1, .ended = i}; /* one never ends */
        assert_false(disk_watch_hangs(&watch, lanes, 5000 + i * (HANG_MS - 1)));
    }
}

static void it_is_well_when_it_moves(void **state)
{
    lanes[0].begun = 3;
    assert_false(disk_watch_hangs(&watch, lanes, 5000));
    assert_true(disk_watch_hangs(&watch, lanes, 7000));
    lanes[0].ended = 1;
    assert_false(disk_watch_hangs(&watch, lanes, 7100));
    assert_true(disk_watch_hangs(&watch, lanes, 8100));
    lanes[0].ended = 3;
    assert_false(disk_watch_hangs(&watch, lanes, 8200));
    assert_false(disk_watch_hangs(&watch, lanes, 80000));
}

static bool hangs_at_tick(uint64_t now_ms)
{
    disk_watch_tick(&watch, now_ms);
    return disk_watch_hangs(&watch, lanes, now_ms);
}

static void a_pause_of_the_process_neither_begins_nor_ends_a_hang(void **state)
{
    assert_false(hangs_at_tick(5100));
    lanes[1].begun = 1;
    assert_false(hangs_at_tick(5600));
    assert_false(hangs_at_tick(65600));
    assert_false(hangs_at_tick(66099));
    assert_true(hangs_at_tick(66100));
    assert_true(hangs_at_tick(126100));
    lanes[1].ended = 1;
    assert_false(hangs_at_tick(186100));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(an_idle_disk_does_not_hang, setup),
        cmocka_unit_test_setup(each_lane_can_hang_while_the_other_moves, setup),
        cmocka_unit_test_setup(one_slow_request_beside_others_is_no_hang, setup),
        cmocka_unit_test_setup(it_is_well_when_it_moves, setup),
        cmocka_unit_test_setup(a_pause_of_the_process_neither_begins_nor_ends_a_hang, setup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
