/*
 * view_clone: makes a writable copy of a tree in a read-only snapshot, in slices. Layer 5.
 *
 * It replaces ns_snapshot_run. The source cannot change, but may be removed. The copy has the
 * snapshot's data and permissions, and is never less safe than today's policies demand.
 */
#ifndef MASTER_SNAPSHOTS_VIEW_CLONE_H
#define MASTER_SNAPSHOTS_VIEW_CLONE_H

#include "master/fs/tree/tree.h"

/* Returns why the user may not copy the inode, or NULL. */
typedef const char *view_clone_check_fn(const struct namespace *ns, const struct ns_user *user,
                                        const struct inode *dir, const struct inode *inode,
                                        bool is_top);

/* A directory or a long file whose copy is incomplete. */
struct view_clone_task {
    uint64_t from, copy; /* inode numbers; from 0: there is no task */
    uint32_t goal;       /* of new files in that directory */
    uint32_t chunk;      /* the file's next one */
};

struct view_clone {
    struct namespace *ns;
    struct ns_snapshot *snapshot;
    view_clone_check_fn *check;
    const char *refused;
    bool is_encrypted; /* the target */
    struct view_clone_task task;
    uint8_t after[GFS_NAME_MAX_BYTES]; /* the task's last name */
    uint32_t after_bytes;
    struct view_clone_task *waiting; /* the limit of inodes bounds them */
    size_t count, cap;
};

/* REQUIRES: ns_snapshot_begin, of a view. `to` is the directory that will get the copy. */
void view_clone_init(struct view_clone *clone, struct namespace *ns, struct ns_snapshot *snapshot,
                     const struct inode *to, view_clone_check_fn *check);
/* One slice; the last sets snapshot->built. As ns_snapshot_run, and ACCESS: see `refused`. */
enum gfs_err view_clone_run(struct view_clone *clone, const struct ns_user *user, int64_t now_ms,
                            struct changes *changes) GFS_MUST_CHECK;
/* Safe on zeroed memory. */
void view_clone_release(struct view_clone *clone);

#endif
