/* kv_format: see kv_format.h. Layer 4. */
#include "kv_format.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "kv_log.h"

#define FOOTER_BYTES      48u
#define NUMBER_BYTES      8u
#define BLOCK_MIN_BYTES   4096u /* LevelDB's default, which all but a table's last block reach */
#define INDEX_ENTRY_BYTES 20u   /* at most, besides the key: lengths, value, restart offset */
#define TAIL_MARGIN_BYTES 256u

enum manifest_tag {
    TAG_COMPARATOR = 1,
    TAG_LOG_NUMBER = 2,
    TAG_NEXT_FILE = 3,
    TAG_LAST_SEQUENCE = 4,
    TAG_COMPACT_POINTER = 5,
    TAG_DELETED_FILE = 6,
    TAG_NEW_FILE = 7,
    TAG_PREVIOUS_LOG = 9,
};

static size_t left_bytes(const struct kv_cursor *cursor)
{
    return (size_t)(cursor->end - cursor->at);
}

static void fail(struct kv_cursor *cursor)
{
    cursor->at = cursor->end;
    cursor->failed = true;
}

static uint64_t take_varint(struct kv_cursor *cursor)
{
    uint64_t value = 0;
    if (!varint_get(&cursor->at, cursor->end, &value)) {
        fail(cursor);
    }
    return value;
}

static struct kv_cursor take_bytes(struct kv_cursor *cursor, uint64_t len_bytes)
{
    if (len_bytes > left_bytes(cursor)) {
        fail(cursor);
        return *cursor;
    }
    cursor->at += len_bytes;
    return (struct kv_cursor){cursor->at - len_bytes, cursor->at, false};
}

static struct kv_cursor take_string(struct kv_cursor *cursor)
{
    uint64_t len_bytes = take_varint(cursor);
    return take_bytes(cursor, len_bytes);
}

/* A shorter key is padded with zeros. */
static uint64_t number_of(const uint8_t *key, size_t key_bytes)
{
    uint64_t value = 0;
    memcpy(&value, key, key_bytes < NUMBER_BYTES ? key_bytes : NUMBER_BYTES);
    return be64toh(value);
}

/* ---- the manifest ---- */

struct change {
    struct kv_table_file table; /* tail_bytes 0: it is removed */
    size_t order;
};

/* The size of the index is not recorded. It has at most one key for each number and each block. */
static struct kv_table_file take_new_file(struct kv_cursor *cursor, uint32_t file_number)
{
    uint64_t file_bytes = min_u64(take_varint(cursor), UINT32_MAX);
    struct kv_cursor first = take_string(cursor);
    struct kv_cursor last = take_string(cursor);
    uint64_t first_number = number_of(first.at, left_bytes(&first));
    uint64_t span = number_of(last.at, left_bytes(&last)) - first_number;
    uint64_t blocks = min_u64(span, file_bytes / BLOCK_MIN_BYTES) + 2;
    uint64_t key_bytes = min_u64(left_bytes(&last), KV_KEY_MAX_BYTES);
    return (struct kv_table_file){first_number, file_number,
                                  (uint32_t)(blocks * (key_bytes + INDEX_ENTRY_BYTES) +
                                             TAIL_MARGIN_BYTES)};
}

/* Reads one field. True: it adds or removes a table. */
static bool take_field(struct kv_cursor *cursor, struct kv_table_file *ret_table)
{
    uint64_t tag = take_varint(cursor);
    uint64_t value = take_varint(cursor); /* a length, a number or a level */
    switch (tag) {
    case TAG_COMPARATOR:
        take_bytes(cursor, value);
        return false;
    case TAG_COMPACT_POINTER:
        take_string(cursor);
        return false;
    case TAG_DELETED_FILE:
        *ret_table = (struct kv_table_file){.file_number = (uint32_t)take_varint(cursor)};
        return true;
    case TAG_NEW_FILE:
        *ret_table = take_new_file(cursor, (uint32_t)take_varint(cursor));
        return true;
    case TAG_LOG_NUMBER:
    case TAG_NEXT_FILE:
    case TAG_LAST_SEQUENCE:
    case TAG_PREVIOUS_LOG:
        return false;
    default:
        fail(cursor);
        return false;
    }
}

/* Returns their number; ret_changes may be NULL. */
static size_t take_changes(struct kv_cursor *cursor, struct change *ret_changes)
{
    size_t count = 0;
    struct kv_table_file table;
    while (cursor->at < cursor->end) {
        if (!take_field(cursor, &table)) {
            continue;
        }
        if (ret_changes != NULL) {
            ret_changes[count] = (struct change){table, count};
        }
        count++;
    }
    return count;
}

