/* Placement by sampling: as safe as a full scan, at a cost that does not grow with the cluster. */
#include "large_rig.h"

#define SERVERS (REGISTRY_SERVERS_MAX < 10000U ? REGISTRY_SERVERS_MAX : 10000U)
#define LABEL   77U
#define CHUNKS  10U

static struct rig rig;
static struct topology *cache;
static uint64_t random_state;

static int setup(void **state)
{
    large_begin(&rig, SERVERS, 1);
    return 0;
}

static int teardown(void **state)
{
    topology_free(cache);
    rig_end(&rig);
    return 0;
}

/* Only every n-th server has the label, or free space. */
static void arrange(uint32_t racks, uint64_t label, uint32_t label_step, uint32_t free_step)
{
    for (uint32_t i = 0; i < SERVERS; i++) {
        struct registry_server *server = rig.registry.servers[i];
        server->rack_id = (uint16_t)(i * racks / SERVERS);
        server->labels[0] = label;
        server->label_count = i % label_step == 0;
        server->load.read_only = i % free_step != 0;
    }
    rig.now_ms += TOPOLOGY_LIFE_MS;
}

/* Checks each choice against all servers. Returns the servers visited for one choice. */
static uint64_t place(struct placement_want want)
{
    uint16_t slots[LAYOUT_SERVERS_MAX];
    size_t count = placement_choose(&rig.registry, &want, &random_state, slots);
    want.topology = topology_refresh(&cache, &rig.registry, rig.now_ms);
    uint64_t before = topology_visits(cache);
    for (uint32_t chunk = 0; chunk < CHUNKS; chunk++) {
        struct spread others = {0};
        const struct topology_search costs = {.others = &others,
                                              .code = want.code,
                                              .policy = {.label = want.label}};
        assert_int_equal(placement_choose(&rig.registry, &want, &random_state, slots), count);
        for (size_t i = 0; i < count; i++) {
            const struct registry_server *chosen = rig.registry.servers[slots[i]];
            uint32_t least = UINT32_MAX;
            for (uint32_t slot = 0; slot < SERVERS; slot++) {
                const struct registry_server *server = rig.registry.servers[slot];
                if (registry_takes_chunks(server) && registry_may_hold(server, want.label) &&
                    !spread_has(&others, server)) {
                    least = min_u64(least, topology_search_cost(&costs, server));
                }
            }
            assert_true(registry_takes_chunks(chosen) && registry_may_hold(chosen, want.label));
            assert_int_equal(topology_search_cost(&costs, chosen), least);
            spread_add(&others, chosen);
        }
    }
    return (topology_visits(cache) - before) / CHUNKS / want.copies;
}

static void a_sample_spreads_as_well_as_a_full_scan(void **state)
{
    static const uint32_t RACKS[] = {1, 2, 5, 40};
    static const struct {
        uint64_t label;
        uint32_t label_step, free_step;
    } CASES[] = {
        {0, 1, 1},           {0, 1, SERVERS / 12},
        {LABEL, 4, 1},       {LABEL, SERVERS / 3 + 1, 1},
        {LABEL, SERVERS, 1}, {LABEL_ENCRYPTED, SERVERS / 3 + 1, 1},
    };
    for (size_t i = 0; i < sizeof(RACKS) / sizeof(RACKS[0]); i++) {
        for (size_t j = 0; j < sizeof(CASES) / sizeof(CASES[0]); j++) {
            uint64_t label = CASES[j].label;
            arrange(RACKS[i], label, CASES[j].label_step, CASES[j].free_step);
            assert_in_range(place((struct placement_want){.copies = 3, .label = label}), 1, 100);
            assert_in_range(
                place((struct placement_want){.copies = 11, .label = label, .code = {8, 3}}), 1,
                100);
        }
    }
}

static void the_only_server_of_a_second_rack_is_found(void **state)
{
    arrange(1, 0, 1, 1);
    rig.registry.servers[1234]->rack_id = 1;
    (void)place((struct placement_want){.copies = 3});
}

static void a_server_that_filled_up_since_it_was_listed_is_not_chosen(void **state)
{
    arrange(40, LABEL, SERVERS / 3 + 1, 1);
    (void)place((struct placement_want){.copies = 3, .label = LABEL});
    rig.registry.servers[0]->load.read_only = true;
    (void)place((struct placement_want){.copies = 3, .label = LABEL});
}

static void there_may_be_more_labels_than_the_cache_holds(void **state)
{
    arrange(40, 0, 1, 1);
    for (uint32_t i = 0; i < SERVERS; i++) {
        rig.registry.servers[i]->labels[0] = 1 + i % 40;
    }
    for (uint64_t label = 1; label <= 40; label++) {
        (void)place((struct placement_want){.copies = 3, .label = label});
    }
}

static void all_servers_get_a_similar_share(void **state)
{
    arrange(40, 0, 1, 1);
    const struct placement_want want = {.copies = 1,
                                        .topology =
                                            topology_refresh(&cache, &rig.registry, rig.now_ms)};
    for (uint32_t i = 0; i < 10 * SERVERS; i++) {
        uint16_t slots[LAYOUT_SERVERS_MAX];
        assert_int_equal(placement_choose(&rig.registry, &want, &random_state, slots), 1);
        placement_note(&rig.registry, slots[0]);
    }
    for (uint32_t i = 0; i < SERVERS; i++) {
        assert_in_range(rig.registry.servers[i]->recent / 256, 8, 12);
    }
}

static void entries_expire_with_time_and_when_a_server_leaves(void **state)
{
    const struct safety_policy policy = {.goal = 3};
    for (uint32_t racks = 1; racks <= 2; racks++) {
        arrange(racks, 0, 1, 1);
        struct topology *topology = topology_refresh(&cache, &rig.registry, rig.now_ms);
        assert_int_equal(topology_plan(topology, &rig.registry, &policy).safety.racks, racks - 1);
        assert_int_equal(topology_space(topology, &rig.registry).writable_servers, SERVERS);
    }
    go_down(&rig, 5);
    struct topology *topology = topology_refresh(&cache, &rig.registry, rig.now_ms);
    assert_int_equal(topology_space(topology, &rig.registry).writable_servers, SERVERS - 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_sample_spreads_as_well_as_a_full_scan),
        cmocka_unit_test(the_only_server_of_a_second_rack_is_found),
        cmocka_unit_test(a_server_that_filled_up_since_it_was_listed_is_not_chosen),
        cmocka_unit_test(there_may_be_more_labels_than_the_cache_holds),
        cmocka_unit_test(all_servers_get_a_similar_share),
        cmocka_unit_test(entries_expire_with_time_and_when_a_server_leaves),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
