/*
 * s3_base: errors, text encodings, XML and checksums.
 * Door of client/s3/base.
 */
#ifndef S3_BASE_MODULE_H
#define S3_BASE_MODULE_H

#include "checksum.h"
#include "errors.h"
#include "key_escape.h"
#include "media_types.h"
#include "text.h"
#include "xml.h"

#endif
