#include "json_text.h"

#include <stdio.h>
#include <string.h>

#include "escape.h"
#include "utf8.h"

#define REPLACEMENT "\xef\xbf\xbd" /* U+FFFD */

/* utf8_len for a text that is bounded by `end`, not by a NUL. */
static size_t len_before(const unsigned char *at, const unsigned char *end)
{
    unsigned char last[4 + 1] = "";

    if (end - at >= 4)
        return utf8_len(at);
    memcpy(last, at, (size_t)(end - at));
    return utf8_len(last);
}

static bool is_plain(unsigned char byte)
{
    return byte >= 0x20 && byte < 0x7f && byte != '"' && byte != '\\';
}

/* Writes one escaped character or UTF-8 sequence. */
static char *put_odd(char *to, const unsigned char **at, const unsigned char *end, bool *is_exact)
{
    size_t len = **at < 0x80 ? 1 : len_before(*at, end);

    if (len == 0) {
        *is_exact = false;
        *at += 1;
        return mempcpy(to, REPLACEMENT, strlen(REPLACEMENT));
    }
    int32_t unsafe = escape_unsafe_code(*at, len);
    if (unsafe >= 0) {
        *at += len;
        return to + sprintf(to, "\\u%04x", (unsigned)unsafe);
    }
    if (**at < 0x80)
        *to++ = '\\';
    to = mempcpy(to, *at, len);
    *at += len;
    return to;
}

char *json_text_put(char *to, const void *text, size_t text_bytes, bool *ret_exact)
{
    const unsigned char *at = text, *end = at + text_bytes;
    bool is_exact = true;

    *to++ = '"';
    while (at < end) {
        if (is_plain(*at))
            *to++ = (char)*at++;
        else
            to = put_odd(to, &at, end, &is_exact);
    }
    *to++ = '"';
    if (ret_exact)
        *ret_exact = is_exact;
    return to;
}
