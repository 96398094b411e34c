/*
 * Data reaches the sink before it is verified, so that nothing is buffered. An operation therefore
 * makes it visible only in `finish`.
 */
#include "payload.h"

#include <assert.h>
#include <string.h>

#include "chunked.h"
#include "client/s3/base/s3_base.h"
#include "client/s3/request/s3_request.h"
#include "sigv4.h"

#define TYPES           (CHECKSUM_MD5 + 1)
#define CHECKSUM_PREFIX "x-amz-checksum-"
#define SIGNED_CHUNKS   "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"

struct payload {
    uint64_t announced_bytes;
    uint64_t received_bytes; /* decoded */

    /* What the client says; the type NONE: it says nothing. */
    struct checksum sha256;
    struct checksum md5;
    struct checksum checksum; /* of a header, or of the trailer once that has arrived */

    struct hasher *hashers[TYPES];
    struct checksum computed[TYPES];

    /* For aws-chunked. */
    struct chunked *chunked;     /* NULL: the body has no framing */
    struct hasher *chunk_hasher; /* NULL: chunks are not signed */
    bool awaits_trailer;
    bool awaits_trailer_signature;
};

static void release(void *arg)
{
    struct payload *payload = arg;
    for (size_t i = 0; i < TYPES; i++) {
        hasher_free(payload->hashers[i]);
    }
    hasher_free(payload->chunk_hasher);
}

enum s3_err payload_compute(struct payload *payload, enum checksum_type type)
{
    assert(payload->received_bytes == 0);
    if (type == CHECKSUM_NONE || payload->hashers[type] != NULL) {
        return S3_OK;
    }
    payload->hashers[type] = hasher_new(type);
    return payload->hashers[type] != NULL ? S3_OK : S3_ERR_INTERNAL_ERROR;
}

/* ---- headers ---- */

static enum s3_err begin_chunks(struct request *request, bool are_signed)
{
    struct payload *payload = request->payload;
    const char *length = request_header(request, "x-amz-decoded-content-length");
    payload->chunked = request_alloc(request, sizeof(*payload->chunked));
    payload->announced_bytes = REQUEST_NO_LENGTH;
    if (length != NULL && (!text_parse_u64(length, &payload->announced_bytes) ||
                           payload->announced_bytes > INT64_MAX)) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "x-amz-decoded-content-length is not a length.");
    }
    if (!are_signed) {
        return S3_OK;
    }
    if (request->signer == NULL) {
        return request_fail(request, S3_ERR_INVALID_REQUEST,
                            "Signed chunks need an Authorization header of Signature Version 4.");
    }
    payload->chunk_hasher = hasher_new(CHECKSUM_SHA256);
    return payload->chunk_hasher != NULL ? S3_OK : S3_ERR_INTERNAL_ERROR;
}

/* Without SigV4, SDKs announce the framing only by these headers. The encoding alone means nothing,
 * since it can be an object's metadata. */
static bool has_framing_headers(const struct request *request)
{
    const char *encoding = request_header(request, "content-encoding");
    return encoding != NULL && strcasestr(encoding, "aws-chunked") != NULL &&
           (request_header(request, "x-amz-trailer") != NULL ||
            request_header(request, "x-amz-decoded-content-length") != NULL);
}

static enum s3_err read_content_sha256(struct request *request)
{
    struct payload *payload = request->payload;
    const char *value = request_header(request, "x-amz-content-sha256");
    if (value == NULL || strcmp(value, SIGV4_UNSIGNED_PAYLOAD) == 0) {
        return has_framing_headers(request) ? begin_chunks(request, false) : S3_OK;
    }
    if (strcmp(value, "STREAMING-UNSIGNED-PAYLOAD-TRAILER") == 0) {
        return begin_chunks(request, false);
    }
    payload->awaits_trailer_signature = strcmp(value, SIGNED_CHUNKS "-TRAILER") == 0;
    if (payload->awaits_trailer_signature || strcmp(value, SIGNED_CHUNKS) == 0) {
        return begin_chunks(request, true);
    }
    if (request->content_bytes == 0 && strcmp(value, SIGV4_EMPTY_SHA256) == 0) {
        return S3_OK; /* most requests: nothing to hash */
    }
    if (!text_parse_hex(value, payload->sha256.bytes, checksum_info(CHECKSUM_SHA256)->len_bytes)) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "x-amz-content-sha256 is neither a SHA-256 nor a supported keyword.");
    }
    if (has_framing_headers(request)) {
        return request_fail(request, S3_ERR_INVALID_REQUEST,
                            "With aws-chunked, x-amz-content-sha256 must be a STREAMING- keyword.");
    }
    payload->sha256.type = CHECKSUM_SHA256;
    return S3_OK;
}

