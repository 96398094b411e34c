/* Finding the leases of one server. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "master/chunks/lease/lease_impl.h"

/* A bit for each handle. */
static uint64_t leases_of(const struct lease_table *table, uint16_t slot)
{
    uint64_t found = 0;
    uint64_t handle;
    for (const void *cursor = NULL; lease_next_of(table, slot, &cursor, &handle);) {
        assert_int_equal(found & handle, 0);
        found |= handle;
    }
    return found;
}

static void servers_that_share_a_list_keep_their_own_leases(void **state)
{
    enum { ONE = 5, TWIN = ONE + LEASE_SERVER_LISTS, OTHER = 6 };
    static const uint16_t MEMBERS[][2] = {{ONE, TWIN}, {TWIN, ONE}, {TWIN, OTHER}, {ONE, OTHER}};
    const struct lease_options options = {.lease_ms = 1000, .waiters_max = 1};
    struct lease_table *table;
    assert_int_equal(lease_table_new(&options, &table), GFS_OK);
    for (uint32_t i = 0; i < 4; i++) {
        assert_int_equal(lease_fresh(table, 1U << i, MEMBERS[i], 2, NULL), GFS_OK);
    }
    for (uint32_t i = 0; i < 3; i++) { /* the last stays in its round */
        lease_durable(table, 1U << i, LEASE_VERSION_FIRST, 0);
        lease_acked(table, 1U << i, LEASE_VERSION_FIRST, GFS_OK, 0);
    }
    assert_int_equal(leases_of(table, ONE), 1 | 2 | 8);
    assert_int_equal(leases_of(table, TWIN), 1 | 2 | 4);
    assert_true(lease_moves_with(table, ONE, 1)); /* granted leases are not visited */
    assert_false(lease_moves_with(table, TWIN, 4));

    lease_server_down(table, ONE);
    assert_int_equal(leases_of(table, ONE), 2 | 8);
    lease_server_down(table, TWIN);
    assert_int_equal(leases_of(table, OTHER), 8);
    assert_int_equal(lease_count(table), 1);
    lease_table_free(table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(servers_that_share_a_list_keep_their_own_leases),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
