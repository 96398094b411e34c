/*
 * REPLAY applies the changes that a leader of release 0.5.0 or earlier has acknowledged before they
 * were durable. SYNC waits until they are. Layer 6. include/proto/replay.proto.
 */
#include "replay.pb-c.h"
#include "sessions_shell.h"

/* The proof of an open file signs this many bytes, with the same secret. */
#define OPEN_PROOF_TEXT_BYTES 24U

static uint64_t number_of(const struct service *service, uint64_t session)
{
    const struct write_holder *holder =
        write_holder_find(service_write_delegations(service), session);
    return holder != NULL ? holder->number : 0;
}

static enum gfs_err replay_one(struct op *op, const struct session *session,
                               ProtobufCBinaryData bytes)
{
    ProtobufCAllocator *memory = &op->arena.allocator;
    struct write_holder *holder =
        write_holder_find(service_write_delegations(op->service), session->record.id);
    const Gfs__Receipt *receipt = bytes.len <= GFS_RECEIPT_MAX_BYTES
                                      ? gfs__receipt__unpack(memory, bytes.len, bytes.data)
                                      : NULL;
    const Gfs__ReplayChange *signed_change =
        receipt != NULL
            ? gfs__replay_change__unpack(memory, receipt->change.len, receipt->change.data)
            : NULL;
    if (signed_change == NULL || signed_change->session != session->record.id || holder == NULL) {
        return op_refuse(op, GFS_ERR_INVAL, "the receipt is not of this session");
    }
    enum gfs_err err = receipt->change.len > OPEN_PROOF_TEXT_BYTES
                           ? session_check_proof(session, receipt->change, receipt->proof)
                           : GFS_ERR_ACCESS;
    if (err != GFS_OK) {
        return op_refuse(op, err, "the proof of the receipt cannot be verified");
    }
    if (signed_change->number <= holder->number) {
        return GFS_OK;
    }
    if (signed_change->number != holder->number + 1 || holder->early_count == 0 ||
        session->state != SESSION_RECLAIMING) {
        return op_refuse(op, GFS_ERR_INVAL, "the receipt is out of order");
    }
    const struct returned_change change = {
        .holder = holder,
        .type = signed_change->type,
        .request = signed_change->request,
        .now_ms = signed_change->now_ms,
        .draw = {signed_change->inode, signed_change->stamp_ms, signed_change->stamp_count},
    };
    return session_apply_change(op, &change);
}

static enum gfs_err replay_all(struct op *op, const Gfs__ReplayRequest *msg)
{
    struct service *service = op->service;
    struct session *session = NULL;
    const char *why = "";
    if (msg->n_receipts > GFS_REPLAY_RECEIPTS_MAX) {
        return op_refuse(op, GFS_ERR_INVAL, "too many receipts in one request");
    }
    enum gfs_err err = service_session_find(service, op->request, msg->session, &session, &why);
    if (err != GFS_OK) {
        return op_refuse(op, err, "%s", why);
    }
    sessions_advance(service_sessions(service), loop_now_ms());
    session_renew(service_sessions(service), session);
    for (size_t i = 0; err == GFS_OK && i < msg->n_receipts; i++) {
        err = replay_one(op, session, msg->receipts[i]);
    }
    Gfs__ReplayReply *reply = op->reply;
    reply->durable = number_of(service, msg->session);
    return session_describe_refusal(op, err, &reply->refusal);
}

static void start_replay(struct op *take_op, struct request *request)
{
    enum gfs_err err = replay_all(take_op, request->msg);
    op_conclude(take_op, err, take_op->detail);
}

const struct request_type request_replay = {.start = start_replay};

static void start_sync(struct op *take_op, struct request *request)
{
    const Gfs__SyncRequest *msg = request->msg;
    struct session *session = NULL;
    const char *why = NULL;
    enum gfs_err err =
        service_session_renew(take_op->service, request->rpc, msg->session, &session, &why);
    ((Gfs__SyncReply *)take_op->reply)->durable = number_of(take_op->service, msg->session);
    op_conclude(take_op, err, why);
}

const struct request_type request_sync = {.start = start_sync};
