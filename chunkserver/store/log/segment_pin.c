#include "segment_pin.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "common/base/base.h"
#include "common/loop/loop.h"
#include "segment.h"
#include "segment_file.h"
#include "segment_sealed.h"

#define PIN_RECORD_MAX_BYTES  (STORE_RECORD_KEY_BYTES + GFS_BLOCK_SIZE_BYTES)
#define PIN_STORED_MAX_BYTES  (PIN_RECORD_MAX_BYTES + SEGMENT_SEALED_EXTRA_BYTES)
#define PIN_MAPPED_MIN_BYTES  (32u << 10) /* less is copied faster than it is mapped */
#define PIN_FAST_BYTES_PER_US 500u        /* a disk this fast needs no read-ahead */

/* Memory that pins share. Pins of mapped records have none. */
struct pin_buffer {
    atomic_uint refs;
    bool is_from_fast_disk;
    uint8_t *bytes;
};

/* A range of the file, in memory. */
struct pin_range {
    uint64_t at, end;
    const uint8_t *bytes;
    struct pin_buffer *buffer; /* NULL: bytes is in the mapping */
};

static struct pin_buffer *buffer_new(size_t len_bytes, size_t align_bytes)
{
    struct pin_buffer *buffer = malloc(sizeof(*buffer) + len_bytes + align_bytes - 1);
    if (buffer == NULL) {
        return NULL;
    }
    uint8_t *after = (uint8_t *)(buffer + 1);
    atomic_init(&buffer->refs, 1);
    buffer->is_from_fast_disk = false;
    buffer->bytes = after + (align_bytes - (uintptr_t)after % align_bytes) % align_bytes;
    return buffer;
}

void segment_pin_release(void *take_hold)
{
    struct pin_buffer *buffer = take_hold;
    if (buffer != NULL && atomic_fetch_sub(&buffer->refs, 1) == 1) {
        free(buffer);
    }
}

/* Pins the record in `bytes`, which lie in `buffer` or in the mapping. False: it is damaged. */
static bool pin_verified(struct store_db *db, uint64_t seq, const uint8_t *bytes, size_t len_bytes,
                         struct pin_buffer *buffer, struct store_pin *ret_pin)
{
    struct store_pin pin = {.db = db, .hold = buffer, .data = bytes + STORE_RECORD_KEY_BYTES};
    if (len_bytes < STORE_RECORD_KEY_BYTES ||
        store_record_decode(bytes, STORE_RECORD_KEY_BYTES, &pin.record) != GFS_OK ||
        pin.record.seq != seq || len_bytes < STORE_RECORD_KEY_BYTES + pin.record.length_bytes ||
        crc32c(0, pin.data, pin.record.length_bytes) != pin.record.data_crc) {
        return false;
    }
    if (buffer != NULL) {
        atomic_fetch_add(&buffer->refs, 1);
    }
    *ret_pin = pin;
    return true;
}

