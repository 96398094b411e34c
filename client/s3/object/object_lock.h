/*
 * object_lock: the retention and legal hold of an object in headers. Layer 7. They are attributes
 * of its file, and the master enforces them.
 */
#ifndef S3_OBJECT_LOCK_H
#define S3_OBJECT_LOCK_H

#include "client/s3/request/s3_request.h"

/* What an upload asks for. Zeroed: only the default of its bucket. */
struct object_lock {
    enum gfs_retention_mode mode;
    int64_t until_ms;
    bool legal_hold;
};

/* Takes the x-amz-object-lock-* headers or fields of an upload into request->bucket. */
enum s3_err object_lock_from_fields(struct request *request, const struct fields *fields,
                                    struct object_lock *ret_lock) GFS_MUST_CHECK;
/* For gfs_publish: sets the fields of the attributes, and returns their enum gfs_set_flags. */
uint32_t object_lock_to_attr(const struct request *request, const struct object_lock *lock,
                             struct gfs_inode_attr *inout_attr);
/* Adds the headers to the response. */
void object_lock_send(struct request *request, const struct gfs_inode_attr *attr);
/* A date of ISO 8601, to the millisecond. INVALID_ARGUMENT: it is malformed, or has passed. */
enum s3_err object_lock_parse_date(struct request *request, const char *text,
                                   int64_t *ret_until_ms) GFS_MUST_CHECK;

/* Call before a retention is shown. A new file of a mount can still lose its key and version id.
 * This ends that, and the operation begins again; or else it takes the retention out of the
 * attributes. */
enum s3_err object_lock_end_grace(struct request *request,
                                  struct gfs_inode_attr *inout_attr) GFS_MUST_CHECK;

#endif
