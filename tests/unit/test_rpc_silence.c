/* rpc: a chunkserver that stands still is told from one that is only slow. */
#include "rpc_rig.h"

#define SILENCE_MS 1200u /* longer than a busy machine stalls a thread */

/* A loop that stands still: its process is frozen, as far as anybody can see. */
struct frozen {
    struct loop_task task;
    sem_t begun, thaw;
};
static struct frozen frozen, frozen_too;

static void stand_still(struct loop_task *task)
{
    struct frozen *which = (struct frozen *)((char *)task - offsetof(struct frozen, task));

    sem_post(&which->begun);
    sem_wait(&which->thaw);
}

static void freeze_as(struct frozen *which, struct loop *loop)
{
    sem_init(&which->begun, 0, 0);
    sem_init(&which->thaw, 0, 0);
    which->task.fn = stand_still;
    loop_post(loop, &which->task);
    sem_wait(&which->begun);
}

static void freeze(struct loop *loop)
{
    freeze_as(&frozen, loop);
}

static void thaw(void)
{
    sem_post(&frozen.thaw);
}

/* A server with one loop, and a client that waits for it no longer than SILENCE_MS. */
static void start(const struct rpc_identity *identity, const struct rpc_limits *limits)
{
    struct rpc_events events = {.on_request = on_request, .on_close = on_close};
    const struct rpc_limits ours = {.silence_ms = SILENCE_MS};

    assert_int_equal(rpc_server_new("127.0.0.1:0", t.loops, 1, identity, limits, &events,
                                    &t.server),
                     GFS_OK);
    start_client(&client_identity, &ours);
}

static void make_connection(void)
{
    struct result result;
    struct rpc_call_args args = ping_args();

    assert_int_equal(call(&result, &args), GFS_OK);
}

static void one_that_stands_still_is_given_up_with_all_calls(void **state)
{
    struct result results[3], again;
    struct rpc_call_args args = write_args();
    uint64_t began_ms;

    start(&chunkserver_identity, NULL);
    make_connection();
    freeze(t.loops[0]);
    began_ms = loop_now_ms();
    for (size_t i = 0; i < 3; i++)
        begin(&results[i], rpc_server_addr(t.server), &args);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(finish(&results[i]), GFS_ERR_CONN);
        assert_non_null(strstr(results[i].detail, "not even a ping"));
    }
    assert_true(loop_now_ms() - began_ms >= SILENCE_MS);
    assert_in_time(loop_now_ms() - began_ms < 5000);
    /* Its kernel takes connections still: the hello has no more time than that now. */
    began_ms = loop_now_ms();
    begin(&again, rpc_server_addr(t.server), &args);
    assert_int_equal(finish(&again), GFS_ERR_CONN);
    assert_in_time(loop_now_ms() - began_ms < 5000);
    thaw();
    args = ping_args();
    WAIT_FOR(call(&again, &args) == GFS_OK);
}

static void a_long_poll_allows_silence_until_another_call_waits(void **state)
{
    struct result long_poll, other;
    struct rpc_call_args args = write_args();

    start(&chunkserver_identity, NULL);
    make_connection();
    freeze(t.loops[0]);
    args.timeout_ms = args.quiet_ms = 600000;
    begin(&long_poll, rpc_server_addr(t.server), &args);
    clock_sleep_us(2 * SILENCE_MS * 1000);
    args = write_args();
    uint64_t began_ms = loop_now_ms();
    assert_int_equal(call(&other, &args), GFS_ERR_CONN);
    assert_non_null(strstr(other.detail, "not even a ping"));
    assert_true(loop_now_ms() - began_ms >= SILENCE_MS);
    assert_int_equal(finish(&long_poll), GFS_ERR_CONN);
    thaw();
}

