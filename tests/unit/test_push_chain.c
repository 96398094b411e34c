/* push_chain: which way a push goes through the replicas. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <string.h>

#include "client/lib/write/push_chain.h"

#define COUNT 3u

static struct write_lease lease_of_three(void)
{
    static const char *const addrs[COUNT] = {"10.0.0.1:7401", "10.0.0.2:7401", "10.0.0.3:7401"};
    struct write_lease lease = {.replica_count = COUNT};
    for (uint32_t i = 0; i < COUNT; i++)
        strcpy(lease.replicas[i].addr, addrs[i]);
    return lease;
}

static void test_each_replica_is_the_last_as_often(void **state)
{
    const struct gfs fs = {0};
    struct write_lease lease = lease_of_three();
    uint32_t first[COUNT] = {0}, last[COUNT] = {0};
    for (uint32_t turn = 0; turn < 4 * COUNT; turn++) {
        struct push_chain chain;
        push_chain_choose(&fs, &lease, turn, &chain);
        assert_int_equal(chain.rest_count, COUNT - 1);
        first[chain.first]++;
        for (uint32_t i = 0; i < COUNT; i++) {
            assert_true(i == chain.first || chain.rest[0] == lease.replicas[i].addr ||
                        chain.rest[1] == lease.replicas[i].addr);
            last[i] += chain.rest[1] == lease.replicas[i].addr;
        }
    }
    for (uint32_t i = 0; i < COUNT; i++) {
        assert_int_equal(first[i], 4);
        assert_int_equal(last[i], 4);
    }
}

static void test_a_replica_of_our_own_machine_is_the_first(void **state)
{
    char hosts[1][ADDR_TEXT_MAX_BYTES] = {"10.0.0.2"};
    const struct gfs fs = {.hosts = hosts, .host_count = 1};
    struct write_lease lease = lease_of_three();
    for (uint32_t turn = 0; turn < COUNT; turn++) {
        struct push_chain chain;
        push_chain_choose(&fs, &lease, turn, &chain);
        assert_int_equal(chain.first, 1);
    }
}

static void test_one_replica_has_no_chain(void **state)
{
    const struct gfs fs = {0};
    struct write_lease lease = lease_of_three();
    struct push_chain chain;
    lease.replica_count = 1;
    push_chain_choose(&fs, &lease, 7, &chain);
    assert_int_equal(chain.first, 0);
    assert_int_equal(chain.rest_count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_replica_is_the_last_as_often),
        cmocka_unit_test(test_a_replica_of_our_own_machine_is_the_first),
        cmocka_unit_test(test_one_replica_has_no_chain),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
