/*
 * cs_master: registration, heartbeats and chunk reports. Control thread.
 *
 *   [away] --REGISTER ok--> [registered]: full report part after part, heartbeats with the changes
 *      ^                         |         since the last one, then the report again, slowly
 *      +--- connection lost, unknown to the master, three heartbeats unanswered
 *
 * Where several masters are given, cs_masters.c says which of them is meant. The master's term is
 * on the disk before a registration counts: OLD_TERM is answered until then.
 *
 * The master calls us on the connection we opened, so a new connection means registering again.
 * While it is away reads go on, and writes under leases that have not run out.
 */
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "common/process/process.h"
#include "control.pb-c.h"
#include "control_inner.h"

#define CS_MASTER_CALL_MS      5000u
#define CS_MASTER_REPORT_MS    30000u
#define CS_MASTER_RETRY_MIN_MS 100u
#define CS_MASTER_RETRY_MAX_MS 2000u
#define CS_MASTER_MISSES_MAX   3u
#define CS_MASTER_TURN_MIN_MS  8u
#define CS_MASTER_TURN_SHIFT   4u

/* A call under way: the registration it belongs to. */
struct master_call {
    struct chunkserver *cs;
    uint32_t generation;
    char addr[ADDR_TEXT_MAX_BYTES];
};

static uint32_t retry_ms(const struct cs_master *master)
{
    uint32_t shift = master->failures < 6 ? master->failures : 6;
    uint32_t delay_ms = CS_MASTER_RETRY_MIN_MS << shift;

    return delay_ms < CS_MASTER_RETRY_MAX_MS ? delay_ms : CS_MASTER_RETRY_MAX_MS;
}

/* A new leader announces itself before it serves, and refuses us until then. Retry with exponential
 * backoff, so that the added delay stays small; a later term's leader is asked at once. The
 * server's random id provides the jitter. */
static void note_refusal(struct chunkserver *cs)
{
    struct cs_master *master = &cs->master;
    uint32_t shift, pause_ms;

    if (master->refused_term != cs->masters.list.term)
        master->refusals = 0;
    master->refused_term = cs->masters.list.term;
    shift = master->refusals < CS_MASTER_TURN_SHIFT ? master->refusals : CS_MASTER_TURN_SHIFT;
    pause_ms = CS_MASTER_TURN_MIN_MS << shift;
    pause_ms -= cs->dir->server_id[master->refusals % GFS_UUID_BYTES] % (pause_ms / 2);
    master->refusals++;
    master->refused_until_ms = loop_now_ms() + pause_ms;
}

static uint32_t turn_ms(const struct chunkserver *cs)
{
    const struct cs_master *master = &cs->master;
    uint64_t now_ms = loop_now_ms();

    return master->refused_term == cs->masters.list.term && now_ms < master->refused_until_ms
               ? (uint32_t)(master->refused_until_ms - now_ms)
               : 0;
}

static void master_call(struct chunkserver *cs, enum gfs_msg type, const ProtobufCMessage *msg,
                        uint32_t timeout_ms, rpc_done_fn *done)
{
    struct rpc_call_args args = {.type = type, .msg = msg};
    struct master_call *call = need_memory(sizeof *call);

    call->cs = cs;
    call->generation = cs->master.generation;
    strcpy(call->addr, cs->master_addr);
    args.timeout_ms = timeout_ms;
    args.done = done;
    args.arg = call;
    rpc_client_call(cs->control.client, cs->master_addr, &args);
}

static void master_lost(struct chunkserver *cs, const char *why)
{
    struct cs_master *master = &cs->master;

    if (!master->registered || cs->closed)
        return;
    master->registered = false;
    master->may_stop = false;
    master->generation++;
    master->failures = 0;
    log_event(LOG_WARN, "master_lost", "master=%s reason=\"%s\"", cs->master_addr, why);
    if (!master->calling)
        loop_timer_arm(&master->timer, retry_ms(master));
}

void cs_master_conn_closed(struct chunkserver *cs)
{
    static const struct rpc_answer answer = {.detail = "connection closed"};

    if (!cs->master.registered || cs->closed)
        return;
    master_lost(cs, answer.detail);
    cs_masters_failed(cs, cs->master_addr, &answer, GFS_ERR_CONN);
}

/* This master leads. */
static void turn_to(struct chunkserver *cs, const char *addr)
{
    struct cs_master *master = &cs->master;

    if (strcmp(addr, cs->master_addr) != 0) {
        char old[ADDR_TEXT_MAX_BYTES];

        master_lost(cs, "another master leads");
        strcpy(old, cs->master_addr);
        strcpy(cs->master_addr, addr);
        master->failures = 0;
        if (master->calling) /* it may never answer */
            rpc_client_drop(cs->control.client, old);
    }
    if (!master->registered && !master->calling && !master->stamping)
        loop_timer_arm(&master->timer, turn_ms(cs));
}

