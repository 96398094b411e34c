/* Slabs and indexes at the sizes from which they are allocated in huge pages. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "master/core/tables/tables.h"

#define ITEMS    1400000U
#define PRESIZED 600000U

struct item {
    uint64_t key;
    uint32_t next;
};

static uint64_t key_of(const void *item)
{
    return ((const struct item *)item)->key;
}

static uint64_t hash_of(const void *arg, const void *item)
{
    return index_mix_number(1, key_of(item));
}

static void a_presized_index_grows_and_finds_batches(void **state)
{
    struct slab slab;
    struct index table;
    slab_init(&slab, sizeof(struct item));
    index_init(&table, &slab, offsetof(struct item, next), hash_of, NULL);
    assert_int_equal(index_reserve(&table, 1), GFS_OK);
    assert_int_equal(index_presize(&table, PRESIZED), GFS_OK);
    assert_true(table.joined_count > 0);
    for (uint64_t i = 0; i < ITEMS; i++) {
        assert_true(slab_reserve(&slab, 1) == GFS_OK && index_reserve(&table, 1) == GFS_OK);
        uint32_t ref = slab_alloc(&slab);
        struct item *item = slab_at(&slab, ref);
        item->key = 2 * i;
        assert_true(slab_ref(&slab, item) == ref);
        index_insert(&table, hash_of(NULL, item), ref);
    }
    for (uint64_t first = 0; first < 2ULL * ITEMS; first += 10ULL * INDEX_PREFETCH_MAX) {
        uint64_t keys[INDEX_PREFETCH_MAX];
        uint64_t hashes[INDEX_PREFETCH_MAX];
        uint32_t refs[INDEX_PREFETCH_MAX];
        for (size_t i = 0; i < INDEX_PREFETCH_MAX; i++) {
            keys[i] = first + i;
            hashes[i] = index_mix_number(1, keys[i]);
        }
        index_find_all(&table, key_of, keys, hashes, INDEX_PREFETCH_MAX, refs);
        for (size_t i = 0; i < INDEX_PREFETCH_MAX; i++) {
            assert_true(i % 2 == 0 ? refs[i] != 0 && key_of(slab_at(&slab, refs[i])) == keys[i]
                                   : refs[i] == 0);
        }
    }
    index_release(&table);
    slab_release(&slab);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_presized_index_grows_and_finds_batches),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
