/*
 * scatter: a range of blocks that lies in memory with a gap after each block, as the cells of one
 * part do among those of the others. Layer 1, pure.
 *
 *   | rest of a block | gap | block | gap | start of a block |
 */
#ifndef COMMON_SCATTER_H
#define COMMON_SCATTER_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "gfs_limits.h"

/* Zeroed: the bytes are contiguous. */
struct scatter {
    uint32_t skipped_bytes; /* of the first block, before the range begins */
    uint32_t gap_bytes;
};

/* The distance in memory from the first byte of the range to its byte `at`. */
static inline size_t scatter_offset(struct scatter scatter, size_t at)
{
    return at + (scatter.skipped_bytes + at) / GFS_BLOCK_SIZE_BYTES * scatter.gap_bytes;
}

/* How many of the length_bytes from `at` on are contiguous. */
static inline size_t scatter_run_bytes(struct scatter scatter, size_t at, size_t length_bytes)
{
    size_t left = GFS_BLOCK_SIZE_BYTES - (scatter.skipped_bytes + at) % GFS_BLOCK_SIZE_BYTES;
    return scatter.gap_bytes == 0 || length_bytes < left ? length_bytes : left;
}

/* Copies contiguous bytes to [at, at + length_bytes) of the range that begins at `dest`. */
static inline void scatter_copy(struct scatter scatter, uint8_t *dest, size_t at,
                                const uint8_t *source, size_t length_bytes)
{
    for (size_t done = 0; done < length_bytes;) {
        size_t bytes = scatter_run_bytes(scatter, at + done, length_bytes - done);
        memcpy(dest + scatter_offset(scatter, at + done), source + done, bytes);
        done += bytes;
    }
}

#endif
