/* acl_request: ACLs in the headers, forms and XML of requests and responses. Layer 7. */
#ifndef S3_ACL_REQUEST_H
#define S3_ACL_REQUEST_H

#include "bucket.h"

/* The canned ACL in headers or a form; NULL: there is none. */
const char *acl_request_canned(const struct request *request, const struct fields *fields);
/* A canned ACL or grants. *ret_acl is NULL if there are none, and else lives as long as the
 * request.
 */
enum s3_err acl_request_from_fields(struct request *request, const struct fields *fields,
                                    uint32_t owner_uid, struct s3_acl **ret_acl) GFS_MUST_CHECK;
/* The ACL of a PutBucketAcl or PutObjectAcl, from its headers or its body, if request->bucket
 * accepts it. */
enum s3_err acl_request_parse(struct request *request, const struct s3_acl *current,
                              struct s3_acl **ret_acl) GFS_MUST_CHECK;
/* Refuses a public ACL if request->bucket has BlockPublicAcls set. */
enum s3_err acl_request_check_block(struct request *request,
                                    const struct s3_acl *acl) GFS_MUST_CHECK;
void acl_request_respond(struct request *request, const struct s3_acl *acl);
/* Whether the XML grants only to its Owner, whom acl_request_parse verifies. It may be NULL. */
bool acl_request_is_private(const struct xml_element *document);

#endif
