/* CreateMultipartUpload, UploadPart, UploadPartCopy and AbortMultipartUpload. */
#include <inttypes.h>
#include <string.h>

#include "client/s3/auth/s3_auth.h"
#include "client/s3/base/s3_base.h"
#include "client/s3/object/s3_object.h"
#include "client/s3/request/s3_request.h"
#include "part.h"

/* ---- create and abort ---- */

static enum s3_err parse_checksum_headers(struct request *request, struct object_meta *inout_meta)
{
    const char *algorithm = request_header(request, "x-amz-checksum-algorithm");
    const char *kind = request_header(request, "x-amz-checksum-type");
    enum checksum_type type = algorithm != NULL ? checksum_named(algorithm) : CHECKSUM_NONE;
    if (type == CHECKSUM_NONE && (algorithm != NULL || kind != NULL)) {
        return request_fail(request, checksum_refusal(algorithm),
                            "x-amz-checksum-algorithm must be CRC32, CRC32C, CRC64NVME, SHA1 or "
                            "SHA256.");
    }
    bool may_be_composite = type != CHECKSUM_NONE && type != CHECKSUM_CRC64NVME;
    inout_meta->checksum = (struct checksum){.type = type};
    inout_meta->is_composite = kind != NULL ? strcasecmp(kind, "COMPOSITE") == 0 : may_be_composite;
    if (kind != NULL && (strcasecmp(kind, object_meta_checksum_scope(inout_meta)) != 0 ||
                         !(inout_meta->is_composite ? may_be_composite : checksum_is_crc(type)))) {
        return request_fail(request, S3_ERR_INVALID_REQUEST,
                            "The checksum type %s cannot be used with %s.", kind, algorithm);
    }
    return S3_OK;
}

static enum s3_err create_multipart_upload(struct request *request)
{
    struct object_meta *meta = request_alloc(request, sizeof(*meta));
    char id[UPLOAD_ID_BYTES];
    enum s3_err err = object_meta_from_fields(request, &request->headers, meta);
    err = err == S3_OK ? parse_checksum_headers(request, meta) : err;
    err = err == S3_OK ? upload_inherit_encryption(request, &meta->sse) : err;
    err = err == S3_OK ? upload_create(request, meta, id) : err;
    if (err != S3_OK) {
        return err;
    }
    if (meta->checksum.type != CHECKSUM_NONE) {
        response_header(request, "x-amz-checksum-algorithm", "%s",
                        checksum_info(meta->checksum.type)->name);
        response_header(request, "x-amz-checksum-type", "%s", object_meta_checksum_scope(meta));
    }
    sse_send_headers(request, &meta->sse);
    FILE *out = response_xml(request, "InitiateMultipartUploadResult");
    xml_text(out, "Bucket", request->bucket_name);
    xml_key(out, "Key", request->key, false);
    xml_text(out, "UploadId", id);
    return S3_OK;
}

OPERATION_DEFINE(create_multipart_upload, create_multipart_upload, OPERATION_OBJECT_CHECKSUM);

static enum s3_err abort_multipart_upload(struct request *request)
{
    request->response.status = 204;
    return upload_remove(request, request->key, request_query(request, "uploadId"));
}

OPERATION_DEFINE(abort_multipart_upload, abort_multipart_upload, 0);

/* ---- parts ---- */

struct part_request {
    uint32_t number;
    struct upload *upload;
    struct part_writer *writer;
    enum checksum_type checksum_type;
};

static enum s3_err find_upload(struct request *request, struct part_request *state)
{
    const char *text = request_query(request, "partNumber");
    uint64_t number = 0;
    if (text == NULL || !text_parse_u64(text, &number) || number < 1 || number > OBJECT_PARTS_MAX) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "partNumber must be an integer from 1 to %u.", OBJECT_PARTS_MAX);
    }
    state->number = (uint32_t)number;
    enum s3_err err = object_refuse_unsupported(request, &request->headers);
    err = err == S3_OK ? upload_find(request, &state->upload) : err;
    if (err == S3_OK) {
        state->checksum_type = state->upload->meta.checksum.type;
        err = sse_unlock(request, SSE_ADD_PART, &state->upload->meta.sse);
    }
    return err;
}

static enum s3_err compute_digests(struct request *request, struct part_request *state)
{
    enum checksum_type sent = payload_announced_checksum(request->payload);
    if (state->checksum_type == CHECKSUM_NONE) {
        state->checksum_type = sent;
    } else if (sent != CHECKSUM_NONE && sent != state->checksum_type) {
        return request_fail(request, S3_ERR_INVALID_REQUEST,
                            "The upload uses %s checksums, but the part has %s.",
                            checksum_info(state->checksum_type)->name, checksum_info(sent)->name);
    }
    enum s3_err err = payload_compute(request->payload, CHECKSUM_MD5);
    return err == S3_OK ? payload_compute(request->payload, state->checksum_type) : err;
}

