#include "array.h"

#include <stdlib.h>
#include <string.h>

#include "idioms.h"

#define CAP_MIN 16

bool array_reserve(void *inout_items, size_t *inout_cap, size_t count, size_t item_bytes)
{
    if (count <= *inout_cap) {
        return true;
    }
    size_t cap = max_u64(count, max_u64(2 * *inout_cap, CAP_MIN));
    void *items;
    memcpy((void *)&items, inout_items, sizeof(items)); /* the caller's pointer has another type */
    void *grown = reallocarray(items, cap, item_bytes);
    if (grown == NULL) {
        return false;
    }
    memcpy(inout_items, (const void *)&grown, sizeof(grown));
    *inout_cap = cap;
    /* cppcheck-suppress memleak ; memcpy has given it to the caller */
    return true;
}
