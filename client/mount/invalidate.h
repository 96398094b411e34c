/* invalidate: drops from the kernel's caches what has changed elsewhere. Floor 7. */
#ifndef MOUNT_INVALIDATE_H
#define MOUNT_INVALIDATE_H

#include "mount.h"

/* The callback of gfs_watch, whose argument is the mount. It can wait for requests to end. */
void invalidate_changed(void *arg, const struct gfs_invalidation *what);
/* Drops the inode's attributes. It does not wait for requests. */
void invalidate_attrs(struct mount *mount, uint64_t inode);
/* Also drops its pages from `offset` on, writing back dirty ones. It waits for requests to end, so
 * handlers use pages_drop instead. */
void invalidate_pages(struct mount *mount, uint64_t inode, off_t offset);
/* Repeats the invalidations that came before the kernel had the inode. Call it regularly. It does
 * not wait for requests, and may be called after invalidate_stop. */
void invalidate_missed(struct mount *mount);
/* Call before unmounting, which closes the descriptor that invalidations are written to. */
void invalidate_stop(void);

#endif
