/*
 * REPLAY applies the changes that an earlier leader acknowledged early. SYNC waits until a
 * session's changes are durable. Layer 6. docs/internals/replay.md.
 */
#include <stdio.h>

#include "early.h"
#include "msg_descriptors.h"
#include "sessions.h"
#include "sessions_module.h"

/* The proof of an open file signs this many bytes, with the same secret. */
#define OPEN_PROOF_TEXT_BYTES 24U

/* The session may have ended while the reply waited. */
static uint64_t durable_number(const struct op *op, uint64_t id)
{
    const struct session *session = sessions_find(service_sessions(op->service), id);
    if (session == NULL || session->replay == NULL) {
        return 0;
    }
    return replay_tell(session->replay, journal_durable(service_journal(op->service)));
}

/* ---- REPLAY ---- */

/* NULL: the type is unknown. */
static const ProtobufCMessageDescriptor *request_descriptor(uint32_t type)
{
    static const ProtobufCMessageDescriptor *const DESCRIPTORS[] = {
#define GFS_MSG(name, number, request, reply, from, to, right, audit) \
    [number] = GFS_DESCRIPTOR_##request,
#include "gfs_msg.tbl"
#undef GFS_MSG
    };
    return type < sizeof(DESCRIPTORS) / sizeof(DESCRIPTORS[0]) ? DESCRIPTORS[type] : NULL;
}

static enum gfs_err check_proof(const struct session *session, const Gfs__Receipt *receipt)
{
    uint8_t proof[AUTH_HMAC_BYTES];
    size_t proof_bytes = 0;
    enum gfs_err err = early_sign(session, receipt->change, proof, &proof_bytes);
    if (err != GFS_OK || proof_bytes == 0) {
        return err;
    }
    if (receipt->proof.len != proof_bytes || receipt->change.len <= OPEN_PROOF_TEXT_BYTES) {
        return GFS_ERR_ACCESS;
    }
    unsigned differs = 0;
    for (size_t i = 0; i < proof_bytes; i++) {
        differs |= (unsigned)(proof[i] ^ receipt->proof.data[i]); /* in constant time */
    }
    return differs != 0 ? GFS_ERR_ACCESS : GFS_OK;
}

static bool is_replayable(const struct rpc_request *rpc)
{
    struct request request;
    if (rpc->msg == NULL || request_type_of(rpc->type) == NULL) {
        return false;
    }
    request_parse(&request, rpc->type, rpc->msg);
    return request_has(&request, REQUEST_REPLAYABLE);
}

static enum gfs_err apply_change(struct op *op, struct session *session,
                                 const Gfs__ReplayChange *change)
{
    struct service *service = op->service;
    const struct ns_draw draw = {change->inode, change->stamp_ms, change->stamp_count};
    struct rpc_request rpc = *op->request;
    rpc.type = (enum gfs_msg)change->type;
    const ProtobufCMessageDescriptor *type = request_descriptor(change->type);
    rpc.msg = type != NULL ? protobuf_c_message_unpack(type, &op->arena.allocator,
                                                       change->request.len, change->request.data)
                           : NULL;
    if (!is_replayable(&rpc) || !ns_may_draw_again(service_ns(service), &draw)) {
        return op_refuse(op, GFS_ERR_INVAL, "no master has issued this receipt");
    }
    replay_advance(session->replay, journal_durable(service_journal(service)));
    if (replay_is_full(session->replay) || journal_full(service_journal(service))) {
        return GFS_ERR_BUSY;
    }
    struct request request;
    request_init(&request, service_ns(service), &rpc);
    request.now_ms = change->now_ms;
    request.early =
        &(struct early_plan){.session = session->replay, .is_replayed = true, .draw = draw};
    struct op inner;
    op_init(&inner, service_ns(service), &rpc);
    inner.service = service;
    enum gfs_err err = pipeline_replay(&inner, &request);
    ns_draw_again(service_ns(service), NULL);
    msg_arena_release(&inner.arena);
    return err == GFS_OK ? err : op_refuse(op, err, "%s", inner.detail);
}

static enum gfs_err replay_one(struct op *op, struct session *session, ProtobufCBinaryData bytes)
{
    ProtobufCAllocator *memory = &op->arena.allocator;
    const Gfs__Receipt *receipt = bytes.len <= GFS_RECEIPT_MAX_BYTES
                                      ? gfs__receipt__unpack(memory, bytes.len, bytes.data)
                                      : NULL;
    const Gfs__ReplayChange *change =
        receipt != NULL
            ? gfs__replay_change__unpack(memory, receipt->change.len, receipt->change.data)
            : NULL;
    if (change == NULL || change->session != session->record.id || session->replay == NULL) {
        return op_refuse(op, GFS_ERR_INVAL, "the receipt is not of this session");
    }
    enum gfs_err err = check_proof(session, receipt);
    if (err != GFS_OK) {
        return op_refuse(op, err, "the proof of the receipt cannot be verified");
    }
    enum replay_verdict verdict = replay_judge(session->replay, change->number);
    if (verdict == REPLAY_SKIP) {
        return GFS_OK;
    }
    if (verdict == REPLAY_GAP || session->state != SESSION_RECLAIMING) {
        return op_refuse(op, GFS_ERR_INVAL, "the receipt is out of order");
    }
    return apply_change(op, session, change);
}

static void complete_replay(struct op *op)
{
    const Gfs__ReplayRequest *msg = (const void *)op->request->msg;
    ((Gfs__ReplayReply *)op->reply)->durable = durable_number(op, msg->session);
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
    Gfs__ReplayReply *reply = op->reply;
    char *refusal = op_alloc(op, RPC_DETAIL_MAX_BYTES, 1);
    if (refusal == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    sessions_advance(service_sessions(service), loop_now_ms());
    session_renew(service_sessions(service), session);
    for (size_t i = 0; err == GFS_OK && i < msg->n_receipts; i++) {
        err = replay_one(op, session, msg->receipts[i]);
    }
    if (err != GFS_OK && gfs_err_class(err) == GFS_ERR_CLASS_RETRY) {
        return err;
    }
    if (err != GFS_OK) {
        snprintf(refusal, RPC_DETAIL_MAX_BYTES, "%s%s%.400s", gfs_err_text(err),
                 op->detail[0] != '\0' ? ": " : "", op->detail);
        reply->refusal = refusal;
    }
    op->sending = complete_replay;
    return GFS_OK;
}

static void start_replay(struct op *take_op, struct request *request)
{
    enum gfs_err err = replay_all(take_op, request->msg);
    op_conclude(take_op, err, take_op->detail);
}

const struct request_type request_replay = {.start = start_replay};

/* ---- SYNC ---- */

static void complete_sync(struct op *op)
{
    const Gfs__SyncRequest *msg = (const void *)op->request->msg;
    ((Gfs__SyncReply *)op->reply)->durable = durable_number(op, msg->session);
}

static void start_sync(struct op *take_op, struct request *request)
{
    const Gfs__SyncRequest *msg = request->msg;
    struct session *session = NULL;
    const char *why = NULL;
    enum gfs_err err =
        service_session_renew(take_op->service, request->rpc, msg->session, &session, &why);
    if (err != GFS_OK) {
        op_fail(take_op, err, 0, why);
        return;
    }
    take_op->sending = complete_sync;
    op_finish(take_op);
}

const struct request_type request_sync = {.start = start_sync};
