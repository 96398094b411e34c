/* text_copy: copies a string into a buffer of a fixed size. Layer 1. */
#ifndef COMMON_TEXT_COPY_H
#define COMMON_TEXT_COPY_H

#include <stdbool.h>
#include <string.h>

/* False: the text was truncated. The copy always ends with a NUL. */
static inline bool text_copy(char *to, size_t to_bytes, const char *from)
{
    size_t len_bytes = strnlen(from, to_bytes - 1);
    memcpy(to, from, len_bytes);
    to[len_bytes] = '\0';
    return from[len_bytes] == '\0';
}

/* `to` is an array. */
#define COPY_TEXT(to, from) text_copy(to, sizeof(to), from)

#endif
