/*
 * Direct stripes: reservations of parts that clients write themselves, and their commit. Layer 6.
 *
 *   STRIPES_RESERVE --> reserved --STRIPES_COMMIT--> a coded chunk of the file
 *                          `--the file is gone, has another chunk there, or it expires--> deleted
 *
 * Invariants:
 * - A reservation is durable before its client learns of it, so every leader knows it.
 * - Its parts are in no chunk map, and are not collected while it exists.
 * - One journal entry ends it. Parts are deleted only after that entry is durable.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <uthash.h>

#include "coding_module.h"
#include "direct.pb-c.h"
#include "master/chunks/lease/lease_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/cluster/format/format_module.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"
#include "master/fs/snapshots/snapshots.h"
#include "store.pb-c.h"

#define RESERVATIONS_MAX 4096U
#define KEY_BYTES        10U
#define RECORD_MAX_BYTES (CHANGES_HEAD_BYTES + KEY_BYTES + 64 + CODE_PARTS_MAX * GFS_UUID_BYTES)

static const uint8_t KEY_PREFIX[] = {RECORD_PREFIX(STRIPE_RESERVATION)};

struct reserved {
    uint64_t first;
    uint64_t inode;
    uint32_t index;
    struct code code;
    uint8_t servers[CODE_PARTS_MAX][GFS_UUID_BYTES];
    uint64_t used_ms;
    UT_hash_handle hh;
    struct service *service;
    struct journal_wait wait; /* for its end */
};

struct service_direct {
    struct reserved *by_first;
};

static struct reserved *find(const struct service *service, uint64_t first)
{
    struct reserved *reservation = NULL;
    HASH_FIND(hh, module_direct(service)->by_first, &first, sizeof(first), reservation);
    return reservation;
}

/* True if a client is writing this part: it is not in the chunk map yet, but no orphan. */
static bool service_direct_makes(const struct service *service, uint64_t handle)
{
    for (uint32_t part = 0; part < CODE_PARTS_MAX && module_direct(service)->by_first != NULL;
         part++) {
        const struct reserved *reservation = find(service, handle - part);
        if (reservation != NULL) {
            return part < code_parts(reservation->code);
        }
    }
    return false;
}

/* NULL: it was forgotten. */
static struct registry_server *server_of(const struct service *service,
                                         const struct reserved *reservation, uint32_t part)
{
    struct registry_server *server =
        registry_find(service_registry(service), reservation->servers[part]);
    return server != NULL && !server->forgotten ? server : NULL;
}

void service_direct_count_drained(const struct service *service)
{
    for (const struct reserved *reservation = module_direct(service)->by_first; reservation != NULL;
         reservation = reservation->hh.next) {
        for (uint32_t i = 0; i < code_parts(reservation->code); i++) {
            struct registry_server *server = server_of(service, reservation, i);
            if (server != NULL && server->up && server->drain_counting) {
                server->counting.open++;
            }
        }
    }
}

/* ---- records ------------------------------------------------------------------------------- */

static void make_key(uint64_t first, uint8_t ret_key[KEY_BYTES])
{
    memcpy(ret_key, KEY_PREFIX, sizeof(KEY_PREFIX));
    be64_put(ret_key + sizeof(KEY_PREFIX), first);
}

static void add(struct service *service, struct reserved *take_reservation)
{
    take_reservation->service = service;
    take_reservation->used_ms = loop_now_ms();
    HASH_ADD(hh, module_direct(service)->by_first, first, sizeof(uint64_t), take_reservation);
}

/* These two need room for RECORD_MAX_BYTES. */
static void put_record(struct service *service, struct reserved *reservation)
{
    uint8_t key[KEY_BYTES];
    make_key(reservation->first, key);
    Gfs__ReservationRecord record = GFS__RESERVATION_RECORD__INIT;
    record.inode = reservation->inode;
    record.index = reservation->index;
    record.code = code_number(reservation->code);
    record.servers.data = reservation->servers[0];
    record.servers.len = (size_t)code_parts(reservation->code) * GFS_UUID_BYTES;
    record_put(service_changes(service), key, sizeof(key), &record.base);
}

static void end(struct service *service, struct reserved *reservation)
{
    uint8_t key[KEY_BYTES];
    make_key(reservation->first, key);
    changes_delete(service_changes(service), key, sizeof(key));
    HASH_DELETE(hh, module_direct(service)->by_first, reservation);
}

