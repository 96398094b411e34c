/* Lease rounds by which replicas join, or which must not lose any. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "master/chunks/lease/lease.h"

#define HANDLE 77u
#define EPOCH  3u
#define BASE   (EPOCH << LEASE_EPOCH_SHIFT)

static struct lease_table *table;
static struct lease_effect effect;

static int setup(void **state)
{
    struct lease_options options = {.lease_ms = 15000,
                                    .min_replicas = 1,
                                    .waiters_max = 1000,
                                    .epoch = EPOCH};
    assert_int_equal(lease_table_new(&options, &table), GFS_OK);
    return 0;
}

static int teardown(void **state)
{
    lease_table_free(table);
    return 0;
}

static void expect(enum lease_effect_kind kind)
{
    assert_true(lease_next_effect(table, &effect));
    assert_int_equal(effect.kind, kind);
    assert_int_equal(effect.grant.handle, HANDLE);
}

static void expect_nothing(void)
{
    assert_false(lease_next_effect(table, &effect));
}

static void expect_answer(const struct lease_waiter *waiter, enum gfs_err err)
{
    expect(LEASE_EFFECT_ANSWER);
    assert_ptr_equal(effect.waiter, waiter);
    assert_int_equal(effect.err, err);
}

static void raised(uint32_t version, uint16_t slot, enum gfs_err err, uint32_t length)
{
    struct lease_answer answer = {.err = err, .length_bytes = length, .serial = 9};
    lease_raised(table, HANDLE, version, slot, &answer);
}

/* Replicas on slots 10, 11, ... */
static struct lease_chunk chunk_of(uint8_t count)
{
    struct lease_chunk chunk = {.handle = HANDLE,
                                .version = BASE,
                                .length_bytes = 100,
                                .count = count};
    for (uint8_t i = 0; i < count; i++) {
        chunk.replicas[i] = (uint16_t)(10 + i);
    }
    return chunk;
}

/* A good replica and one that joins. */
static struct lease_chunk chunk_with_joiner(void)
{
    struct lease_chunk chunk = chunk_of(2);
    chunk.bad = chunk.join = 2;
    return chunk;
}

/* Up to the SYNC of the joiner, which has nothing yet. */
static uint32_t raise_with_joiner(const struct lease_chunk *chunk, struct lease_waiter *waiter)
{
    assert_int_equal(lease_settle(table, chunk, waiter), GFS_OK);
    for (uint16_t i = 0; i < 2; i++) {
        expect(LEASE_EFFECT_SET_VERSION);
        assert_int_equal(effect.join, i == 1);
    }
    uint32_t version = effect.grant.version;
    raised(version, 10, GFS_OK, 100);
    raised(version, 11, GFS_OK, 0);
    expect(LEASE_EFFECT_SYNC);
    assert_int_equal(effect.slot, 11);
    assert_int_equal(effect.source, 10);
    expect_nothing();
    return version;
}

static void replica_joins_by_a_round(void **state)
{
    struct lease_waiter waiter;
    struct lease_chunk chunk = chunk_with_joiner();
    uint32_t version = raise_with_joiner(&chunk, &waiter);
    lease_synced(table, HANDLE, version, 11, GFS_OK);
    expect(LEASE_EFFECT_JOURNAL);
    assert_int_equal(effect.grant.count, 2);
    lease_durable(table, HANDLE, version, 0);
    expect_answer(&waiter, GFS_OK);
}

static void replica_that_cannot_join_holds_up_nobody(void **state)
{
    struct lease_waiter waiter;
    struct lease_chunk chunk = chunk_with_joiner();
    uint32_t version = raise_with_joiner(&chunk, &waiter);
    lease_synced(table, HANDLE, version, 11, GFS_ERR_CONN);
    expect(LEASE_EFFECT_JOURNAL);
    assert_int_equal(effect.grant.version, version);
    assert_int_equal(effect.grant.count, 1);
}

