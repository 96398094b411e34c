/*
 * Self-checksummed test data, for the simulator and the chaos test. A record that ends with its own
 * CRC-32C has the same CRC whatever it holds. Overwriting it therefore leaves the CRC of its block
 * unchanged, and code that compares CRCs misses the write.
 */
#ifndef TESTS_SIM_CHECKSUMMED_H
#define TESTS_SIM_CHECKSUMMED_H

#include <assert.h>
#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/crc.h"
#include "gfs_limits.h"

#define CHECKSUMMED_TORN UINT64_MAX /* a value that nobody writes */

/* Ends each block's part of the bytes with its CRC. offset: of the bytes in their file. */
static inline void checksummed_finish(uint8_t *bytes, uint64_t offset, size_t len_bytes)
{
    for (size_t at = 0; at < len_bytes;) {
        size_t part = GFS_BLOCK_SIZE_BYTES - (offset + at) % GFS_BLOCK_SIZE_BYTES;

        part = part < len_bytes - at ? part : len_bytes - at;
        if (part > sizeof(uint32_t)) {
            uint32_t crc = htole32(crc32c(0, bytes + at, part - sizeof(crc)));

            memcpy(bytes + at + part - sizeof(crc), &crc, sizeof(crc));
        }
        at += part;
    }
}

/* Repeats the value. len_bytes: a multiple of 8, at least 16. */
static inline void checksummed_fill(void *bytes, uint64_t offset, size_t len_bytes, uint64_t value)
{
    for (size_t at = 0; at < len_bytes; at += sizeof(value)) {
        memcpy((uint8_t *)bytes + at, &value, sizeof(value));
    }
    checksummed_finish(bytes, offset, len_bytes);
}

/* The value that checksummed_fill was given; 0 for zeros; otherwise CHECKSUMMED_TORN. */
static inline uint64_t checksummed_value(const void *bytes, uint64_t offset, size_t len_bytes)
{
    uint64_t value;

    if (len_bytes < 2 * sizeof(value) || len_bytes % sizeof(value) != 0) {
        return CHECKSUMMED_TORN;
    }
    void *expected = calloc(1, len_bytes);
    assert(expected);
    memcpy(&value, bytes, sizeof(value));
    if (value != 0) {
        checksummed_fill(expected, offset, len_bytes, value);
    }
    if (memcmp(bytes, expected, len_bytes) != 0) {
        value = CHECKSUMMED_TORN;
    }
    free(expected);
    return value;
}

#endif
