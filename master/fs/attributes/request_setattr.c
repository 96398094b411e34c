/*
 * SETATTR. Owner, mode and time of one inode change at once. A new goal (a file may have many
 * chunks) and all recursive changes run in slices. Each slice is a separate journal change; after a
 * restart in the middle, the client's retry does the rest.
 */
#include <assert.h>
#include <stdlib.h>

#include "attributes.h"
#include "master/chunks/coding/coding_module.h"
#include "master/chunks/lease/lease_module.h"
#include "master/chunks/write/write.h"
#include "master/fs/retention/retention_module.h"
#include "master/fs/snapshots/snapshots.h"

#define GOAL_SLICE 1000u
#define GOALS_MAX  16u /* at once */

struct goal_work {
    struct service_work work;
    struct op *op;
    struct ns_goal change;
};

/* inode: whose attributes to show, or NULL. */
static void set_reply(struct op *op, uint64_t changed, const struct inode *inode)
{
    Gfs__SetattrReply *reply = op->reply;
    reply->changed = changed;
    reply->attr = inode != NULL ? op_make_attr(op, inode) : NULL;
}

/* ---- goals --------------------------------------------------------------------------------- */

static void goal_end(struct goal_work *take_goal, enum gfs_err err)
{
    struct op *op = take_goal->op;
    uint64_t changed = take_goal->change.changed;
    service_work_end(op->service, &take_goal->work);
    bool recursive = take_goal->change.recursive;
    struct inode *top = NULL;
    if (err != GFS_ERR_STOPPING &&
        ns_inode(service_ns(op->service), take_goal->change.walk.top, &top) == GFS_OK &&
        recursive) {
        service_rights_changed(op->service, top);
    }
    ns_goal_release(&take_goal->change);
    free(take_goal);
    if (err == GFS_OK) {
        set_reply(op, changed, recursive ? NULL : top);
        op_commit(op);
    } else {
        op_fail(op, err, 0, NULL);
    }
}

static void goal_slice(struct service_work *work)
{
    struct goal_work *goal = (struct goal_work *)work;
    struct service *service = goal->op->service;
    bool more = false;
    if (service_snapshot_overlaps(service, goal->change.walk.top, false) ||
        ns_rollback(service_ns(service)) != NULL || service_rights_full(service)) {
        return; /* retried on its next turn */
    }
    enum gfs_err err = goal->op->request->deadline_ms <= loop_now_ms()
                           ? GFS_ERR_TIMEOUT
                           : ns_goal_run(service_ns(service), &goal->change, GOAL_SLICE,
                                         service_wall_ms(), service_changes(service), &more);
    service_save(service);
    if (goal->change.goal != 0) {
        service_convert_policies_changed(service);
    }
    if (err == GFS_ERR_STALE_HANDLE) {
        err = GFS_ERR_NOT_FOUND; /* removed meanwhile */
    }
    if (err != GFS_OK || !more) {
        goal_end(goal, err);
    }
}

static void goal_stop(struct service_work *work)
{
    goal_end((struct goal_work *)work, GFS_ERR_STOPPING);
}

static void begin_goal(struct op *op, const struct request *request)
{
    const Gfs__SetattrRequest *msg = request->msg;
    struct service *service = op->service;
    service_save(service);
    struct goal_work *goal =
        service_work_count(service, goal_slice) < GOALS_MAX ? calloc(1, sizeof(*goal)) : NULL;
    if (goal == NULL) {
        op_fail(op, GFS_ERR_BUSY, 0, "too many trees are being changed");
        return;
    }
    goal->work.slice = goal_slice;
    goal->work.stop = goal_stop;
    goal->op = op;
    ns_goal_init(&goal->change, inode_id(request->paths[0].at.inode), msg->set_goal ? msg->goal : 0,
                 msg->recursive);
    if (msg->recursive) {
        enum gfs_err err = service_setattr_args(request, msg, &goal->change.attr);
        assert(err == GFS_OK); /* as in `check` */
    }
    goal->change.user = request->user.ids;
    service_work_begin(service, &goal->work);
}

/* ---- the request --------------------------------------------------------------------------- */

static bool follows_posix(const Gfs__SetattrRequest *msg)
{
    return !msg->recursive && service_setattr_is_posix(msg);
}

static void parse(struct request *request)
{
    const Gfs__SetattrRequest *msg = request->msg;
    request_add_path_at(request, msg->base_inode, msg->path, msg->follow,
                        follows_posix(msg) ? NS_ACCESS_STAT : NS_ACCESS_OWNER,
                        REQUEST_CHANGES_INODE);
    request->recursive = msg->recursive;
    if (msg->commit != NULL) {
        request->file = (struct request_file){.access = REQUEST_FILE_WRITE, .id = msg->base_inode};
        request->change.write = REQUEST_COMMITS;
    } else if (msg->retention == NULL) { /* a mount must know of that before it removes the file */
        request->flags |= REQUEST_KEEPS_DATA;
    }
    if (msg->commit == NULL && !msg->recursive && !msg->set_goal) {
        request->op_id = msg->op_id;
        request->flags |= msg->retention != NULL ? 0 : REQUEST_REPLAYABLE;
    }
    request->change.mtime.is_set = msg->set_mtime || msg->mtime != NULL || msg->mtime_now;
    request->change.mtime.is_now = msg->mtime_now;
    request->change.mtime.ms = msg->mtime_ms;
    request->change.mtime.exact = msg->mtime;
}

