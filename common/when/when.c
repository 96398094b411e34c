#include "when.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/base.h"

#define WHEN_TEXT_BYTES 128

static const char *skip_spaces(const char *text)
{
    while (*text == ' ') {
        text++;
    }
    return text;
}

/* A number without a sign, perhaps with a fraction, in thousandths. NULL: there is none. */
static const char *take_number(const char *text, int64_t *ret_thousandths)
{
    int64_t value = 0;
    int digits = 0;
    for (; isdigit((unsigned char)*text) && digits < 13; text++, digits++) {
        value = value * 10 + (*text - '0');
    }
    if (digits == 0 || isdigit((unsigned char)*text)) {
        return NULL;
    }
    value *= 1000;
    if (*text == '.' && isdigit((unsigned char)text[1])) {
        int64_t weight = 100;
        for (text++; isdigit((unsigned char)*text); text++, weight /= 10) {
            value += weight * (*text - '0');
        }
    }
    *ret_thousandths = value;
    return text;
}

static bool parse_ago(const char *text, int64_t now_ms, int64_t *ret_ms)
{
    char duration[WHEN_TEXT_BYTES];
    size_t len = strlen(text);
    uint64_t ns;
    if (len < 4 || len >= sizeof duration || strcasecmp(text + len - 4, " ago") != 0) {
        return false;
    }
    snprintf(duration, sizeof duration, "%.*s", (int)len - 4, text);
    if (!value_parse_duration(duration, 0, &ns) || (int64_t)(ns / VALUE_MS_NS) > now_ms) {
        return false;
    }
    *ret_ms = now_ms - (int64_t)(ns / VALUE_MS_NS);
    return true;
}

/* Exactly `digits` digits, from min to max, and then `mark` unless that is NUL. */
static const char *take_field(const char *text, int digits, char mark, int min, int max,
                              int *ret_value)
{
    int value = 0;
    for (int i = 0; i < digits; i++, text++) {
        if (!isdigit((unsigned char)*text)) {
            return NULL;
        }
        value = value * 10 + (*text - '0');
    }
    if (value < min || value > max || (mark && *text != mark)) {
        return NULL;
    }
    *ret_value = value;
    return mark ? text + 1 : text;
}

/* A moment on the calendar, as far as it was written. */
struct moment {
    struct tm tm;
    int64_t ms; /* within the minute */
    bool has_date;
    int days_ago; /* without a date */
    bool has_zone;
    int east_s;
};

/* The text after the word and its spaces; NULL if it begins with something else. */
static const char *take_word(const char *text, const char *word)
{
    return strncasecmp(text, word, strlen(word)) == 0 ? skip_spaces(text + strlen(word)) : NULL;
}

/* "2026-11-28", "today", "yesterday". Returns `text` if it begins with none of them. */
static const char *take_day(const char *text, struct moment *moment)
{
    int year = 0, month = 0;
    const char *at = take_field(text, 4, '-', 1970, 9999, &year);
    at = at ? take_field(at, 2, '-', 1, 12, &month) : NULL;
    at = at ? take_field(at, 2, 0, 1, 31, &moment->tm.tm_mday) : NULL;
    if (at && !isdigit((unsigned char)*at)) {
        moment->has_date = true;
        moment->tm.tm_year = year - 1900;
        moment->tm.tm_mon = month - 1;
        return (*at == 'T' || *at == 't') && isdigit((unsigned char)at[1]) ? at + 1
                                                                           : skip_spaces(at);
    }
    at = take_word(text, "yesterday");
    moment->days_ago = at != NULL;
    at = at ? at : take_word(text, "today");
    return at ? at : text;
}

/* "9:30", "10:30:15", "10:30:15.250". NULL: something else. */
static const char *take_clock(const char *text, struct moment *moment)
{
    const char *at = take_field(text, text[1] == ':' ? 1 : 2, ':', 0, 23, &moment->tm.tm_hour);
    at = at ? take_field(at, 2, 0, 0, 59, &moment->tm.tm_min) : NULL;
    if (at && *at == ':') {
        at = isdigit((unsigned char)at[1]) && isdigit((unsigned char)at[2])
                 ? take_number(at + 1, &moment->ms)
                 : NULL;
    }
    return at && moment->ms < 60000 ? skip_spaces(at) : NULL;
}

/* "Z", "UTC", "GMT", "+01:00", "-0500". NULL: something else. */
static const char *take_zone(const char *text, struct moment *moment)
{
    int hours = 0, minutes = 0;
    const char *at;
    moment->has_zone = true;
    if (*text != '+' && *text != '-') {
        at = take_word(text, "UTC");
        at = at ? at : take_word(text, "GMT");
        return at ? at : take_word(text, "Z");
    }
    at = take_field(text + 1, 2, 0, 0, 14, &hours);
    at = at ? take_field(*at == ':' ? at + 1 : at, 2, 0, 0, 59, &minutes) : NULL;
    moment->east_s = (*text == '-' ? -1 : 1) * (hours * 3600 + minutes * 60);
    return at;
}

/* Takes the date from the present day in the moment's time zone. */
static bool fill_date(struct moment *moment, int64_t now_ms)
{
    time_t now = (time_t)(now_ms / 1000) + moment->east_s;
    struct tm today;
    if (!(moment->has_zone ? gmtime_r(&now, &today) : localtime_r(&now, &today))) {
        return false;
    }
    moment->tm.tm_year = today.tm_year;
    moment->tm.tm_mon = today.tm_mon;
    moment->tm.tm_mday = today.tm_mday - moment->days_ago;
    return true;
}

static bool parse_calendar(const char *text, int64_t now_ms, int64_t *ret_ms)
{
    struct moment moment = {.tm.tm_isdst = -1};
    const char *at = take_day(text, &moment);
    if (isdigit((unsigned char)*at)) {
        at = take_clock(at, &moment);
    }
    if (at && at != text && *at) {
        at = take_zone(at, &moment);
    }
    if (!at || at == text || *at || (!moment.has_date && !fill_date(&moment, now_ms))) {
        return false;
    }
    int day = moment.tm.tm_mday;
    time_t seconds = moment.has_zone ? timegm(&moment.tm) - moment.east_s : mktime(&moment.tm);
    if (seconds <= 0 || (moment.has_date && moment.tm.tm_mday != day)) {
        return false;
    }
    *ret_ms = (int64_t)seconds * 1000 + moment.ms;
    return true;
}

bool when_parse(const char *text, int64_t now_ms, int64_t *ret_ms)
{
    int64_t ms;
    if (*text == '@') {
        const char *end = take_number(text + 1, &ms);
        if (!end || *end || ms == 0) {
            return false;
        }
        *ret_ms = ms;
        return true;
    }
    if (strcasecmp(text, "now") == 0) {
        *ret_ms = now_ms;
        return true;
    }
    return parse_ago(text, now_ms, ret_ms) || parse_calendar(text, now_ms, ret_ms);
}
