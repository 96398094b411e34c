/*
 * Permission checks on a whole tree that is to be removed, changed or copied: it is checked in
 * slices, inode by inode, before the request is handled or refused.
 *
 *   request --> look --slices--> all may be done --> the path and its rights once more --> handler
 *                ^                                        |
 *                +------- the path leads elsewhere -------+
 *
 * Other requests change names and permissions between slices. An inode that enters the tree or gets
 * new permissions is checked at that moment, under each of its names (service_tree_changed); if it
 * is a directory with entries, the walk restarts. So everything the handler finds has been
 * checked, in the same turn of the loop or before. If the tree keeps changing, the request ends at
 * its deadline.
 */
#include <assert.h>
#include <stdlib.h>
#include <utlist.h>

#include "common/process/process.h"
#include "service_op.h"

#define TREE_SLICE 1000u
#define TREES_MAX  16u /* at once */

struct service_tree {
    struct service_work work;
    struct service *service;
    struct rpc_request *request;
    service_tree_done_fn *done;
    struct ns_user user;
    struct ns_walk walk;
    const char *refused; /* the reason; NULL: not refused */
    struct service_tree *prev, *next;
};

static enum ns_visit check(struct service_tree *tree, const struct inode *dir,
                           const struct inode *inode)
{
    const struct request_type *type = request_type_of(tree->request->type);
    const char *why = type->authorize_below(tree->service->parts.ns, &tree->user, dir, inode,
                                            inode_id(inode) == tree->walk.top);
    if (why != NULL) {
        tree->refused = why;
    }
    return why == NULL ? NS_VISIT_ON : NS_VISIT_STOP;
}

static enum ns_visit visit(void *arg, struct inode *inode)
{
    struct service_tree *tree = arg;
    return check(tree, ns_dentry_dir(tree->service->parts.ns, tree->walk.at), inode);
}

/* ---- the request --------------------------------------------------------------------------- */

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

static void pass(struct service_tree *take_tree)
{
    struct service *service = take_tree->service;
    service_tree_done_fn *done = take_tree->done;
    uint64_t top_id = take_tree->walk.top;
    done(service, let_go(take_tree), top_id);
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

void service_tree_authorize(struct service *service, struct rpc_request *take_request,
                            const struct inode *top, service_tree_done_fn *done)
{
    assert(request_type_of(take_request->type)->authorize_below != NULL);
    size_t count;
    struct service_tree *tree;
    DL_COUNT(service->trees, tree, count);
    tree = count < TREES_MAX ? calloc(1, sizeof(*tree)) : NULL;
    if (tree == NULL) {
        service_refuse(take_request, GFS_ERR_BUSY, "too many trees are being checked");
        return;
    }
    tree->work.slice = slice;
    tree->work.stop = stop;
    tree->service = service;
    tree->request = take_request;
    tree->done = done;
    tree->user = service_user(take_request);
    ns_walk_init(&tree->walk, inode_id(top));
    DL_APPEND(service->trees, tree);
    service_work_begin(service, &tree->work);
}

void service_tree_changed(struct service *service, struct inode *inode)
{
    const struct namespace *ns = service->parts.ns;
    struct service_tree *tree;
    DL_FOREACH (service->trees, tree) {
        if (tree->refused != NULL || !ns_is_below(service->parts.ns, inode, tree->walk.top)) {
            continue;
        }
        /* The directories that are made for a new file need no new walk. */
        struct inode *last = inode;
        while (ns_only_entry(ns, last) != NULL) {
            last = ns_only_entry(ns, last);
        }
        if (ns_is_populated(last)) {
            uint64_t top = tree->walk.top;
            ns_walk_release(&tree->walk);
            ns_walk_init(&tree->walk, top);
            continue;
        }
        for (struct inode *at = inode; at != NULL && tree->refused == NULL;
             at = ns_only_entry(ns, at)) {
            const struct inode *dir = NULL;
            for (uint32_t name = 0; ns_next_parent_below(ns, at, tree->walk.top, &name, &dir);) {
                check(tree, dir, at);
            }
        }
    }
}