/* ---- report ---- */

static void report_kick(struct chunkserver *cs);

static void report_done(void *arg, const struct rpc_answer *answer)
{
    struct master_call *call = arg;
    struct chunkserver *cs = call->cs;
    struct cs_master *master = &cs->master;
    bool old = call->generation != master->generation;
    enum gfs_err err = cs_answer_err(cs, answer);

    free(call);
    master->reporting = false;
    if (old || err == GFS_ERR_UNKNOWN_SERVER) {
        if (!old)
            master_lost(cs, "the master does not know this server");
        return;
    }
    if (err != GFS_OK) {
        master->report.next_ms = loop_now_ms() + CS_MASTER_RETRY_MAX_MS;
        return;
    }
    bool was_full = master->report.is_full;

    cs_report_advance(cs, &master->report, ((const Gfs__ChunkReportReply *)answer->msg)->turn);
    if (was_full && !master->report.is_full)
        log_event(LOG_INFO, "reported", "master=%s", cs->master_addr);
    report_kick(cs);
}

/* Sends the next part when its time has come. */
static void report_kick(struct chunkserver *cs)
{
    struct cs_master *master = &cs->master;
    struct cs_report report;
    uint64_t now_ms = loop_now_ms();

    if (cs->closed || !master->registered || master->reporting)
        return;
    if (now_ms < master->report.next_ms) {
        if (master->report.is_full) { /* a rolling part goes with a heartbeat */
            loop_timer_arm(&master->report_timer, master->report.next_ms - now_ms);
        }
        return;
    }
    if (!cs_report_init(cs, &master->report, &report))
        return;
    master->reporting = true;
    master_call(cs, GFS_MSG_CHUNK_REPORT, &report.msg.base, CS_MASTER_REPORT_MS, report_done);
    cs_report_release(&report);
}

static void report_timer(struct loop_timer *timer)
{
    report_kick(container_of(timer, struct chunkserver, master.report_timer));
}

/* After cs_report_begin. */
static void report_begin(struct chunkserver *cs)
{
    struct cs_master *master = &cs->master;

    delta_clear(&cs->delta);
    if (master->reporting) /* the answer under way is of an older report */
        master->generation++;
    report_kick(cs);
}

/* ---- registration ---- */

static void registered(struct chunkserver *cs)
{
    struct cs_master *master = &cs->master;

    master->registered = true;
    master->generation++;
    master->failures = 0;
    master->refusals = 0;
    cs->masters.all_foreign = false;
    master->used_since_ms = loop_now_ms();
    log_event(LOG_INFO, "registered", "master=%s addr=%s", cs->master_addr, cs->masters.own_addr);
    report_begin(cs);
    loop_timer_arm(&master->timer, master->heartbeat_ms);
    cs_masters_look(cs);
}

static void cluster_set(struct chunkserver *cs, const uint8_t cluster_id[GFS_UUID_BYTES])
{
    rpc_server_set_cluster(cs->server, cluster_id);
    rpc_client_set_cluster(cs->control.client, cluster_id);
    for (size_t i = 0; i < cs->net_count; i++)
        rpc_client_set_cluster(cs->nets[i].client, cluster_id);
}

/* The first master this directory meets gives it its cluster, for ever. */
static void cluster_join(struct chunkserver *cs, const uint8_t cluster_id[GFS_UUID_BYTES])
{
    char text[37];

    memcpy(cs->dir->cluster_id, cluster_id, GFS_UUID_BYTES);
    cluster_set(cs, cluster_id);
    uuid_format(cluster_id, text);
    log_event(LOG_INFO, "cluster_joined", "cluster=%s", text);
    if (cs_stamp_begin(cs, registered))
        return;
    memset(cs->dir->cluster_id, 0, GFS_UUID_BYTES);
    loop_timer_arm(&cs->master.timer, CS_MASTER_RETRY_MAX_MS);
}

static void register_send(struct chunkserver *cs);

/* The master's term is later than ours, or ours was given up in a rollback: from now on only its
 * orders count. Registering waits until the term is on disk. */
