#include "conn_limit.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <sys/param.h>

#include "common/loop/loop.h"
#include "log.h"

#define WARNING_INTERVAL_MS UINT64_C(10000)
#define WARNING_BURST       3

static _Atomic uint64_t last_count, last_max;
static atomic_bool is_near;

/* A token bucket. Bursts of connections can cross both thresholds many times a second. */
static bool may_warn(void)
{
    static _Atomic uint64_t full_at_ms;
    uint64_t now_ms = loop_now_ms();
    uint64_t next_ms = MAX(full_at_ms, now_ms) + WARNING_INTERVAL_MS;
    if (next_ms > now_ms + WARNING_BURST * WARNING_INTERVAL_MS) {
        return false;
    }
    full_at_ms = next_ms;
    return true;
}

void conn_limit_note(void *arg, uint64_t count, uint64_t max)
{
    last_count = count;
    last_max = max;
    if (count * 10 < max * 7) {
        is_near = false;
    } else if (count * 10 >= max * 8 && !atomic_exchange(&is_near, true) && may_warn()) {
        log_event(LOG_WARN, "limit_near",
                  "limit=conn_max used=%" PRIu64 " max=%" PRIu64
                  " hint=\"raise --conn-max and the limit on open files\"",
                  count, max);
    }
}

uint64_t conn_limit_count(void)
{
    return last_count;
}

uint64_t conn_limit_max(void)
{
    return last_max;
}
