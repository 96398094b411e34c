/* Chunks in doubt are settled at once when nobody who may have them is missing. */
#include "master_calls.h"

#include "master/chunks/lease/lease.h"
#include "master/chunks/lease/lease_module.h"
#include "master/cluster/servers/servers.h"

#define STRANGER 77u /* a server that is known, and down */

static void report(size_t server, const struct written *chunk, bool unsettled)
{
    Gfs__ChunkReportRequest msg = GFS__CHUNK_REPORT_REQUEST__INIT;
    Gfs__ChunkState state = GFS__CHUNK_STATE__INIT;
    Gfs__ChunkState *states[] = {&state};
    struct rig_answer answer;
    msg.last = UINT64_MAX;
    if (chunk != NULL) {
        state.handle = chunk->handle;
        state.version = chunk->version;
        state.length = 1000;
        state.unsettled = unsettled;
        msg.chunks = states;
        msg.n_chunks = 1;
    }
    rig_begin(rig.servers[server].rpc, GFS_MSG_CHUNK_REPORT, &msg, &answer);
    assert_int_equal(rig_end(&answer), GFS_OK);
    rig_free_msg(&answer);
}

static void forget_leases(void)
{
    lease_drop_all(service_leases(rig.service), GFS_ERR_STOPPING);
}

/* The master has just been started: it knows of leases nothing, and of one more server this. */
static void be_young(void)
{
    const uint8_t id[GFS_UUID_BYTES] = {STRANGER};
    struct registry_record record = {.uuid = id, .addr = "127.0.0.1:1077", .rack = "r"};
    uint64_t now_ms = loop_now_ms();
    forget_leases();
    module_servers(rig.service)->started_ms = now_ms;
    module_servers(rig.service)->came_back_ms = now_ms;
    module_servers(rig.service)->known_at_start = RIG_SERVERS + 1;
    assert_int_equal(registry_restore(service_registry(rig.service), &record, now_ms), GFS_OK);
}

static struct registry_server *stranger(void)
{
    const uint8_t id[GFS_UUID_BYTES] = {STRANGER};
    return registry_find(service_registry(rig.service), id);
}

static void it_is_forgotten(void)
{
    registry_forget(service_registry(rig.service), stranger());
}

static void it_is_down_for_long(void)
{
    stranger()->down_since_ms -= SERVICE_COMES_BACK_MS;
}

static uint32_t raises;

static void tick(void)
{
    settle_module.maintain(rig.service);
}

static void count_raises(void)
{
    raises = 0;
    pthread_mutex_lock(&rig.lock);
    for (size_t i = 0; i < RIG_SERVERS; i++) {
        raises += (uint32_t)rig.servers[i].raises;
    }
    pthread_mutex_unlock(&rig.lock);
}

/* A chunk with goal 3 of which two replicas are there, one of them in doubt. */
static void begin(void)
{
    struct written chunk = write_file(make_file("/f"), 1000);
    rig_on_loop(be_young);
    report(2, NULL, false);
    report(1, &chunk, false);
    report(0, &chunk, true);
}

static bool a_round_begins(void)
{
    for (int i = 0; i < 300; i++) {
        rig_on_loop(tick);
        count_raises();
        if (raises > 0) {
            return true;
        }
        poll(NULL, 0, 10);
    }
    return false;
}

static void who_may_have_it_is_waited_for(void **state)
{
    begin();
    for (int i = 0; i < 10; i++) {
        rig_on_loop(tick);
        count_raises();
        assert_int_equal(raises, 0);
    }
}

static void nobody_is_waited_for_when_all_have_reported(void **state)
{
    begin();
    rig_on_loop(it_is_forgotten);
    assert_true(a_round_begins());
}

static void who_is_down_for_long_is_not_waited_for(void **state)
{
    begin();
    rig_on_loop(it_is_down_for_long);
    assert_true(a_round_begins());
}

static uint64_t lone_handle;
static bool is_round_likely;

static void tick_and_ask(void)
{
    tick();
    is_round_likely = service_settle_is_likely(rig.service, lone_handle);
}

/* A round needs min_replicas, which only a repair can restore. */
static void repair_does_not_wait_for_a_round_that_lacks_replicas(void **state)
{
    struct written chunk = write_file(make_file("/f"), 1000);
    lone_handle = chunk.handle;
    rig_on_loop(forget_leases);
    report(2, NULL, false);
    report(1, NULL, false);
    report(0, &chunk, true);
    is_round_likely = true;
    for (int i = 0; i < 300 && is_round_likely; i++) {
        rig_on_loop(tick_and_ask);
        poll(NULL, 0, 10);
    }
    assert_false(is_round_likely);
    count_raises();
    assert_int_equal(raises, 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)
    const struct CMUnitTest tests[] = {
        TEST(who_may_have_it_is_waited_for),
        TEST(nobody_is_waited_for_when_all_have_reported),
        TEST(who_is_down_for_long_is_not_waited_for),
        TEST(repair_does_not_wait_for_a_round_that_lacks_replicas),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