static enum s3_err parse_checksum(struct request *request, enum checksum_type type,
                                  const char *value)
{
    return checksum_parse(type, value, &request->payload->checksum)
               ? S3_OK
               : request_fail(request, S3_ERR_BAD_DIGEST, "The value of %s is not valid.",
                              checksum_info(type)->header);
}

/* Also true for an algorithm that is not supported. */
static bool is_checksum_header(const char *name)
{
    return text_has_prefix(name, CHECKSUM_PREFIX) &&
           strcmp(name, CHECKSUM_PREFIX "algorithm") != 0 &&
           strcmp(name, CHECKSUM_PREFIX "mode") != 0 && strcmp(name, CHECKSUM_PREFIX "type") != 0;
}

static enum s3_err read_checksum(struct request *request)
{
    struct payload *payload = request->payload;
    bool headers_count = (request->operation->flags & OPERATION_OBJECT_CHECKSUM) == 0;
    const char *name = request_header(request, "x-amz-trailer"), *value = NULL;
    for (size_t i = 0; headers_count && i < request->headers.count; i++) {
        const struct field *header = &request->headers.items[i];
        if (!is_checksum_header(header->name)) {
            continue;
        }
        if (name != NULL) {
            return request_fail(request, S3_ERR_INVALID_REQUEST,
                                "A request may have only one x-amz-checksum- header or trailer.");
        }
        name = header->name;
        value = header->value;
    }
    if (name == NULL) {
        return S3_OK;
    }
    enum checksum_type type = checksum_of_header(name);
    if (type == CHECKSUM_NONE) {
        const char *algorithm = strrchr(name, '-');
        return request_fail(request, checksum_refusal(algorithm != NULL ? algorithm + 1 : NULL),
                            "%.64s is not a supported checksum.", name);
    }
    if (value != NULL) {
        return parse_checksum(request, type, value);
    }
    if (payload->chunked == NULL ||
        (payload->chunk_hasher != NULL && !payload->awaits_trailer_signature)) {
        return request_fail(request, S3_ERR_INVALID_REQUEST,
                            "x-amz-trailer needs an x-amz-content-sha256 that ends in -TRAILER.");
    }
    payload->checksum.type = type;
    payload->awaits_trailer = true;
    return S3_OK;
}

enum s3_err payload_begin(struct request *request)
{
    struct payload *payload = request_alloc(request, sizeof(*payload));
    payload->announced_bytes = request->content_bytes;
    request->payload = payload;
    request_defer(request, release, payload);
    const char *md5 = request_header(request, "content-md5");
    if (md5 != NULL && !checksum_parse(CHECKSUM_MD5, md5, &payload->md5)) {
        return S3_ERR_INVALID_DIGEST;
    }
    enum s3_err err = read_content_sha256(request);
    if (err == S3_OK) {
        err = read_checksum(request);
    }
    const enum checksum_type types[] = {payload->sha256.type, payload->md5.type,
                                        payload->checksum.type};
    for (size_t i = 0; err == S3_OK && i < sizeof(types) / sizeof(types[0]); i++) {
        err = payload_compute(payload, types[i]);
    }
    return err;
}

/* ---- the body ---- */

static enum s3_err take_data(struct request *request, const uint8_t *data, size_t len_bytes)
{
    struct payload *payload = request->payload;
    if (len_bytes > payload->announced_bytes - payload->received_bytes) {
        return request_fail(request, S3_ERR_INCOMPLETE_BODY, "The body is longer than announced.");
    }
    payload->received_bytes += len_bytes;
    for (size_t i = 0; i < TYPES; i++) {
        if (payload->hashers[i] != NULL) {
            hasher_update(payload->hashers[i], data, len_bytes);
        }
    }
    if (payload->chunk_hasher != NULL) {
        hasher_update(payload->chunk_hasher, data, len_bytes);
    }
    return request->sink != NULL ? request->sink(request->sink_arg, data, len_bytes) : S3_OK;
}

