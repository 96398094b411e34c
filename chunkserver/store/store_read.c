/*
 * Reads: extents of the blocks from a snapshot of the index, records pinned, CRCs verified. A block
 * that one record covers is returned in place; one with several fragments, or with holes among
 * them, is merged into a buffer, unless store_merge.c has it in memory already.
 */
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "common/loop/loop.h"
#include "store_impl.h"

/* Limit for one read: bounds its pins and buffers. */
#define STORE_READ_MAX_BYTES (64u << 20)
/* After a block that took so long, the disk is asked for the rest of the read at once. Faster disks
 * do better with the kernel's own read-ahead. */
#define STORE_READ_SLOW_US 1500u

static const uint8_t STORE_ZEROS[GFS_BLOCK_SIZE_BYTES];

/* A piece that lies within one record. */
struct store_whole {
    struct store_extent extent;  /* no length: the piece is a hole, or merged */
    uint32_t from;               /* in the block */
    struct store_merged *merged; /* a reference, if the piece is in the backlog */
};

struct store_read {
    struct store_read_info info;
    struct store_set *set;
    struct store_piece *pieces; /* one a block */
    struct store_pin *pins;     /* likewise; unused ones are zero */
    void **buffers;             /* likewise */
    struct store_whole *wholes; /* likewise */
    size_t block_count;
    struct store_backlog *backlog; /* NULL: every byte comes from the log */
    uint64_t handle;
    uint64_t family;
};

static bool record_matches(const struct store_record *record, uint64_t family, uint32_t block,
                           const struct store_extent *extent)
{
    uint32_t start = record->offset_bytes % GFS_BLOCK_SIZE_BYTES;
    return record->kind == STORE_RECORD_WRITE && record->family == family &&
           record->offset_bytes >> GFS_BLOCK_SHIFT == block && start <= extent->start_bytes &&
           start + record->length_bytes >= extent->start_bytes + extent->length_bytes;
}

/* Pins an extent's record, and checks that it matches the index. */
static enum gfs_err extent_pin(const struct store_set *set, uint64_t family, uint32_t block,
                               const struct store_extent *extent, struct store_pin *ret_pin)
{
    struct store_pin pin;
    enum gfs_err err = store_log_read(set, extent->seq, &pin);
    if (err != GFS_OK)
        return err;
    if (!record_matches(&pin.record, family, block, extent)) {
        store_pin_release(&pin);
        return GFS_ERR_CORRUPT;
    }
    *ret_pin = pin;
    return GFS_OK;
}

static uint32_t pin_start(const struct store_pin *pin)
{
    return pin->record.offset_bytes % GFS_BLOCK_SIZE_BYTES;
}

/* CRC of the bytes [from, to) of the block, which the pinned record holds. */
static uint32_t pin_crc(const struct store_pin *pin, uint32_t from, uint32_t to)
{
    uint32_t start = pin_start(pin);
    if (from == start && to == start + pin->record.length_bytes)
        return pin->record.data_crc;
    return crc32c(0, pin->data + (from - start), to - from);
}

/* Merges [from, to) of a block into buf. The CRC is combined from the sources' CRCs, not from the
 * copy. */