static void round_that_ends_with_fewer_than_its_least_changes_nothing(void **state)
{
    struct lease_waiter waiter;
    struct lease_chunk chunk = chunk_of(3);
    chunk.least = 3;
    assert_int_equal(lease_settle(table, &chunk, &waiter), GFS_OK);
    for (int i = 0; i < 3; i++) {
        expect(LEASE_EFFECT_SET_VERSION);
    }
    uint32_t version = effect.grant.version;
    raised(version, 10, GFS_OK, 100);
    raised(version, 11, GFS_ERR_NO_CHUNK, 0);
    raised(version, 12, GFS_OK, 100);
    expect_answer(&waiter, GFS_ERR_BUSY);
    expect_nothing();
}

/* A round that granted nothing leaves replicas above the chunk's version: they can be deleted, and
 * those that a round under way makes cannot. */
static void replica_of_a_round_that_is_over_can_be_named(void **state)
{
    struct lease_waiter waiter;
    struct lease_chunk chunk = chunk_of(2);
    chunk.least = 2;
    assert_int_equal(lease_version_over(table, HANDLE, 5), BASE - 1);
    assert_int_equal(lease_version_over(table, HANDLE, BASE), BASE);
    assert_int_equal(lease_settle(table, &chunk, &waiter), GFS_OK);
    expect(LEASE_EFFECT_SET_VERSION);
    expect(LEASE_EFFECT_SET_VERSION);
    uint32_t version = effect.grant.version;
    assert_true(version > BASE);
    assert_int_equal(lease_version_over(table, HANDLE, BASE), BASE);
    raised(version, 10, GFS_OK, 100);
    raised(version, 11, GFS_ERR_NO_CHUNK, 0);
    expect_answer(&waiter, GFS_ERR_BUSY);
    assert_int_equal(lease_version_over(table, HANDLE, BASE), version);
}

static void cut_that_a_round_does_not_do_is_not_waited_for(void **state)
{
    struct lease_waiter first, second, third;
    struct lease_chunk chunk = chunk_of(2);
    chunk.cut = true;
    assert_int_equal(lease_ask(table, &chunk, 0, &first, 0), GFS_OK);
    expect(LEASE_EFFECT_SET_VERSION);
    expect(LEASE_EFFECT_SET_VERSION);
    uint32_t version = effect.grant.version;
    assert_int_equal(lease_ask(table, &chunk, 0, &second, 0), GFS_OK);
    raised(version, 10, GFS_OK, 100);
    raised(version, 11, GFS_OK, 100);
    expect(LEASE_EFFECT_JOURNAL);
    assert_int_equal(lease_ask(table, &chunk, 0, &third, 0), GFS_ERR_BUSY);
    lease_durable(table, HANDLE, version, 0);
    expect(LEASE_EFFECT_GRANT);
    assert_int_equal(lease_ask(table, &chunk, 0, &third, 0), GFS_ERR_BUSY);
    chunk.cut = false;
    assert_int_equal(lease_ask(table, &chunk, 0, &third, 0), GFS_OK);
}

static void closed_table_begins_no_round(void **state)
{
    struct lease_waiter waiter;
    struct lease_chunk chunk = chunk_of(1);
    lease_table_close(table);
    assert_int_equal(lease_ask(table, &chunk, 0, &waiter, 0), GFS_ERR_BUSY);
    assert_int_equal(lease_cut(table, &chunk, &waiter), GFS_ERR_BUSY);
    assert_int_equal(lease_settle(table, &chunk, &waiter), GFS_ERR_BUSY);
    assert_int_equal(lease_fresh(table, HANDLE, chunk.replicas, 1, &waiter), GFS_ERR_BUSY);
    expect_nothing();
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(cut_that_a_round_does_not_do_is_not_waited_for),
        T(replica_joins_by_a_round),
        T(replica_of_a_round_that_is_over_can_be_named),
        T(replica_that_cannot_join_holds_up_nobody),
        T(round_that_ends_with_fewer_than_its_least_changes_nothing),
        T(closed_table_begins_no_round),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
