/*
 * bucket_acl: a bucket has one of three canned ACLs, and its objects have none of their own. Any
 * other grant is refused. `grants` are what anybody may do: enum policy_grant.
 */
#ifndef S3_BUCKET_ACL_H
#define S3_BUCKET_ACL_H

#include "bucket.h"

enum s3_err bucket_acl_from_headers(struct request *request, uint32_t *ret_grants) GFS_MUST_CHECK;
/* The ACL of a PutBucketAcl or PutObjectAcl, from its headers or its body. */
enum s3_err bucket_acl_parse(struct request *request, uint32_t owner_uid,
                             uint32_t *ret_grants) GFS_MUST_CHECK;
void bucket_acl_respond(struct request *request, uint32_t owner_uid, uint32_t grants);
/* Refuses grants for an object that request->bucket does not make. */
enum s3_err bucket_acl_check_object(struct request *request, uint32_t grants) GFS_MUST_CHECK;

#endif
