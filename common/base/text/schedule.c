#include "schedule.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define COUNT_MAX  200U /* leaves room for named snapshots */
#define SEPARATORS ", "

static const char LETTERS[SCHEDULE_PERIODS] = {'h', 'd', 'w'};

uint64_t schedule_period_ms(uint32_t period)
{
    static const uint64_t HOURS[SCHEDULE_PERIODS] = {1, 24, 168};
    return HOURS[period] * 3600 * 1000;
}

bool schedule_is_valid(uint64_t schedule)
{
    uint32_t sum = 0;
    for (uint32_t period = 0; period < SCHEDULE_PERIODS; period++) {
        sum += schedule_count(schedule, period);
    }
    return sum > 0 && sum <= COUNT_MAX && schedule >> 8 * SCHEDULE_PERIODS == 0;
}

bool schedule_parse(const char *text, uint64_t *ret_schedule)
{
    uint64_t schedule = 0;
    for (text += strspn(text, SEPARATORS); *text != '\0'; text += strspn(text, SEPARATORS)) {
        char *end = NULL;
        uint64_t count = strtoull(text, &end, 10);
        const char *letter = memchr(LETTERS, tolower((unsigned char)*end), sizeof(LETTERS));
        if (!isdigit((unsigned char)*text) || letter == NULL || count > COUNT_MAX ||
            schedule_count(schedule, (uint32_t)(letter - LETTERS)) != 0) {
            return false;
        }
        schedule |= count << 8 * (letter - LETTERS);
        text = end + 1;
    }
    if (!schedule_is_valid(schedule)) {
        return false;
    }
    *ret_schedule = schedule;
    return true;
}

const char *schedule_format(uint64_t schedule, char ret_text[SCHEDULE_TEXT_BYTES])
{
    ret_text[0] = '\0';
    for (uint32_t period = 0; period < SCHEDULE_PERIODS; period++) {
        size_t at = strlen(ret_text);
        if (schedule_count(schedule, period) > 0) {
            (void)snprintf(ret_text + at, SCHEDULE_TEXT_BYTES - at, "%s%u%c", at > 0 ? "," : "",
                           schedule_count(schedule, period), LETTERS[period]);
        }
    }
    return ret_text;
}
