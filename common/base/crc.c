#include "crc.h"

#include <isa-l/crc.h>
#include <stdbool.h>

/* ISA-L takes an int length. */
#define CRC_STEP_MAX_BYTES (1u << 30)
/* CRC-32C's polynomial, bit-reflected: the highest power of x is the lowest bit. */
#define CRC_POLY 0x82f63b78u
#define CRC_ONE  0x80000000u /* x^0 */

/* x^(8 * 2^i) modulo the polynomial; each is the square of the one before. */
static const uint32_t CRC_POWERS[] = {
    0x00800000, 0x00008000, 0x82f63b78, 0x6ea2d55c, 0x18b8ea18, 0x510ac59a,
    0xb82be955, 0xb8fdb1e7, 0x88e56f72, 0x74c360a4, 0xe4172b16, 0x0d65762a,
    0x35d73a62, 0x28461564, 0xbf455269, 0xe2ea32dc, 0xfe7740e6,
};

uint32_t crc32c(uint32_t crc, const void *data, size_t len_bytes)
{
    /* ISA-L's prototype lacks const; it only reads. */
    unsigned char *at = (unsigned char *)data;
    crc = ~crc;
    while (len_bytes > 0) {
        size_t step = len_bytes < CRC_STEP_MAX_BYTES ? len_bytes : CRC_STEP_MAX_BYTES;
        crc = crc32_iscsi(at, (int)step, crc);
        at += step;
        len_bytes -= step;
    }
    return ~crc;
}

/* a * b modulo the polynomial. */
static uint32_t crc_multiply(uint32_t a, uint32_t b)
{
    uint32_t product = 0;
    for (uint32_t bit = CRC_ONE; bit != 0; bit >>= 1) {
        if (a & bit)
            product ^= b;
        b = (b >> 1) ^ (b & 1 ? CRC_POLY : 0);
    }
    return product;
}

/* Appending n zero bytes multiplies a CRC by x^(8n); the conditioning of the two CRCs cancels. */
uint32_t crc32c_combine(uint32_t crc_a, uint32_t crc_b, size_t len_b_bytes)
{
    uint32_t power = 0;
    for (size_t i = 0, n = len_b_bytes; n > 0; i++, n >>= 1) {
        bool known = i < sizeof(CRC_POWERS) / sizeof(CRC_POWERS[0]);
        power = known ? CRC_POWERS[i] : crc_multiply(power, power);
        if (n & 1) {
            crc_a = crc_multiply(crc_a, power);
        }
    }
    return crc_a ^ crc_b;
}

uint32_t crc32c_zeros(uint32_t crc, size_t len_bytes)
{
    return ~crc32c_combine(~crc, 0, len_bytes);
}
