#include <string.h>

#include "repair_impl.h"

/* How much a bucket may save up. A busy server: half a second's worth, since a slice waits for both
 * source and target, and each would lose its unused rate meanwhile. An idle one: a fifth of a
 * second's, to avoid a burst at the start. */
#define SAVED_PART      2
#define SAVED_IDLE_PART 5
#define IDLE_AFTER_MS   1000u

uint64_t repair_bucket_due(struct repair_bucket *bucket, uint64_t rate, uint64_t now_ms)
{
    if (rate == 0) {
        *bucket = (struct repair_bucket){.at_ms = now_ms};
        return now_ms;
    }
    if (now_ms > bucket->at_ms) {
        uint64_t passed_ms = now_ms - bucket->at_ms;
        uint64_t part = passed_ms < IDLE_AFTER_MS ? SAVED_PART : SAVED_IDLE_PART;
        int64_t most = (int64_t)(rate / part) + 1;
        /* At most a minute counts: that fills the bucket from any debt that a slice can make. */
        int64_t more = (int64_t)(rate * (passed_ms < 60000 ? passed_ms : 60000) / 1000);
        if (more > 0) {
            bucket->bytes = bucket->bytes + more < most ? bucket->bytes + more : most;
            bucket->at_ms = now_ms;
        }
    }
    if (bucket->bytes > 0) {
        return now_ms;
    }
    return now_ms + (uint64_t)(-bucket->bytes) * 1000 / rate + 1;
}

uint64_t repair_bucket_debt_ms(const struct repair_bucket *bucket, uint64_t rate, uint64_t now_ms)
{
    struct repair_bucket now = *bucket;
    return repair_bucket_due(&now, rate, now_ms) - now_ms;
}

/* Clears what is older than a minute. */
static void meter_move(struct repair_meter *meter, uint64_t now_s)
{
    if (now_s - meter->at_s >= REPAIR_METER_S) {
        memset(meter->seconds, 0, sizeof(meter->seconds));
        meter->from_s = now_s;
    } else {
        for (uint64_t s = meter->at_s + 1; s <= now_s; s++) {
            meter->seconds[s % REPAIR_METER_S] = 0;
        }
    }
    meter->at_s = now_s;
}

static uint64_t meter_sum(const struct repair_meter *meter)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < REPAIR_METER_S; i++) {
        sum += meter->seconds[i];
    }
    return sum;
}

void repair_meter_add(struct repair_meter *meter, uint64_t bytes, uint64_t now_ms)
{
    uint64_t now_s = now_ms / 1000;
    meter_move(meter, now_s);
    if (meter_sum(meter) == 0) {
        meter->from_s = now_s;
    }
    meter->seconds[now_s % REPAIR_METER_S] += bytes;
}

uint64_t repair_meter_rate(struct repair_meter *meter, uint64_t now_ms)
{
    uint64_t now_s = now_ms / 1000;
    meter_move(meter, now_s);
    uint64_t span_s = now_s - meter->from_s + 1;
    return meter_sum(meter) / (span_s < REPAIR_METER_S ? span_s : REPAIR_METER_S);
}
