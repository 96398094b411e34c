/* OPS_ACK: a client has the results of these operations. Their ids are its secret. */
#include "ops.pb-c.h"
#include "pipeline.h"

static void serve(struct service *service, struct rpc_request *take_request)
{
    const ProtobufCBinaryData ids = ((const Gfs__OpsAckRequest *)take_request->msg)->op_ids;
    if (ids.len % OPWINDOW_ID_BYTES != 0 || ids.len / OPWINDOW_ID_BYTES > GFS_OPS_ACK_MAX) {
        service_refuse(take_request, GFS_ERR_INVAL, "op_ids");
        return;
    }
    for (size_t at = 0; at < ids.len; at += OPWINDOW_ID_BYTES) {
        opwindow_ack(service_parts(service)->window, ids.data + at);
    }
    const Gfs__EmptyReply reply = GFS__EMPTY_REPLY__INIT;
    rpc_reply(take_request, &reply.base, NULL);
}

const struct request_type request_ops_ack = {.flags = REQUEST_WHILE_OUTDATED, .serve = serve};
