/* handlers: each file of handlers fills in its part of libfuse's table. Floor 7. */
#ifndef MOUNT_HANDLERS_H
#define MOUNT_HANDLERS_H

#include "request.h"

void names_add_handlers(struct fuse_lowlevel_ops *ops);
void access_add_handlers(struct fuse_lowlevel_ops *ops);
void attrs_add_handlers(struct fuse_lowlevel_ops *ops);
void dirs_add_handlers(struct fuse_lowlevel_ops *ops);
void files_add_handlers(struct fuse_lowlevel_ops *ops);
void locks_add_handlers(struct fuse_lowlevel_ops *ops);
void ranges_add_handlers(struct fuse_lowlevel_ops *ops);

/* Makes the kernel write the dirty pages of shared mappings, and then calls `done`. It also drops
 * the file's clean pages: the kernel offers nothing less. */
void handlers_write_back(struct mount *mount, struct handle *handle, pages_done_fn *done,
                         void *arg);

/* The drain's drain_sync_fn. */
enum gfs_err handlers_sync(struct mount *mount, struct handle *handle) GFS_MUST_CHECK;
/* Keeps the file's pages valid across this mount's own syncs. */
void handlers_keep_pages(struct mount *mount, struct gfs_file *file);

/* Of a file that files.c has opened. */
static inline struct handle *handlers_handle(const struct fuse_file_info *info)
{
    return (struct handle *)(uintptr_t)info->fh; /* NOLINT(performance-no-int-to-ptr) */
}

static inline struct gfs_file *handlers_file(const struct fuse_file_info *info)
{
    return handlers_handle(info)->file;
}

#endif
