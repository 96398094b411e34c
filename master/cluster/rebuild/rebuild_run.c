/*
 * Chunkservers come, tell what they know, and report what they hold. One loop serves them, and
 * writes what they tell to the disk itself: nobody else is served meanwhile, clients are asked to
 * wait.
 */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "common/loop/loop.h"
#include "common/process/process.h"
#include "common/rpc/rpc.h"
#include "control.pb-c.h"
#include "master/cluster/backup/backup_module.h"
#include "master/cluster/servers/servers.h"
#include "rebuild.h"
#include "rebuild_ca.h"
#include "rebuild_write.h"
#include "rpc.pb-c.h"

#define SERVERS_MAX  REGISTRY_SERVERS_MAX
#define TICK_MS      100u
#define HEARTBEAT_MS 1000u
#define CALL_MS      60000u
#define CLIENT_MS    1000u /* when clients are to ask again */
#define KEY_MAX      1024u
#define LOG_EVERY_MS 5000u

struct rebuild;

struct server {
    struct rebuild *rebuild;
    uint16_t number; /* in rebuild->servers */
    uint8_t uuid[GFS_UUID_BYTES];
    char addr[64];
    struct rpc_conn *conn; /* NULL: gone */
    uint64_t gone_ms;      /* since when */
    uint32_t calls;        /* FACTS under way: 0 or 1 */
    bool told;
    bool is_partial; /* no pass has given it its whole share, or some copies are unproven */
    bool reported;
    uint8_t after[KEY_MAX];
    size_t after_bytes;
};

struct rebuild {
    const struct rebuild_options *options;
    struct loop *loop;
    struct rpc_server *rpc;
    struct loop_timer timer;
    struct fresh_meta fresh;
    struct rebuild_facts *facts;
    struct seal *seal; /* of facts; NULL: they have none */
    struct rebuild_chunks *chunks;
    struct issuer issuer;
    uint8_t cluster_id[GFS_UUID_BYTES]; /* zeros: nobody has come */
    struct server *servers[SERVERS_MAX];
    size_t server_count;
    uint32_t term; /* the latest that one of them has obeyed */
    uint64_t fact_count;
    uint64_t unproven_count; /* facts that were left out */
    uint64_t report_count;
    uint64_t last_came_ms;
    uint64_t logged_ms;
    bool go;
    bool ready;
    bool cancelled;
    enum gfs_err err; /* which ends it */
};

static void fail(struct rebuild *rebuild, enum gfs_err err)
{
    rebuild->err = err;
    loop_stop(rebuild->loop);
}

/* ---- what a chunkserver was told ----------------------------------------------------------- */

static void ask(struct server *server);

static void on_facts(void *arg, const struct rpc_answer *answer)
{
    struct server *server = arg;
    struct rebuild *rebuild = server->rebuild;
    server->calls--;
    if (answer->err != GFS_OK) {
        if (server->conn != NULL && answer->err != GFS_ERR_CONN) {
            log_event(LOG_WARN, "facts_refused", "addr=%s error=%s", server->addr,
                      gfs_err_name(answer->err));
        }
        return; /* the timer asks again */
    }
    const Gfs__FactsReply *reply = (const void *)answer->msg;
    size_t proven;
    enum gfs_err err =
        rebuild_facts_add_proven(rebuild->facts, rebuild->seal, server->number, reply, &proven);
    if (err != GFS_OK) {
        fail(rebuild, err);
        return;
    }
    server->is_partial |= reply->pass == 0 || proven < reply->n_facts;
    rebuild->fact_count += proven;
    rebuild->unproven_count += reply->n_facts - proven;
    if (proven < reply->n_facts) {
        log_event(LOG_WARN, "facts_unproven",
                  "addr=%s count=%zu hint=\"forged, or exported under another CA; ignored\"",
                  server->addr, reply->n_facts - proven);
    }
    if (reply->n_facts > 0) {
        const Gfs__Fact *last = reply->facts[reply->n_facts - 1];
        server->after_bytes = last->key.len <= KEY_MAX ? last->key.len : 0;
        memcpy(server->after, last->key.data, server->after_bytes);
    }
    if (reply->more && reply->n_facts > 0) {
        ask(server);
        return;
    }
    server->told = true;
    log_event(LOG_INFO, "chunkserver_told", "addr=%s", server->addr);
}

