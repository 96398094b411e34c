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

#include "pipeline.h"

#define TREE_SLICE 1000u
#define TREES_MAX  16u /* at once */

struct service_tree {
    struct service_work work;
    struct service *service;
    struct rpc_request *request;
    struct ns_user user;
    struct ns_walk walk;
    const char *refused; /* the reason; NULL: not refused */
    struct service_tree *prev, *next;
};

struct service_trees {
    struct service_tree *list; /* the checks under way */
};

static enum ns_visit check(struct service_tree *tree, const struct inode *dir,
                           const struct inode *inode)
{
    const struct request_type *type = request_type_of(tree->request->type);
    const char *why = type->authorize_below(service_ns(tree->service), &tree->user, dir, inode,
                                            inode_id(inode) == tree->walk.top);
    if (why != NULL) {
        tree->refused = why;
    }
    return why == NULL ? NS_VISIT_ON : NS_VISIT_STOP;
}

static enum ns_visit visit(void *arg, struct inode *inode)
{
    struct service_tree *tree = arg;
    return check(tree, ns_dentry_dir(service_ns(tree->service), tree->walk.at), inode);
}

/* ---- the request --------------------------------------------------------------------------- */

static struct rpc_request *let_go(struct service_tree *take_tree)
{
    struct rpc_request *request = take_tree->request;
    DL_DELETE(module_tree_check(take_tree->service)->list, take_tree);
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
    uint64_t top_id = take_tree->walk.top;
    /* Meanwhile the path may lead elsewhere, or have other permissions. */
    pipeline_continue(service, let_go(take_tree), top_id, NULL);
}

static void slice(struct service_work *work)
{
    struct service_tree *tree = (struct service_tree *)work;
    bool more = false;
    enum gfs_err err =
        ns_walk_run(service_ns(tree->service), &tree->walk, TREE_SLICE, visit, tree, &more);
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

static void begin(struct service *service, struct rpc_request *take_request,
                  const struct inode *top)
{
    assert(request_type_of(take_request->type)->authorize_below != NULL);
    size_t count;
    struct service_tree *tree;
    DL_COUNT(module_tree_check(service)->list, tree, count);
    tree = count < TREES_MAX ? calloc(1, sizeof(*tree)) : NULL;
    if (tree == NULL) {
        service_refuse(take_request, GFS_ERR_BUSY, "too many trees are being checked");
        return;
    }
    tree->work.slice = slice;
    tree->work.stop = stop;
    tree->service = service;
    tree->request = take_request;
    tree->user = service_user(take_request);
    ns_walk_init(&tree->walk, inode_id(top));
    DL_APPEND(module_tree_check(service)->list, tree);
    service_work_begin(service, &tree->work);
}

static void guard(struct service *service, struct request *request)
{
    bool is_checked = request->recursive && request->user.ids != NULL;
    assert(!is_checked || request->path_count > 0);
    const struct inode *top = is_checked ? request->paths[0].at.inode : NULL;
    if (top == NULL || !ns_is_populated(top) || inode_id(top) == request->checked_top) {
        pipeline_proceed(service, request);
    } else {
        begin(service, request->rpc, top);
    }
}

bool service_tree_check_covers(const struct service *service, const struct inode *inode)
{
    const struct service_tree *tree;
    DL_FOREACH (module_tree_check(service)->list, tree) {
        if (ns_is_below(service_ns(service), inode, tree->walk.top)) {
            return true;
        }
    }
    return false;
}

void service_tree_changed(struct service *service, struct inode *inode)
{
    const struct namespace *ns = service_ns(service);
    struct service_tree *tree;
    DL_FOREACH (module_tree_check(service)->list, tree) {
        if (tree->refused != NULL || !ns_is_below(service_ns(service), inode, tree->walk.top)) {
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

static void name_added(struct service *service, const struct ns_resolved *before)
{
    struct inode *added[2];
    size_t count =
        module_tree_check(service)->list != NULL ? service_added_inodes(service, before, added) : 0;
    for (size_t i = 0; i < count; i++) {
        service_tree_changed(service, added[i]);
    }
}

const struct master_module tree_check_module = {
    .state_bytes = sizeof(struct service_trees),
    .guard = guard,
    .name_added = name_added,
};
