#include "kv_log.h"

#include <string.h>

#include "common/base/base.h"

#define BLOCK_BYTES    32768u
#define HEADER_BYTES   7u
#define MARKER_BYTES   12u /* an empty batch: sequence number and count */
#define CRC_MASK_DELTA 0xa282ead8u
#define TAG_DELETION   0u /* of an entry of a batch */
#define TAG_COMPARATOR 1u /* of the fields of a manifest record, which come in this order */
#define TAG_LOG_NUMBER 2u

enum fragment_type { FRAGMENT_FULL = 1, FRAGMENT_FIRST, FRAGMENT_MIDDLE, FRAGMENT_LAST };

struct fragment {
    bool begins, ends; /* a record */
    size_t payload_bytes;
};

uint32_t kv_log_mask(uint32_t crc)
{
    return (crc >> 15 | crc << 17) + CRC_MASK_DELTA;
}

static size_t left_in_block(size_t at)
{
    return BLOCK_BYTES - at % BLOCK_BYTES;
}

/* The end of a block is padding if no header fits. */
static size_t skip_padding(size_t at)
{
    return left_in_block(at) < HEADER_BYTES ? at + left_in_block(at) : at;
}

/* False: no valid fragment begins at this offset. */
static bool read_fragment(const uint8_t *data, size_t len_bytes, size_t at, struct fragment *ret)
{
    if (at + HEADER_BYTES > len_bytes) {
        return false;
    }
    const uint8_t *header = data + at;
    size_t payload_bytes = header[4] | (size_t)header[5] << 8;
    size_t bytes = HEADER_BYTES + payload_bytes;
    uint8_t type = header[6];
    if (type < FRAGMENT_FULL || type > FRAGMENT_LAST || bytes > left_in_block(at) ||
        bytes > len_bytes - at) {
        return false;
    }
    uint32_t stored = le32_get(header);
    uint32_t crc = crc32c(0, header + 6, 1 + payload_bytes);
    *ret = (struct fragment){type == FRAGMENT_FULL || type == FRAGMENT_FIRST,
                             type == FRAGMENT_FULL || type == FRAGMENT_LAST, payload_bytes};
    return stored == kv_log_mask(crc);
}

/* Where a marker that is appended at this offset ends. */
static size_t marker_end(size_t at)
{
    at = skip_padding(at);
    bool is_split = left_in_block(at) < HEADER_BYTES + MARKER_BYTES;
    return at + MARKER_BYTES + (is_split ? 2 * HEADER_BYTES : HEADER_BYTES);
}

/* Returns the offset of the first fragment that is bad or out of order. */
static size_t scan_valid(const uint8_t *data, size_t len_bytes, struct kv_log *log)
{
    uint8_t head[KV_LOG_HEAD_BYTES] = {0};
    size_t head_bytes = 0;
    size_t at = 0;
    bool in_record = false;
    struct fragment fragment;
    while (read_fragment(data, len_bytes, at, &fragment) && fragment.begins != in_record) {
        size_t take = sizeof(head) - head_bytes;
        take = take < fragment.payload_bytes ? take : fragment.payload_bytes;
        memcpy(head + head_bytes, data + at + HEADER_BYTES, take);
        head_bytes += take;
        at += HEADER_BYTES + fragment.payload_bytes;
        in_record = !fragment.ends;
        if (fragment.ends) {
            log->valid_bytes = at;
            memcpy(log->last_head, head, sizeof(head));
            memset(head, 0, sizeof(head));
            head_bytes = 0;
        }
        at = skip_padding(at);
    }
    return at;
}

void kv_log_scan(const uint8_t *data, size_t len_bytes, struct kv_log *ret_log)
{
    struct kv_log log = {0};
    size_t at = scan_valid(data, len_bytes, &log);
    size_t behind_marker = skip_padding(marker_end(log.valid_bytes));
    log.used_bytes = len_bytes;
    while (len_bytes % KV_LOG_STEP_BYTES == 0 && log.used_bytes > log.valid_bytes &&
           data[log.used_bytes - 1] == 0) {
        log.used_bytes--;
    }
    log.bad_is_marker = log.used_bytes <= behind_marker;
    /* The bad fragment's length cannot be trusted, so try every offset. */
    while (at < log.used_bytes) {
        struct fragment fragment;
        if (!read_fragment(data, len_bytes, at, &fragment)) {
            at++;
            continue;
        }
        if (fragment.begins && log.later_records++ == 0) {
            log.bad_is_marker = at == behind_marker;
        }
        at += HEADER_BYTES + fragment.payload_bytes;
    }
    *ret_log = log;
}

size_t kv_log_join(uint8_t *data, size_t len_bytes)
{
    size_t joined_bytes = 0;
    size_t whole_bytes = 0;
    struct fragment fragment;
    for (size_t at = 0; read_fragment(data, len_bytes, at, &fragment); at = skip_padding(at)) {
        memmove(data + joined_bytes, data + at + HEADER_BYTES, fragment.payload_bytes);
        joined_bytes += fragment.payload_bytes;
        whole_bytes = fragment.ends ? joined_bytes : whole_bytes;
        at += HEADER_BYTES + fragment.payload_bytes;
    }
    return whole_bytes;
}

size_t kv_log_first_provisional(const uint8_t *data, size_t len_bytes)
{
    size_t record_at = len_bytes; /* of the record whose first entry is still to come */
    size_t tag_at = 0;            /* of that entry, from the next fragment's payload on */
    for (size_t at = 0; at < len_bytes; at = skip_padding(at)) {
        struct fragment fragment;
        if (!read_fragment(data, len_bytes, at, &fragment)) {
            record_at = len_bytes;
            at += left_in_block(at);
            continue;
        }
        if (fragment.begins) {
            record_at = at;
            tag_at = MARKER_BYTES;
        }
        if (record_at != len_bytes && tag_at < fragment.payload_bytes) {
            if (data[at + HEADER_BYTES + tag_at] == TAG_DELETION) {
                return record_at;
            }
            record_at = len_bytes;
        }
        tag_at -= record_at != len_bytes ? fragment.payload_bytes : 0;
        at += HEADER_BYTES + fragment.payload_bytes;
    }
    return len_bytes;
}

bool kv_log_oldest_needed(const struct kv_log *manifest, uint64_t *ret_number)
{
    const uint8_t *head = manifest->last_head;
    size_t at = head[0] == TAG_COMPARATOR ? 2 + (size_t)head[1] : 0;
    if (at >= KV_LOG_HEAD_BYTES || head[at++] != TAG_LOG_NUMBER) {
        return false;
    }
    const uint8_t *number = head + at;
    return varint_get(&number, head + KV_LOG_HEAD_BYTES, ret_number);
}
