/* Chunkservers come, fall silent, come back; two must not share a UUID. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "master/cluster/servers/servers.h"

#define DEAD_MS 10000u

static struct registry registry;
static int links[8]; /* their addresses stand for connections */

static int setup(void **state)
{
    registry_init(&registry, DEAD_MS);
    return 0;
}

static int teardown(void **state)
{
    registry_release(&registry);
    return 0;
}

static enum gfs_err claim(uint8_t id, const char *addr, const char *rack, void *link,
                          uint64_t now_ms, struct registry_server **ret_server, void **ret_old)
{
    uint8_t uuid[GFS_UUID_BYTES] = {id};
    struct registry_claim args = {
        .uuid = uuid, .addr = addr, .rack = rack, .version = "1", .link = link};
    return registry_register(&registry, &args, now_ms, ret_server, ret_old);
}

static struct registry_server *rejoin(uint8_t id, const char *addr)
{
    uint8_t uuid[GFS_UUID_BYTES] = {id};
    struct registry_claim args = {
        .uuid = uuid, .addr = addr, .rack = "", .version = "1", .link = &links[1], .rejoin = true};
    struct registry_server *server;
    void *old;
    assert_int_equal(registry_register(&registry, &args, 20, &server, &old), GFS_OK);
    return server;
}

static enum gfs_err beat(uint8_t id, const void *link, uint64_t now_ms)
{
    uint8_t uuid[GFS_UUID_BYTES] = {id};
    struct registry_load load = {.capacity_bytes = 100, .used_bytes = 40};
    struct registry_server *server;
    return registry_heartbeat(&registry, uuid, link, &load, now_ms, &server);
}

static void slot_stays_with_its_uuid(void **state)
{
    struct registry_server *a, *b, *again;
    void *old;
    assert_int_equal(claim(1, "h:1", "r1", &links[0], 0, &a, &old), GFS_OK);
    assert_null(old);
    assert_int_equal(claim(2, "h:2", "r1", &links[1], 0, &b, &old), GFS_OK);
    assert_int_not_equal(a->slot, b->slot);
    assert_int_equal(a->rack_id, b->rack_id);
    assert_ptr_equal(registry_disconnect(&registry, &links[0], 4), a);
    assert_false(registry_is_up(&registry, a->slot));
    assert_int_equal(a->down_since_ms, 4);
    assert_false(registry_takes_chunks(a));
    assert_int_equal(registry.up_count, 1);
    uint16_t slot = a->slot;
    assert_int_equal(claim(1, "other:9", "r2", &links[2], 5, &again, &old), GFS_OK);
    assert_int_equal(again->slot, slot);
    assert_string_equal(again->addr, "other:9");
    assert_int_not_equal(again->rack_id, b->rack_id);
    assert_int_equal(registry.count, 2);
}

static enum gfs_err claim_with(uint8_t id, const char *addr, uint64_t chunk_count, void *link,
                               struct registry_server **ret_server)
{
    uint8_t uuid[GFS_UUID_BYTES] = {id};
    void *old;
    struct registry_claim args = {.uuid = uuid,
                                  .addr = addr,
                                  .rack = "",
                                  .version = "1",
                                  .load = {.chunk_count = chunk_count},
                                  .link = link};
    return registry_register(&registry, &args, 0, ret_server, &old);
}

static void an_empty_server_does_not_take_the_place_of_one_with_chunks(void **state)
{
    struct registry_server *a, *b;
    assert_int_equal(claim_with(1, "h:1", 5, &links[0], &a), GFS_OK);
    assert_int_equal(claim_with(2, "h:1", 0, &links[1], &b), GFS_ERR_ADDRESS_HELD);
    registry_disconnect(&registry, &links[0], 1);
    assert_int_equal(claim_with(2, "h:1", 0, &links[1], &b), GFS_ERR_ADDRESS_HELD);
    assert_int_equal(registry.count, 1);
    assert_true(a->displaced);
    /* Addresses may change hands: among servers that are known, and to one that has chunks. */
    assert_int_equal(claim_with(2, "h:2", 0, &links[1], &b), GFS_OK);
    assert_int_equal(claim_with(2, "h:1", 0, &links[1], &b), GFS_OK);
    assert_int_equal(claim_with(3, "h:1", 1, &links[2], &b), GFS_OK);
    assert_int_equal(claim_with(1, "h:3", 5, &links[0], &a), GFS_OK);
    assert_false(a->displaced);
    registry_disconnect(&registry, &links[0], 2);
    registry_forget(&registry, a);
    assert_int_equal(claim_with(4, "h:3", 0, &links[3], &b), GFS_OK);
}

