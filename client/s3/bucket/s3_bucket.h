/*
 * s3_bucket: buckets, their configuration, and the operations on them.
 * Door of client/s3/bucket.
 */
#ifndef S3_BUCKET_MODULE_H
#define S3_BUCKET_MODULE_H

#include "bucket.h"
#include "bucket_acl.h"
#include "cors.h"
#include "lifecycle.h"
#include "tags.h"

#endif
