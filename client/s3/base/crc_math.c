#include "crc_math.h"

#include <assert.h>
#include <endian.h>
#include <pthread.h>
#include <string.h>

#ifdef __x86_64__
#include <wmmintrin.h>
#endif

#define SLICES     8
#define LANES      4
#define LANE_BYTES sizeof(uint64_t[2])
#define FOLD_BYTES (LANES * LANE_BYTES)

const struct crc_polynomial CRC_POLYNOMIAL_32 = {0xedb88320U, 32};
const struct crc_polynomial CRC_POLYNOMIAL_32C = {0x82f63b78U, 32};
const struct crc_polynomial CRC_POLYNOMIAL_64NVME = {0x9a6c9329ac4bc9b5U, 64};

static pthread_once_t tables_once = PTHREAD_ONCE_INIT;
/* slices[n][b]: the remainder of the byte b followed by n zero bytes. */
static uint64_t slices[SLICES][256];
/* They move the two halves of a lane forward by FOLD_BYTES. */
static uint64_t fold_factors[2];

static uint64_t one(const struct crc_polynomial *polynomial)
{
    return 1ULL << (polynomial->degree - 1);
}

static uint64_t times_x(const struct crc_polynomial *polynomial, uint64_t value)
{
    return (value >> 1) ^ (value & 1 ? polynomial->bits : 0);
}

static uint64_t multiply(const struct crc_polynomial *polynomial, uint64_t a, uint64_t b)
{
    uint64_t product = 0;
    for (uint64_t bit = one(polynomial); bit != 0; bit >>= 1) {
        product ^= a & bit ? b : 0;
        b = times_x(polynomial, b);
    }
    return product;
}

static uint64_t power_of_x(const struct crc_polynomial *polynomial, uint64_t exponent)
{
    uint64_t power = one(polynomial);
    for (uint64_t square = times_x(polynomial, power); exponent > 0; exponent >>= 1) {
        if (exponent & 1) {
            power = multiply(polynomial, power, square);
        }
        square = multiply(polynomial, square, square);
    }
    return power;
}

/* Appending n bytes multiplies a CRC by x^(8n); the inversions of the two CRCs cancel. */
uint64_t crc_math_combine(const struct crc_polynomial *polynomial, uint64_t a, uint64_t b,
                          uint64_t b_len_bytes)
{
    assert(b_len_bytes <= UINT64_MAX / 8);
    return multiply(polynomial, a, power_of_x(polynomial, 8 * b_len_bytes)) ^ b;
}

static void fill_tables(void)
{
    const struct crc_polynomial *polynomial = &CRC_POLYNOMIAL_64NVME;
    for (unsigned byte = 0; byte < 256; byte++) {
        uint64_t remainder = byte;
        for (unsigned slice = 0; slice < SLICES; slice++) {
            for (unsigned bit = 0; bit < 8; bit++) {
                remainder = times_x(polynomial, remainder);
            }
            slices[slice][byte] = remainder;
        }
    }
    /* A carry-less product of reflected values has one more factor of x. */
    fold_factors[0] = power_of_x(polynomial, 8 * FOLD_BYTES + 64 - 1);
    fold_factors[1] = power_of_x(polynomial, 8 * FOLD_BYTES - 1);
}

static uint64_t by_tables(uint64_t remainder, const uint8_t *data, size_t len_bytes)
{
    for (; len_bytes >= SLICES; data += SLICES, len_bytes -= SLICES) {
        uint64_t word;
        memcpy(&word, data, sizeof(word));
        word = le64toh(word) ^ remainder;
        remainder = 0;
#pragma GCC unroll 8
        for (unsigned i = 0; i < SLICES; i++) {
            remainder ^= slices[SLICES - 1 - i][(uint8_t)(word >> (8 * i))];
        }
    }
    for (size_t i = 0; i < len_bytes; i++) {
        remainder = slices[0][(uint8_t)(remainder ^ data[i])] ^ (remainder >> 8);
    }
    return remainder;
}

#ifdef __x86_64__
/* Folds the data into FOLD_BYTES that have the same remainder.
 * REQUIRES: len_bytes is a positive multiple of FOLD_BYTES. */
__attribute__((target("pclmul"))) static uint64_t by_folding(uint64_t remainder,
                                                             const uint8_t *data, size_t len_bytes)
{
    const __m128i factors = _mm_loadu_si128((const void *)fold_factors);
    __m128i lanes[LANES];
    memcpy(lanes, data, FOLD_BYTES);
    lanes[0] ^= _mm_cvtsi64_si128((long long)remainder);
    for (size_t at = FOLD_BYTES; at < len_bytes; at += FOLD_BYTES) {
#pragma GCC unroll 4
        for (unsigned i = 0; i < LANES; i++) {
            lanes[i] = _mm_clmulepi64_si128(lanes[i], factors, 0x00) ^
                       _mm_clmulepi64_si128(lanes[i], factors, 0x11) ^
                       _mm_loadu_si128((const void *)(data + at + i * LANE_BYTES));
        }
    }
    uint8_t folded[FOLD_BYTES];
    memcpy(folded, lanes, FOLD_BYTES);
    return by_tables(0, folded, FOLD_BYTES);
}
#endif

uint64_t crc_math_64nvme(uint64_t crc, const void *data, size_t len_bytes)
{
    pthread_once(&tables_once, fill_tables);
    const uint8_t *rest = data;
    uint64_t remainder = ~crc;
#ifdef __x86_64__
    if (len_bytes >= 2 * FOLD_BYTES && __builtin_cpu_supports("pclmul")) {
        size_t folded_bytes = len_bytes - len_bytes % FOLD_BYTES;
        remainder = by_folding(remainder, rest, folded_bytes);
        rest += folded_bytes;
        len_bytes -= folded_bytes;
    }
#endif
    return ~by_tables(remainder, rest, len_bytes);
}
