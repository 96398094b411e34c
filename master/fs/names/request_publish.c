/* PUBLISH: gives an anonymous file its name, together with its last commit. */
#include <stdio.h>

#include "master/chunks/write/write.h"
#include "master/fs/attributes/attributes.h"
#include "master/objects/versions/versions_module.h"
#include "names.h"

static const struct ns_resolved *target_of(const struct request *request)
{
    return &request->paths[request->path_count - 1].at;
}

/* The directory that is deleted in the same step; NULL: there is none. */
static const struct ns_resolved *removed_of(const struct request *request)
{
    return request->path_count > 1 ? &request->paths[0].at : NULL;
}

static void parse(struct request *request)
{
    const Gfs__PublishRequest *msg = request->msg;
    /* A retry succeeds even if another writer has replaced the file since. */
    request->file =
        (struct request_file){.access = REQUEST_FILE_WRITE, .id = msg->inode, .may_be_gone = true};
    if (msg->removed_path.len > 0) {
        request_add_path_at(request, msg->removed_base, msg->removed_path, GFS__FOLLOW__FOLLOW_NONE,
                            NS_ACCESS_REMOVE, REQUEST_REMOVES_NAME);
        request->recursive = true;
    }
    request_add_path_at(request, msg->base_inode, msg->path, msg->follow, NS_ACCESS_REPLACE,
                        REQUEST_ADDS_NAME);
    if (msg->replace) {
        request->paths[request->path_count - 1].address.follow = (enum ns_follow)msg->follow;
    }
    request->op_id = msg->op_id;
    request->condition = msg->condition;
    request->change.source = REQUEST_PUBLISHED;
    request->change.published_bytes = msg->commit != NULL ? msg->commit->length : 0;
    request->change.if_taken = msg->replace ? REQUEST_REPLACES_IT : REQUEST_FAILS;
    request->change.adds_version = msg->as_version;
}

static enum gfs_err check_removed(struct op *op, const struct request *request)
{
    const struct ns_resolved *removed = removed_of(request);
    if (removed->err != GFS_OK) {
        return removed->err;
    }
    if (!ns_is_key(&request->paths[1].address) || !ns_is_populated(removed->inode) ||
        ns_is_below(request->ns, target_of(request)->dir, inode_id(removed->inode))) {
        return op_refuse(
            op, GFS_ERR_INVAL,
            "to remove a directory, it must have entries, and the new name be a key outside");
    }
    return GFS_OK;
}

static enum gfs_err plan_version(struct op *op, const struct request *request,
                                 struct ns_object *ret_object, struct ns_version_plan *ret_plan)
{
    enum gfs_err err = service_version_object(op, request, ret_object);
    return err == GFS_OK ? ns_plan_add(request->ns, ret_object, false,
                                       service_version_seed(request), request->now_ms, ret_plan)
                         : err;
}

static enum gfs_err check_version(struct op *op, const struct request *request)
{
    struct ns_object object;
    struct ns_version_plan plan;
    enum gfs_err err = plan_version(op, request, &object, &plan);
    if (err == GFS_OK) {
        err = service_version_check(op, request, &object, &plan);
    }
    return err == GFS_OK ? service_version_prepare(op->service, &object, &plan) : err;
}

static enum gfs_err check(struct op *op, struct request *request)
{
    const Gfs__PublishRequest *msg = request->msg;
    const struct ns_resolved *at = target_of(request);
    struct inode *file = NULL;
    enum gfs_err err = removed_of(request) != NULL ? check_removed(op, request) : GFS_OK;
    if (err != GFS_OK) {
        return err;
    }
    err = ns_inode_live(request->ns, msg->inode, &file);
    if (err == GFS_OK) {
        err = ns_publish_check(request->ns, file, at, msg->replace);
    }
    if (err == GFS_ERR_NOT_FOUND && msg->parents && ns_resolved_missing(at) > 1) {
        err = GFS_OK;
    }
    return err == GFS_OK && msg->as_version ? check_version(op, request) : err;
}

