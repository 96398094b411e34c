#include "sigv2.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdlib.h>
#include <string.h>

#include "client/s3/base/s3_base.h"
#include "client/s3/request/s3_request.h"

#define DIGEST_BYTES 20U
#define PATHS_MAX    3U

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
        if (text_has_prefix(name, "x-amz-") && strcmp(name, after) > 0 &&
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

static void write_subresources(FILE *out, const struct request *request)
{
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

/* Whether the text, up to its first "=" or "&", is this name. */
static bool begins_with_name(const char *text, const char *name)
{
    size_t len = strlen(name);
    return strcspn(text, "=&") == len && strncmp(text, name, len) == 0;
}

static bool begins_with_subresource(const char *text)
{
    for (size_t i = 0; i < sizeof(SUBRESOURCES) / sizeof(SUBRESOURCES[0]); i++) {
        if (begins_with_name(text, SUBRESOURCES[i])) {
            return true;
        }
    }
    return false;
}

/* The signed text has no escapes, so a value with "&versionId" in it reads like two parameters. */
static bool hides_subresource(const char *value)
{
    for (const char *at = strchr(value, '&'); at != NULL; at = strchr(at + 1, '&')) {
        if (begins_with_subresource(at + 1)) {
            return true;
        }
    }
    return false;
}

static bool is_ambiguous(const struct request *request)
{
    for (size_t i = 0; i < sizeof(SUBRESOURCES) / sizeof(SUBRESOURCES[0]); i++) {
        const char *value = request_query(request, SUBRESOURCES[i]);
        if (value != NULL && hides_subresource(value)) {
            return true;
        }
    }
    return false;
}

static enum s3_err verify_request(const struct request *request, const char *date, const char *path,
                                  const char *signature, const char *secret)
{
    char *text = NULL;
    size_t len_bytes = 0;
    FILE *out = open_memstream(&text, &len_bytes);
    if (out == NULL) {
        return S3_ERR_INTERNAL_ERROR;
    }
    fprintf(out, "%s\n%s\n%s\n%s\n", request->method,
            fields_get_or(&request->headers, "content-md5", ""),
            fields_get_or(&request->headers, "content-type", ""), date);
    write_amz_headers(out, &request->headers);
    fputs(path, out);
    write_subresources(out, request);
    bool is_written = ferror(out) == 0;
    enum s3_err err = fclose(out) == 0 && is_written && text != NULL
                          ? verify_text(text, signature, secret)
                          : S3_ERR_INTERNAL_ERROR;
    free(text);
    return err;
}

/* A parameter that selects an operation but is newer than version 2; NULL: there is none. One that
 * is not the query's first is preferred. */
static const char *find_newer_selector(const struct request *request)
{
    const char *found = NULL;
    for (size_t i = 0; i < request->query.count; i++) {
        const char *name = request->query.items[i].name;
        if (route_is_subresource(name) && !begins_with_subresource(name) &&
            (found == NULL || !begins_with_name(request->raw_query, name))) {
            found = name;
        }
    }
    return found;
}

/* The path by the specification, and as boto writes it, but only the forms that include `selector`
 * unless that is NULL. Returns how many there are. */
static size_t list_paths(struct request *request, const char *selector,
                         const char *ret_paths[PATHS_MAX])
{
    const char *path =
        request->is_virtual_host
            ? request_printf(request, "/%s%s", request->bucket_name, request->raw_path)
            : request->raw_path;
    int len = (int)strlen(path);
    size_t count = 0;
    ret_paths[count++] = path;
    if (request->bucket_name != NULL && request->key == NULL) {
        if (path[len - 1] == '/') {
            len--;
        } else {
            ret_paths[count++] = request_printf(request, "%s/", path);
        }
    }
    count = selector == NULL ? count : 0;
    /* Debian 12's botocore appends the parameter that selects the operation. A "?" in it could
     * stand for the subresources, and so turn DeleteObjectTagging into DeleteObject. */
    size_t first_len = strcspn(request->raw_query, "&");
    if (first_len > 0 && memchr(request->raw_query, '?', first_len) == NULL &&
        (selector == NULL || begins_with_name(request->raw_query, selector))) {
        ret_paths[count++] =
            request_printf(request, "%.*s?%.*s", len, path, (int)first_len, request->raw_query);
    }
    return count;
}

enum s3_err sigv2_verify(struct request *request, const struct authorization *authorization,
                         const char *secret)
{
    if (authorization->policy != NULL) {
        return verify_text(authorization->policy, authorization->signature, secret);
    }
    if (is_ambiguous(request)) {
        return S3_ERR_SIGNATURE_DOES_NOT_MATCH;
    }
    const char *date = authorization->is_in_query ? request_query(request, "Expires")
                                                  : fields_get_or(&request->headers, "date", "");
    /* Beside x-amz-date, the specification leaves Date out, but boto signs it. */
    const char *dates[] = {date, ""};
    size_t date_count =
        !authorization->is_in_query && request_header(request, "x-amz-date") ? 2 : 1;
    const char *paths[PATHS_MAX];
    const char *selector = find_newer_selector(request);
    size_t count = date_count * list_paths(request, selector, paths);
    enum s3_err err = S3_ERR_SIGNATURE_DOES_NOT_MATCH;
    for (size_t i = 0; i < count && err == S3_ERR_SIGNATURE_DOES_NOT_MATCH; i++) {
        err = verify_request(request, dates[i % date_count], paths[i / date_count],
                             authorization->signature, secret);
    }
    if (err == S3_ERR_SIGNATURE_DOES_NOT_MATCH && selector != NULL) {
        return request_fail(request, err,
                            "The signature does not cover ?%s. Use Signature Version 4.", selector);
    }
    return err;
}
