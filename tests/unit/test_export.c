/* export: what is queued for which server, what a pass sends, and what a checkpoint preserves. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "master/cluster/copies/export_checkpoint.h"

#define KEYS 3000U

static bool up[EXPORT_SERVERS_MAX];
static struct export_key batch[EXPORT_BATCH_MAX];
static uint64_t head; /* of the log */
static uint64_t stamp;

static void add_server(struct export *export, uint16_t slot, uint32_t id)
{
    export_set_server(export, slot, export_hash(&id, sizeof(id)), 0);
    up[slot] = true;
}

static void answer(struct export *export, uint16_t slot, uint64_t serial)
{
    struct export_state state = export_state_of(export, slot);
    export_verify(export, slot, state, (struct export_state){state.pass, serial});
}

static void end_pass(struct export *export)
{
    for (size_t slot = 0; slot < export_ring(export)->slot_count; slot++) {
        answer(export, slot, 7);
        export_confirm_pass(export, slot);
    }
    export_end_pass(export, head);
}

static void pass(struct export *export)
{
    export_begin_pass(export, ++stamp, up);
    end_pass(export);
}

static struct export *export_of(uint16_t servers)
{
    struct export *export;
    assert_int_equal(export_new(&export), GFS_OK);
    memset(up, 0, sizeof(up));
    head = 0;
    for (uint16_t slot = 0; slot < servers; slot++) {
        add_server(export, slot, slot);
    }
    return export;
}

static struct export_key key_of(unsigned number)
{
    struct export_key key;
    key.len_bytes = (uint16_t)snprintf((char *)key.data, sizeof(key.data), "I%u", number);
    return key;
}

static void note(struct export *export, unsigned number)
{
    const struct export_key key = key_of(number);
    export_note(export, key.data, key.len_bytes, ++head);
}

static uint64_t queued(const struct export *export)
{
    uint64_t count = 0;
    for (size_t slot = 0; slot < export_ring(export)->slot_count; slot++) {
        count += export_queued(export, slot);
    }
    return count;
}

static size_t send(struct export *export, uint16_t slot, size_t max, bool arrives)
{
    size_t count = export_take(export, slot, batch, max);
    export_done(export, slot, arrives);
    return count;
}

struct sent {
    unsigned copies[16], removals[16], all_copies, all_removals;
};

static struct sent scan(const struct export *export)
{
    static struct export_plan plan;
    static struct export_route routes[EXPORT_SERVERS_MAX];
    struct sent sent = {0};
    export_get_plan(export, &plan);
    for (unsigned i = 0; i < KEYS; i++) {
        const struct export_key key = key_of(i);
        size_t count = export_plan_route(&plan, key.data, key.len_bytes, routes);
        for (size_t j = 0; j < count; j++) {
            (routes[j].leaves ? sent.removals : sent.copies)[routes[j].slot]++;
            *(routes[j].leaves ? &sent.all_removals : &sent.all_copies) += 1;
        }
    }
    return sent;
}

/* The next master has the servers with these ids in its slots. Returns where it reads the log. */
static uint64_t fail_over(struct export **inout_export, uint32_t epochs, uint64_t identity,
                          const uint32_t *ids, uint16_t count)
{
    struct export_checkpoint checkpoint = {.epoch = 5, .identity = 1};
    struct changes changes;
    struct change record;
    changes_init(&changes);
    assert_int_equal(export_checkpoint_put(*inout_export, &checkpoint, &changes), GFS_OK);
    assert_false(export_checkpoint_is_due(*inout_export));
    assert_true(changes_next(&changes, &(size_t){0}, &record));
    export_free(*inout_export);
    assert_int_equal(export_new(inout_export), GFS_OK);
    memset(up, 0, sizeof(up));
    for (uint16_t slot = 0; slot < count; slot++) {
        add_server(*inout_export, slot, ids[slot]);
    }
    checkpoint = (struct export_checkpoint){5 + epochs, identity, .position = head};
    export_checkpoint_load(*inout_export, record.value, record.value_bytes, &checkpoint);
    changes_release(&changes);
    return checkpoint.position;
}

/* ---- queues -------------------------------------------------------------------------------- */

