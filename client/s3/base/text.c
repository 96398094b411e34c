#include "text.h"

#include <ctype.h>
#include <openssl/evp.h>
#include <string.h>
#include <time.h>

#define DIGITS       "0123456789"
#define ALPHANUMERIC "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz" DIGITS

void text_base64(const uint8_t *data, size_t len_bytes, char *ret_text)
{
    EVP_EncodeBlock((unsigned char *)ret_text, data, (int)len_bytes);
}

bool text_parse_base64(const char *text, uint8_t *ret_data, size_t max_bytes, size_t *ret_len_bytes)
{
    size_t digits = strspn(text, ALPHANUMERIC "+/");
    size_t padding = strspn(text + digits, "=");
    size_t len_bytes = digits * 3 / 4;
    if (text[digits + padding] != '\0' || padding > 2 || (digits + padding) % 4 != 0 ||
        len_bytes > max_bytes) {
        return false;
    }
    /* In groups, because libcrypto also writes the bytes that padding stands for. */
    for (size_t at = 0; at < len_bytes; at += 3) {
        uint8_t group[3];
        EVP_DecodeBlock(group, (const unsigned char *)text + at / 3 * 4, 4);
        memcpy(ret_data + at, group, len_bytes - at < 3 ? len_bytes - at : 3);
    }
    *ret_len_bytes = len_bytes;
    return true;
}

bool text_parse_u64(const char *text, uint64_t *ret_value)
{
    uint64_t value = 0;
    for (const char *at = text; *at != '\0'; at++) {
        if (!isdigit((unsigned char)*at) || __builtin_mul_overflow(value, 10, &value) ||
            __builtin_add_overflow(value, *at - '0', &value)) {
            return false;
        }
    }
    if (text[0] != '\0') {
        *ret_value = value;
    }
    return text[0] != '\0';
}

bool text_is_utf8(const char *text)
{
    size_t len = 1;
    while (*text != '\0' && len > 0) {
        len = utf8_len((const unsigned char *)text);
        text += len;
    }
    return *text == '\0';
}

bool text_has_prefix(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

void text_write_url(FILE *out, const char *text, const char *keep)
{
    for (; *text != '\0'; text++) {
        unsigned char byte = (unsigned char)*text;
        if (isalnum(byte) || strchr("-._~", byte) != NULL || strchr(keep, byte) != NULL) {
            putc_unlocked(byte, out);
        } else {
            fprintf(out, "%%%02X", byte);
        }
    }
}

bool text_decode_url(char *inout_text, bool plus_is_space)
{
    char *to = inout_text;
    for (const char *at = inout_text; *at != '\0'; at++) {
        int byte = *at == '+' && plus_is_space ? ' ' : (unsigned char)*at;
        if (byte == '%') {
            byte = text_parse_hex_byte(at + 1);
            if (byte <= 0) {
                return false;
            }
            at += 2;
        }
        *to++ = (char)byte;
    }
    *to = '\0';
    return true;
}

void text_http_date(int64_t time_s, char ret_text[TEXT_DATE_BYTES])
{
    const time_t time = time_s;
    struct tm fields = {0};
    gmtime_r(&time, &fields);
    strftime(ret_text, TEXT_DATE_BYTES, "%a, %d %b %Y %H:%M:%S GMT", &fields);
}

bool text_parse_http_date(const char *text, int64_t *ret_time_s)
{
    static const char *const formats[] = {"%a, %d %b %Y %H:%M:%S GMT", "%a, %d %b %Y %H:%M:%S UTC",
                                          "%a, %d %b %Y %H:%M:%S %z",  "%a, %d-%b-%y %H:%M:%S GMT",
                                          "%a %b %d %H:%M:%S %Y",      NULL};
    return text_parse_date(text, formats, ret_time_s);
}

bool text_parse_iso_date(const char *text, int64_t *ret_time_s)
{
    static const char *const formats[] = {"%Y-%m-%dT%H:%M:%S%z", "%Y%m%dT%H%M%S%z", NULL};
    return text_parse_fractional_date(text, formats, ret_time_s);
}

bool text_is_host(const char *text)
{
    size_t len =
        strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:[]");
    return len > 0 && text[len] == '\0';
}

bool text_is_among(const char *text, const char *words)
{
    for (const char *at = words; *at != '\0'; at += strspn(at, " ")) {
        size_t len = strcspn(at, " ");
        if (strncmp(text, at, len) == 0 && text[len] == '\0') {
            return true;
        }
        at += len;
    }
    return false;
}

char *text_lower(char *inout_text)
{
    for (char *at = inout_text; *at != '\0'; at++) {
        *at = (char)tolower((unsigned char)*at);
    }
    return inout_text;
}
