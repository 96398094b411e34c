/* The attributes of a node: from the master, deferred, and as the kernel gets them. Layer 5. */
#include <inttypes.h>
#include <stdio.h>

#include "table.h"

#define PERMISSIONS   07777U
#define SET_IDS       06000U
#define NS_PER_S      1000000000
#define CLOCK_TICK_MS 10U /* the coarsest by which Linux stamps files */

/* The master keeps only regular files while they are open. For others, a successor needs these. */
static void copy_attr(struct node_table *table, struct node *node)
{
    const struct gfs_inode_attr *attr = &node->attr;
    char text[5 * sizeof("-9223372036854775808")];
    snprintf(text, sizeof(text), "%" PRIu32 " %" PRIu32 " %" PRIu32 " %" PRIu64 " %" PRId64,
             attr->mode, attr->uid, attr->gid, (uint64_t)attr->rdev, attr->mtime_s);
    void *earlier = node->attr_copy;
    node->attr_copy = nodes_copy(table, SAVED_ATTR, node->inode, text);
    nodes_drop_copy(table, &earlier);
}

void node_restore_attr(struct node *node, const char *text)
{
    struct gfs_inode_attr *attr = &node->attr;
    *attr = (struct gfs_inode_attr){.struct_size = sizeof(*attr), .inode = node->inode};
    attr->mode = (uint32_t)nodes_next_number(&text);
    attr->uid = (uint32_t)nodes_next_number(&text);
    attr->gid = (uint32_t)nodes_next_number(&text);
    attr->rdev = nodes_next_number(&text);
    attr->atime_s = attr->ctime_s = attr->mtime_s = strtoll(text, NULL, 10);
}

void node_learn(struct node_table *table, const struct node_task *task, struct node *node,
                struct gfs_inode_attr *inout_attr)
{
    /* The counter can fall only with a restore of the master, which no single call spans. */
    if (inout_attr->change < node->attr.change && task->ticket < node->learned_at) {
        *inout_attr = node->attr;
        return;
    }
    node_keep_logged(task, node, inout_attr);
    bool differs = node->attr.mode != inout_attr->mode || node->attr.uid != inout_attr->uid ||
                   node->attr.gid != inout_attr->gid;
    node->attr = *inout_attr;
    if ((differs || node->attr_copy == NULL) && table->saved != NULL && !node_is_file(node)) {
        copy_attr(table, node);
    }
    node->attr_ticket = task->ticket;
    node->linked_ticket = inout_attr->nlink > 0 ? task->ticket : node->linked_ticket;
    node->learned_at = ++table->clock;
    node->no_xattrs_ticket = inout_attr->has_xattrs ? 0 : task->ticket;
}

/* The master does not announce their removal. rsync empties its target if stat still finds one. */
static bool is_snapshot_dir(const struct node *node)
{
    return node->inode >> GFS_SNAPSHOTS_SHIFT != 0 && !node_is_file(node);
}

static void give_ctime(const struct node_task *task, struct node *node,
                       struct gfs_inode_attr *inout_attr)
{
    struct node_ctime *shown = &node->shown_ctime;
    bool is_arriving = node->sync.is_running || node->logged.count > 0;
    if (shown->time_ns != 0 && (is_arriving || inout_attr->change == shown->change)) {
        inout_attr->ctime_s = shown->time_ns / NS_PER_S;
        inout_attr->ctime_ns = (uint32_t)(shown->time_ns % NS_PER_S);
    } else if ((is_arriving || node->sync.is_wanted) && task->ticket >= node->written_at) {
        *shown = (struct node_ctime){inout_attr->ctime_s * NS_PER_S + inout_attr->ctime_ns,
                                     inout_attr->change};
    } else {
        shown->time_ns = 0;
    }
}

