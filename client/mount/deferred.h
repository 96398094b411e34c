/*
 * deferred: changes of mode, owner and times that wait for the sync of a new file's data. tar makes
 * three for each file, and each would cost a sync of the master's journal. Thread-safe. Floor 7.
 *
 * They are sent as one request with the next sync of the file, which drain.c brings about soon, or
 * before any other use of the file that they could affect. With an mtime, that request also commits
 * the data. A failure is reported like that of a write: by close or fsync.
 */
#ifndef MOUNT_DEFERRED_H
#define MOUNT_DEFERRED_H

#include "request.h"

struct deferred_table *deferred_table_new(void);
/* REQUIRES: the drain has stopped. NULL is fine. */
void deferred_table_free(struct deferred_table *table);

/* Whether the change of the request's inode was deferred. If not, the caller makes it. */
bool deferred_setattr(const struct request *request, const struct gfs_inode_attr *wanted,
                      uint32_t which, struct gfs_inode_attr *ret_attr);
/* The attributes of the request's inode, with its deferred changes. */
enum gfs_err deferred_stat(const struct request *request,
                           struct gfs_inode_attr *ret_attr) GFS_MUST_CHECK;

bool deferred_has(struct mount *mount, uint64_t inode);
bool deferred_has_mtime(struct mount *mount, uint64_t inode);
/* Returns once the master has the inode's deferred changes, or has refused them. */
void deferred_send(struct mount *mount, uint64_t inode);

#endif
