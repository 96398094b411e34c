/*
 * Permission checks on a whole tree that is to be removed, changed or copied: it is checked in
 * slices, inode by inode, before the request is handled or refused.
 *
 *   request --> look --slices--> all may be done --> the path and its rights once more --> handler
 *                ^                                        |
 *                +------- the path leads elsewhere -------+
 *
 * Other requests change names and permissions between slices. An inode that enters the tree or gets
 * new permissions is checked at that moment (service_tree_changed); if it is a directory with
 * entries, the walk restarts. So everything the handler finds has been checked, in the same turn of
 * the loop or before. If the tree keeps changing, the request ends at its deadline.
 */
#include <stdlib.h>
#include <utlist.h>

#include "common/process/process.h"
#include "policy.pb-c.h"
#include "service_op.h"

#define TREE_SLICE 1000u
#define TREES_MAX  16u /* at once */

struct service_tree {
    struct service_work work;
    struct service *service;
    struct rpc_request *request;
    service_handler_fn *handler;
    struct ns_user user;
    struct ns_walk walk;
    const char *refused; /* the reason; NULL: not refused */
    struct service_tree *prev, *next;
};

static enum ns_visit visit(void *arg, struct inode *inode)
{
    struct service_tree *tree = arg;
    const struct namespace *ns = tree->service->parts.ns;
    const char *why = "a file below it belongs to another user";
    bool may = false;
    switch (tree->request->type) {
    case GFS_MSG_REMOVE:
        may = ns_may_take(ns, &tree->user, inode);
        break;
    case GFS_MSG_SNAPSHOT:
        may = ns_access_file(ns, &tree->user, inode_id(inode), false) == GFS_OK;
        why = may ? SERVICE_SNAPSHOT_STAYS : "you may not read a file below it";
        may = may &&
              (inode_id(inode) == tree->walk.top || ns_could_take(ns, &tree->user, NULL, inode));
        break;
    default:
        may = ns_owns(ns, &tree->user, inode);
    }
    if (!may) {
        tree->refused = why;
    }
    return may ? NS_VISIT_ON : NS_VISIT_STOP;
}

/* ---- the request --------------------------------------------------------------------------- */

/* The path of the tree's top; NULL if the request is not for a whole tree. */
static const ProtobufCBinaryData *tree_of(const struct rpc_request *request)
{
    if (request->type == GFS_MSG_REMOVE) {
        const Gfs__RemoveRequest *msg = (const void *)request->msg;
        return msg->recursive ? &msg->path : NULL;
    }
    if (request->type == GFS_MSG_SETATTR) {
        const Gfs__SetattrRequest *msg = (const void *)request->msg;
        return msg->recursive ? &msg->path : NULL;
    }
    if (request->type == GFS_MSG_SNAPSHOT) {
        const Gfs__SnapshotRequest *msg = (const void *)request->msg;
        return &msg->from;
    }
    return NULL;
}

/* NULL: there is nothing below the path to check. */
static struct inode *find_top(const struct service *service, const struct rpc_request *request)
{
    const ProtobufCBinaryData *path = tree_of(request);
    struct inode *top;
    if (path == NULL || ns_lookup(service->parts.ns, path->data, path->len, &top) != GFS_OK ||
        !ns_is_populated(top)) {
        return NULL;
    }
    return top;
}

static struct rpc_request *let_go(struct service_tree *take_tree)
{
    struct rpc_request *request = take_tree->request;
    DL_DELETE(take_tree->service->trees, take_tree);
    service_work_end(take_tree->service, &take_tree->work);
    ns_walk_release(&take_tree->walk);
    free(take_tree);
    return request;
}

static void refuse(struct service_tree *take_tree, enum gfs_err err)
{
    const char *detail = take_tree->refused;
    struct service *service = take_tree->service;
    if (err == GFS_ERR_STOPPING) {
        service_refuse(let_go(take_tree), err, NULL);
    } else {
        service_fail(service, let_go(take_tree), err, err == GFS_ERR_ACCESS ? detail : NULL);
    }
}

/* The whole tree passed: checks the path again, then runs the handler. */
static void pass(struct service_tree *take_tree)
{
    struct service *service = take_tree->service;
    service_handler_fn *handler = take_tree->handler;
    uint64_t looked_at = take_tree->walk.top;
    struct rpc_request *request = let_go(take_tree);
    if (!service_authorize(service, request)) {
        return;
    }
    const struct inode *top = find_top(service, request);
    if (top != NULL && inode_id(top) != looked_at &&
        service_looks_at_tree(service, request, handler)) {
        return;
    }
    service->request_us = clock_now_us();
    handler(service, request);
}

static void slice(struct service_work *work)
{
    struct service_tree *tree = (struct service_tree *)work;
    bool more = false;
    enum gfs_err err =
        ns_walk_run(tree->service->parts.ns, &tree->walk, TREE_SLICE, visit, tree, &more);
    if (tree->request->deadline_ms <= loop_now_ms()) {
        refuse(tree, GFS_ERR_TIMEOUT);
    } else if (tree->refused != NULL) {
        refuse(tree, GFS_ERR_ACCESS);
    } else if (err == GFS_ERR_STALE_HANDLE || (err == GFS_OK && !more)) {
        pass(tree);
    } else if (err != GFS_OK) {
        refuse(tree, err);
    }
}

static void stop(struct service_work *work)
{
    refuse((struct service_tree *)work, GFS_ERR_STOPPING);
}

bool service_looks_at_tree(struct service *service, struct rpc_request *request,
                           service_handler_fn *handler)
{
    struct ns_user user = service_user(request);
    const struct inode *top = user.ids != NULL ? find_top(service, request) : NULL;
    if (top == NULL) {
        return false;
    }
    size_t count;
    struct service_tree *tree;
    DL_COUNT(service->trees, tree, count);
    tree = count < TREES_MAX ? calloc(1, sizeof(*tree)) : NULL;
    if (tree == NULL) {
        service_refuse(request, GFS_ERR_BUSY, "too many trees are being checked");
        return true;
    }
    tree->work.slice = slice;
    tree->work.stop = stop;
    tree->service = service;
    tree->request = request;
    tree->handler = handler;
    tree->user = user;
    ns_walk_init(&tree->walk, inode_id(top));
    DL_APPEND(service->trees, tree);
    service_work_begin(service, &tree->work);
    return true;
}

void service_tree_changed(struct service *service, struct inode *inode)
{
    struct service_tree *tree;
    DL_FOREACH (service->trees, tree) {
        if (tree->refused != NULL || !ns_is_below(service->parts.ns, inode, tree->walk.top)) {
            continue;
        }
        if (ns_is_populated(inode)) {
            uint64_t top = tree->walk.top;
            ns_walk_release(&tree->walk);
            ns_walk_init(&tree->walk, top);
        } else {
            visit(tree, inode);
        }
    }
}
