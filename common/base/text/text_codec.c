#include "text_codec.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/base/data/data.h"

#define DIGITS "0123456789"

static int hex_digit(unsigned char digit)
{
    if (!isxdigit(digit)) {
        return -1;
    }
    return isdigit(digit) ? digit - '0' : tolower(digit) - 'a' + 10;
}

int text_parse_hex_byte(const char *at)
{
    int high = hex_digit((unsigned char)at[0]);
    int low = high < 0 ? -1 : hex_digit((unsigned char)at[1]);
    return low < 0 ? -1 : high * 16 + low;
}

bool text_parse_hex(const char *text, uint8_t *ret_data, size_t len_bytes)
{
    for (size_t i = 0; i < len_bytes; i++) {
        int byte = text_parse_hex_byte(text + 2 * i);
        if (byte < 0) {
            return false;
        }
        ret_data[i] = (uint8_t)byte;
    }
    return text[2 * len_bytes] == '\0';
}

void uuid_format(const uint8_t uuid[GFS_UUID_BYTES], char ret_text[37])
{
    for (size_t i = 0; i < GFS_UUID_BYTES; i++) {
        if (i == 4 || i == 6 || i == 8 || i == 10) {
            *ret_text++ = '-';
        }
        hex_encode(&uuid[i], 1, ret_text);
        ret_text += 2;
    }
}

void text_iso_date(int64_t time_ms, char ret_text[TEXT_DATE_BYTES])
{
    int64_t ms = (time_ms % 1000 + 1000) % 1000;
    const time_t time_s = (time_ms - ms) / 1000;
    struct tm fields = {0};
    gmtime_r(&time_s, &fields);
    size_t len = strftime(ret_text, TEXT_DATE_BYTES, "%Y-%m-%dT%H:%M:%S", &fields);
    snprintf(ret_text + len, TEXT_DATE_BYTES - len, ".%03dZ", (int)ms);
}

bool text_parse_date(const char *text, const char *const *formats, int64_t *ret_time_s)
{
    for (; *formats != NULL; formats++) {
        struct tm fields = {0};
        const char *end = strptime(text, *formats, &fields);
        if (end != NULL && *end == '\0') {
            long offset_s = fields.tm_gmtoff;
            *ret_time_s = timegm(&fields) - offset_s;
            return true;
        }
    }
    return false;
}

bool text_parse_fractional_date(const char *text, const char *const *formats, int64_t *ret_time_s)
{
    char whole[TEXT_DATE_BYTES];
    size_t len = strcspn(text, ".");
    const char *zone = text[len] == '.' ? text + len + 1 + strspn(text + len + 1, DIGITS) : "";
    return snprintf(whole, sizeof(whole), "%.*s%s", (int)len, text, zone) < (int)sizeof(whole) &&
           text_parse_date(whole, formats, ret_time_s);
}
