/* See shadow.h. Handles chunkservers' messages; the reads are in service_shadow_reads.c. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "master/chunks/replicas/replicas.h"
#include "master/cluster/control/control.h"
#include "master/cluster/servers/servers_module.h"
#include "service_shadow.h"

#define SHADOW_TICK_MS   500u
#define SHADOW_DOWN_MS   60000U
#define SHADOW_AGAIN_MAX 10000u /* handles to report again, per reply */

/* ---- chunkservers -------------------------------------------------------------------------- */

static void drop_link(struct shadow *shadow, struct rpc_conn *conn)
{
    if (registry_disconnect(&shadow->registry, conn, loop_now_ms()) != NULL) {
        rpc_conn_unref(conn);
    }
}

static uint32_t heartbeat_ms(const struct shadow *shadow)
{
    const struct master_options *options = shadow->parts.options;
    return registry_heartbeat_ms(&shadow->registry, options->heartbeat_ms, options->lease_ms);
}

static void serve_register(struct shadow *shadow, struct rpc_request *take_request)
{
    const Gfs__RegisterRequest *msg = (const void *)take_request->msg;
    const char *fault =
        service_register_fault(shadow->parts.options, shadow->ns, take_request, msg);
    if (fault != NULL) {
        service_refuse(take_request, GFS_ERR_INVAL, fault);
        return;
    }
    struct registry_claim claim = service_register_claim(take_request);
    struct registry_server *server;
    const struct registry_server *known = registry_find(&shadow->registry, claim.uuid);
    bool same_link = known != NULL && known->link == claim.link;
    void *old;
    enum gfs_err err = registry_register(&shadow->registry, &claim, loop_now_ms(), &server, &old);
    if (err != GFS_OK) { /* only the leader logs an event for this */
        service_refuse(take_request, err, "another chunkserver is known here");
        return;
    }
    if (!same_link) {
        rpc_conn_ref(claim.link);
    }
    if (old != NULL) {
        rpc_conn_unref(old);
    }
    Gfs__RegisterReply reply = GFS__REGISTER_REPLY__INIT;
    reply.cluster_id.data = (uint8_t *)(uintptr_t)shadow->parts.cluster_id;
    reply.cluster_id.len = GFS_UUID_BYTES;
    reply.heartbeat_ms = heartbeat_ms(shadow);
    Gfs__ReportTurn turn = service_book_turn(&shadow->pace, &shadow->registry, server, NULL);
    reply.turn = &turn;
    struct token_fill tokens;
    token_fill_keys(shadow->parts.mint, take_request, msg->key_box, msg->key_ids, msg->n_key_ids,
                    &tokens);
    reply.token_keys = tokens.list;
    reply.n_token_keys = tokens.count;
    rpc_reply(take_request, &reply.base, NULL);
}

/* False: the replica is newer than this shadow's records, so the server must report it again.
 * Locations that do not fit are dropped. */
static bool note_replica(struct shadow *shadow, uint16_t slot, const Gfs__ChunkState *state)
{
    struct chunkmap *map = ns_chunkmap(shadow->ns);
    struct chunk *chunk = chunkmap_find(map, state->handle);
    if (chunk == NULL) {
        return state->handle <= map->highest;
    }
    if (chunkmap_excludes(map, state->handle, registry_get(&shadow->registry, slot)->keeper)) {
        (void)chunk_remove_location(map, chunk, slot);
        return state->incoming || state->version <= chunk->version;
    }
    struct report_chunk known = {
        .known = true,
        .version = chunk->version,
        .length_bytes = chunk->length_bytes,
        .leased = true, /* the leader may have granted one */
    };
    struct report_replica replica = {
        .version = state->version,
        .length_bytes = state->length,
        .corrupt = state->corrupt,
        .incoming = state->incoming,
    };
    enum chunk_location_state is = CHUNK_LOCATION_OK;
    switch (report_judge(&known, &replica, UINT32_MAX)) {
    case REPORT_STALE:
        is = CHUNK_LOCATION_STALE;
        break;
    case REPORT_CORRUPT:
        is = CHUNK_LOCATION_CORRUPT;
        break;
    case REPORT_INCOMING:
        is = CHUNK_LOCATION_INCOMING;
        break;
    default:
        break;
    }
    enum gfs_err err = chunk_add_location(map, chunk, slot, is);
    (void)err;
    return true;
}

