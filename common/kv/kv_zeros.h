/*
 * kv_zeros: writes zeros ahead of a log that gets many small synced writes. A sync within them does
 * not have to allocate a block or write the inode. Private to kv. Layer 4.
 */
#ifndef COMMON_KV_ZEROS_H
#define COMMON_KV_ZEROS_H

#include <stdbool.h>
#include <stdint.h>

#define KV_LOG_RECORD_MIN_BYTES 19U /* the headers of a fragment and of a batch */

/* Positions count the bytes that a database has logged, and may be too low. It starts zeroed. */
struct kv_zeros {
    uint64_t from, end; /* of the last look at the log, and of the zeros that it added */
    uint32_t syncs;     /* since then */
    bool has_begun;
};

/* After each synced write. True: call kv_zeros_write. */
bool kv_zeros_are_due(struct kv_zeros *zeros, uint64_t position);
/* Extends the newest log to a multiple of KV_LOG_STEP_BYTES, if it can. REQUIRES: no write is
 * running. */
void kv_zeros_write(struct kv_zeros *zeros, const char *path, uint64_t position);

#endif
