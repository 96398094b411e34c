/* Which leases may be frozen for a client's disk cache, and what follows. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "master/chunks/lease/lease.h"

#define HANDLE   77U
#define SLOT     10U
#define LEASE_MS 15000U

static struct lease_table *table;
static struct lease_effect effect;
static struct lease_waiter waiter;

/* A lease is granted at time 0. */
static int setup(void **state)
{
    const struct lease_options options = {.lease_ms = LEASE_MS, .waiters_max = 10, .epoch = 3};
    const uint16_t member = SLOT;
    assert_int_equal(lease_table_new(&options, &table), GFS_OK);
    assert_int_equal(lease_fresh(table, HANDLE, &member, 1, &waiter), GFS_OK);
    lease_durable(table, HANDLE, 1, 0);
    lease_acked(table, HANDLE, 1, GFS_OK, 0);
    assert_true(lease_next_effect(table, &effect) && lease_next_effect(table, &effect));
    assert_int_equal(effect.kind, LEASE_EFFECT_ANSWER);
    return 0;
}

static int teardown(void **state)
{
    lease_table_free(table);
    return 0;
}

static void the_next_writer_gets_a_higher_version(void **state)
{
    assert_false(lease_freeze(table, HANDLE, true, 1));
    lease_note_commit(table, HANDLE, 1, 7);
    assert_true(lease_may_lose_commit(table, HANDLE, 1, 7));
    assert_true(lease_freeze(table, HANDLE, false, 1));
    assert_false(lease_may_lose_commit(table, HANDLE, 1, 7));
    assert_false(lease_extend(table, HANDLE, SLOT, 2));
    const struct lease_chunk chunk = {HANDLE, .version = 1, .count = 1, .replicas = {SLOT}};
    assert_int_equal(lease_ask(table, &chunk, 0, &waiter, 3), GFS_OK);
    assert_true(lease_next_effect(table, &effect));
    assert_int_equal(effect.kind, LEASE_EFFECT_SET_VERSION);
    assert_false(lease_freeze(table, HANDLE, false, 4));
}

static void an_untracked_writer_counts_until_its_lease_expires(void **state)
{
    lease_note_untracked(table, &effect.grant);
    assert_false(lease_freeze(table, HANDLE, false, LEASE_MS - 1));
    assert_true(lease_freeze(table, HANDLE, true, LEASE_MS));
    assert_false(lease_extend(table, HANDLE, SLOT, LEASE_MS));
}

static void a_commit_may_be_lost_only_after_one_that_no_reader_has_seen(void **state)
{
    assert_false(lease_may_lose_commit(table, HANDLE, 1, 6));
    lease_note_commit(table, HANDLE, 1, 7);
    assert_false(lease_may_lose_commit(table, HANDLE, 1, 6));
    lease_note_commit(table, HANDLE, 1, 8);
    assert_true(lease_may_lose_commit(table, HANDLE, 1, 7));
    lease_note_reader(table, HANDLE);
    assert_false(lease_may_lose_commit(table, HANDLE, 1, 8));
    lease_note_commit(table, HANDLE, 1, 9);
    assert_true(lease_may_lose_commit(table, HANDLE, 1, 9));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_next_writer_gets_a_higher_version, setup, teardown),
        cmocka_unit_test_setup_teardown(an_untracked_writer_counts_until_its_lease_expires, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_commit_may_be_lost_only_after_one_that_no_reader_has_seen,
                                        setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
