/* What wants repair, in what order and how fast; over a chunk map and servers, without a cluster.
 */
#include <stdlib.h>

#include "repair_rig.h"

/* ---- one chunk ----------------------------------------------------------------------------- */

static void classes_follow_the_good_copies_left(void **state)
{
    struct rig rig;
    rig_begin(&rig, 6);
    struct chunk *chunk = add_chunk(&rig, 1, 0, 3);
    assert_int_equal(class_now(&rig, chunk), REPAIR_WHOLE);
    chunk->copies = 5;
    assert_int_equal(class_now(&rig, chunk), REPAIR_LOW);
    chunk->copies = 3;
    has(&rig, chunk, 2, CHUNK_LOCATION_STALE);
    assert_int_equal(class_now(&rig, chunk), REPAIR_FEW);
    has(&rig, chunk, 1, CHUNK_LOCATION_CORRUPT);
    assert_int_equal(class_now(&rig, chunk), REPAIR_LAST);
    has(&rig, chunk, 0, CHUNK_LOCATION_INCOMING);
    assert_int_equal(class_now(&rig, chunk), REPAIR_LOST);
    chunkmap_set_length(&rig.map, chunk, 0);
    assert_int_equal(class_now(&rig, chunk), REPAIR_WHOLE);
    rig_end(&rig);
}

static void server_that_went_away_is_waited_for(void **state)
{
    struct rig rig;
    rig_begin(&rig, 6);
    struct chunk *chunk = add_chunk(&rig, 1, 0, 3);
    go_down(&rig, 2);
    assert_int_equal(class_now(&rig, chunk), REPAIR_AWAITED);
    rig.now_ms += GRACE_MS;
    assert_int_equal(class_now(&rig, chunk), REPAIR_FEW);
    registry_get(&rig.registry, 2)->duty = REGISTRY_MAINTENANCE;
    registry_get(&rig.registry, 2)->maintenance_until_ms = rig.now_ms + 1;
    assert_int_equal(class_now(&rig, chunk), REPAIR_AWAITED);
    rig.now_ms++;
    assert_int_equal(class_now(&rig, chunk), REPAIR_FEW);
    rig_end(&rig);
}

static void replica_on_a_failing_disk_does_not_count_and_can_be_copied(void **state)
{
    struct rig rig;
    rig_begin(&rig, 6);
    struct chunk *chunk = add_chunk(&rig, 1, 0, 3);
    strcpy(registry_get(&rig.registry, 0)->load.failing, "EIO");
    assert_int_equal(class_now(&rig, chunk), REPAIR_FEW);
    strcpy(registry_get(&rig.registry, 1)->load.failing, "EIO");
    strcpy(registry_get(&rig.registry, 2)->load.failing, "EIO");
    assert_int_equal(class_now(&rig, chunk), REPAIR_LAST);
    struct repair_effect effect;
    look_at_all(&rig);
    assert_true(next(&rig, &effect));
    assert_in_range(effect.source, 0, 2);
    registry_get(&rig.registry, 0)->load.hangs = true;
    registry_get(&rig.registry, 1)->load.hangs = true;
    registry_get(&rig.registry, 2)->load.hangs = true;
    assert_int_equal(class_now(&rig, chunk), REPAIR_LOST);
    rig_end(&rig);
}

static void chunk_with_one_copy_left_is_not_made_to_wait(void **state)
{
    struct rig rig;
    rig_begin(&rig, 6);
    struct chunk *chunk = add_chunk(&rig, 1, 0, 3);
    go_down(&rig, 1);
    go_down(&rig, 2);
    assert_int_equal(class_now(&rig, chunk), REPAIR_LAST);
    rig.limits.last_from_ms = rig.now_ms + 1; /* the master has just started */
    assert_int_equal(class_now(&rig, chunk), REPAIR_AWAITED);
    go_down(&rig, 0);
    assert_int_equal(class_now(&rig, chunk), REPAIR_AWAITED);
    rig.now_ms += GRACE_MS;
    assert_int_equal(class_now(&rig, chunk), REPAIR_LOST);
    rig_end(&rig);
}

