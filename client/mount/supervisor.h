/*
 * supervisor: the process that holds the mount, and replaces its daemon after a crash or for an
 * upgrade. Layer 7. docs/internals/mount-restart.md.
 */
#ifndef MOUNT_SUPERVISOR_H
#define MOUNT_SUPERVISOR_H

#include "options.h"

/*
 * Forks the first daemon, and returns only in that, with its channel and the descriptor for its
 * saved state. `argv` starts its successors. ready_fd is that of background_fork, or -1.
 * REQUIRES: the process has one thread.
 */
int supervisor_start(const struct options *options, char **argv, int ready_fd, int *ret_state_fd);

#endif
