/* A request that comes again after its answer was lost is not done again. */
#include "master_calls.h"

static enum gfs_err truncate_to(uint64_t inode, uint64_t length, const char *id)
{
    Gfs__TruncateRequest msg = GFS__TRUNCATE_REQUEST__INIT;
    msg.inode = inode;
    msg.length = length;
    msg.op_id = rig_bytes(id);
    return rig_do(GFS_MSG_TRUNCATE, &msg);
}

static uint64_t length_of(const char *path)
{
    uint64_t inode, length;
    assert_int_equal(lookup(path, &inode, &length), GFS_OK);
    return length;
}

static void a_truncation_that_comes_again_leaves_what_was_written_since(void **state)
{
    uint64_t file = make_file("/f");
    for (int turn = 0; turn < 2; turn++) {
        const char *id = turn == 0 ? "0123456789abcdef" : "fedcba9876543210";
        uint64_t length = turn == 0 ? 500 : 0; /* within a chunk, and not */
        write_file(file, 1000);
        assert_int_equal(truncate_to(file, length, id), GFS_OK);
        assert_int_equal(length_of("/f"), length);
        write_file(file, 800);
        assert_int_equal(truncate_to(file, length, id), GFS_OK);
        assert_int_equal(length_of("/f"), 800);
    }
    assert_int_equal(truncate_to(file, 0, "another one, 16 "), GFS_OK);
    assert_int_equal(length_of("/f"), 0);
}

static enum gfs_err remove_from(struct rpc_client *client, const char *path)
{
    Gfs__RemoveRequest msg = GFS__REMOVE_REQUEST__INIT;
    struct rig_answer answer;
    msg.path = rig_bytes(path);
    rig_begin(client, GFS_MSG_REMOVE, &msg, &answer);
    enum gfs_err err = rig_end(&answer);
    rig_free_msg(&answer);
    return err;
}

/* As a network may deliver it that was cut for a while. */
static void what_a_client_gave_up_is_not_done_when_it_comes_late(void **state)
{
    struct rpc_identity identity = {.role = GFS_ROLE_CLIENT, .peer_id = {7}};
    struct rpc_events events = {.on_request = rig_on_request};
    struct rpc_client *old, *now;
    assert_int_equal(rpc_client_new(rig.client_loop, &identity, NULL, &events, &old), GFS_OK);
    assert_int_equal(rpc_client_new(rig.client_loop, &identity, NULL, &events, &now), GFS_OK);
    assert_int_equal(remove_from(old, "/f"), GFS_ERR_NOT_FOUND);
    assert_int_equal(remove_from(now, "/f"), GFS_ERR_NOT_FOUND);
    make_file("/f");
    assert_int_equal(remove_from(old, "/f"), GFS_ERR_CONN);
    assert_int_equal(remove_from(now, "/f"), GFS_OK);
    rpc_client_free(old);
    rpc_client_free(now);
}

/* As if a result from ten minutes ago had been dropped unacknowledged. */
static void lose_a_result(void)
{
    Gfs__OpRecord record = GFS__OP_RECORD__INIT;
    record.id = rig_bytes("some other op id");
    record.kind = GFS_MSG_MKDIR;
    record.sequence = 1000;
    record.lost_ms = service_wall_ms() - 600000;
    opwindow_restore(service_parts(rig.service)->window, &record);
}

static enum gfs_err retry_removal(const char *id, uint16_t age_s)
{
    Gfs__RemoveRequest msg = GFS__REMOVE_REQUEST__INIT;
    struct rig_answer answer = {0};
    msg.path = rig_bytes("/f");
    msg.op_id = rig_bytes(id);
    sem_init(&answer.done, 0, 0);
    const struct rpc_call_args args = {.type = GFS_MSG_REMOVE,
                                       .msg = &msg.base,
                                       .done = rig_answered,
                                       .arg = &answer,
                                       .retry_age_s = age_s};
    rpc_client_call(rig.client, rpc_server_addr(rig.net), &args);
    enum gfs_err err = rig_end(&answer);
    rig_free_msg(&answer);
    return err;
}

static void a_retry_that_may_be_forgotten_is_refused(void **state)
{
    make_file("/f");
    assert_int_equal(retry_removal("nothing was lost", UINT16_MAX), GFS_OK);
    rig_on_loop(lose_a_result);
    make_file("/f");
    assert_int_equal(retry_removal("nothing was lost", 700), GFS_OK);
    assert_int_equal(retry_removal("0123456789abcdef", 700), GFS_ERR_TOO_LATE);
    assert_int_equal(length_of("/f"), 0);
    assert_int_equal(retry_removal("0123456789abcdef", 100), GFS_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_truncation_that_comes_again_leaves_what_was_written_since,
                                        rig_setup, rig_teardown),
        cmocka_unit_test_setup_teardown(what_a_client_gave_up_is_not_done_when_it_comes_late,
                                        rig_setup, rig_teardown),
        cmocka_unit_test_setup_teardown(a_retry_that_may_be_forgotten_is_refused, rig_setup,
                                        rig_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
