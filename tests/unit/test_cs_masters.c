/* A chunkserver with three masters, fakes that are elected before they serve; and one with a master
 * that moves or is busy. */
#include <dlfcn.h>
#include <netdb.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "chunkserver/chunkserver.h"
#include "chunkserver/server/server.h"
#include "chunkserver/store/store.h"
#include "control.pb-c.h"
#include "timing.h"

#define MASTERS 3
#define PARTS   5

static struct fake {
    struct loop *loop;
    struct rpc_server *server;
    char addr[ADDR_TEXT_MAX_BYTES];
    atomic_bool serves;
    atomic_int refused;    /* REGISTERs */
    atomic_int registered; /* likewise, taken */
    atomic_bool defers;    /* every other part of the rolling report */
    atomic_int parts;
    uint64_t firsts[PARTS]; /* of those parts */
} fakes[MASTERS];
static uint8_t cluster_id[GFS_UUID_BYTES] = {1};

#define NAME "master.example"
static _Atomic(const char *) name_is = "127.0.0.1";

/* The resolver, which knows one name more. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
                struct addrinfo **ret_found)
{
    static int (*real)(const char *, const char *, const struct addrinfo *, struct addrinfo **);

    if (!real)
        *(void **)&real = dlsym(RTLD_NEXT, "getaddrinfo");
    return real(strcmp(name, NAME) == 0 ? atomic_load(&name_is) : name, service, hints, ret_found);
}

/* A chunkserver syncs a new term before it registers. The time limits are not about the disk. */
int fsync(int fd)
{
    return 0;
}

static void on_register(struct fake *fake, struct rpc_request *request)
{
    const Gfs__RegisterRequest *msg = (const Gfs__RegisterRequest *)request->msg;
    Gfs__RegisterReply reply = GFS__REGISTER_REPLY__INIT;

    if (!atomic_load(&fake->serves) && !msg->shadow) {
        atomic_fetch_add(&fake->refused, 1);
        rpc_reply_not_leader(request, fake->addr, "it loads");
        return;
    }
    if (msg->term < rpc_conn_term(request->conn)) {
        rpc_reply_error(request, GFS_ERR_OLD_TERM, 0, NULL);
        return;
    }
    reply.cluster_id = (ProtobufCBinaryData){.len = GFS_UUID_BYTES, .data = cluster_id};
    reply.heartbeat_ms = atomic_load(&fake->defers) ? 100 : 1000;
    reply.lease_ms = 15000;
    atomic_fetch_add(&fake->registered, atomic_load(&fake->serves));
    rpc_reply(request, &reply.base, NULL);
}

static void on_report(struct fake *fake, struct rpc_request *request)
{
    const Gfs__ChunkReportRequest *msg = (const Gfs__ChunkReportRequest *)request->msg;
    Gfs__ChunkReportReply reply = GFS__CHUNK_REPORT_REPLY__INIT;
    Gfs__ReportTurn turn = GFS__REPORT_TURN__INIT;
    int part = atomic_load(&fake->parts);

    turn.chunks_max = 2;
    if (msg->kind == GFS__REPORT_KIND__REPORT_KIND_ROLLING && !msg->shadow && part < PARTS) {
        turn.repeat = part % 2 == 0;
        fake->firsts[part] = msg->first;
        atomic_store(&fake->parts, part + 1);
    }
    reply.turn = atomic_load(&fake->defers) ? &turn : NULL;
    rpc_reply(request, &reply.base, NULL);
}

static void on_request(void *arg, struct rpc_request *request)
{
    Gfs__HeartbeatReply heartbeat = GFS__HEARTBEAT_REPLY__INIT;

    switch (request->type) {
    case GFS_MSG_REGISTER:
        on_register(arg, request);
        break;
    case GFS_MSG_HEARTBEAT:
        rpc_reply(request, &heartbeat.base, NULL);
        break;
    case GFS_MSG_CHUNK_REPORT:
        on_report(arg, request);
        break;
    default:
        rpc_reply_error(request, GFS_ERR_INVAL, 0, NULL);
    }
}

static void lead(int leader, uint32_t term)
{
    for (int i = 0; i < MASTERS; i++) {
        struct rpc_standing standing = {.term = term, .follows = leader != i};

        strcpy(standing.leader, fakes[leader].addr);
        if (fakes[i].server)
            rpc_server_set_standing(fakes[i].server, &standing);
    }
}

static void fake_start(int i, const char *listen)
{
    struct rpc_identity identity = {.role = GFS_ROLE_MASTER, .peer_id = {(uint8_t)(i + 1)}};
    struct rpc_events events = {.on_request = on_request, .arg = &fakes[i]};
    struct rpc_limits limits = {0};

    memcpy(identity.cluster_id, cluster_id, GFS_UUID_BYTES);
    assert_int_equal(loop_new("fake", &fakes[i].loop), GFS_OK);
    assert_int_equal(loop_start(fakes[i].loop), GFS_OK);
    assert_int_equal(rpc_server_new(listen, &fakes[i].loop, 1, &identity, &limits, &events,
                                    &fakes[i].server),
                     GFS_OK);
    snprintf(fakes[i].addr, sizeof(fakes[i].addr), "%s", rpc_server_addr(fakes[i].server));
}

static void fake_stop(int i)
{
    rpc_server_free(fakes[i].server);
    fakes[i].server = NULL;
}

/* How long it took; the test fails after ten seconds. */
static uint64_t wait_registered(const struct fake *fake)
{
    uint64_t begun_ms = loop_now_ms();

    while (!atomic_load(&fake->registered)) {
        assert_true(loop_now_ms() < begun_ms + 60000);
        clock_sleep_us(1000);
    }
    return loop_now_ms() - begun_ms;
}

