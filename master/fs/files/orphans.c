/* Invariant: the list has exactly the orphans that are not held. */
#include "orphans.h"

#include <assert.h>

#include "master/fs/inodes/internal.h"

void ns_hold(struct namespace *ns, struct inode *inode)
{
    if (inode->is_dir || inode->held || inode->trash) {
        return;
    }
    if (inode->orphan) {
        ns_list_remove(ns, &open_file_state(ns)->orphans, inode);
    }
    inode->held = 1;
}

void ns_unhold(struct namespace *ns, struct inode *inode)
{
    if (!inode->held) {
        return;
    }
    inode->held = 0;
    if (inode->orphan) {
        ns_list_append(ns, &open_file_state(ns)->orphans, inode);
    }
    open_file_state(ns)->late_removals += ns_is_removed(ns, inode);
}

bool ns_is_held(const struct inode *inode)
{
    return inode->held;
}

void ns_hold_all(struct namespace *ns, bool on)
{
    open_file_state(ns)->holds_all = on;
    open_file_state(ns)->late_removals +=
        !on; /* the unlinked files that nobody holds are gone now */
}

bool ns_holds_all(const struct namespace *ns)
{
    return open_file_state(ns)->holds_all;
}

struct inode *orphan_next_closed(const struct namespace *ns)
{
    return ns_holds_all(ns) ? NULL : ns_list_first(ns, &open_file_state(ns)->orphans);
}

bool orphan_is_due(const struct namespace *ns, const struct inode *inode)
{
    return !inode->is_dir && !inode->saved && (inode->held || open_file_state(ns)->holds_all);
}

void orphan_mark(struct namespace *ns, struct inode *file, uint64_t quota_dir)
{
    assert(!file->is_dir && !file->orphan && !file->has_links && !file->anonymous && !file->trash);
    assert(inode_parent(ns, file) == NULL);
    file->orphan = 1;
    inode_dentry(ns, file)->since_ms = quota_dir; /* see orphan_quota_id */
    if (!file->held) {
        ns_list_append(ns, &open_file_state(ns)->orphans, file);
    }
}

void orphan_begin(struct namespace *ns, struct inode *file, uint64_t quota_dir)
{
    orphan_mark(ns, file, quota_dir);
    orphan_charge(ns, file, file->length_bytes);
}

void orphan_charge_all(struct namespace *ns)
{
    for (const struct dentry *at = dentry_at(ns, open_file_state(ns)->orphans.first); at != NULL;
         at = dentry_at(ns, at->right)) {
        orphan_charge(ns, dentry_inode(ns, at), dentry_inode(ns, at)->length_bytes);
    }
}

void orphan_end(struct namespace *ns, struct inode *file)
{
    if (!file->orphan) {
        return;
    }
    orphan_charge(ns, file, -(uint64_t)file->length_bytes);
    if (!file->held) {
        ns_list_remove(ns, &open_file_state(ns)->orphans, file);
    }
    assert(inode_dentry(ns, file)->left == 0 && inode_dentry(ns, file)->right == 0);
    inode_dentry(ns, file)->since_ms = 0;
    file->orphan = 0;
    file->tmpfile = 0;
}