/* For a replica that the server will not be asked about again. */
static void keep_early(struct shadow *shadow, uint16_t slot, const Gfs__ChunkState *state)
{
    const struct chunkmap *map = ns_chunkmap(shadow->ns);
    if (!state->incoming && !state->corrupt && state->handle <= map->highest &&
        chunkmap_find(map, state->handle) == NULL) {
        shadow->early[shadow->early_next++ % SHADOW_EARLY_MAX] =
            (struct shadow_early){state->handle, state->version, state->length, slot};
    }
}

static void note_early(struct shadow *shadow)
{
    for (uint32_t i = 0; shadow->ns != NULL && i < SHADOW_EARLY_MAX; i++) {
        struct shadow_early *early = &shadow->early[i];
        if (early->handle != 0 && chunkmap_find(ns_chunkmap(shadow->ns), early->handle) != NULL) {
            Gfs__ChunkState state = GFS__CHUNK_STATE__INIT;
            state.handle = early->handle;
            state.version = early->version;
            state.length = early->length_bytes;
            (void)note_replica(shadow, early->slot, &state);
            early->handle = 0;
        }
    }
}

/* Servers that die with the leader still count during the election, so all followers agree. */
static void count_reported(const struct shadow *shadow)
{
    uint32_t count = 0;
    uint64_t now_ms = loop_now_ms();
    for (size_t i = 0; i < shadow->registry.count; i++) {
        const struct registry_server *server = shadow->registry.servers[i];
        count += server->known && (server->up || now_ms < server->down_since_ms + SHADOW_DOWN_MS);
    }
    *shadow->parts.reported_servers = count;
}

static void on_tick(struct loop_timer *timer)
{
    struct shadow *shadow = container_of(timer, struct shadow, tick);
    struct registry_server *server;
    size_t cursor = 0;
    while ((server = registry_next_silent(&shadow->registry, loop_now_ms(), &cursor)) != NULL) {
        drop_link(shadow, server->link);
    }
    note_early(shadow);
    count_reported(shadow);
    foreign_expire(shadow->parts.foreign, &shadow->registry, loop_now_ms());
    loop_timer_arm(&shadow->tick, SHADOW_TICK_MS);
}

struct told_again {
    uint64_t handles[SHADOW_AGAIN_MAX];
    size_t count;
};

static struct told_again *note_replicas(struct shadow *shadow, uint16_t slot,
                                        Gfs__ChunkState *const *states, size_t count)
{
    struct told_again *again = malloc(sizeof(*again));
    if (again != NULL) {
        again->count = 0;
    }
    for (size_t i = 0; i < count; i++) {
        service_prefetch_reported(ns_chunkmap(shadow->ns), states, count, i);
        if (!note_replica(shadow, slot, states[i]) && again != NULL &&
            again->count < SHADOW_AGAIN_MAX) {
            again->handles[again->count++] = states[i]->handle;
        }
    }
    return again;
}

