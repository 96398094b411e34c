/* Layer 5. */
#include "master_clock.h"

#include <stdbool.h>

#define STEP_US       2000000  /* a greater difference means that the master's clock was set */
#define SAMPLE_AGE_US 60000000 /* after which drift may exceed the delay of a reply */
#define WALL_MAX_MS   (INT64_MAX / 2000000)

void master_clock_sample(struct master_clock *clock, int64_t wall_ms, uint64_t now_us)
{
    if (wall_ms <= 0 || wall_ms > WALL_MAX_MS) {
        *clock = (struct master_clock){0};
        return;
    }
    /* The fastest reply gives the greatest offset. */
    int64_t offset_us = wall_ms * 1000 - (int64_t)now_us;
    if (clock->sampled_us == 0 || now_us - clock->sampled_us > SAMPLE_AGE_US ||
        offset_us > clock->offset_us || offset_us < clock->offset_us - STEP_US) {
        clock->offset_us = offset_us;
        clock->sampled_us = now_us;
    }
}

static bool is_far_ahead(const struct master_clock *clock, int64_t time_ns, uint64_t now_us)
{
    return time_ns / 1000 > (int64_t)now_us + clock->offset_us + STEP_US;
}

void master_clock_observe(struct master_clock *clock, int64_t time_ns, uint64_t now_us)
{
    if (time_ns > clock->latest_ns && !is_far_ahead(clock, time_ns, now_us)) {
        clock->latest_ns = time_ns;
    }
}

int64_t master_clock_stamp(struct master_clock *clock, uint64_t now_us)
{
    if (clock->sampled_us == 0) {
        return 0;
    }
    /* Whole milliseconds, as the master's: its nanoseconds only count changes. */
    int64_t now_ns = ((int64_t)now_us + clock->offset_us) / 1000 * 1000000;
    bool follows = clock->latest_ns >= now_ns && !is_far_ahead(clock, clock->latest_ns, now_us);
    clock->latest_ns = follows ? clock->latest_ns + 1 : now_ns;
    return clock->latest_ns;
}
