#include "dispatch.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "client/s3/auth/s3_auth.h"
#include "client/s3/bucket/s3_bucket.h"
#include "client/s3/console/s3_console.h"
#include "client/s3/iam/s3_iam.h"
#include "client/s3/object/s3_object.h"
#include "common/loop/loop.h"

/* A body up to this size is read before the status is sent, so a failure is still an S3 error. */
#define SMALL_BODY_BYTES (256U << 10)
/* Parsed XML stays in memory. Beyond the total, only short bodies are accepted. */
#define XML_TOTAL_BYTES (32U << 20)
#define XML_SHORT_BYTES (64U << 10)
/* Of an operation whose object keeps being replaced. */
#define TRIES_MAX 8U

void dispatch_init(struct dispatch *dispatch, struct gateway *gateway)
{
    *dispatch = (struct dispatch){.route = ROUTE_UNKNOWN, .began_us = clock_now_us()};
    request_init(&dispatch->request, gateway);
}

void dispatch_release(struct dispatch *dispatch)
{
    throttle_end(&dispatch->request);
    request_release(&dispatch->request);
    xml_parser_free(dispatch->parser);
    dispatch->request.gateway->xml_bytes -= dispatch->xml_bytes;
}

static enum s3_err authorize(struct request *request)
{
    uint32_t flags = request->operation->flags;
    if ((flags & OPERATION_UNSIGNED) != 0) {
        return S3_OK;
    }
    const struct access_query query = {
        .action = request->action,
        .bucket = request->bucket,
        .key = request->key,
        .version = request->key != NULL ? request_query(request, "versionId") : NULL,
    };
    if ((flags & OPERATION_AUTHORIZES) != 0) {
        return access_decide(request, &query).possible_roles != 0 ? S3_OK : S3_ERR_ACCESS_DENIED;
    }
    enum s3_err err = access_check(request, &query);
    if (err != S3_OK && access_depends_on_object(query.action)) {
        struct object *object = NULL;
        return object_stat(request, query.version, &object);
    }
    if (err == S3_OK && query.key != NULL) {
        bucket_lock_take_bypass(request, query.key, query.version);
    }
    return err;
}

static enum s3_err admit(struct request *request)
{
    /* These two learn their principal from the body. */
    bool is_signed_later =
        request_is_action(request) || request->operation == &operation_post_object;
    enum s3_err err = is_signed_later ? S3_OK : throttle_admit(request);
    if (err != S3_OK) {
        return err;
    }
    users_remember(&request->principal);
    if (request->bucket_name == NULL || (request->operation->flags & OPERATION_NO_BUCKET) != 0) {
        return authorize(request);
    }
    err = bucket_find(request, request->bucket_name, &request->bucket);
    return err == S3_OK ? authorize(request) : err;
}

static enum s3_err feed_parser(void *arg, const uint8_t *data, size_t len_bytes)
{
    struct dispatch *dispatch = arg;
    uint64_t before_bytes = atomic_fetch_add(&dispatch->request.gateway->xml_bytes, len_bytes);
    dispatch->xml_bytes += len_bytes;
    if (before_bytes + len_bytes > XML_TOTAL_BYTES && dispatch->xml_bytes > XML_SHORT_BYTES) {
        return S3_ERR_SLOW_DOWN;
    }
    return xml_parser_feed(dispatch->parser, (const char *)data, len_bytes);
}

/* A body that nobody takes has the same limit as XML. */
static enum s3_err count_only(void *arg, const uint8_t *data, size_t len_bytes)
{
    uint64_t *total_bytes = arg;
    *total_bytes += len_bytes;
    return *total_bytes > XML_BODY_MAX_BYTES ? S3_ERR_MAX_MESSAGE_LENGTH_EXCEEDED : S3_OK;
}