static void an_address_is_free_when_nothing_was_there(void **state)
{
    struct registry_server *a, *b;
    assert_int_equal(claim_with(1, "h:1", 0, &links[0], &a), GFS_OK);
    a->recent = 1;
    registry_disconnect(&registry, &links[0], 1);
    assert_int_equal(claim_with(2, "h:1", 0, &links[1], &b), GFS_ERR_ADDRESS_HELD);
    a->recent = 0;
    assert_int_equal(claim_with(2, "h:1", 0, &links[1], &b), GFS_OK);
    assert_int_equal(claim_with(3, "h:2", 4, &links[2], &a), GFS_OK);
    registry_disconnect(&registry, &links[2], 1);
    a->duty = REGISTRY_DRAINING;
    assert_int_equal(claim_with(4, "h:2", 0, &links[3], &b), GFS_ERR_ADDRESS_HELD);
    a->drain.drained = true;
    assert_int_equal(claim_with(4, "h:2", 0, &links[3], &b), GFS_OK);
}

static void what_the_master_has_not_met_since_its_start_may_have_chunks(void **state)
{
    uint8_t uuid[GFS_UUID_BYTES] = {1};
    struct registry_record record = {.uuid = uuid, .addr = "h:1", .rack = ""};
    struct registry_server *b;
    assert_int_equal(registry_restore(&registry, &record, 0), GFS_OK);
    assert_int_equal(claim_with(2, "h:1", 0, &links[1], &b), GFS_ERR_ADDRESS_HELD);
}

/* One that followed heard of it, and knew nothing of the one with chunks; now it leads. */
static void an_empty_server_that_was_only_heard_of_does_not_take_the_place(void **state)
{
    uint8_t uuid[GFS_UUID_BYTES] = {1};
    struct registry_record record = {.uuid = uuid, .addr = "h:1", .rack = ""};
    struct registry_server *a, *b;
    assert_int_equal(claim_with(2, "h:1", 0, &links[1], &b), GFS_OK);
    registry_lead(&registry);
    b->unsaved = true; /* as when it is found behind with the metadata's copies */
    assert_false(registry_is_to_save(b));
    assert_int_equal(registry_restore(&registry, &record, 0), GFS_OK);
    assert_int_equal(claim_with(2, "h:1", 0, &links[1], &b), GFS_ERR_ADDRESS_HELD);
    a = registry_find(&registry, uuid);
    registry_forget(&registry, a);
    assert_int_equal(claim_with(2, "h:1", 0, &links[1], &b), GFS_OK);
    assert_true(registry_is_to_save(b));
}

/* It was empty when the master last heard it, and got chunks after that, from another leader. */
static void what_was_heard_while_following_may_have_got_chunks_since(void **state)
{
    uint8_t uuid[GFS_UUID_BYTES] = {1};
    struct registry_record record = {.uuid = uuid, .addr = "h:1", .rack = ""};
    struct registry_server *a, *b;
    void *link;
    assert_int_equal(claim_with(1, "h:1", 0, &links[0], &a), GFS_OK);
    assert_ptr_equal(registry_disconnect(&registry, &links[0], 10), a);
    registry_lead(&registry);
    assert_int_equal(registry_restore(&registry, &record, 0), GFS_OK);
    assert_int_equal(claim_with(2, "h:1", 0, &links[1], &b), GFS_ERR_ADDRESS_HELD);
    assert_int_equal(claim(1, "h:1", "", &links[0], 20, &a, &link), GFS_OK);
}

