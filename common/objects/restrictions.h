/*
 * restrictions: the ACL and the tags that keep an object from others. They are attributes of its
 * file, so a copy or a replacement must take them over. Part of objects.h. Layer 4, pure.
 *
 * An empty value stands for a missing attribute.
 */
#ifndef COMMON_OBJECTS_RESTRICTIONS_H
#define COMMON_OBJECTS_RESTRICTIONS_H

#include <stdbool.h>

#include "s3_object.pb-c.h"

#define OBJECT_PRIVATE_ACL "grants Owner=FULL_CONTROL"
/* A value that asks the master to bind a file's present ACL to the bucket that it is in. */
#define OBJECT_BIND_ACL "bind"

/* The attribute moves with its file, so an ACL is bound to one bucket, and grants nothing in
 * others. An unbound one is of release 0.4.0, and holds anywhere. A private one is neither. */
bool object_acl_is_unbound(ProtobufCBinaryData acl);
uint32_t object_bucket_hash(const char *bucket);
/* Returns a text to be freed; NULL: no memory. No bucket has the name "". */
char *object_acl_bind(ProtobufCBinaryData acl, const char *bucket);
/* Whether an object with this ACL is hidden in a public bucket. */
bool object_acl_hides(ProtobufCBinaryData acl);
bool object_policy_uses_tags(ProtobufCBinaryData policy);
bool object_has_tags(ProtobufCBinaryData record);
/* Makes a copy of `record`, to be freed, with the tags of the record `from`. False: no memory. */
bool object_copy_tags(ProtobufCBinaryData record, ProtobufCBinaryData from,
                      ProtobufCBinaryData *ret_record);

#endif
