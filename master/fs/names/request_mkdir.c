/* MKDIR: makes a directory, and on request the missing ones above it. */
#include "master/core/service/core.h"
#include "master/fs/attributes/attributes.h"
#include "names.h"

static void parse(struct request *request)
{
    const Gfs__MkdirRequest *msg = request->msg;
    request_add_path_at(request, msg->base_inode, msg->path, msg->follow, NS_ACCESS_CREATE,
                        REQUEST_ADDS_NAME);
    if (msg->parents) { /* as mkdir -p, for which a link to a directory will do */
        request->paths[0].address.follow = (enum ns_follow)msg->follow;
    } else {
        request->flags |= REQUEST_REPLAYABLE;
    }
    request->change.source = REQUEST_NEW_DIR;
    request->op_id = msg->op_id;
}

/* A retry gets no attributes if the directory is gone by then. */
static enum gfs_err set_reply(struct op *op, struct request *request)
{
    struct inode *dir = NULL;
    Gfs__MkdirReply *reply = op->reply;
    if (ns_inode(request->ns, request->result.inode, &dir) == GFS_OK) {
        reply->attr = op_make_attr(op, dir);
    }
    return GFS_OK;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__MkdirRequest *msg = request->msg;
    const struct ns_resolved *at = &request->paths[0].at;
    struct ns_mkdir_args args = {
        .mode = msg->mode,
        .uid = msg->uid,
        .gid = msg->gid,
        .parents = msg->parents,
        .mode_is_exact = msg->mode_is_exact,
    };
    struct inode *dir = NULL;
    if (ns_resolved_missing(at) > 0 && at->path.data != msg->path.data) {
        return GFS_ERR_EXISTS; /* the path ends in a dangling link */
    }
    request_new_owner(request, &args.uid, &args.gid);
    enum gfs_err err =
        ns_mkdir(request->ns, at, &args, request->now_ms, service_changes(op->service), &dir);
    if (err != GFS_OK) {
        return err;
    }
    request->result.inode = inode_id(dir);
    err = set_reply(op, request);
    if (err == GFS_OK) {
        ((Gfs__MkdirReply *)op->reply)->name_change = service_name_change(op, request, NULL);
    }
    return err;
}

const struct request_type request_mkdir = {
    .parse = parse,
    .authorize = granted_bucket_authorize,
    .check = granted_bucket_check,
    .replay = set_reply,
    .apply = apply,
};
