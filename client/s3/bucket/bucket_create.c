/* CreateBucket, HeadBucket and GetBucketLocation. */
#include <string.h>
#include <strings.h>

#include "access.h"
#include "acl_request.h"
#include "bucket_config.h"
#include "bucket_lock.h"
#include "client/lib/admin/admin.h"
#include "client/s3/base/s3_base.h"
#include "client/s3/request/s3_request.h"
#include "common/base/base.h"
#include "tags.h"

#define DEFAULT_REGION "us-east-1"
#define ROOT_MODE      01777U
#define LOCK_HEADER    "x-amz-bucket-object-lock-enabled"

static bool wants_lock(const struct request *request)
{
    const char *lock = request_header(request, LOCK_HEADER);
    return lock != NULL && strcasecmp(lock, "true") == 0;
}

static enum s3_err check_request(struct request *request)
{
    if (!bucket_name_is_valid(request->bucket_name)) {
        return request_fail(request, S3_ERR_INVALID_BUCKET_NAME,
                            "A bucket name is a host name of 3 to 63 lower-case letters, digits, "
                            "dots and hyphens.");
    }
    const char *lock = request_header(request, LOCK_HEADER);
    if (lock != NULL && !wants_lock(request) && strcasecmp(lock, "false") != 0) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            LOCK_HEADER " must be true or false.");
    }
    if (request->xml == NULL) {
        return S3_OK;
    }
    if (strcmp(request->xml->name, "CreateBucketConfiguration") != 0) {
        return S3_ERR_MALFORMED_XML;
    }
    for (const struct xml_element *item = request->xml->child; item != NULL; item = item->next) {
        if (strcmp(item->name, "LocationConstraint") != 0 && strcmp(item->name, "Tags") != 0) {
            return request_fail(request, S3_ERR_NOT_IMPLEMENTED,
                                "Only LocationConstraint and Tags are supported.");
        }
    }
    return tags_check_bucket(request, xml_child(request->xml, "Tags"));
}

struct settings {
    struct s3_acl *acl; /* NULL: private */
    enum bucket_ownership ownership;
};

static enum s3_err parse_settings(struct request *request, struct settings *ret_settings)
{
    uint32_t uid = request->principal.caller.uid;
    const char *name = request_header(request, "x-amz-object-ownership");
    struct settings settings = {.ownership = bucket_ownership_named(name)};
    if (name != NULL && settings.ownership == BUCKET_OWNERSHIP_UNSET) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "x-amz-object-ownership is ObjectWriter, BucketOwnerPreferred or "
                            "BucketOwnerEnforced.");
    }
    enum s3_err err = acl_request_from_fields(request, &request->headers, uid, &settings.acl);
    if (settings.acl != NULL && !acl_reaches_beyond(settings.acl, uid)) {
        settings.acl = NULL;
    }
    if (err == S3_OK && settings.acl != NULL) {
        err = settings.ownership == BUCKET_OWNER_ENFORCED
                  ? S3_ERR_INVALID_ACL_WITH_OWNERSHIP
                  : access_check_also(request, IAM_PUT_BUCKET_ACL);
    }
    if (err == S3_OK && name != NULL) {
        err = access_check_also(request, IAM_PUT_BUCKET_OWNERSHIP_CONTROLS);
    }
    if (err == S3_OK && wants_lock(request)) {
        err = access_check_also(request, IAM_PUT_BUCKET_OBJECT_LOCK_CONFIGURATION);
    }
    if (err == S3_OK && wants_lock(request)) {
        err = access_check_also(request, IAM_PUT_BUCKET_VERSIONING);
    }
    if (err == S3_OK && xml_child(request->xml, "Tags") != NULL) {
        err = access_check_also(request, IAM_PUT_BUCKET_TAGGING);
    }
    if (err == S3_OK) {
        *ret_settings = settings;
    }
    return err;
}

static bool has_settings(const struct bucket *bucket, const struct settings *settings)
{
    struct s3_acl acl = bucket->access.acl;
    if (settings->ownership != BUCKET_OWNERSHIP_UNSET &&
        settings->ownership != bucket->access.ownership) {
        return false;
    }
    if (settings->acl == NULL) {
        return !acl_reaches_beyond(&acl, bucket->uid);
    }
    char has[ACL_TEXT_BYTES];
    char wanted[ACL_TEXT_BYTES];
    acl.legacy_mode = 0;
    acl_format(&acl, acl.owner_uid, has);
    acl_format(settings->acl, settings->acl->owner_uid, wanted);
    return strcmp(has, wanted) == 0;
}

/* Not as the principal, who would then own the directory of all buckets. */
static enum gfs_err make_root(struct request *request)
{
    struct gfs *fs = request->gateway->fs;
    const char *root = request->gateway->options.root;
    enum gfs_err err = gfs_mkdir_at(fs, 0, root, ROOT_MODE, 0, NULL, NULL);
    if (err == GFS_ERR_NOT_FOUND) {
        struct gfs_inode_attr attr = {.struct_size = sizeof(attr), .mode = ROOT_MODE};
        err = gfs_mkdir_at(fs, 0, root, 0755, GFS_MKDIR_PARENTS, NULL, NULL);
        if (err == GFS_OK) {
            err = gfs_setattr_at(fs, 0, root, &attr, GFS_SET_MODE, NULL, NULL);
        }
    }
    return err == GFS_ERR_EXISTS ? GFS_OK : err;
}

