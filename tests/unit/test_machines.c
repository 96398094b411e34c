/* Machines as failure domains: names, placement, repair, trimming, balancing, metadata copies. */
#include <stdlib.h>

#include "master/cluster/copies/export_ring.h"
#include "repair_rig.h"

/* Server i is on machine i / disks. All are in one rack. */
static void begin(struct rig *rig, uint32_t machines, uint32_t disks)
{
    rig_begin(rig, 0);
    rig->limits.balance_percent = 100;
    for (uint32_t i = 0; i < machines * disks; i++) {
        char name[16];
        snprintf(name, sizeof(name), "m%u", i / disks);
        add_on_machine(rig, "", name, NULL);
    }
}

static struct registry_server *server_at(const struct rig *rig, uint16_t slot)
{
    return registry_get(&rig->registry, slot);
}

static struct spread_score score_of(const struct rig *rig, const struct chunk *chunk)
{
    struct repair_view view = view_of(rig);
    struct repair_health health;
    repair_health(&view, chunk, &health);
    return spread_score(&health.staying, rig->label, NULL, NULL);
}

/* Repairs until nothing is left to do, and returns the number of steps. No step may make the spread
 * of its chunk worse than it was at the start. Handles are below 64. */
static unsigned come_to_rest(struct rig *rig)
{
    struct spread_score first[64];
    for (uint64_t handle = 1; handle < 64; handle++) {
        const struct chunk *chunk = chunkmap_find(&rig->map, handle);
        first[handle] = chunk != NULL && class_now(rig, chunk) >= REPAIR_SPREAD &&
                                class_now(rig, chunk) != REPAIR_SURPLUS
                            ? score_of(rig, chunk)
                            : (struct spread_score){0};
    }
    unsigned steps = 0;
    for (size_t idle = 0; idle <= rig->registry.count; idle++) { /* each light server gets a turn */
        struct repair_effect effect;
        look_at_all(rig);
        while (next(rig, &effect)) {
            carry_out(rig, &effect);
            const struct chunk *chunk = chunkmap_find(&rig->map, effect.handle);
            struct spread_score now = score_of(rig, chunk);
            now.shared = chunk->location_count > chunk->copies ? 0 : now.shared;
            assert_true(spread_compare(label_of(rig, NULL), now, first[effect.handle]) >= 0);
            assert_in_range(++steps, 0, 5000);
            look_at_all(rig);
            idle = 0;
        }
    }
    return steps;
}

static void the_default_machine_is_the_host_part_of_the_address(void **state)
{
    char name[MACHINE_NAME_BYTES];
    machine_name(NULL, "10.0.0.1:7401", name);
    assert_string_equal(name, "10.0.0.1");
    machine_name("", "[fd00::1]:7401", name);
    assert_string_equal(name, "fd00::1");
    machine_name("node-1", "10.0.0.1:7401", name);
    assert_string_equal(name, "node-1");
    assert_true(machine_name_is_valid("ip-10-0-0-1.eu.internal"));
    assert_false(machine_name_is_valid("a b"));
}

static void a_record_without_a_machine_gets_the_default(void **state)
{
    struct rig rig;
    rig_begin(&rig, 1);
    const uint8_t uuid[GFS_UUID_BYTES] = {99};
    const struct registry_record record = {.uuid = uuid, .addr = "10.0.0.1:7402", .rack = ""};
    assert_int_equal(registry_restore(&rig.registry, &record, 0), GFS_OK);
    assert_int_equal(server_at(&rig, 1)->machine_id, server_at(&rig, 0)->machine_id);
    uint32_t up, down;
    registry_count_machines(&rig.registry, &up, &down);
    assert_true(up == 1 && down == 0);
    go_down(&rig, 0);
    registry_count_machines(&rig.registry, &up, &down);
    assert_true(up == 0 && down == 1);
    rig_end(&rig);
}

static struct spread_score place(const struct rig *rig, uint32_t goal, uint64_t *random_state)
{
    const struct placement_want want = {.copies = goal};
    uint16_t slots[GFS_GOAL_MAX];
    struct spread spread = {0};
    assert_int_equal(placement_choose(&rig->registry, &want, random_state, slots), goal);
    for (uint32_t i = 0; i < goal; i++) {
        spread_add(&spread, server_at(rig, slots[i]));
    }
    return spread_score(&spread, 0, NULL, NULL);
}

