/* Repair on 1,000 chunkservers, under virtual time: only the servers' limits and rates bind. */
#include "large_rig.h"

#define SERVERS     1000U
#define LOST        25U /* the first rack */
#define SERVER_RATE ((uint64_t)96 * MIB)
#define CALL_MS     20U
#define CALLS_A_MS  64U

static struct rig rig;
static struct topology *cache;
static struct repair_view view;
static struct {
    uint32_t count;
    struct repair_effect effects[CALLS_A_MS];
} calls[CALL_MS];
static uint32_t most_copies, most_rounds;

static int setup(void **state)
{
    large_begin(&rig, SERVERS, SERVERS / LOST);
    rig.limits = (struct repair_limits){.copies_server = 4,
                                        .source_rate = SERVER_RATE,
                                        .target_rate = SERVER_RATE,
                                        .balance_percent = 100};
    memset(calls, 0, sizeof(calls));
    most_copies = most_rounds = 0;
    cache = NULL;
    return 0;
}

static int teardown(void **state)
{
    topology_free(cache);
    rig_end(&rig);
    return 0;
}

/* Each has a replica or a part in the first rack, and the others in racks of their own. */
static void add_chunks(uint32_t count, struct code code)
{
    uint64_t random_state = 1;
    for (uint64_t handle = 10; handle <= 10ULL * count; handle += 10) {
        struct chunk *chunk = add_chunk(&rig, handle, 0, 0);
        chunkmap_set_length(&rig.map, chunk, 64 * MIB);
        if (code.data != 0) {
            const struct layout layout = {.first_part = handle + 1,
                                          .striping = {.code = code,
                                                       .length_bytes = 64 * MIB,
                                                       .coded_bytes = 64 * MIB}};
            assert_int_equal(chunkmap_reserve_parts(&rig.map), GFS_OK);
            chunkmap_attach(&rig.map, chunk, &layout);
        }
        for (uint32_t i = 0; i < (code.data != 0 ? code_parts(code) : 3); i++) {
            uint64_t rack = i == 0 ? 0 : 1 + (handle + 7ULL * i) % (SERVERS / LOST - 1);
            has(&rig, code.data != 0 ? chunkmap_find(&rig.map, handle + 1 + i) : chunk,
                (uint16_t)(rack * LOST + placement_random(&random_state) % LOST),
                CHUNK_LOCATION_OK);
        }
    }
}

static void lose_rack(void)
{
    for (uint16_t slot = 0; slot < LOST; slot++) {
        go_down(&rig, slot);
    }
}

static void walk(void)
{
    view = view_of(&rig);
    view.limits.copies_max = repair_auto_copies(&view);
    view.topology = topology_refresh(&cache, &rig.registry, rig.now_ms);
    const struct chunk *chunk;
    for (uint32_t at = 0; (chunk = chunkmap_walk(&rig.map, &at)) != NULL;) {
        look_at(&rig, &view, chunk);
    }
    repair_round_over(rig.repair, &view);
}

static void answer(const struct repair_effect *effect)
{
    struct chunk *chunk = chunkmap_find(&rig.map, effect->handle);
    if (effect->kind == REPAIR_EFFECT_JOIN) {
        has(&rig, chunk, effect->target, CHUNK_LOCATION_OK);
        repair_joined(rig.repair, &view, effect->handle, GFS_OK);
    } else if (effect->kind == REPAIR_EFFECT_TRIM) {
        assert_true(effect->target < LOST &&
                    chunk_remove_location(&rig.map, chunk, effect->target));
        repair_trimmed(rig.repair, &view, effect->handle, GFS_OK);
    } else {
        uint64_t left_bytes =
            chunk->length_bytes - repair_copy_of(rig.repair, effect->handle)->bytes;
        const struct repair_slice slice = {.bytes = min_u64(left_bytes, effect->max_bytes),
                                           .done = left_bytes <= effect->max_bytes};
        assert_in_range(rig.repair->slots[effect->source].reads, 1, rig.limits.copies_server);
        assert_in_range(rig.repair->slots[effect->target].writes, 1, rig.limits.copies_server);
        repair_sliced(rig.repair, &view, effect->handle, &slice);
    }
}

/* Repairs so many chunks, and returns the virtual time that it took. */
static uint64_t run_ms(uint32_t count)
{
    for (walk(); rig.repair->copy_count + rig.repair->queue.by_handle.count > 0; view.now_ms++) {
        uint32_t at = view.now_ms % CALL_MS;
        uint64_t due_ms;
        while (calls[at].count > 0) {
            answer(&calls[at].effects[--calls[at].count]);
        }
        repair_turn(rig.repair, &view);
        while (calls[at].count < CALLS_A_MS &&
               repair_next(rig.repair, &view, &calls[at].effects[calls[at].count], &due_ms)) {
            calls[at].count++;
        }
        most_copies = max_u64(most_copies, rig.repair->copy_count);
        most_rounds = max_u64(most_rounds, rig.repair->rounds);
        assert_true(view.now_ms < NOW_MS + 100000);
    }
    uint64_t took_ms = view.now_ms - NOW_MS;
    printf("%u copies in %llu ms, %u at once, %llu visits each\n", count,
           (unsigned long long)took_ms, most_copies,
           (unsigned long long)topology_visits(cache) / count);
    assert_int_equal(rig.repair->totals.copies_done, count); /* none was misplaced and moved */
    walk();
    for (uint32_t cls = 0; cls < REPAIR_CLASSES; cls++) {
        assert_int_equal(rig.repair->counted.chunks[cls], 0);
    }
    assert_int_equal(rig.repair->counted.awaited + rig.repair->uneven, 0);
    return took_ms;
}