static enum s3_err set_default_sink(struct dispatch *dispatch)
{
    struct request *request = &dispatch->request;
    uint64_t announced_bytes = payload_announced_bytes(request->payload);
    if (announced_bytes != REQUEST_NO_LENGTH && announced_bytes > XML_BODY_MAX_BYTES) {
        return S3_ERR_MAX_MESSAGE_LENGTH_EXCEEDED;
    }
    if ((request->operation->flags & OPERATION_XML_BODY) == 0) {
        request->sink = count_only;
        request->sink_arg = request_alloc(request, sizeof(uint64_t));
        return S3_OK;
    }
    dispatch->parser = xml_parser_new();
    request->sink = feed_parser;
    request->sink_arg = dispatch;
    return dispatch->parser != NULL ? S3_OK : S3_ERR_SLOW_DOWN;
}

static enum s3_err answer_health(struct request *request)
{
    const struct gateway *gateway = request->gateway;
    if (strcmp(request->key, "health/live") == 0 ||
        (gateway->has_master && !gateway->is_stopping)) {
        return S3_OK;
    }
    return request_fail(request, S3_ERR_SERVICE_UNAVAILABLE,
                        "The master does not answer, or the gateway is stopping.");
}

/* The URLs of MinIO. A signed request is for a bucket of that name. */
static bool route_health(struct request *request)
{
    static const struct operation health = {.flags = OPERATION_NO_BUCKET | OPERATION_UNSIGNED,
                                            .finish = answer_health};
    static const char paths[] = "/minio/health/live /minio/health/ready /minio/health/cluster "
                                "/minio/health/cluster/read";
    if (request->principal.user != NULL || request->is_virtual_host ||
        !text_is_among(request->method, "GET HEAD") || !text_is_among(request->raw_path, paths)) {
        return false;
    }
    request->operation = &health;
    request->bucket_name = NULL;
    return true;
}

/* Only the client tells these from requests for a bucket of that name. */
static bool is_for_minio_admin(const struct request *request)
{
    return text_has_prefix(request->raw_path, "/minio/admin/") &&
           strstr(fields_get_or(&request->headers, "user-agent", ""), "madmin-go/") != NULL;
}

void dispatch_begin(struct dispatch *dispatch, const char *uri)
{
    struct request *request = &dispatch->request;
    enum s3_err err = route_parse(request, uri);
    err = err == S3_OK ? auth_request(request) : err;
    if (err == S3_OK && console_route(request)) {
        dispatch->route = ROUTE_CONSOLE;
    } else if (err == S3_OK && route_health(request)) {
        dispatch->route = ROUTE_HEALTH;
    } else if (err == S3_OK && is_for_minio_admin(request)) {
        err = request_fail(request, S3_ERR_NOT_IMPLEMENTED,
                           "MinIO's admin API is not implemented. Use gfsctl or the console.");
    } else if (err == S3_OK) {
        err = route_find(request, &dispatch->route);
    }
    if (strcmp(request->method, "GET") != 0 && strcmp(request->method, "HEAD") != 0) {
        request_set_origin(request, route_name(dispatch->route));
    }
    err = err == S3_OK ? admit(request) : err;
    err = err == S3_OK ? payload_begin(request) : err;
    if (err == S3_OK && request->operation->begin != NULL) {
        err = request->operation->begin(request);
    }
    dispatch->err = err == S3_OK && request->sink == NULL ? set_default_sink(dispatch) : err;
}

void dispatch_feed(struct dispatch *dispatch, const uint8_t *data, size_t len_bytes)
{
    if (dispatch->err == S3_OK) {
        dispatch->err = throttle_bytes(&dispatch->request, TENANT_WRITTEN_BYTES, len_bytes);
    }
    if (dispatch->err == S3_OK) {
        dispatch->err = payload_feed(&dispatch->request, data, len_bytes);
    }
}

