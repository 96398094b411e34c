/*
 * schedule: the value of the policy `snapshots`, such as "24h,7d,4w". As a number it has one byte
 * for each period, the shortest in the lowest. Part of base.h. Layer 1.
 */
#ifndef BASE_SCHEDULE_H
#define BASE_SCHEDULE_H

#include <stdbool.h>
#include <stdint.h>

#define SCHEDULE_PERIODS    3U
#define SCHEDULE_TEXT_BYTES 16U
#define SCHEDULE_HINT \
    "give the numbers of hourly, daily and weekly snapshots, as in 24h,7d,4w; 1 to 200 in all"

static inline uint32_t schedule_count(uint64_t schedule, uint32_t period)
{
    return (uint8_t)(schedule >> 8 * period);
}

uint64_t schedule_period_ms(uint32_t period);
bool schedule_is_valid(uint64_t schedule);
bool schedule_parse(const char *text, uint64_t *ret_schedule);
const char *schedule_format(uint64_t schedule, char ret_text[SCHEDULE_TEXT_BYTES]);

#endif
