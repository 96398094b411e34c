/* OPEN: checks a file's permissions, and lets a handle of the session stand for them. */
#include "master/chunks/lease/lease_module.h"
#include "master/core/service/core.h"
#include "master/fs/sessions/sessions_module.h"

static void parse(struct request *request)
{
    const Gfs__OpenRequest *msg = request->msg;
    request->file =
        (struct request_file){.access = msg->write ? REQUEST_FILE_WRITE : REQUEST_FILE_READ,
                              .id = msg->inode};
    request->opens = true;
    request->change.write = msg->write ? REQUEST_OPENS_TO_WRITE : REQUEST_NO_WRITE;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__OpenRequest *msg = request->msg;
    Gfs__OpenReply *reply = op->reply;
    Gfs__Attr *attr = op_make_attr(op, request->file.inode);
    if (attr == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    reply->attr = attr;
    reply->has_quota = msg->write && ns_has_byte_quota(request->ns, request->file.inode);
    enum gfs_err err =
        service_open_file(op, request, request->file.inode, open_access_of(msg->read, msg->write),
                          false, &reply->proof);
    if (err == GFS_OK && msg->locates && msg->read) {
        reply->chunks = service_first_chunk(op, request, request->file.inode);
    }
    if (err == GFS_OK && msg->wants_delegation && !msg->write) {
        reply->delegation_epoch = service_delegate_file(op, request);
    }
    return err;
}

const struct request_type request_open = {
    .flags = REQUEST_READ_ONLY | REQUEST_SHOWS_LENGTHS | REQUEST_OPENS_FILE | REQUEST_NEEDS_LENGTH |
             REQUEST_READS_SNAPSHOTS,
    .parse = parse,
    .apply = apply,
};
