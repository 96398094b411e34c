/* SETXATTR: sets or removes one extended attribute. */
#include "attributes.h"
#include "common/objects/objects.h"
#include "object_access.h"

static void parse(struct request *request)
{
    const Gfs__SetxattrRequest *msg = request->msg;
    request_add_path_at(request, msg->base_inode, msg->path, msg->follow, NS_ACCESS_STAT,
                        REQUEST_CHANGES_INODE);
    request->op_id = msg->op_id;
    request->change.xattr = msg->xattr;
    request->change.removes_xattr = msg->remove;
}

/* A gateway records the sharing of any bucket, also if it may not act for the owner. */
static bool is_found_bucket(const struct request *request, const struct ns_xattr_edit *edit)
{
    return auth_delegates(rpc_conn_subject(request->rpc->conn)) && edit->create && !edit->remove &&
           objects_text_is(edit->name.data, edit->name.len_bytes, SHARING_XATTR) &&
           objects_text_is(edit->value.data, edit->value.len_bytes, SHARING_FOUND);
}

/* With credentials, a directory that has no record when the upgrade is finished is a new bucket,
 * and its mode shares it with nobody. */
static void keep_private(const struct op *op, const struct request *request,
                         struct ns_xattr_edit *inout_edit, char text[SHARING_TEXT_BYTES])
{
    if (service_options(op->service)->auth == NULL ||
        !ns_format_allows(request->ns, RECORD_FORMAT_4) ||
        !objects_text_is(inout_edit->name.data, inout_edit->name.len_bytes, SHARING_XATTR) ||
        !objects_text_is(inout_edit->value.data, inout_edit->value.len_bytes, SHARING_FOUND)) {
        return;
    }
    struct inode_attr attr;
    ns_attr(request->ns, request->paths[0].at.inode, &attr);
    const struct sharing sharing = sharing_of(attr.uid, attr.gid, 0, NULL);
    inout_edit->value = (struct ns_bytes){(const uint8_t *)text, sharing_format(&sharing, text)};
}

/* The permissions of the inode itself depend on the attribute's namespace: see xattr.h. */
static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__SetxattrRequest *msg = request->msg;
    struct inode *inode = request->paths[0].at.inode;
    struct ns_xattr_edit edit = {
        .remove = msg->remove,
        .create = msg->create,
        .replace = msg->replace,
    };
    if (msg->xattr != NULL) {
        edit.name = service_bytes(msg->xattr->name);
        edit.value = service_bytes(msg->xattr->value);
    }
    const struct ns_setattr_args args = {
        .user = is_found_bucket(request, &edit) ? NULL : request->user.ids};
    char sharing[SHARING_TEXT_BYTES];
    keep_private(op, request, &edit, sharing);
    struct ns_draft draft;
    ns_draft_init(&draft, request->ns, inode, &args);
    bool binds = !edit.remove && ns_file_format(inode) == NS_FORMAT_REGULAR &&
                 objects_text_is(edit.name.data, edit.name.len_bytes, BUCKET_ACL_XATTR) &&
                 objects_text_is(edit.value.data, edit.value.len_bytes, OBJECT_BIND_ACL);
    enum gfs_err err =
        binds ? object_access_bind(op, &draft) : service_draft_xattr(op, &draft, &edit);
    if (err == GFS_OK && !binds) {
        err = object_access_keep_tags(op, request, &draft);
    }
    if (err == GFS_OK && (!binds || draft.args.rare != NULL)) {
        err = service_attrs_set(op, request, inode, &draft);
    }
    ns_draft_release(&draft);
    request->result.inode = inode_id(inode);
    return err == GFS_OK ? service_reply_attr(op, request) : err;
}

/* A retry succeeds even if the inode is gone by then. */
static enum gfs_err replay(struct op *op, struct request *request)
{
    enum gfs_err gone = service_reply_attr(op, request);
    (void)gone;
    return GFS_OK;
}

const struct request_type request_setxattr = {
    .flags = REQUEST_KEEPS_DATA | REQUEST_REPLAYABLE,
    .parse = parse,
    .replay = replay,
    .apply = apply,
};
