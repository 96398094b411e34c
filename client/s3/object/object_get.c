/* GetObject and HeadObject. */
#include <inttypes.h>
#include <string.h>

#include "client/s3/base/s3_base.h"
#include "client/s3/bucket/s3_bucket.h"
#include "client/s3/request/s3_request.h"
#include "conditions.h"
#include "download.h"
#include "object_access.h"
#include "object_crypt.h"

/* The headers that a parameter response-NAME overrides. */
static const struct {
    const char *name;
    const char *parameter;
    bool is_for_caches; /* a 304 has it too */
} OVERRIDES[] = {
    {"cache-control", "response-cache-control", true},
    {"content-disposition", "response-content-disposition", false},
    {"content-encoding", "response-content-encoding", false},
    {"content-language", "response-content-language", false},
    {"content-type", "response-content-type", false},
    {"expires", "response-expires", true},
};

#define OVERRIDE_COUNT (sizeof(OVERRIDES) / sizeof(OVERRIDES[0]))

struct selection {
    struct range range;
    bool is_partial;
    const struct object_part *part; /* NULL: none was selected */
};

static enum s3_err check_request(struct request *request)
{
    for (size_t i = 0; request->principal.user == NULL && i < OVERRIDE_COUNT; i++) {
        if (request_query(request, OVERRIDES[i].parameter) != NULL) {
            return request_fail(request, S3_ERR_INVALID_REQUEST, "%s needs a signed request.",
                                OVERRIDES[i].parameter);
        }
    }
    if (request_query(request, "partNumber") != NULL && request_header(request, "range") != NULL) {
        return request_fail(request, S3_ERR_INVALID_REQUEST,
                            "Range and partNumber exclude each other.");
    }
    return object_refuse_unsupported(request, &request->headers);
}

static enum s3_err read_part_number(struct request *request, uint32_t part_count,
                                    uint64_t *ret_number)
{
    uint64_t number = 1;
    enum s3_err err = request_query_number(request, "partNumber", &number);
    if (err != S3_OK) {
        return err;
    }
    if (number < 1 || number > OBJECT_PARTS_MAX) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT, "partNumber is from 1 to 10000.");
    }
    if (number > 1 && number > part_count) {
        return request_fail(request, S3_ERR_INVALID_PART, "The object has no such part.");
    }
    *ret_number = number;
    return S3_OK;
}

/* A missing part is reported before a missing key. The number of parts is no secret. */
static enum s3_err unlock(struct request *request, struct object *object)
{
    const struct sse *sse = &object->meta.sse;
    uint64_t number = 0;
    enum s3_err err =
        sse->by_customer ? read_part_number(request, sse->part_count, &number) : S3_OK;
    return err == S3_OK ? object_unlock(request, SSE_READ, object) : err;
}

static enum s3_err select_part(struct request *request, struct object *object,
                               struct selection *inout_selection)
{
    const struct object_meta *meta = &object->meta;
    uint64_t number = 1;
    enum s3_err err = object_load_parts(request, object);
    if (err == S3_OK) {
        err = read_part_number(request, meta->part_count, &number);
    }
    if (err != S3_OK) {
        return err;
    }
    if (meta->part_count > 0) {
        inout_selection->part = &meta->parts[number - 1];
        inout_selection->range.len_bytes = inout_selection->part->size_bytes;
        for (size_t i = 0; i + 1 < number; i++) {
            inout_selection->range.offset += meta->parts[i].size_bytes;
        }
    }
    inout_selection->is_partial = inout_selection->range.len_bytes > 0;
    return S3_OK;
}

static enum s3_err select_bytes(struct request *request, struct object *object,
                                struct selection *ret_selection)
{
    uint64_t size_bytes = object->attr.size_bytes;
    *ret_selection = (struct selection){.range.len_bytes = size_bytes};
    if (request_query(request, "partNumber") != NULL) {
        return select_part(request, object, ret_selection);
    }
    const char *header = request_header(request, "range");
    if (header == NULL || !conditions_allow_range(request_header(request, "if-range"),
                                                  object->meta.etag, object->attr.mtime_s)) {
        return S3_OK;
    }
    enum range_result result = range_parse(header, size_bytes, &ret_selection->range);
    if (result == RANGE_UNSATISFIABLE) {
        response_header(request, "Content-Range", "bytes */%" PRIu64, size_bytes);
        return S3_ERR_INVALID_RANGE;
    }
    ret_selection->is_partial = result == RANGE_SATISFIABLE;
    return S3_OK;
}

static void send_validators(struct request *request, const struct object *object)
{
    char date[TEXT_DATE_BYTES];
    text_http_date(object->attr.mtime_s, date);
    response_header(request, "ETag", "\"%s\"", object->meta.etag);
    response_header(request, "Last-Modified", "%s", date);
    object_send_version(request, object, "x-amz-version-id");
}

/* An upload without a type gets that of AWS. */
static const char *default_type(const struct request *request, const struct object *object)
{
    bool is_upload = object_meta_is_upload(&object->meta);
    const char *type =
        is_upload ? NULL : media_types_find(&request->gateway->media_types, object->key);
    return type != NULL ? type : "binary/octet-stream";
}

