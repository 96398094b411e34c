#include "range.h"

#include <stdbool.h>
#include <strings.h>
#include <sys/param.h>

/* False: there is no digit. A number that is too large becomes UINT64_MAX. */
static bool take_number(const char **inout_at, uint64_t *ret_value)
{
    const char *at = *inout_at;
    uint64_t value = 0;
    for (; *at >= '0' && *at <= '9'; at++) {
        uint64_t digit = (uint64_t)(*at - '0');
        value = value > (UINT64_MAX - digit) / 10 ? UINT64_MAX : value * 10 + digit;
    }
    bool has_digits = at != *inout_at;
    *inout_at = at;
    *ret_value = value;
    return has_digits;
}

enum range_result range_parse(const char *header, uint64_t size_bytes, struct range *ret_range)
{
    static const char unit[] = "bytes=";
    if (strncasecmp(header, unit, sizeof(unit) - 1) != 0) {
        return RANGE_IGNORED;
    }
    const char *at = header + sizeof(unit) - 1;
    uint64_t first;
    uint64_t last;
    bool has_first = take_number(&at, &first);
    if (*at++ != '-') {
        return RANGE_IGNORED;
    }
    bool has_last = take_number(&at, &last);
    if (*at != '\0' || (!has_first && !has_last) || (has_first && has_last && last < first)) {
        return RANGE_IGNORED;
    }
    if (!has_first) {
        first = size_bytes - MIN(last, size_bytes);
    }
    if (first >= size_bytes) {
        return RANGE_UNSATISFIABLE;
    }
    last = has_first && has_last ? MIN(last, size_bytes - 1) : size_bytes - 1;
    *ret_range = (struct range){.offset = first, .len_bytes = last - first + 1};
    return RANGE_SATISFIABLE;
}