static void term_raise(struct chunkserver *cs, uint32_t term)
{
    uint32_t before = cs->dir->term;

    log_event(LOG_INFO, "term", "term=%u before=%u master=%s", term, before, cs->master_addr);
    atomic_store(&cs->term, term);
    cs->dir->term = term;
    if (cs_stamp_begin(cs, register_send))
        return;
    cs->dir->term = before;
    loop_timer_arm(&cs->master.timer, CS_MASTER_RETRY_MAX_MS);
}

/* The master is about to lead, and nothing can be written until we are registered with it. */
static bool is_elected(const struct chunkserver *cs, enum gfs_err err)
{
    return cs->masters.list.count > 1 && (err == GFS_ERR_STARTING || err == GFS_ERR_NOT_LEADER);
}

static void register_failed(struct chunkserver *cs, const char *addr,
                            const struct rpc_answer *answer, enum gfs_err err)
{
    struct cs_master *master = &cs->master;

    if (err == GFS_ERR_OTHER_CLUSTER && cs->masters.list.count == 1) {
        cs_masters_all_foreign(cs);
    }
    if (err == GFS_ERR_FORGOTTEN) {
        log_event(LOG_ERROR, "forgotten",
                  "master=%s dir=\"%s\" hint=\"removed by gfsctl forget: start with --rejoin to "
                  "offer its replicas again\"",
                  cs->master_addr, cs->dir->path);
        cs_give_up(cs);
        return;
    }
    if (err == GFS_ERR_ADDRESS_HELD) {
        log_event(LOG_ERROR, "address_held", "master=%s dir=\"%s\" detail=\"%s\"", cs->master_addr,
                  cs->dir->path, answer->detail);
        cs_give_up(cs);
        return;
    }
    if (master->failures++ % 32 == 0)
        log_event(LOG_WARN, "register_failed", "master=%s error=%s detail=\"%s\"", addr,
                  gfs_err_name(err), answer->detail);
    note_refusal(cs);
    loop_timer_arm(&master->timer, is_elected(cs, err) ? turn_ms(cs) : retry_ms(master));
    cs_masters_failed(cs, addr, answer, err);
}

static bool is_other_cluster(const struct chunkserver *cs, const Gfs__RegisterReply *reply)
{
    return reply->cluster_id.len == GFS_UUID_BYTES && !uuid_is_zero(cs->dir->cluster_id) &&
           !uuid_is_zero(reply->cluster_id.data) &&
           memcmp(cs->dir->cluster_id, reply->cluster_id.data, GFS_UUID_BYTES) != 0;
}

static void register_ok(struct chunkserver *cs, const Gfs__RegisterReply *reply)
{
    if (reply->cluster_id.len != GFS_UUID_BYTES || uuid_is_zero(reply->cluster_id.data)) {
        loop_timer_arm(&cs->master.timer, CS_MASTER_RETRY_MAX_MS);
        return;
    }
    cs->master.heartbeat_ms = reply->heartbeat_ms >= 10 ? reply->heartbeat_ms : 1000;
    cs->master.lease_ms = reply->lease_ms;
    cs->master.outdated = reply->outdated;
    cs_report_begin(&cs->master.report, reply->turn);
    if (reply->outdated) {
        log_event(LOG_ERROR, "master_outdated", "master=%s hint=\"see gfsctl rollback\"",
                  cs->master_addr);
    }
    cs_mark_take(cs, reply->mark);
    cs_keys_take(cs, reply->token_keys, reply->n_token_keys);
    if (uuid_is_zero(cs->dir->cluster_id))
        cluster_join(cs, reply->cluster_id.data);
    else
        registered(cs);
}

static void register_done(void *arg, const struct rpc_answer *answer)
{
    struct master_call *call = arg;
    struct chunkserver *cs = call->cs;
    const Gfs__RegisterReply *reply = (const Gfs__RegisterReply *)answer->msg;
    bool is_ours = strcmp(call->addr, cs->master_addr) == 0; /* still */
    enum gfs_err err = answer->err;

    if (cs->closed) { /* the server and the other clients may be freed already */
        free(call);
        return;
    }
    bool is_outdated = err == GFS_OK && reply->outdated;
    bool resets_term = err == GFS_OK && reply->resets_term;
    bool takes_term = resets_term || (answer->term > cs->dir->term && !is_outdated);

    if (err == GFS_OK && answer->term < cs->dir->term && !is_outdated && !resets_term)
        err = GFS_ERR_NOT_LEADER;
    if (err == GFS_OK && is_other_cluster(cs, reply))
        err = GFS_ERR_OTHER_CLUSTER;
    cs->master.calling = false;
    if (is_ours && takes_term && (err == GFS_OK || err == GFS_ERR_OLD_TERM))
        term_raise(cs, answer->term);
    else if (is_ours && err == GFS_OK)
        register_ok(cs, reply);
    else
        register_failed(cs, call->addr, answer, err ? err : GFS_ERR_NOT_LEADER);
    free(call);
}

