#include "request.h"

#include <assert.h>
#include <ctype.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/session/session.h"
#include "client/s3/base/s3_base.h"
#include "common/auth/auth.h"
#include "common/base/base.h"
#include "common/objects/objects.h"
#include "gfs_msg.h"

struct cleanup {
    void (*release)(void *arg);
    void *arg;
    struct cleanup *next;
};

void request_init(struct request *request, struct gateway *gateway)
{
    *request = (struct request){
        .gateway = gateway,
        .raw_query = "",
        .client_address = "",
        .principal.caller = {.struct_size = sizeof(struct gfs_caller),
                             .uid = AUTH_ID_NOBODY,
                             .gid = AUTH_ID_NOBODY},
        .call = {.struct_size = sizeof(struct gfs_call),
                 .flags = GFS_CALL_NO_SYMLINKS,
                 .caller = &request->principal.caller},
    };
    snprintf(request->id, sizeof(request->id), "%016llX",
             (unsigned long long)atomic_fetch_add(&gateway->next_request_id, 1));
}

static void free_message(void *message)
{
    protobuf_c_message_free_unpacked(message, NULL);
}

void request_take_message(struct request *request, ProtobufCMessage *take_message)
{
    request_defer(request, free_message, take_message);
}

void request_rewind(struct request *request, const struct cleanup *mark)
{
    while (request->cleanups != mark) {
        struct cleanup *cleanup = request->cleanups;
        request->cleanups = cleanup->next;
        cleanup->release(cleanup->arg);
    }
    response_drop_body(request);
    request->response = (struct response){0};
    request->message_err = S3_OK;
    request->message = NULL;
    request->cause = NULL;
    request->has_lost_object = false;
}

void request_release(struct request *request)
{
    request_rewind(request, NULL);
    for (; request->policies != NULL; request->policies = request->policies->next) {
        iam_policy_free(request->policies->arg);
    }
    arena_release(&request->arena);
}

void request_take_policy(struct request *request, struct iam_policy *policy)
{
    if (policy != NULL) {
        struct cleanup *held = arena_alloc(&request->arena, sizeof(*held));
        *held = (struct cleanup){.arg = policy, .next = request->policies};
        request->policies = held;
    }
}

void *request_alloc(struct request *request, size_t bytes)
{
    return arena_alloc(&request->arena, bytes);
}

__attribute__((format(printf, 2, 0))) static char *format(struct request *request, const char *fmt,
                                                          va_list args)
{
    va_list again;
    va_copy(again, args);
    int len = vsnprintf(NULL, 0, fmt, again);
    va_end(again);
    assert(len >= 0);
    char *text = request_alloc(request, (size_t)len + 1);
    vsnprintf(text, (size_t)len + 1, fmt, args);
    return text;
}

char *request_printf(struct request *request, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    char *text = format(request, fmt, args);
    va_end(args);
    return text;
}

void request_defer(struct request *request, void (*release)(void *arg), void *arg)
{
    struct cleanup *cleanup = request_alloc(request, sizeof(*cleanup));
    *cleanup = (struct cleanup){.release = release, .arg = arg, .next = request->cleanups};
    request->cleanups = cleanup;
}

/* ---- input ---- */

const char *fields_get(const struct fields *fields, const char *name)
{
    for (size_t i = 0; i < fields->count; i++) {
        if (strcmp(fields->items[i].name, name) == 0) {
            return fields->items[i].value;
        }
    }
    return NULL;
}

const char *fields_get_or(const struct fields *fields, const char *name, const char *otherwise)
{
    const char *value = fields_get(fields, name);
    return value != NULL ? value : otherwise;
}

bool fields_add(struct fields *fields, const char *name, const char *value)
{
    if (fields->count == REQUEST_FIELDS_MAX) {
        return false;
    }
    fields->items[fields->count++] = (struct field){.name = name, .value = value};
    return true;
}

const char *request_header(const struct request *request, const char *lower_case_name)
{
    return fields_get(&request->headers, lower_case_name);
}

const char *request_query(const struct request *request, const char *name)
{
    return fields_get(&request->query, name);
}

