/* The parts of coded chunks: where they are placed, and how repair judges and moves them. */
#include "repair_rig.h"

#include "master/cluster/servers/servers.h"

static const struct code FOUR_TWO = {4, 2};

static void add_machines(struct rig *rig, uint32_t machines, uint32_t disks, uint32_t racks)
{
    for (uint32_t i = 0; i < machines * disks; i++) {
        char machine[16];
        char rack[16];
        (void)snprintf(machine, sizeof(machine), "m%u", i / disks);
        (void)snprintf(rack, sizeof(rack), "r%u", i / disks % racks);
        add_on_machine(rig, rack, machine, NULL);
    }
}

static struct chunk *part_of(struct rig *rig, const struct chunk *chunk, uint32_t index)
{
    return stripe_set_part(&rig->map, chunk_stripe_set(&rig->map, chunk), index);
}

static struct chunk *add_coded(struct rig *rig, uint64_t handle, const uint16_t slots[6])
{
    struct chunk *chunk = add_chunk(rig, handle, 0, 0);
    const struct layout layout = {.first_part = handle + 1,
                                  .striping = {.code = FOUR_TWO,
                                               .length_bytes = MIB,
                                               .coded_bytes = MIB}};
    assert_int_equal(chunkmap_reserve_parts(&rig->map), GFS_OK);
    chunkmap_attach(&rig->map, chunk, &layout);
    for (uint32_t i = 0; i < 6; i++) {
        has(rig, part_of(rig, chunk, i), slots[i], CHUNK_LOCATION_OK);
    }
    return chunk;
}

static struct registry_server *server_at(const struct rig *rig, uint16_t slot)
{
    return registry_get(&rig->registry, slot);
}

/* The most parts that one server, machine or rack has among the servers that are up. */
static void expect_spread(struct rig *rig, const struct chunk *chunk, uint32_t machine_max,
                          uint32_t rack_max)
{
    struct spread spread = {0};
    for (uint32_t i = 0; i < 6; i++) {
        const struct chunk *part = part_of(rig, chunk, i);
        for (uint32_t j = 0; j < part->location_count; j++) {
            const struct registry_server *server =
                server_at(rig, chunk_location(&rig->map, part, j).server);
            if (server->up) {
                assert_false(spread_has(&spread, server));
                assert_true(spread_machine_uses(&spread, server) < machine_max);
                assert_true(spread_rack_uses(&spread, server) < rack_max);
                spread_add(&spread, server);
            }
        }
    }
}

/* Returns the number of effects. */
static uint32_t run_to_rest(struct rig *rig)
{
    struct repair_effect effect;
    uint32_t count = 0;
    for (look_at_all(rig); next(rig, &effect); look_at_all(rig)) {
        carry_out(rig, &effect);
        assert_true(++count < 1000);
    }
    return count;
}

static const uint16_t FIRST_SIX[] = {0, 1, 2, 3, 4, 5};

static void placement_keeps_to_the_limits(void **state)
{
    static const struct {
        uint32_t machines, disks, racks, placed, machine_max, rack_max;
    } CASES[] = {{6, 1, 1, 6, 1, 6}, {3, 2, 1, 6, 2, 6}, {2, 4, 1, 4, 0, 0},
                 {5, 1, 1, 5, 0, 0}, {7, 3, 3, 6, 1, 2}, {6, 2, 2, 6, 1, 3}};
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        struct rig rig;
        char text[200];
        rig_begin(&rig, 0);
        add_machines(&rig, CASES[i].machines, CASES[i].disks, CASES[i].racks);
        const struct placement_want want = {.copies = 6, .least = 6, .code = FOUR_TWO};
        assert_int_equal(part_placement_unmet(&rig.registry, FOUR_TWO, 0, text, sizeof(text)),
                         CASES[i].placed < 6);
        for (uint64_t seed = 1; seed <= 50; seed++) {
            uint16_t slots[GFS_GOAL_MAX];
            uint64_t random_state = seed;
            assert_int_equal(placement_choose(&rig.registry, &want, &random_state, slots),
                             CASES[i].placed);
            if (CASES[i].placed == 6) {
                expect_spread(&rig, add_coded(&rig, seed * 10, slots), CASES[i].machine_max,
                              CASES[i].rack_max);
            }
        }
        rig_end(&rig);
    }
}

