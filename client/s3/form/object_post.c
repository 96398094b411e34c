/* PostObject: an upload from an HTML form, whose fields carry the signature. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "client/s3/auth/s3_auth.h"
#include "client/s3/base/s3_base.h"
#include "client/s3/object/s3_object.h"
#include "client/s3/request/s3_request.h"
#include "s3_form.h"

#define FILENAME_VARIABLE "${filename}"

struct post {
    struct request *request;
    struct form_parser parser;
    struct fields form; /* with the final key */
    struct form_limits limits;
    struct object_meta meta; /* its checksum is the one that the client sent */
    struct object_writer *writer;
    struct hasher *md5;
    struct hasher *checksum; /* of the type NONE if the client sent none */
    uint64_t size_bytes;
};

/* The result is cut short once it is too long for a key. */
static const char *expand_key(struct request *request, const char *pattern, const char *filename)
{
    for (const char *at = filename; *at != '\0'; at++) {
        filename = *at == '/' || *at == '\\' ? at + 1 : filename;
    }
    char *key = request_alloc(request, REQUEST_KEY_MAX_BYTES + 2);
    for (size_t len = 0; *pattern != '\0' && len <= REQUEST_KEY_MAX_BYTES;) {
        if (text_has_prefix(pattern, FILENAME_VARIABLE)) {
            size_t step = strnlen(filename, REQUEST_KEY_MAX_BYTES + 1 - len);
            memcpy(key + len, filename, step);
            len += step;
            pattern += strlen(FILENAME_VARIABLE);
        } else {
            key[len++] = *pattern++;
        }
    }
    return key;
}

static enum s3_err take_key(struct post *post, const char *filename)
{
    struct request *request = post->request;
    for (struct field *field = post->form.items; field < post->form.items + post->form.count;
         field++) {
        if (strcmp(field->name, "key") == 0) {
            field->value = expand_key(request, field->value, filename);
            return request_parse_key(request, field->value, &request->key);
        }
    }
    return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                        "The form needs a field named key before its file.");
}

static void free_hashers(void *arg)
{
    const struct post *post = arg;
    hasher_free(post->md5);
    hasher_free(post->checksum);
}

static enum s3_err begin_hashing(struct post *post)
{
    struct checksum *sent = &post->meta.checksum;
    for (size_t i = 0; i < post->form.count; i++) {
        const struct field *field = &post->form.items[i];
        enum checksum_type type = checksum_of_header(field->name);
        if (type != CHECKSUM_NONE &&
            (sent->type != CHECKSUM_NONE || !checksum_parse(type, field->value, sent))) {
            return request_fail(post->request, S3_ERR_INVALID_REQUEST,
                                "%s is not valid, or not the only checksum.", field->name);
        }
    }
    request_defer(post->request, free_hashers, post);
    post->md5 = hasher_new(CHECKSUM_MD5);
    post->checksum = hasher_new(sent->type);
    return post->md5 != NULL && post->checksum != NULL ? S3_OK : S3_ERR_SLOW_DOWN;
}

static enum s3_err begin_file(void *arg, const struct fields *fields, const char *filename)
{
    struct post *post = arg;
    struct request *request = post->request;
    const struct fields *form = &post->form;
    const char *policy = fields_get(fields, "policy");
    post->form = *fields;
    request->form = form;
    post->limits.max_bytes = OBJECT_PUT_MAX_BYTES;
    enum s3_err err = take_key(post, filename);
    err = err == S3_OK ? auth_form(request, form) : err;
    if (err == S3_OK) {
        err = throttle_admit(request);
    }
    if (err == S3_OK && policy != NULL) {
        err = form_policy_check(request, policy, form, time(NULL), &post->limits);
    }
    err = err == S3_OK ? access_check_key(request, IAM_PUT_OBJECT, request->key, NULL) : err;
    err = err == S3_OK ? object_refuse_unsupported(request, &request->headers) : err;
    err = err == S3_OK ? object_meta_from_fields(request, form, &post->meta) : err;
    err = err == S3_OK ? begin_hashing(post) : err;
    return err == S3_OK
               ? object_create(request, REQUEST_NO_LENGTH, 0, &post->meta.sse, &post->writer)
               : err;
}