static void register_send(struct chunkserver *cs)
{
    Gfs__RegisterRequest msg = GFS__REGISTER_REQUEST__INIT;
    uint64_t key_ids[TOKEN_RING_KEYS];

    if (cs->closed)
        return;
    cs_register_fill(cs, key_ids, &msg);
    cs->master.calling = true;
    master_call(cs, GFS_MSG_REGISTER, &msg.base, CS_MASTER_CALL_MS, register_done);
}

/* ---- heartbeat ---- */

static void heartbeat_ok(struct chunkserver *cs, const Gfs__HeartbeatReply *reply)
{
    struct cs_master *master = &cs->master;
    uint32_t lease_ms = reply->lease_ms ? reply->lease_ms : master->lease_ms;

    master->failures = 0;
    master->used_since_ms = master->beat_sent_ms;
    master->heartbeat_ms = reply->heartbeat_ms >= 10 ? reply->heartbeat_ms : master->heartbeat_ms;
    cs_mark_take(cs, reply->mark);
    cs_keys_take(cs, reply->token_keys, reply->n_token_keys);
    cs_throttle_take(cs, reply);
    master->may_stop = !reply->is_fragile;
    for (size_t i = 0; i < reply->n_extended; i++)
        mutation_extend(cs->mutations, reply->extended[i],
                        cs_lease_expiry_ms(master->beat_sent_ms, lease_ms, reply->margin_ms));
}

static void heartbeat_done(void *arg, const struct rpc_answer *answer)
{
    struct master_call *call = arg;
    struct chunkserver *cs = call->cs;
    struct cs_master *master = &cs->master;
    bool old = call->generation != master->generation && !master->registered;
    bool is_ours = strcmp(call->addr, cs->master_addr) == 0; /* still */
    enum gfs_err err = cs_answer_err(cs, answer);

    master->calling = false;
    if (err == GFS_OK && !old && is_ours) {
        free(call);
        delta_acked(&cs->delta);
        heartbeat_ok(cs, (const Gfs__HeartbeatReply *)answer->msg);
        loop_timer_arm(&master->timer, master->heartbeat_ms);
        return;
    }
    delta_failed(&cs->delta);
    if (is_ours &&
        (err == GFS_ERR_UNKNOWN_SERVER || err == GFS_ERR_CONN || err == GFS_ERR_NOT_LEADER)) {
        master_lost(cs, gfs_err_name(err));
        cs_masters_failed(cs, call->addr, answer, err);
    } else if (is_ours && err == GFS_ERR_TIMEOUT && ++master->failures >= CS_MASTER_MISSES_MAX) {
        rpc_client_drop(cs->control.client, cs->master_addr);
        master_lost(cs, "heartbeats not answered");
        cs_masters_failed(cs, call->addr, answer, err);
    }
    free(call);
    loop_timer_arm(&master->timer, master->registered ? master->heartbeat_ms : retry_ms(master));
}

struct heartbeat_lists {
    uint64_t extend[CS_HEARTBEAT_EXTENDS_MAX];
    struct cs_changes changes;
};

/* Chunks with stuck mutations are reported in every heartbeat until a round settles them. */
static void mark_stuck(struct chunkserver *cs)
{
    uint64_t stuck[CS_HEARTBEAT_STUCK_MAX];
    size_t count = mutation_stuck(cs->mutations, loop_now_ms(), stuck, CS_HEARTBEAT_STUCK_MAX);

    for (size_t i = 0; i < count; i++)
        delta_mark(&cs->delta, stuck[i]);
}

struct heartbeat_vitals {
    char failing[VITALS_REASON_BYTES];
    Gfs__HotChunk chunks[CS_HEARTBEAT_HOT_MAX];
    Gfs__HotChunk *hot[CS_HEARTBEAT_HOT_MAX];
    Gfs__PeerAnswer answers[PEERS_MAX];
    Gfs__PeerAnswer *peers[PEERS_MAX];
};

/* How long secondaries take to answer. */
static void heartbeat_peers(struct chunkserver *cs, struct heartbeat_vitals *vitals,
                            Gfs__HeartbeatRequest *msg)
{
    struct peer_told told[PEERS_MAX];

    msg->n_peers = peers_tell(&cs->peers, loop_now_ms(), told, PEERS_MAX);
    msg->peers = vitals->peers;
    for (size_t i = 0; i < msg->n_peers; i++) {
        gfs__peer_answer__init(&vitals->answers[i]);
        vitals->answers[i].addr = (char *)told[i].addr;
        vitals->answers[i].answer_ms = told[i].answer_ms;
        vitals->peers[i] = &vitals->answers[i];
    }
}

