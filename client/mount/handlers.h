/* handlers: each file of handlers fills in its part of libfuse's table. Floor 7. */
#ifndef MOUNT_HANDLERS_H
#define MOUNT_HANDLERS_H

#include "request.h"

void names_add_handlers(struct fuse_lowlevel_ops *ops);
void attrs_add_handlers(struct fuse_lowlevel_ops *ops);
void dirs_add_handlers(struct fuse_lowlevel_ops *ops);
void files_add_handlers(struct fuse_lowlevel_ops *ops);
void locks_add_handlers(struct fuse_lowlevel_ops *ops);

/* The file of a handle that files.c has opened. */
static inline struct gfs_file *handlers_file(const struct fuse_file_info *info)
{
    return (struct gfs_file *)(uintptr_t)info->fh; /* NOLINT(performance-no-int-to-ptr) */
}

#endif