static int compare(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

static int by_file(const void *a, const void *b)
{
    const struct change *left = a, *right = b;
    int order = compare(left->table.file_number, right->table.file_number);
    return order != 0 ? order : compare(left->order, right->order);
}

static int by_first_key(const void *a, const void *b)
{
    const struct change *left = a, *right = b;
    return compare(left->table.first_number, right->table.first_number);
}

/* A table that moves to another level is removed and added again: its last change counts. */
static size_t keep_current(struct change *changes, size_t count)
{
    size_t kept = 0;
    qsort(changes, count, sizeof(*changes), by_file);
    for (size_t i = 0; i < count; i++) {
        bool is_last =
            i + 1 == count || changes[i + 1].table.file_number != changes[i].table.file_number;
        if (is_last && changes[i].table.tail_bytes != 0) {
            changes[kept++] = changes[i];
        }
    }
    qsort(changes, kept, sizeof(*changes), by_first_key);
    return kept;
}

struct kv_table_file *kv_format_manifest(uint8_t *data, size_t len_bytes, size_t *ret_count)
{
    struct kv_cursor fields = {data, data + kv_log_join(data, len_bytes), false};
    struct kv_cursor trial = fields;
    size_t count = take_changes(&trial, NULL);
    struct change *changes = trial.failed ? NULL : calloc(count + 1, sizeof(*changes));
    if (changes == NULL) {
        return NULL;
    }
    count = keep_current(changes, take_changes(&fields, changes));
    struct kv_table_file *tables = calloc(count + 1, sizeof(*tables));
    if (tables != NULL) {
        for (size_t i = 0; i < count; i++) {
            tables[i] = changes[i].table;
        }
        *ret_count = count;
    }
    free(changes);
    return tables;
}

/* ---- blocks ---- */

void kv_entries_start(struct kv_entries *entries, const uint8_t *block, size_t len_bytes)
{
    *entries = (struct kv_entries){.rest = {block, block, true}};
    if (len_bytes < KV_BLOCK_TRAILER_BYTES + sizeof(uint32_t)) {
        return;
    }
    size_t count_at = len_bytes - KV_BLOCK_TRAILER_BYTES - sizeof(uint32_t);
    uint64_t restarts_bytes = (uint64_t)le32_get(block + count_at) * sizeof(uint32_t);
    bool is_compressed = block[len_bytes - KV_BLOCK_TRAILER_BYTES] != 0;
    if (restarts_bytes <= count_at && !is_compressed) {
        entries->rest = (struct kv_cursor){block, block + count_at - restarts_bytes, false};
    }
}

bool kv_entries_next(struct kv_entries *entries)
{
    struct kv_cursor *rest = &entries->rest;
    if (rest->at == rest->end) {
        return false;
    }
    uint64_t shared_bytes = take_varint(rest);
    uint64_t own_bytes = take_varint(rest);
    uint64_t value_bytes = take_varint(rest);
    struct kv_cursor own = take_bytes(rest, own_bytes);
    entries->value = take_bytes(rest, value_bytes);
    if (rest->failed || shared_bytes > entries->key_bytes + KV_KEY_TRAILER_BYTES ||
        shared_bytes + own_bytes > KV_KEY_MAX_BYTES ||
        shared_bytes + own_bytes < KV_KEY_TRAILER_BYTES) {
        fail(rest);
        return false;
    }
    memcpy(entries->key + shared_bytes, own.at, own_bytes);
    entries->key_bytes = shared_bytes + own_bytes - KV_KEY_TRAILER_BYTES;
    entries->number = number_of(entries->key, entries->key_bytes);
    entries->is_deletion = entries->key[entries->key_bytes] == 0;
    return true;
}

/* ---- a table's index ---- */

/* The index block with its trailer, if it lies in the tail and is intact. */
static struct kv_cursor index_find(const uint8_t *tail, size_t len_bytes, uint64_t file_bytes)
{
    struct kv_cursor rest = {tail, tail + len_bytes, false};
    if (len_bytes < FOOTER_BYTES) {
        fail(&rest);
        return rest;
    }
    struct kv_cursor footer = {rest.end - FOOTER_BYTES, rest.end, false};
    take_varint(&footer); /* offset and size of the meta index */
    take_varint(&footer);
    take_bytes(&rest, take_varint(&footer) - (file_bytes - len_bytes));
    struct kv_cursor block = take_bytes(&rest, take_varint(&footer));
    struct kv_cursor trailer = take_bytes(&rest, KV_BLOCK_TRAILER_BYTES);
    if (rest.failed ||
        le32_get(trailer.at + 1) != kv_log_mask(crc32c(0, block.at, left_bytes(&block) + 1))) {
        fail(&rest);
        return rest;
    }
    return (struct kv_cursor){block.at, trailer.end, false};
}

/* False: the block does not follow `previous`, or ends beyond 4 GiB. */
static bool block_take(struct kv_entries *entry, uint64_t first_number, struct kv_block previous,
                       struct kv_block *ret_block)
{
    uint64_t offset = take_varint(&entry->value);
    uint64_t end =
        offset + min_u64(take_varint(&entry->value), UINT32_MAX) + KV_BLOCK_TRAILER_BYTES;
    /* A key that is only a number sorts before the record with that number. */
    uint64_t end_number = min_u64(entry->number - first_number, UINT32_MAX - 1) +
                          (entry->key_bytes > NUMBER_BYTES ? 1 : 0);
    *ret_block = (struct kv_block){(uint32_t)end_number, (uint32_t)end};
    return !entry->value.failed && offset == previous.end_bytes && end <= UINT32_MAX;
}

struct kv_block *kv_format_index(const uint8_t *tail, size_t len_bytes, uint64_t file_bytes,
                                 uint64_t first_number, size_t *ret_count)
{
    struct kv_cursor index = index_find(tail, len_bytes, file_bytes);
    struct kv_entries entries;
    size_t count = 0;
    for (kv_entries_start(&entries, index.at, left_bytes(&index)); kv_entries_next(&entries);) {
        count++;
    }
    if (entries.rest.failed || count == 0) {
        return NULL;
    }
    struct kv_block *blocks = calloc(count, sizeof(*blocks));
    if (blocks == NULL) {
        return NULL;
    }
    struct kv_block previous = {0};
    kv_entries_start(&entries, index.at, left_bytes(&index));
    for (size_t i = 0; i < count; i++) {
        if (!kv_entries_next(&entries) ||
            !block_take(&entries, first_number, previous, &blocks[i]) ||
            blocks[i].end_bytes > file_bytes) {
            free(blocks);
            return NULL;
        }
        previous = blocks[i];
    }
    *ret_count = count;
    return blocks;
}
