/*
 * inode_filter: a small set of inode numbers with false positives. Public header of common/filter.
 * Layer 1. A zeroed filter is empty, and one that overflows contains every inode.
 *
 * The slots and the encoding are part of the protocol and of the master's disk format.
 */
#ifndef COMMON_INODE_FILTER_H
#define COMMON_INODE_FILTER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define INODE_FILTER_SLOTS 65521U /* an inode's slot is its number modulo this */
#define INODE_FILTER_MAX   256U
#define INODE_FILTER_BYTES (INODE_FILTER_MAX * sizeof(uint16_t))

struct inode_filter {
    bool is_full;
    uint16_t count;
    uint16_t slots[INODE_FILTER_MAX]; /* ascending */
};

static inline bool inode_filter_is_empty(const struct inode_filter *filter)
{
    return !filter->is_full && filter->count == 0;
}

bool inode_filter_has(const struct inode_filter *filter, uint64_t inode);
/* Both return whether the filter has grown. */
bool inode_filter_add(struct inode_filter *filter, uint64_t inode);
bool inode_filter_merge(struct inode_filter *filter, const struct inode_filter *other);
/* Two bytes for each slot, little-endian, or a single byte if it is full. Returns the length. */
size_t inode_filter_encode(const struct inode_filter *filter, uint8_t ret_data[INODE_FILTER_BYTES]);
/* An invalid length gives a full filter. */
void inode_filter_decode(const uint8_t *data, size_t len_bytes, struct inode_filter *ret_filter);

#endif
