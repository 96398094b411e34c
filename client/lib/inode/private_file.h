/*
 * private_file: files of gfs_open_at that need no session: ATOMIC ones, plain ones, and those read
 * with at_ms or shadow_reads. Also gfs_publish. Floor 6.
 */
#ifndef CLIENT_INODE_PRIVATE_FILE_H
#define CLIENT_INODE_PRIVATE_FILE_H

#include "operation.h"

/* `create` is the request that made an ATOMIC file, or NULL. */
enum gfs_err private_file_new(struct operation *op, const struct file_cache_args *args,
                              const Gfs__CreateRequest *create,
                              struct gfs_file **ret_file) GFS_MUST_CHECK;

#endif
