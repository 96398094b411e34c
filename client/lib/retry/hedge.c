#include "hedge.h"

void hedge_init(struct hedge *hedge)
{
    hedge->saved_bytes = HEDGE_FIRST_BYTES;
}

void hedge_on_read(struct hedge *hedge, uint32_t bytes)
{
    hedge->saved_bytes += ((uint64_t)bytes + HEDGE_READ_BYTES) / HEDGE_PART;
    if (hedge->saved_bytes > HEDGE_MOST_BYTES)
        hedge->saved_bytes = HEDGE_MOST_BYTES;
}

bool hedge_take(struct hedge *hedge, uint32_t bytes)
{
    uint64_t cost_bytes = (uint64_t)bytes + HEDGE_READ_BYTES;
    if (hedge->saved_bytes < cost_bytes)
        return false;
    hedge->saved_bytes -= cost_bytes;
    return true;
}

uint64_t hedge_late_ms(uint64_t most_us, uint32_t bytes, uint32_t bytes_per_ms)
{
    if (most_us == 0)
        return HEDGE_LATE_MS + bytes / (bytes_per_ms != 0 && bytes_per_ms < HEDGE_SLOW_BYTES_PER_MS
                                            ? bytes_per_ms
                                            : HEDGE_SLOW_BYTES_PER_MS);
    uint64_t late_ms = (HEDGE_LATE_TIMES * most_us + 999) / 1000;
    return late_ms > HEDGE_LATE_MIN_MS ? late_ms : HEDGE_LATE_MIN_MS;
}
