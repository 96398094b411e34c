#include "publish_attrs.h"

#include <stdio.h>

#include "master/cluster/format/format_module.h"
#include "master/fs/retention/retention_module.h"
#include "object_access.h"
#include "retention_attrs.h"
#include "service_attrs.h"

static enum gfs_err draft_target(struct op *op, const struct request *request,
                                 struct ns_draft *draft)
{
    const Gfs__PublishRequest *msg = request->msg;
    struct inode_attr attr;
    ns_attr(request->ns, request->file.inode, &attr);
    uint64_t length_bytes = attr.length_bytes;
    if (msg->commit != NULL && msg->commit->length > length_bytes) {
        length_bytes = msg->commit->length;
    }
    enum gfs_err err = ns_check_target(service_bytes(msg->target));
    if (err == GFS_OK && length_bytes != 0 && length_bytes != msg->target.len) {
        err = op_refuse(op, GFS_ERR_INVAL, "a symbolic link contains its target or nothing");
    }
    if (err == GFS_OK) {
        ns_draft_rare(draft)->target = msg->target;
    }
    return err;
}

static enum gfs_err fill_draft(struct op *op, const struct request *request, struct ns_draft *draft)
{
    const Gfs__PublishRequest *msg = request->msg;
    enum gfs_err err = msg->target.len > 0 ? draft_target(op, request, draft) : GFS_OK;
    if (err == GFS_OK && msg->n_xattrs > NS_XATTR_NAMES_MAX) {
        err = op_refuse(op, GFS_ERR_ATTRS_FULL, "a file has at most %u attributes", NS_XATTRS_MAX);
    }
    for (size_t i = 0; err == GFS_OK && i < msg->n_xattrs; i++) {
        const struct ns_xattr_edit edit = {
            .name = service_bytes(msg->xattrs[i]->name),
            .value = service_bytes(msg->xattrs[i]->value),
        };
        err = service_draft_xattr(op, draft, &edit);
    }
    return err == GFS_OK ? object_access_inherit(op, request, draft) : err;
}

enum gfs_err publish_attrs_prepare(struct op *op, struct request *request,
                                   struct publish_attrs *ret_attrs)
{
    const Gfs__PublishRequest *msg = request->msg;
    const struct inode *inode = request->file.inode;
    ret_attrs->is_prepared = false;
    if (msg->attributes == NULL && msg->n_xattrs == 0 && msg->target.len == 0 &&
        !object_access_is_replaced(request) &&
        !ns_retention_has_default(request->ns, request->paths[request->path_count - 1].at.dir)) {
        return GFS_OK;
    }
    static const Gfs__SetattrRequest none = GFS__SETATTR_REQUEST__INIT;
    const Gfs__SetattrRequest *attributes = msg->attributes != NULL ? msg->attributes : &none;
    struct ns_draft *draft = &ret_attrs->draft;
    enum gfs_err err = service_setattr_draft(request, inode, attributes, draft);
    if (err == GFS_OK) {
        err = service_setattr_authorize(request, inode, attributes);
    }
    if (err == GFS_OK) {
        err = fill_draft(op, request, draft);
    }
    if (err == GFS_OK) {
        err = retention_draft_publish(op, request, attributes->retention, draft);
    }
    if (err == GFS_OK && draft->args.rare != NULL) {
        err = request_need_format(op, request, RECORD_FORMAT_LINKS);
    }
    if (err == GFS_OK) {
        err = ns_setattr_prepare(request->ns, inode, &draft->args, service_changes(op->service),
                                 &ret_attrs->change);
    }
    if (err != GFS_OK) {
        ns_draft_release(draft);
    }
    ret_attrs->is_prepared = err == GFS_OK;
    return err;
}

void publish_attrs_end(struct op *op, const struct request *request, struct publish_attrs *attrs,
                       bool is_published, int64_t now_ms)
{
    if (!attrs->is_prepared) {
        return;
    }
    struct changes *changes = service_changes(op->service);
    if (is_published) {
        ns_setattr_apply(request->ns, request->file.inode, &attrs->change, now_ms, changes);
    } else {
        ns_setattr_cancel(request->ns, &attrs->change, changes);
    }
    ns_draft_release(&attrs->draft);
}
