/*
 * origins: what a backup needs to know of an inode, and what a snapshot's copy lacks: its number,
 * retention and quotas. An unnamed snapshot keeps these in memory. Part of files.h. Layer 5, pure.
 */
#ifndef MASTER_NAMESPACE_ORIGINS_H
#define MASTER_NAMESPACE_ORIGINS_H

#include "common/base/base.h"
#include "master/fs/inodes/inodes.h"
#include "store.pb-c.h"

/* The attributes that no ordinary request sets. */
struct ns_marks {
    uint32_t mtime_sets;
    bool is_implied;
    bool is_retention_due;
};

struct ns_original {
    uint64_t inode;
    int64_t ctime_ms;
    struct ns_marks marks;
    bool has_links;
    bool is_unchanged; /* a view, which equals the live inode with all below it */
    bool has_retention;
    Gfs__RetentionRecord retention;
    uint32_t policy_set; /* mask of 1 << enum policy_key */
    uint64_t policy_values[POLICY_KEYS];
    char label[LABEL_TEXT_BYTES];
};

/* REQUIRES: copies are added in the order of their numbers. NO_MEMORY. */
enum gfs_err origins_add(const struct namespace *ns, struct ns_snapshot *snapshot,
                         const struct inode *from, const struct inode *copy) GFS_MUST_CHECK;
void origins_free(struct origins *origins);

/* An inode of an unnamed snapshot; NULL: it has none with this number. */
struct inode *ns_snapshot_inode(const struct namespace *ns, const struct ns_snapshot *snapshot,
                                uint64_t id);
/* Of an inode of that snapshot, or with NULL of a live one or a view. */
void ns_original(const struct namespace *ns, const struct ns_snapshot *snapshot,
                 const struct inode *inode, struct ns_original *ret_original);
enum gfs_err ns_set_marks(struct namespace *ns, struct inode *inode, struct ns_marks marks,
                          struct changes *changes) GFS_MUST_CHECK;

#endif
