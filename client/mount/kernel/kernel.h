/* kernel: /dev/fuse, and what /proc says about the callers of a mount. Public header of
 * client/mount/kernel. Layer 7. */
#ifndef CLIENT_MOUNT_KERNEL_MODULE_H
#define CLIENT_MOUNT_KERNEL_MODULE_H

#include "device.h"
#include "signals.h"
#include "transfer.h"

#endif