/* A retry gets no attributes if the file is gone by then. */
static enum gfs_err set_reply(struct op *op, struct request *request)
{
    Gfs__PublishReply *reply = op->reply;
    if (request->file.inode != NULL) {
        reply->attr = op_make_attr(op, request->file.inode);
    }
    if (((const Gfs__PublishRequest *)request->msg)->as_version) {
        reply->version =
            service_version_reply(op, request, object_serial(service_version_seed(request)));
    }
    return GFS_OK;
}

/* New directories have the default mode, and without credentials the file's owner. */
static enum gfs_err make_parents(struct op *op, const struct request *request, int64_t now_ms,
                                 struct ns_resolved *inout_at)
{
    struct inode_attr attr;
    ns_attr(request->ns, request->file.inode, &attr);
    struct ns_mkdir_args args = {.uid = attr.uid, .gid = attr.gid};
    request_new_owner(request, &args.uid, &args.gid);
    return ns_publish_parents(request->ns, request->file.inode, inout_at, &args, now_ms,
                              service_changes(op->service));
}

static enum gfs_err give_name(struct op *op, struct request *request)
{
    const Gfs__PublishRequest *msg = request->msg;
    const struct ns_resolved *removed = removed_of(request);
    struct ns_resolved at = *target_of(request);
    struct service_bin store;
    enum gfs_err err = msg->parents ? make_parents(op, request, request->now_ms, &at) : GFS_OK;
    if (err != GFS_OK) {
        return err;
    }
    return ns_publish_instead(request->ns, request->file.inode, &at, msg->replace,
                              removed != NULL ? removed->inode : NULL,
                              service_bin(op, &at, false, &store), request->now_ms,
                              service_changes(op->service));
}

static enum gfs_err add_version(struct op *op, struct request *request)
{
    struct ns_object object;
    struct ns_version_plan plan;
    enum gfs_err err = plan_version(op, request, &object, &plan);
    if (err != GFS_OK) {
        return err;
    }
    struct object_identity identity = ns_identify(request->ns, request->file.inode);
    identity.id = plan.id;
    err = ns_identity_fix(request->ns, request->file.inode, &identity, request->now_ms,
                          service_changes(op->service));
    return err == GFS_OK ? service_version_apply(op, request, &object, &plan, give_name) : err;
}

/* If the commit succeeds and the publish then fails, the commit stays, in a file without a name. */
static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__PublishRequest *msg = request->msg;
    const struct ns_resolved *removed = removed_of(request);
    int64_t now_ms = request->now_ms;
    struct publish_attrs attrs;
    enum gfs_err err = publish_attrs_prepare(op, request, &attrs);
    if (err == GFS_OK && msg->commit != NULL) {
        err = msg->commit->inode != 0 && msg->commit->inode != msg->inode
                  ? GFS_ERR_INVAL
                  : service_commit(op, request->file.inode, msg->commit, now_ms);
    }
    if (err == GFS_OK && !msg->as_version) {
        err = give_name(op, request);
    }
    publish_attrs_end(op, request, &attrs, err == GFS_OK, now_ms);
    request->result.inode = msg->inode;
    if (err == GFS_OK && msg->as_version) { /* its id goes into one of those attributes */
        err = add_version(op, request);
    }
    if (err == GFS_OK && removed != NULL) {
        /* Only a lack of memory fails here. The directory then stays, and the file is published. */
        enum gfs_err ignored = ns_remove(request->ns, removed, false, true, NULL, now_ms,
                                         service_changes(op->service));
        (void)ignored;
    }
    return err == GFS_OK ? set_reply(op, request) : err;
}

const struct request_type request_publish = {
    .flags = REQUEST_GROWS_FILE | REQUEST_UNLINKS,
    .parse = parse,
    .authorize_below = service_authorize_removal,
    .replay = set_reply,
    .check = check,
    .apply = apply,
};
