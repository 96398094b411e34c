/* READLINK: the target of a symbolic link. */

#include "inode.pb-c.h"
#include "master/core/service/core.h"
#include "master/fs/trash/trash.h"

static void parse(struct request *request)
{
    const Gfs__ReadlinkRequest *msg = request->msg;
    request->stale_ms = msg->shadow_ms;
    request->historic = msg->at_ms != 0;
    if (!request->historic) {
        request_add_path_at(request, msg->base_inode, msg->path, msg->follow, NS_ACCESS_STAT,
                            REQUEST_READS);
    }
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__ReadlinkRequest *msg = request->msg;
    struct inode *inode = NULL;
    enum gfs_err err =
        service_find(op, request, request_address(msg->base_inode, msg->path, msg->follow),
                     msg->at_ms, &inode);
    if (err != GFS_OK) {
        return err;
    }
    if (ns_file_format(inode) != NS_FORMAT_LINK) {
        return op_refuse(op, GFS_ERR_INVAL, "not a symbolic link");
    }
    Gfs__ReadlinkReply *reply = op->reply;
    struct ns_bytes target = ns_link_target(request->ns, inode);
    reply->attr = op_make_attr(op, inode);
    reply->target = op_copy(op, target.data, target.len_bytes);
    reply->age_ms = request->age_ms;
    return GFS_OK;
}

const struct request_type request_readlink = {
    .flags = REQUEST_READ_ONLY | REQUEST_SHOWS_ATTR | REQUEST_READS_SNAPSHOTS,
    .parse = parse,
    .apply = apply,
};
