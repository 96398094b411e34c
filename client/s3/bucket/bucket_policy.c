/* The operations for a bucket's policy and its public access block. */
#include <string.h>
#include <strings.h>

#include "bucket_config.h"
#include "client/lib/admin/admin.h"
#include "client/s3/request/s3_request.h"

#define BLOCK_ROOT "PublicAccessBlockConfiguration"

struct policy_text {
    struct request *request;
    size_t len_bytes;
    char text[IAM_POLICY_MAX_BYTES + 1];
};

static enum s3_err take_policy(void *arg, const uint8_t *data, size_t len_bytes)
{
    struct policy_text *policy = arg;
    if (len_bytes > IAM_POLICY_MAX_BYTES - policy->len_bytes) {
        return request_fail(policy->request, S3_ERR_MALFORMED_POLICY,
                            "A policy is JSON of at most 20 KiB.");
    }
    memcpy(policy->text + policy->len_bytes, data, len_bytes);
    policy->len_bytes += len_bytes;
    return S3_OK;
}

static enum s3_err begin_policy(struct request *request)
{
    struct policy_text *policy = request_alloc(request, sizeof(*policy));
    policy->request = request;
    request->sink = take_policy;
    request->sink_arg = policy;
    return bucket_config_begin(request);
}

/* A master of an older release cannot tell. */
static enum s3_err check_denied_users(struct request *request, const struct iam_policy *policy)
{
    const char *name = NULL;
    for (size_t i = 0; (name = iam_policy_denied_user(policy, i)) != NULL; i++) {
        enum gfs_err err = gateways_find_user(request->gateway->fs, name);
        if (err == GFS_ERR_NOT_FOUND) {
            return request_fail(request, S3_ERR_MALFORMED_POLICY,
                                "Invalid principal in policy: the cluster has no user '%.80s'. "
                                "Run gfsctl user add or gfsctl s3 key add first, or give the uid.",
                                name);
        }
        if (err != GFS_OK && err != GFS_ERR_UNSUPPORTED) {
            return request_gfs(request, err, S3_ERR_INTERNAL_ERROR);
        }
    }
    return S3_OK;
}

static enum s3_err put_bucket_policy(struct request *request)
{
    const struct policy_text *policy = request->sink_arg;
    const char *stored = NULL;
    enum s3_err err = bucket_config_begin(request); /* the body may have taken long */
    if (err == S3_OK) {
        err = bucket_get_text(request, BUCKET_POLICY, &stored);
    }
    if (err != S3_OK) {
        return err;
    }
    struct iam_policy *parsed = NULL;
    char message[IAM_MESSAGE_BYTES];
    if (iam_parse_bucket(policy->text, policy->len_bytes, request->bucket_name, stored, &parsed,
                         message) != GFS_OK) {
        return request_fail(request, S3_ERR_MALFORMED_POLICY, "%s", message);
    }
    request_take_policy(request, parsed);
    struct bucket_access next = request->bucket->access;
    if ((next.block & BUCKET_BLOCK_POLICY) != 0 && iam_policy_is_public(parsed)) {
        return request_fail(request, S3_ERR_ACCESS_DENIED, "The bucket has BlockPublicPolicy set.");
    }
    const char *text = policy->text + iam_mark_bytes(policy->text, policy->len_bytes);
    bool is_repeated = stored != NULL && strcmp(stored, text) == 0;
    err = check_denied_users(request, parsed);
    if (err == S3_OK && !is_repeated) {
        err = bucket_config_check_rule(request, parsed,
                                       request->bucket->versioning != BUCKET_UNVERSIONED);
    }
    if (err == S3_OK) {
        bucket_log_mistake(request, request->bucket_name, parsed);
    }
    request->response.status = 204;
    /* A script that repeats its policy must not publish the files that a legacy one keeps private.
     */
    if (err != S3_OK || (is_repeated && next.is_legacy_policy)) {
        return err;
    }
    next.legacy_policy_mode = 0;
    return bucket_config_set_access(request, BUCKET_POLICY, text, &next);
}

const struct operation operation_put_bucket_policy = {
    .begin = begin_policy,
    .finish = put_bucket_policy,
};

static enum s3_err send_policy(void *text, uint64_t offset, uint8_t *buf, size_t len_bytes)
{
    memcpy(buf, (const char *)text + offset, len_bytes);
    return S3_OK;
}

static enum s3_err get_bucket_policy(struct request *request)
{
    const char *text = NULL;
    enum s3_err err = bucket_get_text(request, BUCKET_POLICY, &text);
    if (err != S3_OK || text == NULL) {
        return err != S3_OK ? err : S3_ERR_NO_SUCH_BUCKET_POLICY;
    }
    response_header(request, "Content-Type", "application/json");
    response_stream(request, strlen(text), send_policy, request_printf(request, "%s", text));
    return S3_OK;
}

BUCKET_CONFIG_OPERATION(get_bucket_policy, 0);
BUCKET_CONFIG_CALL(delete_bucket_policy, bucket_config_remove(request, BUCKET_POLICY));

static enum s3_err get_bucket_policy_status(struct request *request)
{
    const struct bucket_access *access = &request->bucket->access;
    xml_bool(response_xml(request, "PolicyStatus"), "IsPublic",
             request->bucket->sharing.other != 0 ||
                 ((access->block & BUCKET_IGNORE_POLICY) == 0 && !access->is_closed_policy &&
                  iam_policy_is_public(access->policy)) ||
                 ((access->block & BUCKET_IGNORE_ACLS) == 0 && acl_is_public(&access->acl)));
    return S3_OK;
}

BUCKET_CONFIG_OPERATION(get_bucket_policy_status, 0);

/* ---- the public access block --------------------------------------------------------------- */

static enum s3_err put_public_access_block(struct request *request)
{
    enum s3_err err = bucket_config_begin(request);
    if (err != S3_OK) {
        return err;
    }
    struct bucket_access next = request->bucket->access;
    next.block = bucket_block_of(request->xml);
    const char *settings = "";
    for (uint32_t setting = 1; setting <= BUCKET_IGNORE_POLICY; setting <<= 1) {
        const char *name = bucket_block_name(setting);
        const char *value = xml_child_text(request->xml, name);
        if (value != NULL && strcasecmp(value, "true") != 0 && strcasecmp(value, "false") != 0) {
            return request_fail(request, S3_ERR_MALFORMED_XML, "%s must be true or false.", name);
        }
        settings = request_printf(request, "%s<%s>%s</%s>", settings, name,
                                  (next.block & setting) != 0 ? "true" : "false", name);
    }
    return bucket_config_set_access(request, BUCKET_PUBLIC_BLOCK,
                                    request_printf(request, "<" BLOCK_ROOT ">%s</" BLOCK_ROOT ">",
                                                   settings),
                                    &next);
}

BUCKET_CONFIG_PUT(put_public_access_block, BLOCK_ROOT);
BUCKET_CONFIG_CALL(get_public_access_block,
                   bucket_config_respond(request, BUCKET_PUBLIC_BLOCK, BLOCK_ROOT,
                                         S3_ERR_NO_SUCH_PUBLIC_ACCESS_BLOCK));
BUCKET_CONFIG_CALL(delete_public_access_block, bucket_config_remove(request, BUCKET_PUBLIC_BLOCK));
