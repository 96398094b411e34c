/* Requests about chunks: leases to write them, replicas that failed a reader. */
#include <stdio.h>
#include <string.h>

#include "master/chunks/coding/coding_module.h"
#include "master/chunks/lease/lease_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/chunks/repair/repair.h"
#include "master/chunks/repair/repair_module.h"
#include "master/cluster/servers/servers.h"
#include "master/cluster/servers/servers_module.h"
#include "master/core/service/core.h"
#include "master/fs/retention/retention_module.h"
#include "master/fs/sessions/sessions_module.h"
#include "master/fs/snapshots/snapshots.h"

/* ---- leases -------------------------------------------------------------------------------- */

/* op->state of LEASE. */
struct asker {
    uint32_t tries;
    uint8_t exclude_count; /* servers that failed the caller */
    uint16_t exclude[LAYOUT_SERVERS_MAX];
    bool has_uncommitted, may_be_shared; /* as in LeaseRequest */
    bool appends;
    uint32_t write_offset, write_bytes; /* likewise */
};

static struct asker *asker_of(const struct op *op)
{
    return op->state;
}

static void ask(struct op *op, uint32_t failed_version);

static void describe_no_servers(const struct service *service, const struct inode *inode,
                                char ret_text[SHORTAGE_TEXT_BYTES])
{
    const struct placement_want want = {
        .least = service_least_members(service, service_copies(service, inode)),
        .label = ns_label(service_ns(service), inode),
    };
    shortage_describe_placement(service_registry(service), &want, ret_text);
}

/* The index has no chunk, or one with no replicas and no committed bytes. */
static void ask_fresh(struct op *op, struct inode *inode)
{
    struct service *service = op->service;
    struct fresh *fresh;
    if (journal_full(service_journal(service))) {
        op_fail(op, GFS_ERR_BUSY, 0, "the journal's queue is full");
        return;
    }
    const struct rpc_conn *writer = op->request->conn;
    enum gfs_err err =
        service_fresh_prepare(service, writer, inode, op->index, asker_of(op)->exclude,
                              asker_of(op)->exclude_count, &fresh);
    if (err == GFS_ERR_NO_SERVERS && asker_of(op)->exclude_count > 0) {
        err = service_fresh_prepare(service, writer, inode, op->index, NULL, 0, &fresh);
    }
    if (err == GFS_ERR_NO_SERVERS && service_is_starting(service)) {
        err = GFS_ERR_STARTING;
    }
    if (err != GFS_OK) {
        service_end_change(service);
        char detail[SHORTAGE_TEXT_BYTES] = "";
        if (err == GFS_ERR_NO_SERVERS || err == GFS_ERR_STARTING) {
            describe_no_servers(service, inode, detail);
        }
        op_fail(op, err, 0, detail);
        return;
    }
    service_fresh_begin(service, fresh, op);
}

static void fail_lease(struct op *op, enum gfs_err err)
{
    char detail[128];
    snprintf(detail, sizeof(detail), "chunk %016llx (index %u)%s", (unsigned long long)op->handle,
             op->index,
             err == GFS_ERR_NO_SERVERS
                 ? ": the chunkservers chosen for it refused or did not answer"
                 : "");
    op_fail(op, err, 0, detail);
}

/* A new master has not had time to tell an overloaded server from a dead one. */
static bool has_late_server(const struct service *service)
{
    const struct registry *registry = service_registry(service);
    bool is_new = loop_now_ms() - module_servers(service)->started_ms < registry->dead_after_ms;
    for (size_t i = 0; is_new && i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];
        if (!server->forgotten && (!server->met || (server->up && !server->reported))) {
            return true;
        }
    }
    return false;
}

/* A chunk with no committed bytes may still hold acknowledged ones, and replacing it would fail
 * their writer. So it is kept if enough of its servers may only be overloaded. A full server is not
 * worth waiting for. */
static bool should_keep(const struct op *op, const struct chunk *chunk)
{
    const struct service *service = op->service;
    bool has_uncommitted = asker_of(op)->has_uncommitted;
    bool may_be_shared =
        asker_of(op)->may_be_shared ||
        lease_has_uncommitted(service_leases(service), chunk->handle, loop_now_ms());
    if ((has_uncommitted || may_be_shared) && has_late_server(service)) {
        return true;
    }
    uint32_t count = 0;
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(ns_chunkmap(service_ns(service)), chunk, i);
        const struct registry_server *server =
            registry_get(service_registry(service), location.server);
        bool is_awaited =
            has_uncommitted || (may_be_shared && server->up && !registry_is_failing(server));
        count += is_awaited && location.state == CHUNK_LOCATION_OK && !server->forgotten &&
                 !server->load.read_only;
    }
    return count >= chunk_copies(chunk) || count >= service_options(service)->min_replicas;
}