static enum s3_err upload_part_begin(struct request *request)
{
    struct part_request *state = request_alloc(request, sizeof(*state));
    request->state = state;
    uint64_t size_bytes = payload_announced_bytes(request->payload);
    if (size_bytes > OBJECT_PUT_MAX_BYTES) {
        return size_bytes == REQUEST_NO_LENGTH ? S3_ERR_MISSING_CONTENT_LENGTH
                                               : S3_ERR_ENTITY_TOO_LARGE;
    }
    enum s3_err err = find_upload(request, state);
    err = err == S3_OK ? compute_digests(request, state) : err;
    if (err == S3_OK) {
        err = part_create(request, state->upload, state->number, size_bytes, &state->writer);
    }
    if (err == S3_OK) {
        request->sink = part_append;
        request->sink_arg = state->writer;
    }
    return err;
}

static enum s3_err upload_part_finish(struct request *request)
{
    const struct part_request *state = request->state;
    struct checksum checksum = {0};
    if (state->checksum_type != CHECKSUM_NONE) {
        checksum = *payload_checksum(request->payload, state->checksum_type);
    }
    struct part part;
    enum s3_err err = part_commit(state->writer, payload_checksum(request->payload, CHECKSUM_MD5),
                                  &checksum, &part);
    if (err != S3_OK) {
        return err;
    }
    response_header(request, "ETag", "%s", part_etag(request, &part));
    if (checksum.type != CHECKSUM_NONE) {
        char text[CHECKSUM_TEXT_BYTES];
        checksum_format(&checksum, text);
        response_header(request, checksum_info(checksum.type)->header, "%s", text);
    }
    return S3_OK;
}

const struct operation operation_upload_part = {
    .begin = upload_part_begin,
    .finish = upload_part_finish,
};

/* Unlike a Range header, it has both ends, and they must be inside the source. */
static enum s3_err parse_copy_range(struct request *request, uint64_t source_bytes,
                                    struct range *ret_range)
{
    const char *header = request_header(request, "x-amz-copy-source-range");
    if (header == NULL) {
        *ret_range = (struct range){.len_bytes = source_bytes};
        return S3_OK;
    }
    char *rest = request_printf(request, "%s", header);
    const char *unit = strsep(&rest, "=");
    const char *first_text = strsep(&rest, "-");
    uint64_t first = 0;
    uint64_t last = 0;
    if (rest == NULL || strcmp(unit, "bytes") != 0 || !text_parse_u64(first_text, &first) ||
        !text_parse_u64(rest, &last) || first > last) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "x-amz-copy-source-range must have the form bytes=FIRST-LAST.");
    }
    if (last >= source_bytes) {
        return request_fail(request, S3_ERR_INVALID_RANGE, "The source has %" PRIu64 " bytes.",
                            source_bytes);
    }
    *ret_range = (struct range){.offset = first, .len_bytes = last - first + 1};
    return S3_OK;
}

static enum s3_err copy_part(struct request *request, struct part_request *state,
                             const struct object *source, struct range range, struct part *ret_part)
{
    struct checksum md5;
    struct checksum checksum = {.type = state->checksum_type};
    enum s3_err err =
        part_create(request, state->upload, state->number, range.len_bytes, &state->writer);
    if (err == S3_OK) {
        err =
            download_digested(request, source, range, part_append, state->writer, &md5, &checksum);
    }
    return err == S3_OK ? part_commit(state->writer, &md5, &checksum, ret_part) : err;
}

static enum s3_err upload_part_copy(struct request *request)
{
    struct part_request state = {0};
    struct object *source = NULL;
    struct range range = {0};
    struct part part = {0};
    enum s3_err err = find_upload(request, &state);
    err = err == S3_OK ? object_open_copy_source(request, &source) : err;
    err = err == S3_OK ? object_unlock(request, SSE_COPY_FROM, source) : err;
    err = err == S3_OK ? parse_copy_range(request, source->attr.size_bytes, &range) : err;
    if (err == S3_OK && range.len_bytes > OBJECT_PUT_MAX_BYTES) {
        err = S3_ERR_ENTITY_TOO_LARGE;
    }
    err = err == S3_OK ? upload_hide_like(request, state.upload, source) : err;
    err = err == S3_OK ? copy_part(request, &state, source, range, &part) : err;
    if (err == S3_OK) {
        FILE *out = response_xml(request, "CopyPartResult");
        xml_date(out, "LastModified", part.modified_ms);
        part_write_digests(request, out, &part);
    }
    return err;
}

OPERATION_DEFINE(upload_part_copy, upload_part_copy, 0);
