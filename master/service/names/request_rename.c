/* RENAME: moves a name atomically. What it replaces goes to the trash. */
#include "names.h"

static void parse(struct request *request)
{
    const Gfs__RenameRequest *msg = request->msg;
    request_add_path(request, msg->from, NS_ACCESS_REMOVE, REQUEST_REMOVES_NAME);
    request_add_path(request, msg->to, NS_ACCESS_REPLACE, REQUEST_ADDS_NAME);
    request->op_id = msg->op_id;
}

static enum gfs_err authorize(struct request *request)
{
    enum gfs_err err = request_authorize_targets(request);
    return err != GFS_OK ? err
                         : ns_access_move(request->ns, &request->user, &request->paths[0].at,
                                          &request->paths[1].at);
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__RenameRequest *msg = request->msg;
    const struct ns_resolved *from = &request->paths[0].at;
    const struct ns_resolved *to = &request->paths[1].at;
    struct service_bin from_store;
    struct service_bin to_store;
    return ns_rename(request->ns, from, to, msg->no_replace,
                     service_bin(op, from, true, &from_store),
                     service_bin(op, to, false, &to_store), service_wall_ms(),
                     &op->service->changes);
}

const struct request_type request_rename = {
    .flags = REQUEST_UNLINKS,
    .parse = parse,
    .authorize = authorize,
    .apply = apply,
};
