#include "key_escape.h"

#include <stdio.h>
#include <string.h>

#include "common/base/base.h"
#include "text.h"

#define MARK           "\uFFFD~"
#define MARK_BYTES     (sizeof(MARK) - 1)
#define SEQUENCE_BYTES (MARK_BYTES + 2)

static bool begins_with_escape(const char *text)
{
    if (strncmp(text, MARK, MARK_BYTES) != 0) {
        return false;
    }
    const char *digits = text + MARK_BYTES + strspn(text + MARK_BYTES, "~");
    return strspn(digits, "0123456789ABCDEF") >= 2 && digits[0] >= '8';
}

char *key_escape(const char *key)
{
    if (text_is_utf8(key) && strstr(key, MARK) == NULL) {
        return NULL;
    }
    char *escaped = need_memory(SEQUENCE_BYTES * strlen(key) + 1);
    char *to = escaped;
    while (*key != '\0') {
        size_t len = utf8_len((const unsigned char *)key);
        if (len == 0) {
            to += snprintf(to, SEQUENCE_BYTES + 1, MARK "%02X", (unsigned char)*key++);
            continue;
        }
        to = begins_with_escape(key) ? stpcpy(to, MARK) : mempcpy(to, key, len);
        key += len;
    }
    *to = '\0';
    return escaped;
}

static size_t count_invalid_bytes(const char *text)
{
    size_t count = 0;
    while (*text != '\0') {
        size_t len = utf8_len((const unsigned char *)text);
        count += len == 0;
        text += len > 0 ? len : 1;
    }
    return count;
}

bool key_unescape(char *inout_text)
{
    bool is_utf8 = text_is_utf8(inout_text);
    size_t escaped_bytes = 0;
    char *to = inout_text;
    for (const char *at = inout_text; *at != '\0';) {
        if (!begins_with_escape(at)) {
            *to++ = *at++;
        } else if (at[MARK_BYTES] == '~') {
            to = mempcpy(to, MARK, MARK_BYTES);
            at += MARK_BYTES + 1;
        } else {
            const char digits[] = {at[MARK_BYTES], at[MARK_BYTES + 1], '\0'};
            escaped_bytes += text_parse_hex(digits, (uint8_t *)to++, 1);
            at += SEQUENCE_BYTES;
        }
    }
    *to = '\0';
    return is_utf8 && count_invalid_bytes(inout_text) == escaped_bytes;
}
