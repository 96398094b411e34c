/* What a rollback is about, and its record: see rollback.h. Layer 5. */
#include <string.h>

#include "restore.h"
#include "rollback.h"

static enum gfs_err refuse(enum gfs_err err, const char *why, const char **ret_why)
{
    *ret_why = why;
    return err;
}

/* The directories from `dir` up to the holder stay as they are, and guard what comes back. */
static enum gfs_err check_above(const struct namespace *ns, const struct saved_span *span,
                                const struct inode *dir, const struct inode *holder, bool is_forced,
                                const char **ret_why)
{
    for (; dir != inode_parent(ns, holder); dir = inode_parent(ns, dir)) {
        if (dir != holder &&
            saved_look_up(ns, span, inode_parent(ns, dir)->id, entries_name(ns, dir)) != dir->id) {
            return refuse(GFS_ERR_NOT_FOUND,
                          "the snapshot has another directory above it; roll that back", ret_why);
        }
        if (!is_forced && restore_admits_more(ns, saved_or_live(ns, span, dir->id), dir)) {
            return refuse(GFS_ERR_PERM,
                          "a directory above it admits more users than in the snapshot; roll that "
                          "back, or add --force",
                          ret_why);
        }
    }
    return GFS_OK;
}

enum gfs_err rollback_find(const struct namespace *ns, const struct ns_resolved *at,
                           struct path_name snapshot, struct ns_rollback *inout_target,
                           const struct inode **ret_holder, const char **ret_why)
{
    if (at->err != GFS_OK && ns_check_parent(at) != GFS_OK) {
        return refuse(at->err,
                      at->err == GFS_ERR_NOT_FOUND
                          ? "a directory above it is missing; roll that back"
                          : "",
                      ret_why);
    }
    const struct inode *holder = at->inode != NULL && at->inode->is_dir ? at->inode : at->dir;
    const struct inode *found = NULL;
    while (holder != NULL && (found = saved_by_name(ns, holder->id, snapshot)) == NULL) {
        holder = inode_parent(ns, holder);
    }
    struct saved_span span;
    if (found == NULL || !saved_span_init(&span, ns, inode_parent(ns, found), found->id)) {
        return GFS_ERR_NO_ATTR;
    }
    struct ns_rollback target = *inout_target;
    target.dir = holder == at->inode ? holder->id : at->dir->id;
    target.snapshot = rare_of(ns, found)->snapshot->number;
    if (holder != at->inode) {
        enum gfs_err err = check_above(ns, &span, at->dir, holder, target.is_forced, ret_why);
        if (err != GFS_OK) {
            return err;
        }
        if (saved_look_up(ns, &span, at->dir->id, at->name) == 0) {
            return refuse(GFS_ERR_NOT_FOUND, "the snapshot does not have it", ret_why);
        }
        target.name_bytes = (uint8_t)at->name.len_bytes;
        memcpy(target.name, at->name.data, at->name.len_bytes);
    }
    *inout_target = target;
    *ret_holder = holder;
    return GFS_OK;
}

enum gfs_err rollback_record(struct namespace *ns, struct ns_rollback *inout_target,
                             struct changes *changes)
{
    enum gfs_err err = changes_reserve(changes, 2 * (size_t)RECORD_SUPER_MAX_BYTES);
    if (err == GFS_OK) {
        assert((inout_target->dir != 0) != (ns_rollback(ns) != NULL));
        inout_target->id = inout_target->dir != 0 ? ns_new_inode_id(ns, changes) : 0;
        snapshot_state(ns)->rollback = *inout_target;
        record_put_super(ns, changes);
    }
    return err;
}

void rollback_count_tree(const struct rollback *job, uint64_t *ret_files, uint64_t *ret_directories)
{
    const struct path_name name = {job->target.name, job->target.name_bytes};
    const struct inode *top = inode_find(job->ns, job->target.dir);
    top = top != NULL && name.len_bytes > 0 ? entries_find(job->ns, top, &name) : top;
    const struct dir_use use = top != NULL ? inode_use(job->ns, top) : (struct dir_use){0};
    *ret_files = use.inodes - use.directories;
    *ret_directories = use.directories;
}
