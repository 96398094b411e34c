/* bench_loopback: what one TCP connection over the loopback carries, for comparison. */
#ifndef BENCH_LOOPBACK_H
#define BENCH_LOOPBACK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The memory at both ends; each is gone through again and again. Whole MiB. */
struct bench_stream {
    const uint8_t *source;
    size_t source_bytes;
    uint8_t *dest;
    size_t dest_bytes;
    bool has_crc; /* both ends compute the CRC-32C of every byte */
};

#define BENCH_LOOPBACK_STEP_BYTES (1u << 20)

/* Sends bytes from one thread to another in 1 MiB calls. On failure it said why. */
bool bench_loopback(const struct bench_stream *stream, uint64_t bytes, double *ret_mb_per_s);

#endif
