#include "report_pace.h"

#include <assert.h>

#include "common/base/base.h"

#define MESSAGE_REPLICAS 100U /* a message itself costs about as much as these */
#define REPLICA_GUESS_NS 1000U
#define REPLICA_MAX_NS   5000U /* beyond this, the process was stalled */
#define BURST_US         6000U /* of parts in a row */
#define REST_PART        3U    /* of a part's time, which other work gets after it */
#define SMOOTHING        32U

/* Of the loop's time, for applying the parts. Receiving them adds up to a third as much. */
static const uint32_t SHARE_PERCENT[REPORT_CLASSES] = {
    [REPORT_CLASS_FIRST] = 65,
    [REPORT_CLASS_REPEATED] = 25,
    [REPORT_CLASS_ROLLING] = 1,
};

static uint64_t replica_ns(const struct report_pace *pace)
{
    return pace->replica_ns != 0 ? pace->replica_ns : REPLICA_GUESS_NS;
}

static uint64_t turn_us(enum report_class cls, uint64_t chunks, uint64_t each_ns)
{
    uint64_t cost_ns = (min_u64(chunks, REPORT_PART_CHUNKS) + MESSAGE_REPLICAS) * each_ns;
    return cost_ns * 100 / SHARE_PERCENT[cls] / 1000;
}

void report_pace_measure(struct report_pace *pace, size_t replicas, uint64_t took_us,
                         uint64_t now_us)
{
    uint64_t sample_ns = min_u64(took_us * 1000 / (replicas + MESSAGE_REPLICAS), REPLICA_MAX_NS);
    pace->replica_ns = (replica_ns(pace) * (SMOOTHING - 1) + sample_ns) / SMOOTHING + 1;
    uint64_t cost_us = sample_ns * (replicas + MESSAGE_REPLICAS) / 1000;
    pace->rested_us = max_u64(pace->rested_us + cost_us, now_us) + cost_us / REST_PART;
}

bool report_pace_is_behind(const struct report_pace *pace, size_t replicas, uint64_t now_us)
{
    return replicas > MESSAGE_REPLICAS && pace->rested_us > now_us + BURST_US / REST_PART;
}

uint32_t report_pace_book(struct report_pace *pace, enum report_class cls, uint64_t chunks,
                          size_t server_count, uint64_t now_us)
{
    assert(cls < REPORT_CLASSES && server_count > 0);
    /* A server that keeps registering books turns that it never uses. */
    uint64_t latest_us = now_us + server_count * turn_us(cls, REPORT_PART_CHUNKS, REPLICA_MAX_NS);
    uint64_t at_us = min_u64(max_u64(pace->booked_until_us[cls], now_us), latest_us);
    pace->booked_until_us[cls] = at_us + turn_us(cls, chunks, replica_ns(pace));
    return (uint32_t)((at_us - now_us) / 1000);
}