static void ask(struct server *server)
{
    if (server->conn == NULL || server->calls > 0 || server->told) {
        return;
    }
    Gfs__FactsRequest msg = GFS__FACTS_REQUEST__INIT;
    msg.after.data = server->after;
    msg.after.len = server->after_bytes;
    server->calls++;
    rpc_call(server->conn, &(struct rpc_call_args){.type = GFS_MSG_FACTS,
                                                   .msg = &msg.base,
                                                   .timeout_ms = CALL_MS,
                                                   .done = on_facts,
                                                   .arg = server});
}

/* ---- registration -------------------------------------------------------------------------- */

static struct server *find(const struct rebuild *rebuild, const uint8_t *uuid)
{
    for (size_t i = 0; i < rebuild->server_count; i++) {
        if (memcmp(rebuild->servers[i]->uuid, uuid, GFS_UUID_BYTES) == 0) {
            return rebuild->servers[i];
        }
    }
    return NULL;
}

static void forget_conn(struct server *server)
{
    if (server->conn != NULL) {
        rpc_conn_unref(server->conn);
        server->conn = NULL;
    }
}

/* The first one's cluster is the one that is rebuilt. */
static const char *cluster_fault(struct rebuild *rebuild, const Gfs__RegisterRequest *msg)
{
    if (msg->cluster_id.len != GFS_UUID_BYTES || uuid_is_zero(msg->cluster_id.data)) {
        return "being rebuilt: a new chunkserver has no metadata copies";
    }
    if (!uuid_is_zero(rebuild->cluster_id)) {
        return memcmp(rebuild->cluster_id, msg->cluster_id.data, GFS_UUID_BYTES) == 0
                   ? NULL
                   : "being rebuilt for another cluster";
    }
    char text[37];
    memcpy(rebuild->cluster_id, msg->cluster_id.data, GFS_UUID_BYTES);
    uuid_format(rebuild->cluster_id, text);
    log_event(LOG_INFO, "rebuilding_cluster", "cluster=%s", text);
    enum gfs_err err = fresh_meta_begin(&rebuild->fresh, rebuild->cluster_id);
    if (err != GFS_OK) {
        fail(rebuild, err);
        return "the rebuild failed";
    }
    rpc_server_set_cluster(rebuild->rpc, rebuild->cluster_id);
    return NULL;
}

static void serve_register(struct rebuild *rebuild, struct rpc_request *take_request)
{
    const Gfs__RegisterRequest *msg = (const void *)take_request->msg;
    const char *fault = msg->server_id.len != GFS_UUID_BYTES || msg->addr == NULL
                            ? "no server id, or no address"
                            : cluster_fault(rebuild, msg);
    if (fault != NULL) {
        rpc_reply_error(take_request, GFS_ERR_STARTING, CLIENT_MS, fault);
        return;
    }
    if (msg->term < rebuild->term) { /* it comes again with ours */
        rpc_reply_error(take_request, GFS_ERR_OLD_TERM, 0, NULL);
        return;
    }
    rebuild->term = msg->term;
    rpc_server_set_standing(rebuild->rpc, &(struct rpc_standing){.term = rebuild->term});
    struct server *server = find(rebuild, msg->server_id.data);
    if (server == NULL) {
        server = rebuild->server_count < SERVERS_MAX ? calloc(1, sizeof(*server)) : NULL;
        if (server == NULL) {
            rpc_reply_error(take_request, GFS_ERR_NO_MEMORY, CLIENT_MS, "too many chunkservers");
            return;
        }
        server->rebuild = rebuild;
        memcpy(server->uuid, msg->server_id.data, GFS_UUID_BYTES);
        server->number = (uint16_t)rebuild->server_count;
        rebuild->servers[rebuild->server_count++] = server;
        rebuild->last_came_ms = loop_now_ms();
    }
    forget_conn(server);
    server->conn = rpc_conn_ref(take_request->conn);
    snprintf(server->addr, sizeof(server->addr), "%.63s", msg->addr);
    log_event(LOG_INFO, "chunkserver_came", "addr=%s", server->addr);
    Gfs__RegisterReply reply = GFS__REGISTER_REPLY__INIT;
    reply.cluster_id.data = rebuild->cluster_id;
    reply.cluster_id.len = GFS_UUID_BYTES;
    reply.heartbeat_ms = HEARTBEAT_MS;
    reply.lease_ms = HEARTBEAT_MS;
    rpc_reply(take_request, &reply.base, NULL);
    ask(server);
}

