/* How much of the trash goes when space is short, and no more than that. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "master/cluster/servers/pressure.h"

static void test_what_is_missing_is_asked_for_once(void **state)
{
    struct pressure pressure = {0};
    assert_int_equal(pressure_wants(&pressure, 0, 0, 10, 1), 0);
    assert_int_equal(pressure_wants(&pressure, 1000, 900, 10, 1), 0);
    assert_int_equal(pressure_wants(&pressure, 1000, 930, 10, 1), 30);
    pressure_gave(&pressure, 25, 100, 1);
    assert_int_equal(pressure_wants(&pressure, 1000, 930, 10, 2), 5);
    pressure_gave(&pressure, 8, 100, 2);
    assert_int_equal(pressure_wants(&pressure, 1000, 930, 10, 101), 0);
    /* It did not show in time: asked for again. */
    assert_int_equal(pressure_wants(&pressure, 1000, 930, 10, 102), 30);
    pressure_gave(&pressure, 30, 100, 102);
    assert_int_equal(pressure_wants(&pressure, 1000, 940, 10, 103), 10);
    /* Enough is free: what was given before does not count any more. */
    assert_int_equal(pressure_wants(&pressure, 1000, 900, 10, 104), 0);
    assert_int_equal(pressure_wants(&pressure, 1000, 920, 10, 105), 20);
}

static void test_more_used_than_there_is_and_no_watermark(void **state)
{
    struct pressure pressure = {0};
    assert_int_equal(pressure_wants(&pressure, 1000, 2000, 10, 1), 100);
    assert_int_equal(pressure_wants(&pressure, 1000, 1000, 0, 1), 0);
    assert_int_equal(pressure_wants(&pressure, 1000, 1, 100, 1), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_what_is_missing_is_asked_for_once),
        cmocka_unit_test(test_more_used_than_there_is_and_no_watermark),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