static enum gfs_err replay(struct op *op, struct request *request)
{
    struct inode *inode = NULL;
    enum gfs_err err = ns_inode(request->ns, request->result.inode, &inode);
    if (err == GFS_OK) {
        set_reply(op, 1, inode);
    }
    return err;
}

/* A user cannot change the owner, and can set only a group that they belong to. */
static enum gfs_err authorize(struct request *request)
{
    const Gfs__SetattrRequest *msg = request->msg;
    const struct inode *inode = request->paths[0].at.inode;
    if (follows_posix(msg)) {
        enum gfs_err err = request_authorize_targets(request);
        return err == GFS_OK && inode != NULL ? service_setattr_authorize(request, inode, msg)
                                              : err;
    }
    if ((msg->set_uid && !ns_may_set_uid(&request->user, msg->uid)) ||
        (msg->set_gid && !ns_may_set_gid(&request->user, msg->gid))) {
        return GFS_ERR_ACCESS;
    }
    return request_authorize_targets(request);
}

static const char *authorize_below(const struct namespace *ns, const struct ns_user *user,
                                   const struct inode *dir, const struct inode *inode, bool is_top)
{
    return ns_owns(ns, user, inode) ? NULL : SERVICE_FOREIGN_FILE;
}

/* True if the request sets default ACL entries on a file; only directories have them. */
static bool gives_file_defaults(const struct service *service, const struct inode *inode,
                                const Gfs__SetattrRequest *msg)
{
    struct inode_attr attr;
    size_t i = 0;
    while (i < msg->n_acl &&
           ((acl_kind(msg->acl[i]) & ACL_DEFAULT) == 0 || (msg->acl[i] & ACL_REMOVE) != 0)) {
        i++;
    }
    ns_attr(service_ns(service), inode, &attr);
    return i < msg->n_acl && !msg->recursive && attr.type != INODE_DIR;
}

static enum gfs_err check(struct op *op, struct request *request)
{
    const Gfs__SetattrRequest *msg = request->msg;
    const struct ns_resolved *at = &request->paths[0].at;
    struct ns_setattr_args args;
    if (service_setattr_args(request, msg, &args) != GFS_OK ||
        (msg->set_goal && (msg->goal < 1 || msg->goal > GFS_GOAL_MAX)) ||
        (msg->recursive && (args.set_mtime || args.set_atime))) {
        return GFS_ERR_INVAL;
    }
    if (at->err == GFS_OK && msg->commit != NULL &&
        (at->inode != request->file.inode || msg->recursive || msg->set_goal)) {
        return op_refuse(op, GFS_ERR_INVAL,
                         "a commit needs an empty path, and no recursion or goal");
    }
    if (at->err == GFS_OK && gives_file_defaults(op->service, at->inode, msg)) {
        return op_refuse(op, GFS_ERR_INVAL, "only directories can have default ACL entries");
    }
    return at->err == GFS_OK && msg->retention != NULL ? retention_check_setattr(op, request)
                                                       : at->err;
}

static enum gfs_err set_attributes(struct op *op, struct request *request)
{
    const Gfs__SetattrRequest *msg = request->msg;
    struct inode *inode = request->paths[0].at.inode;
    request->result.inode = inode_id(inode);
    struct ns_draft draft;
    enum gfs_err err = service_setattr_draft(request, inode, msg, &draft);
    if (err == GFS_OK && msg->retention != NULL) {
        err = retention_draft_setattr(op, request, &draft);
    }
    if (request->postponed) {
        ns_draft_release(&draft);
        return GFS_OK;
    }
    const struct ns_setattr_args *args = &draft.args;
    bool sets = err == GFS_OK &&
                (ns_sets_rights(args) || args->set_mtime || args->set_atime || args->rare != NULL);
    if (sets && !msg->recursive) {
        err = service_attrs_set(op, request, inode, &draft);
    } else if (sets && service_rights_full(op->service)) {
        err = GFS_ERR_BUSY;
    }
    ns_draft_release(&draft);
    if (msg->set_goal || (sets && msg->recursive)) {
        request->then = begin_goal;
    } else if (err == GFS_OK) {
        set_reply(op, sets, msg->recursive ? NULL : inode);
    }
    return err;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__SetattrRequest *msg = request->msg;
    if (msg->commit == NULL) {
        return set_attributes(op, request);
    }
    struct inode *inode = request->file.inode;
    Gfs__CommitReply *commit = op_make_message(op, &gfs__commit_reply__descriptor);
    if (commit == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    commit->change_before = ns_change(request->ns, inode);
    enum gfs_err err = service_commit(op, inode, msg->commit, service_wall_ms());
    if (err == GFS_OK) {
        err = set_attributes(op, request);
    }
    if (err == GFS_OK) {
        service_committed(request, msg->commit, commit);
        ((Gfs__SetattrReply *)op->reply)->commit = commit;
    }
    return err;
}

const struct request_type request_setattr = {
    .flags = REQUEST_GROWS_FILE,
    .parse = parse,
    .authorize = authorize,
    .authorize_below = authorize_below,
    .replay = replay,
    .check = check,
    .apply = apply,
};
