#include "readahead.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/lib/session/session.h"
#include "common/base/base.h"

#define READAHEAD_SAMPLE_BYTES (8u << 20) /* for one estimate of the rate */

void readahead_init(struct readahead *ahead, struct reader *reader)
{
    memset(ahead, 0, sizeof(*ahead));
    ahead->reader = reader;
    read_group_init(&ahead->group);
}

void readahead_release(struct readahead *ahead)
{
    readahead_reset(ahead);
    free(ahead->ring);
    read_group_release(&ahead->group);
}

static size_t ring_size(const struct readahead *ahead)
{
    return 2 * (size_t)ahead->reader->fs->opts.read_window;
}

static struct readahead_slot *ring_at(const struct readahead *ahead, size_t i)
{
    return &ahead->ring[(ahead->head + i) % ring_size(ahead)];
}

static uint64_t head_end(const struct readahead *ahead)
{
    const struct read_piece *piece = &ring_at(ahead, 0)->slot.piece;
    return piece->file_offset + piece->length_bytes;
}

static void head_drop(struct readahead *ahead)
{
    struct readahead_slot *head = ring_at(ahead, 0);
    if (!ahead->head_ready)
        read_slot_drop(&head->slot);
    buf_unref(head->buf);
    ahead->head_ready = false;
    ahead->head = (ahead->head + 1) % ring_size(ahead);
    ahead->count--;
}

void readahead_reset(struct readahead *ahead)
{
    while (ahead->count > 0)
        head_drop(ahead);
    ahead->in_order = 0;
}

/* Drops what a read at offset has no use for. */
static void ring_seek(struct readahead *ahead, uint64_t offset)
{
    if (offset != ahead->expected) {
        readahead_reset(ahead);
    }
    if (ahead->count > 0 && head_end(ahead) == offset) {
        head_drop(ahead);
    }
    if (ahead->count == 0) {
        ahead->next_offset = offset;
    }
}

/* Keeps up to `most` requests in flight below `end`. On an error the ring is emptied. */
static enum gfs_err ring_fill(struct readahead *ahead, size_t most, uint32_t request_bytes,
                              uint64_t end)
{
    assert(most <= ring_size(ahead));
    if (ahead->ring == NULL)
        ahead->ring = calloc(ring_size(ahead), sizeof(ahead->ring[0]));
    if (ahead->ring == NULL)
        return failure_set(GFS_ERR_NO_MEMORY, "read %s: out of memory", ahead->reader->path);
    while (ahead->count < most && ahead->next_offset < end) {
        /* Each further request would wait for the master just as long. */
        if (ahead->count > 0 && ring_at(ahead, ahead->count - 1)->slot.start_err != GFS_OK) {
            break;
        }
        struct readahead_slot *slot = ring_at(ahead, ahead->count);
        struct read_piece piece =
            read_plan_cut(ahead->next_offset, end, ahead->reader->chunk_size_bytes, request_bytes);
        slot->buf = buf_new(piece.length_bytes);
        if (slot->buf == NULL) {
            readahead_reset(ahead);
            return failure_set(GFS_ERR_NO_MEMORY, "read %s: out of memory", ahead->reader->path);
        }
        read_slot_start(&slot->slot, ahead->reader, &ahead->group, &piece, slot->buf->data);
        ahead->next_offset += piece.length_bytes;
        ahead->count++;
    }
    return GFS_OK;
}

/* Waits for the head, and returns what it has of [offset, end). On an error the ring is emptied. */
static enum gfs_err head_get(struct readahead *ahead, uint64_t offset, uint64_t end,
                             const uint8_t **ret_data, size_t *ret_len_bytes)
{
    struct readahead_slot *head = ring_at(ahead, 0);
    assert(ahead->count > 0 && head->slot.piece.file_offset <= offset && offset < head_end(ahead));
    if (!ahead->head_ready) {
        enum gfs_err err = read_slot_finish(&head->slot);
        ahead->head_ready = true; /* finished, whatever came */
        if (err != GFS_OK) {
            readahead_reset(ahead);
            return err;
        }
    }
    *ret_data = head->buf->data + (offset - head->slot.piece.file_offset);
    *ret_len_bytes = MIN(head_end(ahead), end) - offset;
    return GFS_OK;
}

static enum gfs_err read_in_order(struct readahead *ahead, uint64_t offset, uint64_t end,
                                  uint64_t size_bytes, uint8_t *dest)
{
    /* One request at first: a reader of a few bytes should not cost a whole window. */
    size_t window = ahead->reader->fs->opts.read_window;
    uint32_t request_bytes = ahead->reader->fs->opts.request_bytes;
    size_t most = ahead->in_order > 1 ? window : 1;
    while (offset < end) {
        enum gfs_err err = ring_fill(ahead, most, request_bytes, size_bytes);
        const uint8_t *data;
        size_t len_bytes;
        if (err == GFS_OK)
            err = head_get(ahead, offset, end, &data, &len_bytes);
        if (err != GFS_OK)
            return err;
        memcpy(dest, data, len_bytes);
        offset += len_bytes;
        dest += len_bytes;
        if (offset == head_end(ahead))
            head_drop(ahead);
        most = window;
    }
    return ring_fill(ahead, ahead->in_order > 1 ? window : 1, request_bytes, size_bytes);
}

