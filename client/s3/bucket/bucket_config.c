/* Also the operations for versioning and tags, and for the features that a bucket never has. */
#include "bucket_config.h"

#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "access.h"
#include "client/lib/admin/admin.h"
#include "client/lib/inode/inode.h"
#include "client/s3/request/s3_request.h"
#include "tags.h"

#define MODE_ROUNDS_MAX 8U

enum s3_err bucket_config_begin(struct request *request)
{
    enum s3_err err = bucket_reload(request);
    if (err == S3_OK) {
        err = access_check_key(request, request->action, NULL, NULL);
    }
    return err == S3_OK ? bucket_check_owner(request) : err;
}

enum s3_err bucket_config_check_rule(struct request *request, const struct iam_policy *policy,
                                     bool has_versions)
{
    const char *rule = iam_policy_newer_rule(policy, has_versions);
    return request_gfs(request, gateways_check_rule(request->gateway->fs, rule),
                       S3_ERR_INTERNAL_ERROR);
}

enum s3_err bucket_config_respond(struct request *request, enum bucket_document which,
                                  const char *root, enum s3_err missing)
{
    const struct xml_element *document = NULL;
    enum s3_err err = bucket_get_document(request, request->bucket, which, &document);
    if (err != S3_OK || document == NULL) {
        return err != S3_OK ? err : missing;
    }
    FILE *out = response_xml(request, root);
    for (const struct xml_element *item = document->child; item != NULL; item = item->next) {
        xml_tree(out, item);
    }
    return S3_OK;
}

static enum s3_err without_content(struct request *request, enum s3_err err)
{
    if (err == S3_OK) {
        request->response.status = 204;
    }
    return err;
}

enum s3_err bucket_config_remove(struct request *request, enum bucket_document which)
{
    if (which != BUCKET_POLICY && which != BUCKET_PUBLIC_BLOCK && which != BUCKET_OWNERSHIP) {
        return without_content(request, bucket_put_text(request, which, NULL));
    }
    struct bucket_access next = request->bucket->access;
    if (which == BUCKET_POLICY) {
        next.legacy_policy_mode = 0;
    } else if (which == BUCKET_PUBLIC_BLOCK) {
        next.block = 0;
    }
    return without_content(request, bucket_config_set_access(request, which, NULL, &next));
}

enum gfs_err bucket_config_change_root(struct request *request, bool removes)
{
    struct gfs *fs = request->gateway->fs;
    const char *path = bucket_path(request, request->bucket_name);
    struct gfs_call call = request->call;
    call.flags = 0; /* the root may be reached through links */
    call.if_inode = removes && request->bucket != NULL ? request->bucket->inode : 0;
    uint32_t now = request->action == IAM_CREATE_BUCKET ? GFS_REMOVE_NOW : 0; /* it has failed */
    call.arg = (char *)request->principal.access_key;
    for (;; call.flags = INODE_CALL_GRANTED) {
        enum gfs_err err = removes ? gfs_remove_at(fs, 0, path, GFS_REMOVE_DIR | now, &call)
                                   : gfs_mkdir_at(fs, 0, path, 0700, 0, NULL, &call);
        if (err != GFS_ERR_ACCESS || call.flags != 0 || !access_is_granted(request)) {
            return err;
        }
    }
}

/* ---- public access ------------------------------------------------------------------------- */

static enum s3_err change_mode(struct request *request, uint32_t from, uint32_t to)
{
    if (from == to || !request->gateway->has_credential) {
        return S3_OK;
    }
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr), .mode = to};
    enum gfs_err err = gfs_setattr_at(request->gateway->fs, request->bucket->inode, "", &attr,
                                      GFS_SET_MODE, NULL, &request->call);
    bucket_forget(request->bucket_name);
    return request_gfs(request, err, S3_ERR_NO_SUCH_BUCKET);
}

/* Makes the mode fit the stored configuration, which other requests may be changing too. `granted`
 * has the bits that may have been set for an earlier configuration. */
static enum s3_err match_mode(struct request *request, uint32_t granted)
{
    uint64_t inode = request->bucket->inode;
    for (unsigned round = 0; round < MODE_ROUNDS_MAX; round++) {
        enum s3_err err = bucket_reload(request);
        if (err != S3_OK || request->bucket->inode != inode || !request->gateway->has_credential) {
            return err;
        }
        const struct bucket *bucket = request->bucket;
        uint32_t mode = (bucket->mode & ~granted) | bucket_legacy_mode(&bucket->access);
        granted |= bucket_legacy_mode(&bucket->access);
        err = change_mode(request, bucket->mode, mode);
        if (err != S3_OK || mode == bucket->mode) {
            return err;
        }
    }
    return S3_ERR_SLOW_DOWN;
}

