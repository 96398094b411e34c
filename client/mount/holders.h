/* holders: whether a caller relies on a lock that the mount has lost, by /proc. Layer 7. */
#ifndef MOUNT_HOLDERS_H
#define MOUNT_HOLDERS_H

#include "mount.h"

/* For struct vfs_host. */
enum vfs_answer holders_is_holder(void *arg, const struct vfs_op *op,
                                  const struct vfs_lost_lock *lock);

#endif
