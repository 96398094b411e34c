/* A condition must see the value that the operation will use: of a repeated header, the first. */
#include "access_query.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "acl_request.h"
#include "tags.h"

#define DAY_S 86400
/* The keys from IAM_KEY_ACL on. */
#define CREATION_KEYS (IAM_KEY_BIT(IAM_KEY_COUNT) - IAM_KEY_BIT(IAM_KEY_ACL))

/* The keys that are a header, or a field of a form. */
static const char *const FIELDS[IAM_KEY_COUNT] = {
    [IAM_KEY_METADATA_DIRECTIVE] = "x-amz-metadata-directive",
    [IAM_KEY_OBJECT_OWNERSHIP] = "x-amz-object-ownership",
    [IAM_KEY_GRANT_READ] = "x-amz-grant-read",
    [IAM_KEY_GRANT_WRITE] = "x-amz-grant-write",
    [IAM_KEY_GRANT_READ_ACP] = "x-amz-grant-read-acp",
    [IAM_KEY_GRANT_WRITE_ACP] = "x-amz-grant-write-acp",
    [IAM_KEY_GRANT_FULL_CONTROL] = "x-amz-grant-full-control",
    [IAM_KEY_STORAGE_CLASS] = "x-amz-storage-class",
    [IAM_KEY_REDIRECT_LOCATION] = "x-amz-website-redirect-location",
    [IAM_KEY_ENCRYPTION] = "x-amz-server-side-encryption",
    [IAM_KEY_ENCRYPTION_KMS_KEY] = "x-amz-server-side-encryption-aws-kms-key-id",
    [IAM_KEY_ENCRYPTION_CUSTOMER] = "x-amz-server-side-encryption-customer-algorithm",
    [IAM_KEY_LOCK_MODE] = "x-amz-object-lock-mode",
    [IAM_KEY_LOCK_RETAIN_UNTIL] = "x-amz-object-lock-retain-until-date",
    [IAM_KEY_LOCK_LEGAL_HOLD] = "x-amz-object-lock-legal-hold",
};

/* Those that are a header, even with a form. */
static const char *const HEADERS[IAM_KEY_COUNT] = {
    [IAM_KEY_REFERER] = "referer",
    [IAM_KEY_USER_AGENT] = "user-agent",
    [IAM_KEY_CONTENT_SHA256] = "x-amz-content-sha256",
    [IAM_KEY_IF_MATCH] = "if-match",
    [IAM_KEY_IF_NONE_MATCH] = "if-none-match",
};

/* Those that PutObjectRetention and PutObjectLegalHold have in their XML instead. */
static const char *const ELEMENTS[IAM_KEY_COUNT] = {
    [IAM_KEY_LOCK_MODE] = "Mode",
    [IAM_KEY_LOCK_RETAIN_UNTIL] = "RetainUntilDate",
    [IAM_KEY_LOCK_LEGAL_HOLD] = "Status",
};

static bool sets_lock(const struct request *request)
{
    return request->action == IAM_PUT_OBJECT_RETENTION ||
           request->action == IAM_PUT_OBJECT_LEGAL_HOLD;
}

static bool is_copy(const struct request *request)
{
    return request->action == IAM_PUT_OBJECT && strcmp(request->method, "PUT") == 0 &&
           request_header(request, "x-amz-copy-source") != NULL;
}

static bool copies_tags(const struct request *request)
{
    const char *directive = request_header(request, "x-amz-tagging-directive");
    return is_copy(request) && (directive == NULL || strcmp(directive, "REPLACE") != 0);
}

uint64_t access_query_waived(const struct request *request)
{
    const uint64_t conditions = IAM_KEY_BIT(IAM_KEY_IF_MATCH) | IAM_KEY_BIT(IAM_KEY_IF_NONE_MATCH);
    if (request->is_hypothetical) {
        return IAM_KEY_BIT(IAM_KEY_SOURCE_IP) | IAM_KEY_BIT(IAM_KEY_REFERER) |
               IAM_KEY_BIT(IAM_KEY_USER_AGENT) | IAM_KEY_BIT(IAM_KEY_DELIMITER) |
               IAM_KEY_BIT(IAM_KEY_MAX_KEYS) | IAM_KEY_BIT(IAM_KEY_AUTH_TYPE) |
               IAM_KEY_BIT(IAM_KEY_SIGNATURE_VERSION);
    }
    if (sets_lock(request) || request->action == IAM_PUT_OBJECT_TAGGING) {
        return request->has_whole_body ? 0 : CREATION_KEYS; /* it is checked again then */
    }
    if (request->action == IAM_PUT_OBJECT_ACL && request->content_bytes != 0) {
        return request->has_whole_body ? 0 : IAM_KEY_BIT(IAM_KEY_ACL);
    }
    if (request->action == IAM_RESTORE_FROM_TRASH) {
        return CREATION_KEYS | conditions; /* it takes none of these headers */
    }
    if (request->action != IAM_PUT_OBJECT) {
        return 0;
    }
    /* Of a multipart upload, the first request describes the object, and the last has conditions.
     */
    if (request_query(request, "uploadId") != NULL) {
        return CREATION_KEYS | (strcmp(request->method, "PUT") == 0 ? conditions : 0);
    }
    if (copies_tags(request) && request->copied_tags == NULL) {
        return IAM_KEY_BIT(IAM_KEY_REQUEST_OBJECT_TAG) |
               IAM_KEY_BIT(IAM_KEY_REQUEST_OBJECT_TAG_KEYS);
    }
    return request_query(request, "uploads") != NULL ? conditions : 0;
}