static enum gfs_err block_merge(const struct store_set *set, uint64_t family, uint32_t block,
                                const struct store_extent *extents, size_t count, uint32_t from,
                                uint32_t to, uint8_t *buf, uint32_t *ret_crc)
{
    uint32_t at = from;
    uint32_t crc = 0;
    enum gfs_err err = GFS_OK;
    /* Overwrites split a record into many extents; the longest record is fetched and checked once.
     */
    struct store_pin kept = {0};
    for (size_t i = 0; i < count; i++) {
        uint32_t start = extents[i].start_bytes > from ? extents[i].start_bytes : from;
        uint32_t end = extents[i].start_bytes + extents[i].length_bytes;
        end = end < to ? end : to;
        if (start >= end)
            continue;
        memset(buf + (at - from), 0, start - at);
        crc = crc32c(crc, STORE_ZEROS, start - at);
        struct store_pin pin = {0};
        bool again = kept.record.seq == extents[i].seq &&
                     record_matches(&kept.record, family, block, &extents[i]);
        err = again ? GFS_OK : extent_pin(set, family, block, &extents[i], &pin);
        if (err != GFS_OK) {
            break;
        }
        const struct store_pin *source = again ? &kept : &pin;
        crc = crc32c_combine(crc, pin_crc(source, start, end), end - start);
        memcpy(buf + (start - from), source->data + (start - pin_start(source)), end - start);
        if (pin.record.length_bytes > kept.record.length_bytes) {
            store_pin_release(&kept);
            kept = pin;
        } else {
            store_pin_release(&pin);
        }
        at = end;
    }
    store_pin_release(&kept);
    if (err == GFS_OK) {
        memset(buf + (at - from), 0, to - at);
        *ret_crc = crc32c(crc, STORE_ZEROS, to - at);
    }
    return err;
}

enum gfs_err store_block_assemble(const struct store_set *set, uint64_t family, uint32_t block,
                                  const struct store_extent *extents, size_t count,
                                  uint8_t **ret_data, uint32_t *ret_start, uint32_t *ret_length,
                                  uint32_t *ret_crc)
{
    uint64_t faults = kv_fault_count();
    uint32_t from = extents[0].start_bytes;
    uint32_t to = extents[count - 1].start_bytes + extents[count - 1].length_bytes;
    uint8_t *data = malloc(to - from);
    if (data == NULL)
        return GFS_ERR_NO_MEMORY;
    uint32_t crc;
    enum gfs_err err = block_merge(set, family, block, extents, count, from, to, data, &crc);
    /* A lost page may have become zeros between the CRC check and the copy: do not store that. */
    if (err == GFS_OK && kv_fault_count() != faults)
        err = GFS_ERR_IO;
    if (err != GFS_OK) {
        free(data);
        return err;
    }
    *ret_data = data;
    *ret_start = from;
    *ret_length = to - from;
    *ret_crc = crc;
    return GFS_OK;
}

/* Fills piece i with [from, to) of the block, or leaves that to wholes_fill. */
static enum gfs_err piece_fill(struct store_read *read, size_t i, uint32_t block,
                               const struct store_extent *extents, size_t count, uint32_t from,
                               uint32_t to)
{
    struct store_piece *piece = &read->pieces[i];
    piece->length_bytes = to - from;
    size_t first = 0;
    while (first < count && extents[first].start_bytes + extents[first].length_bytes <= from)
        first++;
    if (first == count || extents[first].start_bytes >= to) {
        piece->data = STORE_ZEROS;
        piece->crc = crc32c(0, STORE_ZEROS, to - from);
        return GFS_OK;
    }
    const struct store_extent *extent = &extents[first];
    if (extent->start_bytes <= from && extent->start_bytes + extent->length_bytes >= to) {
        read->wholes[i] = (struct store_whole){.extent = *extent, .from = from};
        return GFS_OK;
    }
    if (read->backlog != NULL) {
        size_t needed = 1;
        while (first + needed < count && extents[first + needed].start_bytes < to) {
            needed++;
        }
        struct store_merged *merged =
            store_backlog_note_read(read->backlog, read->handle, block, extents, count, needed);
        read->wholes[i].merged = merged;
        if (merged != NULL && store_merged_slice(merged, from, to, piece)) {
            return GFS_OK;
        }
    }
    uint8_t *buf = malloc(to - from);
    if (buf == NULL)
        return GFS_ERR_NO_MEMORY;
    read->buffers[i] = buf;
    piece->data = buf;
    return block_merge(read->set, read->family, block, extents + first, count - first, from, to,
                       buf, &piece->crc);
}

