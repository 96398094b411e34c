#include "arena.h"

#include <stdalign.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "need.h"

#define BLOCK_BYTES 4000U

struct arena_block {
    struct arena_block *next;
    alignas(max_align_t) char data[];
};

void *arena_alloc(struct arena *arena, size_t bytes)
{
    bytes = roundup(MAX(bytes, 1), alignof(max_align_t));
    if (bytes > arena->free_bytes) {
        size_t block_bytes = MAX(bytes, BLOCK_BYTES);
        struct arena_block *block = need_memory(sizeof(*block) + block_bytes);
        block->next = arena->blocks;
        *arena = (struct arena){.blocks = block, .free_bytes = block_bytes};
    }
    arena->free_bytes -= bytes;
    return memset(arena->blocks->data + arena->free_bytes, 0, bytes);
}

char *arena_copy(struct arena *arena, const char *text, size_t len_bytes)
{
    return memcpy(arena_alloc(arena, len_bytes + 1), text, len_bytes);
}

void arena_release(struct arena *arena)
{
    while (arena->blocks != NULL) {
        struct arena_block *next = arena->blocks->next;
        free(arena->blocks);
        arena->blocks = next;
    }
    arena->free_bytes = 0;
}
