/* The silence of a session, over restarts and failovers. The tests move the table's clock. */
#include "master/fs/sessions/sessions_impl.h"
#include "master/fs/sessions/sessions_module.h"
#include "master_calls.h"
#include "session.pb-c.h"

#define TIMEOUT_MS 3000000U
#define FIFTH_MS   (TIMEOUT_MS / 5)

static uint64_t id;
static uint32_t passing_ms;
static struct {
    uint64_t ticks;
    bool has_ended;
    uint64_t fifths; /* of silence */
} seen;

static int setup(void **state)
{
    rig_open();
    rig.options.session_timeout_ms = TIMEOUT_MS;
    rig.options.sessions_max = rig.options.user_sessions_max = 10;
    rig_start();
    Gfs__SessionOpenRequest msg = GFS__SESSION_OPEN_REQUEST__INIT;
    struct rig_answer answer;
    assert_int_equal(rig_call(GFS_MSG_SESSION_OPEN, &msg, &answer), GFS_OK);
    id = ((Gfs__SessionOpenReply *)answer.msg)->session;
    rig_free_msg(&answer);
    return 0;
}

static void look(void)
{
    struct sessions *table = service_sessions(rig.service);
    const struct session *session = sessions_find(table, id);
    table->clock_ms += passing_ms;
    passing_ms = 0;
    seen.ticks = service_load(rig.service).tick_count;
    seen.has_ended = session == NULL || session->state >= SESSION_ENDING;
    seen.fifths = session != NULL ? session_silent_ms(table, session) / FIFTH_MS : 0;
}

/* Returns when a tick has seen the new time. */
static void pass(uint32_t fifths)
{
    passing_ms = fifths * FIFTH_MS + 1;
    rig_on_loop(look);
    for (uint64_t before = seen.ticks; seen.ticks == before; rig_on_loop(look)) {
        poll(NULL, 0, 10);
    }
}

static void fail_over(uint32_t epochs)
{
    rig.epoch += epochs;
    rig_restart();
    pass(0);
}

static enum gfs_err keep_alive(void)
{
    Gfs__KeepaliveRequest msg = GFS__KEEPALIVE_REQUEST__INIT;
    msg.session = id;
    return rig_do(GFS_MSG_KEEPALIVE, &msg);
}

static enum gfs_err reclaim(void)
{
    Gfs__ReclaimRequest msg = GFS__RECLAIM_REQUEST__INIT;
    msg.session = id;
    msg.last = true;
    return rig_do(GFS_MSG_RECLAIM, &msg);
}

static void keep_alive_until_renewed(void)
{
    enum gfs_err err = GFS_OK;
    while ((err = keep_alive()) == GFS_ERR_BUSY) {
        poll(NULL, 0, 10);
    }
    assert_int_equal(err, GFS_OK);
}

static void a_dead_session_expires_although_no_leader_lasts_for_its_timeout(void **state)
{
    pass(2);
    for (uint64_t fifths = 2; fifths < 5; fifths++) {
        fail_over(1);
        fail_over(1);
        assert_false(seen.has_ended);
        assert_int_equal(seen.fifths, fifths);
        pass(1);
    }
    assert_true(seen.has_ended);
}

static void an_idle_session_costs_no_record(void **state)
{
    pass(1);
    fail_over(1);
    assert_int_equal(seen.fifths, 0);
}

/* Its client would count from the reply, and the next leader from long before. */
static void a_session_is_renewed_only_when_its_silence_is_durably_forgotten(void **state)
{
    pass(4);
    rig_hold_disk(true);
    assert_int_equal(keep_alive(), GFS_ERR_BUSY);
    rig_hold_disk(false);
    keep_alive_until_renewed();
    fail_over(1);
    assert_int_equal(seen.fifths, 0);
    pass(4);
    fail_over(1);
    assert_int_equal(seen.fifths, 4);
    assert_int_equal(reclaim(), GFS_OK);
    keep_alive_until_renewed();
    fail_over(1);
    assert_int_equal(seen.fifths, 0);
}

/* An older release renews a session without changing its record. */
static void silence_does_not_count_if_another_leader_may_have_heard_it(void **state)
{
    pass(4);
    fail_over(2);
    assert_int_equal(seen.fifths, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_dead_session_expires_although_no_leader_lasts_for_its_timeout),
        TEST(an_idle_session_costs_no_record),
        TEST(a_session_is_renewed_only_when_its_silence_is_durably_forgotten),
        TEST(silence_does_not_count_if_another_leader_may_have_heard_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
