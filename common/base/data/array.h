/* array: arrays on the heap that grow. Layer 1. */
#ifndef COMMON_ARRAY_H
#define COMMON_ARRAY_H

#include <stdbool.h>
#include <stddef.h>

/* Makes room for `count` items. The pointer `items` and the size_t `cap` begin as NULL and 0, and
 * are updated; the capacity at least doubles. False: out of memory, and nothing has changed. */
#define ARRAY_RESERVE(items, cap, count) array_reserve(&(items), &(cap), count, sizeof(*(items)))
bool array_reserve(void *inout_items, size_t *inout_cap, size_t count, size_t item_bytes);

#endif
