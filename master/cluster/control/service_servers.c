/* Chunkservers: registration, heartbeats, connections that end. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/process/process.h"
#include "control.h"
#include "master/chunks/coding/coding_module.h"
#include "master/chunks/heat/heat_module.h"
#include "master/chunks/lease/lease_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/chunks/repair/repair.h"
#include "master/chunks/repair/repair_module.h"
#include "master/chunks/replicas/replicas.h"
#include "master/chunks/write/write.h"
#include "master/cluster/copies/copies.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/snapshots/snapshots.h"

/* Most leases extended per heartbeat; a server with more gets a partial answer. */
#define EXTEND_MAX       65536u
#define REFUSED_RETRY_MS 1000u
#define PEERS_TOLD_MAX   32u /* peers taken from one heartbeat */
#define HOUR_S           3600

/* ---- registration -------------------------------------------------------------------------- */

static bool text_fits(const char *text, size_t max_bytes)
{
    return text != NULL && strnlen(text, max_bytes) < max_bytes;
}

const char *service_register_fault(const struct master_options *options, const struct namespace *ns,
                                   const struct rpc_request *request,
                                   const Gfs__RegisterRequest *msg)
{
    if (msg->server_id.len != GFS_UUID_BYTES || uuid_is_zero(msg->server_id.data)) {
        return "the server id is not a UUID";
    }
    if (memcmp(msg->server_id.data, request->peer_id, GFS_UUID_BYTES) != 0) {
        return "the server id differs from the handshake's";
    }
    /* The handshake cannot tell if it ended before this master knew its cluster. */
    uint8_t cluster_id[GFS_UUID_BYTES];
    ns_cluster_id(ns, cluster_id);
    if (msg->cluster_id.len == GFS_UUID_BYTES &&
        memcmp(msg->cluster_id.data, cluster_id, GFS_UUID_BYTES) != 0) {
        return "the server belongs to another cluster";
    }
    if (!text_fits(msg->addr, REGISTRY_ADDR_MAX_BYTES) || msg->addr[0] == '\0') {
        return "the address is missing or too long";
    }
    if (!text_fits(msg->rack, REGISTRY_RACK_MAX_BYTES)) {
        return "the rack's name is too long";
    }
    if (!machine_name_is_valid(msg->machine)) {
        return "the host is not a name of " MACHINE_NAME_RULE;
    }
    uint64_t labels[LABEL_LIST_MAX];
    size_t label_count;
    if (!text_fits(msg->labels, LABEL_LIST_BYTES) ||
        !label_parse_list(msg->labels, labels, &label_count)) {
        return "the labels are not a list of at most 8 words of 1 to 31 of a-z, 0-9, - and _";
    }
    if (options->require_encryption && !label_list_has(msg->labels, LABEL_ENCRYPTED)) {
        return "this cluster requires encryption: start with --data-key and a new directory";
    }
    if (!text_fits(msg->version, REGISTRY_VERSION_MAX_BYTES)) {
        return "the version is too long";
    }
    return NULL;
}

struct registry_claim service_register_claim(const struct rpc_request *request)
{
    const Gfs__RegisterRequest *msg = (const void *)request->msg;
    const Gfs__HistoryPoint *point =
        msg->mark != NULL && msg->mark->n_points > 0 ? msg->mark->points[0] : NULL;
    return (struct registry_claim){
        .mark = {.is_known = true,
                 .has_later_term = msg->term > rpc_conn_term(request->conn),
                 .run = point != NULL ? point->run : 0,
                 .position = point != NULL ? point->position : 0},
        .uuid = msg->server_id.data,
        .host = token_fill_host(request),
        .addr = msg->addr,
        .rack = msg->rack,
        .machine = msg->machine,
        .data_log = msg->data_log,
        .dir = msg->dir,
        .labels = msg->labels,
        .version = msg->version,
        .binds_producers = msg->binds_producers,
        .newest_format = service_peer_format(request->conn),
        .knows_coding = (rpc_conn_peer_features(request->conn) & GFS_FEATURE_CODING) != 0,
        .load = {.capacity_bytes = msg->capacity_bytes,
                 .used_bytes = msg->used_bytes,
                 .free_min_bytes = msg->free_min_bytes,
                 .device = msg->device,
                 .chunk_count = msg->chunk_count,
                 .read_only = msg->read_only},
        .rejoin = msg->rejoin,
        .link = request->conn,
    };
}

