/* What a file must survive, the layout that follows from it, and placement that keeps to it. */
#include "repair_rig.h"

#include "master/chunks/coding/convert.h"

#define AUTO CODE_NUMBER_AUTO

static void add_machine(struct rig *rig, uint32_t number, uint32_t disks, uint32_t rack_number)
{
    char machine[16];
    char rack[16];
    (void)snprintf(machine, sizeof(machine), "m%u", number);
    (void)snprintf(rack, sizeof(rack), "r%u", rack_number);
    for (uint32_t i = 0; i < disks; i++) {
        add_on_machine(rig, rack, machine, NULL);
    }
}

static void plans_follow_the_rules(void **state)
{
    static const struct {
        uint16_t machines, disks, racks;
        struct safety_policy policy;
        uint16_t code, copies;
        struct safety safety;
    } CASES[] = {
        {1, 3, 1, {.goal = 3}, 0, 3, {2, 0, 0}},
        {6, 1, 3, {.goal = 3}, 0, 3, {2, 2, 1}},
        {6, 1, 3, {.goal = 3, .racks = 3}, 0, 3, {2, 2, 2}},
        {6, 1, 3, {.goal = 3, .code = AUTO}, 0x402, 3, {2, 2, 1}},
        {12, 1, 3, {.goal = 3, .code = AUTO}, 0x402, 3, {2, 2, 1}},
        {12, 1, 4, {.goal = 3, .code = AUTO}, 0x803, 4, {2, 2, 1}},
        {12, 1, 3, {.goal = 3, .code = AUTO, .racks = 1}, 0x803, 4, {2, 2, 0}},
        {12, 1, 2, {.goal = 3, .code = AUTO}, 0x202, 3, {2, 2, 1}},
        {12, 1, 3, {.goal = 3, .code = AUTO, .racks = 3}, 0, 3, {2, 2, 2}},
        {12, 1, 6, {.goal = 3, .code = AUTO, .racks = 3}, 0x402, 3, {2, 2, 2}},
        {6, 1, 1, {.goal = 5, .code = AUTO}, 0x204, 5, {4, 4, 0}},
        {12, 1, 1, {.goal = 6, .code = AUTO}, 0, 6, {5, 5, 0}},
        {3, 1, 1, {.goal = 1, .code = AUTO}, 0, 3, {2, 2, 0}},
        {1, 1, 1, {.goal = 1, .code = AUTO}, 0, 1, {0, 0, 0}},
        {6, 1, 1, {.goal = 1, .code = 0x402}, 0x402, 3, {2, 2, 0}},
        {6, 1, 1, {.goal = 5, .code = 0x402}, 0, 5, {4, 4, 0}},
        {6, 1, 2, {.goal = 3, .code = 0x402}, 0, 3, {2, 2, 1}},
        {3, 1, 1, {.goal = 3, .code = 0x201}, 0x201, 3, {1, 1, 0}},
        {3, 1, 1, {.goal = 3, .code = 0x201, .nearer_goal = 3}, 0, 3, {2, 2, 0}},
        {3, 2, 1, {.goal = 3, .code = 0x402}, 0x402, 3, {2, 1, 0}},
        {3, 2, 1, {.goal = 3, .code = 0x402, .nearer_goal = 3}, 0, 3, {2, 2, 0}},
    };
    for (size_t i = 0; i < sizeof(CASES) / sizeof(CASES[0]); i++) {
        struct rig rig;
        rig_begin(&rig, 0);
        for (uint32_t machine = 0; machine < CASES[i].machines; machine++) {
            add_machine(&rig, machine, CASES[i].disks, machine % CASES[i].racks);
        }
        const struct safety_plan plan = safety_plan(&rig.registry, &CASES[i].policy);
        if (code_number(plan.code) != CASES[i].code || plan.copies != CASES[i].copies ||
            memcmp(&plan.safety, &CASES[i].safety, sizeof(plan.safety)) != 0) {
            fail_msg("case %zu: code %x, %u copies, survives %u, %u, %u", i, code_number(plan.code),
                     plan.copies, plan.safety.servers, plan.safety.machines, plan.safety.racks);
        }
        assert_int_equal(plan.refusal != SAFETY_ACCEPTED,
                         CASES[i].policy.code != 0 && CASES[i].code == 0);
        rig_end(&rig);
    }
}

