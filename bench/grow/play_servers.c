/*
 * Played chunkservers. Each has a TLS connection to each master, on which it pings, registers,
 * reports and sends heartbeats as chunkserver/control does. Their totals are printed every second.
 * SIGUSR1: the first rack is lost. SIGUSR2: the next rack restarts.
 */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/masters/masters.h"
#include "common/seal/seal.h"
#include "common/token/token.h"
#include "play_orders.h"
#include "rpc.pb-c.h"

#define PART_MAX       10000U
#define ROLLING_MS     10000U /* for PART_MAX chunks */
#define CHANGES_MAX    1000U
#define PEERS          16U
#define MACHINE_DISKS  5U
#define SEEK_MS        100U
#define RETRY_MAX_MS   2000U
#define RESTART_MS     1000U
#define PINGS_A_BEAT   4U
#define LEARN_BEATS    5ULL /* between pings of the only master */
#define CONNECTING_MAX 64U  /* with more, this thread misses the deadlines of its handshakes */

enum link_state { LINK_UNKNOWN, LINK_ANSWERED, LINK_REPORTING, LINK_REPORTED };

/* Between a server and a master, with one call at a time. */
struct link {
    struct server *server;
    const char *addr;
    struct loop_timer timer;
    enum link_state state;
    bool is_calling, is_connecting, is_connected;
    bool follows;
    uint32_t failures, heartbeat_ms, chunks_max;
    uint64_t ping_ms, beat_ms, part_ms; /* when each is due */
    uint64_t from, last;                /* of the report's part */
    size_t log_at;
    uint64_t key_ids[TOKEN_KEYS_MAX];
    size_t key_count;
};

struct server {
    struct play_store store;
    struct rpc_client *client;
    uint8_t id[GFS_UUID_BYTES];
    char addr[ADDR_TEXT_MAX_BYTES];
    uint32_t term;
    uint64_t down_until_ms;
    struct link links[MASTERS_MAX];
};

static struct {
    const struct grow_options *options;
    struct masters masters;
    struct seal_box *box;
    struct server *servers;
    uint64_t connecting, restarted_racks, registrations, replicas;
    Gfs__ChunkState states[PART_MAX];
    Gfs__ChunkState *pointers[PART_MAX];
} play;

static uint64_t chunk_count(void)
{
    return play.options->files * PLAY_GOAL / play.options->servers;
}

/* So large that nothing is moved to the real servers, which are empty. */
static uint64_t capacity_bytes(void)
{
    return (20 * chunk_count() + 1000) * PLAY_CHUNK_BYTES;
}

static ProtobufCBinaryData key_box(void)
{
    return (ProtobufCBinaryData){SEAL_ADDRESS_BYTES, (uint8_t *)seal_box_address(play.box)};
}

static bool has_leader(const struct server *server)
{
    for (uint32_t i = 0; i < play.masters.count; i++) {
        if (server->links[i].state >= LINK_REPORTING && !server->links[i].follows) {
            return true;
        }
    }
    return false;
}

/* ---- replies ------------------------------------------------------------------------------- */

static void take_keys(struct link *link, Gfs__TokenKey *const *keys, size_t count)
{
    link->key_count = min_u64(count, TOKEN_KEYS_MAX);
    for (size_t i = 0; i < link->key_count; i++) {
        link->key_ids[i] = keys[i]->id;
    }
}

static void take_turn(struct link *link, const Gfs__ReportTurn *turn, uint64_t least_ms)
{
    static const Gfs__ReportTurn none = GFS__REPORT_TURN__INIT;
    turn = turn != NULL ? turn : &none;
    link->chunks_max = turn->chunks_max != 0 ? turn->chunks_max : PART_MAX;
    link->from = turn->first != 0 ? turn->first : link->last + 1;
    link->part_ms = loop_now_ms() + max_u64(turn->pause_ms, least_ms);
}

static void take_pong(struct link *link, const Gfs__Pong *pong)
{
    if (link->state == LINK_UNKNOWN || link->follows != (pong->follows != 0)) {
        link->state = LINK_ANSWERED;
        link->follows = pong->follows;
    }
    if (link->follows) {
        link->ping_ms = loop_now_ms() +
                        (has_leader(link->server) ? link->heartbeat_ms / PINGS_A_BEAT : SEEK_MS);
    } else {
        link->ping_ms =
            play.masters.count == 1 ? loop_now_ms() + LEARN_BEATS * link->heartbeat_ms : UINT64_MAX;
    }
}

