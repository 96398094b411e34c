/* object_access: authorizes an action that the tags or the ACL of its object can decide. Layer 7.
 */
#ifndef S3_OBJECT_ACCESS_H
#define S3_OBJECT_ACCESS_H

#include "client/s3/bucket/s3_bucket.h"
#include "object.h"

/* Looks the object up with request->call, and sets its attributes and tags. */
typedef enum s3_err object_lookup_fn(void *arg, struct access_object *ret_object);

/* Looks the object up in each role that may be allowed, until one is allowed for the object that it
 * has found. The request keeps that role. Only those who may read the key or list it learn that it
 * is missing; others get ACCESS_DENIED. */
enum s3_err object_access_find(struct request *request, const struct access_query *query,
                               object_lookup_fn *lookup, void *arg) GFS_MUST_CHECK;
/* Authorizes a further action on an object that the request has found. */
enum s3_err object_access_also(struct request *request, const struct object *object,
                               enum iam_action action) GFS_MUST_CHECK;

#endif