static void replicas_of_a_drained_server_are_copied_first_and_then_go(void **state)
{
    struct rig rig;
    struct repair_effect effect;
    rig_begin(&rig, 4);
    struct chunk *chunk = add_chunk(&rig, 1, 0, 3);
    registry_get(&rig.registry, 1)->duty = REGISTRY_DRAINING;
    assert_int_equal(class_now(&rig, chunk), REPAIR_DRAIN);
    look_at_all(&rig);
    assert_true(next(&rig, &effect));
    assert_int_equal(effect.target, 3);
    carry_out(&rig, &effect);
    assert_true(next(&rig, &effect));
    assert_int_equal(effect.kind, REPAIR_EFFECT_JOIN);
    carry_out(&rig, &effect);
    assert_int_equal(class_now(&rig, chunk), REPAIR_SURPLUS);
    assert_true(next(&rig, &effect));
    assert_int_equal(effect.kind, REPAIR_EFFECT_TRIM);
    assert_int_equal(effect.target, 1);
    carry_out(&rig, &effect);
    assert_int_equal(class_now(&rig, chunk), REPAIR_WHOLE);
    assert_false(next(&rig, &effect));
    rig_end(&rig);
}

static void new_rack_is_used_and_the_doubled_one_relieved(void **state)
{
    struct rig rig;
    struct repair_effect effect;
    rig_begin(&rig, 0);
    for (int i = 0; i < 4; i++) {
        add_server(&rig, i < 2 ? "a" : "b");
    }
    struct chunk *chunk = add_chunk(&rig, 1, 0, 3);
    assert_int_equal(class_now(&rig, chunk), REPAIR_WHOLE);
    add_server(&rig, "c");
    assert_int_equal(class_now(&rig, chunk), REPAIR_SPREAD);
    look_at_all(&rig);
    for (int i = 0; i < 3; i++) {
        assert_true(next(&rig, &effect));
        assert_int_equal(effect.kind, i);
        assert_int_equal(effect.target, i == 2 ? effect.target : 4);
        carry_out(&rig, &effect);
    }
    assert_in_range(effect.target, 0, 1); /* of rack a */
    assert_int_equal(class_now(&rig, chunk), REPAIR_WHOLE);
    rig_end(&rig);
}

static void a_chunk_comes_to_servers_with_its_label(void **state)
{
    struct rig rig;
    struct repair_effect effect;
    rig_begin(&rig, 0);
    for (int i = 0; i < 6; i++) {
        add_labelled(&rig, "", i < 3 ? "hdd" : "ssd,fast");
    }
    struct chunk *chunk = add_chunk(&rig, 1, 1, 4);
    assert_int_equal(class_now(&rig, chunk), REPAIR_WHOLE);
    assert_true(label_parse("fast", 4, &rig.label));
    assert_int_equal(class_now(&rig, chunk), REPAIR_SPREAD);
    for (int i = 0; i < 6; i++) {
        look_at_all(&rig);
        assert_true(next(&rig, &effect));
        assert_int_equal(effect.kind, i % 3);
        assert_in_range(effect.target, i % 3 == 2 ? 1 : 4, i % 3 == 2 ? 2 : 5);
        carry_out(&rig, &effect);
    }
    assert_int_equal(class_now(&rig, chunk), REPAIR_WHOLE);
    /* With less of them than wanted the rest is anywhere, and nothing moves for ever. */
    assert_true(label_parse("nobody", 6, &rig.label));
    assert_int_equal(class_now(&rig, chunk), REPAIR_WHOLE);
    rig_end(&rig);
}