/* A legacy ACL or policy is in force only while the sharing record has its bits. */
static enum s3_err open_to_others(struct request *request, uint32_t mode, uint32_t bits)
{
    const struct bucket *bucket = request->bucket;
    enum s3_err err = S3_OK;
    if (bucket->has_sharing) {
        struct sharing sharing = bucket->sharing;
        char text[SHARING_TEXT_BYTES];
        sharing.other |= bits;
        sharing_format(&sharing, text);
        err = bucket_put_text(request, BUCKET_SHARING, text);
    }
    return err == S3_OK ? change_mode(request, mode, mode | bits) : err;
}

/* Permissions are taken away first and given last, so a crash leaves the bucket no more open than
 * its configuration says, and repeating the request completes the change. */
enum s3_err bucket_config_set_access(struct request *request, enum bucket_document which,
                                     const char *text, const struct bucket_access *next)
{
    const struct bucket *bucket = request->bucket;
    uint32_t narrowed =
        bucket->mode & ~(bucket_legacy_mode(&bucket->access) & ~bucket_legacy_mode(next));
    enum s3_err err = change_mode(request, bucket->mode, narrowed);
    if (err == S3_OK) {
        err = bucket_put_text(request, which, text);
    }
    uint32_t granted = bucket_legacy_mode(&bucket->access);
    uint32_t opened = (bucket_legacy_acl_mode(next) & ~bucket_legacy_acl_mode(&bucket->access)) |
                      (bucket_legacy_mode(next) & ~granted);
    if (err == S3_OK && request->gateway->has_credential) {
        if (opened != 0) {
            err = open_to_others(request, narrowed, opened);
        } else if (which == BUCKET_ACL) {
            /* Another request may have opened it for the ACL that this one has replaced. */
            err = bucket_reload(request);
            granted |= err == S3_OK ? request->bucket->sharing.other & ~bucket->sharing.other : 0;
        }
    }
    err = err == S3_OK ? match_mode(request, granted | opened) : err;
    /* Also if nothing has changed: this may repeat a request that is still waiting. */
    if (err == S3_OK && request->operation != &operation_create_bucket) {
        gateways_outlast_caches();
    }
    return err;
}

/* Programs rely on an ACL for all readers covering the objects, so that is always a legacy one.
 * Writing stays open in the mode only where it was. */
enum s3_err bucket_config_set_acl(struct request *request, const struct s3_acl *acl)
{
    const struct bucket *bucket = request->bucket;
    uint32_t for_all = acl_granted_to(acl, ACL_TO_ALL_USERS);
    uint32_t write_mode = (for_all & ACL_CAN_WRITE) != 0 ? bucket->access.acl.legacy_mode : 0;
    struct bucket_access next = bucket->access;
    next.acl = *acl;
    next.acl.legacy_mode =
        (for_all & ACL_CAN_READ) != 0 ? S_IROTH | S_IXOTH | (write_mode & S_IWOTH) : 0;
    char text[ACL_TEXT_BYTES];
    acl_format(&next.acl, bucket->uid, text);
    const char *name = acl_legacy_name(&next.acl);
    return bucket_config_set_access(request, BUCKET_ACL, name != NULL ? name : text, &next);
}

/* ---- versioning ---------------------------------------------------------------------------- */

static enum s3_err get_bucket_versioning(struct request *request)
{
    static const char *const states[] = {
        [BUCKET_VERSIONED] = "Enabled", [BUCKET_SUSPENDED] = "Suspended"};
    xml_text(response_xml(request, "VersioningConfiguration"), "Status",
             states[request->bucket->versioning]);
    return S3_OK;
}

BUCKET_CONFIG_OPERATION(get_bucket_versioning, 0);

/* Files from mounts always have an id, so only their time tells whether they are to be kept. The
 * suspension counts from the response, which waits for the caches of other gateways. */
static enum s3_err note_suspension(struct request *request)
{
    int64_t now_ms = 0;
    enum gfs_err err = status_master_time(request->gateway->fs, &now_ms);
    const char *text = request_printf(request, "%" PRId64, now_ms + BUCKET_CACHE_US / 1000);
    return err == GFS_OK ? bucket_put_text(request, BUCKET_SUSPENSION, text)
                         : request_gfs(request, err, S3_ERR_INTERNAL_ERROR);
}