static void auto_follows_the_machines_but_not_an_outage(void **state)
{
    static const uint32_t CODES[] = {0,     0,     0,     0x202, 0x202, 0x402,
                                     0x402, 0x402, 0x402, 0x402, 0x803, 0x803};
    for (uint32_t i = 0; i < sizeof(CODES) / sizeof(CODES[0]); i++) {
        struct rig rig;
        rig_begin(&rig, 0);
        add_machines(&rig, i + 1, 2, 1);
        go_down(&rig, 0);
        go_down(&rig, 1);
        const struct safety_policy policy = {.code = CODE_NUMBER_AUTO, .goal = 3};
        assert_int_equal(code_number(safety_plan(&rig.registry, &policy).code), CODES[i]);
        rig_end(&rig);
    }
}

static void a_machine_with_too_many_parts_is_relieved_first(void **state)
{
    struct rig rig;
    rig_begin(&rig, 0);
    add_machines(&rig, 3, 3, 1);
    const struct chunk *chunk = add_coded(&rig, 10, (const uint16_t[]){0, 1, 2, 3, 4, 6});
    assert_int_equal(class_now(&rig, part_of(&rig, chunk, 0)), REPAIR_LAST);
    assert_true(run_to_rest(&rig) > 0);
    expect_spread(&rig, chunk, 2, 6);
    rig_end(&rig);
}

static void a_part_is_judged_by_its_siblings(void **state)
{
    struct rig rig;
    struct repair_health health;
    rig_begin(&rig, 9);
    const struct chunk *chunk = add_coded(&rig, 10, FIRST_SIX);
    assert_int_equal(class_now(&rig, chunk), REPAIR_WHOLE);
    go_down(&rig, 0);
    assert_int_equal(class_now(&rig, part_of(&rig, chunk, 0)), REPAIR_AWAITED);
    rig.now_ms += GRACE_MS;
    assert_int_equal(class_now(&rig, part_of(&rig, chunk, 0)), REPAIR_FEW);
    assert_int_equal(class_now(&rig, part_of(&rig, chunk, 1)), REPAIR_WHOLE);
    go_down(&rig, 1); /* without a spare part, nobody is waited for */
    assert_int_equal(class_now(&rig, part_of(&rig, chunk, 1)), REPAIR_LAST);
    struct repair_view view = view_of(&rig);
    repair_health(&view, chunk, &health);
    assert_true(health.under && !health.lost);
    go_down(&rig, 2);
    rig.now_ms += GRACE_MS;
    assert_int_equal(class_now(&rig, part_of(&rig, chunk, 2)), REPAIR_LOST);
    view = view_of(&rig);
    repair_health(&view, chunk, &health);
    assert_true(health.lost);
    assert_int_equal(run_to_rest(&rig), 0);
    rig_end(&rig);
}

static void the_fewest_spare_parts_come_first_and_all_sources_pay(void **state)
{
    static const uint16_t ONE_LOST[] = {0, 2, 3, 4, 5, 6};
    struct rig rig;
    struct repair_effect effect;
    struct repair_effect other;
    rig_begin(&rig, 9);
    add_coded(&rig, 10, ONE_LOST);
    add_coded(&rig, 20, FIRST_SIX);
    go_down(&rig, 0);
    go_down(&rig, 1);
    rig.now_ms += GRACE_MS;
    look_at_all(&rig);
    assert_true(next(&rig, &effect));
    assert_int_equal(effect.kind, REPAIR_EFFECT_REBUILD);
    assert_in_range(effect.handle, 21, 22);
    assert_in_range(effect.target, 6, 8);
    assert_false(next(&rig, &other));
    for (uint16_t slot = 0; slot < 9; slot++) {
        assert_int_equal(rig.repair->slots[slot].reads, slot >= 2 && slot <= 5);
    }
    carry_out(&rig, &effect);
    assert_int_equal(run_to_rest(&rig), 5);
    expect_spread(&rig, chunkmap_find(&rig.map, 20), 1, 6);
    rig_end(&rig);
}

