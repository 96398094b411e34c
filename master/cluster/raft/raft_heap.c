#include "raft_heap.h"

#include <raft.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "raft_lib.h"

#if RAFT_LIB == 15

/* Allocating a send must not fail: if libraft cannot send an answer, it frees the entries of the
 * request twice. */
static void *heap_malloc(void *data, size_t size)
{
    if (size == sizeof(struct raft_io_send)) {
        return memset(need_memory(size), 0, size);
    }
    return calloc(1, size);
}

static void heap_free(void *data, void *ptr)
{
    free(ptr);
}

/* Must not fail: without memory for its followers' progress, a new leader frees a wild pointer. */
static void *heap_calloc(void *data, size_t nmemb, size_t size)
{
    size_t bytes;
    if (__builtin_mul_overflow(nmemb, size, &bytes)) {
        return NULL;
    }
    return memset(need_memory(bytes), 0, bytes);
}

static void *heap_realloc(void *data, void *ptr, size_t size)
{
    return realloc(ptr, size);
}

static void *heap_aligned_alloc(void *data, size_t alignment, size_t size)
{
    return aligned_alloc(alignment, size);
}

static void heap_aligned_free(void *data, size_t alignment, void *ptr)
{
    free(ptr);
}

void raft_heap_use_zeroed(void)
{
    static struct raft_heap heap = {
        .malloc = heap_malloc,
        .free = heap_free,
        .calloc = heap_calloc,
        .realloc = heap_realloc,
        .aligned_alloc = heap_aligned_alloc,
        .aligned_free = heap_aligned_free,
    };
    raft_heap_set(&heap);
}

#else

/* libraft 0.22 clears its padding, and the core stops at the first step that fails. */
void raft_heap_use_zeroed(void)
{
}

#endif
