#include "bucket_acl.h"

#include <inttypes.h>
#include <string.h>

#include "bucket_config.h"
#include "client/s3/request/s3_request.h"

#define ALL_USERS "http://acs.amazonaws.com/groups/global/AllUsers"

static enum s3_err refuse_grant(struct request *request)
{
    return request_fail(request, S3_ERR_NOT_IMPLEMENTED,
                        "The ACL of a bucket is private, public-read or public-read-write. Give "
                        "users access with file permissions.");
}

static enum s3_err refuse_public(struct request *request)
{
    return request_fail(request, S3_ERR_ACCESS_DENIED, "The bucket has BlockPublicAcls set.");
}

static enum s3_err parse_fields(struct request *request, const struct fields *fields,
                                uint32_t *ret_grants)
{
    uint32_t grants = 0;
    for (size_t i = 0; i < fields->count; i++) {
        const char *name = fields->items[i].name;
        const char *value = fields->items[i].value;
        if (strncmp(name, "x-amz-grant-", strlen("x-amz-grant-")) == 0) {
            return refuse_grant(request);
        }
        bool is_acl =
            strcmp(name, "x-amz-acl") == 0 || (fields != &request->headers && !strcmp(name, "acl"));
        /* The owner of a bucket can read and remove its objects anyway. */
        if (!is_acl || value[0] == '\0' || strcmp(value, "bucket-owner-read") == 0 ||
            strcmp(value, "bucket-owner-full-control") == 0 || policy_parse_acl(value, &grants)) {
            continue;
        }
        if (strcmp(value, "authenticated-read") == 0 && request->bucket != NULL &&
            (request->bucket->access.block & BUCKET_BLOCK_ACLS) != 0) {
            return refuse_public(request);
        }
        return strcmp(value, "authenticated-read") == 0 || strcmp(value, "aws-exec-read") == 0 ||
                       strcmp(value, "log-delivery-write") == 0
                   ? refuse_grant(request)
                   : request_fail(request, S3_ERR_INVALID_ARGUMENT, "There is no such canned ACL.");
    }
    *ret_grants = grants;
    return S3_OK;
}

static enum s3_err parse_document(struct request *request, uint32_t owner_uid, uint32_t *ret_grants)
{
    const struct xml_element *list = xml_child(request->xml, "AccessControlList");
    if (list == NULL || strcmp(request->xml->name, "AccessControlPolicy") != 0) {
        return S3_ERR_MALFORMED_ACL;
    }
    const char *owner = request_printf(request, "%" PRIu32, owner_uid);
    const char *new_owner = xml_child_text(xml_child(request->xml, "Owner"), "ID");
    if (new_owner != NULL && strcmp(new_owner, owner) != 0) {
        return request_fail(request, S3_ERR_ACCESS_DENIED, "An ACL cannot change the owner.");
    }
    uint32_t grants = 0;
    bool has_owner = false;
    for (const struct xml_element *grant = list->child; grant != NULL; grant = grant->next) {
        const char *permission = xml_child_text(grant, "Permission");
        const char *id = xml_child_text(xml_child(grant, "Grantee"), "ID");
        const char *uri = xml_child_text(xml_child(grant, "Grantee"), "URI");
        bool is_for_all = id == NULL && uri != NULL && strcmp(uri, ALL_USERS) == 0;
        if (permission == NULL || xml_child(grant, "Grantee") == NULL) {
            return S3_ERR_MALFORMED_ACL;
        }
        if (id != NULL && strcmp(id, owner) == 0) {
            has_owner |= strcmp(permission, "FULL_CONTROL") == 0;
        } else if (is_for_all && strcmp(permission, "READ") == 0) {
            grants |= POLICY_READ;
        } else if (is_for_all && strcmp(permission, "WRITE") == 0) {
            grants |= POLICY_WRITE;
        } else {
            return refuse_grant(request);
        }
    }
    if (!has_owner || policy_acl_name(grants) == NULL) {
        return refuse_grant(request);
    }
    *ret_grants = grants;
    return S3_OK;
}

enum s3_err bucket_acl_parse(struct request *request, uint32_t owner_uid, uint32_t *ret_grants)
{
    enum s3_err err = parse_fields(request, &request->headers, ret_grants);
    if (err == S3_OK && (request->xml != NULL) == (request_header(request, "x-amz-acl") != NULL)) {
        return request_fail(request, S3_ERR_INVALID_REQUEST,
                            "Give the ACL either in x-amz-acl or in the body.");
    }
    return err == S3_OK && request->xml != NULL ? parse_document(request, owner_uid, ret_grants)
                                                : err;
}

static void write_grant(struct request *request, FILE *out, const uint32_t *uid,
                        const char *permission)
{
    fprintf(out,
            "<Grant><Grantee xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" "
            "xsi:type=\"%s\">",
            uid != NULL ? "CanonicalUser" : "Group");
    if (uid != NULL) {
        bucket_write_user(request, out, *uid);
    } else {
        xml_text(out, "URI", ALL_USERS);
    }
    xml_close(out, "Grantee");
    xml_text(out, "Permission", permission);
    xml_close(out, "Grant");
}

void bucket_acl_respond(struct request *request, uint32_t owner_uid, uint32_t grants)
{
    FILE *out = response_xml(request, "AccessControlPolicy");
    bucket_write_owner(request, out, "Owner", owner_uid);
    xml_open(out, "AccessControlList");
    if ((grants & POLICY_READ) != 0) {
        write_grant(request, out, NULL, "READ");
    }
    if ((grants & POLICY_WRITE) != 0) {
        write_grant(request, out, NULL, "WRITE");
    }
    write_grant(request, out, &owner_uid, "FULL_CONTROL");
    xml_close(out, "AccessControlList");
}

/* ---- buckets ------------------------------------------------------------------------------- */

enum s3_err bucket_acl_from_headers(struct request *request, uint32_t *ret_grants)
{
    return parse_fields(request, &request->headers, ret_grants);
}

static enum s3_err get_bucket_acl(struct request *request)
{
    bucket_acl_respond(request, request->bucket->uid, request->bucket->access.acl);
    return S3_OK;
}

BUCKET_CONFIG_OPERATION(get_bucket_acl, 0);

static enum s3_err put_bucket_acl(struct request *request)
{
    uint32_t grants = 0;
    enum s3_err err = bucket_acl_parse(request, request->bucket->uid, &grants);
    return err == S3_OK ? bucket_config_set_acl(request, grants) : err;
}

BUCKET_CONFIG_OPERATION(put_bucket_acl, OPERATION_XML_BODY);

/* ---- objects ------------------------------------------------------------------------------- */

enum s3_err bucket_acl_check_object(struct request *request, uint32_t grants)
{
    const struct bucket *bucket = request->bucket;
    if (grants != 0 && (bucket->access.block & BUCKET_BLOCK_ACLS) != 0) {
        return refuse_public(request);
    }
    if (((grants & POLICY_READ) != 0 && !bucket->is_public_read) ||
        ((grants & POLICY_WRITE) != 0 && !bucket->is_public_write)) {
        return request_fail(request, S3_ERR_NOT_IMPLEMENTED,
                            "An object has no ACL of its own. Make the bucket public instead.");
    }
    return S3_OK;
}

enum s3_err bucket_check_object_acl(struct request *request, const struct fields *fields)
{
    uint32_t grants = 0;
    enum s3_err err = parse_fields(request, fields, &grants);
    return err == S3_OK ? bucket_acl_check_object(request, grants) : err;
}