uint32_t node_give_attr(struct node_table *table, const struct node_task *task,
                        struct gfs_inode_attr *inout_attr, uint32_t lookups)
{
    struct node *node = node_find(table, inout_attr->inode);
    if (node == NULL) {
        assert(lookups > 0);
        node = node_add(table, inout_attr->inode);
        node->cache.size = node->cache.size_max = inout_attr->size_bytes;
        node->cache.has_size = true;
        node->cache.page_change = inout_attr->change; /* it has no pages */
    }
    struct node_cache *cache = &node->cache;
    node->lookups += lookups;
    node_touch(table, node);
    node_learn(table, task, node, inout_attr);
    node_overlay(node->deferred, inout_attr);
    bool is_alike = !cache->has_attrs || cache->attr_change == inout_attr->change;
    cache->attr_change = is_alike ? inout_attr->change : 0;
    cache->has_attrs = true;
    /* An invalidation would make the kernel ignore this reply, and keep the root's mode 0. */
    if (node == table->root && !table->has_given_root) {
        table->has_given_root = true;
        node->invalidation.not_before_ms = nodes_kernel_ms(table) + NODE_REPLY_MS;
    }
    if (node_is_file(node)) {
        give_ctime(task, node, inout_attr);
        inout_attr->size_bytes = node_give_size(table, task, node, inout_attr->size_bytes);
    } else {
        cache->given_ms = nodes_kernel_ms(table);
    }
    /* A reader takes a page, and then the size. If it asks first, no drop can come in between,
     * however it has got its descriptor. */
    bool is_followed = node_is_file(node) && node->handles != NULL && cache->is_size_assumed;
    bool is_unchanged = nodes_is_unchanged(table, task->ticket, node->inode, NULL);
    uint32_t cache_s = is_snapshot_dir(node) ? 1 : NODE_CACHE_S;
    return is_unchanged && !is_followed ? cache_s : 0;
}

/* A change of a name whose inodes are not known may have changed the number of links. */
bool node_has_current_attr(const struct node_table *table, const struct node *node)
{
    if (node->logged.count > 0 && !node_is_file(node)) {
        return true;
    }
    return node->attr.mode != 0 && table->any_name_stamp <= node->attr_ticket &&
           nodes_is_latest(table, node->attr_ticket, node->inode, node->attr.change);
}

bool node_is_latest(const struct node_table *table, const struct node_task *task,
                    const struct gfs_inode_attr *attr)
{
    return nodes_is_latest(table, task->ticket, attr->inode, attr->change);
}

/* It can begin only between two replies. A thread that polls the size, and is answered at once,
 * would be a resizer again by then. */
static bool awaits_drop(const struct node *node)
{
    return node->invalidation.wanted_offset != NODE_NO_PAGES && !node->invalidation.is_running &&
           node->stalled_tasks == 0;
}

bool node_knows_attr(const struct node_table *table, const struct node_task *task)
{
    const struct node *node = task->node;
    bool is_changing = task->has_place && task->queue == NODE_CHANGES;
    /* node->attr then has what the sync commits. */
    is_changing |= node->sync.is_running && node->sync.is_shown;
    return node->running[NODE_CHANGES] == is_changing && node->interrupted == 0 &&
           !node->sync.has_failed && !awaits_drop(node) && !is_snapshot_dir(node) &&
           node_has_current_attr(table, node);
}

bool node_may_reopen(const struct node_table *table, const struct node_task *task)
{
    return node_knows_attr(table, task) && !task->node->sync.is_wanted &&
           node_has_lease(table, task);
}

bool node_is_idle_chown(const struct node_table *table, const struct node_task *task,
                        uint32_t which, const struct gfs_inode_attr *wanted)
{
    const struct node *node = task->node;
    const struct gfs_inode_attr *attr = &node->attr;
    if (which == 0 || (which & ~(uint32_t)(GFS_SET_UID | GFS_SET_GID)) != 0 ||
        node->creator == NULL || table->now_ms > node->created_ms + CLOCK_TICK_MS ||
        node->sync.is_wanted) {
        return false;
    }
    return (!(which & GFS_SET_UID) || wanted->uid == attr->uid) &&
           (!(which & GFS_SET_GID) || wanted->gid == attr->gid) && (attr->mode & SET_IDS) == 0 &&
           !attr->has_xattrs && node_knows_attr(table, task);
}

uint64_t node_read_end(const struct node_table *table, const struct node_task *task,
                       uint64_t offset, uint64_t end)
{
    const struct node *node = task->node;
    uint64_t size_bytes = node->attr.size_bytes;
    bool is_last = offset < size_bytes && size_bytes < end && node->cache.size_max == size_bytes;
    return is_last && !node->sync.is_wanted && node_knows_attr(table, task) ? size_bytes : end;
}

void node_changed_to(struct node_table *table, const struct node_task *task, struct node *node,
                     const struct gfs_inode_attr *attr)
{
    struct gfs_inode_attr latest = *attr;
    if (attr->change == 0) {
        nodes_stamp(table, node->inode, NULL);
        return;
    }
    node_learn(table, task, node, &latest);
    nodes_stamp_version(table, node->inode, attr->change);
}

void node_synced_to(struct node_table *table, struct node_task *task,
                    const struct gfs_inode_attr *attr)
{
    node_changed_to(table, task, task->node, attr);
    task->keeps_attr = true;
}