/* How many pieces from i on lie in consecutive records. */
static size_t run_count(const struct store_read *read, size_t i)
{
    const struct store_whole *wholes = &read->wholes[i];
    size_t count = 1;
    while (i + count < read->block_count && wholes[count].extent.length_bytes > 0 &&
           wholes[count].extent.seq == wholes[0].extent.seq + count) {
        count++;
    }
    return count;
}

/* Fills piece i from its record, which a run may have pinned. left_bytes: of the read after it. */
static enum gfs_err whole_fill(struct store_read *read, size_t i, uint32_t block,
                               uint32_t left_bytes)
{
    const struct store_whole *whole = &read->wholes[i];
    struct store_piece *piece = &read->pieces[i];
    struct store_pin *pin = &read->pins[i];
    if (pin->db == NULL) {
        uint64_t from_us = clock_now_us();
        enum gfs_err err = store_log_read(read->set, whole->extent.seq, pin);
        if (err != GFS_OK) {
            return err;
        }
        if (clock_now_us() - from_us >= STORE_READ_SLOW_US) {
            store_pin_read_ahead(pin, left_bytes);
        }
    }
    if (!record_matches(&pin->record, read->family, block, &whole->extent)) {
        return GFS_ERR_CORRUPT;
    }
    piece->data = pin->data + (whole->from - pin_start(pin));
    piece->crc = pin_crc(pin, whole->from, whole->from + piece->length_bytes);
    return GFS_OK;
}

static enum gfs_err wholes_fill(struct store_read *read, uint32_t first_block, uint32_t left_bytes)
{
    uint64_t faults = kv_fault_count();
    bool has_new_crc = false;
    size_t run_end = 0;
    for (size_t i = 0; i < read->block_count; i++) {
        const struct store_extent *extent = &read->wholes[i].extent;
        left_bytes -= read->pieces[i].length_bytes;
        if (extent->length_bytes == 0) {
            continue;
        }
        if (i >= run_end) {
            run_end = i + run_count(read, i);
            store_log_read_run(read->set, extent->seq, run_end - i, &read->pins[i]);
        }
        enum gfs_err err = whole_fill(read, i, first_block + (uint32_t)i, left_bytes);
        if (err != GFS_OK) {
            return err;
        }
        has_new_crc |= read->pieces[i].length_bytes != read->pins[i].record.length_bytes;
    }
    /* The CRC of part of a record may be that of a page that was lost after the record's check. */
    return has_new_crc && kv_fault_count() != faults ? GFS_ERR_IO : GFS_OK;
}

static enum gfs_err read_blocks(struct store *store, struct store_read *read,
                                struct store_block_iter *iter, uint64_t handle, uint32_t offset,
                                uint32_t length)
{
    struct store_extent extents[STORE_EXTENTS_MAX];
    size_t count = 0;
    uint32_t block = offset >> GFS_BLOCK_SHIFT;
    uint64_t at_handle = 0;
    uint32_t at_block = 0;
    uint64_t end = (uint64_t)offset + length;
    store_block_iter_seek(iter, handle, block);
    enum gfs_err err = store_block_iter_next(iter, &at_handle, &at_block, extents, &count);
    for (size_t i = 0; i < read->block_count; i++, block++) {
        if (err != GFS_OK && err != GFS_ERR_NOT_FOUND)
            return store_index_unread(store, err);
        bool found = err == GFS_OK && at_handle == handle && at_block == block;
        uint64_t start = (uint64_t)block << GFS_BLOCK_SHIFT;
        uint32_t from = offset > start ? offset - (uint32_t)start : 0;
        uint64_t to = end - start;
        to = to < GFS_BLOCK_SIZE_BYTES ? to : GFS_BLOCK_SIZE_BYTES;
        enum gfs_err piece_err =
            piece_fill(read, i, block, extents, found ? count : 0, from, (uint32_t)to);
        if (piece_err != GFS_OK)
            return piece_err;
        if (found)
            err = store_block_iter_next(iter, &at_handle, &at_block, extents, &count);
    }
    return wholes_fill(read, offset >> GFS_BLOCK_SHIFT, length);
}

