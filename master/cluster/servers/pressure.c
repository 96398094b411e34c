#include "pressure.h"

uint64_t pressure_wants(struct pressure *pressure, uint64_t capacity_bytes, uint64_t used_bytes,
                        uint64_t free_percent, uint64_t now_ms)
{
    uint64_t wanted = capacity_bytes / 100 * free_percent;
    uint64_t free_bytes = capacity_bytes > used_bytes ? capacity_bytes - used_bytes : 0;
    if (now_ms >= pressure->until_ms || free_bytes >= wanted) {
        pressure->given_bytes = 0;
    }
    uint64_t missing = wanted > free_bytes ? wanted - free_bytes : 0;
    return missing > pressure->given_bytes ? missing - pressure->given_bytes : 0;
}

void pressure_gave(struct pressure *pressure, uint64_t bytes, uint64_t settle_ms, uint64_t now_ms)
{
    pressure->given_bytes += bytes;
    pressure->until_ms = now_ms + settle_ms;
}