/* Disk health and the most-read chunks. */
static void heartbeat_vitals(struct chunkserver *cs, struct heartbeat_vitals *vitals,
                             Gfs__HeartbeatRequest *msg)
{
    struct heat_told told[CS_HEARTBEAT_HOT_MAX];
    uint64_t errors = cs->vitals.last.errors;

    vitals_failing(&cs->vitals, vitals->failing);
    msg->failing = vitals->failing;
    msg->read_us = vitals_read_us(&cs->vitals);
    msg->commit_us = vitals_commit_us(&cs->vitals);
    msg->read_bytes = atomic_load(&cs->reads.bytes);
    msg->disk_errors = errors < UINT32_MAX ? (uint32_t)errors : UINT32_MAX;
    pthread_mutex_lock(&cs->reads.lock);
    msg->n_hot = heat_tell(&cs->reads.heat, loop_now_ms(), told, CS_HEARTBEAT_HOT_MAX);
    pthread_mutex_unlock(&cs->reads.lock);
    msg->hot = vitals->hot;
    for (size_t i = 0; i < msg->n_hot; i++) {
        gfs__hot_chunk__init(&vitals->chunks[i]);
        vitals->chunks[i].handle = told[i].handle;
        vitals->chunks[i].reads_per_s = told[i].reads_s;
        vitals->chunks[i].bytes_per_s = told[i].bytes_s;
        vitals->hot[i] = &vitals->chunks[i];
    }
}

static void heartbeat_send(struct chunkserver *cs)
{
    struct cs_master *master = &cs->master;
    Gfs__HeartbeatRequest msg = GFS__HEARTBEAT_REQUEST__INIT;
    struct heartbeat_lists *lists = malloc(sizeof *lists);
    struct heartbeat_vitals vitals;
    uint64_t now_ms = loop_now_ms();

    if (!lists) {
        loop_timer_arm(&master->timer, master->heartbeat_ms);
        return;
    }
    if (delta_overflowed(&cs->delta)) {
        cs_report_begin(&master->report, NULL);
        report_begin(cs);
    }
    mark_stuck(cs);
    cs_heartbeat_fill(cs, &cs->delta, &lists->changes, &msg);
    heartbeat_vitals(cs, &vitals, &msg);
    heartbeat_peers(cs, &vitals, &msg);
    msg.repair_rate = cs_throttle_report(cs);
    msg.extend = lists->extend;
    msg.n_extend = mutation_leases_used(cs->mutations, master->used_since_ms, now_ms, lists->extend,
                                        CS_HEARTBEAT_EXTENDS_MAX);
    master->beat_sent_ms = now_ms;
    master->calling = true;
    master_call(cs, GFS_MSG_HEARTBEAT, &msg.base, CS_MASTER_CALL_MS, heartbeat_done);
    free(lists);
}

static void master_timer(struct loop_timer *timer)
{
    struct chunkserver *cs = container_of(timer, struct chunkserver, master.timer);

    if (cs->closed || cs->master.calling || cs->master.stamping)
        return;
    if (!cs->master.registered) {
        if (cs->masters.list.known)
            register_send(cs);
        else
            cs_masters_look(cs);
        return;
    }
    heartbeat_send(cs);
    report_kick(cs);
}

enum gfs_err cs_master_init(struct chunkserver *cs)
{
    enum gfs_err err = loop_timer_init(&cs->master.timer, cs->control.loop, master_timer);

    cs->master.heartbeat_ms = 1000;
    cs->master.device = cs_data_device(cs);
    if (err == GFS_OK) {
        err = loop_timer_init(&cs->master.report_timer, cs->control.loop, report_timer);
    }
    if (err == GFS_OK)
        err = cs_mark_load(cs);
    if (err == GFS_OK)
        err = cs_masters_init(cs, turn_to);
    return err == GFS_OK ? cs_shadow_init(cs) : err;
}

void cs_master_go(struct chunkserver *cs)
{
    if (!uuid_is_zero(cs->dir->cluster_id))
        cluster_set(cs, cs->dir->cluster_id);
    cs_shadow_go(cs);
    if (cs_masters_go(cs))
        register_send(cs);
}

void cs_master_release(struct chunkserver *cs)
{
    loop_timer_release(&cs->master.timer);
    loop_timer_release(&cs->master.report_timer);
    cs_masters_release(cs);
    cs_shadow_release(cs);
}
