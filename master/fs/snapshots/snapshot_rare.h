/*
 * snapshot_rare: the rare attributes that an inode's copy in a snapshot gets. Layer 5, pure.
 *
 * They are the inode's own, except that a bucket's lifecycle rules are paused: they would delete
 * the objects that the snapshot is to keep. See docs/internals/disk-format-s3.md. A copy also has
 * no retention, legal hold or object lock. The copy of a bucket beside it gets a public access
 * block, since it would stay public after the original is made private. So does any copy from a
 * read-only snapshot.
 */
#ifndef MASTER_SNAPSHOT_RARE_H
#define MASTER_SNAPSHOT_RARE_H

#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"

/* rare_prepare for a new copy of `from`. */
enum gfs_err snapshot_rare_prepare(struct namespace *ns, const struct ns_snapshot *snapshot,
                                   const struct inode *from, struct changes *changes,
                                   struct ns_rare_change *ret_change) GFS_MUST_CHECK;

#endif
