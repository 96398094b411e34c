#include "number.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "gfs_limits.h"

bool number_parse_u64(const char *text, char **ret_end, uint64_t *ret_value)
{
    if (*text < '0' || *text > '9')
        return false;
    errno = 0;
    unsigned long long value = strtoull(text, ret_end, 10);
    if (errno)
        return false;
    *ret_value = value;
    return true;
}

bool number_parse_size(const char *text, uint64_t *ret_bytes)
{
    static const char suffixes[] = "KMGT";
    char *end;
    uint64_t value;
    if (!number_parse_u64(text, &end, &value))
        return false;
    unsigned shift = 0;
    if (*end) {
        const char *suffix = strchr(suffixes, toupper((unsigned char)*end));
        if (!suffix || end[1])
            return false;
        shift = 10 * (unsigned)(suffix - suffixes + 1);
    }
    if (value > UINT64_MAX >> shift)
        return false;
    *ret_bytes = value << shift;
    return true;
}

bool number_parse_goal(const char *text, uint32_t *ret_goal)
{
    char *end;
    uint64_t goal;
    if (!number_parse_u64(text, &end, &goal) || *end || goal < 1 || goal > GFS_GOAL_MAX)
        return false;
    *ret_goal = (uint32_t)goal;
    return true;
}