enum gfs_err segment_pin_one(struct store_db *db, uint64_t seq, struct store_pin *ret_pin)
{
    size_t len;
    struct pin_buffer *buffer = buffer_new(PIN_RECORD_MAX_BYTES, 1);
    if (buffer == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    enum gfs_err err = segment_read(db->body, seq, buffer->bytes, PIN_RECORD_MAX_BYTES, &len);
    if (err == GFS_OK && !pin_verified(db, seq, buffer->bytes, len, buffer, ret_pin)) {
        err = GFS_ERR_CORRUPT;
    }
    segment_pin_release(buffer);
    return err == GFS_ERR_NOT_FOUND ? GFS_ERR_CORRUPT : err;
}

/* ---- runs ---- */

static bool range_locate(const struct segment *segment, uint64_t first_seq, size_t count,
                         struct pin_range *ret_range)
{
    uint64_t at, first_end, last_at, end;
    if (!segment_locate(segment, first_seq, &at, &first_end) ||
        !segment_locate(segment, first_seq + count - 1, &last_at, &end)) {
        return false;
    }
    end = min_u64(end, last_at + PIN_STORED_MAX_BYTES);
    end = min_u64(end, segment_file_size(segment_file_of(segment)));
    /* Commits are padded. A range that is much longer than its records is not worth reading. */
    if (end <= at || end - at > 2 * (uint64_t)count * PIN_STORED_MAX_BYTES) {
        return false;
    }
    *ret_range = (struct pin_range){.at = at, .end = end};
    return true;
}

static bool range_read_direct(const struct segment_file *file, struct pin_range *range)
{
    size_t align = segment_file_alignment(file);
    size_t before = range->at % align;
    size_t len = (before + (size_t)(range->end - range->at) + align - 1) / align * align;
    size_t got = 0;
    struct pin_buffer *buffer = buffer_new(len, align);
    uint64_t began_us = clock_now_us();
    if (buffer == NULL ||
        !segment_file_read_direct(file, range->at - before, buffer->bytes, len, &got) ||
        got < before + (range->end - range->at)) {
        segment_pin_release(buffer);
        return false;
    }
    buffer->is_from_fast_disk = clock_now_us() - began_us < len / PIN_FAST_BYTES_PER_US;
    range->buffer = buffer;
    range->bytes = buffer->bytes + before;
    return true;
}

static bool range_load(struct segment_file *file, struct pin_range *range)
{
    size_t len = (size_t)(range->end - range->at);
    if (len < PIN_MAPPED_MIN_BYTES) {
        return false;
    }
    range->bytes = segment_file_cached(file, range->at, len);
    return range->bytes != NULL ||
           (len >= SEGMENT_DIRECT_MIN_BYTES && segment_file_note_read(file, range->at, len) &&
            range_read_direct(file, range));
}

static bool range_pin(struct store_db *db, const struct pin_range *range, uint64_t seq,
                      struct store_pin *ret_pin)
{
    uint64_t at, end;
    if (!segment_locate(db->body, seq, &at, &end) || at < range->at || at >= range->end) {
        return false;
    }
    const uint8_t *stored = range->bytes + (at - range->at);
    size_t len = (size_t)(min_u64(end, range->end) - at);
    struct seal *seal = seal_installed();
    if (seal == NULL) {
        return pin_verified(db, seq, stored, min_u64(len, PIN_RECORD_MAX_BYTES), range->buffer,
                            ret_pin);
    }
    struct pin_buffer *clear = buffer_new(PIN_RECORD_MAX_BYTES, 1);
    bool is_pinned =
        clear != NULL &&
        segment_sealed_get(seal, stored, len, clear->bytes, PIN_RECORD_MAX_BYTES, &len) == GFS_OK &&
        pin_verified(db, seq, clear->bytes, len, clear, ret_pin);
    if (is_pinned && range->buffer != NULL) {
        clear->is_from_fast_disk = range->buffer->is_from_fast_disk;
    }
    segment_pin_release(clear);
    return is_pinned;
}

size_t segment_pin_run(struct store_db *db, uint64_t first_seq, size_t count,
                       struct store_pin *ret_pins)
{
    struct pin_range range;
    if (!range_locate(db->body, first_seq, count, &range) ||
        !range_load(segment_file_of(db->body), &range)) {
        return 0;
    }
    size_t pinned = 0;
    while (pinned < count && range_pin(db, &range, first_seq + pinned, &ret_pins[pinned])) {
        pinned++;
    }
    segment_pin_release(range.buffer);
    return pinned;
}

void segment_pin_read_ahead(const struct store_pin *pin, size_t bytes)
{
    const struct pin_buffer *buffer = pin->hold;
    if (buffer == NULL || !buffer->is_from_fast_disk) {
        segment_read_ahead(pin->db->body, pin->record.seq, pin->record.length_bytes + bytes);
    }
}
