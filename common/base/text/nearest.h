/* nearest: the known word closest to a misspelled one. Floor 1, pure. */
#ifndef COMMON_NEAREST_H
#define COMMON_NEAREST_H

#include <stddef.h>

struct nearest {
    const char *word; /* as it was given */
    size_t word_bytes;
    const char *best; /* NULL: nothing is near enough */
    size_t changes;
};

struct nearest nearest_to(const char *word, size_t word_bytes);
/* Tries one known word. Dashes and underscores are treated as equal. */
void nearest_try(struct nearest *nearest, const char *known);

#endif
