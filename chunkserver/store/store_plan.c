#include "store_plan.h"

bool store_plan_is_large(uint64_t bulk_bytes, uint64_t length_bytes)
{
    return bulk_bytes != 0 && length_bytes > 0 && length_bytes >= bulk_bytes / 32;
}

uint64_t store_plan_bulk_min_bytes(uint64_t bulk_bytes)
{
    return bulk_bytes / 4;
}

/* A small write waits for the commit in progress. */
uint64_t store_plan_bulk_max_bytes(uint64_t bulk_bytes, bool is_contended)
{
    return is_contended ? bulk_bytes / 2 : bulk_bytes * 2;
}

static bool is_bulk(const struct store_queued *queued, uint64_t bytes)
{
    return queued->bulk_bytes != 0 && bytes > 0 &&
           bytes >= store_plan_bulk_min_bytes(queued->bulk_bytes);
}

static bool large_is_due(const struct store_queued *queued)
{
    uint64_t aim_bytes = queued->is_contended ? queued->bulk_bytes / 2 : queued->bulk_bytes;
    return queued->large_bytes >= aim_bytes || queued->is_awaited ||
           queued->idle_us >= STORE_PLAN_LINGER_US;
}

enum store_plan store_plan_next(const struct store_queued *queued)
{
    if (is_bulk(queued, queued->task_bytes)) {
        return STORE_PLAN_BULK;
    }
    if (queued->large_bytes == 0) {
        return queued->has_small ? STORE_PLAN_ORDINARY : STORE_PLAN_WAIT;
    }
    if (!large_is_due(queued)) {
        return queued->has_small ? STORE_PLAN_SMALL : STORE_PLAN_WAIT;
    }
    if (!is_bulk(queued, queued->large_bytes)) {
        return STORE_PLAN_ORDINARY;
    }
    return queued->has_small && !queued->was_overtaken ? STORE_PLAN_SMALL : STORE_PLAN_BULK;
}

/* Nothing can overtake a commit that is staged, so a small write would wait for two flushes. */
enum store_plan store_plan_ahead(const struct store_queued *queued)
{
    bool is_alone = !queued->has_small && !queued->is_contended;
    return is_alone && large_is_due(queued) && is_bulk(queued, queued->large_bytes)
               ? STORE_PLAN_AHEAD
               : STORE_PLAN_WAIT;
}
