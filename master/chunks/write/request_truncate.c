/* TRUNCATE: sets a file's length, revokes the leases of the chunks that it drops, and cuts the
 * replicas of the chunk that it now ends in. */

#include "master/chunks/coding/coding_module.h"
#include "master/chunks/lease/lease_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/core/service/core.h"
#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"
#include "master/fs/snapshots/snapshots.h"

/* op->state, except for a retry. */
struct cut {
    uint32_t keep_bytes; /* of the last chunk; 0: unknown */
    uint32_t cuts;       /* keep_bytes is valid only while chunk->cuts equals this */
    struct service_revocation revocation;
    enum gfs_err err; /* of ns_truncate */
    enum gfs_err cut_err;
};

static void parse(struct request *request)
{
    const Gfs__TruncateRequest *msg = request->msg;
    request->file =
        (struct request_file){.access = REQUEST_FILE_WRITE, .id = msg->inode, .changes = true};
    request->op_id = msg->op_id;
    request->change = (struct request_change){.write = REQUEST_TRUNCATES,
                                              .overwrites = true,
                                              .chunk_index = REQUEST_ANY_CHUNK};
}

static void answer(struct op *op, enum gfs_err err)
{
    op_conclude(op, err, "the file is shorter, but no replica of its last chunk is truncated yet");
}

static void revoked(struct op *op)
{
    const struct cut *cut = op->state;
    if (cut->err != GFS_OK) {
        op_fail(op, cut->err, 0, NULL);
    } else {
        answer(op, cut->cut_err);
    }
}

static void truncate_cut(struct op *op, enum gfs_err err, const struct lease_grant *grant)
{
    struct cut *cut = op->state;
    if (err == GFS_ERR_STALE_HANDLE) {
        err = GFS_OK; /* a later truncation or a removal has released the chunk */
    }
    if (cut != NULL && --cut->revocation.pending > 0) {
        cut->cut_err = err;
        return;
    }
    answer(op, err);
}

/* Cut replicas only after the truncation is durable. Otherwise a master crash could leave a file at
 * its old length with its replicas cut. */
static void truncate_durable(struct journal_wait *wait, enum gfs_err err)
{
    struct op *op = container_of(wait, struct op, wait);
    struct service *service = op->service;
    const struct chunk *chunk = chunkmap_find(ns_chunkmap(service_ns(service)), op->handle);
    if (err != GFS_OK || chunk == NULL || chunk_released(chunk) || !chunk->truncating) {
        truncate_cut(op, err, NULL);
        return;
    }
    struct lease_chunk state;
    service_lease_chunk(service, chunk, NULL, 0, &state);
    const struct cut *cut = op->state;
    state.cut_bytes = cut != NULL && cut->cuts == chunk->cuts ? cut->keep_bytes : 0;
    op->leased = truncate_cut;
    err = lease_cut(service_leases(service), &state, &op->waiter);
    if (err != GFS_OK) {
        truncate_cut(op, err, NULL);
        return;
    }
    service_run_effects(service);
}

static void cut_when_durable(struct op *take_op, const struct request *request)
{
    struct service *service = take_op->service;
    take_op->wait.done = truncate_durable;
    service_save_as(service, service_changes(service), SAVE_NOW, &take_op->wait);
}

/* The chunk that this length ends inside; NULL at a chunk boundary or if there is none. */
static struct chunk *chunk_across(const struct namespace *ns, const struct inode *inode,
                                  uint64_t length_bytes)
{
    struct inode_attr attr;
    ns_attr(ns, inode, &attr);
    if (attr.type != INODE_FILE || length_bytes % attr.chunk_size_bytes == 0 ||
        length_bytes / attr.chunk_size_bytes >= attr.chunk_count) {
        return NULL;
    }
    return ns_chunk_at(ns, inode, (uint32_t)(length_bytes / attr.chunk_size_bytes));
}

/* The chunk whose replicas the truncation would cut; NULL: none. */
static struct chunk *find_cut(const struct namespace *ns, const struct inode *inode,
                              const Gfs__TruncateRequest *msg)
{
    struct inode_attr attr;
    ns_attr(ns, inode, &attr);
    bool cuts = msg->length < attr.length_bytes || msg->cuts_uncommitted;
    return cuts ? chunk_across(ns, inode, msg->length) : NULL;
}

/* A chunk gets its replicas with its first write, so a later master finds none of a chunk that was
 * only allocated. That is certain once all servers have reported, and no lease can remain. */
static bool was_never_written(const struct service *service, const struct request *request,
                              const struct chunk *chunk)
{
    const Gfs__TruncateRequest *msg = request->msg;
    uint32_t index = (uint32_t)(msg->length / chunk_size_bytes(chunk));
    return chunk->length_bytes == 0 && chunk->location_count == 0 &&
           chunk_has_replicas(ns_chunkmap(request->ns), chunk) &&
           ns_punch_count(request->file.inode, index, 1) == 1 && !service_is_young(service) &&
           !service_is_somebody_unheard(service) &&
           !lease_is_live(service_leases(service), chunk->handle);
}

/* The first try truncated the file, but perhaps not yet its replicas. Data written since stays. */
static enum gfs_err replay(struct op *op, struct request *request)
{
    const Gfs__TruncateRequest *msg = request->msg;
    const struct chunk *chunk = chunk_across(request->ns, request->file.inode, msg->length);
    if (chunk != NULL && chunk->truncating && chunk->references == 1 &&
        chunk_has_replicas(ns_chunkmap(request->ns), chunk)) {
        op->handle = chunk->handle;
        request->then = cut_when_durable;
    }
    return GFS_OK;
}

