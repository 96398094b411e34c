#include "push_pace.h"

#define PUSH_PACE_PART_MS           4u /* delay allowed per hop */
#define PUSH_PACE_SLOW_BYTES_PER_MS 1049u

void push_pace_note(struct push_pace *pace, uint32_t bytes, uint64_t took_ms)
{
    uint64_t rate = bytes / (took_ms > 0 ? took_ms : 1);
    if (bytes < PUSH_PACE_PART_MIN_BYTES)
        return; /* too small: latency dominates its time */
    if (pace->bytes_per_ms != 0)
        rate = ((uint64_t)pace->bytes_per_ms * 3 + rate) / 4;
    pace->bytes_per_ms = (uint32_t)rate;
}

bool push_pace_is_slow(const struct push_pace *pace)
{
    return pace->bytes_per_ms < PUSH_PACE_SLOW_BYTES_PER_MS;
}

uint32_t push_pace_part_bytes(const struct push_pace *pace)
{
    uint64_t wanted = (uint64_t)pace->bytes_per_ms * PUSH_PACE_PART_MS;
    uint32_t part_bytes = PUSH_PACE_PART_MIN_BYTES;
    while (part_bytes < PUSH_PACE_PART_MAX_BYTES && part_bytes * 2 <= wanted)
        part_bytes *= 2;
    return part_bytes;
}