/* Whatever racks and labels servers have: a chunk is moved a few times, and then it is whole. */
static void every_placement_comes_to_rest(void **state)
{
    for (unsigned seed = 1; seed <= 300; seed++) {
        static const char *const racks[] = {"a", "b", "c"}, *const labels[] = {"", "x", "y", "x,y"};
        struct rig rig;
        struct repair_effect effect;
        srand(seed);
        rig_begin(&rig, 0);
        rig.limits.balance_percent = 100;
        uint32_t servers = 4 + (uint32_t)rand() % 5;
        for (uint32_t i = 0; i < servers; i++) {
            add_labelled(&rig, racks[rand() % 3], labels[rand() % 4]);
        }
        assert_true(label_parse("x", 1, &rig.label));
        struct chunk *chunk = add_chunk(&rig, 1, 0, 1 + (uint16_t)rand() % 4);
        unsigned steps = 0;
        look_at_all(&rig);
        while (next(&rig, &effect)) {
            carry_out(&rig, &effect);
            look_at_all(&rig);
            if (++steps > 60) {
                fail_msg("seed %u: it moves and moves", seed);
            }
        }
        assert_int_equal(class_now(&rig, chunk), REPAIR_WHOLE);
        struct repair_view view = view_of(&rig);
        struct repair_health health;
        repair_health(&view, chunk, &health);
        assert_int_equal(repair_misplaced(&view, chunk, &health), REPAIR_WELL_PLACED);
        rig_end(&rig);
    }
}

/* More than its goal, behind everything that is in danger, and no more than there are servers. */
static void hot_chunk_gets_one_more_and_loses_it_when_it_has_cooled(void **state)
{
    static const struct heat_limits LIMITS = {.reads_s = 10,
                                              .extra_max = 4,
                                              .cool_ms = 1000,
                                              .chunk_count = 10};
    struct rig rig;
    struct repair_effect effect;
    rig_begin(&rig, 4);
    assert_int_equal(heat_new(&rig.heat), GFS_OK);
    struct chunk *chunk = add_chunk(&rig, 1, 0, 3);
    for (uint64_t ms = 0; ms <= HEAT_RISE_MS; ms += 1000) {
        heat_told(rig.heat, &LIMITS, 0, 1, 3, 1000, NOW_MS + ms);
        heat_tick(rig.heat, &LIMITS, NOW_MS + ms);
    }
    assert_int_equal(class_now(&rig, chunk), REPAIR_HOT);
    look_at_all(&rig);
    for (int i = 0; i < 2; i++) {
        assert_true(next(&rig, &effect));
        assert_int_equal(effect.kind, i == 0 ? REPAIR_EFFECT_SLICE : REPAIR_EFFECT_JOIN);
        assert_int_equal(effect.target, 3);
        carry_out(&rig, &effect);
    }
    assert_int_equal(class_now(&rig, chunk), REPAIR_WHOLE); /* there is no fifth server */
    heat_tick(rig.heat, &LIMITS, NOW_MS + 60000);
    heat_tick(rig.heat, &LIMITS, NOW_MS + 70000);
    assert_int_equal(class_now(&rig, chunk), REPAIR_SURPLUS);
    look_at_all(&rig);
    assert_true(next(&rig, &effect));
    assert_int_equal(effect.kind, REPAIR_EFFECT_TRIM);
    heat_free(rig.heat);
    rig.heat = NULL;
    rig_end(&rig);
}

static void fullest_goes_first_where_racks_are_alike(void **state)
{
    struct rig rig;
    rig_begin(&rig, 4);
    struct chunk *chunk = add_chunk(&rig, 1, 0, 4);
    struct chunk *other = add_chunk(&rig, 2, 2, 3);
    chunkmap_set_length(&rig.map, other, 200 * MIB);
    look_at_all(&rig);
    struct repair_view view = view_of(&rig);
    assert_int_equal(class_now(&rig, chunk), REPAIR_SURPLUS);
    assert_int_equal(repair_victim(rig.repair->slots, &view, chunk), 2);
    rig_end(&rig);
}

/* ---- order --------------------------------------------------------------------------------- */

