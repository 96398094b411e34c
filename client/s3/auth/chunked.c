#include "chunked.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/s3/base/s3_base.h"

#define HEX_DIGITS      "0123456789abcdefABCDEF"
#define SIZE_DIGITS_MAX 16U

static struct chunked_event event_of(enum chunked_event_type type)
{
    return (struct chunked_event){.type = type};
}

static struct chunked_event end_chunk(const struct chunked *chunked)
{
    return (struct chunked_event){.type = CHUNKED_CHUNK_END, .value = chunked->signature};
}

static struct chunked_event parse_size(struct chunked *chunked)
{
    static const char EXTENSION[] = ";chunk-signature=";
    size_t digits = strspn(chunked->line, HEX_DIGITS);
    const char *signature = chunked->line + digits;
    if (digits == 0 || digits > SIZE_DIGITS_MAX) {
        return event_of(CHUNKED_MALFORMED);
    }
    if (*signature != '\0') {
        if (strncmp(signature, EXTENSION, strlen(EXTENSION)) != 0 ||
            strlen(signature) != strlen(EXTENSION) + CHUNKED_SIGNATURE_CHARS) {
            return event_of(CHUNKED_MALFORMED);
        }
        signature += strlen(EXTENSION);
    }
    memcpy(chunked->signature, signature, strlen(signature) + 1);
    chunked->left_bytes = strtoull(chunked->line, NULL, 16);
    chunked->state = chunked->left_bytes > 0 ? CHUNKED_IN_DATA : CHUNKED_IN_TRAILERS;
    return chunked->left_bytes > 0 ? event_of(CHUNKED_NEEDS_INPUT) : end_chunk(chunked);
}

static struct chunked_event parse_trailer(struct chunked *chunked)
{
    chunked->is_after_empty_line = chunked->line[0] == '\0';
    if (chunked->is_after_empty_line) {
        return event_of(CHUNKED_NEEDS_INPUT);
    }
    char *value = strchr(chunked->line, ':');
    if (value == NULL || value == chunked->line) {
        return event_of(CHUNKED_MALFORMED);
    }
    *value++ = '\0';
    text_lower(chunked->line);
    value += strspn(value, " \t");
    for (size_t len = strlen(value); len > 0 && isblank((unsigned char)value[len - 1]); len--) {
        value[len - 1] = '\0';
    }
    return (struct chunked_event){.type = CHUNKED_TRAILER, .name = chunked->line, .value = value};
}

static struct chunked_event end_line(struct chunked *chunked)
{
    bool has_cr = chunked->line_bytes > 0 && chunked->line[chunked->line_bytes - 1] == '\r';
    chunked->line[chunked->line_bytes - has_cr] = '\0';
    chunked->line_bytes = 0;
    if (chunked->state == CHUNKED_IN_TRAILERS) {
        return parse_trailer(chunked);
    }
    if (!has_cr || (chunked->state == CHUNKED_AFTER_DATA && chunked->line[0] != '\0')) {
        return event_of(CHUNKED_MALFORMED);
    }
    if (chunked->state == CHUNKED_IN_SIZE) {
        return parse_size(chunked);
    }
    chunked->state = CHUNKED_IN_SIZE;
    return end_chunk(chunked);
}

static struct chunked_event take_byte(struct chunked *chunked, uint8_t byte)
{
    chunked->trailers_bytes += chunked->state == CHUNKED_IN_TRAILERS;
    if (byte == '\0' || chunked->line_bytes == sizeof(chunked->line) - 1 ||
        chunked->trailers_bytes > CHUNKED_TRAILERS_MAX_BYTES) {
        return event_of(CHUNKED_MALFORMED);
    }
    if (byte == '\n') {
        return end_line(chunked);
    }
    chunked->line[chunked->line_bytes++] = (char)byte;
    return event_of(CHUNKED_NEEDS_INPUT);
}

struct chunked_event chunked_next(struct chunked *chunked, const uint8_t **inout_data,
                                  size_t *inout_len_bytes)
{
    struct chunked_event event = event_of(CHUNKED_NEEDS_INPUT);
    while (event.type == CHUNKED_NEEDS_INPUT && *inout_len_bytes > 0) {
        size_t used = 1;
        if (chunked->state == CHUNKED_IN_DATA) {
            used = (size_t)MIN(chunked->left_bytes, *inout_len_bytes);
            event = (struct chunked_event){CHUNKED_DATA, .data = *inout_data, .len_bytes = used};
            chunked->left_bytes -= used;
            chunked->state = chunked->left_bytes > 0 ? CHUNKED_IN_DATA : CHUNKED_AFTER_DATA;
        } else {
            event = take_byte(chunked, **inout_data);
        }
        *inout_data += used;
        *inout_len_bytes -= used;
    }
    return event;
}

bool chunked_is_complete(const struct chunked *chunked)
{
    return chunked->is_after_empty_line && chunked->line_bytes == 0;
}
