#include "config_value.h"

#include <ctype.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/masters/masters.h"
#include "config_int.h"

#define ACCOUNT_BYTES 4096

struct time_unit {
    const char *unit; /* as in the option tables */
    uint64_t ns;
    const char *name;
};

static bool __attribute__((format(printf, 2, 3))) refuse(char *ret_reason, const char *fmt, ...)
{
    va_list args;

    va_start(args, fmt);
    vsnprintf(ret_reason, CONFIG_REASON_BYTES, fmt, args);
    va_end(args);
    return false;
}

static bool has_unit(const struct config_option *option, const char *unit)
{
    return option->unit && strcmp(option->unit, unit) == 0;
}

static bool ends_with(const char *text, const char *end)
{
    return text && strlen(text) >= strlen(end) &&
           strcmp(text + strlen(text) - strlen(end), end) == 0;
}

bool config_value_is_path(const struct config_option *option)
{
    return has_unit(option, "DIR") || has_unit(option, "FILE");
}

/* NULL if the option is not a duration. */
static const struct time_unit *time_unit_of(const struct config_option *option)
{
    static const struct time_unit units[] = {{"S", VALUE_SECOND_NS, "seconds"},
                                             {"MS", VALUE_MS_NS, "milliseconds"},
                                             {"US", VALUE_US_NS, "microseconds"},
                                             {"NS", 1, "nanoseconds"}};

    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
        if (has_unit(option, units[i].unit)) {
            return &units[i];
        }
    }
    return NULL;
}

static bool parse_duration(const struct time_unit *unit, const char *text, uint64_t *ret_value,
                           char *ret_reason)
{
    uint64_t ns;

    if (!value_parse_duration(text, unit->ns, &ns)) {
        return refuse(ret_reason, "is not a duration; write it as %s, or as a number of %s",
                      unit->ns < VALUE_SECOND_NS ? "500ms, 5s or 2m" : VALUE_DURATION_FORMS,
                      unit->name);
    }
    if (ns % unit->ns != 0) {
        return refuse(ret_reason, "is not a whole number of %s", unit->name);
    }
    *ret_value = ns / unit->ns;
    return true;
}

static bool parse_number(const struct config_option *option, const char *text, uint64_t *ret_value,
                         char *ret_reason)
{
    const struct time_unit *unit = time_unit_of(option);
    char digits[VALUE_TEXT_BYTES];

    if (unit) {
        return parse_duration(unit, text, ret_value, ret_reason);
    }
    if (config_is_size(option) && ends_with(option->name, "_rate")) {
        return value_parse_rate(text, ret_value) ||
               refuse(ret_reason, "is not a rate; write it as " VALUE_RATE_FORMS);
    }
    if (config_is_size(option)) {
        return value_parse_size(text, ret_value) ||
               refuse(ret_reason, "is not a size; write it as " VALUE_SIZE_FORMS);
    }
    if (has_unit(option, "PERCENT") && ends_with(text, "%") && strlen(text) < sizeof(digits)) {
        snprintf(digits, sizeof(digits), "%.*s", (int)strlen(text) - 1, text);
        text = digits;
    }
    return value_parse_count(text, ret_value) || refuse(ret_reason, "is not a whole number");
}

static bool refuse_range(const struct config_option *option, char *ret_reason)
{
    const struct time_unit *unit = time_unit_of(option);
    char range[CONFIG_VALUE_TEXT_BYTES], min[VALUE_TEXT_BYTES], max[VALUE_TEXT_BYTES];

    config_range(option, range);
    if (!unit) {
        return refuse(ret_reason, "is out of range: %s", range);
    }
    value_format_duration(option->min * unit->ns, min);
    value_format_duration(option->max * unit->ns, max);
    return refuse(ret_reason, "is out of range: %s %s (%s to %s)", range, unit->name, min, max);
}

static bool set_number(const struct config_option *option, uint64_t *field, const char *text,
                       char *ret_reason)
{
    uint64_t value = 0;

    if (option->default_text && strcmp(option->default_text, CONFIG_AUTO_TEXT) == 0 &&
        strcasecmp(text, CONFIG_AUTO_TEXT) == 0) {
        *field = CONFIG_AUTO;
        return true;
    }
    if (!parse_number(option, text, &value, ret_reason)) {
        return false;
    }
    if ((option->min || option->max) && (value < option->min || value > option->max)) {
        return refuse_range(option, ret_reason);
    }
    if (option->type == CONFIG_POWER && (value & (value - 1))) {
        return refuse(ret_reason, "is not a power of two, such as 4M or 64MiB");
    }
    *field = value;
    return true;
}