static void send_stored(struct request *request, const struct object *object, bool is_modified)
{
    const struct fields *stored = &object->meta.headers;
    for (size_t i = 0; i < OVERRIDE_COUNT; i++) {
        const char *value = request_query(request, OVERRIDES[i].parameter);
        value = value != NULL ? value : fields_get(stored, OVERRIDES[i].name);
        if (value == NULL && strcmp(OVERRIDES[i].name, "content-type") == 0) {
            value = default_type(request, object);
        }
        if (value != NULL && (is_modified || OVERRIDES[i].is_for_caches)) {
            response_header(request, OVERRIDES[i].name, "%s", value);
        }
    }
    for (size_t i = 0; is_modified && i < stored->count; i++) {
        if (text_has_prefix(stored->items[i].name, "x-amz-")) {
            response_header(request, stored->items[i].name, "%s", stored->items[i].value);
        }
    }
}

/* Clients verify the body against it, so a range has none. */
static void send_checksum(struct request *request, const struct object *object,
                          const struct selection *selection)
{
    const char *mode = request_header(request, "x-amz-checksum-mode");
    if (mode == NULL || strcasecmp(mode, "ENABLED") != 0) {
        return;
    }
    const struct object_part *part = selection->part;
    if (part != NULL && part->checksum.type != CHECKSUM_NONE) {
        char text[CHECKSUM_TEXT_BYTES];
        checksum_format(&part->checksum, text);
        response_header(request, checksum_info(part->checksum.type)->header, "%s", text);
        response_header(request, "x-amz-checksum-type", "%s",
                        object->meta.is_composite ? "COMPOSITE" : "FULL_OBJECT");
    } else if (selection->range.len_bytes == object->attr.size_bytes) {
        object_meta_send_checksum(request, &object->meta);
    }
}

static void send_lock(struct request *request, const struct object *object)
{
    struct gfs_inode_attr shown = object->attr;
    if (shown.retention_mode != GFS_RETENTION_NONE &&
        object_access_also(request, object, IAM_GET_OBJECT_RETENTION) != S3_OK) {
        shown.retention_mode = GFS_RETENTION_NONE;
    }
    if (shown.legal_hold &&
        object_access_also(request, object, IAM_GET_OBJECT_LEGAL_HOLD) != S3_OK) {
        shown.legal_hold = false;
    }
    object_lock_send(request, &shown);
}

static void send_description(struct request *request, const struct object *object,
                             const struct selection *selection)
{
    const struct range *range = &selection->range;
    send_validators(request, object);
    send_stored(request, object, true);
    send_checksum(request, object, selection);
    sse_send_headers(request, &object->meta.sse);
    send_lock(request, object);
    response_header(request, "Accept-Ranges", "bytes");
    if (selection->is_partial) {
        request->response.status = 206;
        response_header(request, "Content-Range", "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64,
                        range->offset, range->offset + range->len_bytes - 1,
                        object->attr.size_bytes);
    }
    if (selection->part != NULL) {
        response_header(request, "x-amz-mp-parts-count", "%u", object->meta.part_count);
    }
    if (object->meta.tags.count > 0) {
        response_header(request, "x-amz-tagging-count", "%zu", object->meta.tags.count);
    }
}

static enum s3_err get_object(struct request *request)
{
    bool is_head = strcmp(request->method, "HEAD") == 0;
    const char *version = request_query(request, "versionId");
    struct object *object = NULL;
    enum s3_err err = check_request(request);
    if (err == S3_OK) {
        err = is_head ? object_stat(request, version, &object)
                      : object_open(request, version, &object);
    }
    if (err == S3_OK) {
        err = object_lock_end_grace(request, &object->attr);
    }
    if (err == S3_OK) {
        err = unlock(request, object);
    }
    if (err != S3_OK) {
        return err;
    }
    const struct conditions conditions = {
        .if_match = request_header(request, "if-match"),
        .if_none_match = request_header(request, "if-none-match"),
        .if_modified_since = request_header(request, "if-modified-since"),
        .if_unmodified_since = request_header(request, "if-unmodified-since"),
    };
    switch (conditions_check(&conditions, object->meta.etag, object->attr.mtime_s)) {
    case CONDITIONS_FAILED:
        return S3_ERR_PRECONDITION_FAILED;
    case CONDITIONS_NOT_MODIFIED:
        request->response.status = 304;
        response_stream(request, object->attr.size_bytes, download_read, NULL);
        send_validators(request, object);
        send_stored(request, object, false);
        return S3_OK;
    case CONDITIONS_HOLD:
        break;
    }
    struct selection selection;
    struct download *download = NULL;
    err = select_bytes(request, object, &selection);
    if (err == S3_OK && !is_head) {
        err = download_new(request, object, selection.range, &download);
    }
    if (err == S3_OK) {
        send_description(request, object, &selection);
        response_stream(request, selection.range.len_bytes, download_read, download);
    }
    if (err == S3_OK && version == NULL) {
        lifecycle_send_expiration(request, request->key, object->attr.size_bytes,
                                  &object->meta.tags,
                                  object_meta_since_ms(&object->meta, &object->attr));
    }
    return err;
}

OPERATION_DEFINE(get_object, get_object, OPERATION_AUTHORIZES);
OPERATION_DEFINE(head_object, get_object, OPERATION_AUTHORIZES);
