#include "backup_format.h"

#include <string.h>

#include "common/base/base.h"
#include "common/seal/seal.h"

[[gnu::nonstring]] static const uint8_t MAGIC[8] = "GFSBACKU";

static uint8_t *put(uint8_t *at, uint64_t value, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++, value >>= 8) {
        at[i] = (uint8_t)value;
    }
    return at + bytes;
}

static uint64_t get(const uint8_t *at, size_t bytes)
{
    uint64_t value = 0;
    for (size_t i = bytes; i > 0; i--) {
        value = value << 8 | at[i - 1];
    }
    return value;
}

void backup_put_head(const struct backup_head *head, uint8_t ret_bytes[BACKUP_HEAD_BYTES])
{
    memset(ret_bytes, 0, BACKUP_HEAD_BYTES);
    memcpy(ret_bytes, MAGIC, sizeof(MAGIC));
    put(ret_bytes + 8, head->is_encrypted ? BACKUP_FORMAT_ENCRYPTED : BACKUP_FORMAT, 4);
    put(ret_bytes + 12, head->epoch, 4);
    memcpy(ret_bytes + 16, head->cluster_id, GFS_UUID_BYTES);
    put(ret_bytes + 32, (uint64_t)head->made_ms, 8);
    put(ret_bytes + 40, head->id, 8);
    put(ret_bytes + 48, head->operations, 6);
    put(ret_bytes + 54, head->boot_ms, 6);
    put(ret_bytes + 60, crc32c(0, ret_bytes, 60), 4);
}

enum gfs_err backup_get_head(const uint8_t bytes[BACKUP_HEAD_BYTES], struct backup_head *ret_head)
{
    if (memcmp(bytes, MAGIC, sizeof(MAGIC)) != 0) {
        return GFS_ERR_BAD_FORMAT;
    }
    if (get(bytes + 60, 4) != crc32c(0, bytes, 60)) {
        return GFS_ERR_CORRUPT;
    }
    uint64_t format = get(bytes + 8, 4);
    if (format != BACKUP_FORMAT && format != BACKUP_FORMAT_ENCRYPTED) {
        return GFS_ERR_BAD_FORMAT;
    }
    ret_head->is_encrypted = format == BACKUP_FORMAT_ENCRYPTED;
    ret_head->epoch = (uint32_t)get(bytes + 12, 4);
    memcpy(ret_head->cluster_id, bytes + 16, GFS_UUID_BYTES);
    ret_head->made_ms = (int64_t)get(bytes + 32, 8);
    ret_head->id = get(bytes + 40, 8);
    ret_head->operations = get(bytes + 48, 6);
    ret_head->boot_ms = get(bytes + 54, 6);
    return GFS_OK;
}

static bool are_known_to_differ(uint64_t one, uint64_t other)
{
    return one != 0 && other != 0 && one != other;
}

bool backup_is_newer(const struct backup_head *head, const struct backup_head *other)
{
    if (head->epoch != other->epoch) {
        return head->epoch > other->epoch;
    }
    if (are_known_to_differ(head->operations, other->operations)) {
        return head->operations > other->operations;
    }
    if (are_known_to_differ(head->boot_ms, other->boot_ms)) {
        return head->boot_ms > other->boot_ms; /* an epoch has one master process, so one clock */
    }
    return head->made_ms > other->made_ms;
}

static uint32_t head_crc(uint64_t backup_id, const uint8_t bytes[BACKUP_BLOCK_HEAD_BYTES])
{
    uint8_t id[8];
    put(id, backup_id, sizeof(id));
    return crc32c(crc32c(0, id, sizeof(id)), bytes, 16);
}

void backup_put_block(uint64_t backup_id, enum backup_kind kind, uint32_t number, const void *data,
                      uint32_t len_bytes, uint8_t ret_bytes[BACKUP_BLOCK_HEAD_BYTES])
{
    uint8_t *at = put(ret_bytes, kind, 4);
    at = put(at, number, 4);
    at = put(at, len_bytes, 4);
    at = put(at, crc32c(0, data, len_bytes), 4);
    put(at, head_crc(backup_id, ret_bytes), 4);
}

