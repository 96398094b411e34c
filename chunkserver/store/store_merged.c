#include "store_merged.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"

struct store_merged *store_merged_new(const struct store_extent *extents, size_t count)
{
    struct store_merged *merged = calloc(1, sizeof(*merged) + count * sizeof(*extents));
    if (merged != NULL) {
        atomic_init(&merged->refs, 1);
        merged->extent_count = count;
        memcpy(merged->extents, extents, count * sizeof(*extents));
    }
    return merged;
}

void store_merged_unref(struct store_merged *merged)
{
    if (merged != NULL && atomic_fetch_sub(&merged->refs, 1) == 1) {
        free(merged->data);
        free(merged);
    }
}

bool store_merged_slice(const struct store_merged *merged, uint32_t from, uint32_t to,
                        struct store_piece *ret_piece)
{
    if (from < merged->start_bytes || to > merged->start_bytes + merged->length_bytes ||
        crc32c(0, merged->data, merged->length_bytes) != merged->crc) {
        return false;
    }
    const uint8_t *data = merged->data + (from - merged->start_bytes);
    uint32_t length = to - from;
    *ret_piece = (struct store_piece){
        .data = data,
        .length_bytes = length,
        .crc = length == merged->length_bytes ? merged->crc : crc32c(0, data, length),
    };
    return true;
}

uint32_t store_merged_shared_bytes(const struct store_merged *merged,
                                   const struct store_extent *others, size_t count)
{
    uint32_t bytes = 0;
    for (size_t i = 0, k = 0; i < merged->extent_count && k < count;) {
        const struct store_extent *own = &merged->extents[i];
        const struct store_extent *other = &others[k];
        uint32_t own_end = own->start_bytes + own->length_bytes;
        uint32_t other_end = other->start_bytes + other->length_bytes;
        uint32_t from =
            own->start_bytes > other->start_bytes ? own->start_bytes : other->start_bytes;
        uint32_t to = own_end < other_end ? own_end : other_end;
        bytes += own->seq == other->seq && to > from ? to - from : 0;
        i += own_end == to;
        k += other_end == to;
    }
    return bytes;
}
