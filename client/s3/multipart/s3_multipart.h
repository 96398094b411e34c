/*
 * s3_multipart: multipart uploads.
 * Door of client/s3/multipart.
 */
#ifndef S3_MULTIPART_MODULE_H
#define S3_MULTIPART_MODULE_H

#include "upload.h"

#endif