static void a_former_leader_keeps_slots_and_reports_but_no_duties(void **state)
{
    uint8_t uuid[GFS_UUID_BYTES] = {1};
    const struct registry_record gone = {.uuid = uuid, .addr = "", .rack = "", .forgotten = true};
    struct registry_server *server;
    assert_int_equal(registry_restore(&registry, &gone, 0), GFS_OK);
    assert_int_equal(claim_with(2, "h:2", 0, &links[0], &server), GFS_OK);
    server->known = server->slow = true;
    server->duty = REGISTRY_DRAINING;
    server->mark = (struct registry_mark){.is_known = true, .run = 7};
    assert_ptr_equal(registry_disconnect(&registry, &links[0], 10), server);
    registry_follow(&registry, DEAD_MS);
    assert_ptr_equal(registry_find(&registry, server->uuid), registry_get(&registry, 1));
    assert_true(server->known && !server->slow && server->duty == REGISTRY_IN_SERVICE);
    assert_true(server->mark.is_known && server->mark.run == 7); /* or it holds up deletion */
    registry_lead(&registry);
    assert_int_equal(registry_restore(&registry, &gone, 20), GFS_OK);
    assert_int_equal(registry_known_count(&registry), 1);
}

static void second_server_with_the_uuid_is_refused(void **state)
{
    struct registry_server *server;
    void *old;
    assert_int_equal(claim(1, "h:1", "", &links[0], 0, &server, &old), GFS_OK);
    assert_int_equal(claim(1, "h:2", "", &links[1], 100, &server, &old), GFS_ERR_DUPLICATE_SERVER);
    assert_string_equal(server->addr, "h:1");
    assert_string_equal(server->rival, "h:2");
    assert_int_equal(beat(1, &links[1], 100), GFS_ERR_UNKNOWN_SERVER);
    assert_int_equal(beat(1, &links[0], 100), GFS_OK);
    /* Once the first is silent its place is free. */
    assert_int_equal(claim(1, "h:2", "", &links[1], 100 + DEAD_MS + 1, &server, &old), GFS_OK);
    assert_ptr_equal(old, &links[0]);
    assert_int_equal(registry.up_count, 1);
    assert_int_equal(beat(1, &links[0], 100 + DEAD_MS + 2), GFS_ERR_UNKNOWN_SERVER);
}

static void same_address_is_the_same_server_started_again(void **state)
{
    struct registry_server *server;
    void *old;
    assert_int_equal(claim(1, "h:1", "", &links[0], 0, &server, &old), GFS_OK);
    assert_int_equal(claim(1, "h:1", "", &links[1], 10, &server, &old), GFS_OK);
    assert_ptr_equal(old, &links[0]);
    /* The end of the old connection is no news any more. */
    assert_null(registry_disconnect(&registry, &links[0], 4));
    assert_true(registry_is_up(&registry, server->slot));
}

static void silent_servers_are_found(void **state)
{
    struct registry_server *server;
    void *old;
    for (uint8_t i = 0; i < 3; i++) {
        assert_int_equal(claim(i + 1, "h:1", "", &links[i], 0, &server, &old), GFS_OK);
    }
    assert_int_equal(beat(2, &links[1], 5000), GFS_OK);
    size_t cursor = 0;
    assert_null(registry_next_silent(&registry, DEAD_MS, &cursor));
    cursor = 0;
    assert_int_equal(registry_next_silent(&registry, DEAD_MS + 1, &cursor)->uuid[0], 1);
    assert_int_equal(registry_next_silent(&registry, DEAD_MS + 1, &cursor)->uuid[0], 3);
    assert_null(registry_next_silent(&registry, DEAD_MS + 1, &cursor));
}

static void doubt_passes_with_heartbeats(void **state)
{
    struct registry_server *server;
    void *old;
    assert_int_equal(claim(1, "h:1", "", &links[0], 0, &server, &old), GFS_OK);
    registry_doubt(&registry, server->slot);
    registry_doubt(&registry, 999); /* nobody */
    assert_true(server->doubts > 0);
    for (uint32_t i = 0; i < REGISTRY_DOUBTS; i++) {
        assert_int_equal(beat(1, &links[0], i), GFS_OK);
    }
    assert_int_equal(server->doubts, 0);
    assert_int_equal(server->load.used_bytes, 40);
}

