#include "cors.h"

#include <string.h>
#include <strings.h>

#include "bucket_config.h"
#include "client/s3/base/s3_base.h"
#include "client/s3/request/s3_request.h"

#define ROOT      "CORSConfiguration"
#define RULES_MAX 100U

/* ---- matching ------------------------------------------------------------------------------ */

/* The pattern has at most one "*". */
static bool matches(const char *pattern, const char *text, size_t len_bytes)
{
    size_t head_bytes = strcspn(pattern, "*");
    if (pattern[head_bytes] == '\0') {
        return head_bytes == len_bytes && strncasecmp(pattern, text, len_bytes) == 0;
    }
    const char *tail = pattern + head_bytes + 1;
    size_t tail_bytes = strlen(tail);
    return head_bytes + tail_bytes <= len_bytes && strncasecmp(pattern, text, head_bytes) == 0 &&
           strncasecmp(tail, text + len_bytes - tail_bytes, tail_bytes) == 0;
}

/* The first of the rule's patterns of that name that matches; NULL: none does. */
static const char *find_pattern(const struct xml_element *rule, const char *name, const char *text,
                                size_t len_bytes)
{
    for (const struct xml_element *item = xml_child(rule, name); item != NULL;
         item = xml_next(item)) {
        if (matches(item->text, text, len_bytes)) {
            return item->text;
        }
    }
    return NULL;
}

static bool allows_headers(const struct xml_element *rule, const char *list)
{
    const char *separators = ", \t";
    for (list += strspn(list, separators); *list != '\0'; list += strspn(list, separators)) {
        size_t len_bytes = strcspn(list, separators);
        if (find_pattern(rule, "AllowedHeader", list, len_bytes) == NULL) {
            return false;
        }
        list += len_bytes;
    }
    return true;
}

/* One header with the texts of the rule's elements of that name, if there are any. */
static void add_list(struct request *request, const char *header, const struct xml_element *rule,
                     const char *name)
{
    size_t len_bytes = 0;
    for (const struct xml_element *item = xml_child(rule, name); item != NULL;
         item = xml_next(item)) {
        len_bytes += strlen(", ") + strlen(item->text);
    }
    if (len_bytes == 0) {
        return;
    }
    char *list = request_alloc(request, len_bytes + 1);
    char *end = list;
    for (const struct xml_element *item = xml_child(rule, name); item != NULL;
         item = xml_next(item)) {
        end = stpcpy(stpcpy(end, end != list ? ", " : ""), item->text);
    }
    response_header(request, header, "%s", list);
}

/* Adds the headers of the first rule that allows this. False: there is none. */
static bool apply_rules(struct request *request, const struct xml_element *root, const char *origin,
                        const char *method, const char *headers)
{
    for (const struct xml_element *rule = xml_child(root, "CORSRule"); rule != NULL;
         rule = xml_next(rule)) {
        const char *pattern = find_pattern(rule, "AllowedOrigin", origin, strlen(origin));
        if (pattern == NULL || !find_pattern(rule, "AllowedMethod", method, strlen(method)) ||
            !allows_headers(rule, headers)) {
            continue;
        }
        bool is_for_all = strcmp(pattern, "*") == 0;
        response_header(request, "Access-Control-Allow-Origin", "%s", is_for_all ? "*" : origin);
        if (!is_for_all) {
            response_header(request, "Access-Control-Allow-Credentials", "true");
        }
        if (headers[0] != '\0') {
            response_header(request, "Access-Control-Allow-Headers", "%s",
                            text_lower(request_printf(request, "%s", headers)));
        }
        add_list(request, "Access-Control-Allow-Methods", rule, "AllowedMethod");
        add_list(request, "Access-Control-Expose-Headers", rule, "ExposeHeader");
        add_list(request, "Access-Control-Max-Age", rule, "MaxAgeSeconds");
        return true;
    }
    return false;
}

/* Also without a match, so that a cache does not give this response to another origin. */
static void add_vary(struct request *request)
{
    response_header(request, "Vary",
                    "Origin, Access-Control-Request-Headers, Access-Control-Request-Method");
}

