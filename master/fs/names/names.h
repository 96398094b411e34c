/*
 * names: the requests that look up, open, add and remove names. Public header of master/fs/names.
 * Layer 6.
 */
#ifndef MASTER_FS_NAMES_H
#define MASTER_FS_NAMES_H

#include "master/core/service/core.h"

/* ---- granted_bucket.c: the stages that honour Context.granted_key; each needs the other ---- */
enum gfs_err granted_bucket_authorize(struct request *request) GFS_MUST_CHECK;
enum gfs_err granted_bucket_check(struct op *op, struct request *request) GFS_MUST_CHECK;

/* ---- request_remove.c ---- */
/* The authorize_below of a request that removes a tree. */
const char *service_authorize_removal(const struct namespace *ns, const struct ns_user *user,
                                      const struct inode *dir, const struct inode *inode,
                                      bool is_top);

#endif
