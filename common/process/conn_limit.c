#include "conn_limit.h"

#include <inttypes.h>
#include <stdatomic.h>

#include "log.h"

static _Atomic uint64_t last_count, last_max;
static atomic_bool is_near;

void conn_limit_note(void *arg, uint64_t count, uint64_t max)
{
    last_count = count;
    last_max = max;
    if (count * 10 < max * 7) {
        is_near = false;
    } else if (count * 10 >= max * 8 && !atomic_exchange(&is_near, true)) {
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