static enum s3_err read_small_body(struct request *request)
{
    struct response *response = &request->response;
    if (response->source == NULL || response->len_bytes > SMALL_BODY_BYTES ||
        strcmp(request->method, "HEAD") == 0 || response->status == 304) {
        return S3_OK;
    }
    response->text = malloc(response->len_bytes + 1);
    if (response->text == NULL) {
        return S3_ERR_SLOW_DOWN;
    }
    enum s3_err err = response->len_bytes == 0
                          ? S3_OK
                          : response->source(response->source_arg, 0, (uint8_t *)response->text,
                                             response->len_bytes);
    if (err != S3_OK) {
        response->headers.count = 0; /* they describe the object */
        return err;
    }
    response->source = NULL;
    return S3_OK;
}

static enum s3_err finish_operation(struct request *request)
{
    const char *root = request->operation->xml_root;
    bool has_root = root == NULL || (request->xml != NULL && strcmp(request->xml->name, root) == 0);
    enum s3_err err =
        has_root ? request->operation->finish(request)
                 : request_fail(request, S3_ERR_MALFORMED_XML, "The body must be a %s.", root);
    console_isolate(request);
    if (request->response.is_broken) {
        request->response.headers.count = 0;
        request->response.is_broken = false;
        return request_fail(request, S3_ERR_INTERNAL_ERROR, "The response has too many headers.");
    }
    return err == S3_OK ? read_small_body(request) : err;
}

static enum s3_err run_operation(struct dispatch *dispatch)
{
    struct request *request = &dispatch->request;
    enum s3_err err = payload_end(request);
    if (err == S3_OK && dispatch->parser != NULL) {
        err = xml_parser_finish(dispatch->parser, &request->xml);
    }
    request->has_whole_body = true;
    /* The body may have taken long, and policies have conditions on XML. An operation that takes
     * the body itself sees to that. */
    bool is_outdated = dispatch->parser != NULL ||
                       (request->content_bytes != 0 && request->operation->begin == NULL);
    if (err == S3_OK && request->bucket != NULL && is_outdated) {
        err = bucket_refresh(request);
        if (err == S3_OK) {
            err = authorize(request);
        }
    }
    const struct cleanup *mark = request->cleanups;
    err = err == S3_OK ? finish_operation(request) : err;
    for (unsigned tries = 1; err != S3_OK && request->has_lost_object && tries < TRIES_MAX;
         tries++) {
        request_rewind(request, mark);
        err = finish_operation(request);
    }
    return err;
}

static void write_s3_error(struct request *request, enum s3_err err)
{
    FILE *out = response_xml(request, "Error");
    xml_text(out, "Code", s3_err_info(err)->code);
    xml_text(out, "Message", request_message(request, err));
    xml_text(out, "BucketName", request->bucket_name);
    xml_key(out, "Key", request->key, false);
    xml_text(out, "RequestId", request->id);
}

static void write_error(struct request *request, enum s3_err err)
{
    if (request->operation == &operation_post_action ||
        request->operation == &operation_get_action) {
        action_write_error(request, err);
    } else {
        write_s3_error(request, err);
    }
    if (!response_end_xml(request)) {
        request->cause = "out of memory; the error has no body";
    }
    request->response.status = s3_err_info(err)->status;
}

void dispatch_add_headers(struct request *request)
{
    response_header(request, "x-amz-request-id", "%s", request->id);
    cors_add_headers(request);
}

void dispatch_finish(struct dispatch *dispatch)
{
    struct request *request = &dispatch->request;
    struct response *response = &request->response;
    if (dispatch->err == S3_OK) {
        dispatch->err = run_operation(dispatch);
    }
    if (dispatch->err == S3_OK && !response_end_xml(request)) {
        response->headers.count = 0;
        dispatch->err =
            request_fail(request, S3_ERR_INTERNAL_ERROR, "The response does not fit into memory.");
    }
    if (dispatch->err != S3_OK) {
        write_error(request, dispatch->err);
    }
    dispatch_add_headers(request);
    response->status = response->status != 0 ? response->status : 200;
}