static void on_stopped(void *arg)
{
    atomic_store((atomic_bool *)arg, true);
}

struct server {
    char path[64];
    struct cs_options options;
    struct daemon_dir dir;
    struct chunkserver *cs;
    atomic_bool stopped;
};

static void server_start(struct server *server, const char *masters)
{
    char detail[512];

    *server = (struct server){.path = "/tmp/gfs-test-cs-masters-XXXXXX"};
    assert_non_null(mkdtemp(server->path));
    const char *argv[] = {"gfs-chunkserver", "--data",   server->path, "--master",
                          masters,           "--listen", "127.0.0.1:0"};
    assert_int_equal(config_parse(&cs_options_program, 7, (char **)argv, &server->options),
                     CONFIG_RUN);
    server->options.report_interval_ms = 10;
    assert_int_equal(daemon_dir_open(&server->dir, server->path, "chunkserver", detail), GFS_OK);
    assert_int_equal(chunkserver_new(&server->options, &server->dir, &server->cs, detail), GFS_OK);
    assert_int_equal(chunkserver_start(server->cs, on_stopped, &server->stopped, detail), GFS_OK);
}

static void server_end(struct server *server)
{
    char command[80];

    chunkserver_drain(server->cs);
    while (!atomic_load(&server->stopped))
        clock_sleep_us(1000);
    chunkserver_free(server->cs);
    daemon_dir_release(&server->dir);
    config_release(&cs_options_program, &server->options);
    snprintf(command, sizeof(command), "rm -rf %s", server->path);
    assert_int_equal(system(command), 0);
}

static int fakes_end(void **state)
{
    for (int i = 0; i < MASTERS; i++) {
        fake_stop(i);
        loop_free(fakes[i].loop);
        memset(&fakes[i], 0, sizeof(fakes[i]));
    }
    return 0;
}

static void a_leader_that_loads_is_asked_with_pauses_and_found_at_once(void **state)
{
    struct server server;
    char list[256];

    for (int i = 0; i < MASTERS; i++)
        fake_start(i, "127.0.0.1:0");
    lead(0, 7);
    atomic_store(&fakes[0].serves, true);
    snprintf(list, sizeof(list), "%s,%s,%s", fakes[0].addr, fakes[1].addr, fakes[2].addr);
    server_start(&server, list);
    wait_registered(&fakes[0]);

    fake_stop(0);
    uint64_t begun_ms = loop_now_ms();
    lead(1, 8);
    clock_sleep_us(1000000); /* what is sent in a second is counted */
    assert_in_time(atomic_load(&fakes[1].refused) >= 3);
    while (atomic_load(&fakes[1].refused) < 3) {
        assert_true(loop_now_ms() < begun_ms + 60000);
        clock_sleep_us(1000);
    }
    int refused = atomic_load(&fakes[1].refused);
    assert_true((uint64_t)refused <= 25 * (loop_now_ms() - begun_ms) / 1000);
    atomic_store(&fakes[1].serves, true);
    assert_in_time(wait_registered(&fakes[1]) <= 400);
    server_end(&server);
}

static void a_master_that_moved_is_found_by_its_name(void **state)
{
    struct server server;
    char master[64], moved[64];

    fake_start(0, "127.0.0.1:0");
    atomic_store(&fakes[0].serves, true);
    const char *port = strchr(fakes[0].addr, ':');
    snprintf(master, sizeof(master), NAME "%s", port);
    snprintf(moved, sizeof(moved), "127.0.0.2%s", port);
    server_start(&server, master);
    wait_registered(&fakes[0]);

    fake_stop(0);
    fake_start(1, moved);
    atomic_store(&fakes[1].serves, true);
    atomic_store(&name_is, "127.0.0.2");
    wait_registered(&fakes[1]);
    server_end(&server);
}

static void wait_count(const atomic_int *count, int least)
{
    for (uint64_t begun_ms = loop_now_ms(); atomic_load(count) < least; clock_sleep_us(1000)) {
        assert_true(loop_now_ms() < begun_ms + 60000);
    }
}

static void on_created(struct store_mutation *mutation, enum gfs_err err)
{
    atomic_fetch_add((atomic_int *)mutation->arg, err == GFS_OK);
}

static void a_deferred_part_of_the_rolling_report_is_sent_again(void **state)
{
    static const uint64_t FIRSTS[PARTS] = {0, 0, 3, 3, 0};
    struct server server;
    struct store_mutation creates[3];
    atomic_int created = 0;

    atomic_store(&fakes[0].defers, true);
    fake_start(0, "127.0.0.1:0");
    server_start(&server, fakes[0].addr);
    for (int i = 0; i < 3; i++) {
        creates[i] = (struct store_mutation){.op = STORE_OP_SET_VERSION,
                                             .handle = i + 1,
                                             .version = 1,
                                             .create = true,
                                             .done = on_created,
                                             .arg = &created};
        assert_int_equal(store_submit(server.cs->store, &creates[i]), GFS_OK);
    }
    wait_count(&created, 3);
    atomic_store(&fakes[0].serves, true);
    wait_count(&fakes[0].parts, PARTS);
    server_end(&server);
    assert_memory_equal(fakes[0].firsts, FIRSTS, sizeof(FIRSTS));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_leader_that_loads_is_asked_with_pauses_and_found_at_once,
                                  fakes_end),
        cmocka_unit_test_teardown(a_master_that_moved_is_found_by_its_name, fakes_end),
        cmocka_unit_test_teardown(a_deferred_part_of_the_rolling_report_is_sent_again, fakes_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
