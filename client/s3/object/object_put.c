/* PutObject. */
#include "client/s3/auth/s3_auth.h"
#include "client/s3/base/s3_base.h"
#include "client/s3/request/s3_request.h"
#include "object.h"

struct put {
    struct object_meta meta;
    struct object_writer *writer;
};

/* minio-go names an algorithm without sending the checksum. */
static enum checksum_type wanted_checksum(const struct request *request)
{
    enum checksum_type sent = payload_announced_checksum(request->payload);
    const char *name = request_header(request, "x-amz-checksum-algorithm");
    return sent == CHECKSUM_NONE && name != NULL ? checksum_named(name) : sent;
}

static enum s3_err put_begin(struct request *request)
{
    uint64_t size_bytes = payload_announced_bytes(request->payload);
    if (size_bytes != REQUEST_NO_LENGTH && size_bytes > OBJECT_PUT_MAX_BYTES) {
        return S3_ERR_ENTITY_TOO_LARGE;
    }
    if (request_query(request, "partNumber") != NULL ||
        request_query(request, "versionId") != NULL) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "PutObject takes no partNumber or versionId.");
    }
    struct put *put = request_alloc(request, sizeof(*put));
    enum s3_err err = object_meta_from_fields(request, &request->headers, &put->meta);
    err = err == S3_OK ? payload_compute(request->payload, CHECKSUM_MD5) : err;
    if (err == S3_OK) {
        err = payload_compute(request->payload, wanted_checksum(request));
    }
    err = err == S3_OK ? object_create(request, size_bytes, 0, &put->meta.sse, &put->writer) : err;
    if (err == S3_OK) {
        request->state = put;
        request->sink = object_append;
        request->sink_arg = put->writer;
    }
    return err;
}

static enum s3_err put_finish(struct request *request)
{
    struct put *put = request->state;
    struct object_meta *meta = &put->meta;
    hex_encode(payload_checksum(request->payload, CHECKSUM_MD5)->bytes,
               checksum_info(CHECKSUM_MD5)->len_bytes, meta->etag);
    enum checksum_type type = wanted_checksum(request);
    if (type != CHECKSUM_NONE) {
        meta->checksum = *payload_checksum(request->payload, type);
    }
    enum s3_err err = object_commit(put->writer, meta);
    if (err == S3_OK) {
        response_header(request, "ETag", "\"%s\"", meta->etag);
        object_meta_send_checksum(request, meta);
    }
    return err;
}

const struct operation operation_put_object = {.begin = put_begin, .finish = put_finish};