static const struct fields *fields_of(const struct request *request)
{
    return request->form != NULL ? request->form : &request->headers;
}

static const char *field_value(const struct request *request, enum iam_key key)
{
    if (ELEMENTS[key] != NULL && sets_lock(request)) {
        return xml_child_text(request->xml, ELEMENTS[key]);
    }
    if (HEADERS[key] != NULL) {
        const char *value = request_header(request, HEADERS[key]);
        /* Policies ask for this header to prevent overwrites, which one with an ETag does not. */
        bool may_overwrite = key == IAM_KEY_IF_NONE_MATCH && request->action == IAM_PUT_OBJECT &&
                             value != NULL && strcmp(value, "*") != 0;
        return may_overwrite ? NULL : value;
    }
    return FIELDS[key] != NULL ? fields_get(fields_of(request), FIELDS[key]) : NULL;
}

/* Invalid tags count as none. The operation refuses them. */
static const struct fields *read_request_tags(struct request *request)
{
    if (request->copied_tags != NULL) {
        return request->copied_tags;
    }
    struct fields *tags = request_alloc(request, sizeof(*tags));
    enum s3_err err = S3_OK;
    if (request->action == IAM_PUT_OBJECT_TAGGING) {
        err = tags_from_xml(request, request->xml, tags);
    } else if (request->action == IAM_PUT_OBJECT && !copies_tags(request)) {
        err = tags_from_fields(request, fields_of(request), tags);
    }
    if (err != S3_OK) {
        tags->count = 0;
    }
    return tags;
}

/* The name of a condition key ignores case, so several tags may have it. */
static const char *find_tag(const struct fields *tags, const char *name, size_t index)
{
    for (size_t i = 0; i < tags->count; i++) {
        if (strcasecmp(tags->items[i].name, name) == 0 && index-- == 0) {
            return tags->items[i].value;
        }
    }
    return NULL;
}

static const char *tag_value(struct access_context *context, enum iam_key key, const char *tag,
                             size_t index)
{
    if (key == IAM_KEY_EXISTING_OBJECT_TAG) {
        const struct access_object *object = context->query->object;
        return object != NULL ? find_tag(object->tags, tag, index) : NULL;
    }
    if (context->request_tags == NULL) {
        context->request_tags = read_request_tags(context->request);
    }
    const struct fields *tags = context->request_tags;
    if (key == IAM_KEY_REQUEST_OBJECT_TAG_KEYS) {
        return index < tags->count ? tags->items[index].name : NULL;
    }
    return find_tag(tags, tag, index);
}

static const char *signature_value(const struct request *request, enum iam_key key)
{
    const char *header = request_header(request, "authorization");
    const char *type = "REST-QUERY-STRING";
    bool is_v4 = request_query(request, "X-Amz-Algorithm") != NULL;
    if (request->form != NULL && fields_get(request->form, "policy") != NULL) {
        type = "POST";
        is_v4 = fields_get(request->form, "x-amz-algorithm") != NULL;
    } else if (header != NULL) {
        type = "REST-HEADER";
        is_v4 = text_has_prefix(header, "AWS4-");
    }
    if (key == IAM_KEY_AUTH_TYPE) {
        return type;
    }
    return is_v4 ? "AWS4-HMAC-SHA256" : "AWS";
}

static const char *principal_value(struct request *request, enum iam_key key)
{
    const struct principal *principal = &request->principal;
    if (key == IAM_KEY_PRINCIPAL_TYPE) {
        return principal->user != NULL ? "User" : "Anonymous";
    }
    if (principal->user == NULL) {
        return key == IAM_KEY_USERID || key == IAM_KEY_PRINCIPAL_ACCOUNT ? IAM_ANONYMOUS : NULL;
    }
    switch (key) {
    case IAM_KEY_USERNAME:
        return principal->user;
    case IAM_KEY_PRINCIPAL_ARN:
        return request_printf(request, "arn:aws:iam::%" PRIu32 ":user/%s", principal->caller.uid,
                              principal->user);
    case IAM_KEY_PRINCIPAL_IS_SERVICE:
    case IAM_KEY_VIA_SERVICE:
        return "false";
    case IAM_KEY_MFA_PRESENT:
        return principal->is_temporary ? "false" : NULL;
    case IAM_KEY_AUTH_TYPE:
    case IAM_KEY_SIGNATURE_VERSION:
        return signature_value(request, key);
    default:
        return request_printf(request, "%" PRIu32, principal->caller.uid);
    }
}