static bool loses_only_own_writes(const struct service *service, const struct request *request)
{
    const Gfs__TruncateRequest *msg = request->msg;
    struct inode_attr attr;
    ns_attr(request->ns, request->file.inode, &attr);
    return msg->length == attr.length_bytes && request->session != NULL &&
           !session_shares_open(service_sessions(service), request->session, msg->inode);
}

/* Checks first that the replicas can be cut, so that a failure changes nothing. */
static enum gfs_err check(struct op *op, struct request *request)
{
    const Gfs__TruncateRequest *msg = request->msg;
    const struct inode *inode = request->file.inode;
    struct service *service = op->service;
    if (msg->only_uncommitted && !loses_only_own_writes(service, request)) {
        return GFS_ERR_PRECONDITION;
    }
    enum gfs_err err = service_begin_write(op, request->file.inode);
    if (err == GFS_OK && service_revoke_awaits_reports(service, inode, msg->length)) {
        return GFS_ERR_STARTING;
    }
    const struct chunk *chunk = find_cut(service_ns(service), inode, msg);
    if (err != GFS_OK || chunk == NULL) {
        return err;
    }
    if (lease_is_moving(service_leases(service), chunk->handle) ||
        service_snapshot_holds(service, inode)) {
        return GFS_ERR_BUSY;
    }
    if (!chunk_has_replicas(ns_chunkmap(request->ns), chunk) ||
        was_never_written(service, request, chunk)) {
        return GFS_OK;
    }
    struct lease_chunk state;
    service_lease_chunk(service, chunk, NULL, 0, &state);
    if (service_awaits_replicas(service, &state)) {
        return GFS_ERR_STARTING;
    }
    if (state.count == 0) {
        return op_refuse(op, GFS_ERR_NO_REPLICA, "chunk %016llx has no reachable replica",
                         (unsigned long long)chunk->handle);
    }
    return GFS_OK;
}

/* Bytes of the last chunk to keep: uncommitted writes before the cut belong to the file and stay.
 * Returns 0 (keep only committed bytes) if another truncation or another file is involved. */
static uint32_t cut_keeps(const struct namespace *ns, const struct inode *inode,
                          const Gfs__TruncateRequest *msg)
{
    const struct chunk *chunk = find_cut(ns, inode, msg);
    bool is_own = chunk != NULL && !chunk->truncating && ns_chunk_owner(ns, chunk) == inode;
    return is_own ? (uint32_t)(msg->length % chunk_size_bytes(chunk)) : 0;
}

static void copied(struct op *op, enum gfs_err err)
{
    if (err != GFS_OK) {
        op_fail(op, err, 0, op->detail);
    } else {
        pipeline_resume(op);
    }
}

/* The chunk to be cut is shared with a snapshot, or has only parts: the file needs its own first.
 */
static void copy_chunk(struct op *take_op, const struct request *request)
{
    const Gfs__TruncateRequest *msg = request->msg;
    struct inode_attr attr;
    ns_attr(request->ns, request->file.inode, &attr);
    take_op->inode = msg->inode;
    take_op->index = (uint32_t)(msg->length / attr.chunk_size_bytes);
    take_op->copied = copied;
    const struct chunk *chunk = find_cut(request->ns, request->file.inode, msg);
    if (chunk_has_replicas(ns_chunkmap(request->ns), chunk)) {
        service_cow_begin(take_op, chunk);
    } else {
        service_overlay_begin_cut(take_op, request->file.inode, chunk);
    }
}

static void fail_when_revoked(struct op *take_op, const struct request *request)
{
    struct cut *cut = take_op->state;
    cut->revocation.pending--;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__TruncateRequest *msg = request->msg;
    struct inode *inode = request->file.inode;
    struct chunk *chunk = find_cut(request->ns, inode, msg);
    if (chunk != NULL && was_never_written(op->service, request, chunk)) {
        uint32_t index = (uint32_t)(msg->length / chunk_size_bytes(chunk));
        enum gfs_err err =
            ns_punch(request->ns, inode, index, 1, service_wall_ms(), service_changes(op->service));
        if (err != GFS_OK) {
            return err;
        }
        chunk = NULL;
    }
    if (chunk != NULL &&
        (chunk->references != 1 || !chunk_has_replicas(ns_chunkmap(request->ns), chunk))) {
        if (op->copied != NULL) {
            return op_refuse(op, GFS_ERR_BUSY, "the chunk was shared again meanwhile");
        }
        request->then = copy_chunk;
        request->postponed = true;
        return GFS_OK;
    }
    struct cut *cut = op->state = op_alloc(op, 1, sizeof(*cut));
    if (cut == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    cut->keep_bytes = cut_keeps(request->ns, inode, msg);
    cut->revocation = (struct service_revocation){.op = op, .pending = 1, .done = revoked};
    service_revoke_dropped(&cut->revocation, inode, msg->length);
    bool revokes = cut->revocation.pending > 1;
    chunk = NULL;
    enum gfs_err err =
        (msg->cuts_uncommitted ? ns_truncate_uncommitted
                               : ns_truncate)(request->ns, inode, msg->length, service_wall_ms(),
                                              service_changes(op->service), &chunk);
    if (err != GFS_OK && revokes) { /* the op must outlive the calls */
        cut->err = err;
        request->then = fail_when_revoked;
        request->postponed = true;
        return GFS_OK;
    }
    if (err == GFS_OK && chunk != NULL) {
        op->handle = chunk->handle;
        cut->cuts = chunk->cuts;
    }
    if (err == GFS_OK && (chunk != NULL || revokes)) {
        request->then = cut_when_durable;
    }
    request->result.inode = msg->inode;
    return err;
}

const struct request_type request_truncate = {
    .flags = REQUEST_GROWS_FILE | REQUEST_OPENS_FILE | REQUEST_NEEDS_LENGTH,
    .parse = parse,
    .replay = replay,
    .check = check,
    .apply = apply,
};
