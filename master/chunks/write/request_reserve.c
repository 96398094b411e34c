/* RESERVE: sets quota aside for the unsynced writes of an open file. Layer 6. */

#include "master/core/service/core.h"
#include "master/fs/sessions/sessions.h"

static void parse(struct request *request)
{
    const Gfs__ReserveRequest *msg = request->msg;
    request->file = (struct request_file){.access = REQUEST_FILE_WRITE, .id = msg->inode};
    request->change.write = REQUEST_MAY_WRITE_LATER;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__ReserveRequest *msg = request->msg;
    const struct open_file *open = request->open_file;
    const struct inode *inode = request->file.inode;
    if (open == NULL || open->inode != msg->inode || (open->access & OPEN_WRITE) == 0) {
        return op_refuse(op, GFS_ERR_BAD_HANDLE, "the file must be open for writing");
    }
    Gfs__ReserveReply *reply = op->reply;
    const struct ns_reserve_args args = {.session = request->session->record.id,
                                         .handle = open->handle,
                                         .length_bytes = msg->length,
                                         .extra_bytes = msg->extra_bytes};
    struct inode_attr attr;
    ns_attr(request->ns, inode, &attr);
    reply->length = attr.length_bytes;
    reply->has_quota = ns_has_byte_quota(request->ns, inode);
    return reply->has_quota ? ns_quota_reserve(request->ns, inode, &args, &reply->length) : GFS_OK;
}

const struct request_type request_reserve = {
    .flags = REQUEST_READ_ONLY,
    .parse = parse,
    .apply = apply,
};
