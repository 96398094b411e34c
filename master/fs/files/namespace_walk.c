/*
 * Walks of a tree in slices, parents first and names in byte order, while the tree changes.
 *
 * Between two slices a walk holds no pointer: it remembers the names from its top down to what it
 * visited last, and goes on behind that place even when that is gone. What stays where it is gets
 * visited once; what is moved or made meanwhile is visited or not.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "master/fs/inodes/internal.h"

#define WALK_BATCH_FIRST   8u /* entries taken at once; more as long as it stays in a directory */
#define WALK_BATCH_MAX     64u
#define WALK_NAME_OVERHEAD 2u /* its length, before and behind it */

void ns_walk_init(struct ns_walk *walk, uint64_t top_id)
{
    *walk = (struct ns_walk){.top = top_id};
}

void ns_walk_release(struct ns_walk *walk)
{
    free(walk->path);
    walk->path = NULL;
}

/* Room for one more name, so that walk_push cannot fail. */
static enum gfs_err walk_reserve(struct ns_walk *walk)
{
    size_t need = walk->path_bytes + GFS_NAME_MAX_BYTES + WALK_NAME_OVERHEAD;
    return ARRAY_RESERVE(walk->path, walk->path_cap, need) ? GFS_OK : GFS_ERR_NO_MEMORY;
}

static void walk_set(uint8_t *at, const struct path_name *name)
{
    at[0] = (uint8_t)name->len_bytes;
    memcpy(at + 1, name->data, name->len_bytes);
    at[1 + name->len_bytes] = (uint8_t)name->len_bytes;
}

static void walk_push(struct ns_walk *walk, const struct path_name *name)
{
    walk_set(walk->path + walk->path_bytes, name);
    walk->path_bytes += name->len_bytes + WALK_NAME_OVERHEAD;
}

static struct path_name walk_last(const struct ns_walk *walk)
{
    uint32_t len_bytes = walk->path[walk->path_bytes - 1];
    return (struct path_name){walk->path + walk->path_bytes - 1 - len_bytes, len_bytes};
}

static void walk_pop(struct ns_walk *walk)
{
    walk->path_bytes -= walk->path[walk->path_bytes - 1] + WALK_NAME_OVERHEAD;
}

/* The directory in which the walk goes on: behind the last name of its path when walk->over, else
 * at its first entry. */
static struct inode *walk_resume(const struct namespace *ns, struct ns_walk *walk,
                                 struct inode *top)
{
    struct inode *dir = top;
    for (size_t at = 0; at < walk->path_bytes;) {
        struct path_name name = {walk->path + at + 1, walk->path[at]};
        struct inode *inode = entries_find(ns, dir, &name);
        at += name.len_bytes + WALK_NAME_OVERHEAD;
        bool is_last = at == walk->path_bytes;
        if (inode == NULL || !inode->is_dir || (is_last && walk->over)) {
            walk->path_bytes = at;
            walk->over = true;
            return dir;
        }
        dir = inode;
    }
    assert(!walk->over);
    return dir;
}

/* Visits entries of the directory until one is to be gone into, which is returned then. */
static struct inode *walk_entries(struct ns_walk *walk, const struct namespace *ns,
                                  struct dentry *const *entries, size_t count, uint32_t *inout_max,
                                  ns_visit_fn *visit, void *arg, bool *ret_stop)
{
    for (size_t i = 0; i < count; i++) {
        if (*inout_max == 0) {
            *ret_stop = true;
            return NULL;
        }
        struct path_name name = dentry_name(ns, entries[i]);
        struct inode *inode = dentry_inode(ns, entries[i]);
        walk->at = entries[i];
        enum ns_visit next = visit(arg, inode);
        if (next == NS_VISIT_STOP) {
            *ret_stop = true;
            return NULL;
        }
        (*inout_max)--;
        if (walk->over) {
            walk_pop(walk);
        }
        walk_push(walk, &name);
        walk->over = next != NS_VISIT_ON || !ns_is_populated(inode);
        if (!walk->over) {
            return inode;
        }
    }
    return NULL;
}

