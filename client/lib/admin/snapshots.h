/*
 * snapshots: the requests behind gfsctl snapshots, which libgfs does not export. Part of admin.h.
 * Layer 6.
 */
#ifndef CLIENT_ADMIN_SNAPSHOTS_H
#define CLIENT_ADMIN_SNAPSHOTS_H

#include "gfs.h"
#include "snapshots.pb-c.h"

/* name NULL: the one that the directory's policy asks for, if it is due. */
enum gfs_err snapshots_call_create(struct gfs *fs, const char *path,
                                   const char *name) GFS_MUST_CHECK;
enum gfs_err snapshots_call_remove(struct gfs *fs, const char *path,
                                   const char *name) GFS_MUST_CHECK;
enum gfs_err snapshots_call_list(struct gfs *fs, const char *path, bool below,
                                 void (*each)(void *arg, const Gfs__SnapshotsOfDir *dir),
                                 void *arg) GFS_MUST_CHECK;

/* It fills in msg.path and the operation's id. *ret_reply is to be freed. */
enum gfs_err snapshots_call_rollback(struct gfs *fs, const char *path,
                                     Gfs__SnapshotsRollbackRequest msg,
                                     Gfs__SnapshotsRollbackReply **ret_reply) GFS_MUST_CHECK;

/* Returns false to stop. It may make further calls. */
typedef bool snapshots_difference_fn(void *arg, const Gfs__SnapshotsDifference *difference);
/* `path` is for error texts. */
enum gfs_err snapshots_call_compare(struct gfs *fs, const char *path, Gfs__SnapshotsDiffRequest msg,
                                    snapshots_difference_fn *each, void *arg) GFS_MUST_CHECK;
/* The same for two directories, as the objects of gfsctl 0.5.0 call it. */
enum gfs_err snapshots_call_diff(struct gfs *fs, const char *path, const uint64_t dirs[2],
                                 snapshots_difference_fn *each, void *arg) GFS_MUST_CHECK;

struct snapshots_space {
    uint64_t count, held_bytes;
};

/* Of the directory and all below it; path NULL: of the cluster. Works with any master. */
enum gfs_err snapshots_call_space(struct gfs *fs, const char *path,
                                  struct snapshots_space *ret_space) GFS_MUST_CHECK;

#endif