static void a_long_poll_allows_silence_only_for_its_time(void **state)
{
    struct result result;
    struct rpc_call_args args = write_args();

    start(&chunkserver_identity, NULL);
    make_connection();
    freeze(t.loops[0]);
    args.quiet_ms = 2 * SILENCE_MS;
    uint64_t began_ms = loop_now_ms();
    assert_int_equal(call(&result, &args), GFS_ERR_CONN);
    assert_true(loop_now_ms() - began_ms >= args.quiet_ms);
    thaw();
}

static void a_payload_that_it_does_not_take_is_no_sign_of_life(void **state)
{
    struct result results[8];
    Gfs__PushRequest msg = GFS__PUSH_REQUEST__INIT;
    struct rpc_piece piece = {t.pattern, LARGE};
    struct rpc_payload payload = {.pieces = &piece, .piece_count = 1};
    struct rpc_call_args args = {.type = GFS_MSG_PUSH, .msg = &msg.base, .payload = &payload};

    start(&chunkserver_identity, NULL);
    make_connection();
    freeze(t.loops[0]);
    for (size_t i = 0; i < 8; i++)
        begin(&results[i], rpc_server_addr(t.server), &args);
    for (size_t i = 0; i < 8; i++)
        assert_int_equal(finish(&results[i]), GFS_ERR_CONN);
    thaw();
}

static void expect_waited_for(struct result *result)
{
    let_go();
    assert_int_equal(finish(result), GFS_OK);
    assert_int_equal(atomic_load(&t.closes), 0);
}

static void a_slow_one_is_waited_for(void **state)
{
    struct result result;
    struct rpc_call_args args = write_args();

    start(&chunkserver_identity, NULL);
    begin(&result, rpc_server_addr(t.server), &args);
    WAIT_FOR(held_count() == 1);
    poll(NULL, 0, 4 * SILENCE_MS);
    expect_waited_for(&result);
}

/* It cannot see the ping, behind a request for which it has no room. */
static void one_that_does_not_read_for_now_is_waited_for(void **state)
{
    struct result results[3];
    struct rpc_limits limits = {.requests_max = 1};
    struct rpc_call_args args = write_args();

    start(&chunkserver_identity, &limits);
    for (size_t i = 0; i < 3; i++)
        begin(&results[i], rpc_server_addr(t.server), &args);
    WAIT_FOR(held_count() == 1);
    poll(NULL, 0, 4 * SILENCE_MS);
    for (size_t i = 0; i < 3; i++) {
        WAIT_FOR(held_count() == 1);
        expect_waited_for(&results[i]);
    }
}

/* That we stood still ourselves is not the peer's silence. */
static void after_a_stop_of_our_own_the_peer_is_asked_first(void **state)
{
    struct result result;
    struct rpc_call_args args = write_args();

    start(&chunkserver_identity, NULL);
    begin(&result, rpc_server_addr(t.server), &args);
    WAIT_FOR(held_count() == 1);
    for (int i = 0; i < 3; i++) {
        freeze(t.client_loop);
        poll(NULL, 0, 2 * SILENCE_MS);
        thaw();
        poll(NULL, 0, SILENCE_MS / 2);
    }
    expect_waited_for(&result);
}

/* The master has no second one: it is waited for as long as the call has time. */
static void a_master_is_waited_for(void **state)
{
    struct result result;
    struct rpc_call_args args = write_args();
    int calls;

    start(&server_identity, NULL);
    make_connection();
    freeze(t.loops[0]);
    begin(&result, rpc_server_addr(t.server), &args);
    poll(NULL, 0, 3 * SILENCE_MS);
    calls = atomic_load(&result.calls);
    thaw();
    assert_int_equal(calls, 0);
    WAIT_FOR(held_count() == 1);
    let_go();
    assert_int_equal(finish(&result), GFS_OK);
}

/* Freezes both of the client's peers, as if its own link were down, and begins a write. */
static struct rpc_server *begin_outage(struct result *result)
{
    struct rpc_events events = {.on_request = on_request};
    struct rpc_server *other;
    struct result greeting;
    struct rpc_call_args args = write_args(), ping = ping_args();

