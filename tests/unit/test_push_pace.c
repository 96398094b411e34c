/* push_pace: how long the parts of a push are. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "client/lib/write/push_pace.h"

#define MIB (1u << 20)

static void nothing_known_means_a_slow_link(void **state)
{
    const struct push_pace pace = {0};

    assert_int_equal(push_pace_part_bytes(&pace), PUSH_PACE_PART_MIN_BYTES);
}

static void at_100_mbit_per_s_a_part_is_a_block(void **state)
{
    struct push_pace pace = {0};

    for (int i = 0; i < 10; i++) {
        push_pace_note(&pace, MIB, 90);
        assert_int_equal(push_pace_part_bytes(&pace), PUSH_PACE_PART_MIN_BYTES);
    }
}

static void on_a_fast_link_parts_are_long_but_not_without_end(void **state)
{
    struct push_pace pace = {0};

    push_pace_note(&pace, MIB, 2);
    assert_int_equal(push_pace_part_bytes(&pace), PUSH_PACE_PART_MAX_BYTES);
    push_pace_note(&pace, MIB, 0);
    assert_int_equal(push_pace_part_bytes(&pace), PUSH_PACE_PART_MAX_BYTES);
}

static void a_link_that_slows_down_gets_short_parts_again(void **state)
{
    struct push_pace pace = {0};
    int pushes = 0;

    push_pace_note(&pace, MIB, 4);
    for (; push_pace_part_bytes(&pace) > PUSH_PACE_PART_MIN_BYTES; pushes++)
        push_pace_note(&pace, MIB, 90);
    assert_in_range(pushes, 1, 10);
}

static void a_push_of_a_few_bytes_says_nothing(void **state)
{
    struct push_pace pace = {0};

    push_pace_note(&pace, MIB, 2);
    push_pace_note(&pace, 20000, 5);
    assert_int_equal(push_pace_part_bytes(&pace), PUSH_PACE_PART_MAX_BYTES);
}

static void a_link_is_slow_until_a_mib_takes_less_than_a_second(void **state)
{
    struct push_pace pace = {0};

    assert_true(push_pace_is_slow(&pace));
    push_pace_note(&pace, 1u << 20, 8400);
    assert_true(push_pace_is_slow(&pace));
    pace = (struct push_pace){0};
    push_pace_note(&pace, 1u << 20, 900);
    assert_false(push_pace_is_slow(&pace));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_known_means_a_slow_link),
        cmocka_unit_test(at_100_mbit_per_s_a_part_is_a_block),
        cmocka_unit_test(on_a_fast_link_parts_are_long_but_not_without_end),
        cmocka_unit_test(a_link_that_slows_down_gets_short_parts_again),
        cmocka_unit_test(a_push_of_a_few_bytes_says_nothing),
        cmocka_unit_test(a_link_is_slow_until_a_mib_takes_less_than_a_second),
    };
    return cmocka_run_group_tests_name("push_pace", tests, NULL, NULL);
}