/* holder: the server that already has this id or address, or NULL. */
static void refuse_registration(struct rpc_request *take_request,
                                const struct registry_server *holder, enum gfs_err err)
{
    const Gfs__RegisterRequest *msg = (const void *)take_request->msg;
    char detail[240] = "";
    if (err == GFS_ERR_DUPLICATE_SERVER && holder != NULL) {
        snprintf(detail, sizeof(detail), "%s is at %s, this one is at %s; a copied --data?",
                 holder->id, holder->addr, msg->addr);
    } else if (err == GFS_ERR_CREDENTIAL && holder != NULL) {
        snprintf(detail, sizeof(detail),
                 "%s is a chunkserver of %s: its directory requires a credential with that name",
                 holder->id, holder->host);
    } else if (err == GFS_ERR_ADDRESS_HELD && holder != NULL) {
        snprintf(detail, sizeof(detail),
                 "%s is known at %s, with chunks, and this one is new and empty: is its disk not "
                 "mounted? If it is lost for good: gfsctl forget %s, then start again",
                 holder->id, msg->addr, holder->id);
    }
    rpc_reply_error(take_request, err, REFUSED_RETRY_MS, detail);
}

static void tell_refused(struct service *service, const struct registry_claim *claim,
                         const struct registry_server *holder, enum gfs_err err)
{
    char text[37];
    uuid_format(claim->uuid, text);
    service_event(service, EVENT_CHUNKSERVER_REFUSED,
                  "server=%s addr=%s holder=%s holder_server=%s err=%s", text, claim->addr,
                  holder != NULL ? holder->addr : "", holder != NULL ? holder->id : "",
                  gfs_err_name(err));
}

static bool has_abandoned_term(const struct service *service, const struct rpc_request *request)
{
    return service_lineage_resets_term(service, (const void *)request->msg,
                                       rpc_conn_term(request->conn));
}

static void reply_registered(struct service *service, struct rpc_request *take_request,
                             const struct registry_server *server)
{
    const Gfs__RegisterRequest *msg = (const void *)take_request->msg;
    Gfs__RegisterReply reply = GFS__REGISTER_REPLY__INIT;
    struct lineage_mark mark;
    reply.mark = service_lineage_heartbeat_mark(service, &mark);
    reply.outdated = service_is_outdated(service);
    reply.resets_term = !reply.outdated && has_abandoned_term(service, take_request);
    reply.cluster_id.data = (uint8_t *)(uintptr_t)service_parts(service)->cluster_id;
    reply.cluster_id.len = GFS_UUID_BYTES;
    reply.heartbeat_ms = service_heartbeat_ms(service);
    Gfs__ReportTurn turn = service_first_turn(service, server);
    reply.turn = &turn;
    reply.lease_ms = (uint32_t)service_options(service)->lease_ms;
    struct token_fill tokens;
    token_fill_keys(service_parts(service)->mint, take_request, msg->key_box, msg->key_ids,
                    msg->n_key_ids, &tokens);
    reply.token_keys = tokens.list;
    reply.n_token_keys = tokens.count;
    rpc_reply(take_request, &reply.base, NULL);
}

/* True if the server's term differs from ours; the request has then been answered. */
static bool is_of_other_term(struct rpc_request *take_request, uint32_t theirs)
{
    uint32_t ours = rpc_conn_term(take_request->conn);
    char detail[160];
    if (theirs == ours)
        return false;
    if (theirs < ours) { /* it learns our term from the reply's header and retries */
        service_refuse(take_request, GFS_ERR_OLD_TERM, NULL);
        return true;
    }
    snprintf(detail, sizeof(detail),
             "the chunkserver has seen a master of term %u, this one has %u; if no newer one "
             "remains, start it with --term %u",
             theirs, ours, theirs);
    rpc_reply_not_leader(take_request, NULL, detail);
    return true;
}

/* Warns a single master that its term is too low. A group already has a newer leader. */
static void tell_term(struct service *service, const struct rpc_request *request, uint32_t theirs)
{
    uint32_t ours = rpc_conn_term(request->conn);
    if (service_parts(service)->group.leads != NULL || theirs <= ours ||
        theirs <= module_servers(service)->term_told) {
        return;
    }
    module_servers(service)->term_told = theirs;
    log_event(LOG_WARN, "term_too_low",
              "term=%u servers_obeyed=%u hint=\"chunkservers stay down: if no newer master "
              "remains, start this one with --term %u\"",
              ours, theirs, theirs);
}

/* Checks the server's mark and term. False: the request has been answered. An outdated master takes
 * servers of any term, to serve reads. */