static struct registry_server *restore(uint8_t id, const char *addr, enum registry_duty duty)
{
    uint8_t uuid[GFS_UUID_BYTES] = {id};
    struct registry_record record = {
        .uuid = uuid, .addr = addr, .rack = "r1", .duty = duty, .maintenance_until_ms = 5000};
    assert_int_equal(registry_restore(&registry, &record, 100), GFS_OK);
    return registry_find(&registry, uuid);
}

static void one_that_was_forgotten_stays_so_until_it_is_back(void **state)
{
    uint8_t uuid[GFS_UUID_BYTES] = {1};
    struct registry_record record = {.uuid = uuid, .addr = "", .rack = "r1", .forgotten = true};
    struct registry_server *server;
    void *old;
    assert_int_equal(registry_restore(&registry, &record, 100), GFS_OK);
    assert_int_equal(registry_known_count(&registry), 0);
    server = registry_find(&registry, uuid);
    assert_false(registry_may_come_back(server, 100, 50));
    assert_int_equal(claim(1, "h:1", "r1", &links[0], 200, &server, &old), GFS_ERR_FORGOTTEN);
    server = rejoin(1, "h:1");
    assert_false(server->forgotten);
    assert_true(server->unsaved);
    assert_int_equal(registry_known_count(&registry), 1);
}

static void a_server_that_was_down_before_the_start_is_down_since_then(void **state)
{
    uint8_t uuid[GFS_UUID_BYTES] = {1};
    struct registry_record record = {
        .uuid = uuid, .addr = "h:1", .rack = "r1", .down = true, .down_since_ms = 40};
    struct registry_server *server;
    void *old;
    assert_int_equal(registry_restore(&registry, &record, 100), GFS_OK);
    server = registry_find(&registry, uuid);
    assert_int_equal(server->down_since_ms, 40);
    assert_false(registry_may_come_back(server, 100, 50)); /* it has been waited for */
    assert_false(server->unsaved);
    assert_int_equal(claim(1, "h:1", "r1", &links[0], 200, &server, &old), GFS_OK);
    assert_true(server->unsaved); /* its record says that it is down */
    server->unsaved = server->down_saved = false;
    assert_ptr_equal(registry_disconnect(&registry, &links[0], 300), server);
    assert_int_equal(server->down_since_ms, 300);
    assert_true(server->unsaved);
}

static void servers_of_earlier_runs_are_down_until_they_register(void **state)
{
    struct registry_server *server, *known = restore(1, "h:1", REGISTRY_DRAINING);
    void *old;
    assert_false(known->up || known->known || known->unsaved);
    assert_int_equal(known->down_since_ms, 100);
    assert_int_equal(registry.up_count, 0);
    assert_int_equal(claim(1, "h:1", "r1", &links[0], 200, &server, &old), GFS_OK);
    assert_ptr_equal(server, known);
    assert_int_equal(server->duty, REGISTRY_DRAINING);
    assert_false(server->unsaved); /* its record is as it is */
    assert_int_equal(claim(2, "h:2", "r1", &links[1], 200, &server, &old), GFS_OK);
    assert_true(server->unsaved);
    server->unsaved = false;
    registry_disconnect(&registry, &links[1], 300);
    assert_int_equal(claim(2, "h:2", "r2", &links[1], 400, &server, &old), GFS_OK);
    assert_true(server->unsaved);
}

static void a_forgotten_server_keeps_its_slot_and_nothing_else(void **state)
{
    struct registry_server *server, *again;
    void *old;
    assert_int_equal(claim(1, "h:1", "", &links[0], 0, &server, &old), GFS_OK);
    duty_drain(server);
    registry_disconnect(&registry, &links[0], 10);
    uint16_t slot = server->slot;
    registry_forget(&registry, server);
    assert_int_equal(registry_known_count(&registry), 0);
    assert_int_equal(registry.count, 1);
    assert_false(server->unsaved);
    assert_int_equal(claim(1, "h:1", "", &links[1], 20, &again, &old), GFS_ERR_FORGOTTEN);
    again = rejoin(1, "h:1");
    assert_int_equal(again->slot, slot);
    assert_int_equal(again->duty, REGISTRY_IN_SERVICE);
    assert_true(again->unsaved);
    assert_int_equal(registry_known_count(&registry), 1);
}