static void serve_heartbeat(struct shadow *shadow, struct rpc_request *take_request)
{
    const Gfs__HeartbeatRequest *msg = (const void *)take_request->msg;
    struct registry_load load = {
        .capacity_bytes = msg->capacity_bytes,
        .used_bytes = msg->used_bytes,
        .chunk_count = msg->chunk_count,
        .requests = msg->load,
        .read_only = msg->read_only,
        .hangs = msg->hangs,
    };
    struct registry_server *server;
    enum gfs_err err = registry_heartbeat(&shadow->registry, take_request->peer_id,
                                          take_request->conn, &load, loop_now_ms(), &server);
    if (err != GFS_OK) {
        service_refuse(take_request, err, "register first");
        return;
    }
    struct chunkmap *map = ns_chunkmap(shadow->ns);
    for (size_t i = 0; i < msg->n_gone; i++) {
        struct chunk *chunk = chunkmap_find(map, msg->gone[i]);
        if (chunk != NULL) {
            (void)chunk_remove_location(map, chunk, server->slot);
        }
    }
    for (size_t i = 0; i < msg->n_changed; i++) {
        keep_early(shadow, server->slot, msg->changed[i]);
    }
    struct told_again *again = note_replicas(shadow, server->slot, msg->changed, msg->n_changed);
    Gfs__HeartbeatReply reply = GFS__HEARTBEAT_REPLY__INIT;
    reply.heartbeat_ms = heartbeat_ms(shadow);
    struct token_fill tokens;
    token_fill_keys(shadow->parts.mint, take_request, msg->key_box, msg->key_ids, msg->n_key_ids,
                    &tokens);
    reply.token_keys = tokens.list;
    reply.n_token_keys = tokens.count;
    reply.again = again != NULL ? again->handles : NULL;
    reply.n_again = again != NULL ? again->count : 0;
    rpc_reply(take_request, &reply.base, NULL);
    free(again);
}

/* Replicas missing from a report are not removed here: the leader does that, and readers notice. */
static void serve_report(struct shadow *shadow, struct rpc_request *take_request)
{
    const Gfs__ChunkReportRequest *msg = (const void *)take_request->msg;
    struct registry_server *server = registry_find(&shadow->registry, take_request->peer_id);
    if (server == NULL || !server->up || server->link != take_request->conn) {
        service_refuse(take_request, GFS_ERR_UNKNOWN_SERVER, "register first");
        return;
    }
    server->heard_ms = loop_now_ms(); /* it may send no heartbeat during its report */
    if (service_defer_part(&shadow->pace, &shadow->registry, server, take_request)) {
        return;
    }
    uint64_t began_us = clock_now_us();
    struct told_again *again = note_replicas(shadow, server->slot, msg->chunks, msg->n_chunks);
    report_pace_measure(&shadow->pace, msg->n_chunks, clock_now_us() - began_us, clock_now_us());
    Gfs__ReportTurn turn = service_book_turn(&shadow->pace, &shadow->registry, server, msg);
    if (msg->last == UINT64_MAX) {
        server->reported = server->known = true;
    }
    Gfs__ChunkReportReply reply = GFS__CHUNK_REPORT_REPLY__INIT;
    reply.turn = &turn;
    reply.again = again != NULL ? again->handles : NULL;
    reply.n_again = again != NULL ? again->count : 0;
    rpc_reply(take_request, &reply.base, NULL);
    free(again);
}

/* ---- dispatch ------------------------------------------------------------------------------ */

bool shadow_takes(const struct rpc_request *request)
{
    struct request parsed;
    switch (request->type) {
    case GFS_MSG_REGISTER:
        return ((const Gfs__RegisterRequest *)request->msg)->shadow;
    case GFS_MSG_HEARTBEAT:
        return ((const Gfs__HeartbeatRequest *)request->msg)->shadow;
    case GFS_MSG_CHUNK_REPORT:
        return ((const Gfs__ChunkReportRequest *)request->msg)->shadow;
    default:
        if (request_type_of(request->type) == NULL) {
            return false;
        }
        request_parse(&parsed, request->type, request->msg);
        return parsed.stale_ms > 0;
    }
}