static void what_has_not_arrived_is_queued_again(void **state)
{
    struct export *export = export_of(3);
    note(export, 1); /* the pass to come sends it */
    assert_int_equal(queued(export), 0);
    pass(export);
    note(export, 1);
    note(export, 1);
    assert_int_equal(queued(export), 3);
    assert_int_equal(send(export, 0, 9, false), 1);
    assert_int_equal(send(export, 1, 9, true), 1);
    assert_int_equal(queued(export), 2);

    assert_int_equal(export_take(export, 2, batch, 1), 1);
    note(export, 1); /* the value in flight may be older */
    assert_int_equal(export_take(export, 2, batch, 1), 0);
    export_done(export, 2, true);
    assert_int_equal(export_take(export, 2, batch, 1), 1);
    export_free(export);
}

static void a_full_queue_or_log_becomes_a_pass(void **state)
{
    struct export *export = export_of(3);
    pass(export);
    for (unsigned i = 0; i <= EXPORT_QUEUE_MAX; i++) {
        note(export, i);
    }
    assert_true(queued(export) == 0 && export_needs_pass(export, up));
    export_end_stage(export, head);
    pass(export);
    note(export, 1);
    send(export, 0, 1, true);
    export_end_stage(export, head + EXPORT_LOG_MAX);
    assert_true(export_tracks(export, 0) && !export_tracks(export, 1));
    export_free(export);
}

static void a_server_with_other_copies_than_expected_is_in_doubt(void **state)
{
    struct export *export = export_of(3);
    pass(export);
    const struct export_state known = export_state_of(export, 0);
    export_verify(export, 0, known, known);
    export_verify(export, 1, known, (struct export_state){known.pass - 1, known.serial});
    export_verify(export, 2, known, (struct export_state){known.pass, known.serial - 1});
    export_begin_pass(export, ++stamp, up);
    const struct sent sent = scan(export);
    assert_true(sent.copies[0] == 0 && sent.copies[1] == KEYS && sent.copies[2] == KEYS);
    export_free(export);
}

static void a_server_has_a_stage_once_its_keys_have_arrived(void **state)
{
    struct export *export = export_of(1);
    export_end_stage(export, head);
    assert_int_equal(export_lag(export, 0), EXPORT_LAG_MAX); /* it has had no pass */
    pass(export);
    export_end_stage(export, head);
    uint32_t least = export_lag(export, 0);

    note(export, 1);
    note(export, 2);
    export_end_stage(export, head);
    assert_int_equal(send(export, 0, 1, true), 1);
    assert_int_equal(export_lag(export, 0), least + 1);
    assert_false(export_is_current(export, 0, 1));
    assert_int_equal(export_take(export, 0, batch, 1), 1);
    note(export, 3); /* a steady load does not keep it from catching up */
    export_end_stage(export, head);
    assert_int_equal(export_lag(export, 0), least + 2);
    export_done(export, 0, true);
    assert_int_equal(export_lag(export, 0), least + 1);
    assert_true(export_is_current(export, 0, 2) && !export_is_current(export, 0, 3));

    for (uint32_t i = 0; i < EXPORT_LAG_MAX; i++) {
        assert_int_equal(send(export, 0, 1, false), 1);
        export_end_stage(export, head);
    }
    assert_int_equal(export_lag(export, 0), EXPORT_LAG_MAX);
    assert_false(export_is_current(export, 0, 3));
    export_free(export);
}

static void a_held_key_stays_in_the_log_until_it_is_sent(void **state)
{
    const struct export_key key = key_of(1);
    struct export *export = export_of(1);
    pass(export);
    export_hold(export, key.data, key.len_bytes, ++head);
    export_end_stage(export, head);
    assert_true(queued(export) == 0 && !export_is_current(export, 0, head));
    export_release(export, key.data, key.len_bytes);
    export_end_stage(export, head);
    assert_int_equal(send(export, 0, 1, true), 1);
    assert_true(export_is_current(export, 0, head));

    export_hold(export, key.data, key.len_bytes, ++head);
    export_end_stage(export, head + EXPORT_HOLD_MAX + 1);
    assert_int_equal(queued(export), 1);
    export_free(export);
}

/* ---- passes -------------------------------------------------------------------------------- */