enum gfs_err readahead_read(struct readahead *ahead, uint64_t offset, uint8_t *dest,
                            size_t len_bytes, size_t *ret_len_bytes)
{
    const struct gfs_options *opts = &ahead->reader->fs->opts;
    uint64_t size_bytes;
    enum gfs_err err = reader_size_for(ahead->reader, offset + len_bytes, &size_bytes);
    if (err != GFS_OK)
        return err;
    uint64_t end = offset + len_bytes < size_bytes ? offset + len_bytes : size_bytes;
    if (offset >= end) {
        *ret_len_bytes = 0;
        return GFS_OK;
    }
    ring_seek(ahead, offset);
    ahead->in_order++;
    bool direct =
        ahead->count == 0 && (end - offset > (uint64_t)opts->read_window * opts->request_bytes ||
                              (offset != 0 && ahead->in_order == 1));
    err = direct ? reader_read(ahead->reader, offset, dest, end - offset)
                 : read_in_order(ahead, offset, end, size_bytes, dest);
    if (err != GFS_OK)
        return err;
    ahead->expected = end;
    *ret_len_bytes = end - offset;
    return GFS_OK;
}

bool readahead_has_passed(const struct readahead *ahead, uint64_t offset)
{
    return ahead->count > 0 && offset < ring_at(ahead, 0)->slot.piece.file_offset;
}

/* Several requests are in flight, but no more than the ring holds. */
static uint32_t request_bytes_for(const struct readahead *ahead, uint64_t ahead_bytes)
{
    const struct gfs *fs = ahead->reader->fs;
    uint32_t rate = __atomic_load_n(&fs->read_bytes_per_ms, __ATOMIC_RELAXED);
    uint32_t bytes = read_plan_request_bytes(rate, fs->opts.request_bytes);
    bytes *= read_plan_widening(ahead->reader->data_parts, ring_size(ahead), bytes);
    while (bytes > 1 && bytes > ahead_bytes / 2) {
        bytes /= 2;
    }
    return bytes;
}

enum gfs_err readahead_read_at(struct readahead *ahead, const struct gfs_range *range,
                               uint64_t ahead_bytes, uint64_t size_bytes)
{
    assert(!readahead_has_passed(ahead, range->offset));
    const uint64_t end = range->offset + range->len_bytes;
    uint32_t request_bytes = request_bytes_for(ahead, MAX(ahead_bytes, 2 * range->len_bytes));
    uint64_t until = MIN(MAX(end, (end + ahead_bytes) / request_bytes * request_bytes), size_bytes);
    for (uint64_t at = range->offset; at < end;) {
        while (ahead->count > 0 && head_end(ahead) <= at) {
            head_drop(ahead);
        }
        ahead->next_offset = ahead->count > 0 ? ahead->next_offset : at;
        const uint64_t asked = ahead->next_offset;
        enum gfs_err err = ring_fill(ahead, ring_size(ahead), request_bytes, until);
        if (ahead->next_offset > MAX(asked, end)) {
            loop_hurry(ahead->reader->fs->loop); /* no thread waits for those requests */
        }
        const uint8_t *data;
        size_t len_bytes;
        if (err != GFS_OK || (err = head_get(ahead, at, end, &data, &len_bytes)) != GFS_OK) {
            return err;
        }
        memcpy((uint8_t *)range->buf + (at - range->offset), data, len_bytes);
        at += len_bytes;
    }
    return GFS_OK;
}

/* The rate includes the caller's time between calls: a slow consumer needs no larger window. */
static void sample_add(struct readahead *ahead, size_t len_bytes, bool is_last)
{
    ahead->sample_bytes += len_bytes;
    if (is_last || ahead->sample_bytes >= READAHEAD_SAMPLE_BYTES) {
        read_rate_note(ahead->reader->fs, ahead->sample_bytes, ahead->sample_began_ms);
        ahead->sample_bytes = 0;
        ahead->sample_began_ms = loop_now_ms();
    }
}

/* Returns the first piece of [offset, end), and keeps requests for the rest in flight. */
static enum gfs_err borrow_next(struct readahead *ahead, uint64_t offset, uint64_t end,
                                const uint8_t **ret_data, size_t *ret_len_bytes)
{
    const struct gfs *fs = ahead->reader->fs;
    uint32_t rate = __atomic_load_n(&fs->read_bytes_per_ms, __ATOMIC_RELAXED);
    size_t window = read_plan_window(rate, fs->opts.read_window, fs->opts.request_bytes);
    ring_seek(ahead, offset);
    if (ahead->count == 0) {
        ahead->sample_bytes = 0;
        ahead->sample_began_ms = loop_now_ms();
    }
    uint32_t request_bytes = read_plan_request_bytes(rate, fs->opts.request_bytes);
    uint32_t times = read_plan_widening(ahead->reader->data_parts,
                                        MIN(window, (end - offset) / request_bytes), request_bytes);
    enum gfs_err err = ring_fill(ahead, window / times, request_bytes * times, end);
    if (err == GFS_OK) {
        err = head_get(ahead, offset, MIN(end, offset + fs->opts.request_bytes), ret_data,
                       ret_len_bytes);
    }
    if (err == GFS_OK) {
        ahead->expected = offset + *ret_len_bytes;
        sample_add(ahead, *ret_len_bytes, ahead->expected == end);
    }
    return err;
}

enum gfs_err readahead_borrow(struct readahead *ahead, uint64_t offset, uint64_t max_bytes,
                              const void **ret_data, size_t *ret_len_bytes)
{
    const uint8_t *data = (const uint8_t *)"";
    size_t len_bytes = 0;
    uint64_t size_bytes = 0;
    /* The master is asked for the size again only at the known end. */
    enum gfs_err err = reader_size_for(ahead->reader, offset + 1, &size_bytes);
    if (err == GFS_OK && offset < size_bytes && max_bytes > 0) {
        err = borrow_next(ahead, offset, offset + MIN(max_bytes, size_bytes - offset), &data,
                          &len_bytes);
    }
    if (err == GFS_OK) {
        *ret_data = data;
        *ret_len_bytes = len_bytes;
    }
    return err;
}
