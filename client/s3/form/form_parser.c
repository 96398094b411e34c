#include "form_parser.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

#define SPACE       " \t"
#define CRLF        "\r\n"
#define HEADERS_END "\r\n\r\n"

/* ---- headers ---- */

/* Unquotes in place. Returns what follows the closing quote; NULL: there is none. */
static char *unquote(char *text)
{
    char *out = text;
    char *in = text + 1;
    for (; *in != '"'; in++) {
        if (*in == '\0') {
            return NULL;
        }
        /* Browsers leave the backslashes of a Windows path as they are. */
        in += in[0] == '\\' && (in[1] == '"' || in[1] == '\\');
        *out++ = *in;
    }
    *out = '\0';
    return in + 1;
}

/* Splits `; name=value` off a header, in place. *inout_rest is after a semicolon, or NULL at the
 * end. False: the quotes are not closed. */
static bool next_parameter(char **inout_rest, const char **ret_name, char **ret_value)
{
    char *name = *inout_rest + strspn(*inout_rest, SPACE);
    char *value = name + strcspn(name, "=;");
    if (*value == '=') {
        *value++ = '\0';
    }
    bool is_quoted = *value == '"';
    *inout_rest = is_quoted ? unquote(value) : value;
    if (*inout_rest == NULL) {
        return false;
    }
    strsep(inout_rest, ";");
    if (!is_quoted) {
        value[strcspn(value, SPACE)] = '\0';
    }
    *ret_name = name;
    *ret_value = value;
    return true;
}

/* Sets each of ret_values whose name is among the parameters. False: the header is malformed, or
 * its value is not `kind`. */
static bool parse_header(char *text, const char *kind, const char *const names[],
                         char *ret_values[], size_t count)
{
    char *first = strsep(&text, ";");
    first += strspn(first, SPACE);
    first[strcspn(first, SPACE)] = '\0';
    while (text != NULL) {
        const char *name = NULL;
        char *value = NULL;
        if (!next_parameter(&text, &name, &value)) {
            return false;
        }
        for (size_t i = 0; i < count; i++) {
            ret_values[i] = strcasecmp(name, names[i]) == 0 ? value : ret_values[i];
        }
    }
    return strcasecmp(first, kind) == 0;
}

bool form_parser_init(struct form_parser *parser, const char *content_type,
                      const struct form_handler *handler)
{
    static const char *const names[] = {"boundary"};
    /* The first delimiter has no line break before it. */
    *parser = (struct form_parser){.handler = *handler, .matched_bytes = strlen(CRLF)};
    char *boundary = NULL;
    snprintf(parser->text, sizeof(parser->text), "%s", content_type);
    if (!parse_header(parser->text, "multipart/form-data", names, &boundary, 1) ||
        boundary == NULL || boundary[0] == '\0' || strlen(boundary) > FORM_BOUNDARY_MAX_BYTES ||
        strpbrk(boundary, CRLF) != NULL) {
        return false;
    }
    parser->delimiter_bytes =
        (size_t)(stpcpy(stpcpy(parser->delimiter, CRLF "--"), boundary) - parser->delimiter);
    return true;
}

static enum s3_err keep(struct form_parser *parser, const void *data, size_t len_bytes)
{
    if (len_bytes > FORM_MAX_BYTES - parser->text_bytes) {
        return S3_ERR_FORM_TOO_LARGE;
    }
    memcpy(parser->text + parser->text_bytes, data, len_bytes);
    parser->text_bytes += len_bytes;
    return S3_OK;
}

/* Ends the current headers or value with a NUL, which it must not contain. */
static enum s3_err end_text(struct form_parser *parser)
{
    bool has_nul = memchr(parser->text + parser->start, '\0', parser->text_bytes - parser->start);
    enum s3_err err = has_nul ? S3_ERR_MALFORMED_POST_REQUEST : keep(parser, "", 1);
    parser->start = parser->text_bytes;
    return err;
}

/* `headers` begins with the rest of the delimiter's line. */
static enum s3_err begin_part(struct form_parser *parser, char *headers)
{
    static const char disposition[] = CRLF "content-disposition:";
    static const char *const names[] = {"name", "filename"};
    char *values[2] = {NULL, NULL};
    char *line = strcasestr(headers, disposition);
    if (line == NULL || strncmp(headers + strspn(headers, SPACE), CRLF, strlen(CRLF)) != 0) {
        return S3_ERR_MALFORMED_POST_REQUEST;
    }
    line += strlen(disposition);
    line[strcspn(line, CRLF)] = '\0';
    if (!parse_header(line, "form-data", names, values, 2) || values[0] == NULL ||
        values[0][0] == '\0') {
        return S3_ERR_MALFORMED_POST_REQUEST;
    }
    text_lower(values[0]);
    if (strcmp(values[0], "file") == 0) {
        parser->state = FORM_FILE;
        parser->has_file = true;
        return parser->handler.begin_file(parser->handler.arg, &parser->fields,
                                          values[1] != NULL ? values[1] : "");
    }
    parser->state = FORM_FIELD;
    if (fields_get(&parser->fields, values[0]) != NULL) {
        return S3_ERR_FORM_FIELD_REPEATED;
    }
    return fields_add(&parser->fields, values[0], parser->text + parser->start)
               ? S3_OK
               : S3_ERR_FORM_TOO_LARGE;
}

