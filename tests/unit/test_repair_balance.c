/* Chunks move from full servers to empty ones, and come to rest. */
#include "repair_rig.h"

/* Carries out all there is to do, looking again and again; returns how many copies joined. */
static uint32_t run_to_the_end(struct rig *rig)
{
    struct repair_effect effect;
    uint32_t joined = 0, idle = 0;
    while (idle < 3 + rig->registry.count) {
        look_at_all(rig);
        idle = next(rig, &effect) ? 0 : idle + 1;
        if (idle == 0) {
            joined += effect.kind == REPAIR_EFFECT_JOIN;
            carry_out(rig, &effect);
        }
        assert_in_range(joined, 0, 1000);
    }
    return joined;
}

static uint32_t count_on(const struct rig *rig, uint16_t slot)
{
    uint32_t at = 0, count = 0;
    const struct chunk *chunk;
    enum chunk_location_state state;
    while ((chunk = chunkmap_walk(&rig->map, &at)) != NULL) {
        count += chunk_find_location(&rig->map, chunk, slot, &state);
    }
    return count;
}

static void new_server_is_filled_until_all_are_even(void **state)
{
    struct rig rig;
    rig_begin(&rig, 4);
    for (uint16_t i = 0; i < 4; i++) {
        registry_get(&rig.registry, i)->load.capacity_bytes = 200 * MIB;
    }
    rig.limits.balance_percent = 5;
    for (uint64_t i = 1; i <= 100; i++) {
        add_chunk(&rig, i, 0, 3);
    }
    uint32_t moved = run_to_the_end(&rig);
    assert_in_range(moved, 60, 80);
    for (uint16_t i = 0; i < 4; i++) {
        assert_in_range(count_on(&rig, i), 64, 86); /* 75, and 10 of 200 more or less */
    }
    assert_int_equal(run_to_the_end(&rig), 0);
    rig_end(&rig);
}

static void balance_never_costs_a_rack(void **state)
{
    struct rig rig;
    rig_begin(&rig, 0);
    for (int i = 0; i < 4; i++) {
        add_server(&rig, i < 2 ? "a" : i == 2 ? "b" : "c");
        registry_get(&rig.registry, (uint16_t)i)->load.capacity_bytes = 200 * MIB;
    }
    rig.limits.balance_percent = 5;
    for (uint64_t i = 1; i <= 100; i++) { /* a, b, c: the second of a is empty */
        struct chunk *chunk = add_chunk(&rig, i, 1, 4);
        assert_int_equal(class_now(&rig, chunk), REPAIR_WHOLE);
    }
    (void)run_to_the_end(&rig);
    assert_in_range(count_on(&rig, 0), 40, 60); /* half of what the other had */
    assert_int_equal(count_on(&rig, 2), 100);
    assert_int_equal(count_on(&rig, 3), 100);
    rig_end(&rig);
}

static void set_capacities(struct rig *rig, uint64_t bytes)
{
    for (size_t i = 0; i < rig->registry.count; i++) {
        rig->registry.servers[i]->load.capacity_bytes = bytes;
    }
}

/* Those that were moved are still on full servers too, and the walk meets them first. */
static void chunks_that_cannot_move_do_not_hold_up_others(void **state)
{
    struct rig rig;
    rig_begin(&rig, 4);
    set_capacities(&rig, 500 * MIB);
    rig.limits.balance_percent = 5;
    for (uint64_t i = 1; i <= 400; i++) {
        add_chunk(&rig, i, 0, 3);
    }
    (void)run_to_the_end(&rig);
    assert_in_range(count_on(&rig, 3), 275, 300);
    rig_end(&rig);
}

static void balance_goes_on_beside_an_empty_server_that_can_take_nothing(void **state)
{
    struct rig rig;
    struct repair_status status;
    rig_begin(&rig, 1);
    for (int i = 0; i < 4; i++) {
        add_labelled(&rig, "", "x");
    }
    assert_true(label_parse("x", 1, &rig.label));
    set_capacities(&rig, 200 * MIB);
    rig.limits.balance_percent = 5;
    for (uint64_t i = 1; i <= 100; i++) {
        add_chunk(&rig, i, 1, 4);
    }
    (void)run_to_the_end(&rig);
    assert_int_equal(count_on(&rig, 0), 0);
    assert_in_range(count_on(&rig, 4), 64, 86);
    status_of(&rig, &status);
    assert_int_equal(status.chunks[REPAIR_BALANCE], 0);
    rig_end(&rig);
}

static void chunks_larger_than_the_margin_come_to_rest(void **state)
{
    struct rig rig;
    rig_begin(&rig, 4);
    set_capacities(&rig, 1000 * MIB);
    rig.limits.balance_percent = 5;
    for (uint64_t i = 1; i <= 5; i++) {
        chunkmap_set_length(&rig.map, add_chunk(&rig, i, 0, 3), 64 * MIB);
    }
    assert_in_range(run_to_the_end(&rig), 3, 4);
    for (uint16_t i = 0; i < 4; i++) {
        assert_in_range(count_on(&rig, i), 3, 4);
    }
    assert_int_equal(run_to_the_end(&rig), 0);
    rig_end(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(new_server_is_filled_until_all_are_even),
        cmocka_unit_test(balance_never_costs_a_rack),
        cmocka_unit_test(chunks_that_cannot_move_do_not_hold_up_others),
        cmocka_unit_test(balance_goes_on_beside_an_empty_server_that_can_take_nothing),
        cmocka_unit_test(chunks_larger_than_the_margin_come_to_rest),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