void nodes_names_changed(struct node_table *table, const struct node_task *task, struct node *dir2,
                         const struct node_name_change *change)
{
    struct node *const dirs[] = {task->node, dir2};
    for (size_t i = 0; i < 2; i++) {
        if (change->named[i] != 0) {
            nodes_stamp(table, change->named[i], NULL);
        }
        if (dirs[i] == NULL) {
            continue;
        }
        const struct gfs_inode_attr *attr = change->dirs;
        while (attr != NULL && attr->inode != dirs[i]->inode) {
            attr = attr == change->dirs ? attr + 1 : NULL;
        }
        if (attr != NULL) {
            node_changed_to(table, task, dirs[i], attr);
        } else if (!node_is_file(dirs[i])) {
            nodes_stamp(table, dirs[i]->inode, NULL);
        }
    }
    if (change->dirs == NULL && change->may_unlink) {
        table->any_name_stamp = ++table->clock;
    }
}

bool nodes_may_inherit(struct node_table *table, uint64_t moved, uint64_t replaced)
{
    const struct node *old = node_find(table, replaced);
    return old != NULL && node_is_file(old) && old->attr.has_xattrs &&
           node_find(table, moved) != NULL;
}

bool node_has_no_xattrs(const struct node_table *table, const struct node *node)
{
    return node->no_xattrs_ticket != 0 &&
           max_u64(table->all_stamp, node->stamps.xattrs) <= node->no_xattrs_ticket;
}

void node_give_xattr(struct node *node)
{
    node->cache.has_attrs = true;
}

void node_changed(struct node_table *table, const struct node *node, bool may_have_xattrs)
{
    nodes_stamp(table, node->inode, NULL);
    if (may_have_xattrs) {
        nodes_stamp_xattrs(table, node->inode);
    }
}

void node_overlay(const struct node_deferred *changes, struct gfs_inode_attr *inout_attr)
{
    if (changes == NULL) {
        return;
    }
    const struct gfs_inode_attr *from = &changes->attr;
    if (changes->which & GFS_SET_MODE) {
        inout_attr->mode = (inout_attr->mode & ~PERMISSIONS) | (from->mode & PERMISSIONS);
    }
    if (changes->which & GFS_SET_UID) {
        inout_attr->uid = from->uid;
    }
    if (changes->which & GFS_SET_GID) {
        inout_attr->gid = from->gid;
    }
    if (changes->which & GFS_SET_ATIME) {
        inout_attr->atime_s = from->atime_s;
        inout_attr->atime_ns = from->atime_ns;
    }
    if (changes->which & GFS_SET_MTIME) {
        inout_attr->mtime_s = from->mtime_s;
        inout_attr->mtime_ns = from->mtime_ns;
    }
}

void node_defer(struct node_table *table, struct node *node, const struct node_deferred *changes)
{
    assert(changes->handle->is_unsynced && !node->sync.is_running);
    if (node->deferred == NULL) {
        node->deferred = need_memory(sizeof(*node->deferred));
        *node->deferred = *changes;
    }
    node->deferred->which |= changes->which;
    node_overlay(changes, &node->deferred->attr);
    node_mark_unsynced(table, changes->handle, NULL);
}

void nodes_dir_removed(struct node_table *table, uint64_t inode)
{
    struct node *node = node_find(table, inode);
    if (node != NULL && node_is_dir(node)) {
        node->generation++;
    }
}

uint32_t nodes_generation(struct node_table *table, uint64_t inode)
{
    const struct node *node = node_find(table, inode);
    return node != NULL ? node->generation : 0;
}

void node_forget(struct node_table *table, uint64_t inode, uint64_t lookups)
{
    struct node *node = node_find(table, inode);
    if (node == NULL || node == table->root) {
        return;
    }
    /* The kernel may mean a predecessor's lookups, and still have a recent reply to handle. */
    bool may_return =
        node->is_restored && nodes_kernel_ms(table) < node->cache.given_ms + NODE_WALK_MS;
    node->lookups = max_u64(node->lookups - min_u64(lookups, node->lookups), may_return);
    node_touch(table, node);
    /* The kernel will build the inode again from a reply that it has not handled, of any age. */
    if (node->lookups > 0) {
        node->cache.has_size = node->cache.is_size_sent = false;
        node->cache.has_attrs = true;
        node->cache.attr_change = node->cache.size_min = 0;
        node_want(table, node, true, NODE_NO_PAGES);
    }
}

void node_keep_logged(const struct node_task *task, const struct node *node,
                      struct gfs_inode_attr *inout_attr)
{
    if (node->logged.count == 0 && task->ticket >= node->logged.settled_at) {
        return;
    }
    if (!node_is_file(node)) {
        *inout_attr = node->attr;
        return;
    }
    inout_attr->nlink = node->attr.nlink;
    node_overlay(&(struct node_deferred){.which = node->logged.which, .attr = node->attr},
                 inout_attr);
}
