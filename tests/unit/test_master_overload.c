/* What the master does when a writer reports servers as failed that are only overloaded. */
#include "master/chunks/lease/lease.h"
#include "master_calls.h"

struct writer {
    bool has_uncommitted;
    bool may_be_shared;
};

/* Gets a lease on a new chunk, and asks again after all servers but one have failed it. Returns the
 * master's answer, and whether the chunk is still the same. */
static enum gfs_err lease_after_failures(struct writer writer, void (*meanwhile)(void),
                                         bool *ret_is_kept)
{
    struct rig_answer first, second;
    Gfs__LeaseRequest msg = GFS__LEASE_REQUEST__INIT;
    msg.inode = make_file("/f");
    assert_int_equal(rig_call(GFS_MSG_LEASE, &msg, &first), GFS_OK);
    Gfs__Lease *old = ((Gfs__LeaseReply *)first.msg)->lease;
    assert_true(rig_write(old, 1000));
    if (meanwhile != NULL) {
        rig_on_loop(meanwhile);
    }
    ProtobufCBinaryData failed[] = {{GFS_UUID_BYTES, rig.servers[0].id},
                                    {GFS_UUID_BYTES, rig.servers[1].id}};
    msg.failed = failed;
    msg.n_failed = 2;
    msg.failed_version = old->version;
    msg.has_uncommitted = writer.has_uncommitted;
    msg.may_be_shared = writer.may_be_shared;
    enum gfs_err err = rig_call(GFS_MSG_LEASE, &msg, &second);
    *ret_is_kept = err == GFS_OK && ((Gfs__LeaseReply *)second.msg)->lease->handle == old->handle;
    rig_free_msg(&first);
    rig_free_msg(&second);
    return err;
}

static void a_chunk_with_acknowledged_bytes_is_kept(void **state)
{
    bool is_kept;
    assert_int_equal(lease_after_failures((struct writer){.has_uncommitted = true}, NULL, &is_kept),
                     GFS_OK);
    assert_true(is_kept);
}

static void a_chunk_that_others_may_have_written_is_kept(void **state)
{
    bool is_kept;
    assert_int_equal(lease_after_failures((struct writer){.may_be_shared = true}, NULL, &is_kept),
                     GFS_OK);
    assert_true(is_kept);
}

/* Two of the three servers are suspected, so the new chunk needs them too. */
static void an_empty_chunk_is_replaced_even_with_suspected_servers(void **state)
{
    bool is_kept;
    assert_int_equal(lease_after_failures((struct writer){0}, NULL, &is_kept), GFS_OK);
    assert_false(is_kept);
}

/* Two writers complain about the same chunk. Its replacement has the same version. */
static void a_late_complaint_does_not_replace_the_new_chunk(void **state)
{
    struct rig_answer answers[3];
    Gfs__Lease *leases[3];
    Gfs__LeaseRequest msg = GFS__LEASE_REQUEST__INIT;
    ProtobufCBinaryData failed[] = {{GFS_UUID_BYTES, rig.servers[0].id},
                                    {GFS_UUID_BYTES, rig.servers[1].id}};
    msg.inode = make_file("/f");
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(rig_call(GFS_MSG_LEASE, &msg, &answers[i]), GFS_OK);
        leases[i] = ((Gfs__LeaseReply *)answers[i].msg)->lease;
        msg.failed = failed;
        msg.n_failed = 2;
        msg.failed_version = leases[0]->version;
        msg.failed_handle = leases[0]->handle;
    }
    assert_int_not_equal(leases[1]->handle, leases[0]->handle);
    assert_int_equal(leases[2]->handle, leases[1]->handle);
    for (size_t i = 0; i < 3; i++) {
        rig_free_msg(&answers[i]);
    }
}

