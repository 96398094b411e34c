/* Reports take their share of the loop, whatever the cluster's size and the machine's speed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/base.h"
#include "master/chunks/replicas/report_pace.h"

#define SERVERS_MAX 10000U
#define CHUNKS      300000U
#define ROUNDS      100U

/* Servers that keep their turns, and a loop that applies one part at a time. */
static uint64_t share_per_mille(enum report_class cls, uint32_t servers, uint64_t part_us)
{
    static uint64_t due_us[SERVERS_MAX];
    struct report_pace pace = {0};
    uint64_t now_us = 0;
    for (uint32_t round = 0; round <= ROUNDS; round++) {
        for (uint32_t i = 0; i < servers; i++) {
            if (round > 0) {
                now_us = max_u64(now_us, due_us[i]) + part_us;
                report_pace_measure(&pace, REPORT_PART_CHUNKS, part_us, now_us);
            }
            due_us[i] = now_us + 1000ULL * report_pace_book(&pace, cls, CHUNKS, servers, now_us);
        }
    }
    return 1000 * part_us * servers * ROUNDS / now_us;
}

static void the_share_depends_on_the_class_alone(void **state)
{
    for (uint32_t servers = 100; servers <= SERVERS_MAX; servers *= 10) {
        for (uint64_t part_us = 500; part_us <= 4000; part_us *= 2) {
            assert_in_range(share_per_mille(REPORT_CLASS_FIRST, servers, part_us), 580, 680);
            assert_in_range(share_per_mille(REPORT_CLASS_REPEATED, servers, part_us), 220, 260);
            assert_in_range(share_per_mille(REPORT_CLASS_ROLLING, servers, part_us), 9, 10);
        }
    }
}

static void unused_turns_delay_their_class_little_and_no_other(void **state)
{
    struct report_pace pace = {0};
    for (uint32_t i = 0; i < 100000; i++) {
        assert_true(report_pace_book(&pace, REPORT_CLASS_REPEATED, CHUNKS, 3, 0) < 200);
    }
    assert_int_equal(report_pace_book(&pace, REPORT_CLASS_FIRST, CHUNKS, 3, 0), 0);
}

static void a_stalled_master_does_not_slow_reports_down(void **state)
{
    struct report_pace pace = {0};
    report_pace_measure(&pace, REPORT_PART_CHUNKS, 60000000, 60000000);
    for (uint32_t i = 0; i < 2; i++) {
        assert_true(report_pace_book(&pace, REPORT_CLASS_FIRST, CHUNKS, 1000, 0) < 10);
    }
}

static void a_burst_is_cut_short(void **state)
{
    struct report_pace pace = {0};
    uint64_t now_us = 0;
    while (now_us < 20000 && !report_pace_is_behind(&pace, REPORT_PART_CHUNKS, now_us)) {
        report_pace_measure(&pace, REPORT_PART_CHUNKS, 1100, now_us += 1100);
    }
    assert_in_range(now_us, 4000, 10000);
    assert_false(report_pace_is_behind(&pace, 10, now_us));
    assert_false(report_pace_is_behind(&pace, REPORT_PART_CHUNKS, now_us + 2000));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_share_depends_on_the_class_alone),
        cmocka_unit_test(unused_turns_delay_their_class_little_and_no_other),
        cmocka_unit_test(a_stalled_master_does_not_slow_reports_down),
        cmocka_unit_test(a_burst_is_cut_short),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
