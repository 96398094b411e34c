/* varint: numbers in groups of 7 bits, the lowest first, as in protobuf and LevelDB. Layer 1. */
#ifndef COMMON_VARINT_H
#define COMMON_VARINT_H

#include <stdbool.h>
#include <stdint.h>

/* Writes up to 10 bytes. Returns where the next byte goes. */
static inline uint8_t *varint_put(uint8_t *at, uint64_t value)
{
    for (; value >= 0x80; value >>= 7) {
        *at++ = (uint8_t)(value | 0x80);
    }
    *at = (uint8_t)value;
    return at + 1;
}

/* Advances *inout_at past the bytes read. False: the number is truncated or too long. */
static inline bool varint_get(const uint8_t **inout_at, const uint8_t *end, uint64_t *ret_value)
{
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 64 && *inout_at < end; shift += 7) {
        uint8_t byte = *(*inout_at)++;
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            *ret_value = value;
            return true;
        }
    }
    return false;
}

#endif
