/* retention_attrs: the RetentionChange of a SETATTR or PUBLISH. Layer 6. */
#ifndef MASTER_RETENTION_ATTRS_H
#define MASTER_RETENTION_ATTRS_H

#include "master/core/service/core.h"

/* Validates and authorizes the change, and adds it to the draft. `dir` is where the inode is, or is
 * being published. The cause of an error is in op->detail. */
enum gfs_err retention_attrs_draft(struct op *op, struct request *request,
                                   const Gfs__RetentionChange *change, const struct inode *dir,
                                   struct ns_draft *draft) GFS_MUST_CHECK;
/* A writer with a lease does not ask the master, so a file's leases end before it is protected.
 * For the file at the first path. It may postpone the request. */
enum gfs_err retention_attrs_end_leases(struct op *op, struct request *request,
                                        struct ns_draft *draft) GFS_MUST_CHECK;

#endif