static void new_chunks_are_spread_over_racks_then_machines(void **state)
{
    struct rig rig;
    uint64_t random_state = 1;
    begin(&rig, 3, 3);
    for (int i = 0; i < 200; i++) {
        assert_int_equal(place(&rig, 3, &random_state).machines, 3);
        assert_int_equal(place(&rig, 6, &random_state).shared, 3);
    }
    /* A second rack of one machine gets one replica, and the others get a machine each. */
    add_on_machine(&rig, "b", "m3", NULL);
    add_on_machine(&rig, "b", "m3", NULL);
    for (int i = 0; i < 200; i++) {
        assert_int_equal(place(&rig, 2, &random_state).racks, 2);
        assert_int_equal(place(&rig, 4, &random_state).machines, 4);
    }
    rig_end(&rig);
}

static void replicas_on_one_machine_are_moved_apart(void **state)
{
    struct rig rig;
    begin(&rig, 3, 3);
    struct chunk *chunk = add_chunk(&rig, 1, 0, 3);
    assert_int_equal(class_now(&rig, chunk), REPAIR_SPREAD);
    assert_int_equal(come_to_rest(&rig), 2 * 3); /* two moves: copy, join, trim */
    assert_int_equal(score_of(&rig, chunk).machines, 3);
    assert_int_equal(chunk->location_count, 3);
    rig_end(&rig);
}

/* A round that went on without a silent replica would make that replica stale. */
static void a_move_never_gives_up_a_good_replica(void **state)
{
    struct rig rig;
    struct repair_effect effect;
    begin(&rig, 3, 2);
    add_chunk(&rig, 1, 0, 3);
    look_at_all(&rig);
    assert_true(next(&rig, &effect));
    carry_out(&rig, &effect);
    unsigned rounds = 0;
    for (; next(&rig, &effect) && effect.kind == REPAIR_EFFECT_JOIN; rounds++) {
        struct repair_view view = view_of(&rig);
        assert_true(effect.strict);
        repair_joined(rig.repair, &view, effect.handle, GFS_ERR_TIMEOUT);
        rig.now_ms += 1000;
    }
    assert_int_equal(rounds, 8);
    rig_end(&rig);
}

static void a_full_machine_still_counts_as_used(void **state)
{
    struct rig rig;
    begin(&rig, 3, 2);
    struct chunk *chunk = add_chunk(&rig, 1, 1, 4);
    server_at(&rig, 0)->load.read_only = server_at(&rig, 1)->load.read_only = true;
    come_to_rest(&rig);
    assert_int_equal(score_of(&rig, chunk).machines, 3);
    rig_end(&rig);
}

static void a_cluster_on_one_machine_is_healthy(void **state)
{
    struct rig rig;
    begin(&rig, 1, 4);
    struct chunk *chunk = add_chunk(&rig, 1, 0, 3);
    assert_int_equal(class_now(&rig, chunk), REPAIR_WHOLE);
    assert_int_equal(come_to_rest(&rig), 0);
    rig_end(&rig);
}

/* The other disks of that machine are the fullest, and still the right place. */
static void a_replica_is_replaced_on_its_own_machine(void **state)
{
    for (int how = 0; how < 3; how++) {
        struct rig rig;
        begin(&rig, 3, 3);
        struct chunk *chunk = add_chunk(&rig, 1, 2, 4);
        has(&rig, chunk, 6, CHUNK_LOCATION_OK);
        add_chunk(&rig, 2, 7, 8)->copies = 1;
        add_chunk(&rig, 3, 8, 9)->copies = 1;
        if (how == 0) {
            duty_drain(server_at(&rig, 6));
        } else if (how == 1) {
            snprintf(server_at(&rig, 6)->load.failing, REGISTRY_FAILING_MAX_BYTES, "EIO");
        } else {
            go_down(&rig, 6);
            rig.now_ms += GRACE_MS;
        }
        come_to_rest(&rig);
        struct repair_status status;
        status_of(&rig, &status);
        assert_int_equal(status.totals.copies_done, 1);
        assert_int_equal(score_of(&rig, chunk).machines, 3);
        rig_end(&rig);
    }
}

static void trimming_keeps_machines_even(void **state)
{
    for (uint32_t goal = 2; goal <= 4; goal++) {
        struct rig rig;
        begin(&rig, 2, 3);
        struct chunk *chunk = add_chunk(&rig, 1, 0, 6);
        chunk->copies = goal;
        for (uint16_t slot = 3; slot < 6; slot++) { /* the second machine is fuller */
            server_at(&rig, slot)->load.capacity_bytes /= 100;
        }
        come_to_rest(&rig);
        assert_int_equal(chunk->location_count, goal);
        assert_int_equal(score_of(&rig, chunk).machines, 2);
        assert_int_equal(score_of(&rig, chunk).shared, goal - 2);
        rig_end(&rig);
    }
}

