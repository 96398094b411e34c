#include "inode_filter.h"

#include <string.h>

static size_t count_below(const struct inode_filter *filter, uint16_t slot)
{
    size_t low = 0;
    size_t high = filter->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (filter->slots[middle] < slot) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

bool inode_filter_has(const struct inode_filter *filter, uint64_t inode)
{
    uint16_t slot = inode % INODE_FILTER_SLOTS;
    size_t at = count_below(filter, slot);
    return filter->is_full || (at < filter->count && filter->slots[at] == slot);
}

bool inode_filter_add(struct inode_filter *filter, uint64_t inode)
{
    if (inode_filter_has(filter, inode)) {
        return false;
    }
    if (filter->count == INODE_FILTER_MAX) {
        filter->is_full = true;
        return true;
    }
    uint16_t slot = inode % INODE_FILTER_SLOTS;
    size_t at = count_below(filter, slot);
    memmove(&filter->slots[at + 1], &filter->slots[at], (filter->count - at) * sizeof(slot));
    filter->slots[at] = slot;
    filter->count++;
    return true;
}

bool inode_filter_merge(struct inode_filter *filter, const struct inode_filter *other)
{
    bool has_grown = other->is_full && !filter->is_full;
    filter->is_full |= other->is_full;
    for (size_t i = 0; i < other->count; i++) {
        has_grown |= inode_filter_add(filter, other->slots[i]);
    }
    return has_grown;
}

size_t inode_filter_encode(const struct inode_filter *filter, uint8_t ret_data[INODE_FILTER_BYTES])
{
    if (filter->is_full) {
        ret_data[0] = 0;
        return 1;
    }
    for (size_t i = 0; i < filter->count; i++) {
        ret_data[2 * i] = (uint8_t)filter->slots[i];
        ret_data[2 * i + 1] = (uint8_t)(filter->slots[i] >> 8);
    }
    return filter->count * sizeof(uint16_t);
}

void inode_filter_decode(const uint8_t *data, size_t len_bytes, struct inode_filter *ret_filter)
{
    ret_filter->count = 0;
    ret_filter->is_full = len_bytes % 2 != 0 || len_bytes > INODE_FILTER_BYTES;
    for (size_t at = 0; !ret_filter->is_full && at < len_bytes; at += 2) {
        inode_filter_add(ret_filter, data[at] | (uint64_t)data[at + 1] << 8);
    }
}
