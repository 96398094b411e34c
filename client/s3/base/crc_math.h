/* crc_math: arithmetic on bit-reflected CRCs, and CRC-64/NVME, which ISA-L 2.30 lacks. Pure. */
#ifndef S3_CRC_MATH_H
#define S3_CRC_MATH_H

#include <stddef.h>
#include <stdint.h>

/* Bit-reflected: the lowest bit is the highest power of x. */
struct crc_polynomial {
    uint64_t bits;
    unsigned degree;
};

extern const struct crc_polynomial CRC_POLYNOMIAL_32;
extern const struct crc_polynomial CRC_POLYNOMIAL_32C;
extern const struct crc_polynomial CRC_POLYNOMIAL_64NVME;

/* The CRC of A followed by B. REQUIRES: b_len_bytes is below 2^61. */
uint64_t crc_math_combine(const struct crc_polynomial *polynomial, uint64_t a, uint64_t b,
                          uint64_t b_len_bytes);
/* Continues `crc`, which is 0 at the start. */
uint64_t crc_math_64nvme(uint64_t crc, const void *data, size_t len_bytes);

#endif
