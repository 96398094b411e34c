/* SNAPSHOTS_CREATE and SNAPSHOTS_REMOVE. Layer 6. */
#include "master/cluster/pairs/pairs.h"
#include "snapshots.h"
#include "snapshots.pb-c.h"

static void parse(struct request *request)
{
    const Gfs__SnapshotsChangeRequest *msg = request->msg;
    request_add_path(request, msg->path, NS_ACCESS_OWNER, REQUEST_READS);
    request->op_id = msg->op_id;
}

static struct path_name name_of(const Gfs__SnapshotsChangeRequest *msg)
{
    return (struct path_name){msg->name.data, (uint32_t)msg->name.len};
}

static enum gfs_err check(struct op *op, struct request *request)
{
    const Gfs__SnapshotsChangeRequest *msg = request->msg;
    if (!request_is_privileged(request)) {
        return GFS_ERR_ACCESS;
    }
    if ((msg->name.len == 0) != (msg->if_due != 0)) {
        return op_refuse(op, GFS_ERR_INVAL, "the snapshot's name is missing");
    }
    bool may_be_used = request->type->start != NULL ||
                       service_pairing(op->service, request->paths[0].at.inode) != SERVICE_UNPAIRED;
    if (may_be_used && history_is_of_pair(name_of(msg))) {
        return op_refuse(op, GFS_ERR_PERM,
                         "replication takes and removes the snapshots of that name");
    }
    return request->paths[0].at.err;
}

static enum gfs_err step(struct op *op, struct ns_walk *walk, struct ns_snapshot *copy,
                         bool *ret_more)
{
    const Gfs__SnapshotsChangeRequest *msg = (const void *)op->request->msg;
    struct opwindow_result result = {.kind = GFS_MSG_SNAPSHOTS_CREATE};
    *ret_more = false;
    if (op_find_done(op, msg->op_id, &result)) {
        return GFS_OK; /* by an earlier try */
    }
    enum gfs_err err = opwindow_reserve(service_changes(op->service));
    if (err == GFS_OK) {
        err = service_histories_take(op, walk->top, name_of(msg));
    }
    if (err == GFS_OK) {
        op_record_done(op, msg->op_id, &result);
    } else {
        service_end_change(op->service);
    }
    return err;
}

static void done(struct op *op)
{
    (changes_empty(service_changes(op->service)) ? op_finish : op_commit)(op);
}

static void failed(struct op *op, enum gfs_err err, const char *detail)
{
    op_fail(op, err, 0, detail != NULL ? detail : op->detail);
}

static void start_create(struct op *op, struct request *request)
{
    static const struct service_hold HOLD = {.step = step,
                                             .done = done,
                                             .failed = failed,
                                             .is_instant = true};
    const Gfs__SnapshotsChangeRequest *msg = request->msg;
    const struct inode *dir = request->paths[0].at.inode;
    enum gfs_err err = check(op, request);
    if (err == GFS_OK && msg->if_due && history_due(request->ns, dir) == 0) {
        done(op);
        return;
    }
    if (err == GFS_OK) {
        err = service_histories_check(op, dir, name_of(msg));
    }
    if (err == GFS_OK) {
        service_hold_begin(op, dir, 0, &HOLD);
    } else {
        failed(op, err, NULL);
    }
}

const struct request_type request_snapshots_create = {
    .flags = REQUEST_SHOWS_LENGTHS,
    .parse = parse,
    .start = start_create,
};

static enum gfs_err apply_remove(struct op *op, struct request *request)
{
    const struct path_name name = name_of(request->msg);
    enum gfs_err err = service_histories_remove(op->service, request->paths[0].at.inode, name);
    if (err == GFS_ERR_NOT_FOUND && name.len_bytes > 0) {
        return op_refuse(op, err, "it has no snapshot named %.*s", (int)name.len_bytes,
                         (const char *)name.data);
    }
    return err;
}

const struct request_type request_snapshots_remove = {
    .parse = parse,
    .check = check,
    .apply = apply_remove,
};
