/*
 * SETATTR. Owner, mode and time of one inode change at once. A new goal (a file may have many
 * chunks) and all recursive changes run in slices. Each slice is a separate journal change; after a
 * restart in the middle, the client's retry does the rest.
 */
#include <stdlib.h>

#include "master/service/chunks/chunks.h"
#include "names.h"

#define GOAL_SLICE 1000u
#define GOALS_MAX  16u /* at once */

struct goal_work {
    struct service_work work;
    struct op *op;
    struct ns_goal change;
};

static void answer(struct op *op, uint64_t changed)
{
    Gfs__SetattrReply *reply = op_alloc(op, 1, sizeof(*reply));
    if (reply != NULL) {
        gfs__setattr_reply__init(reply);
        reply->changed = changed;
        op->reply = &reply->base;
    }
    op_commit(op);
}

/* ---- goals --------------------------------------------------------------------------------- */

static void goal_end(struct goal_work *take_goal, enum gfs_err err)
{
    struct op *op = take_goal->op;
    uint64_t changed = take_goal->change.changed;
    op->service->goal_count--;
    service_work_end(op->service, &take_goal->work);
    struct inode *top;
    if (err != GFS_ERR_STOPPING && take_goal->change.recursive &&
        ns_inode(op->service->parts.ns, take_goal->change.walk.top, &top) == GFS_OK) {
        service_rights_changed(op->service, top);
    }
    ns_goal_release(&take_goal->change);
    free(take_goal);
    if (err == GFS_OK) {
        answer(op, changed);
    } else {
        op_fail(op, err, 0, NULL);
    }
}

static void goal_slice(struct service_work *work)
{
    struct goal_work *goal = (struct goal_work *)work;
    struct service *service = goal->op->service;
    bool more = false;
    if (service_snapshot_overlaps(service, goal->change.walk.top) || service_rights_full(service)) {
        return; /* retried on its next turn */
    }
    enum gfs_err err = goal->op->request->deadline_ms <= loop_now_ms()
                           ? GFS_ERR_TIMEOUT
                           : ns_goal_run(service->parts.ns, &goal->change, GOAL_SLICE,
                                         service_wall_ms(), &service->changes, &more);
    journal_append(service->parts.journal, &service->changes, NULL);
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

/* attr: other attributes to set on the inode and all below it. */
static void begin_goal(struct op *op, uint64_t inode, const Gfs__SetattrRequest *msg,
                       const struct ns_setattr_args *attr)
{
    struct service *service = op->service;
    struct goal_work *goal = service->goal_count < GOALS_MAX ? calloc(1, sizeof(*goal)) : NULL;
    if (goal == NULL) {
        op_fail(op, GFS_ERR_BUSY, 0, "too many trees are being changed");
        return;
    }
    service->goal_count++;
    goal->work.slice = goal_slice;
    goal->work.stop = goal_stop;
    goal->op = op;
    ns_goal_init(&goal->change, inode, msg->set_goal ? msg->goal : 0, msg->recursive);
    goal->change.attr = *attr;
    goal->change.user = service_user(op->request).ids;
    service_work_begin(service, &goal->work);
}

/* ---- the request --------------------------------------------------------------------------- */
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
    ns_attr(service->parts.ns, inode, &attr);
    return i < msg->n_acl && !msg->recursive && attr.type != INODE_DIR;
}

void service_setattr(struct service *service, struct rpc_request *take_request)
{
    const Gfs__SetattrRequest *msg = (const void *)take_request->msg;
    struct op *op = service_is_full(service, take_request) ? NULL : op_new(service, take_request);
    if (op == NULL) {
        return;
    }
    const struct ns_setattr_args args = {
        .set_mtime = msg->set_mtime,
        .mtime_is_exact = msg->mtime_is_exact,
        .set_mode = msg->set_mode,
        .set_uid = msg->set_uid,
        .set_gid = msg->set_gid,
        .mode = msg->mode,
        .mode_keep = msg->mode_keep,
        .mode_x = msg->mode_x,
        .uid = msg->uid,
        .gid = msg->gid,
        .mtime_ms = msg->mtime_ms,
        .acl = msg->acl,
        .acl_count = msg->n_acl,
    };
    bool sets_rights = ns_sets_rights(&args);
    bool sets = sets_rights || msg->set_mtime;
    struct inode *inode;
    bool is_wrong = (msg->set_goal && (msg->goal < 1 || msg->goal > GFS_GOAL_MAX)) ||
                    (msg->set_mode && (msg->mode | msg->mode_x) > NS_MODE_MASK) ||
                    msg->n_acl > ACL_ENTRIES_MAX || (msg->recursive && msg->set_mtime);
    enum gfs_err err = is_wrong
                           ? GFS_ERR_INVAL
                           : ns_lookup(service->parts.ns, msg->path.data, msg->path.len, &inode);
    if (err == GFS_OK && gives_file_defaults(service, inode, msg)) {
        op_fail(op, GFS_ERR_INVAL, 0, "only directories can have default ACL entries");
        return;
    }
    if (err == GFS_OK) {
        err = service_snapshot_touch(service, inode);
    }
    if (err == GFS_OK && sets_rights && service_rights_full(service)) {
        err = GFS_ERR_BUSY;
    }
    if (err == GFS_OK && sets && !msg->recursive) {
        err = ns_setattr(service->parts.ns, inode, &args, service_wall_ms(), &service->changes);
        service_tree_changed(service, inode);
        if (sets_rights) {
            service_rights_changed(service, inode);
        }
    }
    if (err != GFS_OK) {
        changes_clear(&service->changes);
        op_fail(op, err, 0, NULL);
        return;
    }
    if (msg->set_goal || (sets && msg->recursive)) {
        journal_append(service->parts.journal, &service->changes, NULL);
        begin_goal(op, inode_id(inode), msg,
                   msg->recursive ? &args : &(const struct ns_setattr_args){0});
    } else {
        answer(op, sets);
    }
}
