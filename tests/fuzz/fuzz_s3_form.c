/*
 * POST forms. Byte 0 is the size of the pieces in which the body arrives. The first line is the
 * Content-Type, and the rest is the body. The result must not depend on the pieces.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/s3/form/form_parser.h"
#include "client/s3/form/form_policy.h"
#include "common/base/crc.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len_bytes);

struct outcome {
    enum s3_err err;
    uint32_t crc; /* of the fields and the file */
};

static void add_text(struct outcome *outcome, const char *text)
{
    outcome->crc = crc32c(outcome->crc, text, strlen(text) + 1);
}

static enum s3_err begin_file(void *arg, const struct fields *fields, const char *filename)
{
    add_text(arg, filename);
    for (size_t i = 0; i < fields->count; i++) {
        add_text(arg, fields->items[i].name);
        add_text(arg, fields->items[i].value);
    }
    const char *policy = fields_get(fields, "policy");
    static struct gateway gateway;
    struct request request;
    struct form_limits limits = {.max_bytes = 1000};
    request_init(&request, &gateway);
    request.bucket_name = "bucket";
    if (policy != NULL && form_policy_check(&request, policy, fields, 0, &limits) == S3_OK) {
        assert(limits.max_bytes <= 1000);
    }
    request_release(&request);
    return S3_OK;
}

static enum s3_err write_file(void *arg, const uint8_t *data, size_t len_bytes)
{
    struct outcome *outcome = arg;
    outcome->crc = crc32c(outcome->crc, data, len_bytes);
    return S3_OK;
}

static struct outcome parse(const char *type, const uint8_t *body, size_t len_bytes, size_t step)
{
    static struct form_parser parser;
    struct outcome outcome = {0};
    const struct form_handler handler = {begin_file, write_file, &outcome};
    if (!form_parser_init(&parser, type, &handler)) {
        return outcome;
    }
    for (size_t at = 0; outcome.err == S3_OK && at < len_bytes; at += step) {
        outcome.err = form_parser_feed(&parser, body + at, MIN(step, len_bytes - at));
    }
    outcome.err = outcome.err == S3_OK ? form_parser_finish(&parser) : outcome.err;
    return outcome;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len_bytes)
{
    const uint8_t *line_end = len_bytes > 1 ? memchr(data + 1, '\n', len_bytes - 1) : NULL;
    if (line_end == NULL) {
        return 0;
    }
    char *type = strndup((const char *)data + 1, (size_t)(line_end - data) - 1);
    size_t body_bytes = len_bytes - (size_t)(line_end - data) - 1;
    struct outcome whole = parse(type, line_end + 1, body_bytes, len_bytes);
    struct outcome pieces = parse(type, line_end + 1, body_bytes, data[0] + 1U);
    assert(whole.err == pieces.err && (whole.err != S3_OK || whole.crc == pieces.crc));
    free(type);
    return 0;
}