static void handle(struct shadow *shadow, struct rpc_request *take_request)
{
    if (shadow->over) {
        service_refuse(take_request, GFS_ERR_NOT_LEADER, "this master is changing its role");
        return;
    }
    if (shadow->ns == NULL) {
        service_refuse(take_request, GFS_ERR_STARTING, "this master has no metadata yet");
        return;
    }
    switch (take_request->type) {
    case GFS_MSG_REGISTER:
        serve_register(shadow, take_request);
        break;
    case GFS_MSG_HEARTBEAT:
        serve_heartbeat(shadow, take_request);
        break;
    case GFS_MSG_CHUNK_REPORT:
        serve_report(shadow, take_request);
        break;
    default:
        shadow_read(shadow, take_request);
        break;
    }
}

static void request_task(struct loop_task *task)
{
    struct rpc_request *request = container_of(task, struct rpc_request, task);
    handle(request->arg, request);
}

void shadow_on_request(struct shadow *shadow, struct rpc_request *take_request)
{
    take_request->arg = shadow;
    take_request->task.fn = request_task;
    loop_post(shadow->parts.loop, &take_request->task);
}

struct shadow_close {
    struct loop_task task;
    struct shadow *shadow;
    struct rpc_conn *conn;
};

static void close_task(struct loop_task *task)
{
    struct shadow_close *closing = (struct shadow_close *)task;
    drop_link(closing->shadow, closing->conn);
    rpc_conn_unref(closing->conn);
    free(closing);
}

void shadow_on_close(struct shadow *shadow, struct rpc_conn *conn)
{
    struct shadow_close *closing = malloc(sizeof(*closing));
    if (closing == NULL) {
        return; /* the heartbeat timeout notices the close */
    }
    *closing = (struct shadow_close){{.fn = close_task}, shadow, rpc_conn_ref(conn)};
    loop_post(shadow->parts.loop, &closing->task);
}

/* ---- life ---------------------------------------------------------------------------------- */

static void drop_links(struct shadow *shadow)
{
    for (size_t i = 0; i < shadow->registry.count; i++) {
        if (shadow->registry.servers[i]->up) {
            drop_link(shadow, shadow->registry.servers[i]->link);
        }
    }
}

enum gfs_err shadow_new(const struct shadow_parts *parts, struct shadow **ret_shadow)
{
    struct shadow *shadow = calloc(1, sizeof(*shadow));
    if (shadow == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    shadow->parts = *parts;
    registry_init(&shadow->registry, parts->options->heartbeat_ms * parts->options->dead_missed);
    enum gfs_err err = loop_timer_init(&shadow->tick, parts->loop, on_tick);
    if (err != GFS_OK) {
        free(shadow);
        return err;
    }
    loop_timer_arm(&shadow->tick, SHADOW_TICK_MS);
    *ret_shadow = shadow;
    return GFS_OK;
}

void shadow_stop(struct shadow *shadow)
{
    if (shadow != NULL) {
        shadow->over = true;
        loop_timer_release(&shadow->tick);
        drop_links(shadow);
    }
}

void shadow_free(struct shadow *shadow)
{
    if (shadow != NULL) {
        registry_release(&shadow->registry);
        free(shadow);
    }
}

void shadow_set(struct shadow *shadow, struct namespace *ns)
{
    drop_links(shadow);
    for (size_t i = 0; i < shadow->registry.count; i++) {
        shadow->registry.servers[i]->known = false;
    }
    memset(shadow->early, 0, sizeof(shadow->early));
    shadow->ns = ns;
}

struct registry *shadow_end(struct shadow *shadow)
{
    shadow->over = true;
    loop_timer_disarm(&shadow->tick);
    drop_links(shadow);
    return &shadow->registry;
}

void shadow_resume(struct shadow *shadow, struct namespace *ns)
{
    const struct master_options *options = shadow->parts.options;
    assert(shadow->over);
    registry_follow(&shadow->registry, options->heartbeat_ms * options->dead_missed);
    memset(shadow->early, 0, sizeof(shadow->early));
    shadow->pace = (struct report_pace){0};
    shadow->ns = ns;
    shadow->over = false;
    on_tick(&shadow->tick);
}
