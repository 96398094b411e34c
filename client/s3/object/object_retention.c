/* GetObjectRetention, PutObjectRetention, GetObjectLegalHold and PutObjectLegalHold. Layer 7. */
#include <string.h>

#include "client/s3/bucket/s3_bucket.h"
#include "client/s3/request/s3_request.h"
#include "object.h"
#include "object_lock.h"

static enum s3_err find(struct request *request, struct object **ret_object)
{
    enum s3_err err = bucket_lock_require(request);
    const char *version = request_query(request, "versionId");
    if (err == S3_OK) {
        err = object_stat(request, version, ret_object);
    }
    if (err != S3_OK || version != NULL || (*ret_object)->meta.version[0] == '\0') {
        return err;
    }
    /* The master may have kept a copy of the current version. Its locks belong on one file. */
    const struct gfs_caller *caller = request->call.caller;
    struct object *copy = NULL;
    if (object_stat(request, (*ret_object)->meta.version, &copy) == S3_OK &&
        copy->attr.is_retained) {
        *ret_object = copy;
    }
    request->call.caller = caller;
    return S3_OK;
}

/* The file is named by its inode, because its key may refer to another version by now. */
static enum s3_err store(struct request *request, const struct gfs_inode_attr *attr, uint32_t which)
{
    struct object *object = NULL;
    enum s3_err err = find(request, &object);
    if (err == S3_ERR_ACCESS_DENIED && request->principal.user != NULL) {
        /* A grant acts as the bucket's owner, who may not reach the caller's own file. */
        access_assume(request, request->bucket, ACCESS_AS_CALLER, NULL);
        err = find(request, &object);
    }
    if (err != S3_OK) {
        return err;
    }
    enum gfs_err stored = gfs_setattr_at(request->gateway->fs, object->attr.inode, "", attr, which,
                                         NULL, &request->call);
    if (stored == GFS_ERR_STALE_HANDLE) {
        return request_lose_object(request);
    }
    if (stored == GFS_OK) {
        object_send_version(request, object, "x-amz-version-id");
    }
    return request_gfs(request, stored, S3_ERR_NO_SUCH_KEY);
}

static enum s3_err get_retention(struct request *request)
{
    struct object *object = NULL;
    enum s3_err err = find(request, &object);
    if (err == S3_OK) {
        err = object_lock_end_grace(request, &object->attr);
    }
    if (err != S3_OK) {
        return err;
    }
    const char *mode = bucket_lock_mode_name(object->attr.retention_mode);
    if (mode == NULL) {
        return S3_ERR_NO_SUCH_OBJECT_LOCK_CONFIGURATION;
    }
    FILE *out = response_xml(request, "Retention");
    xml_text(out, "Mode", mode);
    xml_date(out, "RetainUntilDate", object->attr.retain_until_ms);
    return S3_OK;
}

/* An empty Retention removes it. */
static enum s3_err put_retention(struct request *request)
{
    const char *until = xml_child_text(request->xml, "RetainUntilDate");
    const struct xml_element *root = request->xml;
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    attr.retention_mode = bucket_lock_mode(xml_child_text(root, "Mode"));
    if (root == NULL || strcmp(root->name, "Retention") != 0 ||
        (root->child != NULL && (attr.retention_mode == GFS_RETENTION_NONE || until == NULL))) {
        return request_fail(request, S3_ERR_MALFORMED_XML,
                            "The body must be a Retention with the Mode GOVERNANCE or COMPLIANCE, "
                            "and a RetainUntilDate.");
    }
    enum s3_err err =
        until != NULL ? object_lock_parse_date(request, until, &attr.retain_until_ms) : S3_OK;
    return err == S3_OK ? store(request, &attr, GFS_SET_RETENTION) : err;
}

static enum s3_err get_legal_hold(struct request *request)
{
    struct object *object = NULL;
    enum s3_err err = find(request, &object);
    if (err == S3_OK) {
        xml_text(response_xml(request, "LegalHold"), "Status",
                 object->attr.legal_hold ? "ON" : "OFF");
    }
    return err;
}

static enum s3_err put_legal_hold(struct request *request)
{
    const char *status = xml_child_text(request->xml, "Status");
    if (status == NULL || strcmp(request->xml->name, "LegalHold") != 0 ||
        (strcmp(status, "ON") != 0 && strcmp(status, "OFF") != 0)) {
        return request_fail(request, S3_ERR_MALFORMED_XML,
                            "The body must be a LegalHold with the Status ON or OFF.");
    }
    const struct gfs_inode_attr attr = {.struct_size = sizeof(attr),
                                        .legal_hold = strcmp(status, "ON") == 0};
    return store(request, &attr, GFS_SET_LEGAL_HOLD);
}

OPERATION_DEFINE(get_object_retention, get_retention, 0);
OPERATION_DEFINE(put_object_retention, put_retention, OPERATION_XML_BODY);
OPERATION_DEFINE(get_object_legal_hold, get_legal_hold, 0);
OPERATION_DEFINE(put_object_legal_hold, put_legal_hold, OPERATION_XML_BODY);