static void steps_of_duties(void **state)
{
    struct registry_server *server;
    void *old;
    const char *why = NULL;
    assert_int_equal(claim(1, "h:1", "", &links[0], 0, &server, &old), GFS_OK);
    server->unsaved = false;
    assert_int_equal(duty_undrain(server, &why), GFS_OK);
    assert_int_equal(duty_end_maintenance(server, &why), GFS_OK);
    assert_false(server->unsaved); /* done already */
    assert_int_equal(duty_maintain(server, 1000, &why), GFS_OK);
    assert_true(server->unsaved);
    assert_int_equal(duty_undrain(server, &why), GFS_ERR_INVAL);
    assert_non_null(why);
    assert_int_equal(duty_maintain(server, 2000, &why), GFS_OK);
    assert_false(duty_tick(server, 1999));
    assert_true(duty_tick(server, 2000));
    assert_int_equal(server->duty, REGISTRY_IN_SERVICE);
    assert_false(duty_tick(server, 3000));
    assert_int_equal(duty_maintain(server, 9000, &why), GFS_OK);
    duty_drain(server);
    assert_false(duty_tick(server, 9000)); /* that is over */
    assert_int_equal(duty_maintain(server, 9000, &why), GFS_ERR_INVAL);
    assert_int_equal(duty_end_maintenance(server, &why), GFS_ERR_INVAL);
    assert_int_equal(server->duty, REGISTRY_DRAINING);
    assert_int_equal(duty_forget(server, &why), GFS_ERR_SERVER_UP);
    registry_disconnect(&registry, &links[0], 10);
    assert_int_equal(duty_forget(server, &why), GFS_OK);
}

static void servers_have_names(void **state)
{
    struct registry_server *server, *a, *b;
    void *old;
    char detail[REGISTRY_NAME_DETAIL_BYTES];
    assert_int_equal(claim(0x12, "h:1", "", &links[0], 0, &a, &old), GFS_OK);
    assert_int_equal(claim(0x1a, "h:2", "", &links[1], 0, &b, &old), GFS_OK);
    assert_int_equal(registry_by_name(&registry, "h:2", &server, detail), GFS_OK);
    assert_ptr_equal(server, b);
    assert_int_equal(registry_by_name(&registry, "12", &server, detail), GFS_OK);
    assert_ptr_equal(server, a);
    assert_int_equal(registry_by_name(&registry, "1A000000-0000-0000-0000-000000000000", &server,
                                      detail),
                     GFS_OK);
    assert_ptr_equal(server, b);
    assert_int_equal(registry_by_name(&registry, "1", &server, detail), GFS_ERR_AMBIGUOUS);
    assert_non_null(strstr(detail, "12000000-"));
    assert_non_null(strstr(detail, "(h:2, up)"));
    assert_int_equal(registry_by_name(&registry, "", &server, detail), GFS_ERR_NO_SUCH_SERVER);
    assert_int_equal(registry_by_name(&registry, "h:", &server, detail), GFS_ERR_NO_SUCH_SERVER);
    /* Where one was that is down, another is now. */
    registry_disconnect(&registry, &links[0], 10);
    assert_int_equal(claim(3, "h:1", "", &links[2], 10, &b, &old), GFS_OK);
    assert_int_equal(registry_by_name(&registry, "h:1", &server, detail), GFS_OK);
    assert_ptr_equal(server, b);
    registry_disconnect(&registry, &links[2], 10);
    assert_int_equal(registry_by_name(&registry, "h:1", &server, detail), GFS_ERR_AMBIGUOUS);
    registry_forget(&registry, a);
    assert_int_equal(registry_by_name(&registry, "h:1", &server, detail), GFS_OK);
    assert_int_equal(registry_by_name(&registry, "12", &server, detail), GFS_ERR_NO_SUCH_SERVER);
    for (uint8_t i = 0; i < 40; i++) { /* the list of them is cut */
        assert_int_equal(claim(0xf0, "h:1", "", &links[0], 0, &server, &old), GFS_OK);
        registry_disconnect(&registry, &links[0], 10);
        server->uuid[1] = i + 1;
    }
    assert_int_equal(registry_by_name(&registry, "f0", &server, detail), GFS_ERR_AMBIGUOUS);
    assert_non_null(strstr(detail, ", ..."));
}

