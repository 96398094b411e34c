/* idioms: one-liners that C lacks. Layer 1. */
#ifndef COMMON_IDIOMS_H
#define COMMON_IDIOMS_H

#include <stddef.h>
#include <stdint.h>

/* The struct that has *pointer as its `member`. */
#define container_of(pointer, type, member) ((type *)((char *)(pointer)-offsetof(type, member)))

/* Frees every entry of a uthash table whose handle is `hh`, and leaves the table empty. */
#define HASH_FREE_ALL(head)                        \
    do {                                           \
        __typeof__(head) hash_entry = (head);      \
        HASH_CLEAR(hh, head);                      \
        while (hash_entry != NULL) {               \
            void *hash_next = hash_entry->hh.next; \
            free(hash_entry);                      \
            hash_entry = hash_next;                \
        }                                          \
    } while (0)

static inline uint64_t min_u64(uint64_t one, uint64_t other)
{
    return one < other ? one : other;
}

static inline uint64_t max_u64(uint64_t one, uint64_t other)
{
    return one > other ? one : other;
}

/* Writes two lower-case digits for each byte, and a NUL. */
static inline void hex_encode(const void *data, size_t len_bytes, char *ret_text)
{
    for (size_t i = 0; i < 2 * len_bytes; i++) {
        uint8_t byte = ((const uint8_t *)data)[i / 2];
        ret_text[i] = "0123456789abcdef"[i % 2 == 0 ? byte >> 4 : byte & 15];
    }
    ret_text[2 * len_bytes] = '\0';
}

/* An assertion that costs too much for production. Sanitizer builds check it, and so does the
 * simulator, which links the production objects and sets the flag. Needs <assert.h>. */
#define assert_slow(condition)                     \
    do {                                           \
        extern bool assert_slow_is_on;             \
        assert(!assert_slow_is_on || (condition)); \
    } while (0)

#endif