/* A chunk that has no bytes at all is replaced instead. */
static enum lease_members add_members(const struct op *op, const struct chunk *chunk,
                                      struct lease_chunk *inout_state)
{
    bool has_bytes =
        chunk->length_bytes > 0 || asker_of(op)->has_uncommitted ||
        lease_has_uncommitted(service_leases(op->service), chunk->handle, loop_now_ms());
    return has_bytes ? service_lease_add_members(op->service, chunk, inout_state)
                     : LEASE_MEMBERS_UNCHANGED;
}

/* No usable replica: wait for reports, replace an empty chunk, or try the excluded servers. */
static void ask_without_replicas(struct op *op, struct inode *inode, const struct chunk *chunk)
{
    /* A server may have reported that it is full only during the round. */
    enum lease_members members = add_members(op, chunk, &(struct lease_chunk){0});
    bool has_new_members = members == LEASE_MEMBERS_ADDED || members == LEASE_MEMBERS_MOVED;
    if (service_is_starting(op->service)) {
        fail_lease(op, GFS_ERR_STARTING);
    } else if (chunk->length_bytes == 0 && !should_keep(op, chunk) && !has_new_members &&
               asker_of(op)->tries++ == 0) {
        ask_fresh(op, inode);
    } else if (members == LEASE_MEMBERS_FULL || members == LEASE_MEMBERS_MOVED) {
        /* Both kinds of client wait for space, each after its own error. */
        op_fail(op, asker_of(op)->appends ? GFS_ERR_NO_SERVERS : GFS_ERR_NO_SPACE, 0,
                "too many of the chunk's servers are full");
    } else if (asker_of(op)->exclude_count > 0) {
        asker_of(op)->exclude_count = 0;
        ask(op, chunk->version);
    } else {
        service_repair_hurry(op->service, chunk->handle);
        fail_lease(op, GFS_ERR_NO_REPLICA);
    }
}

static uint64_t room_of(const struct service *service, const struct inode *inode)
{
    uint64_t room;
    return ns_room(service_ns(service), inode, POLICY_QUOTA_BYTES, &room) ? room + 1 : 0;
}

/* True if the lease includes a forgotten server, which nobody can reach. */
static bool names_forgotten(const struct service *service, const struct lease_grant *grant)
{
    for (uint8_t i = 0; i < grant->count; i++) {
        if (registry_get(service_registry(service), grant->members[i])->forgotten) {
            return true;
        }
    }
    return false;
}

static void add_coding(struct op *op, const struct chunk *chunk, Gfs__Lease *lease)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(op->service));
    const struct layout layout = chunk_layout(map, chunk);
    lease->codings = chunk_codings(map, chunk);
    lease->stripes = layout.first_part != 0 ? op_alloc(op, 1, sizeof(*lease->stripes)) : NULL;
    if (lease->stripes != NULL) {
        striping_give(&layout.striping, lease->stripes);
    }
}

static void lease_leased(struct op *op, enum gfs_err err, const struct lease_grant *grant)
{
    struct service *service = op->service;
    struct inode *inode;
    /* The file, or the permission to write it, may be gone by now. The scan that ends such leases
     * saw only those granted before it ran. */
    const struct ns_user user = service_user(op->request);
    enum gfs_err gone = ns_inode_live(service_ns(service), op->inode, &inode);
    if (gone == GFS_OK) {
        gone = service_check_write(op->service, inode, op->detail);
    }
    if (gone != GFS_OK) {
        service_removed_look_again(service);
    } else {
        gone = op_session_err(op);
    }
    if (gone == GFS_OK && !op_has_open(op, op->inode)) {
        gone = ns_access_file(service_ns(service), &user, op->inode, true);
    }
    if (gone != GFS_OK) {
        op_fail(op, gone, 0, NULL);
        return;
    }
    const struct chunk *chunk = ns_chunk_at(service_ns(service), inode, op->index);
    if (err == GFS_ERR_NO_REPLICA && chunk != NULL && chunk->handle == op->handle) {
        ask_without_replicas(op, inode, chunk);
        return;
    }
    /* The chunk was truncated away or replaced meanwhile, but the file still exists: retry. */
    if (err == GFS_ERR_STALE_HANDLE ||
        (err == GFS_OK && (chunk == NULL || chunk->handle != grant->handle))) {
        err = GFS_ERR_BUSY;
    }
    if (err != GFS_OK) {
        fail_lease(op, err);
        return;
    }
    if (names_forgotten(service, grant)) {
        ask(op, grant->version);
        return;
    }
    Gfs__LeaseReply *reply = op->reply;
    Gfs__Lease *lease = op_make_lease(op, grant);
    if (lease != NULL) {
        struct inode_attr attr;
        ns_attr(service_ns(service), inode, &attr);
        lease->length = chunk->length_bytes;
        lease->cuts = chunk->cuts;
        lease->room = room_of(service, inode);
        lease->family = ns_chunk_family(service_ns(service), chunk);
        lease->chunk_size = attr.chunk_size_bytes;
        lease->may_stripe = service_direct_code(service, inode, 0).data != 0;
        add_coding(op, chunk, lease);
        reply->lease = lease;
    }
    op_finish(op);
}

