/* handlers: turns each request of the kernel into an operation of client/mount/vfs. Layer 7. */
#ifndef MOUNT_HANDLERS_H
#define MOUNT_HANDLERS_H

#include "mount.h"

/* All but `init`. */
struct fuse_lowlevel_ops handlers_of(const struct mount *mount);

#endif
