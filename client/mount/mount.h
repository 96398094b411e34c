/*
 * gfs-mount: the cluster as a FUSE file system (docs/reference/mount.md). Layer 7.
 *
 *   kernel --> libfuse's threads --> handlers.c --> client/mount/vfs --> replies.c --> kernel
 *
 * It only translates, and the threads that read requests never wait (docs/internals/mount.md).
 */
#ifndef MOUNT_MOUNT_H
#define MOUNT_MOUNT_H

#define FUSE_USE_VERSION 312
#include <fuse3/fuse_lowlevel.h>

#include "client/mount/cache/cache.h"
#include "client/mount/vfs/vfs.h"
#include "idmap.h"
#include "options.h"
#include "supervised.h"

struct mount {
    struct options options;
    struct supervised daemon;
    struct saved *saved;
    struct gfs *fs;
    struct heartbeat *heartbeat;
    struct fuse_session *session;
    struct vfs *vfs;
    struct cache_disk *disk; /* of the cache; NULL: none */
    struct gfs_identity identity;
    struct idmap idmap;
    struct gfs_inode_attr root; /* the mounted directory */
    bool acts_for_callers; /* calls carry the callers' ids, and the kernel checks permissions */
    bool sees_callers;     /* see request_sees_callers */
    bool maps_uncached;    /* the kernel can map a file that bypasses its pages */
    bool can_expire;       /* the kernel can expire an entry without detaching it */
};

/* The kernel's number for the root is fixed, so the mounted directory swaps numbers with inode 1.
 * The mapping is its own inverse. */
static inline uint64_t mount_swap_root(const struct mount *mount, uint64_t number)
{
    if (number == FUSE_ROOT_ID) {
        return mount->root.inode;
    }
    return number == mount->root.inode ? FUSE_ROOT_ID : number;
}

/* Programs skip a directory entry with the number 0. */
static inline uint64_t mount_shown_number(const struct mount *mount, uint64_t inode)
{
    return mount->options.has_small_inodes && inode != 0 ? (inode - 1) % UINT32_MAX + 1 : inode;
}

#endif
