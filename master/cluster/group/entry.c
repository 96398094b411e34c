#include "entry.h"

#include <stdbool.h>
#include <string.h>

#include "common/base/base.h"

#define PUT_KIND    1u
#define DELETE_KIND 0u

size_t entry_cut_next(struct entry_cut *cut, uint8_t *ret_entry)
{
    size_t bytes = 1;
    while (cut->at < cut->count && bytes < ENTRY_MAX_BYTES) {
        const struct changes *changes = cut->list[cut->at];
        size_t take = changes->len_bytes - cut->at_bytes;
        if (take > ENTRY_MAX_BYTES - bytes) {
            take = ENTRY_MAX_BYTES - bytes;
        }
        if (take > 0) {
            memcpy(ret_entry + bytes, changes->data + cut->at_bytes, take);
        }
        bytes += take;
        cut->at_bytes += take;
        if (cut->at_bytes == changes->len_bytes) {
            cut->at++;
            cut->at_bytes = 0;
        }
    }
    if (bytes == 1) {
        return 0;
    }
    ret_entry[0] = cut->at < cut->count ? ENTRY_PART : ENTRY_CHANGES;
    return bytes;
}

void entry_put_epoch(uint32_t epoch, uint8_t ret_entry[ENTRY_EPOCH_BYTES])
{
    ret_entry[0] = ENTRY_EPOCH;
    le32_put(ret_entry + 1, epoch);
}

/* Validates the bytes, since changes_next trusts them. */
static bool entry_is_changes(const struct changes *changes)
{
    size_t at = 0;
    while (at < changes->len_bytes) {
        const uint8_t *head = changes->data + at;
        size_t left = changes->len_bytes - at;
        if (left < CHANGES_HEAD_BYTES || head[0] > PUT_KIND) {
            return false;
        }
        size_t key_bytes = le16_get(head + 1);
        size_t value_bytes = le32_get(head + 3);
        left -= CHANGES_HEAD_BYTES;
        if (key_bytes == 0 || key_bytes > left || value_bytes > left - key_bytes ||
            (head[0] == DELETE_KIND && value_bytes > 0)) {
            return false;
        }
        at += CHANGES_HEAD_BYTES + key_bytes + value_bytes;
    }
    return changes->len_bytes > 0;
}

void entry_join_see(struct entry_join *join, uint64_t term)
{
    if (join->term != term) {
        changes_clear(&join->parts);
    }
    join->term = term;
}

/* Behind the parts that came before. */
static enum gfs_err entry_gather(struct entry_join *join, const uint8_t *data, size_t size_bytes)
{
    if (size_bytes > CHANGES_MAX_BYTES - join->parts.len_bytes) {
        return GFS_ERR_CORRUPT;
    }
    enum gfs_err err = changes_reserve(&join->parts, size_bytes);
    if (err != GFS_OK) {
        return err;
    }
    memcpy(join->parts.data + join->parts.len_bytes, data, size_bytes);
    join->parts.len_bytes += size_bytes;
    return GFS_OK;
}

static enum gfs_err entry_end(struct entry_join *join, const uint8_t *data, size_t size_bytes,
                              struct entry_whole *ret_whole)
{
    struct changes changes = {.data = (uint8_t *)data, .len_bytes = size_bytes};
    if (join->parts.len_bytes > 0) {
        enum gfs_err err = entry_gather(join, data, size_bytes);
        if (err != GFS_OK) {
            return err;
        }
        changes = join->parts;
    }
    if (!entry_is_changes(&changes)) {
        return GFS_ERR_CORRUPT;
    }
    join->parts.len_bytes = 0; /* its bytes stay until the next call */
    *ret_whole = (struct entry_whole){.kind = ENTRY_CHANGES, .changes = changes};
    return GFS_OK;
}

enum gfs_err entry_join_add(struct entry_join *join, uint64_t term, const void *data,
                            size_t size_bytes, struct entry_whole *ret_whole)
{
    const uint8_t *bytes = data;
    entry_join_see(join, term);
    if (size_bytes < 2) {
        return GFS_ERR_CORRUPT;
    }
    switch (bytes[0]) {
    case ENTRY_CHANGES:
        return entry_end(join, bytes + 1, size_bytes - 1, ret_whole);
    case ENTRY_PART: {
        enum gfs_err err = entry_gather(join, bytes + 1, size_bytes - 1);
        if (err == GFS_OK) {
            *ret_whole = (struct entry_whole){.kind = ENTRY_PART};
        }
        return err;
    }
    case ENTRY_EPOCH:
        if (size_bytes != ENTRY_EPOCH_BYTES) {
            return GFS_ERR_CORRUPT;
        }
        *ret_whole = (struct entry_whole){.kind = ENTRY_EPOCH, .epoch = le32_get(bytes + 1)};
        return GFS_OK;
    default:
        return GFS_ERR_CORRUPT;
    }
}

void entry_join_release(struct entry_join *join)
{
    changes_release(&join->parts);
}
