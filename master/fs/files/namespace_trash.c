/*
 * Giving back what was removed.
 *
 * A removed tree loses its name at once and goes to the trash whole; ns_reap then takes it apart
 * from the leaves, a bounded number of steps at a time, so that removing a million files neither
 * stalls the loop nor makes one huge journal entry. A crash in between leaves a smaller tree in the
 * trash. The walk needs no stack: down to any entry until a leaf, up through the parents.
 */
#include <assert.h>

#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"
#include "orphans.h"
#include "save.h"

#define REAP_CHUNKS 8u   /* as much work as one inode */
#define REAP_STEPS  256u /* likewise, of link_refresh */

void ns_discard(struct namespace *ns, struct inode *inode, int64_t now_ms, struct changes *changes)
{
    assert(inode_parent(ns, inode) == NULL && !inode->anonymous && !inode->has_links);
    if (!inode->orphan && orphan_is_due(ns, inode)) {
        orphan_begin(ns, inode, 0);
    }
    if (inode->orphan) {
        record_put_inode(ns, inode, changes);
        return;
    }
    if (inode->has_table || ns_is_populated(inode)) {
        ns_discard_tree(ns, inode, changes);
        inode_dentry(ns, inode)->at_once = now_ms == CHUNK_AT_ONCE_MS;
        return;
    }
    if (!inode->is_dir) {
        ns_release_chunk(ns, inode, 0, now_ms, changes);
        inode_chunks_cut(ns, inode, 0);
    }
    record_delete_inode(ns, inode, changes);
    ns_drop_inode(ns, inode);
}

void ns_discard_tree(struct namespace *ns, struct inode *inode, struct changes *changes)
{
    assert(!inode->has_links && !inode->held && !inode->orphan);
    ns_begin_freeing(ns, inode);
    record_put_inode(ns, inode, changes);
}

uint32_t ns_release_dentry(struct namespace *ns, struct dentry *dentry, int64_t now_ms,
                           struct changes *changes)
{
    struct inode *inode = dentry_inode(ns, dentry);
    if (inode_dentry_count(ns, inode) == 1) {
        link_remove(ns, dentry);
        ns_discard(ns, inode, now_ms, changes);
        return 0;
    }
    uint32_t nlink = inode_links(ns, inode)->nlink;
    link_remove(ns, dentry);
    uint32_t steps = link_refresh(ns, inode);
    if (inode_nlink(ns, inode) != nlink) {
        ns_stamp(ns, inode, NS_STAMP_CTIME | NS_STAMP_UNSAVED,
                 now_ms != CHUNK_AT_ONCE_MS ? now_ms : ns_last_stamp_ms(ns));
    }
    record_put_inode(ns, inode, changes);
    return steps;
}

/* Frees up to `max` orphans that were closed. Returns how many. */
static uint32_t orphans_reap(struct namespace *ns, uint32_t max, int64_t now_ms,
                             struct changes *changes)
{
    uint32_t done = 0;
    for (struct inode *file; done < max && (file = orphan_next_closed(ns)) != NULL; done++) {
        if (changes_reserve(changes, RECORD_INODE_MAX_BYTES + RECORD_CHUNK_MAX_BYTES) != GFS_OK) {
            break;
        }
        assert(file->orphan && !file->held);
        orphan_end(ns, file);
        if (inode_dentry(ns, file)->kept) {
            record_put_inode(ns, file, changes);
        } else {
            ns_discard(ns, file, now_ms, changes);
        }
    }
    return done;
}

bool ns_is_being_freed(const struct namespace *ns, const struct inode *file)
{
    if (trash_state(ns)->freeing.first == 0 || file->has_links || orphan_is_due(ns, file)) {
        return false;
    }
    const struct dentry *top = inode_dentry(ns, file);
    while (top->parent != 0) {
        top = dentry_above(ns, top);
    }
    /* A snapshot without a name has the mark too, but joins the list only when it is released. */
    bool is_listed = top->left != 0 || top == dentry_at(ns, trash_state(ns)->freeing.first);
    return dentry_inode(ns, top)->trash && is_listed;
}

/* Down to something without entries. */
static struct dentry *ns_reap_leaf(const struct namespace *ns, struct dentry *dentry)
{
    while (ns_is_populated(dentry_inode(ns, dentry))) {
        dentry = entries_any(ns, dentry_inode(ns, dentry));
    }
    return dentry;
}

/* Takes a leaf away, or the last chunks of a long file. *inout_leaf: its directory when it is gone,
 * NULL when it was the root of a removed tree. Returns the work done, in inodes; 0: go on later. */
static uint32_t ns_reap_step(struct namespace *ns, int64_t now_ms, struct changes *changes,
                             struct dentry **inout_leaf)
{
    struct dentry *dentry = *inout_leaf;
    struct inode *leaf = dentry_inode(ns, dentry);
    assert(!ns_is_populated(leaf) && !dentry->kept && (dentry->parent != 0 || leaf->trash));
    bool stays = leaf->has_links || (!leaf->trash && orphan_is_due(ns, leaf));
    uint32_t chunks = leaf->is_dir || stays ? 0 : leaf->count;
    chunks = chunks < NS_SEGMENT ? chunks : NS_SEGMENT;
    uint32_t cut = chunks > 0 ? leaf->count - chunks : 0;
    size_t room = ns_cut_room_bytes(chunks) + RECORD_NAME_MAX_BYTES + RECORD_INODE_MAX_BYTES +
                  RECORD_CHUNK_MAX_BYTES;
    const struct inode *dir = inode_at(ns, dentry->parent);
    uint32_t before = changes->count;
    if ((dir != NULL && ns_save_name(ns, dir, dentry_name(ns, dentry), NULL, changes) != GFS_OK) ||
        changes_reserve(changes, room) != GFS_OK) {
        return 0;
    }
    uint32_t work = 1 + (chunks + changes->count - before) / REAP_CHUNKS;
    if (chunks > 0) {
        ns_cut_tail(ns, leaf, cut, now_ms, changes);
    }
    if (cut > 0) {
        return work;
    }
    *inout_leaf = dentry->parent != 0 ? dentry_above(ns, dentry) : NULL;
    if (dentry->parent != 0) {
        record_delete_name(ns, dentry, changes);
        entries_remove(ns, dentry);
    } else {
        ns_list_remove(ns, &trash_state(ns)->freeing, leaf);
    }
    if (stays) {
        return work + ns_release_dentry(ns, dentry, now_ms, changes) / REAP_STEPS;
    }
    record_delete_inode(ns, leaf, changes);
    ns_drop_inode(ns, leaf);
    return work;
}

bool ns_reap(struct namespace *ns, uint32_t max, int64_t now_ms, struct changes *changes)
{
    link_sweep(ns, now_ms, changes);
    uint32_t done = orphans_reap(ns, max, now_ms, changes);
    struct dentry *at = dentry_at(ns, trash_state(ns)->freeing.first);
    for (uint32_t work = 1; done < max && at != NULL && work > 0; done += work) {
        at = ns_reap_leaf(ns, at);
        bool at_once = dentry_at(ns, trash_state(ns)->freeing.first)->at_once;
        work = ns_reap_step(ns, at_once ? CHUNK_AT_ONCE_MS : now_ms, changes, &at);
        at = at != NULL ? at : dentry_at(ns, trash_state(ns)->freeing.first);
    }
    return trash_state(ns)->freeing.first != 0 || link_sweep_is_due(ns) ||
           orphan_next_closed(ns) != NULL;
}
