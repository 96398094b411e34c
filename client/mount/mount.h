/*
 * gfs-mount: the cluster as a FUSE file system (docs/mount.md). Floor 7.
 *
 *   kernel --> libfuse's threads --> one handler for each request --> libgfs (gfs_inode.h)
 *      ^                                     | records what the kernel may cache
 *      +---- invalidate.c <---- cache.c <----+
 *                 ^
 *                 +---- the master's invalidations, on a thread of libgfs
 *
 * This header has what all handlers share. Every handler replies exactly once, and never waits for
 * the kernel (pages.h).
 */
#ifndef MOUNT_MOUNT_H
#define MOUNT_MOUNT_H

#define FUSE_USE_VERSION 312
#include <fuse3/fuse_lowlevel.h>

#include "cache.h"
#include "drain.h"
#include "gfs_inode.h"
#include "idmap.h"
#include "options.h"
#include "pages.h"

/* Files that one thread has created and written in a row. It only guides a guess. */
struct create_run {
    atomic_int thread; /* 0: none */
    atomic_uint count;
    atomic_bool has_written; /* since the last create */
};

struct mount {
    struct options options;
    struct gfs *fs;
    struct fuse_session *session;
    struct cache *cache;
    struct handle_table *handles;
    struct drain *drain;
    struct pages *pages;
    struct gfs_identity identity;
    struct idmap idmap;
    struct deferred_table *deferred;
    struct create_run create_run;
    uint64_t root;         /* the inode of the mounted directory */
    bool has_credential;   /* the master checks permissions */
    bool kernel_checks;    /* the kernel checks permissions */
    bool acts_for_callers; /* calls carry the ids of the calling process */
    bool sees_callers;     /* see request_sees_callers */
    bool can_expire;       /* the kernel can expire an entry without detaching it */
};

/* The kernel's number for the root is fixed, so the mounted directory swaps numbers with inode 1.
 * The mapping is its own inverse. */
static inline uint64_t mount_swap_root(const struct mount *mount, uint64_t number)
{
    if (number == FUSE_ROOT_ID) {
        return mount->root;
    }
    return number == mount->root ? FUSE_ROOT_ID : number;
}

#endif
