/*
 * kv_format: parses LevelDB's manifest and tables, for kv_reader. Private to kv. Layer 4. No I/O;
 * all input may be damaged.
 *
 *   table: data blocks, other blocks, index block, footer (48 bytes)
 *   block: entries, restart offsets (u32 each), their count u32; then compression u8, CRC u32
 *   entry: three varints (bytes shared with the previous key, other key bytes, value bytes), the
 *          other key bytes, the value. A key ends with 8 bytes of LevelDB's: type, sequence number
 *
 * The index has an entry for each data block. Its key is at least the block's last key and below
 * the next block's first; its value is the block's offset and size.
 */
#ifndef COMMON_KV_FORMAT_H
#define COMMON_KV_FORMAT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define KV_BLOCK_TRAILER_BYTES 5u
#define KV_KEY_TRAILER_BYTES   8u
#define KV_KEY_MAX_BYTES       256u

struct kv_table_file {
    uint64_t first_number; /* of its keys */
    uint32_t file_number;
    uint32_t tail_bytes; /* at least the size of its index and footer */
};

/* A manifest's current tables, ordered by first key; malloc'd. It overwrites `data`. NULL: damage
 * or no memory. */
struct kv_table_file *kv_format_manifest(uint8_t *data, size_t len_bytes, size_t *ret_count);

/* A data block. It begins where the one before it ends. */
struct kv_block {
    uint32_t end_number; /* its keys' numbers are below the table's first one plus this */
    uint32_t end_bytes;  /* in the file, with the trailer */
};

/* The data blocks of a table of file_bytes whose last len_bytes are `tail`; malloc'd. NULL: damage
 * or no memory. */
struct kv_block *kv_format_index(const uint8_t *tail, size_t len_bytes, uint64_t file_bytes,
                                 uint64_t first_number, size_t *ret_count);

struct kv_cursor {
    const uint8_t *at, *end;
    bool failed; /* something did not fit; at is at the end */
};

/* Steps over the entries of a block. */
struct kv_entries {
    struct kv_cursor rest;
    uint8_t key[KV_KEY_MAX_BYTES];
    size_t key_bytes; /* without LevelDB's trailer */
    uint64_t number;
    bool is_deletion;
    struct kv_cursor value;
};

/* len_bytes includes the trailer. A damaged block seems to end early. */
void kv_entries_start(struct kv_entries *entries, const uint8_t *block, size_t len_bytes);
bool kv_entries_next(struct kv_entries *entries);

#endif