static enum gfs_err read_new(uint32_t offset, uint32_t length, struct store_read **ret_read)
{
    struct store_read *read = calloc(1, sizeof(*read));
    if (read == NULL)
        return GFS_ERR_NO_MEMORY;
    read->block_count = block_crc_count(offset, length);
    read->pieces = calloc(read->block_count + 1, sizeof(*read->pieces));
    read->pins = calloc(read->block_count + 1, sizeof(*read->pins));
    read->buffers = calloc(read->block_count + 1, sizeof(*read->buffers));
    read->wholes = calloc(read->block_count + 1, sizeof(*read->wholes));
    if (read->pieces == NULL || read->pins == NULL || read->buffers == NULL ||
        read->wholes == NULL) {
        store_read_release(read);
        return GFS_ERR_NO_MEMORY;
    }
    *ret_read = read;
    return GFS_OK;
}

void store_read_release(struct store_read *read)
{
    if (read == NULL)
        return;
    for (size_t i = 0; i < read->block_count && read->pins != NULL; i++)
        store_pin_release(&read->pins[i]);
    for (size_t i = 0; i < read->block_count && read->buffers != NULL; i++)
        free(read->buffers[i]);
    for (size_t i = 0; i < read->block_count && read->wholes != NULL; i++) {
        store_merged_unref(read->wholes[i].merged);
    }
    store_set_unref(read->set);
    free(read->pieces);
    free(read->pins);
    free(read->buffers);
    free(read->wholes);
    free(read);
}

void store_read_ahead(const struct store_read *read, uint32_t length_bytes)
{
    if (read->block_count > 0)
        store_pin_read_ahead(&read->pins[read->block_count - 1], length_bytes);
}

bool store_read_is_hole(const struct store_read *read, size_t i)
{
    return read->pieces[i].data == STORE_ZEROS;
}

const struct store_read_info *store_read_info(const struct store_read *read)
{
    return &read->info;
}

static enum gfs_err state_check(const struct store_chunk *chunk, uint32_t min_version,
                                uint32_t offset, uint32_t length)
{
    if (chunk->version < min_version || chunk->incoming)
        return GFS_ERR_STALE_VERSION;
    if (chunk->corrupt)
        return GFS_ERR_CORRUPT;
    if ((uint64_t)offset + length > chunk->length_bytes)
        return GFS_ERR_SHORT;
    return GFS_OK;
}

/* Takes a snapshot: the chunk's state, its extents and the databases that hold them. */
static enum gfs_err moment_take(struct store *store, uint64_t handle, struct store_read *read,
                                struct store_block_iter *ret_iter, struct store_chunk *ret_chunk)
{
    pthread_rwlock_rdlock(&store->publish);
    pthread_mutex_lock(&store->table_lock);
    const struct store_entry *entry = store_table_find(&store->table, handle);
    if (entry != NULL) {
        store_chunk_from_entry(entry, ret_chunk);
        read->family = entry->family;
    }
    pthread_mutex_unlock(&store->table_lock);
    enum gfs_err err = GFS_ERR_NO_CHUNK;
    if (entry != NULL) {
        read->set = store_log_pin(&store->log);
        err = store_block_iter_start(store->index, ret_iter);
    }
    pthread_rwlock_unlock(&store->publish);
    return err;
}

