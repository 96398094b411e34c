/* number: counts, sizes and goals as people write them. False: the text is invalid. */
#ifndef GFSCTL_NUMBER_H
#define GFSCTL_NUMBER_H

#include <stdbool.h>
#include <stdint.h>

/* The digits at its beginning. */
bool number_parse_u64(const char *text, char **ret_end, uint64_t *ret_value);
/* "64M" or "67108864"; K M G T are powers of 1024. */
bool number_parse_size(const char *text, uint64_t *ret_bytes);
/* 1 to GFS_GOAL_MAX */
bool number_parse_goal(const char *text, uint32_t *ret_goal);

#endif
