#include "value.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define BLANKS   " \t"
#define DIGITS   "0123456789"
#define LETTERS  "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZµμ"
#define PREFIXES "KMGTPE"

#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

/* A decimal number and the letters that follow it. */
struct term {
    uint64_t whole;
    const char *fraction, *unit;
    size_t fraction_len, unit_len;
};

/* Largest first. The first name is the one that is printed. */
static const struct {
    uint64_t ns;
    const char *names[6];
} time_units[] = {
    {604800 * VALUE_SECOND_NS, {"w", "week", "weeks"}},
    {86400 * VALUE_SECOND_NS, {"d", "day", "days"}},
    {3600 * VALUE_SECOND_NS, {"h", "hr", "hrs", "hour", "hours"}},
    {60 * VALUE_SECOND_NS, {"m", "min", "mins", "minute", "minutes"}},
    {VALUE_SECOND_NS, {"s", "sec", "secs", "second", "seconds"}},
    {VALUE_MS_NS, {"ms", "msec", "millisecond", "milliseconds"}},
    {VALUE_US_NS, {"us", "µs", "μs", "microsecond", "microseconds"}},
    {1, {"ns"}},
};

static bool is_word(const char *text, size_t len, const char *word)
{
    return word && strlen(word) == len && strncasecmp(text, word, len) == 0;
}

/* Returns the text after the term and its trailing blanks, or NULL if there is no number. */
static const char *take_term(const char *at, struct term *ret_term)
{
    struct term term = {0};

    at += strspn(at, BLANKS);
    if (!isdigit((unsigned char)*at)) {
        return NULL;
    }
    for (; isdigit((unsigned char)*at); at++) {
        if (__builtin_mul_overflow(term.whole, 10, &term.whole) ||
            __builtin_add_overflow(term.whole, *at - '0', &term.whole)) {
            return NULL;
        }
    }
    if (*at == '.' && isdigit((unsigned char)at[1])) {
        term.fraction = at + 1;
        term.fraction_len = strspn(term.fraction, DIGITS);
        at = term.fraction + term.fraction_len;
    }
    term.unit = at + strspn(at, BLANKS);
    term.unit_len = strspn(term.unit, LETTERS);
    at = term.unit + term.unit_len;
    *ret_term = term;
    return at + strspn(at, BLANKS);
}

/* The number times `factor`, rounded down, without floating point. REQUIRES: factor <= 2^60. */
static bool scale(const struct term *term, uint64_t factor, uint64_t *ret_value)
{
    uint64_t part = 0, value;

    for (size_t i = term->fraction_len; i-- > 0;) {
        part = ((uint64_t)(term->fraction[i] - '0') * factor + part) / 10;
    }
    if (__builtin_mul_overflow(term->whole, factor, &value) ||
        __builtin_add_overflow(value, part, &value)) {
        return false;
    }
    *ret_value = value;
    return true;
}

/* Bytes in the term's unit; 0 if it is not a unit of size. */
static uint64_t size_factor(const struct term *term)
{
    const char *unit = term->unit;
    size_t len = term->unit_len;
    uint64_t base = 0, factor = 1;

    if (len == 0 || is_word(unit, len, "B") || is_word(unit, len, "byte") ||
        is_word(unit, len, "bytes")) {
        return 1;
    }
    const char *prefix = strchr(PREFIXES, toupper((unsigned char)*unit));
    if (len == 1 || is_word(unit + 1, len - 1, "i") || is_word(unit + 1, len - 1, "iB")) {
        base = 1024;
    } else if (is_word(unit + 1, len - 1, "B")) {
        base = 1000;
    }
    if (!prefix) {
        return 0;
    }
    for (size_t smaller = strlen(prefix); smaller <= strlen(PREFIXES); smaller++) {
        factor *= base;
    }
    return factor;
}

static bool term_to_size(const struct term *term, uint64_t *ret_bytes)
{
    uint64_t factor = size_factor(term);

    /* "1.000" bytes is a thousand in many countries. */
    return factor != 0 && !(factor == 1 && term->fraction) && scale(term, factor, ret_bytes);
}

