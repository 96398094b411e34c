#include "store_record.h"

#include "common/base/base.h"
#include "gfs_limits.h"

#define STORE_RECORD_FORMAT 1

/* Offsets in the key; the CRC covers all before it. */
enum {
    AT_SEQ = 0,
    AT_FORMAT = 8,
    AT_KIND = 9,
    AT_FLAGS = 10,
    AT_HANDLE = STORE_RECORD_HANDLE_AT,
    AT_SERIAL = 20,
    AT_PREV_SEQ = 28,
    AT_AS_OF = 36,
    AT_FAMILY = 44,
    AT_SOURCE = 52,
    AT_VERSION = 60,
    AT_CHUNK_LENGTH = 64,
    AT_OFFSET = 68,
    AT_LENGTH = 72,
    AT_DATA_CRC = 76,
    AT_SEQUENCE = 80,
    AT_CRC = 88,
};

void store_record_encode(const struct store_record *record, uint8_t ret_key[STORE_RECORD_KEY_BYTES])
{
    be64_put(ret_key + AT_SEQ, record->seq);
    ret_key[AT_FORMAT] = STORE_RECORD_FORMAT;
    ret_key[AT_KIND] = (uint8_t)record->kind;
    le16_put(ret_key + AT_FLAGS, (uint16_t)record->flags);
    le64_put(ret_key + AT_HANDLE, record->handle);
    le64_put(ret_key + AT_SERIAL, record->serial);
    le64_put(ret_key + AT_PREV_SEQ, record->prev_seq);
    le64_put(ret_key + AT_AS_OF, record->as_of);
    le64_put(ret_key + AT_FAMILY, record->family);
    le64_put(ret_key + AT_SOURCE, record->source);
    le32_put(ret_key + AT_VERSION, record->version);
    le32_put(ret_key + AT_CHUNK_LENGTH, record->chunk_length);
    le32_put(ret_key + AT_OFFSET, record->offset_bytes);
    le32_put(ret_key + AT_LENGTH, record->length_bytes);
    le32_put(ret_key + AT_DATA_CRC, record->data_crc);
    le64_put(ret_key + AT_SEQUENCE, record->sequence);
    le32_put(ret_key + AT_CRC, crc32c(0, ret_key, AT_CRC));
}

enum gfs_err store_record_decode(const void *key, size_t key_bytes, struct store_record *ret_record)
{
    const uint8_t *at = key;
    if (key_bytes != STORE_RECORD_KEY_BYTES || at[AT_FORMAT] != STORE_RECORD_FORMAT)
        return GFS_ERR_CORRUPT;
    if (le32_get(at + AT_CRC) != crc32c(0, at, AT_CRC))
        return GFS_ERR_CORRUPT;
    if (at[AT_KIND] < STORE_RECORD_HEAD || at[AT_KIND] > STORE_RECORD_MAP)
        return GFS_ERR_CORRUPT;
    struct store_record record = {
        .seq = be64_get(at + AT_SEQ),
        .kind = (enum store_record_kind)at[AT_KIND],
        .flags = le16_get(at + AT_FLAGS),
        .handle = le64_get(at + AT_HANDLE),
        .serial = le64_get(at + AT_SERIAL),
        .prev_seq = le64_get(at + AT_PREV_SEQ),
        .as_of = le64_get(at + AT_AS_OF),
        .family = le64_get(at + AT_FAMILY),
        .source = le64_get(at + AT_SOURCE),
        .sequence = le64_get(at + AT_SEQUENCE),
        .version = le32_get(at + AT_VERSION),
        .chunk_length = le32_get(at + AT_CHUNK_LENGTH),
        .offset_bytes = le32_get(at + AT_OFFSET),
        .length_bytes = le32_get(at + AT_LENGTH),
        .data_crc = le32_get(at + AT_DATA_CRC),
    };
    uint32_t in_block = record.offset_bytes % GFS_BLOCK_SIZE_BYTES;
    bool mapped = record.flags & STORE_RECORD_MAPPED;
    if ((mapped && record.kind != STORE_RECORD_COPY && record.kind != STORE_RECORD_MAP) ||
        (!mapped && record.kind == STORE_RECORD_MAP))
        return GFS_ERR_CORRUPT;
    if (record.length_bytes > GFS_BLOCK_SIZE_BYTES - in_block ||
        record.chunk_length > GFS_CHUNK_SIZE_MAX_BYTES ||
        record.offset_bytes >= GFS_CHUNK_SIZE_MAX_BYTES)
        return GFS_ERR_CORRUPT;
    *ret_record = record;
    return GFS_OK;
}

/* An APPEND has no data, and a length where others have its CRC. */
bool store_record_is_whole(const uint8_t *bytes, size_t len)
{
    struct store_record record;
    return len >= STORE_RECORD_KEY_BYTES &&
           store_record_decode(bytes, STORE_RECORD_KEY_BYTES, &record) == GFS_OK &&
           len >= STORE_RECORD_KEY_BYTES + record.length_bytes &&
           (record.length_bytes == 0 ||
            crc32c(0, bytes + STORE_RECORD_KEY_BYTES, record.length_bytes) == record.data_crc);
}