static bool fits_history(struct service *service, struct rpc_request *take_request,
                         enum lineage_verdict *ret_verdict)
{
    const Gfs__RegisterRequest *msg = (const void *)take_request->msg;
    if (!service_lineage_check(service, msg, rpc_conn_term(take_request->conn), ret_verdict)) {
        /* A server with an earlier term must not take this master's yet. */
        if (msg->term < rpc_conn_term(take_request->conn) ||
            !is_of_other_term(take_request, msg->term)) {
            service_refuse(take_request, GFS_ERR_STARTING,
                           "this master is confirming its leadership");
        }
        return false;
    }
    if ((service_is_outdated(service) && msg->mark != NULL) ||
        has_abandoned_term(service, take_request)) {
        return true;
    }
    tell_term(service, take_request, msg->term);
    return !is_of_other_term(take_request, msg->term);
}

static void tell_disk(struct service *service, const struct registry_server *server,
                      const struct registry_load *before)
{
    if (server->load.hangs != before->hangs) {
        service_event(service, before->hangs ? EVENT_DISK_MOVES : EVENT_DISK_HANGS, "addr=%s",
                      server->addr);
    }
    if (before->failing[0] == '\0' && server->load.failing[0] != '\0') {
        service_event(service, EVENT_DISK_FAILING, "addr=%s why=\"%s\"", server->addr,
                      server->load.failing);
    }
    /* A failing disk may be read-only too, which says nothing about its space. */
    bool was_full = before->read_only && before->failing[0] == '\0';
    if (server->load.failing[0] == '\0' && server->load.read_only != was_full) {
        service_event(service, was_full ? EVENT_DISK_HAS_SPACE : EVENT_DISK_FULL,
                      "addr=%s used=%llu capacity=%llu", server->addr,
                      (unsigned long long)server->load.used_bytes,
                      (unsigned long long)server->load.capacity_bytes);
    }
}

static void drop_deletions(struct service *service, const struct registry_server *server)
{
    registry_miss_deletions(service_registry(service), server->slot,
                            collect_due_count(service_collect(service), server->slot));
    collect_server_down(service_collect(service), server->slot);
}

/* Replies to calls on the server's old connection no longer count. */
static void end_link(struct service *service, const struct registry_server *server)
{
    service_snapshot_server_down(service, server);
    lease_server_down(service_leases(service), server->slot);
    drop_deletions(service, server);
    service_sweep_drop(service, server->slot);
}

static void serve_register(struct service *service, struct rpc_request *take_request)
{
    const Gfs__RegisterRequest *msg = (const void *)take_request->msg;
    enum lineage_verdict verdict = LINEAGE_KNOWN;
    const char *fault = msg->shadow
                            ? "this master leads"
                            : service_register_fault(service_options(service), service_ns(service),
                                                     take_request, msg);
    if (fault != NULL) {
        service_refuse(take_request, GFS_ERR_INVAL, fault);
        return;
    }
    if (!fits_history(service, take_request, &verdict)) {
        return;
    }
    struct registry_claim claim = service_register_claim(take_request);
    struct registry_server *server;
    void *old;
    const struct registry_server *known = registry_find(service_registry(service), claim.uuid);
    bool same_link = known != NULL && known->link == claim.link;
    bool is_awaited = known != NULL && !known->met;
    bool was_forgotten = known != NULL && known->forgotten;
    const struct registry_server *holder = registry_holder(service_registry(service), &claim);
    bool is_told = holder != NULL ? holder->displaced
                                  : known != NULL && registry_has_rival(known, loop_now_ms()) &&
                                        strcmp(known->rival, claim.addr) == 0;
    enum gfs_err err =
        registry_register(service_registry(service), &claim, loop_now_ms(), &server, &old);
    if (err != GFS_OK) {
        holder = holder != NULL ? holder : known;
        if (!is_told) {
            tell_refused(service, &claim, holder, err);
        }
        refuse_registration(take_request, holder, err);
        return;
    }
    if (is_awaited) {
        service_start_note_arrival(service);
    }
    if (!same_link) {
        module_servers(service)->came_back_ms = loop_now_ms();
        rpc_conn_ref(claim.link);
        end_link(service, server);
    }
    if (old != NULL) {
        rpc_conn_close(old);
        rpc_conn_unref(old);
    }
    if (was_forgotten) {
        service_event(service, EVENT_FORGOTTEN_SERVER_BACK, "server=%s addr=%s", server->id,
                      server->addr);
    }
    service_event(service, EVENT_CHUNKSERVER_UP, "server=%s addr=%s rack=\"%s\" chunks=%llu",
                  server->id, server->addr, server->rack, (unsigned long long)msg->chunk_count);
    tell_disk(service, server, &(struct registry_load){0});
    module_lineage(service)->diverged[server->slot] |= verdict != LINEAGE_KNOWN;
    service_tell_server_up(service, server->slot);
    service_records_save_one(service, server); /* before it gets chunks, for the next leader */
    reply_registered(service, take_request, server);
}