/* Finds the text among the words of the option's unit, "a|b", in any letter case. */
static bool find_word(const struct config_option *option, const char *text, unsigned *ret_place)
{
    const char *word;
    size_t len = 0;

    for (unsigned place = 0; (word = config_word(option, place, &len)); place++) {
        if (islower((unsigned char)*word) && strlen(text) == len &&
            strncasecmp(text, word, len) == 0) {
            *ret_place = place;
            return true;
        }
    }
    return false;
}

/* Replaces the leading ~ or ~USER. Returns heap memory, or NULL if there is no such home. */
static char *expand_home(const char *path)
{
    size_t len = strcspn(path, "/");
    const char *home = len == 1 ? getenv("HOME") : NULL;
    char buffer[ACCOUNT_BYTES], user[CONFIG_VALUE_TEXT_BYTES], *expanded;
    struct passwd account, *found = NULL;

    if (!home || !*home) {
        snprintf(user, sizeof(user), "%.*s", (int)len - 1, path + 1);
        int error = *user ? getpwnam_r(user, &account, buffer, sizeof(buffer), &found)
                          : getpwuid_r(geteuid(), &account, buffer, sizeof(buffer), &found);
        home = !error && found ? found->pw_dir : NULL;
    }
    return home && asprintf(&expanded, "%s%s", home, path + len) >= 0 ? expanded : NULL;
}

/* Returns the form that the program sees, on the heap, or NULL with a reason. */
static char *normalize(const struct config_option *option, const char *text, char *ret_reason)
{
    /* A path that exists as written may hold data, so it keeps its meaning. */
    bool in_home = config_value_is_path(option) && *text == '~' && access(text, F_OK) != 0;
    char *copy = in_home ? expand_home(text) : strdup(text);
    unsigned place;

    if (!copy) {
        refuse(ret_reason, in_home ? "names an unknown home directory; write the full path"
                                   : "does not fit in memory");
        return NULL;
    }
    if (ends_with(option->unit, ",...")) {
        value_trim_list(copy);
    }
    if (has_unit(option, "MEDIUM") || find_word(option, copy, &place)) {
        for (char *at = copy; *at; at++) {
            *at = (char)tolower((unsigned char)*at);
        }
    }
    return copy;
}

static bool check_text(const struct config_option *option, const char *text, char *ret_reason)
{
    bool may_be_empty = option->default_text && !option->default_text[0];
    size_t len = strlen(text);

    if (option->type == CONFIG_ADDR && !(len == 0 ? may_be_empty : addr_is_valid(text))) {
        return refuse(ret_reason, "is not an address: HOST:PORT");
    }
    if (option->max && (len < option->min || len > option->max)) {
        return refuse(ret_reason, "has %zu bytes: %" PRIu64 " to %" PRIu64 " are allowed", len,
                      option->min, option->max);
    }
    if (option->type == CONFIG_ADDRS && !(len == 0 ? may_be_empty : masters_is_valid(text))) {
        return refuse(ret_reason, "is not an address, or a list of up to %u: HOST:PORT,HOST:PORT",
                      MASTERS_MAX);
    }
    return true;
}

static bool set_text(const struct config_option *option, char **field, const char *text,
                     char *ret_reason)
{
    char *copy = normalize(option, text, ret_reason);

    if (!copy || !check_text(option, copy, ret_reason)) {
        free(copy);
        return false;
    }
    free(*field);
    *field = copy;
    return true;
}

bool config_value_set(void *values, const struct config_option *option, const char *text,
                      char ret_reason[CONFIG_REASON_BYTES])
{
    void *field = (char *)values + option->offset;

    switch (option->type) {
    case CONFIG_STRING:
    case CONFIG_SECRET:
    case CONFIG_ADDR:
    case CONFIG_ADDRS:
        return set_text(option, field, text, ret_reason);
    case CONFIG_LEVEL:
        return log_level_parse(text, field) ||
               refuse(ret_reason, "is not debug, info, warn or error");
    case CONFIG_CHOICE:
        return find_word(option, text, field) || refuse(ret_reason, "is none of %s", option->unit);
    case CONFIG_BOOL:
        return value_parse_bool(text, field) || refuse(ret_reason, "is neither true nor false");
    case CONFIG_U64:
    case CONFIG_SIZE:
    case CONFIG_POWER:
        return set_number(option, field, text, ret_reason);
    }
    return false;
}
