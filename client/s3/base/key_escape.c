#include "key_escape.h"

#include <stdio.h>
#include <string.h>

#include "common/base/base.h"
#include "text.h"

#define MARK           "\uFFFD~"
#define MARK_BYTES     (sizeof(MARK) - 1)
#define SEQUENCE_BYTES (MARK_BYTES + 2)
#define DIGITS         "0123456789ABCDEF"
#define UTF8_MAX_BYTES 4U

/* The length of the escape, with any number of tildes, that begins the text; 0: there is none. */
static size_t read_escape(const char *text, uint8_t *ret_byte)
{
    if (strncmp(text, MARK, MARK_BYTES) != 0) {
        return 0;
    }
    const char *digits = text + MARK_BYTES + strspn(text + MARK_BYTES, "~");
    bool is_escape = digits[0] >= '8' && strchr(DIGITS, digits[0]) != NULL && digits[1] != '\0' &&
                     strchr(DIGITS, digits[1]) != NULL &&
                     text_parse_hex((const char[]){digits[0], digits[1], '\0'}, ret_byte, 1);
    return is_escape ? (size_t)(digits + 2 - text) : 0;
}

/* Escapes with equally many tildes that spell a valid character stand for no invalid bytes, so they
 * are ordinary text. Returns their length if they begin the text, or else 0. */
static size_t literal_bytes(const char *text, size_t escape_bytes)
{
    uint8_t bytes[UTF8_MAX_BYTES + 1] = {0};
    for (size_t i = 0; i < UTF8_MAX_BYTES; i++) {
        if (read_escape(text + i * escape_bytes, &bytes[i]) != escape_bytes) {
            bytes[i] = 0;
            break;
        }
    }
    return utf8_len(bytes) * escape_bytes;
}

char *key_escape(const char *key)
{
    if (text_is_utf8(key) && strstr(key, MARK) == NULL) {
        return NULL;
    }
    char *escaped = need_memory(SEQUENCE_BYTES * strlen(key) + 1);
    char *to = escaped;
    while (*key != '\0') {
        uint8_t byte = 0;
        size_t escape_bytes = read_escape(key, &byte);
        size_t len = escape_bytes > 0 ? literal_bytes(key, escape_bytes)
                                      : utf8_len((const unsigned char *)key);
        if (len > 0) {
            to = mempcpy(to, key, len);
            key += len;
        } else if (escape_bytes > 0) {
            to = stpcpy(to, MARK);
            key += MARK_BYTES - 1; /* its own tildes follow */
        } else {
            to += snprintf(to, SEQUENCE_BYTES + 1, MARK "%02X", (unsigned char)*key++);
        }
    }
    *to = '\0';
    return escaped;
}

bool key_unescape(char *inout_text)
{
    if (!text_is_utf8(inout_text)) {
        return false;
    }
    char *to = inout_text;
    for (const char *at = inout_text; *at != '\0';) {
        uint8_t byte = 0;
        size_t escape_bytes = read_escape(at, &byte);
        size_t len = escape_bytes > 0 ? literal_bytes(at, escape_bytes) : 1;
        if (len > 0) {
            memmove(to, at, len);
            to += len;
            at += len;
        } else if (escape_bytes > SEQUENCE_BYTES) {
            to = mempcpy(to, MARK, MARK_BYTES);
            at += MARK_BYTES + 1;
        } else {
            *to++ = (char)byte;
            at += SEQUENCE_BYTES;
        }
    }
    *to = '\0';
    return true;
}