static void servers_are_bounded(void **state)
{
    struct registry_server *server;
    void *old;
    for (uint32_t i = 0; i <= REGISTRY_SERVERS_MAX; i++) {
        uint8_t uuid[GFS_UUID_BYTES] = {1, (uint8_t)i, (uint8_t)(i >> 8)};
        struct registry_claim args = {
            .uuid = uuid, .addr = "h:1", .rack = "", .version = "", .link = &links[0]};
        enum gfs_err err = registry_register(&registry, &args, 0, &server, &old);
        assert_int_equal(err, i < REGISTRY_SERVERS_MAX ? GFS_OK : GFS_ERR_TOO_LARGE);
    }
}

static void heartbeats_slow_down_within_leases_and_failure_detection(void **state)
{
    struct registry many = {.count = 400, .dead_after_ms = DEAD_MS};
    assert_int_equal(registry_heartbeat_ms(&many, 1000, 15000), 1000);
    many.count = 1000;
    assert_int_equal(registry_heartbeat_ms(&many, 1000, 15000), 2500);
    assert_int_equal(registry_heartbeat_ms(&many, 5000, 15000), 5000);
    many.count = 10000;
    assert_int_equal(registry_heartbeat_ms(&many, 1000, 15000), DEAD_MS / 3);
    assert_int_equal(registry_heartbeat_ms(&many, 1000, 6000), 1500);
}

static void a_server_that_moves_is_found_only_at_its_new_address_and_link(void **state)
{
    struct registry_server *moved, *other;
    void *old;
    uint64_t now_ms = 2 * DEAD_MS;
    assert_int_equal(claim(1, "a:1", "", &links[0], 0, &moved, &old), GFS_OK);
    assert_int_equal(claim(2, "b:1", "", &links[1], 0, &other, &old), GFS_OK);
    assert_int_equal(claim(1, "c:12", "r", &links[2], now_ms, &moved, &old), GFS_OK);
    assert_int_not_equal(moved->rack_id, other->rack_id);
    registry_view(&registry, other, "a:1", 7, now_ms);
    assert_int_equal(moved->views[0].answer_ms, 0);
    registry_view(&registry, other, "c:12", 7, now_ms);
    assert_int_equal(moved->views[0].answer_ms, 7);
    assert_null(registry_disconnect(&registry, &links[0], now_ms));
    assert_ptr_equal(registry_disconnect(&registry, &links[2], now_ms), moved);
    assert_false(registry_all_bind(&registry));
    assert_ptr_equal(registry_disconnect(&registry, &links[1], now_ms), other);
    assert_true(registry_all_bind(&registry));
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(slot_stays_with_its_uuid),
        T(second_server_with_the_uuid_is_refused),
        T(an_empty_server_does_not_take_the_place_of_one_with_chunks),
        T(an_address_is_free_when_nothing_was_there),
        T(what_the_master_has_not_met_since_its_start_may_have_chunks),
        T(an_empty_server_that_was_only_heard_of_does_not_take_the_place),
        T(what_was_heard_while_following_may_have_got_chunks_since),
        T(a_former_leader_keeps_slots_and_reports_but_no_duties),
        T(same_address_is_the_same_server_started_again),
        T(silent_servers_are_found),
        T(doubt_passes_with_heartbeats),
        T(a_server_that_was_down_before_the_start_is_down_since_then),
        T(one_that_was_forgotten_stays_so_until_it_is_back),
        T(servers_of_earlier_runs_are_down_until_they_register),
        T(a_forgotten_server_keeps_its_slot_and_nothing_else),
        T(steps_of_duties),
        T(servers_have_names),
        T(servers_are_bounded),
        T(heartbeats_slow_down_within_leases_and_failure_detection),
        T(a_server_that_moves_is_found_only_at_its_new_address_and_link),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
