/*
 * s3_object: objects and versions, and the operations that read, write and list them.
 * Door of client/s3/object.
 */
#ifndef S3_OBJECT_MODULE_H
#define S3_OBJECT_MODULE_H

#include "download.h"
#include "listed_meta.h"
#include "object.h"
#include "object_crypt.h"
#include "version_walk.h"
#include "versions.h"

#endif