static void last_copies_are_all_made_before_others_begin(void **state)
{
    struct rig rig;
    struct repair_effect effect;
    rig_begin(&rig, 6);
    for (uint64_t i = 1; i <= 20; i++) {
        struct chunk *chunk = add_chunk(&rig, i, 0, i % 2 == 0 ? 1 : 2);
        chunk->copies = i % 2 == 0 ? 2 : 3;
    }
    look_at_all(&rig);
    uint64_t last = 0, few = 0;
    while (next(&rig, &effect)) {
        if (effect.kind == REPAIR_EFFECT_SLICE) {
            last += effect.handle % 2 == 0;
            few += effect.handle % 2 != 0;
            assert_true(few == 0 || last == 10);
        }
        carry_out(&rig, &effect);
    }
    assert_int_equal(few, 10);
    rig_end(&rig);
}

static void copy_under_way_stands_still_for_a_graver_one(void **state)
{
    struct rig rig;
    struct repair_effect effect, graver;
    rig_begin(&rig, 6);
    add_chunk(&rig, 1, 0, 2);
    look_at_all(&rig);
    assert_true(next(&rig, &effect));
    sliced(&rig, &effect, GFS_OK, 1000, false);
    add_chunk(&rig, 2, 0, 1);
    look_at_all(&rig);
    assert_true(next(&rig, &graver));
    assert_int_equal(graver.handle, 2);
    assert_false(next(&rig, &effect));
    carry_out(&rig, &graver);
    assert_true(next(&rig, &graver));
    assert_int_equal(graver.kind, REPAIR_EFFECT_JOIN);
    carry_out(&rig, &graver);
    assert_true(next(&rig, &effect)); /* both have two copies now */
    rig_end(&rig);
}

static void graver_copy_gets_the_place_of_one_under_way(void **state)
{
    struct rig rig;
    struct repair_effect effect, graver;
    rig_begin(&rig, 3);
    rig.limits.copies_server = 1;
    add_chunk(&rig, 1, 0, 2);
    look_at_all(&rig);
    assert_true(next(&rig, &effect));
    sliced(&rig, &effect, GFS_OK, 1000, false);
    add_chunk(&rig, 2, 2, 3);
    look_at_all(&rig);
    assert_true(next(&rig, &graver));
    assert_int_equal(graver.handle, 2);
    carry_out(&rig, &graver);
    assert_true(next(&rig, &graver));
    carry_out(&rig, &graver);
    assert_true(next(&rig, &effect));
    rig_end(&rig);
}

static void chunk_that_a_client_waits_for_comes_first(void **state)
{
    struct rig rig;
    struct repair_effect effect;
    rig_begin(&rig, 6);
    for (uint64_t i = 1; i <= 5; i++) {
        add_chunk(&rig, i, 0, 1);
    }
    look_at_all(&rig);
    repair_hurry(rig.repair, 4);
    assert_true(next(&rig, &effect));
    assert_int_equal(effect.handle, 4);
    rig_end(&rig);
}

/* ---- limits -------------------------------------------------------------------------------- */

static void copies_at_once_are_limited(void **state)
{
    struct rig rig;
    struct repair_effect effect;
    uint32_t from[8] = {0}, to[8] = {0}, all = 0;
    rig_begin(&rig, 8);
    for (uint64_t i = 1; i <= 100; i++) {
        add_chunk(&rig, i, (uint16_t)(i % 4), (uint16_t)(i % 4 + 2));
    }
    look_at_all(&rig);
    rig.limits.copies_max = 7;
    while (next(&rig, &effect)) {
        all++;
        assert_in_range(++from[effect.source], 1, rig.limits.copies_server);
        assert_in_range(++to[effect.target], 1, rig.limits.copies_server);
    }
    assert_int_equal(all, 7);
    rig_end(&rig);
}

/* Runs a minute of copies; returns the bytes a second. */
static uint64_t rate_of_a_minute(struct rig *rig)
{
    struct repair_effect effect;
    uint64_t bytes = 0, end_ms = rig->now_ms + 60000;
    for (uint64_t i = 1; i <= 5000; i++) {
        struct chunk *chunk = add_chunk(rig, i, (uint16_t)(i % 3), (uint16_t)(i % 3 + 2));
        chunkmap_set_length(&rig->map, chunk, 64 * MIB);
    }
    look_at_all(rig);
    while (rig->now_ms < end_ms) {
        while (next(rig, &effect)) {
            if (effect.kind == REPAIR_EFFECT_SLICE) {
                bytes += effect.max_bytes;
                sliced(rig, &effect, GFS_OK, effect.max_bytes, false);
            } else {
                carry_out(rig, &effect);
            }
        }
        rig->now_ms += 5;
    }
    return bytes / 60;
}

