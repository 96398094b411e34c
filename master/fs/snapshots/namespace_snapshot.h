/* namespace_snapshot: copies one inode, for its own walk and for view_clone.c. Layer 5. */
#ifndef MASTER_NAMESPACE_SNAPSHOT_H
#define MASTER_NAMESPACE_SNAPSHOT_H

#include "master/fs/inodes/inodes.h"

#define SNAPSHOT_PART_CHUNKS 256U /* shared at once; whole segments */

/* Copies the entry and its inode, with the first part of its chunks, or adds a name to the copy of
 * a file that has several. into NULL: it is the top. */
enum gfs_err snapshot_add(struct namespace *ns, struct ns_snapshot *snapshot,
                          const struct dentry *entry, struct inode *into, int64_t now_ms,
                          struct changes *changes, struct inode **ret_copy) GFS_MUST_CHECK;
/* Shares the part that begins at this chunk. */
enum gfs_err snapshot_share_part(struct namespace *ns, struct inode *copy, const struct inode *from,
                                 uint32_t first, struct changes *changes) GFS_MUST_CHECK;

#endif