/* The second writer has run out of patience, and says nothing of shared bytes. */
static void a_chunk_is_kept_for_a_writer_that_asked_before(void **state)
{
    struct rig_answer answers[3];
    Gfs__Lease *leases[3];
    Gfs__LeaseRequest msg = GFS__LEASE_REQUEST__INIT;
    ProtobufCBinaryData failed[] = {{GFS_UUID_BYTES, rig.servers[0].id},
                                    {GFS_UUID_BYTES, rig.servers[1].id}};
    msg.inode = make_file("/f");
    for (size_t i = 0; i < 3; i++) {
        msg.has_uncommitted = i == 1;
        assert_int_equal(rig_call(GFS_MSG_LEASE, &msg, &answers[i]), GFS_OK);
        leases[i] = ((Gfs__LeaseReply *)answers[i].msg)->lease;
        assert_true(i > 0 || rig_write(leases[0], 1000));
        msg.failed = failed;
        msg.n_failed = 2;
        msg.failed_version = leases[i]->version;
    }
    assert_int_equal(leases[2]->handle, leases[0]->handle);
    for (size_t i = 0; i < 3; i++) {
        rig_free_msg(&answers[i]);
    }
}

static void a_writer_that_stops_asking_is_forgotten(void **state)
{
    const struct lease_options options = {.lease_ms = 1000, .waiters_max = 1};
    struct lease_table *table;
    assert_int_equal(lease_table_new(&options, &table), GFS_OK);
    assert_int_equal(lease_fresh(table, 7, &(uint16_t){0}, 1, NULL), GFS_OK);
    assert_false(lease_has_uncommitted(table, 7, 0));
    lease_note_uncommitted(table, 7, 10);
    assert_true(lease_has_uncommitted(table, 7, 1009));
    assert_false(lease_has_uncommitted(table, 7, 1010));
    lease_table_free(table);
}

static void fill_two_servers(void)
{
    for (size_t i = 0; i < 2; i++) {
        registry_find(service_registry(rig.service), rig.servers[i].id)->load.read_only = true;
    }
}

static void full_servers_are_not_waited_for(void **state)
{
    const struct writer writer = {.has_uncommitted = true, .may_be_shared = true};
    bool is_kept;
    assert_int_equal(lease_after_failures(writer, fill_two_servers, &is_kept), GFS_ERR_NO_SERVERS);
}

/* As for a new leader, with which they have not registered yet. */
static void unlearn_two_servers(void)
{
    struct chunkmap *map = ns_chunkmap(service_ns(rig.service));
    struct chunk *chunk = chunkmap_walk(map, &(uint32_t){0});
    for (size_t i = 0; i < 2; i++) {
        struct registry_server *server =
            registry_find(service_registry(rig.service), rig.servers[i].id);
        server->met = false;
        assert_true(chunk_remove_location(map, chunk, server->slot));
    }
}

static void a_new_leader_waits_for_late_servers_of_a_shared_chunk(void **state)
{
    const struct writer writer = {.may_be_shared = true};
    bool is_kept;
    assert_int_equal(lease_after_failures(writer, unlearn_two_servers, &is_kept),
                     GFS_ERR_NO_REPLICA);
}

static uint32_t doubts;

static void count_doubts(void)
{
    doubts = 0;
    for (size_t i = 0; i < RIG_SERVERS; i++) {
        doubts += registry_find(service_registry(rig.service), rig.servers[i].id)->doubts;
    }
}

/* The servers of this rig send no heartbeats. */
static void a_suspected_server_that_answers_a_ping_is_trusted_again(void **state)
{
    bool is_kept;
    uint64_t until_ms = loop_now_ms() + RIG_CALL_MS;
    assert_int_equal(lease_after_failures((struct writer){0}, NULL, &is_kept), GFS_OK);
    for (rig_on_loop(count_doubts); doubts > 0; rig_on_loop(count_doubts)) {
        assert_true(loop_now_ms() < until_ms);
        poll(NULL, 0, 1);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_new_leader_waits_for_late_servers_of_a_shared_chunk),
        TEST(a_chunk_with_acknowledged_bytes_is_kept),
        TEST(a_chunk_that_others_may_have_written_is_kept),
        TEST(a_chunk_is_kept_for_a_writer_that_asked_before),
        cmocka_unit_test(a_writer_that_stops_asking_is_forgotten),
        TEST(an_empty_chunk_is_replaced_even_with_suspected_servers),
        TEST(full_servers_are_not_waited_for),
        TEST(a_late_complaint_does_not_replace_the_new_chunk),
        TEST(a_suspected_server_that_answers_a_ping_is_trusted_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