static void bytes_a_second_are_limited_and_used(void **state)
{
    const struct {
        uint64_t source, target, cluster, least, most;
    } cases[] = {
        {0, 0, 10 * MIB, 9 * MIB, 11 * MIB},
        /* each of the eight takes copies, four give them */
        {0, 4 * MIB, 0, 27 * MIB, 33 * MIB},
        {1 * MIB, 0, 0, 3 * MIB, 5 * MIB},
        {1 * MIB, 4 * MIB, 2 * MIB, MIB + MIB / 2, 2 * MIB + MIB / 4},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct rig rig;
        rig_begin(&rig, 8);
        rig.limits.source_rate = cases[i].source;
        rig.limits.target_rate = cases[i].target;
        rig.limits.cluster_rate = cases[i].cluster;
        uint64_t rate = rate_of_a_minute(&rig);
        assert_in_range(rate, cases[i].least, cases[i].most);
        struct repair_status status;
        status_of(&rig, &status);
        assert_in_range(status.rate, rate * 9 / 10, rate * 11 / 10);
        assert_in_range(status.eta_s, status.left_bytes / rate * 9 / 10,
                        status.left_bytes / rate * 11 / 10);
        rig_end(&rig);
    }
}

/* ---- failures ------------------------------------------------------------------------------ */

static void copy_goes_on_where_it_broke_off(void **state)
{
    struct rig rig;
    struct repair_effect effect, again;
    rig_begin(&rig, 6);
    struct chunk *chunk = add_chunk(&rig, 1, 0, 2);
    look_at_all(&rig);
    assert_true(next(&rig, &effect));
    has(&rig, chunk, effect.target, CHUNK_LOCATION_INCOMING);
    sliced(&rig, &effect, GFS_ERR_STALE_VERSION, 0, false); /* the source's word */
    assert_false(next(&rig, &again));
    rig.now_ms += 4000;
    assert_true(next(&rig, &again));
    assert_int_equal(again.target, effect.target);
    assert_int_not_equal(again.source, effect.source);
    sliced(&rig, &again, GFS_ERR_IO, 0, false); /* the target's disk */
    rig.now_ms += 4000;
    assert_true(next(&rig, &again));
    assert_int_not_equal(again.target, effect.target);
    rig_end(&rig);
}

static void a_source_that_the_only_target_cannot_reach_is_replaced(void **state)
{
    static const enum gfs_err ERRORS[] = {GFS_ERR_CONN, GFS_ERR_TIMEOUT};
    for (size_t i = 0; i < 2; i++) {
        struct rig rig;
        struct repair_effect effect, again;
        rig_begin(&rig, 3);
        add_chunk(&rig, 1, 0, 2);
        look_at_all(&rig);
        assert_true(next(&rig, &effect));
        sliced(&rig, &effect, ERRORS[i], 0, false);
        rig.now_ms += 4000;
        assert_true(next(&rig, &again));
        assert_int_not_equal(again.source, effect.source);
        rig_end(&rig);
    }
}

static void copy_is_let_go_when_the_server_is_back(void **state)
{
    struct rig rig;
    struct repair_effect effect;
    struct repair_status status;
    rig_begin(&rig, 6);
    struct chunk *chunk = add_chunk(&rig, 1, 0, 2);
    look_at_all(&rig);
    assert_true(next(&rig, &effect));
    sliced(&rig, &effect, GFS_OK, 1000, false);
    has(&rig, chunk, 5, CHUNK_LOCATION_OK);
    assert_false(next(&rig, &effect));
    status_of(&rig, &status);
    assert_int_equal(status.copy_count, 0);
    assert_int_equal(status.totals.copies_dropped, 1);
    rig_end(&rig);
}