/* By trying every set of failures: the most racks, or machines, that may fail. */
static uint32_t count_survived(const struct spread *spread, uint32_t spare, bool by_rack)
{
    uint32_t survived = spare;
    for (uint32_t set = 1; set < 1U << spread->count; set++) {
        struct spread lost = {0};
        for (uint32_t i = 0; i < spread->count; i++) {
            if (set >> i & 1) {
                spread_add(&lost, spread->servers[i]);
            }
        }
        if (lost.count == spare + 1) {
            const struct spread_score score = spread_score(&lost, 0, NULL, NULL);
            uint32_t domains = by_rack ? score.racks : score.machines;
            survived = domains - 1 < survived ? domains - 1 : survived;
        }
    }
    return survived;
}

static void expect_placed(struct rig *rig, const struct safety_plan *plan, uint64_t *random_state)
{
    uint32_t count = code_parts(plan->code);
    const struct placement_want want = {.copies = count,
                                        .least = count,
                                        .code = plan->code,
                                        .safety = plan->safety};
    uint16_t slots[GFS_GOAL_MAX];
    struct spread spread = {0};
    assert_int_equal(placement_choose(&rig->registry, &want, random_state, slots), count);
    for (uint32_t i = 0; i < count; i++) {
        spread_add(&spread, registry_get(&rig->registry, slots[i]));
    }
    const struct safety safety = safety_of(&spread, plan->code.parity);
    assert_int_equal(safety.machines, count_survived(&spread, plan->code.parity, false));
    assert_int_equal(safety.racks, count_survived(&spread, plan->code.parity, true));
    assert_true(safety_meets(safety, plan->safety));
}

static void placement_reaches_every_plan_on_uneven_clusters(void **state)
{
    static const uint32_t CODES[] = {AUTO, AUTO, 0x201, 0x202, 0x402, 0x403, 0x404, 0x803};
    uint32_t placed = 0;
    for (uint64_t seed = 1; seed <= 1500; seed++) {
        struct rig rig;
        uint64_t random_state = seed;
        uint32_t machines = 1 + placement_random(&random_state) % 14;
        uint32_t racks = 1 + placement_random(&random_state) % 7;
        rig_begin(&rig, 0);
        for (uint32_t i = 0; i < machines; i++) {
            add_machine(&rig, i, 1 + placement_random(&random_state) % 4,
                        placement_random(&random_state) % racks);
        }
        const struct safety_policy policy = {.code = CODES[placement_random(&random_state) % 8],
                                             .goal = 1 + placement_random(&random_state) % 5,
                                             .racks = placement_random(&random_state) % 4};
        const struct safety_plan plan = safety_plan(&rig.registry, &policy);
        struct safety best;
        if (plan.code.data != 0 && safety_of_code(&rig.registry, plan.code, 0, 0, &best)) {
            assert_true(policy.goal <= 3 || plan.code.parity + 1U >= policy.goal);
            assert_true(plan.copies > plan.code.parity);
            expect_placed(&rig, &plan, &random_state);
            placed++;
        }
        rig_end(&rig);
    }
    assert_true(placed > 300);
}

static void parts_wait_while_an_outage_would_crowd_them(void **state)
{
    struct rig rig;
    uint16_t slots[GFS_GOAL_MAX];
    uint64_t random_state = 1;
    rig_begin(&rig, 0);
    for (uint32_t i = 0; i < 6; i++) {
        add_machine(&rig, i, 2, 0);
    }
    go_down(&rig, 0);
    go_down(&rig, 1);
    const struct safety_plan plan =
        safety_plan(&rig.registry, &(struct safety_policy){.code = AUTO, .goal = 3});
    const struct placement_want want = {.copies = 6,
                                        .least = 6,
                                        .code = plan.code,
                                        .safety = plan.safety};
    assert_int_equal(code_number(plan.code), 0x402);
    assert_int_equal(placement_choose(&rig.registry, &want, &random_state, slots), 0);
    rig_end(&rig);
}

static void the_quiet_time_doubles_up_to_its_limit(void **state)
{
    assert_int_equal(convert_quiet_ms(1, 86400000), 10000);
    assert_int_equal(convert_quiet_ms(4, 86400000), 80000);
    assert_int_equal(convert_quiet_ms(UINT16_MAX, 86400000), 86400000);
    assert_int_equal(convert_quiet_ms(1, 0), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(plans_follow_the_rules),
        cmocka_unit_test(placement_reaches_every_plan_on_uneven_clusters),
        cmocka_unit_test(parts_wait_while_an_outage_would_crowd_them),
        cmocka_unit_test(the_quiet_time_doubles_up_to_its_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
