/*
 * eviction: which block leaves a full cache, and whether a new one takes its place. Layer 5.
 *
 * Candidates are the least recently used blocks of a sample. That alone gives no hits on a repeated
 * scan that is larger than the cache, because each block leaves just before it is needed. So the
 * cache remembers when it last saw a block that it does not hold. Such a block may only replace
 * one that has been unused for twice as long; the margin is for hits that overtake the misses
 * before them. A scan then keeps a fixed part of itself in the cache, and data that was never seen
 * replaces old data at once.
 */
#ifndef CLIENT_CACHE_EVICTION_H
#define CLIENT_CACHE_EVICTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define EVICTION_NEVER_SEEN 0U

/* A SHA-256 of the block's key, shortened. */
struct block_id {
    uint64_t high, low;
};

struct eviction_block {
    struct block_id id;
    uint64_t used_us; /* wall time */
};

/* Sorts the sample, and returns how many of its first blocks are candidates. */
size_t eviction_rank(struct eviction_block *sample, size_t count, uint64_t now_us);
/* The history is a direct-mapped table of blocks that were evicted or refused. A slot has a memo.
 */
uint64_t eviction_slot(struct block_id id, uint64_t cache_bytes);
uint64_t eviction_memo(struct block_id id, uint64_t used_us);
/* When the block was last seen, or EVICTION_NEVER_SEEN. The memo may be garbage. */
uint64_t eviction_recall(uint64_t memo, struct block_id id);
bool eviction_may_replace(const struct eviction_block *candidate, uint64_t seen_us,
                          uint64_t now_us);

#endif
