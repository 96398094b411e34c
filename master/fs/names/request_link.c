/* LINK: gives a file a further name. */
#include <stdio.h>

#include "inode.pb-c.h"
#include "master/cluster/format/format_module.h"
#include "master/core/service/core.h"
#include "master/fs/attributes/attributes.h"
#include "master/fs/sessions/sessions_module.h"
#include "master/fs/trash/trash.h"

static void parse(struct request *request)
{
    const Gfs__LinkRequest *msg = request->msg;
    request_add_path_at(request, msg->from_base, msg->from, msg->follow, NS_ACCESS_STAT,
                        REQUEST_CHANGES_INODE);
    request_add_path_at(request, msg->to_base, msg->to, msg->follow, NS_ACCESS_CREATE,
                        REQUEST_ADDS_NAME);
    request->op_id = msg->op_id;
    request->needs_format = true;
    request->change.source = REQUEST_LINKED;
}

/* In the order of Linux's linkat. */
static enum gfs_err check(struct op *op, struct request *request)
{
    const struct ns_resolved *from = &request->paths[0].at;
    if (from->err != GFS_OK) {
        return from->err;
    }
    if (request_path_is_free(&request->paths[1]) &&
        !ns_may_link(request->ns, &request->user, from->inode)) {
        return op_refuse(
            op, GFS_ERR_PERM, "%s",
            "a link to another user's file needs read and write permission, and the file "
            "must be regular and neither setuid nor setgid");
    }
    if (ns_name_count(request->ns, from->inode) != NS_LINKS_OLD_MAX) {
        return GFS_OK;
    }
    if (service_upgrade_check(op->service, RECORD_FORMAT_CODING, "more names for this file",
                              op->detail) != GFS_OK) {
        return GFS_ERR_TOO_MANY_LINKS;
    }
    const struct service_group *group = &service_parts(op->service)->group;
    if (group->allows_many_links != NULL && !group->allows_many_links(group->arg)) {
        return op_refuse(
            op, GFS_ERR_TOO_MANY_LINKS,
            "more than %u names need all masters to be up and upgraded; see gfsctl masters",
            NS_LINKS_OLD_MAX);
    }
    return GFS_OK;
}

/* The file was made before its client needed it. */
static enum gfs_err renew_times(struct op *op, const struct request *request, struct inode *file)
{
    int64_t unused_ns = ((const Gfs__LinkRequest *)request->msg)->unused_ns;
    if (unused_ns == 0 || request->returned == NULL || !request->is_open_to_write) {
        return GFS_OK;
    }
    uint32_t extra_ns = (request->returned->draw.stamp_count + 1) % NS_NS_PER_MS;
    struct inode_attr attr;
    ns_attr(request->ns, file, &attr);
    const struct ns_setattr_args args = {
        .set_mtime = attr.mtime_ms == unused_ns / NS_NS_PER_MS &&
                     attr.mtime_extra_ns == unused_ns % NS_NS_PER_MS,
        .set_atime = attr.atime_ms == unused_ns / NS_NS_PER_MS &&
                     attr.atime_extra_ns == unused_ns % NS_NS_PER_MS,
        .mtime_is_exact = true,
        .mtime_ms = request->now_ms,
        .atime_ms = request->now_ms,
        .mtime_extra_ns = extra_ns,
        .atime_extra_ns = extra_ns,
    };
    if (!args.set_mtime && !args.set_atime) {
        return GFS_OK;
    }
    return ns_setattr(request->ns, file, &args, request->now_ms, service_changes(op->service));
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    struct inode *file = request->paths[0].at.inode;
    enum gfs_err err = ns_link(request->ns, file, &request->paths[1].at, request->now_ms,
                               service_changes(op->service));
    if (err == GFS_ERR_PERM) {
        op_set_detail(op, "a directory cannot have a second name");
    } else if (err == GFS_ERR_TOO_MANY_LINKS) {
        err = service_yield_link(op->service, file);
        op_set_detail(op, "a file has at most %u names, those in the trash included", NS_LINKS_MAX);
    }
    request->result.inode = inode_id(file);
    if (err == GFS_OK) {
        err = renew_times(op, request, file);
    }
    if (err == GFS_OK) {
        err = service_reply_attr(op, request);
    }
    if (err == GFS_OK) {
        ((Gfs__AttrReply *)op->reply)->name_change = service_name_change(op, request, NULL);
    }
    return err;
}

const struct request_type request_link = {
    .flags = REQUEST_KEEPS_DATA | REQUEST_REPLAYABLE,
    .parse = parse,
    .replay = service_reply_attr,
    .check = check,
    .apply = apply,
};