static void expect_rate(uint32_t count, uint64_t rate)
{
    uint64_t least_ms = count * 64ULL * MIB * 1000 / rate;
    assert_in_range(run_ms(count), least_ms * 9 / 10, least_ms * 3 / 2);
    assert_in_range(topology_visits(cache) / count, 1, 100);
}

static void a_lost_rack_is_copied_at_the_rate_of_all_servers(void **state)
{
    add_chunks(40000, (struct code){0});
    lose_rack();
    expect_rate(40000, (SERVERS - LOST) * SERVER_RATE);
    assert_true(most_copies > 3500);
}

static void parts_are_rebuilt_at_the_rate_of_all_servers(void **state)
{
    add_chunks(30000, (struct code){4, 2});
    lose_rack();
    expect_rate(30000, (SERVERS - LOST) * SERVER_RATE);
}

static void the_trims_of_a_drain_keep_up_with_its_copies(void **state)
{
    add_chunks(30000, (struct code){0});
    for (uint32_t slot = 0; slot < LOST; slot++) {
        rig.registry.servers[slot]->duty = REGISTRY_DRAINING;
    }
    expect_rate(30000, (SERVERS - LOST) * SERVER_RATE);
    assert_int_equal(rig.repair->totals.trims_done, 30000);
}

static void a_cluster_rate_is_reached_and_kept(void **state)
{
    rig.limits.cluster_rate = 8192ULL * MIB;
    add_chunks(3000, (struct code){0});
    lose_rack();
    expect_rate(3000, rig.limits.cluster_rate);
    assert_int_equal(most_copies, 2048);
}

static void rounds_keep_to_their_limit(void **state)
{
    rig.limits.rounds_max = 10;
    add_chunks(2000, (struct code){0});
    lose_rack();
    (void)run_ms(2000);
    assert_int_equal(most_rounds, 10);
}

static void a_late_master_starts_only_copies_of_last_replicas(void **state)
{
    add_chunks(3000, (struct code){0});
    lose_rack();
    walk();
    for (; view.now_ms < NOW_MS + 100; view.now_ms++) { /* none of the copies gets its slice */
        repair_turn(rig.repair, &view);
    }
    uint32_t started = rig.repair->copy_count;
    assert_in_range(started, 257, 2500);
    view.now_ms += 100;
    repair_turn(rig.repair, &view);
    assert_int_equal(rig.repair->copy_count, started);

    struct repair_effect effect;
    uint64_t due_ms;
    while (repair_next(rig.repair, &view, &effect, &due_ms) || due_ms <= view.now_ms) {
    }
    view.now_ms += 50; /* it has caught up */
    repair_turn(rig.repair, &view);
    assert_true(rig.repair->copy_count > started);

    uint16_t idle = LOST;
    while (rig.repair->slots[idle].reads > 0) {
        idle++;
    }
    view.now_ms += 200;
    look_at(&rig, &view, add_chunk(&rig, 1, idle, idle + 1));
    repair_turn(rig.repair, &view);
    assert_int_equal(rig.repair->running[REPAIR_LAST], 1);
}

static void a_partial_copy_is_resumed(void **state)
{
    add_chunks(1, (struct code){0});
    has(&rig, chunkmap_find(&rig.map, 10), 999, CHUNK_LOCATION_INCOMING);
    lose_rack();
    walk();
    repair_turn(rig.repair, &view);
    assert_int_equal(repair_copy_of(rig.repair, 10)->target, 999);
}

static void a_full_cluster_is_not_searched_for_each_part(void **state)
{
    add_chunks(100, (struct code){4, 2});
    lose_rack();
    for (uint32_t slot = 0; slot < SERVERS; slot++) {
        rig.registry.servers[slot]->load.read_only = true;
    }
    walk();
    assert_int_equal(rig.repair->counted.shortages.chunks[SHORTAGE_SPACE], 100);
    assert_int_equal(topology_visits(cache), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_lost_rack_is_copied_at_the_rate_of_all_servers),
        TEST(parts_are_rebuilt_at_the_rate_of_all_servers),
        TEST(the_trims_of_a_drain_keep_up_with_its_copies),
        TEST(a_cluster_rate_is_reached_and_kept),
        TEST(rounds_keep_to_their_limit),
        TEST(a_late_master_starts_only_copies_of_last_replicas),
        TEST(a_partial_copy_is_resumed),
        TEST(a_full_cluster_is_not_searched_for_each_part),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
