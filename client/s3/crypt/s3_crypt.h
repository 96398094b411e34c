/*
 * s3_crypt: server-side encryption (docs/reference/s3-encryption.md). With SSE-C the gateway
 * encrypts the data. With SSE-S3 the chunkservers do, and the gateway only asks for that. Layer 7.
 * Public header of client/s3/crypt.
 */
#ifndef S3_CRYPT_H
#define S3_CRYPT_H

#include "cipher.h"
#include "sse.h"
#include "stream.h"

#endif
