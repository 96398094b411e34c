/*
 * restore: compares one inode with its state in a snapshot, and puts that state back. Part of
 * rollback.h. Layer 5. The changes must be journaled even on an error.
 */
#ifndef MASTER_ROLLBACK_RESTORE_H
#define MASTER_ROLLBACK_RESTORE_H

#include "master/fs/inodes/internal.h"
#include "master/fs/tree/tree.h"

#define RESTORE_READING (NS_MAY_READ | NS_MAY_SEARCH) /* of a directory */

struct restore {
    struct namespace *ns;
    struct changes *changes;
    int64_t now_ms;
    bool is_standby;            /* it has no policies of its own to keep */
    uint64_t id;                /* of the inode in the snapshot */
    const struct inode *source; /* its saved copy, or itself if it is unchanged */
    bool is_new;                /* the inode was just made */
    bool is_todays;             /* the directory was there before the rollback, and is no standby */
    bool stays_closed;          /* the directory must admit no user whom it refuses today */
    /* What the inode that had its name until now demanded. */
    uint32_t former_goal;
    bool was_encrypted, was_private;
};

enum restore_difference {
    RESTORE_TIMES = 1 << 0,
    RESTORE_ATTRS = 1 << 1,
    RESTORE_KEPT_SETTINGS = 1 << 2, /* of a bucket: they differ, but stay */
    RESTORE_KEPT_CLOSED = 1 << 3,
};

bool restore_is_protected(const struct restore *restore, const struct inode *inode);
bool restore_has_same_data(const struct restore *restore, const struct inode *file);
bool restore_has_same_settings(const struct restore *restore, const struct inode *dir);
/* Whether the directory may admit a user whom `source` kept out. */
bool restore_admits_more(const struct namespace *ns, const struct inode *source,
                         const struct inode *dir);
/* The same, if it is a bucket that keeps its settings. */
bool restore_would_expose(const struct restore *restore, const struct inode *dir);
/* Fills in the last three fields. */
void restore_note_former(struct restore *restore, const struct inode *former);

/* Makes an empty inode under a free name, with its old number if that is free. */
enum gfs_err restore_create(const struct restore *restore, struct inode *dir, struct path_name name,
                            uint64_t *inout_work, struct inode **ret_inode) GFS_MUST_CHECK;
/* Restores some of the chunks below *inout_end, which starts at UINT32_MAX. BUSY: there are more.
 */
enum gfs_err restore_data(const struct restore *restore, struct inode *file,
                          uint32_t *inout_end) GFS_MUST_CHECK;
/* *ret_differences: enum restore_difference. Without `changes` it only compares. */
enum gfs_err restore_attrs(const struct restore *restore, struct inode *inode,
                           unsigned *ret_differences) GFS_MUST_CHECK;
/* For an inode that has come back, or has its data back: applies today's policies. */
enum gfs_err restore_safety(const struct restore *restore, struct inode *inode,
                            const struct inode *dir) GFS_MUST_CHECK;
/* Sets the directory's policies, except those whose numbers are in the mask. */
enum gfs_err restore_policies(const struct restore *restore, struct inode *dir,
                              uint32_t kept) GFS_MUST_CHECK;

#endif
