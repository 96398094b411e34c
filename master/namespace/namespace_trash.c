/*
 * Giving back what was removed, and finding anonymous files nobody writes any more.
 *
 * A removed tree loses its name at once and goes to the trash whole; ns_reap then takes it apart
 * from the leaves, a bounded number of steps at a time, so that removing a million files neither
 * stalls the loop nor makes one huge journal entry. A crash in between leaves a smaller tree in the
 * trash. The walk needs no stack: down to any entry until a leaf, up through the parents.
 */
#include <assert.h>

#include "entries.h"
#include "inode.h"
#include "policy_inner.h"
#include "record.h"

#define REAP_CHUNKS 8u /* as much work as one inode */

void ns_discard_file(struct namespace *ns, struct inode *file, int64_t now_ms,
                     struct changes *changes)
{
    if (file->has_table) {
        ns_discard_tree(ns, file, changes);
        inode_dentry(ns, file)->at_once = now_ms == CHUNK_AT_ONCE_MS;
        return;
    }
    ns_release_chunk(ns, file, 0, now_ms, changes);
    inode_chunks_cut(ns, file, 0);
    record_delete_inode(ns, file, changes);
    ns_drop_inode(ns, file);
}

void ns_discard(struct namespace *ns, struct inode *inode, int64_t now_ms, struct changes *changes)
{
    if (!inode->is_dir) {
        ns_discard_file(ns, inode, now_ms, changes);
    } else if (inode->count > 0) {
        ns_discard_tree(ns, inode, changes);
        inode_dentry(ns, inode)->at_once = now_ms == CHUNK_AT_ONCE_MS;
    } else {
        record_delete_inode(ns, inode, changes);
        ns_drop_inode(ns, inode);
    }
}

void ns_discard_tree(struct namespace *ns, struct inode *inode, struct changes *changes)
{
    inode->trash = 1;
    ns_list_append(ns, &ns->trash, inode);
    record_put_inode(ns, inode, changes);
}

/* Down to something without entries. */
static struct inode *ns_reap_leaf(const struct namespace *ns, struct inode *inode)
{
    while (inode->is_dir && inode->count > 0) {
        inode = dentry_inode(ns, entries_any(ns, inode));
    }
    return inode;
}

/* How many the next step takes from the leaf. */
static uint32_t step_chunks(const struct inode *leaf)
{
    uint32_t chunks = leaf->is_dir ? 0 : leaf->count;
    return chunks < NS_SEGMENT ? chunks : NS_SEGMENT;
}

/* Takes a leaf away, or the last chunks of a long file. *inout_leaf: its directory when it is gone,
 * NULL when it was the root of a removed tree. false: no memory for it. */
static bool ns_reap_step(struct namespace *ns, int64_t now_ms, struct changes *changes,
                         struct inode **inout_leaf)
{
    struct inode *leaf = *inout_leaf;
    uint32_t chunks = step_chunks(leaf);
    uint32_t cut = chunks > 0 ? leaf->count - chunks : 0;
    size_t room = ns_cut_room_bytes(chunks) + RECORD_NAME_MAX_BYTES + RECORD_INODE_MAX_BYTES;
    if (changes_reserve(changes, room) != GFS_OK) {
        return false;
    }
    if (chunks > 0) {
        ns_cut_tail(ns, leaf, cut, now_ms, changes);
    }
    if (cut > 0) {
        return true;
    }
    *inout_leaf = inode_parent(ns, leaf);
    if (*inout_leaf != NULL) {
        record_delete_name(ns, inode_dentry(ns, leaf), changes);
        entries_remove(ns, inode_dentry(ns, leaf));
    } else {
        ns_list_remove(ns, &ns->trash, leaf);
    }
    record_delete_inode(ns, leaf, changes);
    ns_drop_inode(ns, leaf);
    return true;
}

bool ns_reap(struct namespace *ns, uint32_t max, int64_t now_ms, struct changes *changes)
{
    struct inode *at = ns_list_first(ns, &ns->trash);
    for (uint32_t done = 0; done < max && at != NULL; done++) {
        at = ns_reap_leaf(ns, at);
        done += step_chunks(at) / REAP_CHUNKS;
        bool at_once = dentry_at(ns, ns->trash.first)->at_once;
        if (!ns_reap_step(ns, at_once ? CHUNK_AT_ONCE_MS : now_ms, changes, &at)) {
            break;
        }
        at = at != NULL ? at : ns_list_first(ns, &ns->trash);
    }
    return ns->trash.first != 0;
}

/* ---- anonymous files ----------------------------------------------------------------------- */
void ns_anonymous_touch(struct namespace *ns, struct inode *inode, int64_t now_ms)
{
    if (inode->anonymous) {
        ns_list_remove(ns, &ns->anonymous, inode);
        inode_dentry(ns, inode)->seen_ms = now_ms;
        ns_list_append(ns, &ns->anonymous, inode);
    }
}

void ns_anonymous_begin(struct namespace *ns, int64_t now_ms)
{
    for (uint32_t ref = ns->anonymous.first; ref != 0; ref = dentry_at(ns, ref)->right) {
        dentry_at(ns, ref)->seen_ms = now_ms;
    }
}

struct inode *ns_anonymous_oldest(const struct namespace *ns, int64_t *ret_seen_ms)
{
    struct inode *inode = ns_list_first(ns, &ns->anonymous);
    if (inode != NULL) {
        *ret_seen_ms = inode_dentry(ns, inode)->seen_ms;
    }
    return inode;
}