/* Copy on write has ended: the file has its own chunk now, or err says why not. */
static void lease_copied(struct op *op, enum gfs_err err)
{
    struct inode *inode;
    enum gfs_err gone = ns_inode_live(service_ns(op->service), op->inode, &inode);
    const struct chunk *chunk =
        gone == GFS_OK ? ns_chunk_at(service_ns(op->service), inode, op->index) : NULL;
    bool is_replaceable = err == GFS_ERR_NO_REPLICA && chunk != NULL && chunk->length_bytes == 0;
    /* A request that ended the file's leases meanwhile could not see this one. */
    if (err == GFS_OK || is_replaceable) {
        err = pipeline_check_again(op);
    }
    if (err != GFS_OK) {
        op_fail(op, err, 0, op->detail);
    } else if (is_replaceable) {
        ask_without_replicas(op, inode, chunk);
    } else {
        ask(op, 0);
    }
}

/* True: the chunk cannot be written as it is. The op has failed, or waits for lease_copied. */
static bool begin_copy(struct op *op, const struct inode *inode, const struct chunk *chunk)
{
    const struct asker *asker = asker_of(op);
    enum gfs_err err = service_check_knows_coding(op, chunk);
    op->copied = lease_copied;
    if (err != GFS_OK) {
        op_fail(op, err, 0, op->detail);
    } else if (service_overlay_is_needed(op->service, chunk, asker->write_offset,
                                         asker->write_bytes)) {
        service_overlay_begin(op, inode, chunk, asker->write_offset, asker->write_bytes);
    } else if (chunk->references > 1) {
        service_cow_begin(op, chunk);
    } else {
        return false;
    }
    return true;
}

static void ask_for_file(struct op *op, struct inode *inode, uint32_t failed_version)
{
    struct service *service = op->service;
    if (service_snapshot_holds(service, inode)) {
        op_fail(op, GFS_ERR_BUSY, 0, "a snapshot of it is being made");
        return;
    }
    enum gfs_err err = service_before_change(service, inode);
    if (err != GFS_OK) {
        op_fail(op, err, 0, "a snapshot of it is being made");
        return;
    }
    struct chunk *chunk = ns_chunk_at(service_ns(service), inode, op->index);
    if (chunk == NULL) {
        ask_fresh(op, inode);
        return;
    }
    if (begin_copy(op, inode, chunk)) {
        return;
    }
    if (ns_chunk_claim(service_ns(service), inode, chunk)) {
        failed_version = chunk->version; /* any live lease is for another file, or for none */
    }
    op->handle = chunk->handle;
    struct lease_chunk state;
    service_lease_chunk(service, chunk, asker_of(op)->exclude, asker_of(op)->exclude_count, &state);
    if (service_awaits_replicas(service, &state)) {
        fail_lease(op, GFS_ERR_STARTING);
        return;
    }
    (void)add_members(op, chunk, &state);
    if (asker_of(op)->exclude_count > 0 && failed_version == 0) {
        failed_version = chunk->version;
    }
    err = lease_ask(service_leases(service), &state, failed_version, &op->waiter, loop_now_ms());
    if (err == GFS_ERR_NO_REPLICA) {
        ask_without_replicas(op, inode, chunk);
    } else if (err != GFS_OK) {
        fail_lease(op, err);
    }
    service_run_effects(service);
}

