/* MKDIR: makes a directory, and on request the missing ones above it. */
#include "names.h"

static void parse(struct request *request)
{
    const Gfs__MkdirRequest *msg = request->msg;
    request_add_path(request, msg->path, NS_ACCESS_CREATE, REQUEST_ADDS_NAME);
    request->op_id = msg->op_id;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__MkdirRequest *msg = request->msg;
    struct ns_mkdir_args args = {.mode = msg->mode,
                                 .uid = msg->uid,
                                 .gid = msg->gid,
                                 .parents = msg->parents};
    struct inode *dir = NULL;
    request_new_owner(request, &args.uid, &args.gid);
    return ns_mkdir(request->ns, &request->paths[0].at, &args, service_wall_ms(),
                    &op->service->changes, &dir);
}

const struct request_type request_mkdir = {.parse = parse, .apply = apply};