static enum s3_err write_file(void *arg, const uint8_t *data, size_t len_bytes)
{
    struct post *post = arg;
    post->size_bytes += len_bytes;
    if (post->size_bytes > post->limits.max_bytes) {
        return S3_ERR_ENTITY_TOO_LARGE;
    }
    hasher_update(post->md5, data, len_bytes);
    hasher_update(post->checksum, data, len_bytes);
    return object_append(post->writer, data, len_bytes);
}

static enum s3_err feed(void *parser, const uint8_t *data, size_t len_bytes)
{
    return form_parser_feed(parser, data, len_bytes);
}

static enum s3_err post_begin(struct request *request)
{
    struct post *post = request_alloc(request, sizeof(*post));
    const char *content_type = request_header(request, "content-type");
    const struct form_handler handler = {begin_file, write_file, post};
    if (content_type == NULL || !form_parser_init(&post->parser, content_type, &handler)) {
        return request_fail(request, S3_ERR_PRECONDITION_FAILED,
                            "A POST to a bucket must be multipart/form-data with a boundary.");
    }
    post->request = request;
    request->state = post;
    request->sink = feed;
    request->sink_arg = &post->parser;
    return S3_OK;
}

/* Also sets the ETag. */
static enum s3_err verify_digests(struct post *post)
{
    struct checksum actual;
    struct checksum sent;
    hasher_finish(post->md5, &actual);
    hex_encode(actual.bytes, checksum_info(CHECKSUM_MD5)->len_bytes, post->meta.etag);
    const char *md5 = fields_get(&post->form, "content-md5");
    if (md5 != NULL && !checksum_parse(CHECKSUM_MD5, md5, &sent)) {
        return S3_ERR_INVALID_DIGEST;
    }
    if (md5 != NULL && !checksum_equal(&sent, &actual)) {
        return S3_ERR_BAD_DIGEST;
    }
    hasher_finish(post->checksum, &actual);
    return checksum_equal(&post->meta.checksum, &actual) ? S3_OK : S3_ERR_BAD_DIGEST;
}

/* False: the form names no URL to go to. */
static bool redirect(const struct post *post)
{
    struct request *request = post->request;
    const char *url = fields_get(&post->form, "success_action_redirect");
    url = url != NULL ? url : fields_get(&post->form, "redirect");
    if (url == NULL || (strncasecmp(url, "http://", strlen("http://")) != 0 &&
                        strncasecmp(url, "https://", strlen("https://")) != 0)) {
        return false;
    }
    size_t len = strcspn(url, "#");
    response_header(request, "Location", "%.*s%cbucket=%s&key=%s&etag=%%22%s%%22%s", (int)len, url,
                    memchr(url, '?', len) != NULL ? '&' : '?',
                    request_url_encode(request, request->bucket_name, ""),
                    request_key_for_url(request, ""), post->meta.etag, url + len);
    request->response.status = 303;
    return true;
}

static void respond(const struct post *post)
{
    struct request *request = post->request;
    const char *etag = request_printf(request, "\"%s\"", post->meta.etag);
    response_header(request, "ETag", "%s", etag);
    object_meta_send_checksum(request, &post->meta);
    if (redirect(post)) {
        return;
    }
    const char *status = fields_get(&post->form, "success_action_status");
    const char *location = request_object_url(request);
    response_header(request, "Location", "%s", location);
    request->response.status = status != NULL && strcmp(status, "200") == 0 ? 200 : 204;
    if (status != NULL && strcmp(status, "201") == 0) {
        request->response.status = 201;
        FILE *out = response_xml(request, "PostResponse");
        xml_text(out, "Location", location);
        xml_text(out, "Bucket", request->bucket_name);
        xml_key(out, "Key", request->key, false);
        xml_text(out, "ETag", etag);
    }
}

static enum s3_err post_finish(struct request *request)
{
    struct post *post = request->state;
    enum s3_err err = form_parser_finish(&post->parser);
    if (err == S3_OK && post->size_bytes < post->limits.min_bytes) {
        err = S3_ERR_ENTITY_TOO_SMALL;
    }
    err = err == S3_OK ? verify_digests(post) : err;
    err = err == S3_OK ? object_commit(post->writer, &post->meta) : err;
    if (err == S3_OK) {
        respond(post);
    }
    return err;
}

const struct operation operation_post_object = {
    .flags = OPERATION_UNSIGNED,
    .begin = post_begin,
    .finish = post_finish,
};