/* ---- reports ------------------------------------------------------------------------------- */

static void add_states(struct rebuild *rebuild, Gfs__ChunkState *const *states, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct rebuild_report report = {
            .handle = states[i]->handle,
            .version = states[i]->version,
            .length_bytes = states[i]->length,
            .corrupt = states[i]->corrupt,
            .family = states[i]->family,
        };
        if (states[i]->incoming) {
            continue; /* half of a copy: it says nothing */
        }
        enum gfs_err err = rebuild_chunks_report(rebuild->chunks, &report);
        if (err != GFS_OK) {
            fail(rebuild, err);
            return;
        }
        rebuild->report_count++;
    }
}

static void serve_report(struct rebuild *rebuild, struct server *server,
                         struct rpc_request *take_request)
{
    const Gfs__ChunkReportRequest *msg = (const void *)take_request->msg;
    if (!server->reported) {
        add_states(rebuild, msg->chunks, msg->n_chunks);
        server->reported = msg->last == UINT64_MAX;
    }
    Gfs__ChunkReportReply reply = GFS__CHUNK_REPORT_REPLY__INIT;
    rpc_reply(take_request, &reply.base, NULL);
}

static void serve_heartbeat(struct rebuild *rebuild, struct rpc_request *take_request)
{
    const Gfs__HeartbeatRequest *msg = (const void *)take_request->msg;
    Gfs__HeartbeatReply reply = GFS__HEARTBEAT_REPLY__INIT;
    add_states(rebuild, msg->changed, msg->n_changed);
    reply.lease_ms = HEARTBEAT_MS;
    rpc_reply(take_request, &reply.base, NULL);
}

/* ---- everybody ----------------------------------------------------------------------------- */

static bool is_done(const struct server *server)
{
    return server->told && server->reported;
}

static uint32_t count_done(const struct rebuild *rebuild)
{
    uint32_t count = 0;
    for (size_t i = 0; i < rebuild->server_count; i++) {
        count += is_done(rebuild->servers[i]);
    }
    return count;
}

static void serve_status(struct rebuild *rebuild, struct rpc_request *take_request)
{
    const Gfs__RebuildRequest *msg = (const void *)take_request->msg;
    Gfs__RebuildReply reply = GFS__REBUILD_REPLY__INIT;
    rebuild->go = rebuild->go || msg->go;
    reply.rebuilding = true;
    reply.servers = (uint32_t)rebuild->server_count;
    reply.servers_done = count_done(rebuild);
    reply.facts = rebuild->fact_count;
    reply.replicas = rebuild->report_count;
    rpc_reply(take_request, &reply.base, NULL);
}