static void take_registration(struct link *link, const Gfs__RegisterReply *reply)
{
    play.registrations += !link->follows;
    link->state = LINK_REPORTING;
    link->failures = 0;
    link->heartbeat_ms = reply->heartbeat_ms;
    link->beat_ms = loop_now_ms() + link->heartbeat_ms;
    link->log_at = link->server->store.disk.log_count;
    link->last = UINT64_MAX;
    take_keys(link, reply->token_keys, reply->n_token_keys);
    take_turn(link, reply->turn, 0);
}

static void take_report(struct link *link, const Gfs__ChunkReportReply *reply)
{
    if (reply->turn != NULL && reply->turn->repeat) {
        link->part_ms = loop_now_ms() + reply->turn->pause_ms;
        return;
    }
    bool has_ended = link->last == UINT64_MAX;
    uint64_t rolling_ms = has_ended ? ROLLING_MS : ROLLING_MS * link->chunks_max / PART_MAX;
    link->state = has_ended ? LINK_REPORTED : link->state;
    take_turn(link, reply->turn, link->state == LINK_REPORTED ? rolling_ms : 0);
    link->part_ms = has_ended && link->follows ? UINT64_MAX : link->part_ms;
}

static void take_heartbeat(struct link *link, const Gfs__HeartbeatReply *reply)
{
    link->heartbeat_ms = reply->heartbeat_ms != 0 ? reply->heartbeat_ms : link->heartbeat_ms;
    link->beat_ms = loop_now_ms() + link->heartbeat_ms;
    take_keys(link, reply->token_keys, reply->n_token_keys);
}

static void lose(struct link *link)
{
    struct server *server = link->server;
    bool was_leader = link->state >= LINK_REPORTING && !link->follows;
    uint64_t pause_ms = has_leader(server) ? link->heartbeat_ms / PINGS_A_BEAT : SEEK_MS;
    if (play.masters.count == 1) {
        pause_ms = min_u64(SEEK_MS << min_u64(link->failures++, 6), RETRY_MAX_MS);
    }
    link->state = LINK_UNKNOWN;
    for (uint32_t i = 0; was_leader && i < play.masters.count; i++) {
        server->links[i].ping_ms = 0;
        loop_timer_arm(&server->links[i].timer, 0);
    }
    link->ping_ms = loop_now_ms() + pause_ms;
}

static void answered(void *arg, const struct rpc_answer *answer)
{
    struct link *link = arg;
    const void *reply = answer->msg;
    play.connecting -= link->is_connecting;
    link->is_calling = link->is_connecting = false;
    link->is_connected = answer->err != GFS_ERR_CONN && answer->err != GFS_ERR_TIMEOUT;
    if (answer->err == GFS_ERR_OLD_TERM) {
        link->server->term = answer->term;
    } else if (answer->err == GFS_ERR_BUSY && link->state >= LINK_REPORTING) {
        link->part_ms = loop_now_ms() + RETRY_MAX_MS;
    } else if (answer->err != GFS_OK) {
        lose(link);
    } else if (answer->msg->descriptor == &gfs__pong__descriptor) {
        take_pong(link, reply);
    } else if (answer->msg->descriptor == &gfs__register_reply__descriptor) {
        take_registration(link, reply);
    } else if (answer->msg->descriptor == &gfs__chunk_report_reply__descriptor) {
        take_report(link, reply);
    } else {
        take_heartbeat(link, reply);
    }
    link->timer.fn(&link->timer);
}

/* ---- requests ------------------------------------------------------------------------------ */

static void call(struct link *link, enum gfs_msg type, const ProtobufCMessage *msg)
{
    const struct rpc_call_args args = {.type = type, .msg = msg, .done = answered, .arg = link};
    link->is_calling = true;
    link->is_connecting = !link->is_connected;
    play.connecting += link->is_connecting;
    rpc_client_call(link->server->client, link->addr, &args);
}

static uint64_t machine_of(uint64_t server)
{
    uint64_t racks = play.options->racks;
    return server / racks / MACHINE_DISKS * racks + server % racks;
}

static void send_register(struct link *link)
{
    struct server *server = link->server;
    Gfs__RegisterRequest msg = GFS__REGISTER_REQUEST__INIT;
    char rack[32];
    snprintf(rack, sizeof(rack), "rack%" PRIu64, server->store.disk.server % play.options->racks);
    msg.server_id = (ProtobufCBinaryData){GFS_UUID_BYTES, server->id};
    msg.addr = server->addr;
    msg.rack = rack;
    msg.capacity_bytes = capacity_bytes();
    msg.chunk_count = chunk_count();
    msg.used_bytes = msg.chunk_count * PLAY_CHUNK_BYTES;
    msg.version = (char *)version_number();
    msg.data_log = (char *)"leveldb";
    msg.term = server->term;
    msg.shadow = link->follows;
    msg.binds_producers = true;
    msg.key_box = key_box();
    msg.key_ids = link->key_ids;
    msg.n_key_ids = link->key_count;
    call(link, GFS_MSG_REGISTER, &msg.base);
}