static void no_machine_gets_more_than_m_parts(void **state)
{
    static const uint16_t TWO_EACH[] = {0, 1, 3, 4, 6, 7};
    struct rig rig;
    struct repair_status status;
    rig_begin(&rig, 0);
    add_machines(&rig, 3, 3, 1);
    const struct chunk *chunk = add_coded(&rig, 10, TWO_EACH);
    go_down(&rig, 0);
    go_down(&rig, 2);
    server_at(&rig, 1)->duty = REGISTRY_DRAINING;
    rig.now_ms += GRACE_MS;
    assert_int_equal(run_to_rest(&rig), 0);
    status_of(&rig, &status);
    assert_int_equal(shortage_worst(&status.shortages), SHORTAGE_PARTS);
    add_on_machine(&rig, "r0", "new", NULL);
    add_on_machine(&rig, "r0", "new", NULL);
    assert_true(run_to_rest(&rig) > 0);
    expect_spread(&rig, chunk, 2, 6);
    assert_false(
        chunk_find_location(&rig.map, part_of(&rig, chunk, 1), 1, &(enum chunk_location_state){0}));
    rig_end(&rig);
}

static void parts_spread_to_new_machines_and_come_to_rest(void **state)
{
    struct rig rig;
    rig_begin(&rig, 0);
    add_machines(&rig, 3, 2, 3);
    for (uint64_t handle = 10; handle <= 200; handle += 10) {
        add_coded(&rig, handle, FIRST_SIX);
    }
    assert_int_equal(run_to_rest(&rig), 0);
    add_on_machine(&rig, "r0", "a", NULL);
    add_on_machine(&rig, "r1", "b", NULL);
    add_on_machine(&rig, "r2", "c", NULL);
    assert_true(run_to_rest(&rig) > 0);
    for (uint64_t handle = 10; handle <= 200; handle += 10) {
        expect_spread(&rig, chunkmap_find(&rig.map, handle), 1, 2);
    }
    rig_end(&rig);
}

/* The emptiest server of the rack or machine that can take a part may have a sibling. */
static void parts_spread_whichever_servers_are_emptiest(void **state)
{
    static const struct {
        uint32_t machines, disks, racks, machine_max, rack_max;
        uint16_t slots[6];
    } CASES[] = {{7, 1, 3, 1, 2, {0, 3, 6, 1, 2, 5}},
                 {7, 2, 3, 1, 2, {0, 6, 12, 2, 4, 10}},
                 {3, 18, 1, 2, 6, {0, 1, 2, 18, 36, 37}}};
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        uint32_t count = CASES[i].machines * CASES[i].disks;
        for (uint32_t emptiest = 0; emptiest < count; emptiest++) {
            struct rig rig;
            rig_begin(&rig, 0);
            add_machines(&rig, CASES[i].machines, CASES[i].disks, CASES[i].racks);
            for (uint32_t rank = 0; rank < count; rank++) {
                server_at(&rig, (emptiest + rank) % count)->load.used_bytes = rank;
            }
            const struct chunk *chunk = add_coded(&rig, 10, CASES[i].slots);
            assert_true(run_to_rest(&rig) > 0);
            expect_spread(&rig, chunk, CASES[i].machine_max, CASES[i].rack_max);
            rig_end(&rig);
        }
    }
}

static void no_part_moves_while_another_is_missing(void **state)
{
    struct rig rig;
    enum chunk_location_state location;
    rig_begin(&rig, 0);
    add_machines(&rig, 3, 2, 1);
    add_on_machine(&rig, "r0", "a", NULL);
    const struct chunk *chunk = add_coded(&rig, 10, FIRST_SIX);
    look_at_all(&rig);
    assert_int_equal(class_now(&rig, part_of(&rig, chunk, 2)), REPAIR_SPREAD);
    go_down(&rig, 0);
    assert_int_equal(class_now(&rig, part_of(&rig, chunk, 2)), REPAIR_WHOLE);
    server_at(&rig, 2)->duty = REGISTRY_DRAINING;
    assert_int_equal(run_to_rest(&rig), 0);
    rig.now_ms += GRACE_MS;
    assert_true(run_to_rest(&rig) > 0);
    assert_true(chunk_find_location(&rig.map, part_of(&rig, chunk, 0), 6, &location));
    rig_end(&rig);
}