static enum s3_err make_directory(struct request *request)
{
    const char *root = request->gateway->options.root;
    enum gfs_err err = bucket_config_change_root(request, false);
    if (err == GFS_ERR_NOT_FOUND) {
        err = make_root(request);
        err = err == GFS_OK ? bucket_config_change_root(request, false) : err;
    }
    if (err == GFS_ERR_ACCESS || err == GFS_ERR_PERM) {
        return request_fail(request, S3_ERR_ACCESS_DENIED,
                            "You may not create a directory in %s. To allow that, an "
                            "administrator attaches a policy with s3:CreateBucket, or runs: "
                            "gfsctl mkdir -p %s && gfsctl chmod 1777 %s",
                            root, root, root);
    }
    /* NOT_FOUND: the root is a link to nothing. */
    return err == GFS_ERR_EXISTS
               ? S3_ERR_BUCKET_ALREADY_EXISTS
               : bucket_root_result(request, err == GFS_ERR_NOT_FOUND ? GFS_ERR_NOT_DIR : err,
                                    S3_ERR_INTERNAL_ERROR);
}

/* As at AWS, repeating the request succeeds in us-east-1. It never changes the bucket. */
static enum s3_err answer_existing(struct request *request, const struct settings *settings)
{
    enum s3_err err = bucket_reload(request);
    if (err != S3_OK && err != S3_ERR_NO_SUCH_BUCKET) {
        return err;
    }
    if (err != S3_OK || bucket_check_owner(request) != S3_OK) {
        return request_fail(request, S3_ERR_BUCKET_ALREADY_EXISTS, "The name is taken.");
    }
    if (wants_lock(request) && !request->bucket->lock.is_enabled) {
        return request_fail(request, S3_ERR_BUCKET_ALREADY_OWNED_BY_YOU,
                            "You own this bucket already, and it has no object lock.");
    }
    const char *region = xml_child_text(request->xml, "LocationConstraint");
    if (region != NULL && region[0] != '\0' && strcmp(region, DEFAULT_REGION) != 0) {
        return S3_ERR_BUCKET_ALREADY_OWNED_BY_YOU;
    }
    return strcmp(request->gateway->options.region, DEFAULT_REGION) == 0 &&
                   has_settings(request->bucket, settings) &&
                   xml_child(request->xml, "Tags") == NULL
               ? S3_OK
               : S3_ERR_BUCKET_ALREADY_OWNED_BY_YOU;
}

static enum s3_err configure(struct request *request, const struct settings *settings)
{
    const struct xml_element *tags = xml_child(request->xml, "Tags");
    const char *ownership = bucket_ownership_name(settings->ownership);
    enum s3_err err = bucket_reload(request); /* which records that it is private */
    if (err == S3_OK && gateways_check_rule(request->gateway->fs, "") != GFS_ERR_UNSUPPORTED) {
        err = bucket_put_text(request, BUCKET_PUBLISHER, "owner");
    }
    if (err == S3_OK && ownership != NULL) {
        err = bucket_put_text(request, BUCKET_OWNERSHIP, ownership);
    }
    if (err == S3_OK && settings->acl != NULL) {
        err = bucket_config_set_acl(request, settings->acl);
    }
    return err == S3_OK && tags != NULL ? bucket_config_set_tags(request, tags) : err;
}

/* Some clients take an existing bucket for a success, so none may be left without its lock. */
static enum s3_err lock_or_remove(struct request *request)
{
    enum s3_err err = bucket_lock_new(request);
    if (err != S3_OK) {
        enum gfs_err ignored = bucket_config_change_root(request, true);
        (void)ignored;
        bucket_forget(request->bucket_name);
        return err;
    }
    uint64_t archive = 0; /* as when versioning is enabled */
    return bucket_area(request, request->bucket, BUCKET_VERSIONS, true, &archive);
}

static enum s3_err create_bucket(struct request *request)
{
    struct settings settings = {0};
    enum s3_err err = check_request(request);
    if (err == S3_OK) {
        err = parse_settings(request, &settings);
    }
    if (err != S3_OK) {
        return err;
    }
    err = make_directory(request);
    bucket_forget(request->bucket_name);
    if (err == S3_OK && wants_lock(request)) {
        err = lock_or_remove(request);
    }
    if (err == S3_OK) {
        err = configure(request, &settings);
    } else if (err == S3_ERR_BUCKET_ALREADY_EXISTS) {
        err = answer_existing(request, &settings);
    }
    if (err == S3_OK) {
        response_header(request, "Location", "/%s", request->bucket_name);
    }
    return err;
}

OPERATION_DEFINE(create_bucket, create_bucket, OPERATION_XML_BODY | OPERATION_NO_BUCKET);

/* Clients wait with this for a bucket to appear or disappear, so it does not use the cache. */
static enum s3_err head_bucket(struct request *request)
{
    response_header(request, "x-amz-bucket-region", "%s", request->gateway->options.region);
    enum s3_err err = bucket_reload(request);
    if (err != S3_OK || !request->gateway->has_credential) {
        return err;
    }
    enum gfs_err listed = bucket_try_listing(request, request->bucket->inode);
    return request_gfs(request, listed, S3_ERR_NO_SUCH_BUCKET);
}

OPERATION_DEFINE(head_bucket, head_bucket, 0);

static enum s3_err get_bucket_location(struct request *request)
{
    const char *region = request->gateway->options.region;
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    /* Looking up any name needs permission to enter the directory. */
    enum gfs_err err =
        gfs_stat_at(request->gateway->fs, request->bucket->inode, "-", &attr, &request->call);
    if (err != GFS_OK && err != GFS_ERR_NOT_FOUND) {
        return request_gfs(request, err, S3_ERR_NO_SUCH_BUCKET);
    }
    FILE *out = response_xml(request, "LocationConstraint");
    if (strcmp(region, DEFAULT_REGION) != 0) {
        text_write_url(out, region, "");
    }
    return S3_OK;
}

OPERATION_DEFINE(get_bucket_location, get_bucket_location, 0);