static void on_request(void *arg, struct rpc_request *take_request)
{
    struct rebuild *rebuild = arg;
    struct server *server = find(rebuild, take_request->peer_id);
    bool known = server != NULL && server->conn == take_request->conn;
    if (rebuild_ca_takes(&rebuild->issuer, take_request)) {
        return;
    }
    if (take_request->type == GFS_MSG_REGISTER) {
        serve_register(rebuild, take_request);
    } else if (take_request->type == GFS_MSG_REBUILD) {
        serve_status(rebuild, take_request);
    } else if (take_request->peer_role != GFS_ROLE_CHUNKSERVER) {
        rpc_reply_error(take_request, GFS_ERR_STARTING, CLIENT_MS,
                        "the master is being rebuilt: gfsctl rebuild shows the progress");
    } else if (!known) {
        rpc_reply_error(take_request, GFS_ERR_UNKNOWN_SERVER, CLIENT_MS, "register first");
    } else if (take_request->type == GFS_MSG_HEARTBEAT) {
        serve_heartbeat(rebuild, take_request);
    } else if (take_request->type == GFS_MSG_CHUNK_REPORT) {
        serve_report(rebuild, server, take_request);
    } else {
        rpc_reply_error(take_request, GFS_ERR_STARTING, CLIENT_MS, "the master is being rebuilt");
    }
}

static void on_close(void *arg, struct rpc_conn *conn)
{
    struct rebuild *rebuild = arg;
    for (size_t i = 0; i < rebuild->server_count; i++) {
        if (rebuild->servers[i]->conn == conn) {
            forget_conn(rebuild->servers[i]);
            rebuild->servers[i]->gone_ms = loop_now_ms();
        }
    }
}

static void on_signal(int signo, void *arg)
{
    struct rebuild *rebuild = arg;
    rebuild->cancelled = true;
    loop_stop(rebuild->loop);
}

/* A server that disconnected may return: wait for it until the operator says to go on. */
static bool is_given_up(const struct rebuild *rebuild, const struct server *server, uint64_t now_ms)
{
    return rebuild->go && server->conn == NULL &&
           now_ms - server->gone_ms >= rebuild->options->wait_ms;
}

/* All that came have told all, and no others are waited for. */
static bool is_ready(const struct rebuild *rebuild, uint64_t now_ms)
{
    for (size_t i = 0; i < rebuild->server_count; i++) {
        const struct server *server = rebuild->servers[i];
        if (!is_done(server) && !is_given_up(rebuild, server, now_ms)) {
            return false;
        }
    }
    bool is_quiet = now_ms - rebuild->last_came_ms >= rebuild->options->wait_ms;
    return count_done(rebuild) > 0 &&
           (rebuild->go || (!rebuild->options->waits_for_go && is_quiet));
}

static void tell_given_up(const struct rebuild *rebuild)
{
    for (size_t i = 0; i < rebuild->server_count; i++) {
        if (!is_done(rebuild->servers[i])) {
            log_event(LOG_WARN, "chunkserver_given_up",
                      "addr=%s hint=\"it disconnected before sending all metadata copies\"",
                      rebuild->servers[i]->addr);
        }
    }
}

static void on_timer(struct loop_timer *timer)
{
    struct rebuild *rebuild = container_of(timer, struct rebuild, timer);
    uint64_t now_ms = loop_now_ms();
    for (size_t i = 0; i < rebuild->server_count; i++) {
        ask(rebuild->servers[i]);
    }
    if (is_ready(rebuild, now_ms)) {
        tell_given_up(rebuild);
        rebuild->ready = true;
        loop_stop(rebuild->loop);
        return;
    }
    if (now_ms - rebuild->logged_ms >= LOG_EVERY_MS) {
        rebuild->logged_ms = now_ms;
        log_event(LOG_INFO, "rebuilding", "servers=%zu done=%u facts=%llu replicas=%llu%s",
                  rebuild->server_count, count_done(rebuild),
                  (unsigned long long)rebuild->fact_count,
                  (unsigned long long)rebuild->report_count,
                  rebuild->server_count > 0 || rebuild->term > 0
                      ? ""
                      : " hint=\"to replace a group of masters, pass its last term as --term\"");
    }
    loop_timer_arm(timer, TICK_MS);
}

