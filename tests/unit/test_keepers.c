/* keepers: sets of hosts by chunk, of every size. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "master/chunks/map/keepers.h"

#define CHUNKS 3000u

static void each_chunk_has_those_it_was_given_last(void **state)
{
    uint32_t hosts[GFS_GOAL_MAX];
    struct keepers keepers;

    keepers_init(&keepers, 1);
    for (uint32_t round = 0; round < 3; round++) {
        for (uint32_t handle = 1; handle <= CHUNKS; handle++) {
            for (uint32_t i = 0; i < GFS_GOAL_MAX; i++)
                hosts[i] = handle + round + i;
            assert_int_equal(keepers_reserve(&keepers), GFS_OK);
            keepers_set(&keepers, handle, hosts, (handle + 7 * round) % (GFS_GOAL_MAX + 1));
        }
        for (uint32_t handle = 1; handle <= CHUNKS; handle++) {
            uint32_t count = (handle + 7 * round) % (GFS_GOAL_MAX + 1);

            assert_int_equal(keepers_get(&keepers, handle, hosts), count);
            for (uint32_t i = 0; i <= GFS_GOAL_MAX; i++)
                assert_int_equal(keepers_exclude(&keepers, handle, handle + round + i),
                                 count > 0 && i >= count);
        }
    }
    for (uint32_t handle = 1; handle <= CHUNKS; handle++)
        keepers_set(&keepers, handle, NULL, 0);
    assert_int_equal(keepers.items.used_count, 0);
    keepers_release(&keepers);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_chunk_has_those_it_was_given_last)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