void cors_add_headers(struct request *request)
{
    const char *origin = request_header(request, "origin");
    const char *method = request_header(request, "access-control-request-method");
    const char *message = request->message, *cause = request->cause;
    enum s3_err message_err = request->message_err;
    const struct bucket *bucket = request->bucket;
    const struct xml_element *root = NULL;
    if (request->bucket_name == NULL || strcmp(request->method, "OPTIONS") == 0) {
        return;
    }
    /* A request that failed authentication has no bucket yet. */
    if (bucket == NULL && origin != NULL && bucket_find(request, request->bucket_name, &bucket)) {
        bucket = NULL;
    }
    if (bucket != NULL && bucket->has_cors) {
        add_vary(request);
        if (origin != NULL && bucket_get_document(request, bucket, BUCKET_CORS, &root) == S3_OK) {
            apply_rules(request, root, origin, method != NULL ? method : request->method, "");
        }
    }
    request->message = message;
    request->message_err = message_err;
    request->cause = cause;
}

static enum s3_err preflight(struct request *request)
{
    const char *origin = request_header(request, "origin");
    const char *method = request_header(request, "access-control-request-method");
    const char *headers = request_header(request, "access-control-request-headers");
    if (origin == NULL || method == NULL) {
        return request_fail(request, S3_ERR_BAD_REQUEST,
                            "A preflight request needs Origin and Access-Control-Request-Method.");
    }
    const struct xml_element *root = NULL;
    enum s3_err err = bucket_get_document(request, request->bucket, BUCKET_CORS, &root);
    if (err != S3_OK) {
        return err;
    }
    add_vary(request);
    return apply_rules(request, root, origin, method, headers != NULL ? headers : "")
               ? S3_OK
               : S3_ERR_ACCESS_FORBIDDEN;
}

OPERATION_DEFINE(preflight_bucket, preflight, OPERATION_UNSIGNED);

OPERATION_DEFINE(preflight_object, preflight, OPERATION_UNSIGNED);

/* ---- configuration ------------------------------------------------------------------------- */

static enum s3_err check_item(struct request *request, const struct xml_element *item)
{
    const char *name = item->name;
    const char *star = strchr(item->text, '*');
    uint64_t seconds = 0;
    const char *problem = NULL;
    if (item->child != NULL) {
        return S3_ERR_MALFORMED_XML;
    }
    if (strcmp(name, "AllowedMethod") == 0) {
        bool is_method = text_is_among(item->text, "GET PUT HEAD POST DELETE");
        problem = is_method ? NULL : "must be GET, PUT, HEAD, POST or DELETE";
    } else if (strcmp(name, "AllowedOrigin") == 0 || strcmp(name, "AllowedHeader") == 0) {
        problem = star == strrchr(item->text, '*') ? NULL : "can have only one *";
    } else if (strcmp(name, "ExposeHeader") == 0) {
        problem = item->text[0] != '\0' ? NULL : "must not be empty";
    } else if (strcmp(name, "MaxAgeSeconds") == 0) {
        bool is_valid = text_parse_u64(item->text, &seconds) && xml_next(item) == NULL;
        problem = is_valid ? NULL : "must be one number";
    } else if (strcmp(name, "ID") != 0) {
        return S3_ERR_MALFORMED_XML;
    }
    return problem == NULL ? S3_OK
                           : request_fail(request, S3_ERR_INVALID_REQUEST, "%s %s.", name, problem);
}

static enum s3_err put_bucket_cors(struct request *request)
{
    size_t count = 0;
    for (const struct xml_element *rule = request->xml->child; rule != NULL; rule = rule->next) {
        if (strcmp(rule->name, "CORSRule") != 0 || xml_child(rule, "AllowedOrigin") == NULL ||
            xml_child(rule, "AllowedMethod") == NULL) {
            return request_fail(request, S3_ERR_MALFORMED_XML,
                                "A CORSRule needs an AllowedOrigin and an AllowedMethod.");
        }
        for (const struct xml_element *item = rule->child; item != NULL; item = item->next) {
            enum s3_err err = check_item(request, item);
            if (err != S3_OK) {
                return err;
            }
        }
        count++;
    }
    if (count == 0 || count > RULES_MAX) {
        return request_fail(request, S3_ERR_MALFORMED_XML, "A bucket has 1 to 100 CORS rules.");
    }
    return bucket_put_document(request, BUCKET_CORS, request->xml);
}

BUCKET_CONFIG_PUT(put_bucket_cors, ROOT);
BUCKET_CONFIG_CALL(get_bucket_cors, bucket_config_respond(request, BUCKET_CORS, ROOT,
                                                          S3_ERR_NO_SUCH_CORS_CONFIGURATION));
BUCKET_CONFIG_CALL(delete_bucket_cors, bucket_config_remove(request, BUCKET_CORS));
