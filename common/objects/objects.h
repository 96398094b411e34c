/*
 * objects: what the master and the S3 gateway both know about stored objects: version ids, the
 * names of old versions, and the ETag and version of a file. docs/internals/disk-format-s3.md.
 * Public header of common/objects. Layer 4, pure.
 */
#ifndef COMMON_OBJECTS_H
#define COMMON_OBJECTS_H

#include "accounts.h"
#include "compound_key.h"
#include "identity.h"
#include "notification.h"
#include "restrictions.h"
#include "sharing.h"
#include "stored_path.h"
#include "version_id.h"

#define BUCKET_VERSIONING_XATTR "system.s3.versioning"
/* When versioning was last suspended after being enabled, in decimal milliseconds. */
#define BUCKET_SUSPENDED_XATTR "system.s3.suspended"
#define BUCKET_VERSIONS_DIR    "versions" /* in GFS_OBJECT_PRIVATE_DIR */
#define BUCKET_UPLOADS_DIR     "uploads"  /* likewise */
/* Marks the hidden directories of a bucket. Only these are ever opened up: a user who can write to
 * the bucket could otherwise rename a private directory of the owner into their place. */
#define BUCKET_AREA_XATTR "system.s3.area"

#define BUCKET_ACL_XATTR        "system.s3.acl" /* also of an object */
#define BUCKET_POLICY_XATTR     "system.s3.policy"
#define BUCKET_OWNERSHIP_XATTR  "system.s3.ownership"
#define BUCKET_BLOCK_XATTR      "system.s3.public-access-block"
#define BUCKET_ENCRYPTION_XATTR "system.s3.encryption"
#define BUCKET_LIFECYCLE_XATTR  "system.s3.lifecycle"
#define BUCKET_PUBLISHER_XATTR  "system.s3.publisher"
/* What a snapshot has instead: the rules, and the path of the original. */
#define BUCKET_PAUSED_RULES_XATTR "system.s3.paused-lifecycle"
#define BUCKET_PAUSED_PATH_XATTR  "system.s3.paused-path"

#endif