const char *request_query_key(struct request *request, const char *name)
{
    const char *text = fields_get_or(&request->query, name, "");
    char *key = arena_copy(&request->arena, text, strlen(text));
    return key_unescape(key) ? key : text;
}

enum s3_err request_query_encoding(struct request *request, bool *ret_url_encoded)
{
    const char *encoding = request_query(request, "encoding-type");
    *ret_url_encoded = encoding != NULL;
    return encoding == NULL || strcasecmp(encoding, "url") == 0
               ? S3_OK
               : request_fail(request, S3_ERR_INVALID_ARGUMENT, "encoding-type must be url.");
}

enum s3_err request_query_number(struct request *request, const char *name, uint64_t *inout_value)
{
    const char *text = request_query(request, name);
    uint64_t value = *inout_value;
    if (text != NULL && (!text_parse_u64(text, &value) || value > INT32_MAX)) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT, "%s must be an integer from 0 to %d.",
                            name, INT32_MAX);
    }
    *inout_value = value;
    return S3_OK;
}

enum s3_err request_parse_key(struct request *request, const char *text, const char **ret_key)
{
    char *key = arena_copy(&request->arena, text, strlen(text));
    bool is_valid = key_unescape(key);
    if (strlen(key) > REQUEST_KEY_MAX_BYTES) {
        return S3_ERR_KEY_TOO_LONG;
    }
    if (key[0] == '\0') {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT, "The key is empty.");
    }
    if (!is_valid) {
        return request_fail(request, S3_ERR_INVALID_URI, "The key is not UTF-8.");
    }
    *ret_key = key;
    return S3_OK;
}

const char *request_key_for_url(struct request *request, const char *keep)
{
    char *escaped = key_escape(request->key);
    const char *encoded =
        request_url_encode(request, escaped != NULL ? escaped : request->key, keep);
    free(escaped);
    return encoded;
}

const char *request_url_encode(struct request *request, const char *text, const char *keep)
{
    size_t max_bytes = 3 * strlen(text) + 1;
    char *encoded = request_alloc(request, max_bytes);
    FILE *out = fmemopen(encoded, max_bytes, "w");
    if (out == NULL) {
        abort(); /* as need_memory does */
    }
    text_write_url(out, text, keep);
    fclose(out);
    return encoded;
}

const char *request_object_url(struct request *request)
{
    const char *host = request_header(request, "host");
    const char *bucket = request->is_virtual_host ? "" : request->bucket_name;
    return request_printf(request, "%s://%s/%s%s%s", request->is_secure ? "https" : "http",
                          host != NULL ? host : "", request_url_encode(request, bucket, ""),
                          request->is_virtual_host ? "" : "/", request_key_for_url(request, "/"));
}

bool request_is_action(const struct request *request)
{
    bool is_query =
        strcmp(request->method, "GET") == 0 && fields_get(&request->query, "Action") != NULL;
    return request->bucket_name == NULL && (is_query || strcmp(request->method, "POST") == 0);
}

/* ---- errors ---- */

enum s3_err request_fail(struct request *request, enum s3_err err, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    request->message = format(request, fmt, args);
    request->message_err = err;
    va_end(args);
    return err;
}

bool request_awaits_upgrade(enum gfs_err err)
{
    return err == GFS_ERR_UNSUPPORTED && strstr(gfs_last_error(), GFS_UPGRADE_ADVICE) != NULL;
}

enum s3_err request_gfs(struct request *request, enum gfs_err err, enum s3_err missing)
{
    if (err != GFS_OK) {
        request->cause = request_printf(request, "%s", gfs_last_error());
    }
    if (err == GFS_ERR_RANGE) { /* a retain-until date that the master does not accept */
        return request_fail(request, S3_ERR_INVALID_ARGUMENT, "%s", request->cause);
    }
    if (request_awaits_upgrade(err)) {
        return request_fail(request, S3_ERR_NOT_IMPLEMENTED, "%s", request->cause);
    }
    if (err == GFS_ERR_NO_SERVERS && failure_is_full(gfs_last_error())) {
        return S3_ERR_INSUFFICIENT_STORAGE;
    }
    return s3_err_from_gfs(err, missing);
}

