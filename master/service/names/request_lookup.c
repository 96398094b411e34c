/* LOOKUP: the attributes of a path, now or at an earlier time. */
#include <string.h>

#include "names.h"

static void parse(struct request *request)
{
    const Gfs__LookupRequest *msg = request->msg;
    request->stale_ms = msg->shadow_ms;
    request->historic = msg->at_ms != 0;
    if (!request->historic) {
        request_add_path_at(request, msg->base_inode, msg->path, msg->follow, NS_ACCESS_STAT,
                            REQUEST_READS);
    }
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__LookupRequest *msg = request->msg;
    struct inode *inode = NULL;
    enum gfs_err err =
        service_find(op, request, request_address(msg->base_inode, msg->path, msg->follow),
                     msg->at_ms, &inode);
    Gfs__LookupReply *reply =
        err == GFS_OK ? op_make_reply(op, &gfs__lookup_reply__descriptor) : NULL;
    if (reply == NULL) {
        return err;
    }
    reply->attr = op_make_attr(op, inode);
    reply->age_ms = request->age_ms;
    const struct acl *acl = ns_acl(request->ns, inode);
    reply->acl = acl != NULL ? op_alloc(op, acl->count, sizeof(acl->entries[0])) : NULL;
    if (reply->acl != NULL) {
        reply->n_acl = acl->count;
        memcpy(reply->acl, acl->entries, acl->count * sizeof(acl->entries[0]));
    }
    return GFS_OK;
}

const struct request_type request_lookup = {
    .flags = REQUEST_READ_ONLY | REQUEST_SHOWS_ATTR | REQUEST_SHOWS_LENGTHS | REQUEST_PUBLIC,
    .parse = parse,
    .apply = apply,
};