static void each_server_gets_its_share_and_later_only_what_moves(void **state)
{
    struct export *export = export_of(9);
    export_begin_pass(export, ++stamp, up);
    struct sent sent = scan(export);
    assert_true(sent.all_copies == KEYS * EXPORT_COPIES && sent.all_removals == 0);
    for (uint16_t slot = 0; slot < 9; slot++) {
        assert_in_range(sent.copies[slot], KEYS / 3 * 9 / 10, KEYS / 3 * 11 / 10);
    }
    end_pass(export);
    assert_false(export_needs_pass(export, up));

    add_server(export, 9, 9);
    export_begin_pass(export, ++stamp, up);
    sent = scan(export);
    unsigned share = sent.copies[9];
    assert_in_range(share, KEYS * 27 / 100, KEYS * 33 / 100);
    assert_true(sent.all_copies == share && sent.all_removals == share);
    end_pass(export);
    uint16_t slots[EXPORT_SERVERS_MAX];
    assert_int_equal(export_ring_owners(export_ring(export), (const uint8_t *)"A", 1, slots), 10);

    export_set_server(export, 9, 0, 0);
    export_begin_pass(export, ++stamp, up);
    sent = scan(export);
    assert_true(sent.all_copies == share && sent.copies[9] == 0 && sent.all_removals == 0);
    export_free(export);
}

static void a_server_that_misses_part_of_a_pass_needs_another(void **state)
{
    struct export *export = export_of(4);
    up[3] = false;
    export_begin_pass(export, ++stamp, up);
    assert_int_equal(export_mode_of(export, 3), EXPORT_NOTHING);
    export_doubt(export, 1);
    export_confirm_pass(export, 0);
    export_confirm_pass(export, 1);
    export_end_pass(export, head); /* 2 has not confirmed the end */
    for (uint16_t slot = 0; slot < 4; slot++) {
        assert_int_equal(export_state_of(export, slot).pass, slot == 0 ? stamp : 0);
    }

    add_server(export, 4, 4);
    export_begin_pass(export, ++stamp, up);
    assert_int_equal(export_mode_of(export, 0), EXPORT_ALL); /* it has shown no serial */
    export_free(export);
}

static void a_move_that_two_new_servers_miss_removes_nothing(void **state)
{
    struct export *export = export_of(3);
    pass(export);
    for (uint16_t slot = 3; slot < 6; slot++) {
        add_server(export, slot, slot);
    }
    up[5] = false;
    export_begin_pass(export, ++stamp, up);
    export_check_move(export);
    assert_true(scan(export).all_removals > 0);
    export_doubt(export, 4);
    export_check_move(export);
    assert_int_equal(scan(export).all_removals, 0);
    assert_false(export_pass_has_mode(export, EXPORT_ALL)); /* its end would drop copies */
    export_free(export);
}

static void the_ring_changes_once_the_last_move_is_over(void **state)
{
    struct export *export = export_of(3);
    pass(export);
    add_server(export, 3, 3);
    export_begin_pass(export, ++stamp, up);
    add_server(export, 4, 4);
    for (unsigned i = 0; i < 100; i++) {
        note(export, i);
    }
    assert_true(export_queued(export, 0) == 100 && export_queued(export, 4) == 0);
    end_pass(export);
    export_end_stage(export, head);
    assert_true(export_needs_pass(export, up) && !export_may_begin_pass(export, up));
    send(export, 0, 100, true);
    send(export, 1, 100, false);
    send(export, 3, 100, true);
    up[2] = false;
    assert_true(export_may_begin_pass(export, up));
    export_begin_pass(export, ++stamp, up);
    const enum export_mode modes[] = {EXPORT_MOVED, EXPORT_ALL, EXPORT_NOTHING, EXPORT_MOVED,
                                      EXPORT_ALL};
    for (uint16_t slot = 0; slot < 5; slot++) {
        assert_int_equal(export_mode_of(export, slot), modes[slot]);
    }
    export_free(export);
}

