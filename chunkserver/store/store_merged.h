/*
 * store_merged: a fragmented block, assembled in memory. Immutable and reference-counted, so any
 * thread may use it. Floor 6.
 *
 * Records never change, so the bytes are valid for every chunk whose block has exactly these
 * extents. Nothing has to invalidate them.
 */
#ifndef CHUNKSERVER_STORE_MERGED_H
#define CHUNKSERVER_STORE_MERGED_H

#include <stdatomic.h>

#include "chunkserver/store/index/index.h"
#include "store.h"

struct store_merged {
    atomic_uint refs;
    uint8_t *data; /* malloc'd: from the first extent to the end of the last one */
    uint32_t start_bytes;
    uint32_t length_bytes;
    uint32_t crc;
    size_t extent_count;
    struct store_extent extents[];
};

/* With one reference and no data yet. NULL: no memory. */
struct store_merged *store_merged_new(const struct store_extent *extents, size_t count);
/* NULL is fine. */
void store_merged_unref(struct store_merged *merged);
/* Bytes [from, to) of the block. False: they are not all here, or the CRC does not match. */
bool store_merged_slice(const struct store_merged *merged, uint32_t from, uint32_t to,
                        struct store_piece *ret_piece);
/* How many of its bytes `others`, the extents of another chunk, take from the same records. */
uint32_t store_merged_shared_bytes(const struct store_merged *merged,
                                   const struct store_extent *others, size_t count);

#endif