static void add_random_chunk(struct rig *rig, uint64_t handle, uint64_t *random_state)
{
    struct chunk *chunk = add_chunk(rig, handle, 0, 0);
    chunk->copies = 1 + placement_random(random_state) % 4;
    chunkmap_set_length(&rig->map, chunk, 1u << 30);
    for (uint64_t left = 1 + placement_random(random_state) % 5; left > 0; left--) {
        has(rig, chunk, (uint16_t)(placement_random(random_state) % 4), CHUNK_LOCATION_OK);
    }
}

/* Also with labels, full and slow servers, and machines that claim to be in several racks. */
static void spreading_and_balancing_come_to_rest(void **state)
{
    static const char *const NAMES[] = {"a", "b", "c", "d"};
    for (uint64_t seed = 1; seed <= 200; seed++) {
        uint64_t random = seed;
        bool tidy = seed % 2 == 0;
        uint32_t machines = 0;
        struct rig rig;
        rig_begin(&rig, 0);
        rig.limits.balance_percent = 1;
        for (uint16_t i = 0, count = 6 + seed % 5; i < count; i++) {
            uint64_t machine = placement_random(&random) % 4;
            uint64_t rack = tidy ? machine % (1 + seed % 3) : placement_random(&random) % 3;
            add_on_machine(&rig, NAMES[rack], NAMES[machine],
                           placement_random(&random) % 2 ? "x" : "");
            server_at(&rig, i)->load.read_only = !tidy && placement_random(&random) % 8 == 0;
            server_at(&rig, i)->slow = !tidy && placement_random(&random) % 8 == 0;
            machines |= 1u << machine;
        }
        assert_true(seed % 4 != 1 || label_parse("x", 1, &rig.label));
        assert_true(seed % 4 != 2 || label_parse("x", 1, &rig.label));
        rig.racks = seed / 4 % 4;
        for (uint64_t handle = 1; handle <= 12; handle++) {
            add_random_chunk(&rig, handle, &random);
        }
        come_to_rest(&rig);
        for (uint64_t handle = 1; handle <= 12; handle++) {
            const struct chunk *chunk = chunkmap_find(&rig.map, handle);
            uint32_t possible = (uint32_t)__builtin_popcount(machines);
            assert_int_not_equal(class_now(&rig, chunk), REPAIR_SPREAD);
            assert_true(!tidy || score_of(&rig, chunk).machines ==
                                     (chunk->copies < possible ? chunk->copies : possible));
        }
        rig_end(&rig);
    }
}

static void metadata_copies_are_on_different_machines(void **state)
{
    for (uint32_t machines = 1; machines <= 4; machines++) {
        static struct export_ring ring = {.slot_count = 12};
        for (size_t slot = 0; slot < ring.slot_count; slot++) {
            ring.hashes[slot] = export_hash(&slot, sizeof(slot));
            ring.machines[slot] = slot % machines;
        }
        for (uint8_t i = 0; i < 200; i++) {
            const uint8_t key[] = {RECORD_KIND_SERVER, i};
            uint16_t slots[EXPORT_SERVERS_MAX];
            uint32_t used = 0;
            assert_int_equal(export_ring_owners(&ring, key, 2, slots), EXPORT_COPIES);
            assert_true(slots[0] != slots[1] && slots[0] != slots[2] && slots[1] != slots[2]);
            for (size_t j = 0; j < EXPORT_COPIES; j++) {
                used |= 1u << slots[j] % machines;
            }
            assert_int_equal(__builtin_popcount(used), machines < 3 ? machines : 3);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_default_machine_is_the_host_part_of_the_address),
        cmocka_unit_test(a_record_without_a_machine_gets_the_default),
        cmocka_unit_test(new_chunks_are_spread_over_racks_then_machines),
        cmocka_unit_test(replicas_on_one_machine_are_moved_apart),
        cmocka_unit_test(a_move_never_gives_up_a_good_replica),
        cmocka_unit_test(a_full_machine_still_counts_as_used),
        cmocka_unit_test(a_cluster_on_one_machine_is_healthy),
        cmocka_unit_test(a_replica_is_replaced_on_its_own_machine),
        cmocka_unit_test(trimming_keeps_machines_even),
        cmocka_unit_test(spreading_and_balancing_come_to_rest),
        cmocka_unit_test(metadata_copies_are_on_different_machines),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
