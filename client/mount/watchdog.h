/*
 * watchdog: lets signals end calls, and the daemon, while the cluster does not answer. Layer 7.
 * Decision 82.
 *
 * If a process with a signal has waited too long, its request is abandoned: the kernel gets EINTR,
 * and client/mount/vfs orders later operations behind what is left of it.
 */
#ifndef MOUNT_WATCHDOG_H
#define MOUNT_WATCHDOG_H

#include "mount.h"

/* There is one in a process. Call it between mounting and serving, on the thread that will run
 * libfuse's loop. It takes over SIGTERM, SIGINT and SIGHUP. Logs its failure. */
bool watchdog_start(struct mount *mount);
/* After serving: it no longer uses the mount, but still ends a process that is slow to exit after a
 * signal. */
void watchdog_stop(void);

#endif