static enum gfs_err load(struct service *service, const struct change *stored)
{
    Gfs__ReservationRecord *record =
        gfs__reservation_record__unpack(NULL, stored->value_bytes, stored->value);
    struct reserved *reservation = calloc(1, sizeof(*reservation));
    enum gfs_err err = reservation != NULL ? GFS_ERR_CORRUPT : GFS_ERR_NO_MEMORY;
    if (reservation != NULL && record != NULL &&
        code_from_number(record->code, &reservation->code) &&
        record->servers.len == (size_t)code_parts(reservation->code) * GFS_UUID_BYTES) {
        reservation->first = be64_get(stored->key + sizeof(KEY_PREFIX));
        reservation->inode = record->inode;
        reservation->index = record->index;
        memcpy(reservation->servers, record->servers.data, record->servers.len);
        add(service, reservation);
        reservation = NULL;
        err = GFS_OK;
    }
    free(reservation);
    gfs__reservation_record__free_unpacked(record, NULL);
    return err;
}

static void service_direct_free(struct service *service)
{
    HASH_FREE_ALL(module_direct(service)->by_first);
}

/* ---- reservations that are not committed --------------------------------------------------- */

/* What is missed here is collected later as an unknown chunk. */
static void delete_parts(struct journal_wait *wait, enum gfs_err err)
{
    struct reserved *reservation = container_of(wait, struct reserved, wait);
    struct service *service = reservation->service;
    bool deletes = err == GFS_OK && service_may_delete(service) &&
                   !ns_origin(service_ns(service))->keeps_unknown;
    for (uint32_t i = 0; deletes && i < code_parts(reservation->code); i++) {
        const struct registry_server *server = server_of(service, reservation, i);
        if (server != NULL && server->up) {
            enum gfs_err queued =
                collect_add(service_collect(service), server->slot, reservation->first + i, 1);
            (void)queued;
        }
    }
    free(reservation);
}

static bool is_over(const struct service *service, const struct reserved *reservation)
{
    const struct namespace *ns = service_ns(service);
    struct inode *inode = NULL;
    if (ns_inode_live(ns, reservation->inode, &inode) != GFS_OK ||
        ns_chunk_at(ns, inode, reservation->index) != NULL) {
        return true;
    }
    struct inode_attr attr;
    ns_attr(ns, inode, &attr);
    return !attr.anonymous &&
           loop_now_ms() - reservation->used_ms > service_options(service)->anonymous_ttl_s * 1000;
}

/* Ends the reservations that will not be committed. */
static void service_direct_tick(struct service *service)
{
    struct reserved *reservation;
    struct reserved *next;
    HASH_ITER (hh, module_direct(service)->by_first, reservation, next) {
        if (is_over(service, reservation) && !journal_full(service_journal(service)) &&
            changes_reserve(service_changes(service), RECORD_MAX_BYTES) == GFS_OK) {
            end(service, reservation);
            reservation->wait.done = delete_parts;
            service_save_as(service, service_changes(service), SAVE_NOW, &reservation->wait);
        }
    }
}

/* ---- STRIPES_RESERVE ----------------------------------------------------------------------- */

struct code service_direct_code(const struct service *service, const struct inode *inode,
                                uint32_t goal)
{
    const struct namespace *ns = service_ns(service);
    struct policy_value after;
    if (!ns_says_code(ns) ||
        (ns_policy(ns, inode, POLICY_CODE_AFTER_S, &after) && after.value > 0)) {
        return (struct code){0};
    }
    /* Only its leases show that a writer without a session is still there, and stripes take none.
     */
    if (ns_file_format(inode) != NS_FORMAT_DIR &&
        ns_retention_has_default(ns, ns_parent(ns, inode)) &&
        !sessions_has_writer(service_sessions(service), inode_id(inode))) {
        return (struct code){0};
    }
    struct safety_policy policy = service_safety_policy(service, inode);
    policy.goal = goal != 0 ? MIN(goal, LAYOUT_SERVERS_MAX) : policy.goal;
    return service_plan(service, &policy).code;
}

/* A new master does not know for which directory an anonymous file was made, and takes the client's
 * word. Conversion corrects a code that is wrong. */
static struct safety_plan plan_for(const struct service *service, const struct request *request)
{
    const Gfs__StripesReserveRequest *msg = request->msg;
    const struct inode *file = request->file.inode;
    struct safety_policy policy = service_safety_policy(service, file);
    struct inode_attr attr;
    ns_attr(request->ns, file, &attr);
    if (!ns_says_code(request->ns) ||
        (attr.anonymous ? msg->code == 0 : service_direct_code(service, file, 0).data == 0)) {
        return (struct safety_plan){0};
    }
    policy.code = policy.code == CODE_NUMBER_NONE ? msg->code : policy.code;
    return service_plan(service, &policy);
}

