/*
 * file_acl: the ACL of an object or a multipart upload. Layer 7.
 *
 * It is an attribute that only the file's owner can set, so permission to write a file is not
 * enough to share it. A file has no such attribute while its ACL is the default.
 */
#ifndef S3_FILE_ACL_H
#define S3_FILE_ACL_H

#include "bucket.h"

/* The ACL for an upload into request->bucket with these headers or fields. *ret_acl is NULL if the
 * default will do. */
enum s3_err file_acl_for_upload(struct request *request, const struct fields *fields,
                                const struct s3_acl **ret_acl) GFS_MUST_CHECK;
/* Amends that for a copy from one public bucket to the same or another: unless the request gives an
 * ACL, the copy of a hidden object is hidden. */
enum s3_err file_acl_for_copy(struct request *request, const struct bucket *from,
                              const struct gfs_inode_attr *source,
                              const struct s3_acl **inout_acl) GFS_MUST_CHECK;
/* From the value of the attribute, which is NULL if the file has none. */
void file_acl_of(const struct request *request, const struct bucket *bucket,
                 const struct gfs_inode_attr *attr, const char *text, struct s3_acl *ret_acl);
/* The result lives as long as the request. `missing` is the error if the file is gone. */
enum s3_err file_acl_load(struct request *request, const struct bucket *bucket,
                          const struct gfs_inode_attr *attr, enum s3_err missing,
                          struct s3_acl **ret_acl) GFS_MUST_CHECK;
/* For a file in request->bucket. `file` is the open file if it has no name yet, else NULL. A NULL
 * ACL changes nothing. */
enum s3_err file_acl_store(struct request *request, const struct gfs_inode_attr *attr,
                           struct gfs_file *file, const struct s3_acl *acl) GFS_MUST_CHECK;

#endif
