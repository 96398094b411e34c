#include "rare_parts.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "gfs_inode.h"
#include "master/core/tables/tables.h"
#include "xattr_list.h"

#define HEAD_BYTES 8U

static size_t count_parts(size_t packed_bytes)
{
    return (packed_bytes + RARE_PART_BYTES - 1) / RARE_PART_BYTES;
}

size_t rare_parts_room_bytes(size_t packed_bytes)
{
    return packed_bytes +
           (size_t)RARE_PARTS_MAX * (CHANGES_HEAD_BYTES + RARE_KEY_BYTES + HEAD_BYTES);
}

void rare_parts_put(uint64_t inode_id, struct ns_bytes packed, size_t former_bytes,
                    struct changes *changes)
{
    assert(packed.len_bytes <= RARE_MAX_BYTES && former_bytes <= RARE_MAX_BYTES);
    uint8_t key[RARE_KEY_BYTES] = {RECORD_KIND_RARE};
    be64_put(key + 1, inode_id);
    uint32_t crc = packed.len_bytes > 0 ? crc32c(0, packed.data, packed.len_bytes) : 0;
    size_t part = 0;
    for (; part < count_parts(packed.len_bytes); part++) {
        size_t at = part * RARE_PART_BYTES;
        size_t bytes = packed.len_bytes - at;
        bytes = bytes < RARE_PART_BYTES ? bytes : RARE_PART_BYTES;
        key[RARE_KEY_BYTES - 1] = (uint8_t)part;
        uint8_t *value = changes_put(changes, key, sizeof(key), HEAD_BYTES + bytes);
        be64_put(value, (uint64_t)packed.len_bytes << 32 | crc);
        memcpy(value + HEAD_BYTES, packed.data + at, bytes);
    }
    for (; part < count_parts(former_bytes); part++) {
        key[RARE_KEY_BYTES - 1] = (uint8_t)part;
        changes_delete(changes, key, sizeof(key));
    }
}

static enum gfs_err join_part(struct rare_join *join, struct ns_bytes key, struct ns_bytes value)
{
    if (key.len_bytes != RARE_KEY_BYTES || value.len_bytes <= HEAD_BYTES) {
        return GFS_ERR_CORRUPT;
    }
    const struct rare_join said = {
        .inode = be64_get(key.data + 1),
        .len_bytes = key.data[RARE_KEY_BYTES - 1] * RARE_PART_BYTES,
        .total_bytes = be32_get(value.data),
        .crc = be32_get(value.data + 4),
    };
    size_t bytes = value.len_bytes - HEAD_BYTES;
    if (said.total_bytes > RARE_MAX_BYTES || said.len_bytes + bytes > said.total_bytes) {
        return GFS_ERR_CORRUPT;
    }
    if (said.len_bytes == 0) {
        rare_join_release(join);
        *join = said;
        join->data = malloc(said.total_bytes);
        if (join->data == NULL) {
            return GFS_ERR_NO_MEMORY;
        }
    } else if (said.inode != join->inode || said.len_bytes != join->len_bytes ||
               said.total_bytes != join->total_bytes || said.crc != join->crc) {
        return GFS_ERR_CORRUPT;
    }
    memcpy(join->data + join->len_bytes, value.data + HEAD_BYTES, bytes);
    join->len_bytes += (uint32_t)bytes;
    return rare_join_waits(join) || crc32c(0, join->data, join->len_bytes) == join->crc
               ? GFS_OK
               : GFS_ERR_CORRUPT;
}

enum gfs_err rare_join_add(struct rare_join *join, struct ns_bytes key, struct ns_bytes value,
                           struct ns_bytes *ret_whole)
{
    enum gfs_err err = join_part(join, key, value);
    if (err != GFS_OK) {
        rare_join_release(join);
        return err;
    }
    *ret_whole = (struct ns_bytes){join->data, rare_join_waits(join) ? 0 : join->len_bytes};
    return GFS_OK;
}

bool rare_join_waits(const struct rare_join *join)
{
    return join->len_bytes < join->total_bytes;
}

void rare_join_release(struct rare_join *join)
{
    free(join->data);
    *join = (struct rare_join){0};
}

static bool is_sane(const Gfs__RetentionRecord *record)
{
    const int64_t max_ms = INT64_MAX / 4; /* sums do not overflow */
    return record == NULL ||
           (record->mode <= GFS_RETENTION_COMPLIANCE && record->until_ms >= 0 &&
            record->until_ms <= max_ms && record->end_uptime_ms <= (uint64_t)max_ms &&
            record->since_uptime_ms <= record->end_uptime_ms && record->days <= UINT16_MAX &&
            record->years <= UINT16_MAX);
}

static bool has_valid_name(const Gfs__SnapshotRecord *record)
{
    return record == NULL ||
           path_name_is_valid(&(struct path_name){record->name.data, (uint32_t)record->name.len});
}

enum gfs_err rare_unpack(struct ns_bytes packed, Gfs__RareRecord **ret_record)
{
    Gfs__RareRecord *record = gfs__rare_record__unpack(NULL, packed.len_bytes, packed.data);
    if (record == NULL || record->target.len > NS_TARGET_MAX_BYTES ||
        !xattr_list_is_valid(record->xattrs) || !is_sane(record->retention) ||
        !has_valid_name(record->snapshot)) {
        gfs__rare_record__free_unpacked(record, NULL);
        return GFS_ERR_CORRUPT;
    }
    *ret_record = record;
    return GFS_OK;
}
