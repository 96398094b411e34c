/* The disk cache's eviction, under seeded workloads on a real directory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/mount/cache/cache_store.h"
#include "common/base/base.h"

#define SEEDS      4U
#define DATA_BYTES 16000U
#define DISK_BYTES 16384U /* of such a block */
#define BLOCKS_MIN 40U

static char path[PATH_MAX];
static struct cache_store stores[2]; /* two mounts */
static uint64_t random_state, found_bytes;

static uint64_t mix(uint64_t x)
{
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9U;
    x = (x ^ x >> 27) * 0x94d049bb133111ebU;
    return x ^ x >> 31;
}

static uint32_t below(uint32_t limit)
{
    return (uint32_t)(mix(random_state += 0x9e3779b97f4a7c15U) % limit);
}

static int remove_one(const char *name, const struct stat *st, int kind, struct FTW *walk)
{
    return remove(name);
}

static int count_one(const char *name, const struct stat *st, int kind, struct FTW *walk)
{
    found_bytes += kind == FTW_F && walk->level == 3 ? block_file_disk_bytes(st) : 0;
    return 0;
}

static void mount(struct cache_store *store, uint64_t max_bytes)
{
    memset(store, 0, offsetof(struct cache_store, sample));
    store->max_bytes = max_bytes;
    store->dir = cache_store_open_dir(path);
    assert_true(store->dir >= 0);
}

/* Returns how many blocks fit. */
static uint32_t begin(uint64_t seed)
{
    const char *tmp = getenv("TMPDIR");
    snprintf(path, sizeof(path), "%s/gfs-cache-XXXXXX", tmp != NULL ? tmp : "/tmp");
    assert_non_null(mkdtemp(path));
    random_state = mix(seed);
    uint32_t capacity = BLOCKS_MIN + below(BLOCKS_MIN);
    mount(&stores[0], (uint64_t)capacity * DISK_BYTES + DISK_BYTES / 2);
    mount(&stores[1], stores[0].max_bytes);
    return capacity;
}

static void end(void)
{
    found_bytes = 0;
    assert_int_equal(nftw(path, count_one, 4, FTW_PHYS), 0);
    assert_in_range(found_bytes, stores[0].max_bytes / 2, stores[0].max_bytes);
    close(stores[0].dir);
    close(stores[1].dir);
    assert_int_equal(nftw(path, remove_one, 4, FTW_DEPTH | FTW_PHYS), 0);
}

/* Reads a block through either mount. True: a hit. */
static bool use(uint64_t number, bool is_forced)
{
    static uint8_t wanted[DATA_BYTES], got[DATA_BYTES];
    struct cache_store *store = &stores[below(2)];
    memcpy(wanted, &number, sizeof(number));
    struct block_range range = {.id = {mix(number + 1), mix(~number)},
                                .len_bytes = DATA_BYTES,
                                .data = got,
                                .crcs = {crc32c(0, wanted, DATA_BYTES)}};
    int code = block_file_read(store->dir, &range);
    if (code == 0) {
        assert_memory_equal(got, wanted, DATA_BYTES);
        return true;
    }
    assert_int_equal(code, ENOENT);
    range.data = wanted;
    code = cache_store_put(store, &range, is_forced);
    assert_true(code == 0 || (code == ENOSPC && !is_forced));
    assert_true(store->used_bytes <= store->max_bytes);
    return false;
}

static uint32_t scan(uint64_t first, uint32_t count, bool is_forced)
{
    uint32_t hits = 0;
    for (uint32_t i = 0; i < count; i++) {
        hits += use(first + i, is_forced);
    }
    return hits;
}

static void a_repeated_scan_keeps_a_part_of_itself(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        uint32_t capacity = begin(seed);
        uint32_t count = capacity + 1 + below(capacity);
        scan(0, count, false);
        for (int pass = 0; pass < 3; pass++) {
            assert_in_range(scan(0, count, false), capacity / 2, capacity);
        }
        end();
    }
}

static void new_data_replaces_old_data_in_one_pass(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        uint32_t capacity = begin(seed);
        for (uint32_t i = 0; i < 4 * capacity; i++) {
            use(below(2 * capacity), false);
        }
        uint32_t count = 1 + below(capacity);
        scan(1000, count, false);
        assert_int_equal(scan(1000, count, false), count);
        scan(0, count, true);
        assert_int_equal(scan(0, count, false), count);
        end();
    }
}

static void blocks_in_use_outlast_a_scan(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        uint32_t capacity = begin(seed);
        uint32_t hot = 1 + below(capacity / 2);
        scan(0, hot, false);
        for (uint32_t i = 0; i < 3 * capacity; i++) {
            use(1000 + i, false);
            assert_true(use(i % hot, false));
        }
        end();
    }
}

static void a_miss_that_was_recorded_late_replaces_no_hit_of_its_scan(void **state)
{
    const struct eviction_block hit = {{1, 1}, 1000};
    assert_false(eviction_may_replace(&hit, 1020, 1500));
    assert_true(eviction_may_replace(&hit, 2000, 2500));
}

static void a_time_in_the_future_protects_nothing(void **state)
{
    struct eviction_block sample[] = {{{1, 1}, 50}, {{2, 2}, 500}, {{3, 3}, 20}};
    assert_int_equal(eviction_rank(sample, 3, 100), 1);
    assert_int_equal(sample[0].id.low, 2);
    assert_true(eviction_may_replace(&sample[0], 10, 100));
    assert_false(eviction_may_replace(&sample[1], 10, 100));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_repeated_scan_keeps_a_part_of_itself),
        cmocka_unit_test(new_data_replaces_old_data_in_one_pass),
        cmocka_unit_test(blocks_in_use_outlast_a_scan),
        cmocka_unit_test(a_miss_that_was_recorded_late_replaces_no_hit_of_its_scan),
        cmocka_unit_test(a_time_in_the_future_protects_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
