/* What writes and cuts do to the extents of a block. Pure. */
#include <string.h>

#include "gfs_limits.h"
#include "store_index.h"

size_t store_extents_cut(struct store_extent *extents, size_t count, uint32_t from_bytes,
                         uint64_t before_seq)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        struct store_extent extent = extents[i];
        uint32_t end = extent.start_bytes + extent.length_bytes;
        if (extent.seq < before_seq && end > from_bytes) {
            if (extent.start_bytes >= from_bytes)
                continue;
            extent.length_bytes = from_bytes - extent.start_bytes;
        }
        extents[kept++] = extent;
    }
    return kept;
}

size_t store_extents_overlay(struct store_extent *extents, size_t count, struct store_extent add)
{
    if (count + 2 > STORE_EXTENTS_MAX)
        return 0;
    uint32_t add_end = add.start_bytes + add.length_bytes;
    /* Those wholly before, then the new one, then those behind: at most one of them is split. */
    size_t before = 0;
    while (before < count && extents[before].start_bytes < add.start_bytes)
        before++;
    size_t behind = before;
    struct store_extent rest = {0};
    if (before > 0) {
        struct store_extent *left = &extents[before - 1];
        uint32_t left_end = left->start_bytes + left->length_bytes;
        if (left_end > add_end)
            rest = (struct store_extent){left->seq, add_end, left_end - add_end};
        if (left_end > add.start_bytes)
            left->length_bytes = add.start_bytes - left->start_bytes;
    }
    while (behind < count && extents[behind].start_bytes < add_end) {
        uint32_t end = extents[behind].start_bytes + extents[behind].length_bytes;
        if (end > add_end)
            rest = (struct store_extent){extents[behind].seq, add_end, end - add_end};
        behind++;
    }
    size_t added = rest.length_bytes != 0 ? 2 : 1;
    memmove(&extents[before + added], &extents[behind], (count - behind) * sizeof(*extents));
    extents[before] = add;
    if (rest.length_bytes != 0)
        extents[before + 1] = rest;
    return count - (behind - before) + added;
}

/* Checks all that the users of extents rely on. */
enum gfs_err store_extents_decode(const uint8_t *at, size_t len_bytes,
                                  struct store_extent *ret_extents, size_t *ret_count)
{
    size_t count = len_bytes / STORE_EXTENT_BYTES;
    if (len_bytes % STORE_EXTENT_BYTES != 0 || count > STORE_EXTENTS_MAX)
        return GFS_ERR_CORRUPT;
    uint32_t end = 0;
    for (size_t i = 0; i < count; i++, at += STORE_EXTENT_BYTES) {
        struct store_extent extent = {
            .seq = le64_get(at),
            .start_bytes = le32_get(at + 8),
            .length_bytes = le32_get(at + 12),
        };
        if (extent.start_bytes < end || extent.start_bytes >= GFS_BLOCK_SIZE_BYTES ||
            extent.length_bytes == 0 ||
            extent.length_bytes > GFS_BLOCK_SIZE_BYTES - extent.start_bytes)
            return GFS_ERR_CORRUPT;
        end = extent.start_bytes + extent.length_bytes;
        ret_extents[i] = extent;
    }
    *ret_count = count;
    return GFS_OK;
}

uint32_t store_extents_bytes(const struct store_extent *extents, size_t count, uint64_t from_seq,
                             uint64_t upto_seq)
{
    uint32_t bytes = 0;
    for (size_t i = 0; i < count; i++) {
        if (extents[i].seq >= from_seq && extents[i].seq <= upto_seq) {
            bytes += extents[i].length_bytes;
        }
    }
    return bytes;
}

struct store_extent store_extents_run(const struct store_extent *extents, size_t count,
                                      uint64_t from_seq, uint64_t upto_seq, size_t *at)
{
    struct store_extent run = {0};
    for (; *at < count; ++*at) {
        const struct store_extent *extent = &extents[*at];
        bool moves = extent->seq >= from_seq && extent->seq <= upto_seq;
        if (run.length_bytes == 0) {
            run.start_bytes = extent->start_bytes;
        } else if (!moves || extent->start_bytes != run.start_bytes + run.length_bytes) {
            break;
        }
        run.length_bytes += moves ? extent->length_bytes : 0;
    }
    return run;
}

bool store_extents_equal(const struct store_extent *left, size_t left_count,
                         const struct store_extent *right, size_t right_count)
{
    bool same = left_count == right_count;
    for (size_t i = 0; same && i < left_count; i++) {
        same = left[i].seq == right[i].seq && left[i].start_bytes == right[i].start_bytes &&
               left[i].length_bytes == right[i].length_bytes;
    }
    return same;
}

bool store_extents_are_fragmented(const struct store_extent *extents, size_t count,
                                  size_t min_count)
{
    if (count < 2 || count < min_count) {
        return false;
    }
    const struct store_extent *last = &extents[count - 1];
    uint32_t span = last->start_bytes + last->length_bytes - extents[0].start_bytes;
    return 2 * store_extents_bytes(extents, count, 0, UINT64_MAX) > span;
}
