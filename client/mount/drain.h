/*
 * drain: syncs written data in the background, and limits how much there is. Thread-safe. Floor 7.
 *
 *   clean --write--> waiting --pause, age or lack of memory--> a thread syncs it --> clean
 *                       `--drain_close--> closed, in order of arrival --^
 *
 * sync(2) never reaches a FUSE daemon, so no data may depend on it. A queued handle is held.
 */
#ifndef MOUNT_DRAIN_H
#define MOUNT_DRAIN_H

#include "handle.h"

struct drain;
struct mount;

/* handle_sync, and what goes with it. */
typedef enum gfs_err drain_sync_fn(struct mount *mount, struct handle *handle);

/* NULL: no thread could be started. */
struct drain *drain_start(uint64_t memory_bytes, drain_sync_fn *sync_fn, struct mount *mount);
/* Syncs what is left. REQUIRES: no request is running. NULL is fine. */
void drain_stop(struct drain *drain);

/* Around each write, whatever its result. The first waits until there is memory for it. */
void drain_begin_write(struct drain *drain, struct handle *handle, size_t len_bytes);
void drain_end_write(struct drain *drain, struct handle *handle, size_t len_bytes);

/* Whether the handle is open and has writes whose sync has not begun. */
bool drain_is_waiting(struct drain *drain, const struct handle *handle);
/* Syncs on this thread. */
enum gfs_err drain_sync(struct drain *drain, struct handle *handle) GFS_MUST_CHECK;
/* Has the handle synced as soon as a thread is free, if it has unsynced data. */
void drain_close(struct drain *drain, struct handle *handle);
/* The same, and other clients wait to open the file until then. False: nothing was done, and the
 * caller must sync. */
bool drain_close_early(struct drain *drain, struct handle *handle);
/* Waits for the syncs of all earlier calls of drain_close. */
void drain_wait_closed(struct drain *drain);

#endif
