/*
 * limit: the table of limits that can stop writes, and when to warn about one. Public header of
 * master/core/limits. Layer 5, pure.
 */
#ifndef MASTER_LIMIT_H
#define MASTER_LIMIT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum limit {
#define LIMIT(NAME, name, what, remedy) LIMIT_##NAME,
#include "limits.tbl"
#undef LIMIT
    LIMIT_COUNT,
    LIMITS_OF_TRASH = LIMIT_POLICIES + 1,
};

#define LIMIT_WARN_PERCENT  80U
#define LIMIT_CLEAR_PERCENT 70U

struct limit_use {
    uint64_t used;
    uint64_t max;
};

const char *limit_name(enum limit limit);
const char *limit_remedy(enum limit limit);
/* Rounded down, and may exceed 100. 0 if nothing is used. */
uint64_t limit_percent(struct limit_use use);
/* Keeps the fuller of the two. */
void limit_keep_fullest(struct limit_use *inout_fullest, struct limit_use use);
/* Whether a warning is in force: from LIMIT_WARN_PERCENT on, until use falls below
 * LIMIT_CLEAR_PERCENT. */
bool limit_is_near(struct limit_use use, bool was_near);
/* The detail of a refusal: the limit, its use and the remedy. */
void limit_describe(enum limit limit, struct limit_use use, char *ret_text, size_t text_bytes);

#endif
