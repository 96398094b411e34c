/*
 * umount: the helper of umount(8), which waits until closed files are durable. Floor 7.
 *
 * The kernel neither tells a FUSE daemon of an unmount in advance nor waits for it. umount(8) does
 * one of two things first: it calls statfs on the mount, or runs umount.fuse.gfs. Decision 84.
 */
#ifndef MOUNT_UMOUNT_H
#define MOUNT_UMOUNT_H

#include <stdbool.h>

/* Whether the program runs as umount.fuse.gfs. */
bool umount_is_helper(void);
/* Returns only if it fails, with the exit status. */
int umount_run_helper(int argc, char **argv);

#endif