static void a_corrupt_part_is_rebuilt_in_place_if_no_other_server_may_take_it(void **state)
{
    struct rig rig;
    struct repair_effect effect;
    rig_begin(&rig, 6);
    const struct chunk *chunk = add_coded(&rig, 10, FIRST_SIX);
    has(&rig, part_of(&rig, chunk, 4), 4, CHUNK_LOCATION_CORRUPT);
    look_at_all(&rig);
    assert_true(next(&rig, &effect));
    assert_int_equal(effect.kind, REPAIR_EFFECT_REBUILD);
    assert_int_equal(effect.target, 4);
    rig_end(&rig);
}

/* Dropping it would leave a finished part on a server that may get another one next. */
static void a_rebuilt_part_joins_although_a_source_is_down(void **state)
{
    struct rig rig;
    struct repair_effect effect;
    rig_begin(&rig, 7);
    add_coded(&rig, 10, FIRST_SIX);
    go_down(&rig, 5);
    rig.now_ms += GRACE_MS;
    look_at_all(&rig);
    assert_true(next(&rig, &effect));
    go_down(&rig, effect.source);
    carry_out(&rig, &effect);
    look_at_all(&rig);
    assert_true(next(&rig, &effect));
    assert_int_equal(effect.kind, REPAIR_EFFECT_JOIN);
    assert_int_equal(effect.handle, 16);
    rig_end(&rig);
}

/* Nothing rebuilds a part without bytes, so its bad replica must not wait for a good one. */
static void a_bad_replica_of_an_empty_part_is_a_leftover(void **state)
{
    static const enum chunk_location_state BAD[] = {CHUNK_LOCATION_CORRUPT, CHUNK_LOCATION_STALE};
    for (size_t i = 0; i < sizeof(BAD) / sizeof(BAD[0]); i++) {
        struct rig rig;
        rig_begin(&rig, 0);
        add_machines(&rig, 6, 1, 1);
        struct chunk *chunk = add_chunk(&rig, 1, 0, 0);
        const struct layout layout = {
            .first_part = 2, .striping = {.code = FOUR_TWO, .length_bytes = 1, .coded_bytes = 1}};
        assert_int_equal(chunkmap_reserve_parts(&rig.map), GFS_OK);
        chunkmap_attach(&rig.map, chunk, &layout);
        for (uint16_t index = 0; index < 6; index++) {
            struct chunk *part = part_of(&rig, chunk, index);
            struct repair_verdict verdict;
            has(&rig, part, index, BAD[i]);
            const struct repair_view view = view_of(&rig);
            repair_judge(&view, part, &verdict);
            assert_int_equal(verdict.leftovers, index >= 1 && index <= 3);
        }
        rig_end(&rig);
    }
}

/* Its report may bring a part that it has rebuilt just before it lost its connection. */
static void no_part_goes_to_a_server_before_its_report(void **state)
{
    struct rig rig;
    rig_begin(&rig, 0);
    add_machines(&rig, 7, 1, 1);
    struct chunk *chunk = add_coded(&rig, 10, FIRST_SIX);
    chunk_remove_location(&rig.map, part_of(&rig, chunk, 0), 0);
    server_at(&rig, 0)->reported = server_at(&rig, 6)->reported = false;
    assert_int_equal(run_to_rest(&rig), 0);
    server_at(&rig, 6)->reported = true;
    rig.now_ms += 10000;
    assert_true(run_to_rest(&rig) > 0);
    assert_int_equal(chunk_location(&rig.map, part_of(&rig, chunk, 0), 0).server, 6);
    rig_end(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(placement_keeps_to_the_limits),
        cmocka_unit_test(auto_follows_the_machines_but_not_an_outage),
        cmocka_unit_test(a_machine_with_too_many_parts_is_relieved_first),
        cmocka_unit_test(a_part_is_judged_by_its_siblings),
        cmocka_unit_test(the_fewest_spare_parts_come_first_and_all_sources_pay),
        cmocka_unit_test(no_machine_gets_more_than_m_parts),
        cmocka_unit_test(no_part_goes_to_a_server_before_its_report),
        cmocka_unit_test(parts_spread_to_new_machines_and_come_to_rest),
        cmocka_unit_test(parts_spread_whichever_servers_are_emptiest),
        cmocka_unit_test(no_part_moves_while_another_is_missing),
        cmocka_unit_test(a_corrupt_part_is_rebuilt_in_place_if_no_other_server_may_take_it),
        cmocka_unit_test(a_rebuilt_part_joins_although_a_source_is_down),
        cmocka_unit_test(a_bad_replica_of_an_empty_part_is_a_leftover),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