enum gfs_err store_read_any(struct store *store, uint64_t handle, uint32_t min_version, bool any,
                            uint32_t offset_bytes, uint32_t length_bytes,
                            struct store_read **ret_read)
{
    if (length_bytes > STORE_READ_MAX_BYTES)
        return GFS_ERR_INVAL;
    struct store_read *read;
    struct store_block_iter iter = {0};
    struct store_chunk chunk;
    enum gfs_err err = read_new(offset_bytes, length_bytes, &read);
    if (err != GFS_OK)
        return err;
    read->backlog = any ? NULL : store->backlog;
    read->handle = handle;
    err = moment_take(store, handle, read, &iter, &chunk);
    if (any)
        chunk.corrupt = chunk.incoming = false;
    if (err == GFS_OK)
        err = state_check(&chunk, min_version, offset_bytes, length_bytes);
    if (err != GFS_OK)
        goto out;
    err = read_blocks(store, read, &iter, handle, offset_bytes, length_bytes);
    if (err != GFS_OK)
        goto out;
    read->info = (struct store_read_info){
        .version = chunk.version,
        .chunk_length_bytes = chunk.length_bytes,
        .length_bytes = length_bytes,
        .piece_count = read->block_count,
        .pieces = read->pieces,
    };
    *ret_read = read;
    read = NULL;
out:
    store_block_iter_release(&iter);
    store_read_release(read);
    return err;
}

enum gfs_err store_read(struct store *store, uint64_t handle, uint32_t min_version,
                        uint32_t offset_bytes, uint32_t length_bytes, struct store_read **ret_read)
{
    struct store_chunk chunk;
    store->reads++;
    enum gfs_err err =
        store_read_any(store, handle, min_version, false, offset_bytes, length_bytes, ret_read);
    if (err == GFS_ERR_CORRUPT && store_chunk_get(store, handle, &chunk) == GFS_OK &&
        !chunk.corrupt)
        store_mark_corrupt(store, handle);
    return err;
}

enum gfs_err store_salvage(struct store *store, uint64_t handle, uint32_t min_version,
                           uint32_t offset_bytes, uint32_t length_bytes,
                           struct store_read **ret_read)
{
    enum gfs_err err = store_read(store, handle, min_version, offset_bytes, length_bytes, ret_read);
    if (err != GFS_ERR_CORRUPT) {
        return err;
    }
    return store_read_any(store, handle, min_version, true, offset_bytes, length_bytes, ret_read);
}

enum gfs_err store_block_iter_find(struct store_block_iter *iter, uint64_t handle, uint32_t block,
                                   struct store_extent *ret_extents, size_t *ret_count)
{
    uint64_t at_handle = 0;
    uint32_t at_block = 0;
    store_block_iter_seek(iter, handle, block);
    enum gfs_err err = store_block_iter_next(iter, &at_handle, &at_block, ret_extents, ret_count);
    if (err != GFS_OK || at_handle != handle || at_block != block) {
        *ret_count = 0;
    }
    return err == GFS_ERR_NOT_FOUND ? GFS_OK : err;
}

enum gfs_err store_block_record(struct store *store, uint64_t handle, uint32_t block,
                                uint32_t length_bytes, struct store_record *ret_record)
{
    struct store_extent extents[STORE_EXTENTS_MAX];
    size_t count = 0;
    struct store_read moment = {0};
    struct store_block_iter iter = {0};
    struct store_chunk chunk;
    struct store_record record = {0};
    bool whole = false;
    enum gfs_err err = moment_take(store, handle, &moment, &iter, &chunk);
    if (err != GFS_OK)
        goto out;
    err = store_block_iter_find(&iter, handle, block, extents, &count);
    if (err != GFS_OK || count != 1 || extents[0].start_bytes != 0 ||
        extents[0].length_bytes != length_bytes)
        goto out;
    err = store_log_read_head(moment.set, extents[0].seq, &record);
    whole = err == GFS_OK && record.kind == STORE_RECORD_WRITE && record.family == moment.family &&
            record.offset_bytes == (uint64_t)block << GFS_BLOCK_SHIFT &&
            record.length_bytes == length_bytes;
out:
    store_block_iter_release(&iter);
    store_set_unref(moment.set);
    if (!whole)
        return GFS_ERR_NOT_FOUND;
    *ret_record = record;
    return GFS_OK;
}
