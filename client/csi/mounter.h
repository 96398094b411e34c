/*
 * mounter: the parent of a node's gfs-mount processes. Layer 7.
 *
 * A container's processes end with it. The mounter therefore has a pod of its own, which an upgrade
 * does not replace, and runs the gfs-mount that the current driver passes to it.
 */
#ifndef CSI_MOUNTER_H
#define CSI_MOUNTER_H

#include "call.h"

/* Once stop_fd is readable, it starts no mounts, ends those that outlast --grace-s, and returns
 * when none is left. False: see errno. */
bool mounter_run(const struct driver *driver, int listener, int stop_fd);

#endif
