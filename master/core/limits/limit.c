#include "limit.h"

#include <inttypes.h>
#include <stdio.h>

static const struct {
    const char *name, *what, *remedy;
} ROWS[LIMIT_COUNT] = {
#define LIMIT(NAME, name, what, remedy) {#name, what, remedy},
#include "limits.tbl"
#undef LIMIT
};

const char *limit_name(enum limit limit)
{
    return ROWS[limit].name;
}

const char *limit_remedy(enum limit limit)
{
    return ROWS[limit].remedy;
}

uint64_t limit_percent(struct limit_use use)
{
    if (use.max == 0) {
        return use.used > 0 ? 100 : 0;
    }
    unsigned __int128 percent = (unsigned __int128)use.used * 100 / use.max;
    return percent < UINT64_MAX ? (uint64_t)percent : UINT64_MAX;
}

void limit_keep_fullest(struct limit_use *inout_fullest, struct limit_use use)
{
    if (inout_fullest->used == 0 || limit_percent(use) > limit_percent(*inout_fullest)) {
        *inout_fullest = use;
    }
}

bool limit_is_near(struct limit_use use, bool was_near)
{
    return limit_percent(use) >= (was_near ? LIMIT_CLEAR_PERCENT : LIMIT_WARN_PERCENT);
}

void limit_describe(enum limit limit, struct limit_use use, char *ret_text, size_t text_bytes)
{
    snprintf(ret_text, text_bytes, "limit %s: %" PRIu64 " of %" PRIu64 " %s are in use; %s",
             ROWS[limit].name, use.used, use.max, ROWS[limit].what, ROWS[limit].remedy);
}
