/*
 * history: takes and removes the read-only snapshots of a directory. Part of snapshots.h. Layer 5.
 * The changes must be journaled even on an error.
 */
#ifndef MASTER_SNAPSHOTS_HISTORY_H
#define MASTER_SNAPSHOTS_HISTORY_H

#include "master/fs/tree/tree.h"

#define NS_HISTORIES_MAX 4096U  /* directories with snapshots */
#define NS_SNAPSHOTS_MAX 30000U /* in all */

/* ---- history.c ---- */

/* Whether a snapshot of this name could be taken. *ret_why may stay NULL. */
enum gfs_err history_check_new(struct namespace *ns, const struct inode *dir, struct path_name name,
                               const char **ret_why) GFS_MUST_CHECK;
/* periods: as from history_due; 0: it stays until it is removed by name.
 * REQUIRES: history_check_new, and no lease on a chunk with data below the directory. */
enum gfs_err history_take(struct namespace *ns, const struct inode *dir, struct path_name name,
                          uint32_t periods, int64_t now_ms, struct changes *changes) GFS_MUST_CHECK;
/* It is gone at once; history_merge frees what only it has needed. NOT_FOUND. BUSY: a rollback
 * needs it. */
enum gfs_err history_remove(struct namespace *ns, uint64_t dir, struct path_name name,
                            int64_t now_ms, struct changes *changes) GFS_MUST_CHECK;
/* Does about `max` inodes' work. False: nothing is left, or there is no memory. */
bool history_merge(struct namespace *ns, uint32_t max, int64_t now_ms, struct changes *changes);
/* Frees a part of the hidden tree. NO_MEMORY. */
enum gfs_err history_discard(struct namespace *ns, struct inode *saved, int64_t now_ms,
                             struct changes *changes) GFS_MUST_CHECK;

/* Whether the name is reserved for replication. */
bool history_is_of_pair(struct path_name name);
/* Too many to make writers wait for their end. The simulator replaces it. */
bool history_has_many_leases(size_t count);
uint32_t history_snapshot_count(const struct namespace *ns);
/* The next inode number of a directory that may have snapshots; 0: there is none. */
uint64_t history_next_dir(const struct namespace *ns, uint64_t after);

/* ---- history_sweep.c ---- */

/* Measures the snapshots, and drops the records that have become needless. Zero it first. */
struct history_sweep {
    /* By the snapshot's number: the length of the chunks that the next snapshot, or the live file,
     * no longer has. */
    uint64_t held_bytes[NS_VIEW_ENTRANCE];
    uint64_t total_bytes; /* as of the last round */
    struct {
        uint64_t tree;   /* each is the last key that was finished */
        uint64_t number; /* of a snapshot */
        uint64_t inode;
        uint64_t begun; /* the copy to which the next three belong */
        uint32_t chunk;
        uint32_t name_bytes;
        uint8_t name[GFS_NAME_MAX_BYTES];
        uint64_t snapshot_bytes, round_bytes;
    } at;
};

/* Does about `max` inodes' work. False: a round has ended. */
bool history_sweep_run(struct history_sweep *sweep, struct namespace *ns, uint32_t max,
                       int64_t now_ms, struct changes *changes);

/* ---- history_schedule.c: by the cluster's uptime, which a step of the clock does not move ---- */

/* Iterates over the directories that set the policy `snapshots`, looking at a bounded number of
 * policies. *inout_at starts at 0, and is 0 again at the end. NULL: none in this slice. */
struct inode *history_next_scheduled(const struct namespace *ns, uint64_t *inout_at);
/* The periods of the directory's schedule that need a new snapshot, one bit each. */
uint32_t history_due(const struct namespace *ns, const struct inode *dir);
/* A scheduled snapshot that no period keeps any more; NULL: none. */
const Gfs__SnapshotRecord *history_expired(const struct namespace *ns, const struct inode *dir);

/* ---- history.c, for fsck ---- */

/* The directory and the name of the newest snapshot with this saved file. NULL: there is none. */
const struct inode *history_holder(const struct namespace *ns, const struct inode *file,
                                   struct path_name *ret_name);

#endif