static bool place(struct service *service, const struct request *request,
                  const struct safety_plan *plan, uint16_t ret_slots[LAYOUT_SERVERS_MAX])
{
    const Gfs__StripesReserveRequest *msg = request->msg;
    const struct code code = plan->code;
    struct inode_attr attr;
    ns_attr(request->ns, request->file.inode, &attr);
    uint16_t failed[CODE_PARTS_MAX];
    struct placement_want want = {.copies = code_parts(code),
                                  .least = code_parts(code),
                                  .label = ns_label(request->ns, request->file.inode),
                                  .racks = ns_placement(request->ns, request->file.inode).racks,
                                  .exclude = failed,
                                  .code = code,
                                  .safety = plan->safety,
                                  .builds = true,
                                  .topology = service_topology(service),
                                  .reserve_percent = 100,
                                  .bytes = code_part_bytes(code, attr.chunk_size_bytes, code.data)};
    for (size_t i = 0; i < MIN(msg->n_failed, CODE_PARTS_MAX); i++) {
        const struct registry_server *server = service_find_server(service, msg->failed[i]);
        if (server != NULL) {
            failed[want.exclude_count++] = server->slot;
        }
    }
    return placement_choose(service_registry(service), &want, service_random(service), ret_slots) ==
           want.copies;
}

/* Leaves *ret_reservation as it is if the client is to write replicas. */
static enum gfs_err reserve(struct op *op, struct request *request,
                            struct reserved **ret_reservation)
{
    const Gfs__StripesReserveRequest *msg = request->msg;
    struct service *service = op->service;
    const struct safety_plan plan = plan_for(service, request);
    const struct code code = plan.code;
    char detail[RPC_DETAIL_MAX_BYTES];
    uint16_t slots[LAYOUT_SERVERS_MAX];
    if (code.data == 0 || msg->length < service_options(service)->code_min_bytes ||
        msg->index >= NS_FILE_CHUNKS_MAX ||
        ns_chunk_at(request->ns, request->file.inode, msg->index) != NULL ||
        HASH_COUNT(module_direct(service)->by_first) >= RESERVATIONS_MAX ||
        service_format_check(service, RECORD_FORMAT_CODING, detail) != GFS_OK ||
        !place(service, request, &plan, slots)) {
        return GFS_OK;
    }
    struct reserved made = {.inode = msg->inode, .index = msg->index, .code = code};
    enum gfs_err err = request_need_format(op, request, RECORD_FORMAT_CODING);
    if (err == GFS_OK) {
        err = ns_take_part_handles(request->ns, code, service_changes(service), &made.first);
    }
    if (err != GFS_OK) {
        return err;
    }
    /* From here on the changes must be journaled: they may have the new limit of handles. */
    struct reserved *reservation = malloc(sizeof(*reservation));
    if (reservation == NULL ||
        lineage_reserve_handle(made.first + code_parts(code) - 1, service_changes(service)) !=
            GFS_OK ||
        changes_reserve(service_changes(service), RECORD_MAX_BYTES) != GFS_OK) {
        free(reservation);
        return GFS_OK;
    }
    *reservation = made;
    for (uint32_t i = 0; i < code_parts(code); i++) {
        memcpy(reservation->servers[i], registry_get(service_registry(service), slots[i])->uuid,
               GFS_UUID_BYTES);
        placement_note(service_registry(service), slots[i]);
    }
    put_record(service, reservation);
    add(service, reservation);
    *ret_reservation = reservation;
    return GFS_OK;
}

static void describe(struct op *op, const struct reserved *reservation, uint32_t part,
                     Gfs__Replica *ret_replica)
{
    const struct registry_server *server = server_of(op->service, reservation, part);
    ret_replica->server = op_copy(op, reservation->servers[part], GFS_UUID_BYTES);
    if (server == NULL) {
        return;
    }
    ret_replica->addr = op_copy_text(op, server->addr);
    ret_replica->host = op_copy_text(op, server->host);
    const struct token_wanted wanted = {op->request->conn,         server, TOKEN_WRITE,
                                        reservation->first + part, 0,      0};
    uint8_t token[TOKEN_BYTES];
    if (token_fill_make(service_parts(op->service)->mint, &wanted, token).len > 0) {
        ret_replica->token = op_copy(op, token, sizeof(token));
    }
}

static struct reserved *find_own(const struct op *op, const struct request *request, uint64_t first)
{
    struct reserved *reservation = find(op->service, first);
    return reservation != NULL && reservation->inode == request->file.id ? reservation : NULL;
}

