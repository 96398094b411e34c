#include "object_meta.h"

#include <ctype.h>
#include <string.h>
#include <sys/param.h>

#include "client/s3/bucket/s3_bucket.h"

#define USER_PREFIX       "x-amz-meta-"
#define USER_MAX_BYTES    2048U /* of names without the prefix, and values */
#define HEADERS_MAX_BYTES 8192U

static const char KEPT[] = "cache-control content-disposition content-encoding content-language "
                           "content-type expires x-amz-website-redirect-location";

void object_meta_capitalize(char *inout_name)
{
    bool is_amz = inout_name[0] == 'x';
    for (char *at = inout_name; is_amz && *at != '\0'; at++) {
        if (at == inout_name || at[-1] == '-') {
            *at = (char)toupper((unsigned char)*at);
        }
    }
}

bool object_meta_keeps(const char *name)
{
    static const char token[] = "abcdefghijklmnopqrstuvwxyz0123456789!#$%&'*+-.^_`|~";
    return text_is_among(name, KEPT) ||
           (text_has_prefix(name, USER_PREFIX) && name[strspn(name, token)] == '\0');
}

static enum s3_err refuse_field(struct request *request, const struct field *field)
{
    if (text_has_prefix(field->name, "x-amz-write-offset-bytes")) {
        return request_fail(request, S3_ERR_NOT_IMPLEMENTED,
                            "Appending to an object (%s) is not implemented.", field->name);
    }
    if (strcmp(field->name, "x-amz-storage-class") == 0 && strcmp(field->value, "STANDARD") != 0 &&
        strcmp(field->value, "REDUCED_REDUNDANCY") != 0) {
        return S3_ERR_INVALID_STORAGE_CLASS;
    }
    return S3_OK;
}

enum s3_err object_refuse_unsupported(struct request *request, const struct fields *fields)
{
    enum s3_err err = S3_OK;
    for (size_t i = 0; err == S3_OK && i < fields->count; i++) {
        err = refuse_field(request, &fields->items[i]);
    }
    return err;
}

/* aws-chunked describes the request's body, not the object. NULL: no other coding is left. */
static const char *without_aws_chunked(struct request *request, const char *codings)
{
    char *kept = request_alloc(request, strlen(codings) + 2);
    char *end = kept;
    char *rest = request_printf(request, "%s", codings);
    for (const char *item = strsep(&rest, ","); item != NULL; item = strsep(&rest, ",")) {
        const char *name = item + strspn(item, " \t");
        size_t len = strcspn(name, " \t");
        if (len > 0 &&
            (len != strlen("aws-chunked") || strncasecmp(name, "aws-chunked", len) != 0)) {
            end = end == kept ? stpcpy(end, name) : stpcpy(stpcpy(end, ","), item);
        }
    }
    return end != kept ? kept : NULL;
}

/* The values of a repeated header are joined. */
static void add_header(struct request *request, const char *name, const char *value,
                       struct fields *headers)
{
    for (size_t i = 0; i < headers->count; i++) {
        struct field *header = &headers->items[i];
        if (strcmp(header->name, name) == 0) {
            header->value = request_printf(request, "%s,%s", header->value, value);
            return;
        }
    }
    fields_add(headers, name, value);
}

static enum s3_err take_headers(struct request *request, const struct fields *fields,
                                struct fields *ret_headers)
{
    size_t user_bytes = 0;
    size_t total_bytes = 0;
    for (size_t i = 0; i < fields->count; i++) {
        const char *name = fields->items[i].name;
        const char *value = fields->items[i].value;
        bool is_user = text_has_prefix(name, USER_PREFIX);
        if (!object_meta_keeps(name)) {
            if (is_user) {
                return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                                    "%s is not a valid name of a header.", name);
            }
            continue;
        }
        size_t bytes = strlen(name) + strlen(value);
        total_bytes += bytes;
        user_bytes += is_user ? bytes - strlen(USER_PREFIX) : 0;
        if (user_bytes > USER_MAX_BYTES || total_bytes > HEADERS_MAX_BYTES ||
            ret_headers->count == OBJECT_HEADERS_MAX) {
            return S3_ERR_METADATA_TOO_LARGE;
        }
        if (strcmp(name, "content-encoding") == 0) {
            value = without_aws_chunked(request, value);
        }
        if (value != NULL) {
            add_header(request, name, value, ret_headers);
        }
    }
    return S3_OK;
}

enum s3_err object_meta_from_fields(struct request *request, const struct fields *fields,
                                    struct object_meta *ret_meta)
{
    *ret_meta = (struct object_meta){0};
    enum s3_err err = object_refuse_unsupported(request, fields);
    if (err == S3_OK) {
        err = sse_choose(request, fields, &ret_meta->sse);
    }
    if (err == S3_OK) {
        err = take_headers(request, fields, &ret_meta->headers);
    }
    if (err == S3_OK) {
        err = file_acl_for_upload(request, fields, &ret_meta->acl);
    }
    if (err == S3_OK) {
        err = object_lock_from_fields(request, fields, &ret_meta->lock);
    }
    if (err == S3_OK) {
        err = tags_from_fields(request, fields, &ret_meta->tags);
    }
    if (err == S3_OK && ret_meta->tags.count > 0) {
        err = access_check_upload(request, IAM_PUT_OBJECT_TAGGING);
    }
    return err;
}

/* Only a derived ETag has a dash but no parts. */
bool object_meta_is_upload(const struct object_meta *meta)
{
    return meta->part_count > 0 || strchr(meta->etag, '-') == NULL;
}

/* Programs such as rsync and tar give a new file an old mtime. */
int64_t object_meta_since_ms(const struct object_meta *meta, const struct gfs_inode_attr *attr)
{
    int64_t written_ms = lifecycle_time_ms(attr->mtime_s, attr->mtime_ns);
    int64_t changed_ms = lifecycle_time_ms(attr->ctime_s, attr->ctime_ns);
    return object_meta_is_upload(meta) ? written_ms : MAX(written_ms, changed_ms);
}

const char *object_meta_checksum(struct request *request, const struct object_meta *meta)
{
    char text[CHECKSUM_TEXT_BYTES];
    checksum_format(&meta->checksum, text);
    return meta->is_composite ? request_printf(request, "%s-%u", text, meta->part_count)
                              : request_printf(request, "%s", text);
}

const char *object_meta_checksum_scope(const struct object_meta *meta)
{
    return meta->is_composite ? "COMPOSITE" : "FULL_OBJECT";
}

void object_meta_send_checksum(struct request *request, const struct object_meta *meta)
{
    if (meta->checksum.type != CHECKSUM_NONE) {
        response_header(request, checksum_info(meta->checksum.type)->header, "%s",
                        object_meta_checksum(request, meta));
        response_header(request, "x-amz-checksum-type", "%s", object_meta_checksum_scope(meta));
    }
}

void object_meta_write_checksum(struct request *request, const struct object_meta *meta, FILE *out)
{
    if (meta->checksum.type != CHECKSUM_NONE) {
        xml_text(out, checksum_info(meta->checksum.type)->element,
                 object_meta_checksum(request, meta));
        xml_text(out, "ChecksumType", object_meta_checksum_scope(meta));
    }
}
