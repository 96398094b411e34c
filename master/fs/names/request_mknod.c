/* MKNOD: makes a symbolic link, a FIFO, a socket, a device node or an empty file. */
#include "inode.pb-c.h"
#include "master/core/service/core.h"
#include "master/fs/attributes/attributes.h"

static void parse(struct request *request)
{
    const Gfs__MknodRequest *msg = request->msg;
    request_add_path_at(request, msg->base_inode, msg->path, msg->follow, NS_ACCESS_CREATE,
                        REQUEST_ADDS_NAME);
    request->op_id = msg->op_id;
    request->needs_format = msg->format != NS_FORMAT_REGULAR;
}

static enum gfs_err authorize(struct request *request)
{
    const Gfs__MknodRequest *msg = request->msg;
    const struct ns_resolved *at = &request->paths[0].at;
    /* As in Linux, anybody may make a whiteout. */
    bool is_device =
        (msg->format == NS_FORMAT_CHAR && msg->rdev != 0) || msg->format == NS_FORMAT_BLOCK;
    enum gfs_err err = request_authorize_targets(request);
    if (err == GFS_OK && is_device && at->inode == NULL && !ns_is_privileged(&request->user)) {
        request->denied_why = "only a privileged user may make a device node";
        err = GFS_ERR_PERM;
    }
    return err;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__MknodRequest *msg = request->msg;
    struct ns_mknod_args args = {
        .format = msg->format,
        .uid = msg->uid,
        .gid = msg->gid,
        .rdev = msg->rdev,
        .target = service_bytes(msg->target),
        .encrypted = msg->format == NS_FORMAT_REGULAR &&
                     object_access_encrypts(request->ns, request->paths[0].at.dir),
    };
    request_new_owner(request, &args.uid, &args.gid);
    args.mode = ns_allowed_mode(&request->user, args.gid, msg->mode);
    struct inode *inode = NULL;
    enum gfs_err err = ns_mknod(request->ns, &request->paths[0].at, &args, request->now_ms,
                                service_changes(op->service), &inode);
    if (err != GFS_OK) {
        return err;
    }
    request->result.inode = inode_id(inode);
    err = service_reply_attr(op, request);
    if (err == GFS_OK) {
        ((Gfs__AttrReply *)op->reply)->name_change = service_name_change(op, request, NULL);
    }
    return err;
}

const struct request_type request_mknod = {
    .flags = REQUEST_KEEPS_DATA | REQUEST_REPLAYABLE,
    .parse = parse,
    .authorize = authorize,
    .replay = service_reply_attr,
    .apply = apply,
};
