/* keepers: sets of hosts by chunk, of every size. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "master/chunks/map/chunkmap.h"

#define CHUNKS 3000u

static void each_chunk_has_those_it_was_given_last(void **state)
{
    uint32_t hosts[GFS_GOAL_MAX];
    struct keepers keepers;

    keepers_init(&keepers, 1);
    for (uint32_t round = 0; round < 3; round++) {
        for (uint32_t ref = 1; ref <= CHUNKS; ref++) {
            for (uint32_t i = 0; i < GFS_GOAL_MAX; i++)
                hosts[i] = ref + round + i;
            assert_int_equal(keepers_reserve(&keepers, ref), GFS_OK);
            keepers_set_at(&keepers, ref, hosts, (ref + 7 * round) % (GFS_GOAL_MAX + 1));
        }
        for (uint32_t ref = 1; ref <= CHUNKS; ref++) {
            uint32_t count = (ref + 7 * round) % (GFS_GOAL_MAX + 1);

            assert_int_equal(keepers_get_at(&keepers, ref, hosts), count);
            for (uint32_t i = 0; i <= GFS_GOAL_MAX; i++)
                assert_int_equal(keepers_exclude_at(&keepers, ref, ref + round + i),
                                 count > 0 && i >= count);
        }
    }
    for (uint32_t ref = 1; ref <= CHUNKS; ref++)
        keepers_set_at(&keepers, ref, NULL, 0);
    assert_int_equal(keepers_used_bytes(&keepers), 0);
    keepers_release(&keepers);
}

static void hosts_beyond_the_table_only_take_more_memory(void **state)
{
    struct keepers keepers;
    keepers_init(&keepers, 1);
    for (uint32_t ref = 1; ref <= 50000; ref++) {
        assert_int_equal(keepers_reserve(&keepers, ref), GFS_OK);
        keepers_set_at(&keepers, ref, (uint32_t[]){UINT32_MAX, ref, ref + 1}, 3);
        assert_true(ref > 10000 || keepers_used_bytes(&keepers) <= 8 * ref + ref / 10);
    }
    for (uint32_t ref = 1; ref <= 50000; ref++) {
        const uint32_t given[] = {UINT32_MAX, ref, ref + 1};
        uint32_t hosts[GFS_GOAL_MAX];
        assert_int_equal(keepers_get_at(&keepers, ref, hosts), 3);
        assert_memory_equal(hosts, given, sizeof(given));
    }
    assert_true(keepers.overflows.used_count > 0);
    assert_false(keepers_exclude_at(&keepers, UINT32_MAX, 1));
    keepers_release(&keepers);
}

static void a_new_chunk_does_not_inherit_from_a_dropped_one(void **state)
{
    static struct chunkmap map;
    chunkmap_init(&map, 1);
    for (uint32_t handle = 100; handle < 104; handle++) {
        assert_int_equal(chunkmap_reserve(&map), GFS_OK);
        struct chunk *chunk = chunkmap_add(&map, handle);
        assert_false(chunkmap_excludes(&map, handle, 7));
        assert_int_equal(chunk_reserve_keepers(&map, chunk), GFS_OK);
        chunk_set_keepers(&map, chunk, (uint32_t[]){8}, 1);
        assert_true(chunkmap_excludes(&map, handle, 7));
        assert_false(chunkmap_excludes(&map, handle, 8) || chunkmap_excludes(&map, 1, 7));
        if (handle > 100) {
            chunkmap_forget(&map, chunk);
        }
    }
    chunkmap_release(&map);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_chunk_has_those_it_was_given_last),
        cmocka_unit_test(hosts_beyond_the_table_only_take_more_memory),
        cmocka_unit_test(a_new_chunk_does_not_inherit_from_a_dropped_one),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