static void round_goes_on_without_a_replica_that_does_not_answer_in_the_end(void **state)
{
    struct rig rig;
    struct repair_effect effect;
    rig_begin(&rig, 6);
    add_chunk(&rig, 1, 0, 2);
    look_at_all(&rig);
    assert_true(next(&rig, &effect));
    carry_out(&rig, &effect);
    for (int i = 0; i < 5; i++) {
        struct repair_view view = view_of(&rig);
        assert_true(next(&rig, &effect));
        assert_int_equal(effect.kind, REPAIR_EFFECT_JOIN);
        assert_int_equal(effect.strict, i < 4);
        repair_joined(rig.repair, &view, 1, GFS_ERR_BUSY);
        rig.now_ms += 1000;
    }
    rig_end(&rig);
}

static void what_nothing_can_be_done_for_does_not_hold_up_the_rest(void **state)
{
    struct rig rig;
    struct repair_effect effect;
    struct repair_status status;
    rig_begin(&rig, 3);
    struct chunk *hopeless = add_chunk(&rig, 1, 0, 1);
    chunkmap_set_length(&rig.map, hopeless, UINT32_MAX >> 1);
    for (uint16_t i = 0; i < 3; i++) {
        registry_get(&rig.registry, i)->load.used_bytes = (100ull << 30) - 2 * MIB;
    }
    add_chunk(&rig, 2, 0, 2);
    look_at_all(&rig);
    assert_true(next(&rig, &effect));
    assert_int_equal(effect.handle, 2);
    status_of(&rig, &status);
    assert_int_equal(status.parked[REPAIR_LAST], 1);
    rig_end(&rig);
}

/* ---- size ---------------------------------------------------------------------------------- */

static void hundred_thousand_chunks_are_planned_in_little_memory(void **state)
{
    struct rig rig;
    struct repair_status status;
    rig_begin(&rig, 5);
    for (uint64_t i = 1; i <= 100000; i++) {
        add_chunk(&rig, i, 0, 2);
    }
    look_at_all(&rig);
    status_of(&rig, &status);
    assert_int_equal(status.queued[REPAIR_FEW], 100000);
    assert_in_range(status.memory_bytes, 1, 100000 * 32);
    rig_end(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(classes_follow_the_good_copies_left),
        cmocka_unit_test(server_that_went_away_is_waited_for),
        cmocka_unit_test(replica_on_a_failing_disk_does_not_count_and_can_be_copied),
        cmocka_unit_test(chunk_with_one_copy_left_is_not_made_to_wait),
        cmocka_unit_test(replicas_of_a_drained_server_are_copied_first_and_then_go),
        cmocka_unit_test(a_chunk_comes_to_servers_with_its_label),
        cmocka_unit_test(every_placement_comes_to_rest),
        cmocka_unit_test(new_rack_is_used_and_the_doubled_one_relieved),
        cmocka_unit_test(hot_chunk_gets_one_more_and_loses_it_when_it_has_cooled),
        cmocka_unit_test(fullest_goes_first_where_racks_are_alike),
        cmocka_unit_test(last_copies_are_all_made_before_others_begin),
        cmocka_unit_test(copy_under_way_stands_still_for_a_graver_one),
        cmocka_unit_test(graver_copy_gets_the_place_of_one_under_way),
        cmocka_unit_test(chunk_that_a_client_waits_for_comes_first),
        cmocka_unit_test(copies_at_once_are_limited),
        cmocka_unit_test(bytes_a_second_are_limited_and_used),
        cmocka_unit_test(copy_goes_on_where_it_broke_off),
        cmocka_unit_test(a_source_that_the_only_target_cannot_reach_is_replaced),
        cmocka_unit_test(copy_is_let_go_when_the_server_is_back),
        cmocka_unit_test(round_goes_on_without_a_replica_that_does_not_answer_in_the_end),
        cmocka_unit_test(what_nothing_can_be_done_for_does_not_hold_up_the_rest),
        cmocka_unit_test(hundred_thousand_chunks_are_planned_in_little_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
