/* PUBLISH: gives an anonymous file its name, together with its last commit. */
#include "names.h"
#include "publish_attrs.h"

static void parse(struct request *request)
{
    const Gfs__PublishRequest *msg = request->msg;
    /* A retry succeeds even if another writer has replaced the file since. */
    request->file =
        (struct request_file){.access = REQUEST_FILE_WRITE, .id = msg->inode, .may_be_gone = true};
    request_add_path_at(request, msg->base_inode, msg->path, msg->follow, NS_ACCESS_REPLACE,
                        REQUEST_ADDS_NAME);
    if (msg->replace) {
        request->paths[0].address.follow = (enum ns_follow)msg->follow;
    }
    request->op_id = msg->op_id;
    request->condition = msg->condition;
}

static enum gfs_err check(struct op *op, struct request *request)
{
    const Gfs__PublishRequest *msg = request->msg;
    const struct ns_resolved *at = &request->paths[0].at;
    struct inode *file = NULL;
    enum gfs_err err = ns_inode_live(request->ns, msg->inode, &file);
    if (err == GFS_OK) {
        err = ns_publish_check(request->ns, file, at, msg->replace);
    }
    return err == GFS_ERR_NOT_FOUND && msg->parents && ns_resolved_missing(at) > 1 ? GFS_OK : err;
}

/* A retry gets no attributes if the file is gone by then. */
static enum gfs_err set_reply(struct op *op, struct request *request)
{
    Gfs__PublishReply *reply = op_make_reply(op, &gfs__publish_reply__descriptor);
    if (reply != NULL && request->file.inode != NULL) {
        reply->attr = op_make_attr(op, request->file.inode);
    }
    return GFS_OK;
}

/* New directories have the default mode, and without credentials the file's owner. */
static enum gfs_err make_parents(struct op *op, const struct request *request, int64_t now_ms,
                                 struct ns_resolved *inout_at)
{
    struct inode_attr attr;
    ns_attr(request->ns, request->file.inode, &attr);
    struct ns_mkdir_args args = {.uid = attr.uid, .gid = attr.gid};
    request_new_owner(request, &args.uid, &args.gid);
    return ns_publish_parents(request->ns, request->file.inode, inout_at, &args, now_ms,
                              &op->service->changes);
}

/* If the commit succeeds and the publish then fails, the commit stays, in a file without a name. */
static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__PublishRequest *msg = request->msg;
    struct ns_resolved at = request->paths[0].at;
    int64_t now_ms = service_wall_ms();
    struct service_bin store;
    struct publish_attrs attrs;
    enum gfs_err err = publish_attrs_prepare(op, request, &attrs);
    if (err == GFS_OK && msg->commit != NULL) {
        err = msg->commit->inode != 0 && msg->commit->inode != msg->inode
                  ? GFS_ERR_INVAL
                  : service_commit(op, request->file.inode, msg->commit, now_ms);
    }
    if (err == GFS_OK && msg->parents) {
        err = make_parents(op, request, now_ms, &at);
    }
    if (err == GFS_OK) {
        err = ns_publish(request->ns, request->file.inode, &at, msg->replace,
                         service_bin(op, &at, false, &store), now_ms, &op->service->changes);
    }
    publish_attrs_end(op, request, &attrs, err == GFS_OK, now_ms);
    request->result.inode = msg->inode;
    return err == GFS_OK ? set_reply(op, request) : err;
}

const struct request_type request_publish = {
    .flags = REQUEST_GROWS_FILE | REQUEST_UNLINKS,
    .parse = parse,
    .replay = set_reply,
    .check = check,
    .apply = apply,
};
