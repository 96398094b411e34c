#include "repair_impl.h"

#define WAIT_COUNTS_MS 1000u /* after its end */

static enum repair_limit limited_by(const struct repair *repair, const struct repair_view *view)
{
    uint32_t counts[REPAIR_LIMITS] = {0};
    enum repair_limit most = REPAIR_LIMIT_NONE;
    bool is_full = repair->copy_count - repair->running[REPAIR_SURPLUS] >= view->limits.copies_max;
    for (uint32_t i = 0; i < repair->copy_count; i++) {
        const struct repair_copy *copy = &repair->copies[i];
        if (copy->state == REPAIR_TRIMMING) {
            continue;
        }
        enum repair_limit limit = is_full ? REPAIR_LIMIT_COPIES : REPAIR_LIMIT_HARDWARE;
        if (copy->waited_for != REPAIR_LIMIT_NONE &&
            view->now_ms < copy->waited_until_ms + WAIT_COUNTS_MS) {
            limit = copy->waited_for;
        }
        if (++counts[limit] > counts[most]) {
            most = limit;
        }
    }
    return most;
}

/* Every copy that is left has just failed, or has no source or target. */
static bool all_blocked(const struct repair_status *status)
{
    uint64_t ready = 0, parked = 0;
    for (int cls = 0; cls < REPAIR_BALANCE; cls++) {
        ready += status->queued[cls] - status->parked[cls];
        parked += status->parked[cls];
    }
    return status->copy_count == 0 && ready == 0 && parked > 0;
}

/* The longer of two: for the bytes, and for the chunks, of which each takes its time. */
static uint64_t eta_s(struct repair *repair, const struct repair_view *view,
                      const struct repair_status *status)
{
    uint64_t rate = status->rate != 0 ? status->rate : repair_expected_rate(view);
    uint64_t chunk_rate = repair_meter_rate(&repair->copies_ended, view->now_ms);
    if (status->left_chunks == 0) {
        return 0;
    }
    if ((rate == 0 && chunk_rate == 0) || all_blocked(status) ||
        shortage_blocked_chunks(&status->shortages) > 0) {
        return REPAIR_ETA_UNKNOWN;
    }
    uint64_t bytes_s = rate != 0 ? status->left_bytes / rate : 0;
    uint64_t chunks_s = chunk_rate != 0 ? status->left_chunks * 1000 / chunk_rate : 0;
    return (bytes_s > chunks_s ? bytes_s : chunks_s) + 1;
}

void repair_status(struct repair *repair, const struct repair_view *view,
                   struct repair_status *ret_status)
{
    *ret_status = (struct repair_status){
        .lost = repair->counted.lost,
        .awaited = repair->counted.awaited,
        .shortages = repair->counted.shortages,
        .copy_count = repair->copy_count,
        .copies = repair->copies,
        .totals = repair->totals,
        .rate = repair_cap_rate(view, repair_meter_rate(&repair->bytes, view->now_ms)),
        .limited_by = limited_by(repair, view),
        .memory_bytes = slab_memory_bytes(&repair->queue.entries) +
                        index_memory_bytes(&repair->queue.by_handle),
    };
    for (int cls = 0; cls < REPAIR_CLASSES; cls++) {
        ret_status->parked[cls] = repair->queue.parked[cls].count + repair->counted.no_target[cls];
        ret_status->queued[cls] = repair->queue.ready[cls].count + ret_status->parked[cls];
        ret_status->chunks[cls] = repair->counted.chunks[cls];
        ret_status->bytes[cls] = repair->counted.bytes[cls];
        if (cls < REPAIR_BALANCE) {
            ret_status->left_chunks += repair->counted.chunks[cls];
            ret_status->left_bytes += repair->counted.bytes[cls];
        }
    }
    for (uint32_t i = 0; i < repair->copy_count; i++) {
        uint64_t bytes = repair->copies[i].bytes;
        ret_status->left_bytes -= bytes < ret_status->left_bytes ? bytes : ret_status->left_bytes;
    }
    ret_status->eta_s = eta_s(repair, view, ret_status);
}
