/* views_impl: what views.c shares with views_list.c. Layer 5. */
#ifndef MASTER_VIEWS_IMPL_H
#define MASTER_VIEWS_IMPL_H

#include "master/fs/inodes/internal.h"

/* A snapshot, or with number 0 and an empty span the present. */
struct view_moment {
    struct namespace *ns;
    uint32_t number;
    uint64_t top; /* the directory that has the snapshot */
    struct saved_span span;
};

/* STALE_HANDLE. */
enum gfs_err view_moment_init(struct view_moment *moment, struct namespace *ns,
                              uint32_t number) GFS_MUST_CHECK;
/* The inode as it was then, under this name. NOT_FOUND. */
enum gfs_err view_child(const struct view_moment *moment, const struct inode *dir,
                        struct path_name name, uint64_t id,
                        struct inode **ret_inode) GFS_MUST_CHECK;
/* The top of a snapshot, under its name in `entrance`. */
enum gfs_err view_top(struct namespace *ns, const struct inode *entrance,
                      const Gfs__SnapshotRecord *record, struct inode **ret_view) GFS_MUST_CHECK;

static inline struct path_name view_name_of(const Gfs__SnapshotRecord *record)
{
    return (struct path_name){record->name.data, (uint32_t)record->name.len};
}

#endif
