/* When a lease counts as granted, so that a spare may be handed out under it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "master/chunks/lease/lease.h"

#define HANDLE   77U
#define SLOT     5U
#define LEASE_MS 1000U

static struct lease_table *table;

/* The lease is granted at time 0. */
static int setup(void **state)
{
    const struct lease_options options = {.lease_ms = LEASE_MS,
                                          .min_replicas = 1,
                                          .waiters_max = 1,
                                          .epoch = 1};
    const uint16_t member = SLOT;
    assert_int_equal(lease_table_new(&options, &table), GFS_OK);
    assert_int_equal(lease_fresh(table, HANDLE, &member, 1, NULL), GFS_OK);
    lease_durable(table, HANDLE, LEASE_VERSION_FIRST, 0);
    lease_acked(table, HANDLE, LEASE_VERSION_FIRST, GFS_OK, 0);
    return 0;
}

static int teardown(void **state)
{
    lease_table_free(table);
    return 0;
}

static bool is_granted(uint64_t now_ms)
{
    struct lease_grant grant;
    return lease_find_granted(table, HANDLE, now_ms, &grant);
}

static void a_lease_ends_at_its_time_although_the_table_still_has_it(void **state)
{
    assert_true(is_granted(LEASE_MS - 1));
    assert_false(is_granted(LEASE_MS));
}

static void a_round_ends_a_lease_before_its_time(void **state)
{
    const struct lease_chunk chunk = {.handle = HANDLE,
                                      .version = LEASE_VERSION_FIRST,
                                      .count = 1,
                                      .replicas = {SLOT}};
    assert_true(is_granted(1));
    assert_int_equal(lease_settle(table, &chunk, NULL), GFS_OK);
    assert_false(is_granted(1));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_lease_ends_at_its_time_although_the_table_still_has_it),
        TEST(a_round_ends_a_lease_before_its_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