static enum s3_err put_bucket_versioning(struct request *request)
{
    const char *mfa = xml_child_text(request->xml, "MfaDelete");
    if ((mfa != NULL && strcmp(mfa, "Disabled") != 0) ||
        request_header(request, "x-amz-mfa") != NULL) {
        return request_fail(request, S3_ERR_NOT_IMPLEMENTED, "MFA delete is not supported.");
    }
    const char *status = xml_child_text(request->xml, "Status");
    if (status == NULL || (strcmp(status, "Enabled") != 0 && strcmp(status, "Suspended") != 0)) {
        return request_fail(request, S3_ERR_MALFORMED_XML,
                            "The Status must be Enabled or Suspended.");
    }
    if (request->bucket->lock.is_enabled && strcmp(status, "Enabled") != 0) {
        /* Terraform's provider looks for this text of AWS. */
        return request_fail(request, S3_ERR_INVALID_BUCKET_STATE,
                            "An Object Lock configuration is present on this bucket, so the "
                            "versioning state cannot be changed.");
    }
    enum s3_err err = S3_OK;
    const struct iam_policy *policy = request->bucket->access.policy;
    if (request->bucket->versioning == BUCKET_UNVERSIONED &&
        iam_policy_newer_rule(policy, false) == NULL) {
        err = bucket_config_check_rule(request, policy, true);
    }
    /* The master keeps the versions that a mount replaces only if this directory exists. */
    uint64_t archive = 0;
    if (err == S3_OK) {
        err = bucket_area(request, request->bucket, BUCKET_VERSIONS, true, &archive);
    }
    if (err == S3_OK && request->bucket->versioning == BUCKET_VERSIONED &&
        strcmp(status, "Suspended") == 0) {
        err = note_suspension(request);
    }
    if (err == S3_OK) {
        err = bucket_put_text(request, BUCKET_VERSIONING, status);
    }
    if (err == S3_OK) {
        gateways_outlast_caches();
    }
    return err;
}

BUCKET_CONFIG_PUT(put_bucket_versioning, "VersioningConfiguration");

/* ---- tags ---------------------------------------------------------------------------------- */

enum s3_err bucket_config_set_tags(struct request *request, const struct xml_element *tags)
{
    const struct xml_element set = {.name = "TagSet", .text = "", .child = tags->child};
    const struct xml_element root = {.name = "Tagging", .text = "", .child = &set};
    return bucket_put_document(request, BUCKET_TAGGING, tags->child != NULL ? &root : NULL);
}

static enum s3_err put_bucket_tagging(struct request *request)
{
    const struct xml_element *tags = xml_child(request->xml, "TagSet");
    if (tags == NULL || strcmp(request->xml->name, "Tagging") != 0) {
        return request_fail(request, S3_ERR_MALFORMED_XML,
                            "The body must be a Tagging with a TagSet.");
    }
    enum s3_err err = tags_check_bucket(request, tags);
    return without_content(request, err == S3_OK ? bucket_config_set_tags(request, tags) : err);
}

BUCKET_CONFIG_OPERATION(put_bucket_tagging, OPERATION_XML_BODY);
BUCKET_CONFIG_CALL(get_bucket_tagging, bucket_config_respond(request, BUCKET_TAGGING, "Tagging",
                                                             S3_ERR_NO_SUCH_TAG_SET));
BUCKET_CONFIG_CALL(delete_bucket_tagging, bucket_config_remove(request, BUCKET_TAGGING));

/* ---- features that are never configured ---------------------------------------------------- */

static enum s3_err respond_empty(struct request *request, const char *root)
{
    response_xml(request, root);
    return S3_OK;
}

/* Tools read all of these before they use a bucket, and take NotImplemented for a failure. */
BUCKET_CONFIG_CALL(get_bucket_accelerate_configuration,
                   respond_empty(request, "AccelerateConfiguration"));
BUCKET_CONFIG_CALL(get_bucket_logging, respond_empty(request, "BucketLoggingStatus"));
BUCKET_CONFIG_CALL(get_bucket_replication, S3_ERR_NO_REPLICATION_CONFIGURATION);
BUCKET_CONFIG_CALL(get_bucket_website, S3_ERR_NO_SUCH_WEBSITE_CONFIGURATION);

static enum s3_err get_bucket_request_payment(struct request *request)
{
    xml_text(response_xml(request, "RequestPaymentConfiguration"), "Payer", "BucketOwner");
    return S3_OK;
}

BUCKET_CONFIG_OPERATION(get_bucket_request_payment, 0);