static const char *listing_value(const struct access_context *context, const char *parameter)
{
    enum iam_action action = context->query->action;
    bool is_listing = action == IAM_LIST_BUCKET || action == IAM_LIST_BUCKET_VERSIONS ||
                      action == IAM_LIST_BUCKET_MULTIPART_UPLOADS || action == IAM_LIST_TRASH ||
                      action == IAM_LISTEN_BUCKET_NOTIFICATION;
    if (context->query->prefix != NULL) {
        return strcmp(parameter, "prefix") == 0 ? context->query->prefix : NULL;
    }
    return is_listing && request_query(context->request, parameter) != NULL
               ? request_query_key(context->request, parameter)
               : NULL;
}

/* BUCKET/KEY, however the client has spelled it. */
static const char *copy_source_value(struct request *request)
{
    if (!is_copy(request)) {
        return NULL;
    }
    const char *header = request_header(request, "x-amz-copy-source");
    char *source = request_printf(request, "%s", header);
    return text_decode_url(source, true) ? source + (source[0] == '/') : header;
}

/* Of a multipart upload, only the completion creates the object. */
static const char *creation_value(const struct request *request)
{
    if (request->action != IAM_PUT_OBJECT) {
        return NULL;
    }
    bool is_part =
        request_query(request, "uploadId") != NULL && strcmp(request->method, "PUT") == 0;
    return is_part || request_query(request, "uploads") != NULL ? "false" : "true";
}

static const char *remaining_days_value(struct request *request)
{
    const char *date = field_value(request, IAM_KEY_LOCK_RETAIN_UNTIL);
    int64_t until_s = 0;
    if (date == NULL || !text_parse_iso_date(date, &until_s)) {
        return NULL;
    }
    int64_t days = (until_s - clock_wall_ms() / 1000 + DAY_S - 1) / DAY_S;
    return request_printf(request, "%" PRId64, days);
}

static const char *compute_value(const struct access_context *context, enum iam_key key)
{
    struct request *request = context->request;
    const struct bucket *bucket = context->query->bucket;
    char date[TEXT_DATE_BYTES];
    switch (key) {
    case IAM_KEY_USERNAME:
    case IAM_KEY_USERID:
    case IAM_KEY_PRINCIPAL_ACCOUNT:
    case IAM_KEY_PRINCIPAL_ARN:
    case IAM_KEY_PRINCIPAL_TYPE:
    case IAM_KEY_PRINCIPAL_IS_SERVICE:
    case IAM_KEY_VIA_SERVICE:
    case IAM_KEY_MFA_PRESENT:
    case IAM_KEY_AUTH_TYPE:
    case IAM_KEY_SIGNATURE_VERSION:
        return principal_value(request, key);
    case IAM_KEY_SOURCE_IP:
        return request->client_address;
    case IAM_KEY_SECURE_TRANSPORT:
        return request->is_secure ? "true" : "false";
    case IAM_KEY_CURRENT_TIME:
        text_iso_date(clock_wall_ms(), date);
        return request_printf(request, "%s", date);
    case IAM_KEY_EPOCH_TIME:
        return request_printf(request, "%" PRId64, clock_wall_ms() / 1000);
    case IAM_KEY_RESOURCE_ACCOUNT:
        return bucket != NULL ? request_printf(request, "%" PRIu32, bucket->uid) : NULL;
    case IAM_KEY_PREFIX:
    case IAM_KEY_DELIMITER:
    case IAM_KEY_MAX_KEYS:
        return listing_value(context, iam_key_name(key) + strlen("s3:"));
    case IAM_KEY_VERSION_ID:
        return context->query->version;
    case IAM_KEY_COPY_SOURCE:
        return copy_source_value(request);
    case IAM_KEY_ACL:
        return request->action == IAM_PUT_OBJECT_ACL && acl_request_is_private(request->xml)
                   ? "private"
                   : acl_request_canned(request, fields_of(request));
    case IAM_KEY_OBJECT_CREATION:
        return creation_value(request);
    case IAM_KEY_LOCK_REMAINING_DAYS:
        return remaining_days_value(request);
    default:
        return field_value(request, key);
    }
}

const char *access_query_value(void *context, enum iam_key key, const char *tag, size_t index)
{
    struct access_context *self = context;
    if (key == IAM_KEY_EXISTING_OBJECT_TAG || key == IAM_KEY_REQUEST_OBJECT_TAG ||
        key == IAM_KEY_REQUEST_OBJECT_TAG_KEYS) {
        return tag_value(self, key, tag, index);
    }
    if (index > 0) {
        return NULL;
    }
    if (self->values[key] == NULL) {
        self->values[key] = compute_value(self, key);
    }
    return self->values[key];
}
