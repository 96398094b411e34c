/* ABANDON: drops an anonymous file. */
#include "master/core/service/core.h"

static void parse(struct request *request)
{
    const Gfs__AbandonRequest *msg = request->msg;
    request->file =
        (struct request_file){.access = REQUEST_FILE_WRITE, .id = msg->inode, .may_be_gone = true};
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    if (request->file.inode == NULL) {
        return GFS_OK; /* it is gone already, as wanted */
    }
    return ns_abandon(request->ns, request->file.inode, service_wall_ms(),
                      service_changes(op->service));
}

const struct request_type request_abandon = {
    .flags = REQUEST_UNLINKS,
    .parse = parse,
    .apply = apply,
};