static enum gfs_err walk_below(const struct namespace *ns, struct ns_walk *walk, struct inode *top,
                               uint32_t max, ns_visit_fn *visit, void *arg, bool *ret_more)
{
    struct inode *dir = walk_resume(ns, walk, top);
    struct dentry *entries[WALK_BATCH_MAX];
    uint32_t batch = WALK_BATCH_FIRST;
    bool stop = false;
    while (!stop) {
        enum gfs_err err = walk_reserve(walk);
        if (err != GFS_OK) {
            return err;
        }
        struct path_name last = walk->over ? walk_last(walk) : (struct path_name){0};
        size_t count = entries_list(ns, dir, walk->over ? &last : NULL, entries, batch);
        if (count > 0) {
            struct inode *into = walk_entries(walk, ns, entries, count, &max, visit, arg, &stop);
            batch = into != NULL ? WALK_BATCH_FIRST : WALK_BATCH_MAX;
            dir = into != NULL ? into : dir;
            continue;
        }
        if (dir == top) {
            *ret_more = false;
            return GFS_OK;
        }
        if (walk->over) {
            walk_pop(walk);
        }
        walk->over = true;
        dir = inode_parent(ns, dir);
        batch = WALK_BATCH_FIRST;
    }
    *ret_more = true;
    return GFS_OK;
}

enum gfs_err ns_walk_run(const struct namespace *ns, struct ns_walk *walk, uint32_t max,
                         ns_visit_fn *visit, void *arg, bool *ret_more)
{
    struct inode *top = inode_find(ns, walk->top);
    if (top == NULL || (!walk->in_trash && ns_is_removed(ns, top))) {
        return GFS_ERR_STALE_HANDLE;
    }
    if (!walk->begun) {
        walk->at = inode_dentry(ns, top);
        enum ns_visit next = visit(arg, top);
        if (next == NS_VISIT_STOP) {
            *ret_more = true;
            return GFS_OK;
        }
        walk->begun = true;
        walk->ended = next == NS_VISIT_OVER;
    }
    if (walk->ended || !top->is_dir) {
        *ret_more = false;
        return GFS_OK;
    }
    return walk_below(ns, walk, top, max, visit, arg, ret_more);
}

/* ---- places -------------------------------------------------------------------------------- */
enum gfs_err ns_place_init(struct ns_place *ret_place, const struct namespace *ns, uint64_t top_id,
                           const struct dentry *dentry)
{
    size_t bytes = 0;
    for (const struct dentry *at = dentry; dentry_inode(ns, at)->id != top_id;
         at = dentry_above(ns, at)) {
        bytes += at->name_bytes + WALK_NAME_OVERHEAD;
    }
    uint8_t *path = malloc(bytes + 1);
    if (path == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    *ret_place = (struct ns_place){.path = path, .path_bytes = bytes};
    for (const struct dentry *at = dentry; dentry_inode(ns, at)->id != top_id;
         at = dentry_above(ns, at)) {
        struct path_name name = dentry_name(ns, at);
        bytes -= name.len_bytes + WALK_NAME_OVERHEAD;
        walk_set(path + bytes, &name);
    }
    return GFS_OK;
}

void ns_place_release(struct ns_place *place)
{
    free(place->path);
    place->path = NULL;
}

bool ns_place_next(const struct ns_place *place, size_t *inout_at, struct path_name *ret_name)
{
    if (*inout_at >= place->path_bytes) {
        return false;
    }
    *ret_name = (struct path_name){place->path + *inout_at + 1, place->path[*inout_at]};
    *inout_at += ret_name->len_bytes + WALK_NAME_OVERHEAD;
    return true;
}

enum ns_order ns_walk_order(const struct ns_walk *walk, const struct ns_place *place)
{
    const struct ns_place last = {walk->path, walk->path_bytes};
    size_t at = 0;
    size_t last_at = 0;
    struct path_name name;
    struct path_name other;
    if (!walk->begun) {
        return NS_ORDER_AHEAD;
    }
    while (ns_place_next(place, &at, &name)) {
        if (!ns_place_next(&last, &last_at, &other)) {
            return walk->over ? NS_ORDER_PASSED : NS_ORDER_AHEAD;
        }
        int order = path_name_compare(&name, &other);
        if (order != 0) {
            return order < 0 ? NS_ORDER_PASSED : NS_ORDER_AHEAD;
        }
    }
    return last_at == last.path_bytes && walk->over ? NS_ORDER_PASSED : NS_ORDER_WITHIN;
}