/* ---- the whole ----------------------------------------------------------------------------- */

static enum gfs_err start(struct rebuild *rebuild, char *ret_detail)
{
    struct rpc_identity identity = {.role = GFS_ROLE_MASTER, .auth = rebuild->options->auth};
    memcpy(identity.peer_id, rebuild->fresh.dir.server_id, GFS_UUID_BYTES);
    struct rpc_limits limits = {.conn_max = rebuild->options->conn_max};
    struct rpc_events events = {.on_request = on_request, .on_close = on_close, .arg = rebuild};
    enum gfs_err err = loop_new("rebuild", &rebuild->loop);
    if (err == GFS_OK) {
        err = loop_on_signal(rebuild->loop, SIGTERM, on_signal, rebuild);
    }
    if (err == GFS_OK) {
        err = loop_on_signal(rebuild->loop, SIGINT, on_signal, rebuild);
    }
    if (err == GFS_OK) {
        err = loop_timer_init(&rebuild->timer, rebuild->loop, on_timer);
    }
    if (err != GFS_OK) {
        return err;
    }
    errno = 0;
    err = rpc_server_new(rebuild->options->listen, &rebuild->loop, 1, &identity, &limits, &events,
                         &rebuild->rpc);
    if (err != GFS_OK) {
        snprintf(ret_detail, REBUILD_DETAIL_BYTES, "cannot listen on %.100s: %s",
                 rebuild->options->listen, errno != 0 ? strerror(errno) : gfs_err_text(err));
        return err;
    }
    rebuild->term = rebuild->options->term;
    rpc_server_set_standing(rebuild->rpc, &(struct rpc_standing){.term = rebuild->term});
    rebuild->last_came_ms = loop_now_ms();
    loop_timer_arm(&rebuild->timer, TICK_MS);
    return GFS_OK;
}

/* Connections end, and with them the calls under way; then nothing refers to anything. */
static void stop(struct rebuild *rebuild)
{
    for (size_t i = 0; i < rebuild->server_count; i++) {
        forget_conn(rebuild->servers[i]);
    }
    if (rebuild->rpc != NULL) {
        rpc_server_free(rebuild->rpc);
    }
    loop_timer_release(&rebuild->timer);
    loop_free(rebuild->loop);
    rebuild->loop = NULL;
}

