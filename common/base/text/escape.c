#include "escape.h"

#include <stdio.h>
#include <string.h>

#include "utf8.h"

int32_t escape_unsafe_code(const unsigned char *at, size_t len)
{
    int32_t code = len == 1 ? *at : *at & (0x7f >> len);

    for (size_t i = 1; i < len; i++) {
        code = code << 6 | (at[i] & 0x3f);
    }
    bool is_control = code < 0x20 || (code >= 0x7f && code < 0xa0);
    bool is_layout = (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
    return is_control || is_layout ? code : -1;
}

/* Whether the character at `at` is safe. An invalid byte counts as one character. */
static bool is_safe(const unsigned char *at, size_t *ret_len)
{
    size_t len = utf8_len(at);

    *ret_len = len ? len : 1;
    return len != 0 && escape_unsafe_code(at, len) < 0;
}

size_t escape_text(char *to, size_t to_bytes, const char *text)
{
    size_t used = 0, len;

    for (const unsigned char *at = (const unsigned char *)text; *at; at += len) {
        bool copies = is_safe(at, &len);

        if (used + (copies ? len : 4 * len) >= to_bytes) {
            break;
        }
        for (size_t i = 0; i < len; i++) {
            if (copies) {
                to[used++] = (char)at[i];
            } else {
                used += (size_t)snprintf(to + used, to_bytes - used, "\\x%02x", at[i]);
            }
        }
    }
    to[used] = '\0';
    return used;
}

void escape_to_ascii(char *to, size_t to_bytes, const char *text)
{
    size_t len = 0;

    for (; len < to_bytes - 1 && text[len] != '\0'; len++) {
        to[len] = (char)(text[len] > ' ' && text[len] < 0x7f ? text[len] : '?');
    }
    to[len] = '\0';
}

bool escape_is_needed(const char *text)
{
    size_t len;

    for (const unsigned char *at = (const unsigned char *)text; *at; at += len) {
        if (!is_safe(at, &len)) {
            return true;
        }
    }
    return false;
}

char *escape_decode_octal(char *text)
{
    char *to = text;
    for (const char *at = text; *at != '\0'; at++) {
        if (*at == '\\' && strspn(at + 1, "01234567") >= 3) {
            *to++ = (char)((at[1] - '0') << 6 | (at[2] - '0') << 3 | (at[3] - '0'));
            at += 3;
        } else {
            *to++ = *at;
        }
    }
    *to = '\0';
    return text;
}
