#include "report.h"

#include "master/core/tables/tables.h"

enum report_verdict report_judge(const struct report_chunk *chunk,
                                 const struct report_replica *replica, uint32_t epoch)
{
    if (!chunk->known) {
        return chunk->never_given ? REPORT_IMPOSSIBLE : REPORT_UNKNOWN;
    }
    if (chunk->released) {
        return REPORT_RELEASED;
    }
    if (replica->incoming) {
        return REPORT_INCOMING;
    }
    if (replica->version < chunk->version) {
        return REPORT_STALE;
    }
    uint32_t given_in = replica->version >> LEASE_EPOCH_SHIFT;
    if (given_in > epoch) {
        return REPORT_IMPOSSIBLE;
    }
    if (replica->corrupt) {
        return REPORT_CORRUPT;
    }
    if (replica->length_bytes < chunk->length_bytes) {
        return chunk->leased ? REPORT_EARLY : REPORT_CORRUPT;
    }
    if (replica->version > chunk->version && given_in < chunk->lost_epoch) {
        return REPORT_BELIEVE;
    }
    return REPORT_OK;
}
