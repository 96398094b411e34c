#include "xattr_text.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "common/base/base.h"

/* Hexadecimal and base64 differ only in their digits and in the bits that a digit holds. */
struct radix {
    const char *prefix, *digits;
    unsigned bits;
};

static const struct radix hex = {"0x", "0123456789abcdef", 4};
static const struct radix base64 = {
    "0s", "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/", 6};

static char *encode_digits(const struct radix *radix, const char *value, size_t len_bytes)
{
    char *text = ctl_alloc(2 * len_bytes + 8);
    char *digits = stpcpy(text, radix->prefix);
    unsigned mask = (1U << radix->bits) - 1;
    unsigned held = 0;
    unsigned held_bits = 0;
    size_t count = 0;
    for (size_t i = 0; i < len_bytes; i++) {
        held = held << 8 | (unsigned char)value[i];
        for (held_bits += 8; held_bits >= radix->bits; held_bits -= radix->bits) {
            digits[count++] = radix->digits[held >> (held_bits - radix->bits) & mask];
        }
    }
    if (held_bits > 0) {
        digits[count++] = radix->digits[held << (radix->bits - held_bits) & mask];
    }
    while (radix == &base64 && count % 4 != 0) {
        digits[count++] = '=';
    }
    digits[count] = '\0';
    return text;
}

static char *decode_digits(const struct radix *radix, const char *text, size_t *ret_len_bytes)
{
    char *value = ctl_alloc(strlen(text) + 1);
    unsigned held = 0;
    unsigned held_bits = 0;
    size_t len = 0;
    for (; *text; text++) {
        int letter = (unsigned char)*text;
        const char *digit = strchr(radix->digits, radix == &hex ? tolower(letter) : letter);
        if (isspace(letter)) {
            continue;
        }
        if (!digit) {
            break;
        }
        held = held << radix->bits | (unsigned)(digit - radix->digits);
        held_bits += radix->bits;
        if (held_bits >= 8) {
            held_bits -= 8;
            value[len++] = (char)(held >> held_bits);
        }
    }
    if (text[strspn(text, radix == &base64 ? "= \t\n" : "")] || held_bits >= radix->bits) {
        free(value);
        return NULL;
    }
    *ret_len_bytes = len;
    return value;
}

static char *quote(const char *value, size_t len_bytes, bool is_name, bool keeps_utf8)
{
    char *text = ctl_alloc(4 * len_bytes + 3);
    char *end = stpcpy(text, is_name ? "" : "\"");
    for (size_t i = 0; i < len_bytes; i++) {
        unsigned char byte = (unsigned char)value[i];
        if (byte < ' ' || byte == 127 || (byte > 127 && !keeps_utf8) ||
            (is_name && (byte == '=' || byte == '\\'))) {
            end += snprintf(end, 5, "\\%03o", byte);
            continue;
        }
        if (!is_name && (byte == '"' || byte == '\\')) {
            *end++ = '\\';
        }
        *end++ = (char)byte;
    }
    (void)stpcpy(end, is_name ? "" : "\"");
    return text;
}

static char *quote_safely(const char *value, size_t len_bytes, bool is_name)
{
    char *text = quote(value, len_bytes, is_name, true);
    if (escape_is_needed(text)) {
        free(text);
        text = quote(value, len_bytes, is_name, false);
    }
    return text;
}

/* Printable UTF-8, or by the rule of getfattr: at most one byte in eight is not printable ASCII. */
static bool is_mostly_text(const char *value, size_t len_bytes)
{
    size_t other_count = 0;
    for (size_t i = 0; i < len_bytes; i++) {
        other_count += (unsigned char)value[i] < ' ' || (unsigned char)value[i] > '~';
    }
    return 8 * other_count <= len_bytes || (strlen(value) == len_bytes && !escape_is_needed(value));
}

char *xattr_text_encode(const char *value, size_t len_bytes, enum xattr_encoding encoding)
{
    if (encoding == XATTR_ENCODING_TEXT ||
        (encoding == XATTR_ENCODING_AUTO && is_mostly_text(value, len_bytes))) {
        return quote_safely(value, len_bytes, false);
    }
    return encode_digits(encoding == XATTR_ENCODING_HEX ? &hex : &base64, value, len_bytes);
}

char *xattr_text_quote(const char *name)
{
    return quote_safely(name, strlen(name), true);
}

char *xattr_text_unquote(const char *text, size_t len_bytes, size_t *ret_len_bytes)
{
    const char *end = text + len_bytes;
    char *value = ctl_alloc(len_bytes + 1);
    size_t len = 0;
    while (text < end) {
        unsigned byte = (unsigned char)*text++;
        if (byte == '\\' && text < end && (*text == '\\' || *text == '"')) {
            byte = (unsigned char)*text++;
        } else if (byte == '\\') {
            for (int i = 0; i < 3 && text < end && *text >= '0' && *text <= '7'; i++) {
                byte = (i == 0 ? 0 : byte << 3) | (unsigned)(*text++ - '0');
            }
        }
        value[len++] = (char)byte;
    }
    value[len] = '\0';
    *ret_len_bytes = len;
    return value;
}

char *xattr_text_decode(const char *text, size_t *ret_len_bytes)
{
    size_t len = strlen(text);
    if (strncasecmp(text, hex.prefix, 2) == 0) {
        return decode_digits(&hex, text + 2, ret_len_bytes);
    }
    if (strncasecmp(text, base64.prefix, 2) == 0) {
        return decode_digits(&base64, text + 2, ret_len_bytes);
    }
    if (len >= 2 && text[0] == '"' && text[len - 1] == '"') {
        return xattr_text_unquote(text + 1, len - 2, ret_len_bytes);
    }
    return xattr_text_unquote(text, len, ret_len_bytes);
}
