/* invalidate: drops from the kernel's caches what has changed elsewhere. Floor 7. */
#ifndef MOUNT_INVALIDATE_H
#define MOUNT_INVALIDATE_H

#include "mount.h"

/* The callback of gfs_watch, whose argument is the mount. It can wait for requests to end. */
void invalidate_changed(void *arg, const struct gfs_invalidation *what);
/* Drops the inode's attributes, and with `data` its pages, writing back dirty ones. Only without
 * `data` may it be called while the kernel holds a lock on a page of the file. */
void invalidate_inode(struct mount *mount, uint64_t inode, bool data);
/* Repeats the invalidations that came before the kernel had the inode. Call it regularly. It does
 * not wait for requests, and may be called after invalidate_stop. */
void invalidate_missed(struct mount *mount);
/* Call before unmounting, which closes the descriptor that invalidations are written to. */
void invalidate_stop(void);

#endif
