/* The chunks that keep their replicas for retries. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "master/chunks/coding/convert.h"

static void a_tracked_hold_ends_with_its_writers(void **state)
{
    struct convert_holds holds = {0};
    convert_holds_add(&holds, 1, (struct convert_deadlines){.untracked_ms = 50}, 0);
    convert_holds_add(&holds, 1, (struct convert_deadlines){.tracked_ms = 100}, 10);
    assert_true(convert_is_held(&holds, 1, false, 49));
    assert_false(convert_is_held(&holds, 1, false, 50));
    assert_true(convert_is_held(&holds, 1, true, 99));
    assert_false(convert_is_held(&holds, 1, true, 100));
    assert_false(convert_is_held(&holds, 2, true, 10));
    convert_holds_release(&holds);
}

static void no_number_of_other_chunks_ends_a_hold(void **state)
{
    struct convert_holds holds = {0};
    convert_holds_add(&holds, 1, (struct convert_deadlines){.untracked_ms = 100}, 0);
    for (uint64_t handle = 2; handle < CONVERT_HOLDS_MAX + 10; handle++) {
        convert_holds_add(&holds, handle, (struct convert_deadlines){.tracked_ms = 200}, 0);
    }
    assert_true(convert_is_held(&holds, 1, false, 99));
    assert_false(convert_is_held(&holds, 1, false, 100));
    assert_true(convert_is_held(&holds, 2, true, 199));
    assert_false(convert_is_held(&holds, 2, true, 200));
    convert_holds_release(&holds);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_tracked_hold_ends_with_its_writers),
        cmocka_unit_test(no_number_of_other_chunks_ends_a_hold),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