enum gfs_err backup_get_block(uint64_t backup_id, uint32_t number,
                              const uint8_t bytes[BACKUP_BLOCK_HEAD_BYTES],
                              struct backup_block *ret_block)
{
    struct backup_block block = {
        .kind = (enum backup_kind)get(bytes, 4),
        .number = (uint32_t)get(bytes + 4, 4),
        .len_bytes = (uint32_t)get(bytes + 8, 4),
        .crc = (uint32_t)get(bytes + 12, 4),
    };
    bool is_end = block.len_bytes == BACKUP_END_BYTES ||
                  block.len_bytes == BACKUP_END_BYTES + SEAL_EXTRA_BYTES;
    bool possible = block.kind == BACKUP_RECORDS || (block.kind == BACKUP_KEY && number == 0)
                        ? block.len_bytes <= BACKUP_PART_MAX_BYTES - BACKUP_BLOCK_HEAD_BYTES
                        : block.kind == BACKUP_END && is_end;
    if (get(bytes + 16, 4) != head_crc(backup_id, bytes) || block.number != number || !possible) {
        return GFS_ERR_CORRUPT;
    }
    *ret_block = block;
    return GFS_OK;
}

enum gfs_err backup_check_block(const struct backup_block *block, const void *data)
{
    return crc32c(0, data, block->len_bytes) == block->crc ? GFS_OK : GFS_ERR_CORRUPT;
}

void backup_put_place(const struct backup_head *head, enum backup_kind kind, uint32_t number,
                      uint8_t ret_bytes[BACKUP_PLACE_BYTES])
{
    backup_put_head(head, ret_bytes);
    put(put(ret_bytes + BACKUP_HEAD_BYTES, kind, 4), number, 4);
}

size_t backup_record_bytes(const struct backup_record *record)
{
    return BACKUP_RECORD_MIN_BYTES + record->key_bytes + record->value_bytes;
}

void backup_put_record(const struct backup_record *record, uint8_t *ret_bytes)
{
    uint8_t *at = put(ret_bytes, record->key_bytes, 2);
    at = put(at, record->value_bytes, 4);
    memcpy(at, record->key, record->key_bytes);
    if (record->value_bytes > 0) {
        memcpy(at + record->key_bytes, record->value, record->value_bytes);
    }
}

enum gfs_err backup_get_record(const uint8_t *data, size_t len_bytes, size_t *at,
                               struct backup_record *ret_record)
{
    size_t left = len_bytes - *at;
    if (left == 0) {
        return GFS_ERR_NOT_FOUND;
    }
    if (left < BACKUP_RECORD_MIN_BYTES) {
        return GFS_ERR_CORRUPT;
    }
    const uint8_t *head = data + *at;
    struct backup_record record = {
        .key = head + BACKUP_RECORD_MIN_BYTES,
        .key_bytes = (size_t)get(head, 2),
        .value_bytes = (size_t)get(head + 2, 4),
    };
    left -= BACKUP_RECORD_MIN_BYTES;
    if (record.key_bytes == 0 || record.key_bytes > left ||
        record.value_bytes > left - record.key_bytes) {
        return GFS_ERR_CORRUPT;
    }
    record.value = record.key + record.key_bytes;
    *at += backup_record_bytes(&record);
    *ret_record = record;
    return GFS_OK;
}

void backup_put_end(const struct backup_end *end, uint8_t ret_bytes[BACKUP_END_BYTES])
{
    put(put(ret_bytes, end->keys, 8), end->bytes, 8);
}

void backup_get_end(const uint8_t bytes[BACKUP_END_BYTES], struct backup_end *ret_end)
{
    ret_end->keys = get(bytes, 8);
    ret_end->bytes = get(bytes + 8, 8);
}