static enum gfs_err apply_reserve(struct op *op, struct request *request)
{
    const Gfs__StripesReserveRequest *msg = request->msg;
    Gfs__StripesReserveReply *reply = op->reply;
    Gfs__Replica **servers =
        (Gfs__Replica **)op_make_list(op, &gfs__replica__descriptor, CODE_PARTS_MAX);
    if (servers == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    struct reserved *reservation = find_own(op, request, msg->first);
    enum gfs_err err = service_check_data(op, request->file.inode, true);
    if (err == GFS_OK && msg->first == 0) {
        err = reserve(op, request, &reservation);
    }
    if (err != GFS_OK || reservation == NULL) {
        return err;
    }
    ns_anonymous_touch(request->ns, request->file.inode, ns_uptime_ms(request->ns));
    reservation->used_ms = loop_now_ms();
    reply->first = reservation->first;
    reply->code = code_number(reservation->code);
    reply->least = reservation->code.data;
    reply->servers = servers;
    reply->n_servers = code_parts(reservation->code);
    for (uint32_t i = 0; i < reply->n_servers; i++) {
        describe(op, reservation, i, servers[i]);
    }
    return GFS_OK;
}

static void parse_reserve(struct request *request)
{
    const Gfs__StripesReserveRequest *msg = request->msg;
    request->file = (struct request_file){.access = REQUEST_FILE_WRITE, .id = msg->inode};
}

const struct request_type request_stripes_reserve = {
    .parse = parse_reserve,
    .apply = apply_reserve,
};

/* ---- STRIPES_COMMIT ------------------------------------------------------------------------ */

static void locate_parts(struct service *service, const struct reserved *reservation,
                         uint32_t stored)
{
    struct chunkmap *map = ns_chunkmap(service_ns(service));
    for (uint32_t i = 0; i < code_parts(reservation->code); i++) {
        struct chunk *part = chunkmap_find(map, reservation->first + i);
        const struct registry_server *server = server_of(service, reservation, i);
        /* If memory runs out, a later report supplies the location. */
        if (server != NULL && (stored >> i & 1) != 0 &&
            chunk_add_location(map, part, server->slot, CHUNK_LOCATION_OK) == GFS_OK) {
            service_keepers_begin(service, part);
        }
    }
}

enum gfs_err service_direct_check(struct op *op, struct request *request)
{
    const Gfs__StripesCommitRequest *msg = request->msg;
    const struct reserved *reservation = find_own(op, request, msg->first);
    if (reservation == NULL ||
        ns_chunk_at(request->ns, request->file.inode, reservation->index) != NULL) {
        return op_refuse(
            op, GFS_ERR_STALE_VERSION,
            "the chunk's reservation has expired, or another client has written there");
    }
    struct inode_attr attr;
    ns_attr(request->ns, request->file.inode, &attr);
    if (msg->length == 0 || msg->length > attr.chunk_size_bytes ||
        msg->stored >> code_parts(reservation->code) != 0 ||
        __builtin_popcount(msg->stored) < reservation->code.data) {
        return op_refuse(op, GFS_ERR_INVAL, "invalid length, or too few parts");
    }
    if (service_snapshot_holds(op->service, request->file.inode)) {
        return GFS_ERR_BUSY;
    }
    return GFS_OK;
}

enum gfs_err service_direct_commit(struct op *op, struct request *request)
{
    const Gfs__StripesCommitRequest *msg = request->msg;
    struct service *service = op->service;
    struct inode *inode = request->file.inode;
    struct reserved *reservation = find(service, msg->first);
    const struct ns_parts parts = {.first = msg->first,
                                   .code = reservation->code,
                                   .length_bytes = msg->length,
                                   .encrypted = ns_label(request->ns, inode) == LABEL_ENCRYPTED};
    enum gfs_err err = service_begin_write(op, inode);
    if (err == GFS_OK) {
        err = changes_hold(service_changes(service), RECORD_MAX_BYTES);
    }
    if (err != GFS_OK) {
        return err;
    }
    err = ns_chunk_create_coded(request->ns, inode, reservation->index, &parts, msg->written_ns,
                                request->now_ms, service_changes(service));
    changes_unhold(service_changes(service), RECORD_MAX_BYTES);
    if (err != GFS_OK) {
        return err;
    }
    ns_anonymous_touch(request->ns, inode, ns_uptime_ms(request->ns));
    end(service, reservation);
    locate_parts(service, reservation, msg->stored);
    free(reservation);
    return GFS_OK;
}

const struct master_module direct_module = {
    .state_bytes = sizeof(struct service_direct),
    .load = load,
    .maintain = service_direct_tick,
    .release = service_direct_free,
    .uses_chunk = service_direct_makes,
};
