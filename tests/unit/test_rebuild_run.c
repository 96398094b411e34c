/* A rebuild waits for chunkservers, and does not wait for ever for one that dies meanwhile. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>
#include <pthread.h>
#include <semaphore.h>
#include <time.h>

#include "common/loop/loop.h"
#include "common/rpc/rpc.h"
#include "control.pb-c.h"
#include "master/cluster/rebuild/rebuild.h"
#include "rebuild.pb-c.h"

#define END_S 60

static struct {
    char dir[64], addr[64], detail[REBUILD_DETAIL_BYTES];
    enum gfs_err err;
    pthread_t thread;
    struct loop *loop;
} rig;

static void *run(void *arg)
{
    struct rebuild_options options = {
        .data_dir = rig.dir, .listen = "127.0.0.1:0", .wait_ms = 100, .goal = 3, .conn_max = 16};
    rig.err = rebuild_run(&options, rig.detail);
    return NULL;
}

/* It says on standard output where it listens. */
static void start(void)
{
    int ends[2], out = dup(STDOUT_FILENO);
    char line[128] = "";
    strcpy(rig.dir, "/tmp/test_rebuild_run.XXXXXX");
    assert_non_null(mkdtemp(rig.dir));
    assert_int_equal(pipe(ends), 0);
    fflush(stdout);
    dup2(ends[1], STDOUT_FILENO);
    close(ends[1]);
    assert_int_equal(pthread_create(&rig.thread, NULL, run, NULL), 0);
    FILE *said = fdopen(ends[0], "r");
    char *got = fgets(line, sizeof(line), said);
    dup2(out, STDOUT_FILENO);
    close(out);
    fclose(said);
    assert_non_null(got);
    assert_int_equal(sscanf(line, "listening on %63s", rig.addr), 1);
    assert_int_equal(loop_new("peers", &rig.loop), GFS_OK);
    assert_int_equal(loop_start(rig.loop), GFS_OK);
}

/* ---- chunkservers --------------------------------------------------------------------------- */

struct peer {
    struct rpc_client *rpc;
    bool tells;
    sem_t asked; /* for facts */
    sem_t answered;
    enum gfs_err err;
};

static void on_request(void *arg, struct rpc_request *request)
{
    static const Gfs__FactsReply nothing = GFS__FACTS_REPLY__INIT;
    struct peer *peer = arg;
    if (peer->tells) {
        rpc_reply(request, &nothing.base, NULL);
    } else {
        rpc_reply_error(request, GFS_ERR_BUSY, 0, NULL);
    }
    sem_post(&peer->asked);
}

static void on_answer(void *arg, const struct rpc_answer *answer)
{
    struct peer *peer = arg;
    peer->err = answer->err;
    sem_post(&peer->answered);
}

static void call(struct peer *peer, enum gfs_msg type, const void *msg)
{
    rpc_client_call(peer->rpc, rig.addr,
                    &(struct rpc_call_args){.type = type,
                                            .msg = msg,
                                            .timeout_ms = 30000,
                                            .done = on_answer,
                                            .arg = peer});
    sem_wait(&peer->answered);
    assert_int_equal(peer->err, GFS_OK);
}

static void come(struct peer *peer, uint8_t number, enum gfs_role role, bool tells)
{
    struct rpc_identity identity = {.role = role, .peer_id = {number}};
    struct rpc_events events = {.on_request = on_request, .arg = peer};
    *peer = (struct peer){.tells = tells};
    sem_init(&peer->asked, 0, 0);
    sem_init(&peer->answered, 0, 0);
    assert_int_equal(rpc_client_new(rig.loop, &identity, NULL, &events, &peer->rpc), GFS_OK);
}

static void come_as_server(struct peer *peer, uint8_t number, bool tells)
{
    uint8_t id[GFS_UUID_BYTES] = {number}, cluster[GFS_UUID_BYTES] = {7};
    char addr[] = "127.0.0.1:1";
    Gfs__RegisterRequest msg = GFS__REGISTER_REQUEST__INIT;
    Gfs__ChunkReportRequest report = GFS__CHUNK_REPORT_REQUEST__INIT;
    come(peer, number, GFS_ROLE_CHUNKSERVER, tells);
    msg.server_id = (ProtobufCBinaryData){sizeof(id), id};
    msg.cluster_id = (ProtobufCBinaryData){sizeof(cluster), cluster};
    msg.addr = addr;
    call(peer, GFS_MSG_REGISTER, &msg);
    report.last = UINT64_MAX;
    call(peer, GFS_MSG_CHUNK_REPORT, &report);
    sem_wait(&peer->asked);
}

static void who_died_before_it_had_told_all_is_given_up_when_told_so(void **state)
{
    struct peer dies, stays, user;
    struct timespec until;
    Gfs__RebuildRequest go = GFS__REBUILD_REQUEST__INIT;
    start();
    come_as_server(&dies, 1, false);
    come_as_server(&stays, 2, true);
    rpc_client_free(dies.rpc);
    come(&user, 3, GFS_ROLE_CLIENT, false);
    go.go = true;
    call(&user, GFS_MSG_REBUILD, &go);
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += END_S;
    assert_int_equal(pthread_timedjoin_np(rig.thread, NULL, &until), 0);
    assert_int_equal(rig.err, GFS_OK);
    rpc_client_free(stays.rpc);
    rpc_client_free(user.rpc);
    loop_free(rig.loop);
    char command[96];
    snprintf(command, sizeof(command), "rm -rf %s", rig.dir);
    assert_int_equal(system(command), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_died_before_it_had_told_all_is_given_up_when_told_so),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
