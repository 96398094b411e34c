/* monitor: the metrics of a mount, served over HTTP (-o http=ADDR). Floor 7. */
#ifndef MOUNT_MONITOR_H
#define MOUNT_MONITOR_H

#include "mount.h"

/* Starts the server. Does nothing without the
 * option. Prints the error. REQUIRES: the mount is connected; once in a process. */
bool monitor_start(struct mount *mount);
/* A predecessor keeps the port until it can exit, which may need this daemon's replies. */
void monitor_retry(struct mount *mount);
/* Before the mount disconnects. */
void monitor_stop(void);

#endif