static void ask(struct op *op, uint32_t failed_version)
{
    struct service *service = op->service;
    struct inode *inode;
    enum gfs_err err = ns_inode_live(service_ns(service), op->inode, &inode);
    if (err == GFS_OK) {
        err = service_check_write(op->service, inode, op->detail);
    }
    if (err != GFS_OK) {
        op_fail(op, err, 0, NULL);
        return;
    }
    const struct chunk *chunk = ns_chunk_at(service_ns(service), inode, op->index);
    uint64_t unfinished = chunk != NULL && asker_of(op)->has_uncommitted ? chunk->handle : 0;
    ask_for_file(op, inode, failed_version);
    /* Also if this writer waits for a snapshot or a copy, the others must not replace its chunk. */
    if (unfinished != 0) {
        lease_note_uncommitted(service_leases(service), unfinished, loop_now_ms());
    }
}

/* The chunk for record appends: the last one, or a new one if the last is sealed. */
static uint32_t tail_index(const struct service *service, const struct inode *inode,
                           const struct inode_attr *attr)
{
    /* A file that was extended, or written with holes, ends where its length says. */
    uint64_t last = attr->length_bytes > 0 ? (attr->length_bytes - 1) / attr->chunk_size_bytes : 0;
    const struct chunk *chunk;
    if (attr->chunk_count > last + 1) {
        last = attr->chunk_count - 1;
    }
    chunk = ns_chunk_at(service_ns(service), inode, (uint32_t)last);
    bool full = chunk != NULL ? chunk->length_bytes >= attr->chunk_size_bytes
                              : attr->length_bytes > last * attr->chunk_size_bytes;
    return (uint32_t)last + full;
}

/* A producer retries in the chunk that it last tried. If that has been punched, a record there
 * would lie before the end of the file, where no reader looks for it. */
static bool appends_into_hole(const struct service *service, const struct inode *inode,
                              const struct inode_attr *attr, const Gfs__LeaseRequest *msg)
{
    return !msg->append && msg->append_bytes > 0 &&
           (uint64_t)msg->index * attr->chunk_size_bytes < attr->length_bytes &&
           ns_chunk_at(service_ns(service), inode, msg->index) == NULL;
}

/* Grant no lease if the quota would refuse the commit: for records, or a chunk past the end. */
static enum gfs_err check_room(struct service *service, struct inode *inode,
                               const struct inode_attr *attr, uint32_t index, uint64_t append_bytes)
{
    if (append_bytes == 0 && (uint64_t)index * attr->chunk_size_bytes < attr->length_bytes) {
        return GFS_OK;
    }
    return ns_quota_check(service_ns(service), inode, append_bytes > 0 ? append_bytes : 1);
}

static void serve_lease(struct service *service, struct rpc_request *take_request)
{
    const Gfs__LeaseRequest *msg = (const void *)take_request->msg;
    if (msg->index >= NS_FILE_CHUNKS_MAX) {
        service_refuse(take_request, GFS_ERR_TOO_LARGE, "chunk index");
        return;
    }
    struct op *op = service_is_full(service, take_request) ? NULL : op_new(service, take_request);
    if (op == NULL) {
        return;
    }
    op->state = op_alloc(op, 1, sizeof(struct asker));
    if (op->state == NULL) {
        op_finish(op);
        return;
    }
    op->inode = msg->inode;
    op->index = msg->index;
    op->leased = lease_leased;
    *asker_of(op) = (struct asker){.has_uncommitted = msg->has_uncommitted,
                                   .may_be_shared = msg->may_be_shared,
                                   .appends = msg->append || msg->append_bytes > 0,
                                   .write_offset = msg->write_offset,
                                   .write_bytes = msg->write_length};
    for (size_t i = 0; i < msg->n_failed && asker_of(op)->exclude_count < LAYOUT_SERVERS_MAX; i++) {
        const struct registry_server *server = service_find_server(service, msg->failed[i]);
        if (server != NULL) {
            asker_of(op)->exclude[asker_of(op)->exclude_count++] = server->slot;
            service_suspect(service, server);
        }
    }
    struct inode *inode;
    enum gfs_err err = ns_inode_live(service_ns(service), msg->inode, &inode);
    struct inode_attr attr;
    if (err == GFS_OK) {
        ns_attr(service_ns(service), inode, &attr);
        err = attr.type == INODE_FILE ? service_begin_write(op, inode) : GFS_ERR_IS_DIR;
    }
    if (err != GFS_OK) {
        op_fail(op, err, 0, op->detail[0] != '\0' ? op->detail : NULL);
        return;
    }
    bool is_punched = appends_into_hole(service, inode, &attr, msg);
    if (msg->append || is_punched) {
        op->index = tail_index(service, inode, &attr);
    }
    ns_anonymous_touch(service_ns(service), inode, ns_uptime_ms(service_ns(service)));
    err = check_room(service, inode, &attr, op->index, msg->append_bytes);
    if (err != GFS_OK) {
        op_fail(op, err, 0, NULL);
        return;
    }
    const struct chunk *chunk = ns_chunk_at(service_ns(service), inode, op->index);
    if (chunk != NULL && msg->failed_version != 0) {
        service_convert_hold(service, chunk->handle, CONVERT_HOLDER_RETRYING);
    }
    bool is_replaced = is_punched || (msg->failed_handle != 0 && chunk != NULL &&
                                      chunk->handle != msg->failed_handle);
    if (is_replaced) {
        asker_of(op)->exclude_count = 0;
    }
    ask(op, is_replaced ? 0 : msg->failed_version);
}

