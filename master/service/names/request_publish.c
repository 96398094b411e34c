/* PUBLISH: gives an anonymous file its name, together with its last commit. */
#include "names.h"

static void parse(struct request *request)
{
    const Gfs__PublishRequest *msg = request->msg;
    request->file = (struct request_file){.access = REQUEST_FILE_WRITE, .id = msg->inode};
    request_add_path(request, msg->path, NS_ACCESS_REPLACE, REQUEST_ADDS_NAME);
    request->op_id = msg->op_id;
}

static enum gfs_err check(struct op *op, struct request *request)
{
    const Gfs__PublishRequest *msg = request->msg;
    return ns_publish_check(request->ns, request->file.inode, &request->paths[0].at, msg->replace);
}

static enum gfs_err set_reply(struct op *op, struct request *request)
{
    Gfs__PublishReply *reply = op_make_reply(op, &gfs__publish_reply__descriptor);
    if (reply != NULL) {
        reply->attr = op_make_attr(op, request->file.inode);
    }
    return GFS_OK;
}

/* If the commit succeeds and the publish then fails, the commit stays. */
static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__PublishRequest *msg = request->msg;
    const struct ns_resolved *at = &request->paths[0].at;
    int64_t now_ms = service_wall_ms();
    struct service_bin store;
    enum gfs_err err = GFS_OK;
    if (msg->commit != NULL) {
        err = msg->commit->inode != 0 && msg->commit->inode != msg->inode
                  ? GFS_ERR_INVAL
                  : service_commit(op, request->file.inode, msg->commit, now_ms);
    }
    if (err == GFS_OK) {
        err = ns_publish(request->ns, request->file.inode, at, msg->replace,
                         service_bin(op, at, false, &store), now_ms, &op->service->changes);
    }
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
