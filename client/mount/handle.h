/*
 * handle: a file that the kernel has opened, and what the handles of one inode share. Thread-safe.
 * Floor 7.
 *
 * An append takes the file's append lock at the master (GFS_LOCK_OWNER_APPEND) and writes at the
 * size that it then finds. The mount keeps the lock for further appends until the next sync of the
 * handle that took it, which drain.c brings about soon.
 *
 * A close that returns before its sync takes the close lock (GFS_LOCK_OWNER_CLOSE), for which the
 * master makes the opens of other clients wait. The next sync of that handle releases it.
 */
#ifndef MOUNT_HANDLE_H
#define MOUNT_HANDLE_H

#include <stdatomic.h>

#include "gfs_inode.h"

struct handle_table;
struct handle_inode;

/* Belongs to drain.c, under its lock. */
struct drain_entry {
    struct handle *handle; /* NULL: not queued */
    uint64_t close_number; /* 0: waiting */
    uint64_t due_ms;
    uint64_t latest_ms; /* further writes delay it no longer */
    uint64_t charged_bytes;
    uint32_t writes, syncs; /* running */
    struct drain_entry *prev, *next;
};

struct handle {
    /* constant */
    struct gfs_file *file;
    struct handle_inode *inode;
    bool reads, writes;
    bool bypasses_pages; /* the kernel does not cache what passes through it */

    atomic_uint refs;
    atomic_bool has_append_lock;
    atomic_bool has_close_lock;     /* and no sync has begun that will release it */
    _Atomic uint64_t opened_change; /* the file's version at the open; 0 after the first read */
    struct drain_entry drain;

    /* under the table's lock */
    int error; /* errno of a sync in the background that nobody was told of */
    struct handle *prev, *next;
};

struct handle_table *handle_table_new(void);
/* Releases the handles that the kernel has not. REQUIRES: no request is running. */
void handle_table_release_all(struct handle_table *table);
/* REQUIRES: no handle is left. */
void handle_table_free(struct handle_table *table);

/* `flags` are those of open(2). The kernel has the one reference, until handle_release. */
struct handle *handle_open(struct handle_table *table, struct gfs_file *take_file, int flags);
void handle_release(struct handle *take_handle);
/* The handle has created its file. */
void handle_note_created(struct handle *handle);
/* Holds that handle of the inode. NULL: the kernel has none. */
struct handle *handle_hold_creator(struct handle_table *table, uint64_t inode);
struct handle *handle_hold(struct handle *handle);
/* The last reference closes the file. Whoever has written must have synced. */
void handle_drop(struct handle *take_handle);

/* The bits of a mode that a write must clear: setuid, and setgid if the group may execute. */
uint32_t handle_setid_bits(uint32_t mode);
/* Writes at the end of the file, and sets *ret_offset to that place. PRECONDITION: the file has
 * such bits, and `allows_setid` is false. */
enum gfs_err handle_append(struct handle *handle, const void *data, size_t len_bytes,
                           bool allows_setid, uint64_t *ret_offset) GFS_MUST_CHECK;
/* gfs_sync; also lets other mounts append. */
enum gfs_err handle_sync(struct handle *handle) GFS_MUST_CHECK;

/* Takes the close lock, after which the caller must have the handle synced. False: an earlier close
 * of the file still holds it, here or elsewhere, or the master refused. */
bool handle_lock_close(struct handle *handle);
/* REQUIRES: the caller has cleared has_close_lock, and then synced. */
void handle_unlock_close(struct handle *handle);

/* Keeps an errno for the handle's next close or fsync, or else the next fsync of its file. */
void handle_keep_error(struct handle *handle, int error);
/* The kept errno, or 0. of_file: also one of another handle, which may be closed by now. */
int handle_take_error(struct handle *handle, bool of_file);

/* Whether a process may have mapped the file for writing. The kernel does not tell. */
bool handle_may_be_mapped(struct handle *handle);
/* Whether this mount has asked for an exclusive lock on the file since it was opened. */
bool handle_was_locked(struct handle *handle);
void handle_note_locked(struct handle *handle);

#endif