    start(&chunkserver_identity, NULL);
    assert_int_equal(rpc_server_new("127.0.0.1:0", &t.loops[1], 1, &server_identity, NULL, &events,
                                    &other),
                     GFS_OK);
    make_connection();
    begin(&greeting, rpc_server_addr(other), &ping);
    assert_int_equal(finish(&greeting), GFS_OK);
    freeze(t.loops[0]);
    freeze_as(&frozen_too, t.loops[1]);
    begin(result, rpc_server_addr(t.server), &args);
    return other;
}

/* If nothing is heard at all, our own link may be to blame. When it is back, TCP may pause as long
 * again on each connection. */
static void who_hears_nobody_gives_nobody_up(void **state)
{
    struct result result;
    struct rpc_server *other = begin_outage(&result);

    poll(NULL, 0, 7 * SILENCE_MS);
    sem_post(&frozen_too.thaw);
    poll(NULL, 0, 7 * SILENCE_MS);
    int ended_early = atomic_load(&result.calls);
    enum gfs_err err = finish(&result);
    thaw();
    rpc_client_free(t.client);
    t.client = NULL;
    rpc_server_free(other);
    assert_true(ended_early == 0);
    assert_int_equal(err, GFS_ERR_CONN);
}

/* The two directions of a connection come back at different times. */
static void a_second_pause_after_an_outage_is_waited_for(void **state)
{
    struct result result;
    struct rpc_server *other = begin_outage(&result);

    poll(NULL, 0, 3 * SILENCE_MS);
    sem_post(&frozen_too.thaw);
    thaw();
    WAIT_FOR(held_count() == 1);
    make_connection();
    freeze(t.loops[0]);
    poll(NULL, 0, 3 * SILENCE_MS);
    thaw();
    let_go();
    enum gfs_err err = finish(&result);
    rpc_client_free(t.client);
    t.client = NULL;
    rpc_server_free(other);
    assert_int_equal(err, GFS_OK);
}

/* A push is answered when all of the chain have it: while data moves there, it is waited for. */
static void a_call_goes_on_while_the_peer_passes_data_on(void **state)
{
    struct rpc_moves moves = {0};
    const struct rpc_limits limits = {.moves = &moves};
    struct result result;
    struct rpc_call_args args = write_args();
    uint64_t began_ms = loop_now_ms();
    bool ended_early = false;

    args.timeout_ms = 2 * SILENCE_MS;
    start(&chunkserver_identity, &limits);
    begin(&result, rpc_server_addr(t.server), &args);
    while (loop_now_ms() < began_ms + 2 * args.timeout_ms) {
        atomic_store(&moves.moved_ms, loop_now_ms());
        poll(NULL, 0, 10);
        ended_early |= atomic_load(&result.calls) > 0;
    }
    assert_int_equal(finish(&result), GFS_ERR_TIMEOUT);
    assert_true(!ended_early);
    assert_true(loop_now_ms() >= atomic_load(&moves.moved_ms) + args.timeout_ms);
    assert_in_time(loop_now_ms() - began_ms < 6 * args.timeout_ms);
    let_go();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RPC_TEST(one_that_stands_still_is_given_up_with_all_calls),
        RPC_TEST(a_long_poll_allows_silence_until_another_call_waits),
        RPC_TEST(a_long_poll_allows_silence_only_for_its_time),
        RPC_TEST(a_payload_that_it_does_not_take_is_no_sign_of_life),
        RPC_TEST(a_slow_one_is_waited_for),
        RPC_TEST(one_that_does_not_read_for_now_is_waited_for),
        RPC_TEST(after_a_stop_of_our_own_the_peer_is_asked_first),
        RPC_TEST(a_master_is_waited_for),
        RPC_TEST(who_hears_nobody_gives_nobody_up),
        RPC_TEST(a_second_pause_after_an_outage_is_waited_for),
        RPC_TEST(a_call_goes_on_while_the_peer_passes_data_on),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