static void send_part(struct link *link)
{
    Gfs__ChunkReportRequest msg = GFS__CHUNK_REPORT_REQUEST__INIT;
    msg.n_chunks =
        play_disk_list(&link->server->store.disk, link->from, play.states, link->chunks_max);
    msg.chunks = play.pointers;
    msg.first = link->from;
    msg.last = link->last =
        msg.n_chunks == link->chunks_max ? play.states[msg.n_chunks - 1].handle : UINT64_MAX;
    msg.shadow = link->follows;
    msg.kind = link->state == LINK_REPORTED ? GFS__REPORT_KIND__REPORT_KIND_ROLLING
                                            : GFS__REPORT_KIND__REPORT_KIND_FULL;
    play.replicas += msg.n_chunks;
    call(link, GFS_MSG_CHUNK_REPORT, &msg.base);
}

static void send_heartbeat(struct link *link)
{
    const struct play_disk *disk = &link->server->store.disk;
    Gfs__HeartbeatRequest msg = GFS__HEARTBEAT_REQUEST__INIT;
    Gfs__PeerAnswer answers[PEERS];
    Gfs__PeerAnswer *peers[PEERS];
    uint64_t gone[CHANGES_MAX];
    while (link->log_at < disk->log_count && msg.n_changed + msg.n_gone < CHANGES_MAX) {
        struct play_replica replica = play_disk_get(disk, disk->log[link->log_at++]);
        if (replica.version != 0) {
            play.states[msg.n_changed++] = play_state(replica);
        } else {
            gone[msg.n_gone++] = replica.handle;
        }
    }
    for (size_t i = 0; i < PEERS && !link->follows; i++) {
        gfs__peer_answer__init(&answers[i]);
        answers[i].addr = play.servers[(disk->server + 37 * i + 1) % play.options->servers].addr;
        answers[i].answer_ms = 2;
        peers[msg.n_peers++] = &answers[i];
    }
    msg.changed = play.pointers;
    msg.gone = gone;
    msg.peers = peers;
    msg.capacity_bytes = capacity_bytes();
    msg.chunk_count = chunk_count() + link->server->store.copies;
    msg.used_bytes = msg.chunk_count * PLAY_CHUNK_BYTES;
    msg.read_us = msg.commit_us = 1000;
    msg.repair_rate = UINT64_MAX;
    msg.shadow = link->follows;
    msg.key_box = key_box();
    msg.key_ids = link->key_ids;
    msg.n_key_ids = link->key_count;
    call(link, GFS_MSG_HEARTBEAT, &msg.base);
}

static void step(struct loop_timer *timer)
{
    static const Gfs__Ping ping = GFS__PING__INIT;
    struct link *link = container_of(timer, struct link, timer);
    uint64_t now_ms = loop_now_ms();
    uint64_t beat_ms = link->state >= LINK_REPORTING ? link->beat_ms : UINT64_MAX;
    uint64_t part_ms = link->state >= LINK_REPORTING ? link->part_ms : UINT64_MAX;
    if (link->is_calling) {
        return;
    }
    if (now_ms < link->server->down_until_ms) {
        loop_timer_arm(timer, RESTART_MS);
    } else if (!link->is_connected && play.connecting >= CONNECTING_MAX) {
        loop_timer_arm(timer, SEEK_MS + link->server->store.disk.server % 500);
    } else if (link->state == LINK_ANSWERED) {
        send_register(link);
    } else if (now_ms >= beat_ms) {
        send_heartbeat(link);
    } else if (now_ms >= link->ping_ms) {
        call(link, GFS_MSG_PING, &ping.base);
    } else if (now_ms >= part_ms) {
        send_part(link);
    } else {
        loop_timer_arm(timer, min_u64(link->ping_ms, min_u64(beat_ms, part_ms)) - now_ms);
    }
}

/* ---- the program --------------------------------------------------------------------------- */

static void on_request(void *arg, struct rpc_request *take_request)
{
    play_order(&((struct server *)arg)->store, take_request);
}

