/*
 * s3_bucket: buckets, their configuration, access control, and the operations on them.
 * Door of client/s3/bucket.
 */
#ifndef S3_BUCKET_MODULE_H
#define S3_BUCKET_MODULE_H

#include "access.h"
#include "acl_request.h"
#include "bucket.h"
#include "bucket_config.h"
#include "bucket_lock.h"
#include "cors.h"
#include "file_acl.h"
#include "lifecycle.h"
#include "lifecycle_paused.h"
#include "tags.h"
#include "users.h"

#endif
