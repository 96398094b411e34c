#include "rebuild_tree.h"

#include <stdlib.h>
#include <uthash.h>

struct node {
    struct rebuild_inode inode; /* first */
    uint64_t name_stamp;
    uint64_t walk; /* the walk that came by last, 0: none; see break_circles */
    struct rebuild_link *links;
    size_t link_count, link_cap;
    UT_hash_handle hh;
};

struct rebuild_tree {
    struct node *nodes;
    struct rebuild_tree_stat stat;
};

enum gfs_err rebuild_tree_new(struct rebuild_tree **ret_tree)
{
    struct rebuild_tree *tree = calloc(1, sizeof(*tree));
    if (tree == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    *ret_tree = tree;
    return GFS_OK;
}

void rebuild_tree_free(struct rebuild_tree *tree)
{
    struct node *node, *next;
    if (tree == NULL) {
        return;
    }
    HASH_ITER (hh, tree->nodes, node, next) {
        HASH_DEL(tree->nodes, node);
        free(node->links);
        free(node);
    }
    free(tree);
}

static struct node *find(const struct rebuild_tree *tree, uint64_t id)
{
    struct node *node;
    HASH_FIND(hh, tree->nodes, &id, sizeof(id), node);
    return node;
}

struct rebuild_inode *rebuild_tree_find(const struct rebuild_tree *tree, uint64_t id)
{
    struct node *node = find(tree, id);
    return node != NULL ? &node->inode : NULL;
}

enum gfs_err rebuild_tree_add(struct rebuild_tree *tree, uint64_t id, bool is_dir, bool hidden,
                              uint64_t stamp, struct rebuild_inode **ret_inode)
{
    struct node *node = calloc(1, sizeof(*node));
    if (node == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    node->inode.id = id;
    node->inode.is_dir = is_dir;
    node->inode.hidden = hidden && id != REBUILD_ROOT;
    node->inode.stamp = stamp;
    node->inode.entry = REBUILD_NO_NAME;
    HASH_ADD(hh, tree->nodes, inode.id, sizeof(node->inode.id), node);
    *ret_inode = &node->inode;
    return GFS_OK;
}

static enum gfs_err make_dir(struct rebuild_tree *tree, uint64_t id)
{
    struct rebuild_inode *inode;
    enum gfs_err err = rebuild_tree_add(tree, id, true, false, 0, &inode);
    if (err == GFS_OK) {
        inode->made = true;
        tree->stat.made++;
    }
    return err;
}

enum gfs_err rebuild_tree_name(struct rebuild_tree *tree, uint64_t parent, uint64_t child,
                               uint64_t stamp, uint64_t number)
{
    struct node *node = find(tree, child);
    if (node == NULL || child == REBUILD_ROOT) {
        tree->stat.names_of_nothing++;
        return GFS_OK;
    }
    const struct node *dir = find(tree, parent);
    bool stale = (node->inode.hidden && stamp < node->inode.stamp) ||
                 (dir != NULL && !dir->inode.is_dir) ||
                 (node->inode.entry != REBUILD_NO_NAME && stamp <= node->name_stamp);
    if (stale) {
        tree->stat.older_names++;
        return GFS_OK;
    }
    enum gfs_err err = dir == NULL ? make_dir(tree, parent) : GFS_OK;
    if (err != GFS_OK) {
        return err;
    }
    tree->stat.older_names += node->inode.entry != REBUILD_NO_NAME;
    node->inode.hidden = false;
    node->inode.parent = parent;
    node->inode.entry = number;
    node->name_stamp = stamp;
    return GFS_OK;
}

enum gfs_err rebuild_tree_hold(struct rebuild_tree *tree, uint64_t id, uint64_t stamp,
                               uint64_t number)
{
    struct node *node = find(tree, id);
    if (node == NULL || id == REBUILD_ROOT) {
        tree->stat.names_of_nothing++;
        return GFS_OK;
    }
    bool named = node->inode.entry != REBUILD_NO_NAME;
    tree->stat.older_names += named;
    if ((node->inode.hidden && stamp < node->inode.stamp) || (named && stamp < node->name_stamp)) {
        tree->stat.older_names += !named;
        return GFS_OK;
    }
    node->inode.hidden = false;
    node->inode.held = true;
    node->inode.parent = 0;
    node->inode.entry = number;
    node->name_stamp = stamp;
    return GFS_OK;
}

static enum gfs_err add_link(struct node *node, const struct rebuild_link *link)
{
    if (node->link_count == node->link_cap) {
        size_t cap = 2 * node->link_cap + 2;
        struct rebuild_link *links = realloc(node->links, cap * sizeof(*links));
        if (links == NULL) {
            return GFS_ERR_NO_MEMORY;
        }
        node->links = links;
        node->link_cap = cap;
    }
    node->links[node->link_count++] = *link;
    return GFS_OK;
}

enum gfs_err rebuild_tree_link(struct rebuild_tree *tree, uint64_t child,
                               const struct rebuild_link *link)
{
    struct node *node = find(tree, child);
    if (node == NULL || node->inode.is_dir) {
        tree->stat.names_of_nothing++;
        return GFS_OK;
    }
    bool in_trash = link->order == REBUILD_IN_TRASH;
    const struct node *dir = in_trash ? NULL : find(tree, link->parent);
    if ((node->inode.hidden && link->stamp < node->inode.stamp) ||
        (dir != NULL && !dir->inode.is_dir)) {
        tree->stat.older_names++;
        return GFS_OK;
    }
    enum gfs_err err = dir == NULL && !in_trash ? make_dir(tree, link->parent) : GFS_OK;
    return err == GFS_OK ? add_link(node, link) : err;
}

/* By order, and the newest first. */
static int compare_links(const void *a, const void *b)
{
    const struct rebuild_link *left = a;
    const struct rebuild_link *right = b;
    if (left->order != right->order) {
        return left->order < right->order ? -1 : 1;
    }
    return (left->stamp < right->stamp) - (left->stamp > right->stamp);
}

/* Decides between the links of a file and a record that says it has one place only. */
static enum gfs_err resolve_links(struct rebuild_tree *tree, struct node *node)
{
    struct rebuild_inode *inode = &node->inode;
    bool has_only = inode->entry != REBUILD_NO_NAME;
    size_t count = 0;
    for (size_t i = 0; i < node->link_count; i++) {
        if (!has_only || node->links[i].stamp > node->name_stamp) {
            node->links[count++] = node->links[i];
        }
    }
    tree->stat.older_names += node->link_count - count;
    node->link_count = count;
    if (count == 0) {
        return GFS_OK;
    }
    tree->stat.older_names += inode->held;
    if (has_only && !inode->held) { /* the first name, whose order was not exported in time */
        const struct rebuild_link first = {inode->parent, 1, node->name_stamp, inode->entry};
        enum gfs_err err = add_link(node, &first);
        if (err != GFS_OK) {
            return err;
        }
    }
    qsort(node->links, node->link_count, sizeof(*node->links), compare_links);
    count = 1;
    for (size_t i = 1; i < node->link_count && count < REBUILD_LINKS_MAX; i++) {
        uint64_t order = node->links[i].order;
        if (order == REBUILD_IN_TRASH || order != node->links[count - 1].order) {
            node->links[count++] = node->links[i];
        }
    }
    tree->stat.older_names += node->link_count - count;
    node->link_count = count;
    inode->linked = true;
    inode->hidden = false;
    inode->held = node->links[0].order == REBUILD_IN_TRASH;
    inode->parent = node->links[0].parent;
    inode->entry = node->links[0].number;
    return GFS_OK;
}

static void take_name(struct node *node)
{
    node->link_count = 0;
    node->inode.linked = false;
    node->inode.entry = REBUILD_NO_NAME;
    node->inode.parent = 0;
}

/* The node of the circle that `node` is in whose name is the oldest. */
static struct node *oldest_of_circle(const struct rebuild_tree *tree, struct node *node)
{
    struct node *oldest = node;
    for (struct node *at = find(tree, node->inode.parent); at != node;
         at = find(tree, at->inode.parent)) {
        oldest = at->name_stamp < oldest->name_stamp ? at : oldest;
    }
    return oldest;
}

/* Up from each node until a walk has been there before: if it was this one, that is a circle. */
static void break_circles(struct rebuild_tree *tree)
{
    uint64_t walk = 0;
    for (struct node *begin = tree->nodes; begin != NULL; begin = begin->hh.next) {
        walk++;
        struct node *at = begin;
        while (at != NULL && at->walk == 0) {
            at->walk = walk;
            at = at->inode.parent != 0 ? find(tree, at->inode.parent) : NULL;
        }
        if (at != NULL && at->walk == walk) {
            take_name(oldest_of_circle(tree, at));
            tree->stat.circles++;
        }
    }
}

/* Takes only the name of each doubtful tree's top; what is below stays in place. */
static void take_doubtful_names(struct rebuild_tree *tree)
{
    for (struct node *node = tree->nodes; node != NULL; node = node->hh.next) {
        const struct node *dir = find(tree, node->inode.parent);
        if (node->inode.doubtful && node->inode.parent != 0 &&
            (dir == NULL || !dir->inode.doubtful)) {
            take_name(node);
        }
    }
}

/* One level in each pass. A copy that has lost its place becomes an ordinary file. */
static void mark_saved(struct rebuild_tree *tree)
{
    for (bool has_marked = true; has_marked;) {
        has_marked = false;
        for (struct node *node = tree->nodes; node != NULL; node = node->hh.next) {
            const struct node *dir = find(tree, node->inode.parent);
            if (dir != NULL && dir->inode.saved && !node->inode.saved) {
                node->inode.saved = has_marked = true;
            }
        }
    }
}

bool rebuild_tree_is_nameless(const struct rebuild_inode *inode)
{
    return !inode->hidden && inode->entry == REBUILD_NO_NAME && inode->id != REBUILD_ROOT;
}

enum gfs_err rebuild_tree_resolve(struct rebuild_tree *tree)
{
    struct node *root = find(tree, REBUILD_ROOT);
    enum gfs_err err = root == NULL ? make_dir(tree, REBUILD_ROOT) : GFS_OK;
    for (struct node *node = tree->nodes; err == GFS_OK && node != NULL; node = node->hh.next) {
        err = resolve_links(tree, node);
    }
    if (err != GFS_OK) {
        return err;
    }
    take_doubtful_names(tree);
    break_circles(tree);
    mark_saved(tree);
    for (const struct node *node = tree->nodes; node != NULL; node = node->hh.next) {
        tree->stat.nameless += rebuild_tree_is_nameless(&node->inode);
        bool counts = !node->inode.hidden && !node->inode.held && !node->inode.saved;
        tree->stat.files += counts && !node->inode.is_dir;
        tree->stat.directories += counts && node->inode.is_dir;
    }
    return GFS_OK;
}

bool rebuild_tree_keeps(const struct rebuild_tree *tree, uint64_t child, uint64_t number)
{
    const struct node *node = find(tree, child);
    for (size_t i = 0; node != NULL && i < node->link_count; i++) {
        if (node->links[i].number == number) {
            return true;
        }
    }
    return node != NULL && node->inode.entry == number;
}

struct rebuild_inode *rebuild_tree_next(const struct rebuild_tree *tree,
                                        const struct rebuild_inode *inode)
{
    struct node *next = inode == NULL
                            ? tree->nodes
                            : (struct node *)((const struct node *)(const void *)inode)->hh.next;
    return next != NULL ? &next->inode : NULL;
}

void rebuild_tree_stat(const struct rebuild_tree *tree, struct rebuild_tree_stat *ret_stat)
{
    *ret_stat = tree->stat;
}
