/*
 * trash: the trash and the history of names, and the tree's upkeep. Public header of
 * master/fs/trash. Layer 6.
 */
#ifndef MASTER_FS_TRASH_H
#define MASTER_FS_TRASH_H

#include "master/core/service/core.h"
#include "service_yield.h"
#include "trash_yield.h"

/* ---- service_at.c ---- */
/* Resolves and authorizes a path as of at_ms; op->detail explains a time that is not covered.
 * lists: the caller also needs all entries of the directory. */
enum gfs_err service_lookup_at(struct op *op, const struct ns_address *address, int64_t at_ms,
                               bool lists, struct inode **ret_inode) GFS_MUST_CHECK;
/* For a read of one inode that may ask about the past: the inode of the request's only path, or of
 * `address` at at_ms if the request is historic. */
enum gfs_err service_find(struct op *op, const struct request *request, struct ns_address address,
                          int64_t at_ms, struct inode **ret_inode) GFS_MUST_CHECK;

/* ---- service_trash.c ---- */
/* Of the chunkservers that are up. The free_min that a full one keeps counts as used. If the others
 * are too few for a write, their space is of no use, and they are left out. */
void service_trash_space(const struct service *service, uint64_t *ret_capacity_bytes,
                         uint64_t *ret_used_bytes);

#endif
