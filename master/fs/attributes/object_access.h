/*
 * object_access: keeps requests about files from widening access in S3. Layer 6.
 *
 * A file that replaces an object takes over its restrictions, as if it had been written in place.
 * An upload sets its own, and so does a restore.
 */
#ifndef MASTER_SERVICE_OBJECT_ACCESS_H
#define MASTER_SERVICE_OBJECT_ACCESS_H

#include "master/core/service/core.h"

/* Whether the request's last path names a file that may have restrictions to pass on. */
bool object_access_is_replaced(const struct request *request);
/* Adds these to the draft of the file that replaces it. */
enum gfs_err object_access_inherit(struct op *op, const struct request *request,
                                   struct ns_draft *draft) GFS_MUST_CHECK;
/* After an edit of attributes. Only a gateway removes the tags that a policy depends on. */
enum gfs_err object_access_keep_tags(struct op *op, const struct request *request,
                                     struct ns_draft *draft) GFS_MUST_CHECK;
/* Whether the directory is in a bucket with default encryption. NULL: false. */
bool object_access_encrypts(const struct namespace *ns, const struct inode *dir);
/* For OBJECT_BIND_ACL. It leaves the draft alone if there is nothing to bind. */
enum gfs_err object_access_bind(struct op *op, struct ns_draft *draft) GFS_MUST_CHECK;
/* PERM: the entry would come back into a different bucket, which others can use. */
enum gfs_err object_access_check_undelete(struct op *op, const struct request *request,
                                          const struct ns_trash_entry *entry,
                                          const struct inode *inode) GFS_MUST_CHECK;

#endif
