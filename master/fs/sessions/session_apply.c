/* Applies a change that a client has already seen done, for WRITEBACK and REPLAY. Layer 6. */
#include <stdio.h>

#include "msg_descriptors.h"
#include "sessions_shell.h"

#define OVERDRAFT 20U /* such changes may exceed metadata_memory by this part of it */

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

static bool is_replayable(const struct rpc_request *rpc)
{
    struct request request;
    if (rpc->msg == NULL || request_type_of(rpc->type) == NULL) {
        return false;
    }
    request_parse(&request, rpc->type, rpc->msg);
    return request_has(&request, REQUEST_REPLAYABLE);
}

void session_count_change(struct op *op, const struct request *request)
{
    const struct returned_change *change = request->returned;
    if (change == NULL) {
        return;
    }
    struct changes *changes = service_changes(op->service);
    changes_unhold(changes, WRITE_DELEGATION_RECORDS_BYTES);
    write_holder_count_change(change->holder, changes);
    if (request->change.source == REQUEST_NEW_DIR && !request->is_replayed) {
        const struct write_delegation wanted = {.inode = request->result.inode,
                                                .holder = change->holder,
                                                .kind = WRITE_DELEGATION_DIR,
                                                .lowest = change->draw.inode};
        write_delegation_add(service_write_delegations(op->service), &wanted, changes);
    }
}

enum gfs_err session_apply_change(struct op *op, const struct returned_change *change)
{
    struct service *service = op->service;
    struct rpc_request rpc = *op->request;
    rpc.type = (enum gfs_msg)change->type;
    const ProtobufCMessageDescriptor *type = request_descriptor(change->type);
    rpc.msg = type != NULL ? protobuf_c_message_unpack(type, &op->arena.allocator,
                                                       change->request.len, change->request.data)
                           : NULL;
    if (!is_replayable(&rpc) || !ns_may_draw_again(service_ns(service), &change->draw)) {
        return op_refuse(op, GFS_ERR_INVAL, "no master has allowed this change");
    }
    if (journal_full(service_journal(service))) {
        return GFS_ERR_BUSY;
    }
    struct request request;
    request_init(&request, service_ns(service), &rpc);
    request.now_ms = change->now_ms;
    request.is_replayed = change->check == NULL;
    request.returned = change;
    enum gfs_err err = change->check != NULL ? change->check(op, &request) : GFS_OK;
    if (err == GFS_OK) {
        err = changes_hold(service_changes(service), WRITE_DELEGATION_RECORDS_BYTES);
    }
    if (err != GFS_OK) {
        return err;
    }
    struct op inner;
    op_init(&inner, service_ns(service), &rpc);
    inner.service = service;
    /* Other clients may have used up the memory since the mount was allowed to make the change. */
    uint64_t max_bytes = ns_limit_use(request.ns, LIMIT_METADATA_MEMORY).max;
    ns_set_memory_limits(request.ns, max_bytes + min_u64(max_bytes / OVERDRAFT, ~max_bytes), 0);
    err = pipeline_replay(&inner, &request, &change->draw);
    ns_set_memory_limits(request.ns, max_bytes, 0);
    msg_arena_release(&inner.arena);
    return err == GFS_OK ? err : op_refuse(op, err, "%s", inner.detail);
}

enum gfs_err session_describe_refusal(struct op *op, enum gfs_err err, char **ret_text)
{
    if (err == GFS_OK || gfs_err_class(err) == GFS_ERR_CLASS_RETRY) {
        return err;
    }
    char *text = op_alloc(op, RPC_DETAIL_MAX_BYTES, 1);
    if (text == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    snprintf(text, RPC_DETAIL_MAX_BYTES, "%s%s%.400s", gfs_err_text(err),
             op->detail[0] != '\0' ? ": " : "", op->detail);
    *ret_text = text;
    return GFS_OK;
}
