/* Further names of a file, and the exchange of two names. See links.h. */
#include <assert.h>

#include "arrival.h"
#include "master/fs/files/files.h"
#include "master/fs/inodes/internal.h"

/* ---- adding a name ------------------------------------------------------------------------- */

enum gfs_err ns_reserve_link(struct namespace *ns, const struct inode *file, uint32_t name_bytes,
                             struct changes *changes, struct link **ret_room)
{
    enum gfs_err err = ns_limit_check_names(ns, 1);
    if (err == GFS_OK) {
        err = entries_reserve(ns, name_bytes, 1);
    }
    if (err == GFS_OK) {
        err = changes_reserve(changes, 2 * (RECORD_INODE_MAX_BYTES + RECORD_NAME_MAX_BYTES));
    }
    return err == GFS_OK ? link_reserve(ns, file, ret_room) : err;
}

struct dentry *ns_add_link(struct namespace *ns, struct inode *file, struct link *take_room,
                           struct changes *changes)
{
    bool was_alone = !file->has_links;
    assert(!file->orphan && (!was_alone || inode_parent(ns, file) != NULL));
    struct dentry *dentry = link_add(ns, file, link_next_order(ns, file), take_room);
    if (was_alone) {
        record_update_name(ns, inode_dentry(ns, file), changes); /* now with its order */
    }
    return dentry;
}

static enum gfs_err check_link(struct namespace *ns, const struct inode *file,
                               const struct ns_resolved *to)
{
    enum gfs_err err = to->err == GFS_OK ? GFS_ERR_EXISTS : ns_check_parent(to);
    if (err != GFS_OK) {
        return err;
    }
    if (file->is_dir) {
        return GFS_ERR_PERM;
    }
    const struct dentry *live = file->anonymous ? NULL : inode_live_dentry(ns, file, NULL);
    if (live == NULL && !file->tmpfile) {
        return GFS_ERR_NOT_FOUND;
    }
    const struct inode *dir =
        live != NULL ? inode_at(ns, live->parent) : orphan_quota_dir(ns, file);
    if (!ns_is_exempt(ns, EXEMPT_QUOTAS) && quota_root(ns, dir) != quota_root(ns, to->dir)) {
        return GFS_ERR_CROSS_QUOTA;
    }
    return quota_check(ns, to->dir, NULL, &(struct quota_growth){.inodes = 1});
}

static enum gfs_err name_tmpfile(struct namespace *ns, struct inode *file,
                                 const struct ns_resolved *to, int64_t now_ms,
                                 struct changes *changes)
{
    enum gfs_err err = entries_reserve(ns, to->name.len_bytes, 1);
    if (err == GFS_OK) {
        err = changes_reserve(changes, 2 * RECORD_INODE_MAX_BYTES + RECORD_NAME_MAX_BYTES);
    }
    if (err == GFS_OK) {
        orphan_end(ns, file);
        ns_arrive(ns, file, to->dir);
        ns_give_name(ns, inode_dentry(ns, file), to->dir, &to->name, now_ms, changes);
    }
    return err;
}

enum gfs_err ns_link(struct namespace *ns, struct inode *file, const struct ns_resolved *to,
                     int64_t now_ms, struct changes *changes)
{
    struct link *room = NULL;
    enum gfs_err err = check_link(ns, file, to);
    /* The record of its only name is written again. */
    if (err == GFS_OK && !file->has_links && !file->tmpfile) {
        err = ns_save_name(ns, inode_parent(ns, file), entries_name(ns, file), NULL, changes);
    }
    if (err == GFS_OK) {
        err = ns_save_arrival(ns, to->dir, to->name, file, changes);
    }
    if (err == GFS_OK && file->tmpfile) {
        return name_tmpfile(ns, file, to, now_ms, changes);
    }
    if (err == GFS_OK) {
        err = ns_reserve_link(ns, file, to->name.len_bytes, changes, &room);
    }
    if (err == GFS_OK) {
        ns_arrive_linked(ns, file, to->dir);
        ns_give_name(ns, ns_add_link(ns, file, room, changes), to->dir, &to->name, now_ms, changes);
        (void)link_refresh(ns, file);
    }
    return err;
}

/* ---- exchange ------------------------------------------------------------------------------ */

/* Checks one direction. */
static enum gfs_err check_exchange(struct namespace *ns, const struct ns_resolved *from,
                                   const struct ns_resolved *to)
{
    enum gfs_err err = quota_check_links(ns, from->inode, from->dir, to->dir);
    if (err == GFS_OK) {
        err = quota_check_move(ns, from->inode, from->dir, to->dir, to->inode);
    }
    return err == GFS_OK ? entries_reserve(ns, to->name.len_bytes, 2) : err;
}

enum gfs_err ns_exchange(struct namespace *ns, const struct ns_resolved *a,
                         const struct ns_resolved *b, const struct ns_bin *a_bin,
                         const struct ns_bin *b_bin, int64_t now_ms, struct changes *changes)
{
    enum gfs_err err = a->err != GFS_OK ? a->err : b->err;
    if (err != GFS_OK || a->inode == b->inode) {
        return err;
    }
    if (a->dir == NULL || b->dir == NULL || ns_is_below(ns, a->dir, b->inode->id) ||
        ns_is_below(ns, b->dir, a->inode->id)) {
        return GFS_ERR_LOOP;
    }
    struct ns_memo a_memo = {0};
    struct ns_memo b_memo = {0};
    err = ns_save_arrival(ns, a->dir, a->name, b->inode, changes);
    if (err == GFS_OK) {
        err = ns_save_arrival(ns, b->dir, b->name, a->inode, changes);
    }
    if (err == GFS_OK) {
        err = check_exchange(ns, a, b);
    }
    if (err == GFS_OK) {
        err = check_exchange(ns, b, a);
    }
    if (err == GFS_OK) {
        err = changes_reserve(changes, 4 * (RECORD_INODE_MAX_BYTES + RECORD_NAME_MAX_BYTES) +
                                           2 * RECORD_PAST_MAX_BYTES);
    }
    if (err == GFS_OK) {
        err = ns_memo_init_at(ns, a_bin, a, 2, &a_memo);
    }
    if (err == GFS_OK) {
        err = ns_memo_init_at(ns, b_bin, b, 2, &b_memo);
    }
    if (err != GFS_OK) {
        ns_memo_release(&a_memo);
        return err;
    }
    struct dentry *a_dentry = entries_lookup(ns, a->dir, &a->name);
    struct dentry *b_dentry = entries_lookup(ns, b->dir, &b->name);
    ns_arrive_from(ns, a->inode, a->dir, b->dir, NULL);
    ns_arrive_from(ns, b->inode, b->dir, a->dir, NULL);
    ns_take_name(ns, a_dentry, &a_memo, false, now_ms, changes);
    ns_take_name(ns, b_dentry, &b_memo, false, now_ms, changes);
    ns_give_name(ns, a_dentry, b->dir, &b->name, now_ms, changes);
    ns_give_name(ns, b_dentry, a->dir, &a->name, now_ms, changes);
    return GFS_OK;
}
