/* Moves a name, and perhaps leaves a whiteout. Nothing fails after the first change. Layer 5. */
#include "arrival.h"
#include "master/fs/files/files.h"
#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"

#define RENAME_BYTES                                                                   \
    (5 * RECORD_INODE_MAX_BYTES + 3 * RECORD_NAME_MAX_BYTES + RECORD_CHUNK_MAX_BYTES + \
     2 * RECORD_PAST_MAX_BYTES)
#define WHITEOUT_BYTES (RECORD_SUPER_MAX_BYTES + 3 * RECORD_INODE_MAX_BYTES + RECORD_NAME_MAX_BYTES)

/* May `from` take the place of `there`? */
static enum gfs_err ns_rename_check(const struct inode *from, const struct inode *there,
                                    bool no_replace)
{
    if (there == NULL) {
        return GFS_OK;
    }
    if (no_replace) {
        return GFS_ERR_EXISTS;
    }
    if (there->is_dir && !from->is_dir) {
        return GFS_ERR_IS_DIR;
    }
    if (from->is_dir && !there->is_dir) {
        return GFS_ERR_NOT_DIR;
    }
    return there->is_dir && there->count > 0 ? GFS_ERR_NOT_EMPTY : GFS_OK;
}

static void ns_move(struct namespace *ns, struct dentry *dentry, struct ns_memo *take_memo,
                    struct inode *to_dir, const struct path_name *to_name, int64_t now_ms,
                    struct changes *changes)
{
    struct inode *from_dir = inode_at(ns, dentry->parent);
    ns_take_name(ns, dentry, take_memo, false, now_ms, changes);
    ns_give_name(ns, dentry, to_dir, to_name, now_ms, changes);
    if (from_dir != to_dir) {
        ns_dir_changed(ns, from_dir, now_ms, changes);
    }
}

/* Checks both paths of a rename. It may still be onto itself. */
static enum gfs_err ns_rename_check_paths(const struct namespace *ns,
                                          const struct ns_resolved *from,
                                          const struct ns_resolved *to, bool no_replace)
{
    if (from->err != GFS_OK) {
        return from->err;
    }
    if (to->err != GFS_OK && to->dir == NULL) {
        return to->err; /* malformed */
    }
    if (from->depth == 0) {
        return to->depth == 0 ? GFS_OK : GFS_ERR_LOOP;
    }
    if (to->depth == 0) {
        return from->inode->is_dir ? GFS_ERR_NOT_EMPTY : GFS_ERR_IS_DIR;
    }
    enum gfs_err err = ns_check_parent(to);
    if (err != GFS_OK) {
        return err;
    }
    if (ns_is_below(ns, to->dir, from->inode->id)) {
        return GFS_ERR_LOOP;
    }
    if (to->inode == from->inode) {
        return no_replace ? GFS_ERR_EXISTS : GFS_OK;
    }
    return ns_rename_check(from->inode, to->inode, no_replace);
}

static enum gfs_err prepare_move(struct namespace *ns, const struct ns_resolved *from,
                                 const struct ns_resolved *to, struct changes *changes)
{
    if (to->inode != NULL && ns_has_snapshots_below(ns, to->inode)) {
        return GFS_ERR_NOT_EMPTY;
    }
    enum gfs_err err = quota_check_move(ns, from->inode, from->dir, to->dir, to->inode);
    if (err == GFS_OK) {
        err = quota_check_links(ns, from->inode, from->dir, to->dir);
    }
    if (err == GFS_OK) {
        err = ns_save_name(ns, from->dir, from->name, to->dir, changes);
    }
    return err == GFS_OK ? ns_save_arrival(ns, to->dir, to->name, from->inode, changes) : err;
}

/* Makes it as an anonymous file, and reserves what the rename and its name need. */
static enum gfs_err make_whiteout(struct namespace *ns, const struct ns_resolved *from,
                                  const struct ns_resolved *to, const struct ns_create_args *args,
                                  int64_t now_ms, struct changes *changes, struct inode **ret_file)
{
    const struct quota_growth growth = {.inodes = to->inode == NULL};
    enum gfs_err err = quota_check(ns, from->dir, NULL, &growth);
    if (err == GFS_OK) {
        err = entries_reserve(ns, from->name.len_bytes, 2);
    }
    if (err == GFS_OK) {
        err = changes_reserve(changes, RENAME_BYTES + WHITEOUT_BYTES);
    }
    if (err != GFS_OK) {
        return err;
    }
    return ns_make_file(ns, NULL, NULL, args, from->dir, now_ms, changes, ret_file);
}

enum gfs_err ns_rename_whiteout(struct namespace *ns, const struct ns_resolved *from,
                                const struct ns_resolved *to, bool no_replace,
                                const struct ns_bin *from_bin, const struct ns_bin *to_bin,
                                const struct ns_create_args *whiteout, int64_t now_ms,
                                struct changes *changes)
{
    struct inode *inode = from->inode;
    struct inode *to_dir = to->dir;
    struct inode *there = to->inode;
    struct inode *device = NULL;
    struct ns_memo moved = {0};
    struct ns_memo replaced = {0};
    enum gfs_err err = ns_rename_check_paths(ns, from, to, no_replace);
    if (err != GFS_OK || there == inode) {
        return err;
    }
    err = prepare_move(ns, from, to, changes);
    if (err == GFS_OK) {
        err = entries_reserve(ns, to->name.len_bytes, 1);
    }
    /* It may hold files that are older than the label, and have no mark of their own. */
    if (err == GFS_OK && ns_is_populated(inode) &&
        policy_leaves_encryption(ns, inode, from->dir, to_dir)) {
        const struct policy_change label = {.key = POLICY_LABEL,
                                            .value = LABEL_ENCRYPTED,
                                            .word = LABEL_ENCRYPTED_WORD};
        err = ns_policy_set(ns, inode, &label, 1, now_ms, changes);
    }
    if (err == GFS_OK) {
        err = changes_reserve(changes, RENAME_BYTES);
    }
    if (err == GFS_OK) {
        err = ns_memo_init(ns, from_bin, &from->path, false, 2, &moved);
    }
    if (err == GFS_OK && there != NULL) {
        err = ns_memo_init_at(ns, to_bin, to, 2, &replaced);
    }
    if (err == GFS_OK && whiteout != NULL) {
        err = make_whiteout(ns, from, to, whiteout, now_ms, changes, &device);
    }
    if (err != GFS_OK) {
        ns_memo_release(&moved);
        ns_memo_release(&replaced);
        return err;
    }
    ns_arrive_from(ns, inode, from->dir, to_dir, there);
    if (there != NULL) {
        ns_displace(ns, to, &replaced, now_ms, changes);
    }
    ns_move(ns, entries_lookup(ns, from->dir, &from->name), &moved, to_dir, &to->name, now_ms,
            changes);
    if (device != NULL) {
        ns_end_anonymous(ns, device);
        device->mode |= NS_FORMAT_CHAR;
        ns_give_name(ns, inode_dentry(ns, device), from->dir, &from->name, now_ms, changes);
    }
    return GFS_OK;
}

enum gfs_err ns_rename(struct namespace *ns, const struct ns_resolved *from,
                       const struct ns_resolved *to, bool no_replace, const struct ns_bin *from_bin,
                       const struct ns_bin *to_bin, int64_t now_ms, struct changes *changes)
{
    return ns_rename_whiteout(ns, from, to, no_replace, from_bin, to_bin, NULL, now_ms, changes);
}
