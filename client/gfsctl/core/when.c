#include "when.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define WHEN_MAX_S 253402300800ll /* the year 10000 */

static const char *skip_spaces(const char *text)
{
    while (*text == ' ')
        text++;
    return text;
}

/* A number without a sign, perhaps with a fraction, in thousandths. NULL: there is none. */
static const char *take_number(const char *text, int64_t *ret_thousandths)
{
    int64_t value = 0;
    int digits = 0;
    for (; isdigit((unsigned char)*text) && digits < 13; text++, digits++)
        value = value * 10 + (*text - '0');
    if (digits == 0 || isdigit((unsigned char)*text))
        return NULL;
    value *= 1000;
    if (*text == '.' && isdigit((unsigned char)text[1])) {
        int64_t weight = 100;
        for (text++; isdigit((unsigned char)*text); text++, weight /= 10)
            value += weight * (*text - '0');
    }
    *ret_thousandths = value;
    return text;
}

/* The unit's length in seconds; 0: unknown unit. */
static int64_t unit_s(const char *text, size_t len)
{
    static const struct {
        const char *name;
        int64_t s;
    } units[] = {{"s", 1},     {"sec", 1},     {"second", 1}, {"m", 60},
                 {"min", 60},  {"minute", 60}, {"h", 3600},   {"hour", 3600},
                 {"d", 86400}, {"day", 86400}, {"w", 604800}, {"week", 604800}};
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        size_t name_len = strlen(units[i].name);
        if (!strncmp(text, units[i].name, name_len) &&
            (len == name_len || (len == name_len + 1 && name_len > 1 && text[name_len] == 's')))
            return units[i].s;
    }
    return 0;
}

static bool parse_ago(const char *text, int64_t now_ms, int64_t *ret_ms)
{
    int64_t thousandths;
    const char *at = take_number(text, &thousandths);
    if (!at)
        return false;
    at = skip_spaces(at);
    size_t len = strcspn(at, " ");
    int64_t unit = unit_s(at, len);
    at = skip_spaces(at + len);
    if (!unit || strcmp(at, "ago") || thousandths / 1000 > WHEN_MAX_S / unit ||
        thousandths * unit > now_ms)
        return false;
    *ret_ms = now_ms - thousandths * unit;
    return true;
}

/* Exactly `digits` digits, from min to max, and then `mark` unless that is NUL. */
static const char *take_field(const char *text, int digits, char mark, int min, int max,
                              int *ret_value)
{
    int value = 0;
    for (int i = 0; i < digits; i++, text++) {
        if (!isdigit((unsigned char)*text))
            return NULL;
        value = value * 10 + (*text - '0');
    }
    if (value < min || value > max || (mark && *text != mark))
        return NULL;
    *ret_value = value;
    return mark ? text + 1 : text;
}

/* "Z", "+01:00", "-0500": seconds east. NULL: something else. */
static const char *take_zone(const char *text, int *ret_east_s)
{
    int hours, minutes = 0;
    if (*text == 'Z') {
        *ret_east_s = 0;
        return text + 1;
    }
    int sign = *text == '-' ? -1 : 1;
    const char *at = take_field(text + 1, 2, 0, 0, 14, &hours);
    if (!at)
        return NULL;
    at = take_field(*at == ':' ? at + 1 : at, 2, 0, 0, 59, &minutes);
    *ret_east_s = sign * (hours * 3600 + minutes * 60);
    return at;
}

static bool parse_date(const char *text, int64_t *ret_ms)
{
    struct tm tm = {.tm_isdst = -1};
    int64_t ms = 0;
    int year, month, east_s;
    bool has_zone = false;
    const char *at = take_field(text, 4, '-', 1970, 9999, &year);
    if (at)
        at = take_field(at, 2, '-', 1, 12, &month);
    if (at)
        at = take_field(at, 2, 0, 1, 31, &tm.tm_mday);
    if (at && (*at == 'T' || *at == ' ')) {
        at = take_field(at + 1, 2, ':', 0, 23, &tm.tm_hour);
        if (at)
            at = take_field(at, 2, 0, 0, 59, &tm.tm_min);
        if (at && *at == ':') {
            at = isdigit((unsigned char)at[1]) && isdigit((unsigned char)at[2])
                     ? take_number(at + 1, &ms)
                     : NULL;
            if (ms >= 60000)
                return false;
        }
        if (at && (*at == 'Z' || *at == '+' || *at == '-')) {
            has_zone = true;
            at = take_zone(at, &east_s);
        }
    }
    if (!at || *at)
        return false;
    tm.tm_year = year - 1900;
    tm.tm_mon = month - 1;
    int day = tm.tm_mday;
    time_t seconds = has_zone ? timegm(&tm) - east_s : mktime(&tm);
    if (seconds <= 0 || tm.tm_mday != day)
        return false;
    *ret_ms = (int64_t)seconds * 1000 + ms;
    return true;
}

bool when_parse(const char *text, int64_t now_ms, int64_t *ret_ms)
{
    int64_t ms;
    if (*text == '@') {
        const char *end = take_number(text + 1, &ms);
        if (!end || *end || ms == 0)
            return false;
        *ret_ms = ms;
        return true;
    }
    return parse_ago(text, now_ms, ret_ms) || parse_date(text, ret_ms);
}