static enum s3_err end_chunk(struct request *request, const char *signature)
{
    struct checksum sha256;
    if (request->payload->chunk_hasher == NULL) {
        return S3_OK;
    }
    hasher_finish(request->payload->chunk_hasher, &sha256);
    return sigv4_verify_chunk(request->signer, &sha256, signature)
               ? S3_OK
               : request_fail(request, S3_ERR_SIGNATURE_DOES_NOT_MATCH,
                              "The signature of a chunk does not match.");
}

static enum s3_err take_trailer(struct request *request, const char *name, const char *value)
{
    struct payload *payload = request->payload;
    if (payload->awaits_trailer && checksum_of_header(name) == payload->checksum.type) {
        payload->awaits_trailer = false;
        if (payload->chunk_hasher != NULL) {
            const char *line = request_printf(request, "%s:%s\n", name, value);
            hasher_update(payload->chunk_hasher, line, strlen(line));
        }
        return parse_checksum(request, payload->checksum.type, value);
    }
    if (payload->awaits_trailer || !payload->awaits_trailer_signature ||
        strcmp(name, "x-amz-trailer-signature") != 0) {
        return S3_ERR_MALFORMED_TRAILER;
    }
    struct checksum sha256;
    payload->awaits_trailer_signature = false;
    hasher_finish(payload->chunk_hasher, &sha256);
    return sigv4_verify_trailer(request->signer, &sha256, value)
               ? S3_OK
               : request_fail(request, S3_ERR_SIGNATURE_DOES_NOT_MATCH,
                              "The signature of the trailer does not match.");
}

enum s3_err payload_feed(struct request *request, const uint8_t *data, size_t len_bytes)
{
    if (request->payload->chunked == NULL) {
        return len_bytes > 0 ? take_data(request, data, len_bytes) : S3_OK;
    }
    enum s3_err err = S3_OK;
    while (err == S3_OK && len_bytes > 0) {
        struct chunked_event event = chunked_next(request->payload->chunked, &data, &len_bytes);
        switch (event.type) {
        case CHUNKED_NEEDS_INPUT:
            break;
        case CHUNKED_DATA:
            err = take_data(request, event.data, event.len_bytes);
            break;
        case CHUNKED_CHUNK_END:
            err = end_chunk(request, event.value);
            break;
        case CHUNKED_TRAILER:
            err = take_trailer(request, event.name, event.value);
            break;
        case CHUNKED_MALFORMED:
            err = request_fail(request, S3_ERR_INCOMPLETE_BODY,
                               "The aws-chunked encoding of the body is malformed.");
            break;
        }
    }
    return err;
}

static bool matches(const struct payload *payload, const struct checksum *claimed)
{
    return claimed->type == CHECKSUM_NONE ||
           checksum_equal(claimed, &payload->computed[claimed->type]);
}

enum s3_err payload_end(struct request *request)
{
    struct payload *payload = request->payload;
    if ((payload->chunked != NULL && !chunked_is_complete(payload->chunked)) ||
        (payload->announced_bytes != REQUEST_NO_LENGTH &&
         payload->received_bytes != payload->announced_bytes)) {
        return S3_ERR_INCOMPLETE_BODY;
    }
    if (payload->awaits_trailer || payload->awaits_trailer_signature) {
        return S3_ERR_MALFORMED_TRAILER;
    }
    for (size_t i = 0; i < TYPES; i++) {
        if (payload->hashers[i] != NULL) {
            hasher_finish(payload->hashers[i], &payload->computed[i]);
        }
    }
    if (!matches(payload, &payload->sha256)) {
        return S3_ERR_X_AMZ_CONTENT_SHA256_MISMATCH;
    }
    if (!matches(payload, &payload->md5)) {
        return request_fail(request, S3_ERR_BAD_DIGEST, "Content-MD5 does not match the data.");
    }
    return matches(payload, &payload->checksum)
               ? S3_OK
               : request_fail(request, S3_ERR_BAD_DIGEST, "%s does not match the data.",
                              checksum_info(payload->checksum.type)->header);
}

uint64_t payload_announced_bytes(const struct payload *payload)
{
    return payload->announced_bytes;
}

enum checksum_type payload_announced_checksum(const struct payload *payload)
{
    return payload->checksum.type;
}

uint64_t payload_bytes(const struct payload *payload)
{
    return payload->received_bytes;
}

const struct checksum *payload_checksum(const struct payload *payload, enum checksum_type type)
{
    assert(type != CHECKSUM_NONE && payload->computed[type].type == type);
    return &payload->computed[type];
}