static enum gfs_err finish(struct rebuild *rebuild, char *ret_detail)
{
    if (rebuild->fact_count == 0 && rebuild->unproven_count > 0) {
        snprintf(ret_detail, REBUILD_DETAIL_BYTES,
                 "no metadata copy on the chunkservers matches this master's key: use a credential "
                 "from the lost master's CA, or none if that master had none");
        return GFS_ERR_CREDENTIAL;
    }
    struct rebuild_input input = {
        .facts = rebuild->facts,
        .chunks = rebuild->chunks,
        .cluster_id = rebuild->cluster_id,
        .goal = rebuild->options->goal,
        .now_ms = clock_wall_ms(),
    };
    uint8_t(*uuids)[GFS_UUID_BYTES] = calloc(rebuild->server_count + 1, GFS_UUID_BYTES);
    bool is_partial[SERVERS_MAX];
    for (size_t i = 0; uuids != NULL && i < rebuild->server_count; i++) {
        is_partial[i] = rebuild->servers[i]->is_partial || !rebuild->servers[i]->told;
        memcpy(uuids[i], rebuild->servers[i]->uuid, GFS_UUID_BYTES);
    }
    input.servers = uuids;
    input.is_partial = is_partial;
    input.server_count = uuids != NULL ? rebuild->server_count : 0;
    struct ns_origin origin = {.kind = NS_ORIGIN_CHUNKSERVERS, .as_of_ms = input.now_ms};
    struct rebuild_outcome *outcome = calloc(1, sizeof(*outcome));
    uint32_t epoch = 0;
    enum gfs_err err = outcome != NULL ? rebuild_write(&input, &rebuild->fresh, outcome, &epoch)
                                       : GFS_ERR_NO_MEMORY;
    if (err == GFS_OK) {
        err = rebuild_ca_save(&rebuild->issuer, rebuild->fresh.kv);
    }
    if (err == GFS_OK) {
        err = rebuild_report_write(rebuild->options->data_dir, outcome);
    }
    if (err == GFS_OK) {
        log_event(LOG_INFO, "rebuilt",
                  "files=%llu directories=%llu chunks=%llu lost=%llu names_unknown=%llu "
                  "chunks_of_no_file=%llu report=\"%s/REBUILD-REPORT\"",
                  (unsigned long long)outcome->tree.files,
                  (unsigned long long)outcome->tree.directories,
                  (unsigned long long)outcome->chunks.chunks,
                  (unsigned long long)outcome->chunks.lost,
                  (unsigned long long)outcome->tree.nameless,
                  (unsigned long long)outcome->chunks.unnamed, rebuild->options->data_dir);
        err = fresh_meta_finish(&rebuild->fresh, &origin, epoch);
    }
    if (err != GFS_OK) {
        snprintf(ret_detail, REBUILD_DETAIL_BYTES, "%.300s", rebuild->fresh.detail);
    }
    free(uuids);
    free(outcome);
    return err;
}

static enum gfs_err prepare(struct rebuild *rebuild, char *ret_detail)
{
    enum gfs_err err = fresh_meta_open(&rebuild->fresh, rebuild->options->data_dir);
    if (err != GFS_OK) {
        snprintf(ret_detail, REBUILD_DETAIL_BYTES, "%.300s", rebuild->fresh.detail);
        return err;
    }
    err = rebuild_facts_new(rebuild->options->data_dir, &rebuild->facts);
    if (err == GFS_OK) {
        err = tell_seal_new(rebuild->options->auth, &rebuild->seal);
    }
    if (err == GFS_OK) {
        err = rebuild_ca_init(&rebuild->issuer, rebuild->options->auth);
    }
    return err == GFS_OK ? rebuild_chunks_new(&rebuild->chunks) : err;
}

static void release(struct rebuild *rebuild)
{
    for (size_t i = 0; i < rebuild->server_count; i++) {
        free(rebuild->servers[i]);
    }
    rebuild_chunks_free(rebuild->chunks);
    issuer_release(&rebuild->issuer);
    seal_free(rebuild->seal);
    rebuild_facts_free(rebuild->facts);
    fresh_meta_release(&rebuild->fresh);
    free(rebuild);
}

enum gfs_err rebuild_run(const struct rebuild_options *options, char *ret_detail)
{
    struct rebuild *rebuild = calloc(1, sizeof(*rebuild));
    if (rebuild == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    ret_detail[0] = '\0';
    rebuild->options = options;
    fresh_meta_init(&rebuild->fresh);
    enum gfs_err err = prepare(rebuild, ret_detail);
    if (err == GFS_OK) {
        err = start(rebuild, ret_detail);
    }
    if (err == GFS_OK) {
        log_event(LOG_INFO, "rebuild_waits", "addr=%s wait_ms=%llu", rpc_server_addr(rebuild->rpc),
                  (unsigned long long)options->wait_ms);
        daemon_ready(rpc_server_addr(rebuild->rpc));
        daemon_let_signals();
        loop_run(rebuild->loop);
        daemon_hold_signals();
        err = rebuild->cancelled ? GFS_ERR_CANCELLED : rebuild->err;
    }
    stop(rebuild);
    if (err == GFS_OK) {
        err = finish(rebuild, ret_detail);
    }
    release(rebuild);
    return err;
}