static void parse_lease(struct request *request)
{
    const Gfs__LeaseRequest *msg = request->msg;
    request->file = (struct request_file){.access = REQUEST_FILE_WRITE, .id = msg->inode};
    request->change = (struct request_change){
        .write = REQUEST_LEASES,
        .overwrites = !msg->append && msg->index < NS_FILE_CHUNKS_MAX,
        .chunk_index = msg->index,
    };
}

const struct request_type request_lease = {.parse = parse_lease, .serve = serve_lease};

/* ---- a replica failed a reader ------------------------------------------------------------- */

/* IO errors and lack of resources say nothing about the replica's data. */
static bool is_about_bytes(enum gfs_err err)
{
    return err == GFS_ERR_CORRUPT || err == GFS_ERR_SHORT || err == GFS_ERR_NO_CHUNK;
}

/* True if the data can be restored without the replica on this server. */
static bool is_redundant(const struct service *service, const struct chunk *chunk, uint16_t slot)
{
    if (!chunk_is_part(chunk)) {
        return service_good_replicas(service, chunk, slot) > 0;
    }
    struct repair_view view;
    struct repair_health health;
    service_repair_view(service, &view);
    repair_health(&view, chunk, &health);
    return health.parts.good > health.parts.code.data;
}

/* Marks the replica corrupt, so it is not handed out while there is a better one. It stays known,
 * and is good again if its server later reports it intact. One reader's report is not enough to
 * condemn the last good replica. */
static enum gfs_err apply_report_bad(struct op *op, struct request *request)
{
    const Gfs__ReportBadRequest *msg = request->msg;
    struct service *service = op->service;
    struct chunkmap *map = ns_chunkmap(service_ns(service));
    struct chunk *chunk = chunkmap_find(map, msg->handle);
    const struct registry_server *server = service_find_server(service, msg->server);
    enum chunk_location_state state;
    enum gfs_err error = gfs_err_from_wire(msg->error);
    bool known = chunk != NULL && server != NULL && !chunk_released(chunk) &&
                 msg->version == chunk->version &&
                 chunk_find_location(map, chunk, server->slot, &state) &&
                 state == CHUNK_LOCATION_OK;
    if (known && is_about_bytes(error) && is_redundant(service, chunk, server->slot)) {
        service_event(service, EVENT_REPLICA_BAD, "handle=%016llx addr=%s err=%s",
                      (unsigned long long)msg->handle, server->addr, gfs_err_name(error));
        enum gfs_err err = chunk_add_location(map, chunk, server->slot, CHUNK_LOCATION_CORRUPT);
        if (err != GFS_OK) {
            return err;
        }
        service_settle_want(service, chunk->handle);
    }
    return GFS_OK;
}

/* Only a user who may read the chunk can report it as bad. */
static enum gfs_err authorize_report_bad(struct request *request)
{
    const Gfs__ReportBadRequest *msg = request->msg;
    const struct chunk *chunk = chunkmap_find(ns_chunkmap(request->ns), msg->handle);
    const struct inode *owner = chunk != NULL ? ns_chunk_owner(request->ns, chunk) : NULL;
    return owner == NULL ||
                   (request->open_file != NULL && request->open_file->inode == inode_id(owner))
               ? GFS_OK
               : ns_access_file(request->ns, &request->user, inode_id(owner), false);
}

const struct request_type request_report_bad = {
    .flags = REQUEST_READ_ONLY,
    .authorize = authorize_report_bad,
    .apply = apply_report_bad,
};
