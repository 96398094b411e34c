/* PUNCH: turns whole chunks into holes, and revokes their leases as a truncation does. Layer 6. */

#include "master/chunks/lease/lease_module.h"
#include "master/core/service/core.h"
#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"
#include "master/fs/snapshots/snapshots.h"

/* op->state. The reply waits for the journal and for the revocations. */
struct punch {
    struct service_revocation revocation;
    enum gfs_err err;
};

static void parse(struct request *request)
{
    const Gfs__PunchRequest *msg = request->msg;
    request->file =
        (struct request_file){.access = REQUEST_FILE_WRITE, .id = msg->inode, .changes = true};
    request->op_id = msg->op_id;
    request->change = (struct request_change){.overwrites = true, .chunk_index = REQUEST_ANY_CHUNK};
}

static bool covers_all_data(const struct service *service, const struct request *request)
{
    const Gfs__PunchRequest *msg = request->msg;
    const struct chunk *chunk = ns_chunk_at(request->ns, request->file.inode, msg->first);
    return msg->count == 1 && (chunk == NULL || chunk->length_bytes <= msg->covered_bytes) &&
           request->session != NULL &&
           !session_shares_open(service_sessions(service), request->session, msg->inode);
}

static enum gfs_err check(struct op *op, struct request *request)
{
    const Gfs__PunchRequest *msg = request->msg;
    struct inode *inode = request->file.inode;
    if (ns_file_format(inode) == NS_FORMAT_DIR) {
        return GFS_ERR_IS_DIR;
    }
    if (msg->count == 0 || msg->count > GFS_PUNCH_CHUNKS_MAX) {
        return op_refuse(op, GFS_ERR_INVAL, "the count must be from 1 to %u", GFS_PUNCH_CHUNKS_MAX);
    }
    if (msg->covered_bytes != 0 && !covers_all_data(op->service, request)) {
        return GFS_ERR_PRECONDITION;
    }
    if (service_snapshot_holds(op->service, inode)) {
        return GFS_ERR_BUSY;
    }
    if (service_revoke_range_awaits_reports(op->service, inode, msg->first,
                                            ns_punch_count(inode, msg->first, msg->count))) {
        return GFS_ERR_STARTING;
    }
    return service_begin_write(op, inode);
}

static void answer(struct op *op)
{
    const struct punch *punch = op->state;
    op_conclude(op, punch->err, NULL);
}

static void durable(struct journal_wait *wait, enum gfs_err err)
{
    struct op *op = container_of(wait, struct op, wait);
    struct punch *punch = op->state;
    if (err != GFS_OK) {
        punch->err = err;
    }
    if (--punch->revocation.pending == 0) {
        answer(op);
    }
}

static void answer_when_durable(struct op *take_op, const struct request *request)
{
    take_op->wait.done = durable;
    service_save_as(take_op->service, service_changes(take_op->service), SAVE_NOW, &take_op->wait);
}

static void fail_when_revoked(struct op *take_op, const struct request *request)
{
    durable(&take_op->wait, GFS_OK);
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__PunchRequest *msg = request->msg;
    struct inode *inode = request->file.inode;
    struct punch *punch = op->state = op_alloc(op, 1, sizeof(*punch));
    if (punch == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    punch->revocation = (struct service_revocation){.op = op, .pending = 1, .done = answer};
    service_revoke_range(&punch->revocation, inode, msg->first,
                         ns_punch_count(inode, msg->first, msg->count));
    punch->err = ns_punch(request->ns, inode, msg->first, msg->count, service_wall_ms(),
                          service_changes(op->service));
    request->postponed = punch->err != GFS_OK; /* the op must outlive the revocations */
    request->then = request->postponed ? fail_when_revoked : answer_when_durable;
    return GFS_OK;
}

const struct request_type request_punch = {
    .flags = REQUEST_NEEDS_LENGTH,
    .parse = parse,
    .check = check,
    .apply = apply,
};