static void begin_epilogue(struct form_parser *parser)
{
    parser->state = FORM_EPILOGUE;
    parser->start = 0; /* from now on, it counts the ignored bytes */
}

static enum s3_err feed_header_byte(struct form_parser *parser, uint8_t byte)
{
    enum s3_err err = keep(parser, &byte, 1);
    char *headers = parser->text + parser->start;
    size_t len = parser->text_bytes - parser->start;
    if (err == S3_OK && len == 2 && memcmp(headers, "--", 2) == 0) {
        begin_epilogue(parser);
    } else if (err == S3_OK && len >= strlen(HEADERS_END) &&
               memcmp(headers + len - strlen(HEADERS_END), HEADERS_END, strlen(HEADERS_END)) == 0) {
        err = end_text(parser);
        err = err == S3_OK ? begin_part(parser, headers) : err;
    }
    return err;
}

/* ---- contents ---- */

static enum s3_err emit(struct form_parser *parser, const void *data, size_t len_bytes)
{
    if (len_bytes == 0) {
        return S3_OK;
    }
    return parser->state == FORM_FILE
               ? parser->handler.write_file(parser->handler.arg, data, len_bytes)
               : keep(parser, data, len_bytes);
}

static enum s3_err end_content(struct form_parser *parser)
{
    parser->matched_bytes = 0;
    if (parser->state == FORM_FILE) {
        begin_epilogue(parser);
        return S3_OK;
    }
    parser->state = FORM_HEADERS;
    return end_text(parser);
}

/* The delimiter has a CR only at its start, so no match begins inside one that has failed. */
static enum s3_err continue_match(struct form_parser *parser, const uint8_t *data, size_t len_bytes,
                                  size_t *ret_used_bytes)
{
    size_t matched_bytes = parser->matched_bytes;
    size_t step = MIN(len_bytes, parser->delimiter_bytes - matched_bytes);
    if (memcmp(data, parser->delimiter + matched_bytes, step) != 0) {
        parser->matched_bytes = 0;
        *ret_used_bytes = 0;
        return emit(parser, parser->delimiter, matched_bytes);
    }
    *ret_used_bytes = step;
    parser->matched_bytes += step;
    return parser->matched_bytes == parser->delimiter_bytes ? end_content(parser) : S3_OK;
}

static enum s3_err feed_content(struct form_parser *parser, const uint8_t *data, size_t len_bytes,
                                size_t *ret_used_bytes)
{
    if (parser->matched_bytes > 0) {
        return continue_match(parser, data, len_bytes, ret_used_bytes);
    }
    const uint8_t *found = memmem(data, len_bytes, parser->delimiter, parser->delimiter_bytes);
    if (found == NULL) {
        size_t tail_bytes = MIN(len_bytes, parser->delimiter_bytes - 1);
        found = memrchr(data + len_bytes - tail_bytes, '\r', tail_bytes);
    }
    size_t content_bytes = found != NULL ? (size_t)(found - data) : len_bytes;
    parser->matched_bytes = found != NULL ? 1 : 0;
    *ret_used_bytes = content_bytes + parser->matched_bytes;
    return emit(parser, data, content_bytes);
}

enum s3_err form_parser_feed(struct form_parser *parser, const uint8_t *data, size_t len_bytes)
{
    enum s3_err err = S3_OK;
    while (err == S3_OK && len_bytes > 0) {
        size_t used_bytes = 1;
        if (parser->state == FORM_EPILOGUE) {
            parser->start += len_bytes;
            return parser->start > FORM_MAX_BYTES ? S3_ERR_FORM_TOO_LARGE : S3_OK;
        }
        err = parser->state == FORM_HEADERS ? feed_header_byte(parser, data[0])
                                            : feed_content(parser, data, len_bytes, &used_bytes);
        assert(used_bytes <= len_bytes);
        data += used_bytes;
        len_bytes -= used_bytes;
    }
    return err;
}

enum s3_err form_parser_finish(const struct form_parser *parser)
{
    if (parser->state != FORM_EPILOGUE) {
        return S3_ERR_MALFORMED_POST_REQUEST;
    }
    return parser->has_file ? S3_OK : S3_ERR_FORM_WITHOUT_FILE;
}
