/*
 * Append windows: which appends a chunk knows. Each is a small key of the index, made by the record
 * that holds the append's data, or by an APPEND record; each producer's last GFS_APPEND_WINDOW
 * sequences are kept: a new one deletes, without a lookup, the one that many before it.
 */
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "gfs_limits.h"
#include "store_delta.h"

#define APPEND_KEY_BYTES offsetof(struct store_index_append, offset_bytes)
_Static_assert(APPEND_KEY_BYTES == 3 * sizeof(uint64_t), "handle, producer and sequence");

struct store_delta_append {
    struct store_index_append entry;
    bool gone;
    UT_hash_handle hh;
};

static enum gfs_err append_set(struct store_delta *delta, struct store_index_append entry,
                               bool gone)
{
    struct store_delta_append *append;
    HASH_FIND(hh, delta->appends, &entry, APPEND_KEY_BYTES, append);
    if (append == NULL) {
        append = calloc(1, sizeof(*append));
        if (append == NULL)
            return GFS_ERR_NO_MEMORY;
        append->entry = entry;
        HASH_ADD(hh, delta->appends, entry, APPEND_KEY_BYTES, append);
    }
    append->entry = entry;
    append->gone = gone;
    return GFS_OK;
}

static enum gfs_err append_put(struct store_delta *delta, struct store_index_append entry)
{
    enum gfs_err err = append_set(delta, entry, false);
    if (err != GFS_OK || entry.sequence <= GFS_APPEND_WINDOW) {
        return err;
    }
    entry.sequence -= GFS_APPEND_WINDOW;
    return append_set(delta, entry, true);
}

struct each_append {
    struct store_delta *delta;
    uint64_t to_handle;  /* of a copy */
    uint32_t upto_bytes; /* likewise: in a replay the index may know of later appends. Of a cut:
                            where */
};

static enum gfs_err append_gone(void *arg, const struct store_index_append *append)
{
    struct each_append *each = arg;
    return append_set(each->delta, *append, true);
}

static enum gfs_err append_copy(const struct each_append *each, struct store_index_append entry)
{
    if (entry.offset_bytes >= each->upto_bytes) {
        return GFS_OK;
    }
    entry.handle = each->to_handle;
    enum gfs_err err = append_set(each->delta, entry, false);
    each->delta->copies_window |= err == GFS_OK;
    return err;
}

/* Skips entries for which the delta has a newer state. */
static enum gfs_err append_copied(void *arg, const struct store_index_append *append)
{
    struct each_append *each = arg;
    struct store_delta_append *newer;
    HASH_FIND(hh, each->delta->appends, append, APPEND_KEY_BYTES, newer);
    return newer == NULL ? append_copy(each, *append) : GFS_OK;
}

static enum gfs_err window_delete(struct store_delta *delta, uint64_t handle)
{
    struct each_append each = {.delta = delta};
    struct store_delta_append *append, *next;
    HASH_ITER (hh, delta->appends, append, next)
        if (append->entry.handle == handle)
            append->gone = true;
    return store_index_each_append(delta->index, handle, append_gone, &each);
}

static enum gfs_err append_cut(void *arg, const struct store_index_append *append)
{
    const struct each_append *each = arg;
    if ((uint64_t)append->offset_bytes + append->length_bytes <= each->upto_bytes)
        return GFS_OK;
    return append_gone(arg, append);
}

/* Forgets appends that lost bytes to a truncation: a retry must write them again. */
static enum gfs_err window_cut(struct store_delta *delta, uint64_t handle, uint32_t length_bytes)
{
    struct each_append each = {.delta = delta, .upto_bytes = length_bytes};
    struct store_delta_append *append, *next;
    enum gfs_err err = store_index_each_append(delta->index, handle, append_cut, &each);
    HASH_ITER (hh, delta->appends, append, next)
        if (append->entry.handle == handle &&
            (uint64_t)append->entry.offset_bytes + append->entry.length_bytes > length_bytes)
            append->gone = true;
    return err;
}

static enum gfs_err window_copy(struct store_delta *delta, const struct store_record *record)
{
    uint64_t from_handle = record->source, to_handle = record->handle;
    struct each_append each = {.delta = delta,
                               .to_handle = to_handle,
                               .upto_bytes = record->chunk_length};
    struct store_delta_append *append, *next;
    enum gfs_err err = store_index_each_append(delta->index, from_handle, append_copied, &each);
    HASH_ITER (hh, delta->appends, append, next) {
        if (err == GFS_OK && append->entry.handle == from_handle && !append->gone) {
            err = append_copy(&each, append->entry);
        }
    }
    return err;
}

enum gfs_err store_delta_window(struct store_delta *delta, const struct store_record *record)
{
    if (record->kind == STORE_RECORD_DELETE)
        return window_delete(delta, record->handle);
    if (record->kind == STORE_RECORD_TRUNCATE)
        return window_cut(delta, record->handle, record->chunk_length);
    if (record->kind == STORE_RECORD_COPY)
        return window_copy(delta, record);
    if (!store_record_is_append(record))
        return GFS_OK;
    const struct store_index_append append = {
        .handle = record->handle,
        .producer = record->source,
        .sequence = record->sequence,
        .offset_bytes = record->offset_bytes,
        /* An append ends at the chunk's new length. */
        .length_bytes = record->kind == STORE_RECORD_APPEND ? record->data_crc
                        : record->flags & STORE_RECORD_ONCE
                            ? record->length_bytes
                            : record->chunk_length - record->offset_bytes,
    };
    return append_put(delta, append);
}

void store_delta_window_write(struct store_delta *delta)
{
    struct store_delta_append *append, *next;
    HASH_ITER (hh, delta->appends, append, next) {
        if (append->gone)
            store_index_delete_append(delta->batch, &append->entry);
        else
            store_index_put_append(delta->batch, &append->entry);
    }
}

void store_delta_window_clear(struct store_delta *delta)
{
    HASH_FREE_ALL(delta->appends);
}
