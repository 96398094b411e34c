/* arena: many small allocations that are freed together. Layer 1. */
#ifndef COMMON_ARENA_H
#define COMMON_ARENA_H

#include <stddef.h>

/* A zeroed one is empty. */
struct arena {
    struct arena_block *blocks;
    size_t free_bytes; /* in the first block */
};

void *arena_alloc(struct arena *arena, size_t bytes);                      /* zeroed; never NULL */
char *arena_copy(struct arena *arena, const char *text, size_t len_bytes); /* adds a NUL */
void arena_release(struct arena *arena);

#endif
