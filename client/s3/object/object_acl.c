/* GetObjectAcl, and PutObjectAcl where it changes nothing. */
#include "client/s3/bucket/s3_bucket.h"
#include "client/s3/request/s3_request.h"
#include "object.h"

/* What the bucket's ACL lets anybody do with an object. */
static uint32_t object_grants(const struct bucket *bucket)
{
    return bucket->access.acl & bucket_public_grants(&bucket->access) & POLICY_READ;
}

static enum s3_err get_object_acl(struct request *request)
{
    struct object *object = NULL;
    enum s3_err err =
        object_stat(request, request->key, request_query(request, "versionId"), &object);
    if (err == S3_OK) {
        bucket_acl_respond(request, object->attr.uid, object_grants(request->bucket));
    }
    return err;
}

const struct operation operation_get_object_acl = {.finish = get_object_acl};

static enum s3_err put_object_acl(struct request *request)
{
    struct object *object = NULL;
    uint32_t grants = 0;
    enum s3_err err =
        object_stat(request, request->key, request_query(request, "versionId"), &object);
    if (err == S3_OK && object->attr.uid != request->principal.caller.uid) {
        err = bucket_check_owner(request, request->bucket);
    }
    if (err == S3_OK) {
        err = bucket_acl_parse(request, object->attr.uid, &grants);
    }
    if (err == S3_OK && grants == 0 && object_grants(request->bucket) != 0) {
        return request_fail(request, S3_ERR_NOT_IMPLEMENTED,
                            "An object of a public bucket cannot be made private.");
    }
    return err == S3_OK ? bucket_acl_check_object(request, grants) : err;
}

const struct operation operation_put_object_acl = {
    .flags = OPERATION_XML_BODY,
    .finish = put_object_acl,
};