enum s3_err request_lose_object(struct request *request)
{
    request->has_lost_object = true;
    return request_fail(request, S3_ERR_SERVICE_UNAVAILABLE,
                        "The object was replaced meanwhile. Try again.");
}

const char *request_message(const struct request *request, enum s3_err err)
{
    return err == request->message_err ? request->message : s3_err_info(err)->message;
}

/* ---- the response ---- */

bool request_keep_alive(struct request *request)
{
    return request->keep_alive == NULL || request->keep_alive(request);
}

void response_header(struct request *request, const char *name, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    char *value = format(request, fmt, args);
    va_end(args);
    for (char *at = value; *at != '\0'; at++) {
        if (iscntrl((unsigned char)*at)) {
            *at = ' ';
        }
    }
    request->response.is_broken |= !fields_add(&request->response.headers, name, value);
}

void response_drop_body(struct request *request)
{
    struct response *response = &request->response;
    if (response->xml != NULL) {
        fclose(response->xml);
    }
    free(response->text);
    response->xml = NULL;
    response->text = NULL;
    response->text_capacity_bytes = 0;
    response->source = NULL;
    response->len_bytes = 0;
}

/* A stream of open_memstream would lose text without an error when memory is short. */
static ssize_t append_text(void *arg, const char *data, size_t len_bytes)
{
    struct response *response = arg;
    size_t total_bytes = response->len_bytes + len_bytes;
    if (total_bytes > RESPONSE_XML_MAX_BYTES) {
        return 0;
    }
    if (!ARRAY_RESERVE(response->text, response->text_capacity_bytes, total_bytes + 1)) {
        return 0;
    }
    memcpy(response->text + response->len_bytes, data, len_bytes);
    response->text[total_bytes] = '\0';
    response->len_bytes = total_bytes;
    return (ssize_t)len_bytes;
}

FILE *response_xml_in(struct request *request, const char *root, const char *xml_namespace)
{
    struct response *response = &request->response;
    response_drop_body(request);
    response->xml = fopencookie(response, "w", (cookie_io_functions_t){.write = append_text});
    if (response->xml == NULL) {
        abort(); /* as need_memory does */
    }
    response->xml_root = root;
    fprintf(response->xml, RESPONSE_XML_PROLOG "<%s", root);
    if (xml_namespace != NULL) {
        fprintf(response->xml, " xmlns=\"%s\"", xml_namespace);
    }
    fputc('>', response->xml);
    return response->xml;
}

FILE *response_xml(struct request *request, const char *root)
{
    /* S3 sends these without the namespace, and some SDKs do not recognize them with it. */
    bool is_bare = strcmp(root, "Error") == 0 || strcmp(root, "PostResponse") == 0;
    return response_xml_in(request, root,
                           is_bare ? NULL : "http://s3.amazonaws.com/doc/2006-03-01/");
}

bool response_end_xml(struct request *request)
{
    struct response *response = &request->response;
    if (response->xml == NULL) {
        return true;
    }
    xml_close(response->xml, response->xml_root);
    if (fflush(response->xml) != 0 || ferror(response->xml) != 0) {
        response_drop_body(request);
        return false;
    }
    response_header(request, "Content-Type", "application/xml");
    return true;
}

void response_stream(struct request *request, uint64_t len_bytes, response_source_fn *source,
                     void *arg)
{
    response_drop_body(request);
    request->response.source = source;
    request->response.source_arg = arg;
    request->response.len_bytes = len_bytes;
}

void request_set_origin(struct request *request, const char *operation)
{
    const char *user = request->principal.user;
    const char *agent = request_header(request, "user-agent");
    bool is_read = strcmp(request->method, "GET") == 0 || strcmp(request->method, "HEAD") == 0;
    request->principal.caller.origin =
        request_printf(request, "%s %s %s %s %.*s", operation, request->id, request->client_address,
                       user != NULL ? user : IAM_ANONYMOUS, NOTIFICATION_AGENT_MAX_BYTES,
                       agent != NULL && !is_read ? agent : "");
}