bool value_parse_count(const char *text, uint64_t *ret_count)
{
    struct term term;
    const char *end = take_term(text, &term);

    return end && !*end && !term.fraction &&
           (term.unit_len == 0 || (term.unit_len == 1 && strchr("KMGTkmgt", *term.unit))) &&
           term_to_size(&term, ret_count);
}

bool value_parse_size(const char *text, uint64_t *ret_bytes)
{
    struct term term;
    const char *end = take_term(text, &term);

    return end && !*end && term_to_size(&term, ret_bytes);
}

bool value_parse_rate(const char *text, uint64_t *ret_bytes_per_s)
{
    static const char *const endings[] = {"", "/s", "/sec", "per second", "a second"};
    struct term term;
    const char *end = take_term(text, &term);

    if (!end || (term.unit_len == 2 && isupper((unsigned char)*term.unit) && term.unit[1] == 'b')) {
        return false;
    }
    for (size_t i = 0; i < COUNT_OF(endings); i++) {
        size_t len = strlen(endings[i]);

        if (strncasecmp(end, endings[i], len) == 0 && !end[len + strspn(end + len, BLANKS)]) {
            return term_to_size(&term, ret_bytes_per_s);
        }
    }
    return false;
}

/* Nanoseconds in the term's unit; 0 if it is not a unit of time. */
static uint64_t time_factor(const struct term *term)
{
    if (term->unit_len == 1 && *term->unit == 'M') {
        return 0;
    }
    for (size_t i = 0; i < COUNT_OF(time_units); i++) {
        for (size_t name = 0; name < COUNT_OF(time_units[i].names); name++) {
            if (is_word(term->unit, term->unit_len, time_units[i].names[name])) {
                return time_units[i].ns;
            }
        }
    }
    return 0;
}

bool value_parse_duration(const char *text, uint64_t bare_ns, uint64_t *ret_ns)
{
    uint64_t sum = 0, previous = UINT64_MAX;
    struct term term;
    const char *at = take_term(text, &term);

    if (at && !*at && term.unit_len == 0) {
        return bare_ns != 0 && scale(&term, bare_ns, ret_ns);
    }
    for (; at; at = take_term(at, &term)) {
        uint64_t factor = time_factor(&term), ns;

        if (factor == 0 || factor >= previous || !scale(&term, factor, &ns) ||
            __builtin_add_overflow(sum, ns, &sum)) {
            return false;
        }
        if (!*at) {
            *ret_ns = sum;
            return true;
        }
        previous = factor;
    }
    return false;
}

bool value_parse_bool(const char *text, bool *ret_value)
{
    static const char *const words[] = {"false", "true", "no", "yes", "0", "1", "off", "on"};

    for (size_t i = 0; i < COUNT_OF(words); i++) {
        if (strcasecmp(text, words[i]) == 0) {
            *ret_value = i % 2 == 1;
            return true;
        }
    }
    return false;
}

void value_trim_list(char *text)
{
    char *to = text;

    for (const char *at = text; *at;) {
        size_t blanks = strspn(at, BLANKS);

        if (blanks && (to == text || to[-1] == ',' || at[blanks] == ',' || !at[blanks])) {
            at += blanks;
        } else {
            *to++ = *at++;
        }
    }
    *to = '\0';
}

void value_format_size(uint64_t bytes, char ret_text[VALUE_TEXT_BYTES])
{
    static const char *const suffixes[] = {"", "K", "M", "G", "T"};
    size_t i = 0;

    for (; bytes != 0 && bytes % 1024 == 0 && i + 1 < COUNT_OF(suffixes); i++) {
        bytes /= 1024;
    }
    snprintf(ret_text, VALUE_TEXT_BYTES, "%" PRIu64 "%s", bytes, suffixes[i]);
}

void value_format_duration(uint64_t ns, char ret_text[VALUE_TEXT_BYTES])
{
    size_t i = 1; /* days read better than weeks */

    while (ns % time_units[i].ns != 0) {
        i++;
    }
    snprintf(ret_text, VALUE_TEXT_BYTES, "%" PRIu64 "%s", ns / time_units[i].ns,
             ns == 0 ? "s" : time_units[i].names[0]);
}

bool value_parse_switch(const char *text, uint64_t *ret_value)
{
    bool is_on = false;
    if (!value_parse_bool(text, &is_on)) {
        return false;
    }
    *ret_value = is_on;
    return true;
}
