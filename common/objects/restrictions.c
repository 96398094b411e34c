#include "restrictions.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/base/base.h"

static size_t count(ProtobufCBinaryData text, const char *word)
{
    size_t len = strlen(word), found = 0;
    for (size_t at = 0; at + len <= text.len; at++) {
        found += strncasecmp((const char *)text.data + at, word, len) == 0;
    }
    return found;
}

bool object_acl_is_unbound(ProtobufCBinaryData acl)
{
    bool is_private = acl.len == strlen(OBJECT_PRIVATE_ACL) && count(acl, OBJECT_PRIVATE_ACL) > 0;
    return acl.len > 0 && !is_private && count(acl, " bucket=") == 0;
}

uint32_t object_bucket_hash(const char *bucket)
{
    return crc32c(0, bucket, strlen(bucket)) | 1;
}

char *object_acl_bind(ProtobufCBinaryData acl, const char *bucket)
{
    char *text = NULL;
    int len = asprintf(&text, "%.*s bucket=%" PRIu32, (int)acl.len, (const char *)acl.data,
                       object_bucket_hash(bucket));
    return len >= 0 ? text : NULL;
}

bool object_acl_hides(ProtobufCBinaryData acl)
{
    return acl.len > 0 && count(acl, "AllUsers=READ") == count(acl, "AllUsers=READ_ACP") &&
           count(acl, "AllUsers=FULL_CONTROL") == 0 && count(acl, "public-read") == 0;
}

bool object_policy_uses_tags(ProtobufCBinaryData policy)
{
    return count(policy, "ExistingObjectTag") > 0;
}

static Gfs__S3ObjectRecord *unpack(ProtobufCBinaryData record)
{
    return record.len > 0 ? gfs__s3_object_record__unpack(NULL, record.len, record.data) : NULL;
}

bool object_has_tags(ProtobufCBinaryData record)
{
    Gfs__S3ObjectRecord *unpacked = unpack(record);
    bool has_tags = unpacked != NULL && unpacked->n_tags > 0;
    gfs__s3_object_record__free_unpacked(unpacked, NULL);
    return has_tags;
}

bool object_copy_tags(ProtobufCBinaryData record, ProtobufCBinaryData from,
                      ProtobufCBinaryData *ret_record)
{
    Gfs__S3ObjectRecord *own = unpack(record), *tagged = unpack(from);
    Gfs__S3ObjectRecord copy =
        own != NULL ? *own : (Gfs__S3ObjectRecord)GFS__S3_OBJECT_RECORD__INIT;
    copy.tags = tagged != NULL ? tagged->tags : NULL;
    copy.n_tags = tagged != NULL ? tagged->n_tags : 0;
    uint8_t *packed = malloc(gfs__s3_object_record__get_packed_size(&copy) + 1);
    if (packed != NULL) {
        *ret_record = (ProtobufCBinaryData){gfs__s3_object_record__pack(&copy, packed), packed};
    }
    gfs__s3_object_record__free_unpacked(own, NULL);
    gfs__s3_object_record__free_unpacked(tagged, NULL);
    return packed != NULL;
}
