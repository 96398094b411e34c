/* holders: the processes that have a file of the mount open, by /proc. Layer 7. */
#ifndef MOUNT_HOLDERS_H
#define MOUNT_HOLDERS_H

#include "mount.h"

/* For struct vfs_host. */
enum vfs_answer holders_is_holder(void *arg, const struct vfs_op *op,
                                  const struct vfs_lost_lock *lock);
bool holders_may_begin_in(void *arg, const struct vfs_op *op);
void holders_await_readers(void *arg, uint64_t inode, const uint32_t *openers, size_t count);
bool holders_shares_process(void *arg, uint32_t thread, uint32_t other);
uint32_t holders_own_thread(void *arg);
bool holders_refresh_size(void *arg, const struct vfs_op *op, uint64_t *ret_size_bytes);
bool holders_cached_size(void *arg, const struct vfs_op *op, uint64_t *ret_size_bytes);

#endif
