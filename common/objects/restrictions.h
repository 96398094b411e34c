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

/* Whether an object with this ACL is hidden in a public bucket. */
bool object_acl_hides(ProtobufCBinaryData acl);
bool object_policy_uses_tags(ProtobufCBinaryData policy);
bool object_has_tags(ProtobufCBinaryData record);
/* Makes a copy of `record`, to be freed, with the tags of the record `from`. False: no memory. */
bool object_copy_tags(ProtobufCBinaryData record, ProtobufCBinaryData from,
                      ProtobufCBinaryData *ret_record);

#endif