static void many_tombstones_cause_a_pass_that_keeps_the_queues(void **state)
{
    struct export *export = export_of(3);
    export_begin_pass(export, ++stamp, up);
    export_advance(export, &(struct export_key){0}, KEYS);
    end_pass(export);
    note(export, 1);
    export_count_tombstones(export, EXPORT_TOMBSTONES_MIN + KEYS * EXPORT_COPIES);
    assert_false(export_needs_pass(export, up));
    export_count_tombstones(export, 1);
    assert_true(export_needs_pass(export, up));
    export_begin_pass(export, ++stamp, up);
    assert_true(scan(export).all_copies == KEYS * EXPORT_COPIES && queued(export) == 3);
    end_pass(export);
    assert_false(export_needs_pass(export, up));
    export_free(export);
}

/* ---- checkpoints --------------------------------------------------------------------------- */

static void the_next_master_sends_each_server_what_it_lacks(void **state)
{
    struct export *export = export_of(3);
    pass(export);
    note(export, 1);
    export_end_stage(export, head);
    send(export, 0, 1, true);
    send(export, 1, 1, true);
    assert_int_equal(fail_over(&export, 1, 1, (uint32_t[]){2, 0, 1}, 3), 0);
    assert_false(export_needs_pass(export, up));
    head = 0;
    note(export, 1);
    assert_true(queued(export) == 1 && export_queued(export, 0) == 1);
    assert_int_equal(export_take(export, 0, batch, 1), 0);
    answer(export, 0, 7);
    export_end_stage(export, head);
    assert_int_equal(send(export, 0, 1, true), 1);
    assert_int_equal(fail_over(&export, 1, 1, (uint32_t[]){0, 1, 2}, 3), 1);
    export_end_stage(export, head);
    assert_false(export_checkpoint_is_due(export));
    export_free(export);
}

static void the_next_master_continues_a_move(void **state)
{
    const struct export_key cursor = key_of(5);
    struct export *export = export_of(5);
    pass(export);
    export_set_server(export, 0, 0, 0);
    export_begin_pass(export, ++stamp, up);
    export_advance(export, &cursor, 5);
    const struct sent before = scan(export);
    fail_over(&export, 1, 1, (uint32_t[]){4, 3, 2, 1}, 4);
    const struct sent after = scan(export);
    for (uint16_t slot = 0; slot < 4; slot++) {
        assert_true(after.copies[slot] > 0 && after.copies[slot] == before.copies[4 - slot]);
    }
    assert_int_equal(export_pass(export)->stamp, stamp);
    assert_memory_equal(&export_pass(export)->cursor, &cursor, 2 + cursor.len_bytes);
    end_pass(export);
    assert_false(export_needs_pass(export, up));
    export_free(export);
}

static void a_checkpoint_is_void_after_another_master_or_identity(void **state)
{
    const uint32_t cases[][2] = {{0, 1}, {2, 1}, {1, 2}};
    for (size_t i = 0; i < 3; i++) {
        struct export *export = export_of(3);
        pass(export);
        note(export, 1);
        assert_int_equal(fail_over(&export, cases[i][0], cases[i][1], (uint32_t[]){0, 1, 2}, 3), 1);
        export_begin_pass(export, ++stamp, up);
        assert_int_equal(scan(export).all_copies, KEYS * EXPORT_COPIES);
        export_free(export);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_has_not_arrived_is_queued_again),
        cmocka_unit_test(a_full_queue_or_log_becomes_a_pass),
        cmocka_unit_test(a_server_with_other_copies_than_expected_is_in_doubt),
        cmocka_unit_test(a_server_has_a_stage_once_its_keys_have_arrived),
        cmocka_unit_test(a_held_key_stays_in_the_log_until_it_is_sent),
        cmocka_unit_test(each_server_gets_its_share_and_later_only_what_moves),
        cmocka_unit_test(a_server_that_misses_part_of_a_pass_needs_another),
        cmocka_unit_test(a_move_that_two_new_servers_miss_removes_nothing),
        cmocka_unit_test(the_ring_changes_once_the_last_move_is_over),
        cmocka_unit_test(many_tombstones_cause_a_pass_that_keeps_the_queues),
        cmocka_unit_test(the_next_master_sends_each_server_what_it_lacks),
        cmocka_unit_test(the_next_master_continues_a_move),
        cmocka_unit_test(a_checkpoint_is_void_after_another_master_or_identity),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
