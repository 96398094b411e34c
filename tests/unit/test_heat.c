/* heat: chunks read far more than others get more replicas, and lose them when that is over. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "master/chunks/heat/heat.h"

#define GOAL 2u

static const struct heat_limits LIMITS = {.reads_s = 100,
                                          .extra_max = 3,
                                          .cool_ms = 30000,
                                          .chunk_count = 1000};

/* Servers 0 .. servers-1 each tell of so many reads, for that long, once a second. */
static uint64_t tell_for(struct heat *heat, const struct heat_limits *limits, uint64_t handle,
                         uint16_t servers, uint32_t reads_s, uint64_t from_ms, uint64_t ms)
{
    uint64_t now_ms = from_ms;
    for (; now_ms < from_ms + ms; now_ms += 1000) {
        for (uint16_t server = 0; server < servers; server++) {
            heat_told(heat, limits, server, handle, GOAL, reads_s, now_ms);
        }
        heat_tick(heat, limits, now_ms);
    }
    return now_ms;
}

static void what_its_replicas_serve_easily_is_not_hot(void **state)
{
    struct heat *heat;
    struct heat_change change;
    assert_int_equal(heat_new(&heat), GFS_OK);
    (void)tell_for(heat, &LIMITS, 1, 2, 100, 1000, 60000);
    assert_int_equal(heat_extra(heat, 1), 0);
    assert_int_equal(heat_extra(NULL, 1), 0);
    assert_false(heat_next_change(heat, &change));
    heat_free(heat);
}

static void hot_chunk_has_as_many_more_as_it_takes_and_loses_them_later(void **state)
{
    struct heat *heat;
    struct heat_change change;
    uint64_t now_ms = 1000;
    assert_int_equal(heat_new(&heat), GFS_OK);
    /* 2 x 150: three replicas with 100 each. Not for a second's sake. */
    now_ms = tell_for(heat, &LIMITS, 7, 2, 150, now_ms, 1000);
    assert_int_equal(heat_extra(heat, 7), 0);
    now_ms = tell_for(heat, &LIMITS, 7, 2, 150, now_ms, 5000);
    assert_int_equal(heat_extra(heat, 7), 1);
    assert_true(heat_next_change(heat, &change));
    assert_int_equal(change.handle, 7);
    assert_int_equal(change.before, 0);
    assert_int_equal(change.extra, 1);
    assert_int_equal(change.reads_s, 300);
    assert_false(heat_next_change(heat, &change));
    /* Spread over three now; and never more than allowed. */
    now_ms = tell_for(heat, &LIMITS, 7, 3, 100, now_ms, 60000);
    assert_int_equal(heat_extra(heat, 7), 1);
    now_ms = tell_for(heat, &LIMITS, 7, 3, 5000, now_ms, 5000);
    assert_int_equal(heat_extra(heat, 7), 3);
    /* Half of what makes it hot still keeps it so: no to and fro. */
    now_ms = tell_for(heat, &LIMITS, 7, 5, 51, now_ms, 120000);
    assert_int_equal(heat_extra(heat, 7), 3);
    now_ms = tell_for(heat, &LIMITS, 7, 5, 1, now_ms, 25000);
    assert_int_equal(heat_extra(heat, 7), 3);
    now_ms = tell_for(heat, &LIMITS, 7, 0, 0, now_ms, 30000);
    assert_int_equal(heat_extra(heat, 7), 0);
    assert_int_equal(heat_extra_lately(heat, 7), 3); /* they are being removed */
    assert_true(heat_next_change(heat, &change));
    assert_int_equal(change.before, 1);
    assert_int_equal(change.extra, 0);
    (void)tell_for(heat, &LIMITS, 7, 0, 0, now_ms, HEAT_TRIM_MS + 1000);
    assert_int_equal(heat_extra_lately(heat, 7), 0);
    heat_free(heat);
}

static void where_all_are_read_alike_none_is_hot(void **state)
{
    struct heat *heat;
    struct heat_limits limits = LIMITS;
    assert_int_equal(heat_new(&heat), GFS_OK);
    limits.chunk_count = 8;
    for (uint64_t ms = 1000; ms < 20000; ms += 1000) {
        for (uint64_t handle = 1; handle <= 8; handle++) {
            heat_told(heat, &limits, 0, handle, GOAL, 1000, ms);
        }
        heat_tick(heat, &limits, ms);
    }
    for (uint64_t handle = 1; handle <= 8; handle++) {
        assert_int_equal(heat_extra(heat, handle), 0);
    }
    limits.reads_s = 0;
    (void)tell_for(heat, &limits, 1, 2, 100000, 50000, 10000);
    assert_int_equal(heat_extra(heat, 1), 0);
    heat_free(heat);
}

static void the_table_is_bounded_and_forgets_what_is_cold(void **state)
{
    struct heat *heat;
    assert_int_equal(heat_new(&heat), GFS_OK);
    for (uint64_t handle = 1; handle <= 3 * HEAT_CHUNKS_MAX; handle++) {
        heat_told(heat, &LIMITS, 0, handle, GOAL, 90, 1000);
    }
    heat_tick(heat, &LIMITS, 1000);
    heat_tick(heat, &LIMITS, 1000 + HEAT_FRESH_MS);
    (void)tell_for(heat, &LIMITS, 9999999, 2, 900, 20000, 5000);
    assert_int_equal(heat_extra(heat, 9999999), LIMITS.extra_max);
    heat_free(heat);
}

static void what_is_kept_over_a_restart_cools_like_anything_else(void **state)
{
    struct heat *heat, *again;
    struct heat_kept kept[HEAT_CHUNKS_MAX];
    struct heat_change change;
    assert_int_equal(heat_new(&heat), GFS_OK);
    (void)tell_for(heat, &LIMITS, 7, 2, 150, 1000, 5000);
    heat_told(heat, &LIMITS, 0, 8, GOAL, 60, 6000);
    assert_int_equal(heat_keep(heat, kept), 1);
    heat_free(heat);
    assert_int_equal(heat_new(&again), GFS_OK);
    heat_restore(again, &kept[0]);
    assert_int_equal(heat_extra(again, 7), 1);
    assert_false(heat_next_change(again, &change)); /* it is no news */
    uint64_t now_ms = tell_for(again, &LIMITS, 7, 3, 90, 1000, 60000);
    assert_int_equal(heat_extra(again, 7), 1);
    (void)tell_for(again, &LIMITS, 7, 0, 0, now_ms, LIMITS.cool_ms + HEAT_FRESH_MS + 1000);
    assert_int_equal(heat_extra(again, 7), 0);
    assert_true(heat_next_change(again, &change));
    assert_int_equal(change.before, 1);
    heat_free(again);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_its_replicas_serve_easily_is_not_hot),
        cmocka_unit_test(hot_chunk_has_as_many_more_as_it_takes_and_loses_them_later),
        cmocka_unit_test(where_all_are_read_alike_none_is_hot),
        cmocka_unit_test(the_table_is_bounded_and_forgets_what_is_cold),
        cmocka_unit_test(what_is_kept_over_a_restart_cools_like_anything_else),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
