/* The table of the master's records. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "master/core/tables/tables.h"

static bool may_share_a_key(struct record_row one, struct record_row other)
{
    bool tags_differ =
        one.prefix[1] != 0 && other.prefix[1] != 0 && one.prefix[1] != other.prefix[1];
    return one.prefix[0] == other.prefix[0] && !tags_differ &&
           one.key_min_bytes <= other.key_max_bytes && other.key_min_bytes <= one.key_max_bytes;
}

static void no_key_is_of_two_kinds(void **state)
{
    for (enum record_type one = 0; one < RECORD_TYPES; one++) {
        for (enum record_type other = 0; other < RECORD_TYPES; other++) {
            assert_int_equal(may_share_a_key(record_row(one), record_row(other)), one == other);
        }
    }
}

/* Flags are looked up by the first byte, and only a kind that may be ignored is loaded by more. */
static void only_skippable_kinds_share_a_first_byte(void **state)
{
    for (enum record_type one = 0; one < RECORD_TYPES; one++) {
        for (enum record_type other = 0; other < one; other++) {
            if (record_row(one).prefix[0] == record_row(other).prefix[0]) {
                assert_int_equal(record_row(one).flags, RECORD_SKIPPABLE);
                assert_int_equal(record_row(other).flags, RECORD_SKIPPABLE);
            }
        }
    }
}

static void a_key_is_recognized_by_its_prefix_and_length(void **state)
{
    const uint8_t key[18] = {RECORD_PREFIX(FRONTEND)};
    assert_true(record_is(RECORD_TYPE_FRONTEND, key, 10));
    assert_false(record_is(RECORD_TYPE_FRONTEND, key, 9));
    assert_false(record_is(RECORD_TYPE_STRIPE_RESERVATION, key, 10));
    assert_true(record_is(RECORD_TYPE_RUN, key, 5));
    assert_true(record_kind_has(key[0], RECORD_NOT_COPIED));
    assert_true(record_kind_lacks(key[0], RECORD_OF_TREE));
    for (const char *unknown = "@FZa"; *unknown != '\0'; unknown++) {
        assert_false(record_kind_has((uint8_t)*unknown, RECORD_OF_TREE));
        assert_false(record_kind_lacks((uint8_t)*unknown, RECORD_OF_TREE));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_key_is_of_two_kinds),
        cmocka_unit_test(only_skippable_kinds_share_a_first_byte),
        cmocka_unit_test(a_key_is_recognized_by_its_prefix_and_length),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