static void on_close(void *arg, struct rpc_conn *conn)
{
    struct server *server = arg;
    for (uint32_t i = 0; i < play.masters.count; i++) {
        if (strcmp(server->links[i].addr, rpc_conn_peer_addr(conn)) == 0) {
            server->links[i].is_connected = false;
            lose(&server->links[i]);
        }
    }
}

static void on_signal(int signo, void *arg)
{
    uint64_t racks = play.options->racks;
    uint64_t rack = signo == SIGUSR1 ? 0 : play.restarted_racks++ % racks;
    uint64_t until_ms = signo == SIGUSR1 ? UINT64_MAX : loop_now_ms() + RESTART_MS;
    for (uint64_t number = rack; number < play.options->servers; number += racks) {
        struct server *server = &play.servers[number];
        server->down_until_ms = max_u64(server->down_until_ms, until_ms);
        for (uint32_t i = 0; i < play.masters.count; i++) {
            server->links[i].key_count = 0;
            rpc_client_drop(server->client, server->links[i].addr);
        }
    }
}

static void print_totals(struct loop_timer *timer)
{
    uint64_t up = 0;
    uint64_t reported = 0;
    uint64_t copies = 0;
    uint64_t records = 0;
    for (uint64_t number = 0; number < play.options->servers; number++) {
        const struct server *server = &play.servers[number];
        up += has_leader(server);
        copies += server->store.copies;
        records += server->store.records;
        for (uint32_t i = 0; i < play.masters.count; i++) {
            reported += server->links[i].state == LINK_REPORTED;
        }
    }
    printf("{\"up\": %" PRIu64 ", \"reported\": %" PRIu64 ", \"registrations\": %" PRIu64
           ", \"replicas\": %" PRIu64 ", \"copies\": %" PRIu64 ", \"records\": %" PRIu64 "}\n",
           up, reported, play.registrations, play.replicas, copies, records);
    fflush(stdout);
    loop_timer_arm(timer, 1000);
}

static enum gfs_err start_server(struct loop *loop, struct auth *auth, uint32_t number)
{
    struct server *server = &play.servers[number];
    struct rpc_identity identity = {.role = GFS_ROLE_CHUNKSERVER, .auth = auth};
    const struct rpc_events events = {.on_request = on_request,
                                      .on_close = on_close,
                                      .arg = server};
    server->store.disk = (struct play_disk){.options = play.options, .server = number};
    be64_put(server->id, (uint64_t)(number + 1) << 32);
    memcpy(identity.peer_id, server->id, GFS_UUID_BYTES);
    snprintf(server->addr, sizeof(server->addr), "127.1.%u.%u:%u",
             (unsigned)machine_of(number) / 250, (unsigned)machine_of(number) % 250 + 1,
             7401 + (unsigned)(number / play.options->racks) % MACHINE_DISKS);
    enum gfs_err err =
        rpc_client_new(loop, &identity, &(struct rpc_limits){0}, &events, &server->client);
    for (uint32_t i = 0; err == GFS_OK && i < play.masters.count; i++) {
        struct link *link = &server->links[i];
        *link = (struct link){.server = server,
                              .addr = play.masters.list[i].addr,
                              .heartbeat_ms = 1000};
        err = loop_timer_init(&link->timer, loop, step);
        if (err == GFS_OK) {
            loop_timer_arm(&link->timer, number);
        }
    }
    return err;
}

bool play_servers(const struct grow_options *options)
{
    char detail[MASTERS_TEXT_BYTES + AUTH_DETAIL_BYTES] = "";
    struct loop *loop = NULL;
    struct auth *auth = NULL;
    struct loop_timer printer;
    play.options = options;
    play.servers = calloc(options->servers, sizeof(*play.servers));
    if (play.servers == NULL || masters_parse(options->master, &play.masters, detail) != GFS_OK ||
        auth_new(options->credential, &auth, detail) != GFS_OK ||
        seal_box_new(&play.box) != GFS_OK || loop_new("servers", &loop) != GFS_OK ||
        loop_timer_init(&printer, loop, print_totals) != GFS_OK ||
        loop_on_signal(loop, SIGUSR1, on_signal, NULL) != GFS_OK ||
        loop_on_signal(loop, SIGUSR2, on_signal, NULL) != GFS_OK) {
        return bench_fail("cannot start: %s", detail);
    }
    for (size_t i = 0; i < PART_MAX; i++) {
        play.pointers[i] = &play.states[i];
    }
    for (uint32_t number = 0; number < options->servers; number++) {
        if (start_server(loop, auth, number) != GFS_OK) {
            return bench_fail("out of memory");
        }
    }
    print_totals(&printer);
    loop_run(loop);
    return true;
}
