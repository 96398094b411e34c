/* byte_order: little- and big-endian numbers at addresses of any alignment. Layer 1. */
#ifndef COMMON_BYTE_ORDER_H
#define COMMON_BYTE_ORDER_H

#include <endian.h>
#include <stdint.h>
#include <string.h>

/* Defines le32_get and le32_put for (le, 32), and so on. */
#define BYTE_ORDER_ACCESSORS(order, bits)                                \
    static inline uint##bits##_t order##bits##_get(const void *at)       \
    {                                                                    \
        uint##bits##_t value;                                            \
        memcpy(&value, at, sizeof(value));                               \
        return order##bits##toh(value);                                  \
    }                                                                    \
    static inline void order##bits##_put(void *at, uint##bits##_t value) \
    {                                                                    \
        value = hto##order##bits(value);                                 \
        memcpy(at, &value, sizeof(value));                               \
    }

BYTE_ORDER_ACCESSORS(le, 16)
BYTE_ORDER_ACCESSORS(le, 32)
BYTE_ORDER_ACCESSORS(le, 64)
/* Big-endian, for keys that must sort. */
BYTE_ORDER_ACCESSORS(be, 32)
BYTE_ORDER_ACCESSORS(be, 64)

#endif
