/*
 * sized: the structs of the public API that begin with struct_size. Layer 6.
 *
 * A caller's struct may be of an older or a newer release than ours. It has at least the fields of
 * its first release. Later ones are read or written only through a copy of our size.
 */
#ifndef CLIENT_SESSION_SIZED_H
#define CLIENT_SESSION_SIZED_H

#include <stddef.h>

#include "gfs_object.h"

#define SIZED_ROW(type, last) \
    struct type : offsetof(struct type, last) + sizeof((struct type){0}.last)

/* The least struct_size. A row names the last field of the first release, and never changes. */
#define SIZED_MIN_BYTES(pointer)                                                                   \
    _Generic(*(pointer), SIZED_ROW(gfs_access_key, directory), SIZED_ROW(gfs_call, if_base_xattr), \
             SIZED_ROW(gfs_caller, group_count), SIZED_ROW(gfs_inode_attr, has_xattrs),            \
             SIZED_ROW(gfs_lock, session), SIZED_ROW(gfs_lock_info, waiting),                      \
             SIZED_ROW(gfs_new_file, no_first_chunk), SIZED_ROW(gfs_object_query, xattr),          \
             SIZED_ROW(gfs_publish_options, removed_path), SIZED_ROW(gfs_s3_key, session_key),     \
             SIZED_ROW(gfs_version, is_current), SIZED_ROW(gfs_xattr, len_bytes),                  \
             SIZED_ROW(gfs_xattr_fetch, len_bytes))

#define SIZED_IS_VALID(pointer) \
    ((pointer) != NULL && (pointer)->struct_size >= SIZED_MIN_BYTES(pointer))

/* Fields that the caller's struct lacks become 0. */
void sized_take(const void *given, void *ret_own, size_t own_bytes);
/* Fills the caller's struct, which may be NULL, up to its struct_size, and keeps that. */
void sized_give(const void *own, size_t own_bytes, void *ret_given);

#endif
