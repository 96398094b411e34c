/* The worklist against a model of two arrays. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "master/core/tables/tables.h"

#define ITEMS 20000U /* several words of the summary */

static struct slab slab;
static struct worklist list;
static uint32_t visits[2 * ITEMS];

static uint32_t run(enum worklist_pass pass, uint32_t most)
{
    uint32_t count = 0;
    for (uint32_t ref = 0; count < most && (ref = worklist_next(&list, pass)) != 0; count++) {
        assert_true(slab_is_used(&slab, ref));
        visits[ref]++;
    }
    return count;
}

static int setup(void **state)
{
    slab_init(&slab, 8);
    assert_int_equal(slab_reserve(&slab, ITEMS), GFS_OK);
    for (uint32_t i = 0; i < ITEMS; i++) {
        (void)slab_alloc(&slab);
    }
    worklist_init(&list, &slab);
    assert_false(worklist_is_current(&list));
    assert_int_equal(run(WORKLIST_ROUND, UINT32_MAX), ITEMS);
    assert_true(worklist_is_current(&list));
    memset(visits, 0, sizeof(visits));
    return 0;
}

static int teardown(void **state)
{
    worklist_release(&list);
    slab_release(&slab);
    return 0;
}

static void each_marked_item_is_visited_once(void **state)
{
    for (uint64_t seed = 1; seed <= 40; seed++) {
        static uint32_t expected[2 * ITEMS];
        bool keeps = seed % 2 == 0;
        memset(expected, 0, sizeof(expected));
        memset(visits, 0, sizeof(visits));
        for (uint64_t i = 0; i < seed * seed * seed; i++) {
            uint32_t ref = slab_next_used(&slab, index_mix(seed << 32 | i) % ITEMS);
            (keeps ? worklist_keep : worklist_mark)(&list, ref);
            expected[ref] = 1;
        }
        assert_int_equal(run(keeps ? WORKLIST_CHANGED : WORKLIST_ROUND, UINT32_MAX), 0);
        (void)run(keeps ? WORKLIST_ROUND : WORKLIST_CHANGED, UINT32_MAX);
        assert_memory_equal(visits, expected, sizeof(visits));
        assert_int_equal(list.changed.count + list.waiting.count, 0);
    }
}

static void a_freed_item_is_dropped(void **state)
{
    worklist_mark(&list, 5);
    worklist_keep(&list, 5);
    slab_free(&slab, 5);
    assert_int_equal(run(WORKLIST_CHANGED, UINT32_MAX) + run(WORKLIST_ROUND, UINT32_MAX), 0);
    assert_true(worklist_is_current(&list));
}

static void a_walk_in_the_middle_of_a_round_goes_on_and_visits_each_item_once(void **state)
{
    worklist_start_walk(&list);
    assert_int_equal(run(WORKLIST_ROUND, 3000), 3000);
    worklist_start_walk(&list);
    memset(visits, 0, sizeof(visits));
    assert_int_equal(run(WORKLIST_ROUND, UINT32_MAX), ITEMS - 3000);
    assert_false(worklist_is_current(&list));
    assert_int_equal(worklist_pause_ms(&list), 0);
    assert_int_equal(run(WORKLIST_ROUND, UINT32_MAX), 3000);
    assert_true(worklist_is_current(&list));
    for (uint32_t ref = 0; (ref = slab_next_used(&slab, ref + 1)) != 0;) {
        assert_int_equal(visits[ref], 1);
    }
}

static void the_audit_blames_the_list_only_for_what_it_cannot_still_find(void **state)
{
    assert_true(worklist_has_missed(&list, 7));
    worklist_mark(&list, 9); /* a directory above it, perhaps */
    assert_false(worklist_has_missed(&list, 7));
    assert_int_equal(worklist_next(&list, WORKLIST_CHANGED), 9);
    assert_false(worklist_has_missed(&list, 7));
    assert_int_equal(worklist_next(&list, WORKLIST_CHANGED), 0);
    worklist_keep(&list, 7);
    assert_int_equal(run(WORKLIST_WAITING, UINT32_MAX), 1);
    assert_false(worklist_has_missed(&list, 7));
    assert_int_equal(worklist_next(&list, WORKLIST_ROUND), 7);
    assert_false(worklist_has_missed(&list, 7));
    assert_int_equal(worklist_next(&list, WORKLIST_ROUND), 0);
    assert_true(worklist_has_missed(&list, 7));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(each_marked_item_is_visited_once),
        TEST(a_freed_item_is_dropped),
        TEST(a_walk_in_the_middle_of_a_round_goes_on_and_visits_each_item_once),
        TEST(the_audit_blames_the_list_only_for_what_it_cannot_still_find),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
