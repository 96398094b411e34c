/* SNAPSHOT of a range of a file into another file. The source is held and settled as for any
 * snapshot (service_snapshot.c); the chunks are then shared in one step. */
#include "master/chunks/lease/lease_module.h"
#include "master/fs/sessions/sessions_module.h"
#include "master/fs/wait/wait.h"
#include "service_snapshot.h"
#include "snapshots.h"

/* Resolves and authorizes the request as things are now. *ret_why may stay NULL. */
static enum gfs_err find_share(struct service *service, struct request *request,
                               struct ns_share *ret_share, const char **ret_why)
{
    const Gfs__SnapshotRequest *msg = request->msg;
    enum gfs_err err = request->snapshot_err;
    if (err == GFS_OK) {
        err = request_find_session(service, request, ret_why);
    }
    if (err == GFS_OK) {
        err = request_authorize_targets(request);
    }
    if (err == GFS_OK) {
        err = request_find_file(request);
    }
    if (err == GFS_OK) {
        err = request->paths[0].at.err;
    }
    if (err != GFS_OK) {
        return err;
    }
    *ret_share = (struct ns_share){request->paths[0].at.inode, request->file.inode,
                                   msg->range_offset, msg->range_length};
    *ret_why = ns_is_below(request->ns, ret_share->from, NS_ROOT_INODE)
                   ? ns_share_refusal(request->ns, ret_share)
                   : "the source has no name";
    return *ret_why != NULL ? GFS_ERR_INVAL : GFS_OK;
}

enum gfs_err snapshot_range_check(struct service *service, struct request *request,
                                  const char **ret_why)
{
    struct ns_share share;
    return find_share(service, request, &share, ret_why);
}

void snapshot_range_finish(struct service_snapshot *snapshot)
{
    struct service *service = snapshot->service;
    struct request request;
    struct ns_share share = {0};
    const char *why = NULL;
    request_init(&request, service_ns(service), snapshot->op->request);
    uint32_t views = request_enter_snapshots(&request);
    enum gfs_err err = find_share(service, &request, &share, &why);
    if (err == GFS_OK &&
        (inode_id(share.from) != snapshot->root || journal_full(service_journal(service)))) {
        err = GFS_ERR_BUSY;
    }
    if (err == GFS_OK) {
        err = pipeline_check_waiter(snapshot->op);
    }
    if (err == GFS_OK) {
        err = service_begin_write(snapshot->op, share.to);
    }
    if (err == GFS_OK) {
        err = service_before_change(service, share.to);
    }
    if (err == GFS_OK) {
        err = opwindow_reserve(service_changes(service));
    }
    if (err == GFS_OK) {
        err = ns_share(request.ns, &share, service_wall_ms(), service_changes(service));
    }
    ns_views_release(request.ns, views);
    if (err != GFS_OK) {
        service_end_change(service);
        snapshot_fail(snapshot, err, why);
        return;
    }
    struct opwindow_result result = {.kind = GFS_MSG_SNAPSHOT};
    op_record_done(snapshot->op, request.op_id, &result);
    struct op *op = snapshot_let_go(snapshot);
    op_commit(op);
    service_wait_wake(service, request.file.id);
}
