/* memory: gfsctl ends with one message when memory is out. Layer 7. */
#ifndef GFSCTL_MEMORY_H
#define GFSCTL_MEMORY_H

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

static inline void memory_check(bool has_it)
{
    if (!has_it) {
        (void)fputs("gfsctl: out of memory\n", stderr);
        exit(EXIT_FAILURE);
    }
}

/* Makes room for one more in an array that only this function has grown. */
static inline void *memory_grow(void *take_array, size_t count, size_t element_bytes)
{
    void *array =
        powerof2(count) ? reallocarray(take_array, MAX(2 * count, 1), element_bytes) : take_array;
    memory_check(array != NULL);
    return array;
}

/* Evaluates `array` and `count` more than once. */
#define MEMORY_APPEND(array, count, element) \
    ((array) = memory_grow(array, count, sizeof *(array)), (array)[(count)++] = (element))

#endif
