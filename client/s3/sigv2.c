#include "sigv2.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdlib.h>
#include <string.h>

#include "text.h"

#define DIGEST_BYTES 20U

/* The parameters that are signed, sorted. */
static const char *const SUBRESOURCES[] = {
    "accelerate",
    "acl",
    "analytics",
    "cors",
    "delete",
    "inventory",
    "lifecycle",
    "location",
    "logging",
    "metrics",
    "notification",
    "object-lock",
    "partNumber",
    "policy",
    "replication",
    "requestPayment",
    "response-cache-control",
    "response-content-disposition",
    "response-content-encoding",
    "response-content-language",
    "response-content-type",
    "response-expires",
    "restore",
    "select",
    "select-type",
    "tagging",
    "torrent",
    "uploadId",
    "uploads",
    "versionId",
    "versioning",
    "versions",
    "website",
};

static enum s3_err verify_text(const char *text, const char *signature, const char *secret)
{
    uint8_t given[DIGEST_BYTES], right[DIGEST_BYTES];
    size_t len_bytes = 0;
    if (HMAC(EVP_sha1(), secret, (int)strlen(secret), (const uint8_t *)text, strlen(text), right,
             NULL) == NULL) {
        return S3_ERR_INTERNAL_ERROR;
    }
    return text_parse_base64(signature, given, sizeof(given), &len_bytes) &&
                   len_bytes == sizeof(given) && CRYPTO_memcmp(given, right, sizeof(right)) == 0
               ? S3_OK
               : S3_ERR_SIGNATURE_DOES_NOT_MATCH;
}

/* The first name of an x-amz- header that sorts after this one; NULL: there is none. */
static const char *next_amz_name(const struct fields *headers, const char *after)
{
    const char *next = NULL;
    for (size_t i = 0; i < headers->count; i++) {
        const char *name = headers->items[i].name;
        if (strncmp(name, "x-amz-", strlen("x-amz-")) == 0 && strcmp(name, after) > 0 &&
            (next == NULL || strcmp(name, next) < 0)) {
            next = name;
        }
    }
    return next;
}

static void write_amz_headers(FILE *out, const struct fields *headers)
{
    for (const char *name = next_amz_name(headers, ""); name != NULL;
         name = next_amz_name(headers, name)) {
        char separator = ':';
        fputs(name, out);
        for (size_t i = 0; i < headers->count; i++) {
            if (strcmp(headers->items[i].name, name) == 0) {
                fprintf(out, "%c%s", separator, headers->items[i].value);
                separator = ',';
            }
        }
        fputc('\n', out);
    }
}

static void write_resource(FILE *out, const struct request *request, bool adds_slash)
{
    if (request->is_virtual_host) {
        fprintf(out, "/%s", request->bucket_name);
    }
    fprintf(out, "%s%s", request->raw_path, adds_slash ? "/" : "");
    char separator = '?';
    for (size_t i = 0; i < sizeof(SUBRESOURCES) / sizeof(SUBRESOURCES[0]); i++) {
        const char *value = request_query(request, SUBRESOURCES[i]);
        if (value != NULL) {
            fprintf(out, "%c%s%s%s", separator, SUBRESOURCES[i], value[0] != '\0' ? "=" : "",
                    value);
            separator = '&';
        }
    }
}

static const char *header_or_empty(const struct request *request, const char *name)
{
    const char *value = request_header(request, name);
    return value != NULL ? value : "";
}

static enum s3_err verify_request(const struct request *request, const char *date, bool adds_slash,
                                  const char *signature, const char *secret)
{
    char *text = NULL;
    size_t len_bytes = 0;
    FILE *out = open_memstream(&text, &len_bytes);
    if (out == NULL) {
        return S3_ERR_INTERNAL_ERROR;
    }
    fprintf(out, "%s\n%s\n%s\n%s\n", request->method, header_or_empty(request, "content-md5"),
            header_or_empty(request, "content-type"), date);
    write_amz_headers(out, &request->headers);
    write_resource(out, request, adds_slash);
    bool is_written = ferror(out) == 0;
    enum s3_err err = fclose(out) == 0 && is_written && text != NULL
                          ? verify_text(text, signature, secret)
                          : S3_ERR_INTERNAL_ERROR;
    free(text);
    return err;
}

enum s3_err sigv2_verify(struct request *request, const struct authorization *authorization,
                         const char *secret)
{
    if (authorization->policy != NULL) {
        return verify_text(authorization->policy, authorization->signature, secret);
    }
    const char *date = authorization->is_in_query ? request_query(request, "Expires")
                                                  : header_or_empty(request, "date");
    /* Beside x-amz-date, the specification leaves Date out, but boto signs it. */
    const char *dates[] = {date, ""};
    size_t date_count =
        !authorization->is_in_query && request_header(request, "x-amz-date") ? 2 : 1;
    /* For the path /bucket, boto signs /bucket/. */
    bool lacks_slash = request->key == NULL && strchr(request->raw_path + 1, '/') == NULL &&
                       request->raw_path[1] != '\0';
    enum s3_err err = S3_ERR_SIGNATURE_DOES_NOT_MATCH;
    for (size_t i = 0; i < date_count && err == S3_ERR_SIGNATURE_DOES_NOT_MATCH; i++) {
        err = verify_request(request, dates[i], false, authorization->signature, secret);
        if (err == S3_ERR_SIGNATURE_DOES_NOT_MATCH && lacks_slash) {
            err = verify_request(request, dates[i], true, authorization->signature, secret);
        }
    }
    return err;
}
