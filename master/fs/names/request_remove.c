/* REMOVE: moves a file or a tree to the trash, or deletes it at once. */
#include "master/fs/attributes/attributes.h"
#include "names.h"

static void parse(struct request *request)
{
    const Gfs__RemoveRequest *msg = request->msg;
    request_add_path_at(request, msg->base_inode, msg->path, msg->follow, NS_ACCESS_REMOVE,
                        REQUEST_REMOVES_NAME);
    request->op_id = msg->op_id;
    request->condition = msg->condition;
    request->skips_trash = msg->now;
    request->recursive = msg->recursive;
    request->change.only_dir = msg->directory;
    request->flags |= msg->recursive ? 0 : REQUEST_REPLAYABLE;
}

const char *service_authorize_removal(const struct namespace *ns, const struct ns_user *user,
                                      const struct inode *dir, const struct inode *inode,
                                      bool is_top)
{
    return ns_may_take(ns, user, dir, inode) ? NULL : SERVICE_FOREIGN_FILE;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__RemoveRequest *msg = request->msg;
    const struct ns_resolved *at = &request->paths[0].at;
    struct service_bin store;
    const struct ns_bin *bin = msg->now ? NULL : service_bin(op, at, false, &store);
    const struct service_named named = service_named(request);
    enum gfs_err err = ns_remove(request->ns, at, msg->directory, msg->recursive, bin,
                                 request->now_ms, service_changes(op->service));
    return err == GFS_OK ? service_reply_name(op, request, &named) : err;
}

const struct request_type request_remove = {
    .flags = REQUEST_UNLINKS | REQUEST_KEEPS_DATA,
    .parse = parse,
    .authorize = granted_bucket_authorize,
    .authorize_below = service_authorize_removal,
    .check = granted_bucket_check,
    .apply = apply,
};
