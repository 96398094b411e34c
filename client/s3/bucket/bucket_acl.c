/* The operations for a bucket's ACL and its ownership controls. */
#include <string.h>

#include "acl_request.h"
#include "bucket_config.h"
#include "client/s3/request/s3_request.h"

static enum s3_err get_bucket_acl(struct request *request)
{
    acl_request_respond(request, &request->bucket->access.acl);
    return S3_OK;
}

BUCKET_CONFIG_OPERATION(get_bucket_acl, 0);

static enum s3_err put_bucket_acl(struct request *request)
{
    struct s3_acl *acl = NULL;
    enum s3_err err = bucket_config_begin(request); /* the body may have taken long */
    if (err == S3_OK) {
        struct s3_acl current = request->bucket->access.acl;
        current.owner_uid = request->bucket->uid;
        err = acl_request_parse(request, &current, &acl);
    }
    return err == S3_OK ? bucket_config_set_acl(request, acl) : err;
}

BUCKET_CONFIG_OPERATION(put_bucket_acl, OPERATION_XML_BODY);

static enum s3_err get_bucket_ownership_controls(struct request *request)
{
    enum bucket_ownership ownership = request->bucket->access.ownership;
    if (ownership == BUCKET_OWNERSHIP_UNSET) {
        return S3_ERR_NO_OWNERSHIP_CONTROLS;
    }
    FILE *out = response_xml(request, "OwnershipControls");
    xml_open(out, "Rule");
    xml_text(out, "ObjectOwnership", bucket_ownership_name(ownership));
    xml_close(out, "Rule");
    return S3_OK;
}

BUCKET_CONFIG_OPERATION(get_bucket_ownership_controls, 0);

static enum s3_err put_bucket_ownership_controls(struct request *request)
{
    const struct xml_element *rule = xml_child(request->xml, "Rule");
    const char *name = xml_child_text(rule, "ObjectOwnership");
    enum bucket_ownership ownership = bucket_ownership_named(name);
    if (ownership == BUCKET_OWNERSHIP_UNSET || xml_next(rule) != NULL) {
        return request_fail(request, S3_ERR_MALFORMED_XML,
                            "There must be one Rule, whose ObjectOwnership is ObjectWriter, "
                            "BucketOwnerPreferred or BucketOwnerEnforced.");
    }
    enum s3_err err = bucket_config_begin(request);
    if (err != S3_OK) {
        return err;
    }
    const struct bucket *bucket = request->bucket;
    if (ownership == BUCKET_OWNER_ENFORCED &&
        acl_reaches_beyond(&bucket->access.acl, bucket->uid)) {
        return S3_ERR_INVALID_ACL_WITH_OWNERSHIP;
    }
    return bucket_config_set_access(request, BUCKET_OWNERSHIP, name, &bucket->access);
}

BUCKET_CONFIG_PUT(put_bucket_ownership_controls, "OwnershipControls");
BUCKET_CONFIG_CALL(delete_bucket_ownership_controls,
                   bucket_config_remove(request, BUCKET_OWNERSHIP));