const struct request_type request_register = {
    .flags = REQUEST_WHILE_OUTDATED | REQUEST_WATCHES_CONN,
    .serve = serve_register,
};

static void server_is_down(struct service *service, const struct registry_server *server,
                           const char *why)
{
    if (!service_is_stopping(service)) {
        service_event(service, EVENT_CHUNKSERVER_DOWN, "server=%s addr=%s why=\"%s\"", server->id,
                      server->addr, why);
    }
    end_link(service, server);
    service_count_outdate(service);
}

void service_forget_link(struct service *service, struct rpc_conn *conn)
{
    const struct registry_server *server =
        registry_disconnect(service_registry(service), conn, loop_now_ms());
    if (server != NULL) {
        server_is_down(service, server, "connection closed");
        rpc_conn_unref(conn);
    }
}

/* Marks long-silent servers as down; servers with late heartbeats get no new chunks. */
static void service_drop_silent(struct service *service)
{
    uint64_t now_ms = loop_now_ms();
    size_t cursor = 0;
    struct registry_server *server;
    while ((server = registry_next_silent(service_registry(service), now_ms, &cursor)) != NULL) {
        struct rpc_conn *conn = server->link;
        (void)registry_disconnect(service_registry(service), conn, now_ms);
        server_is_down(service, server, "silent");
        rpc_conn_close(conn);
        rpc_conn_unref(conn);
    }
    uint64_t late_ms = service_heartbeat_ms(service) + 2 * service_options(service)->heartbeat_ms;
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        server = service_registry(service)->servers[i];
        service_check_credential(service, server);
        if (server->up && now_ms > server->heard_ms && now_ms - server->heard_ms > late_ms) {
            service_suspect(service, server);
        }
    }
}

/* ---- heartbeats ---------------------------------------------------------------------------- */

static void reply_heartbeat(struct service *service, struct rpc_request *take_request,
                            uint16_t slot)
{
    const Gfs__HeartbeatRequest *msg = (const void *)take_request->msg;
    size_t count = msg->n_extend < EXTEND_MAX ? msg->n_extend : EXTEND_MAX;
    uint64_t *extended = malloc((count + 1) * sizeof(*extended));
    Gfs__HeartbeatReply reply = GFS__HEARTBEAT_REPLY__INIT;
    uint64_t now_ms = loop_now_ms();
    reply.copying = repair_is_copying(service_repair_core(service)) ||
                    service_convert_status(service)->running > 0;
    reply.is_fragile = service_is_fragile(service);
    reply.heartbeat_ms = service_heartbeat_ms(service);
    reply.clock_ms = (uint32_t)now_ms;
    /* A new leader counts on all earlier leases to end within lease_ms of its start. */
    const struct service_group *group = &service_parts(service)->group;
    bool leads = group->leads == NULL || group->leads(group->arg);
    for (size_t i = 0; leads && extended != NULL && i < count; i++) {
        if (!service_is_outdated(service) && service_removed_extends(service, msg->extend[i]) &&
            lease_extend(service_leases(service), msg->extend[i], slot, now_ms)) {
            extended[reply.n_extended++] = msg->extend[i];
            service_stable_note_extension(service, msg->extend[i]);
        }
    }
    struct lineage_mark mark;
    reply.mark = service_lineage_heartbeat_mark(service, &mark);
    reply.extended = extended;
    reply.lease_ms = (uint32_t)service_options(service)->lease_ms;
    reply.margin_ms = service_margin_ms(service);
    struct token_fill tokens;
    token_fill_keys(service_parts(service)->mint, take_request, msg->key_box, msg->key_ids,
                    msg->n_key_ids, &tokens);
    reply.token_keys = tokens.list;
    reply.n_token_keys = tokens.count;
    rpc_reply(take_request, &reply.base, NULL);
    free(extended);
}

