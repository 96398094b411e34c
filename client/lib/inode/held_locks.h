/* held_locks: the client's own table of its locks. All need the client's lock. Layer 6. */
#ifndef CLIENT_INODE_HELD_LOCKS_H
#define CLIENT_INODE_HELD_LOCKS_H

#include "inode.h"

/* Under a write delegation, this table alone decides. False: ask the master, as for any wait. */
bool held_locks_may_take(const struct handle *handle, const struct lock_range *range, bool waits,
                         bool *ret_is_granted);
/* Likewise, but it takes the lock itself. */
bool held_locks_test(const struct handle *handle, const struct lock_range *range,
                     struct gfs_lock *ret_conflict);
/* Enters a granted lock, and frees the user unless it is new. `extras` may be NULL. */
enum gfs_err held_locks_enter(struct open_inode *inode, const struct lock_range *range,
                              struct lock_user *take_user, bool is_local,
                              struct inode_extras *extras) GFS_MUST_CHECK;
/* Forgets which descriptors the owner has used, once it holds nothing. */
void held_locks_forget_user(struct open_inode *inode, const struct lock_owner *owner);
/* Whether the owner keeps its locks although this handle, no longer among its users, is closed. */
bool held_locks_outlast_file(const struct handle *handle, const struct lock_owner *owner);
/* Whether the range is shared, and its owner holds all of it exclusively through the handle. */
bool held_locks_is_downgrade(const struct handle *handle, const struct lock_range *range);

#endif
