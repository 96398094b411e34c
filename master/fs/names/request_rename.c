/* RENAME: moves a name, or exchanges two, atomically. What it replaces goes to the trash. */

#include "master/core/service/core.h"
#include "master/fs/attributes/attributes.h"

static void parse(struct request *request)
{
    const Gfs__RenameRequest *msg = request->msg;
    request_add_path_at(request, msg->from_base, msg->from, msg->follow, NS_ACCESS_REMOVE,
                        msg->exchange || msg->whiteout ? REQUEST_ADDS_NAME : REQUEST_REMOVES_NAME);
    request_add_path_at(request, msg->to_base, msg->to, msg->follow, NS_ACCESS_REPLACE,
                        REQUEST_ADDS_NAME);
    request->op_id = msg->op_id;
    request->condition = msg->condition;
    request->needs_format = msg->whiteout;
    request->change.source = REQUEST_MOVED;
    if (!msg->no_replace) {
        request->change.if_taken = msg->exchange ? REQUEST_EXCHANGES_IT : REQUEST_REPLACES_IT;
    }
    request->flags |= msg->whiteout ? 0 : REQUEST_REPLAYABLE;
}

static enum gfs_err authorize(struct request *request)
{
    const Gfs__RenameRequest *msg = request->msg;
    const struct ns_resolved *from = &request->paths[0].at;
    const struct ns_resolved *to = &request->paths[1].at;
    enum gfs_err err = request_authorize_targets(request);
    if (err == GFS_OK) {
        err = ns_access_move(request->ns, &request->user, from, to);
    }
    if (err == GFS_OK && msg->exchange) {
        const struct ns_resolved *back = to;
        err = ns_access_move(request->ns, &request->user, back, from);
    }
    return err;
}

/* A rename may be wrong in several ways at once. This finds the error that Linux reports first. */
static enum gfs_err check_as_linux(const struct request *request)
{
    const Gfs__RenameRequest *msg = request->msg;
    const struct ns_resolved *from = &request->paths[0].at;
    const struct ns_resolved *to = &request->paths[1].at;
    if (from->err != GFS_OK && ns_resolved_missing(from) != 1) {
        return from->err;
    }
    if (to->err != GFS_OK && !request_path_is_free(&request->paths[1])) {
        return to->err;
    }
    if (from->inode == NULL || to->inode == NULL) {
        return from->inode == NULL || msg->exchange ? GFS_ERR_NOT_FOUND : GFS_OK;
    }
    if (msg->no_replace) {
        return GFS_ERR_EXISTS;
    }
    if (from->dir != NULL && ns_is_below(request->ns, from->dir, inode_id(to->inode))) {
        return msg->exchange ? GFS_ERR_LOOP : GFS_ERR_NOT_EMPTY;
    }
    return GFS_OK;
}

static enum gfs_err check(struct op *op, struct request *request)
{
    const Gfs__RenameRequest *msg = request->msg;
    if (msg->exchange && msg->no_replace) {
        return op_refuse(op, GFS_ERR_INVAL, "exchange and no-replace exclude each other");
    }
    if (msg->whiteout && (msg->exchange || msg->follow == GFS__FOLLOW__FOLLOW_KEY)) {
        return op_refuse(op, GFS_ERR_INVAL, "an exchange or an object leaves no whiteout");
    }
    /* Requests as older clients send them keep the order of ns_rename. */
    bool is_plain = msg->from_base == 0 && msg->to_base == 0 &&
                    msg->follow == GFS__FOLLOW__FOLLOW_NONE && !msg->exchange;
    return is_plain ? GFS_OK : check_as_linux(request);
}

static enum gfs_err move(struct op *op, struct request *request)
{
    const Gfs__RenameRequest *msg = request->msg;
    const struct ns_resolved *from = &request->paths[0].at;
    const struct ns_resolved *to = &request->paths[1].at;
    struct service_bin from_store;
    struct service_bin to_store;
    if (msg->exchange) {
        return ns_exchange(request->ns, from, to, service_bin(op, from, true, &from_store),
                           service_bin(op, to, true, &to_store), request->now_ms,
                           service_changes(op->service));
    }
    struct ns_create_args whiteout = {.uid = msg->uid, .gid = msg->gid, .mode_is_exact = true};
    if (msg->whiteout) {
        request_new_owner(request, &whiteout.uid, &whiteout.gid);
    }
    return ns_rename_whiteout(request->ns, from, to, msg->no_replace,
                              service_bin(op, from, true, &from_store),
                              service_bin(op, to, false, &to_store),
                              msg->whiteout ? &whiteout : NULL, request->now_ms,
                              service_changes(op->service));
}

/* The file gets the name and the restrictions of the one that it replaces, or neither. */
static enum gfs_err replace_object(struct op *op, struct request *request)
{
    struct inode *file = request->paths[0].at.inode;
    struct changes *changes = service_changes(op->service);
    struct ns_attr_change change;
    struct ns_draft draft;
    ns_draft_init(&draft, request->ns, file, &(struct ns_setattr_args){0});
    enum gfs_err err = object_access_inherit(op, request, &draft);
    bool inherits = err == GFS_OK && draft.args.rare != NULL;
    if (inherits) {
        err = ns_setattr_prepare(request->ns, file, &draft.args, changes, &change);
    }
    if (err == GFS_OK) {
        err = move(op, request);
        if (inherits && err == GFS_OK) {
            ns_setattr_apply(request->ns, file, &change, request->now_ms, changes);
        } else if (inherits) {
            ns_setattr_cancel(request->ns, &change, changes);
        }
    }
    ns_draft_release(&draft);
    return err;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const struct service_named named = service_named(request);
    bool replaces = request->paths[0].at.inode != NULL && object_access_is_replaced(request) &&
                    !((const Gfs__RenameRequest *)request->msg)->exchange;
    enum gfs_err err = replaces ? replace_object(op, request) : move(op, request);
    return err == GFS_OK ? service_reply_name(op, request, &named) : err;
}

const struct request_type request_rename = {
    .flags = REQUEST_UNLINKS | REQUEST_KEEPS_DATA,
    .parse = parse,
    .authorize = authorize,
    .check = check,
    .apply = apply,
};