static int32_t clock_ahead_h(uint32_t clock_s)
{
    int64_t ahead_s = (int64_t)clock_s - service_own_wall_ms() / 1000;
    if (clock_s == 0 || llabs(ahead_s) <= HOUR_S) {
        return 0;
    }
    return (int32_t)((ahead_s + (ahead_s > 0 ? HOUR_S : -HOUR_S) / 2) / HOUR_S);
}

/* Warns once per registration: a clock about an hour off would otherwise warn repeatedly. */
static void tell_clock(struct service *service, struct registry_server *server,
                       const struct registry_load *before)
{
    server->load.clock_was_told = before->clock_was_told || server->load.clock_ahead_h != 0;
    if (server->load.clock_was_told && !before->clock_was_told) {
        service_event(service, EVENT_CLOCK_DIFFERS,
                      "addr=%s ahead_hours=%d hint=\"set the clock there or here\"", server->addr,
                      (int)server->load.clock_ahead_h);
    }
}

static void look_whether_slow(struct service *service, struct registry_server *server)
{
    const struct master_options *options = service_options(service);
    struct slow_limits limits = {
        .slow_ms = (uint32_t)options->slow_ms,
        .slow_after_ms = options->slow_after_s * 1000,
    };
    if (slow_look(service_registry(service), server, &limits, loop_now_ms())) {
        service_event(service, server->slow ? EVENT_SERVER_SLOW : EVENT_SERVER_QUICK,
                      "server=%s addr=%s read_us=%u commit_us=%u answer_ms=%u", server->id,
                      server->addr, server->load.read_us, server->load.commit_us,
                      registry_answer_ms(server, loop_now_ms()));
    }
}

static void serve_heartbeat(struct service *service, struct rpc_request *take_request)
{
    const Gfs__HeartbeatRequest *msg = (const void *)take_request->msg;
    struct registry_load load = {
        .capacity_bytes = msg->capacity_bytes,
        .used_bytes = msg->used_bytes,
        .free_min_bytes = msg->free_min_bytes,
        .device = msg->device,
        .chunk_count = msg->chunk_count,
        .requests = msg->load,
        .read_only = msg->read_only,
        .hangs = msg->hangs,
        .read_us = msg->read_us,
        .commit_us = msg->commit_us,
        .repair_rate = msg->repair_rate,
        .is_open = msg->is_open,
        .credential_until_s = msg->credential_until_s,
        .credential_renews = msg->credential_renews,
        .clock_ahead_h = clock_ahead_h(msg->clock_s),
        .clock_offset_ms = msg->clock_s != 0 ? msg->clock_s * 1000LL - (int64_t)loop_now_ms() : 0,
        .counts = true,
        .read_bytes = msg->read_bytes,
        .written_bytes = msg->written_bytes,
    };
    snprintf(load.failing, sizeof(load.failing), "%s", msg->failing);
    struct registry_server *server =
        registry_find(service_registry(service), take_request->peer_id);
    struct registry_load before = server != NULL ? server->load : load;
    enum gfs_err err = registry_heartbeat(service_registry(service), take_request->peer_id,
                                          take_request->conn, &load, loop_now_ms(), &server);
    if (err != GFS_OK) {
        service_refuse(take_request, err, "register first");
        return;
    }
    server->unsaved |= server->credential_until_s != load.credential_until_s;
    server->credential_until_s = load.credential_until_s;
    tell_disk(service, server, &before);
    tell_clock(service, server, &before);
    service_history_heard(service, &before, &server->load);
    for (size_t i = 0; i < msg->n_peers && i < PEERS_TOLD_MAX; i++) {
        registry_view(service_registry(service), server, msg->peers[i]->addr,
                      msg->peers[i]->answer_ms, loop_now_ms());
    }
    look_whether_slow(service, server);
    service_heat_told(service, server->slot, msg);
    struct chunkmap *map = ns_chunkmap(service_ns(service));
    for (size_t i = 0; i < msg->n_gone; i++) {
        struct chunk *chunk = chunkmap_find(map, msg->gone[i]);
        if (chunk != NULL) {
            (void)chunk_remove_location(map, chunk, server->slot);
        }
    }
    for (size_t i = 0; i < msg->n_changed; i++) {
        service_apply_report(service, server->slot, msg->changed[i]);
    }
    reply_heartbeat(service, take_request, server->slot);
}

const struct request_type request_heartbeat = {
    .flags = REQUEST_WHILE_OUTDATED,
    .serve = serve_heartbeat,
};

const struct master_module control_module = {
    .tick = service_drop_silent,
    .closed = service_forget_link,
};
