/* GetObjectAcl and PutObjectAcl. */
#include "client/s3/bucket/s3_bucket.h"
#include "client/s3/request/s3_request.h"
#include "object.h"

static enum s3_err load(struct request *request, const struct object *object,
                        struct s3_acl **ret_acl)
{
    return file_acl_load(request, request->bucket, &object->attr, S3_ERR_NO_SUCH_KEY, ret_acl);
}

static enum s3_err get_object_acl(struct request *request)
{
    struct object *object = NULL;
    struct s3_acl *acl = NULL;
    enum s3_err err = object_stat(request, request_query(request, "versionId"), &object);
    err = err == S3_OK ? load(request, object, &acl) : err;
    if (err == S3_OK) {
        object_send_version(request, object, "x-amz-version-id");
        acl_request_respond(request, acl);
    }
    return err;
}

OPERATION_DEFINE(get_object_acl, get_object_acl, OPERATION_AUTHORIZES);

static enum s3_err put_object_acl(struct request *request)
{
    struct object *object = NULL;
    struct s3_acl *current = NULL;
    struct s3_acl *acl = NULL;
    enum s3_err err = object_stat_to_change(request, &object);
    err = err == S3_OK ? load(request, object, &current) : err;
    if (err == S3_OK) {
        err = acl_request_parse(request, current, &acl);
    }
    /* Storing what GetObjectAcl has shown for a default ACL would hide the object. */
    if (err == S3_OK && (request->xml == NULL || !acl_is_same(acl, current))) {
        err = file_acl_store(request, &object->attr, NULL, acl);
    }
    if (err == S3_OK) {
        object_send_version(request, object, "x-amz-version-id");
    }
    return err;
}

OPERATION_DEFINE(put_object_acl, put_object_acl, OPERATION_XML_BODY);
