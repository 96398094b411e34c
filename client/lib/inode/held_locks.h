/* held_locks: the client's own table of its locks. All need the client's lock. Layer 6. */
#ifndef CLIENT_INODE_HELD_LOCKS_H
#define CLIENT_INODE_HELD_LOCKS_H

#include "inode.h"

/* Enters a granted lock, and frees the user unless it is new. */
enum gfs_err held_locks_enter(struct open_inode *inode, const struct lock_range *range,
                              struct lock_user *take_user) GFS_MUST_CHECK;
/* Forgets which descriptors the owner has used, once it holds nothing. */
void held_locks_forget_user(struct open_inode *inode, const struct lock_owner *owner);
/* Whether the owner keeps its locks although this handle, no longer among its users, is closed. */
bool held_locks_outlast_file(const struct handle *handle, const struct lock_owner *owner);
/* Whether the range is shared, and its owner holds all of it exclusively through the handle. */
bool held_locks_is_downgrade(const struct handle *handle, const struct lock_range *range);

#endif
