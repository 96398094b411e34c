/*
 * watchdog: lets signals end calls, and the daemon, while the cluster does not answer. Floor 7.
 * Decision 82.
 *
 * It sees every request and reply on /dev/fuse. If a process with a signal has waited too long, its
 * request is abandoned: the kernel gets EINTR, and the handler goes on. The handler's own reply
 * then fails with ENOENT, as libfuse specifies for interrupted requests.
 *
 * The kernel has released its locks by then. So later requests for the inode are parked until an
 * abandoned change has ended, and a RELEASE until any abandoned request has.
 */
#ifndef MOUNT_WATCHDOG_H
#define MOUNT_WATCHDOG_H

#include "mount.h"

/* There is one in a process. Call it between mounting and serving. It takes over SIGTERM, SIGINT
 * and SIGHUP. Logs its failure. */
bool watchdog_start(struct mount *mount);
/* After serving: waits for the parked requests that are running, and runs no more of them. The
 * watchdog still ends a process that is slow to exit after a signal. */
void watchdog_stop(void);
/* The WRITE that this thread serves has given its data to libgfs, and waits for pages_drop. */
void watchdog_note_written(void);
/* Cancels the token if the request that this thread serves is abandoned before its reply. The
 * kernel withdraws its INTERRUPT then, which no thread may have been free to read. */
void watchdog_cancel_with(struct gfs_cancel_token *cancel);

#endif
