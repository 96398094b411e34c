/* GETXATTR: one extended attribute, or the names of all. */
#include "attributes.h"
#include "master/fs/trash/trash.h"

static void parse(struct request *request)
{
    const Gfs__GetxattrRequest *msg = request->msg;
    request->stale_ms = msg->shadow_ms;
    request->historic = msg->at_ms != 0;
    if (!request->historic) {
        request_add_path_at(request, msg->base_inode, msg->path, msg->follow, NS_ACCESS_STAT,
                            REQUEST_READS);
    }
}

/* Only the first name gets the value. */
static void set_reply(struct op *op, const struct request *request, const struct ns_bytes *names,
                      size_t count, struct ns_bytes value)
{
    Gfs__GetxattrReply *reply = op->reply;
    Gfs__Xattr **xattrs = op_make_list(op, &gfs__xattr__descriptor, count);
    if (xattrs == NULL) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        xattrs[i]->name = op_copy(op, names[i].data, names[i].len_bytes);
    }
    if (value.len_bytes > 0) {
        xattrs[0]->value = op_copy(op, value.data, value.len_bytes);
    }
    reply->xattrs = xattrs;
    reply->n_xattrs = count;
    reply->age_ms = request->age_ms;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__GetxattrRequest *msg = request->msg;
    struct ns_bytes names[NS_XATTR_NAMES_MAX];
    uint8_t buffer[NS_RARE_BUFFER_BYTES];
    struct ns_bytes value = {0};
    size_t count = 1;
    struct inode *inode = NULL;
    enum gfs_err err =
        service_find(op, request, request_address(msg->base_inode, msg->path, msg->follow),
                     msg->at_ms, &inode);
    if (err == GFS_OK && msg->name.len == 0) {
        count = ns_xattr_names(request->ns, &request->user, inode, names);
    } else if (err == GFS_OK) {
        names[0] = service_bytes(msg->name);
        err = ns_xattr_get(request->ns, &request->user, inode, names[0], buffer, &value);
    }
    if (err == GFS_OK) {
        set_reply(op, request, names, count, value);
    }
    return err;
}

enum gfs_err service_fetch_xattr(struct op *op, const struct request *request,
                                 const struct inode *inode, ProtobufCBinaryData name,
                                 Gfs__Xattr **ret_xattr)
{
    uint8_t buffer[NS_RARE_BUFFER_BYTES];
    struct ns_bytes value = {0};
    enum gfs_err err =
        ns_xattr_get(request->ns, &request->user, inode, service_bytes(name), buffer, &value);
    if (err == GFS_ERR_NO_ATTR) {
        *ret_xattr = NULL;
        return GFS_OK;
    }
    Gfs__Xattr *xattr = err == GFS_OK ? op_make_message(op, &gfs__xattr__descriptor) : NULL;
    if (xattr == NULL) {
        return err != GFS_OK ? err : GFS_ERR_NO_MEMORY;
    }
    if (value.len_bytes > 0) {
        xattr->value = op_copy(op, value.data, value.len_bytes);
    }
    *ret_xattr = xattr;
    return GFS_OK;
}

const struct request_type request_getxattr = {
    .flags = REQUEST_READ_ONLY | REQUEST_SHOWS_ATTR | REQUEST_READS_SNAPSHOTS,
    .parse = parse,
    .apply = apply,
};
