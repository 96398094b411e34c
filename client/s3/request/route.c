#include "route.h"

#include <string.h>

#include "client/s3/base/s3_base.h"

enum target { TARGET_SERVICE, TARGET_BUCKET, TARGET_OBJECT };

static const struct route {
    const char *name;
    const char *method;
    enum target target;
    enum iam_action action;
    const char *selector;
    const struct operation *operation;
} ROUTES[ROUTE_COUNT] = {
#define OPERATION(name, function, method, target, selector, action) \
    [ROUTE_##function] = {#name,        #method,  TARGET_##target,  \
                          IAM_##action, selector, &operation_##function},
#include "operations.tbl"
#undef OPERATION
    [ROUTE_UNKNOWN] = {.name = "Unknown"},
    [ROUTE_CONSOLE] = {.name = "Console"},
    [ROUTE_HEALTH] = {.name = "Health"},
};

/* Parameters that select another operation. If they were ignored like other unknown parameters,
 * DELETE /bucket?website would delete the bucket. */
static const char SUBRESOURCES[] =
    "abac accelerate acl analytics annotation append attributes cors delete encryption "
    "intelligent-tiering inventory legal-hold lifecycle location logging metadataConfiguration "
    "metadataInventoryTable metadataJournalTable metadataTable metrics notification object-lock "
    "ownershipControls policy policyStatus publicAccessBlock renameObject replication "
    "requestPayment restore retention select session tagging torrent uploadId uploads versioning "
    "versions website "
    "events "              /* MinIO's */
    "quota trash trashId"; /* our own */

static bool has_word(const char *words, const char *word)
{
    size_t len = strlen(word);
    for (const char *at = words; len > 0 && (at = strstr(at, word)) != NULL; at += len) {
        if ((at == words || at[-1] == ' ') && (at[len] == ' ' || at[len] == '\0')) {
            return true;
        }
    }
    return false;
}

bool route_is_subresource(const char *name)
{
    return has_word(SUBRESOURCES, name);
}

static enum s3_err parse_query(struct request *request)
{
    char *rest = request_printf(request, "%s", request->raw_query);
    for (char *value = strsep(&rest, "&"); value != NULL; value = strsep(&rest, "&")) {
        char *name = strsep(&value, "=");
        if (!text_decode_url(name, true) || (value != NULL && !text_decode_url(value, true))) {
            return S3_ERR_INVALID_URI;
        }
        if (name[0] != '\0' && !fields_add(&request->query, name, value != NULL ? value : "")) {
            return S3_ERR_REQUEST_HEADER_SECTION_TOO_LARGE;
        }
    }
    return S3_OK;
}

/* The part of the Host header before one of the gateway's domains, the longest that fits. */
static const char *bucket_of_host(struct request *request)
{
    char *host = request_printf(request, "%s", fields_get_or(&request->headers, "host", ""));
    size_t host_len = strcspn(host, ":");
    size_t best_len = 0;
    char *rest = request_printf(request, "%s", request->gateway->options.domain);
    for (const char *domain = strsep(&rest, ", "); domain != NULL; domain = strsep(&rest, ", ")) {
        size_t len = strlen(domain);
        if (len > best_len && len <= host_len &&
            strncasecmp(host + host_len - len, domain, len) == 0 &&
            (len == host_len || host[host_len - len - 1] == '.')) {
            best_len = len;
        }
    }
    if (best_len == 0 || best_len + 1 >= host_len) {
        return NULL;
    }
    host[host_len - best_len - 1] = '\0';
    return text_lower(host);
}

/* Puts back the host that the client has signed. Many proxies keep Host, and repeat it without the
 * port. */
static void restore_host(struct request *request, const char *host)
{
    size_t len = strlen(host);
    for (size_t i = 0; i < request->headers.count; i++) {
        struct field *header = &request->headers.items[i];
        if (strcmp(header->name, "host") == 0 &&
            (strncasecmp(header->value, host, len) != 0 ||
             (header->value[len] != ':' && header->value[len] != '\0'))) {
            header->value = host;
        }
    }
}

/* The host of a target in absolute form replaces Host (RFC 9112, 3.2.2). Returns the target without
 * it, or as it is if it has another form. */
static const char *take_authority(struct request *request, const char *uri)
{
    bool is_https = strncasecmp(uri, "https://", strlen("https://")) == 0;
    if (!is_https && strncasecmp(uri, "http://", strlen("http://")) != 0) {
        return uri;
    }
    const char *authority = strchr(uri, '/') + 2;
    size_t len = strcspn(authority, "/?");
    char *host = arena_copy(&request->arena, authority, len);
    if (!text_is_host(host)) {
        return uri;
    }
    char *port = strrchr(host, ':');
    if (port != NULL && strcmp(port, is_https ? ":443" : ":80") == 0) {
        *port = '\0'; /* as clients sign it */
    }
    restore_host(request, host);
    return request_printf(request, "%s%s", authority[len] == '/' ? "" : "/", authority + len);
}

enum s3_err route_parse(struct request *request, const char *uri)
{
    uri = take_authority(request, uri);
    size_t path_len = strcspn(uri, "?");
    request->raw_path = arena_copy(&request->arena, uri, path_len);
    request->raw_query = uri[path_len] == '?' ? uri + path_len + 1 : "";
    char *path = arena_copy(&request->arena, uri, path_len);
    if (path[0] != '/' || !text_decode_url(path, false)) {
        return S3_ERR_INVALID_URI;
    }
    char *key = path + 1;
    /* A proxy that names a bucket in Host means that bucket. */
    if (request->forwarded_host != NULL && bucket_of_host(request) == NULL) {
        restore_host(request, request->forwarded_host);
    }
    request->bucket_name = bucket_of_host(request);
    request->is_virtual_host = request->bucket_name != NULL;
    if (!request->is_virtual_host && key[0] != '\0') {
        request->bucket_name = strsep(&key, "/");
    }
    enum s3_err err = parse_query(request);
    if (err == S3_OK && key != NULL && key[0] != '\0') {
        err = request_parse_key(request, key, &request->key);
    }
    return err;
}

/* How many of the selector's words the request has; -1: not all. */
static int match(const struct request *request, const char *selector)
{
    int count = 0;
    for (const char *at = selector; *at != '\0'; count++) {
        char word[64];
        size_t len = strcspn(at, " ");
        snprintf(word, sizeof(word), "%.*s", (int)len, at);
        bool is_header = text_has_prefix(word, "x-amz-");
        if (fields_get(is_header ? &request->headers : &request->query, word) == NULL) {
            return -1;
        }
        at += len + (at[len] == ' ');
    }
    return count;
}

enum s3_err route_find(struct request *request, enum route_id *ret_id)
{
    enum target target = request->key != NULL           ? TARGET_OBJECT
                         : request->bucket_name != NULL ? TARGET_BUCKET
                                                        : TARGET_SERVICE;
    const struct route *best = NULL;
    int best_count = -1;
    for (const struct route *route = ROUTES; route != &ROUTES[ROUTE_UNKNOWN]; route++) {
        int count = route->target == target && strcmp(route->method, request->method) == 0
                        ? match(request, route->selector)
                        : -1;
        if (count > best_count) {
            best = route;
            best_count = count;
        }
    }
    for (size_t i = 0; i < request->query.count && strcmp(request->method, "OPTIONS") != 0; i++) {
        const char *name = request->query.items[i].name;
        if (route_is_subresource(name) && (best == NULL || !has_word(best->selector, name))) {
            return request_fail(request, S3_ERR_NOT_IMPLEMENTED, "%s with ?%s is not implemented.",
                                request->method, name);
        }
    }
    if (best == NULL) {
        return S3_ERR_METHOD_NOT_ALLOWED;
    }
    request->operation = best->operation;
    request->action = best->action;
    *ret_id = (enum route_id)(best - ROUTES);
    return S3_OK;
}

const char *route_name(enum route_id id)
{
    return ROUTES[id].name;
}
