/* retention_attrs: the retention in a SETATTR, a PUBLISH or a backup. Layer 6. */
#ifndef MASTER_RETENTION_ATTRS_H
#define MASTER_RETENTION_ATTRS_H

#include "archive.pb-c.h"
#include "master/core/service/core.h"

/* The cause of an error is in op->detail. Except for PUBLISH, a draft may postpone the request
 * until the leases of the file have ended. */
enum gfs_err retention_check_setattr(struct op *op, const struct request *request) GFS_MUST_CHECK;
enum gfs_err retention_draft_setattr(struct op *op, struct request *request,
                                     struct ns_draft *draft) GFS_MUST_CHECK;
enum gfs_err retention_draft_publish(struct op *op, struct request *request,
                                     const Gfs__RetentionChange *change,
                                     struct ns_draft *draft) GFS_MUST_CHECK;
enum gfs_err retention_draft_archived(struct op *op, struct request *request,
                                      const Gfs__ArchiveRetention *wanted,
                                      struct ns_draft *draft) GFS_MUST_CHECK;
/* For ARCHIVE_LIST; NULL as from op_alloc. */
Gfs__ArchiveRetention *retention_make_archived(struct op *op, const Gfs__RetentionRecord *record);

#endif
