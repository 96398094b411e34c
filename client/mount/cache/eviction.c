/* The eviction policy of the disk cache. Layer 5. */
#include "eviction.h"

#include <stdlib.h>

#define CANDIDATE_SHARE 8U    /* of a sample */
#define BYTES_PER_SLOT  1024U /* of the cache */
#define TAG_BITS        16U   /* of a memo; the rest is a time */
#define TIME_UNIT_US    32U

/* A time in the future is from before the clock was set back, and must not protect its block. */
static uint64_t rank_of(const struct eviction_block *block, uint64_t now_us)
{
    return block->used_us <= now_us ? block->used_us : 0;
}

static int compare(const void *a, const void *b, void *now_us)
{
    uint64_t first = rank_of(a, *(const uint64_t *)now_us);
    uint64_t second = rank_of(b, *(const uint64_t *)now_us);
    return (first > second) - (first < second);
}

size_t eviction_rank(struct eviction_block *sample, size_t count, uint64_t now_us)
{
    qsort_r(sample, count, sizeof(*sample), compare, &now_us);
    return (count + CANDIDATE_SHARE - 1) / CANDIDATE_SHARE;
}

uint64_t eviction_slot(struct block_id id, uint64_t cache_bytes)
{
    return id.high % (cache_bytes / BYTES_PER_SLOT + 1);
}

uint64_t eviction_memo(struct block_id id, uint64_t used_us)
{
    return (used_us / TIME_UNIT_US) << TAG_BITS | id.low >> (64 - TAG_BITS);
}

uint64_t eviction_recall(uint64_t memo, struct block_id id)
{
    uint64_t used_us = (memo >> TAG_BITS) * TIME_UNIT_US;
    return memo == eviction_memo(id, used_us) ? used_us : EVICTION_NEVER_SEEN;
}

bool eviction_may_replace(const struct eviction_block *candidate, uint64_t seen_us, uint64_t now_us)
{
    uint64_t used_us = rank_of(candidate, now_us);
    uint64_t margin_us = now_us > seen_us ? now_us - seen_us : 0;
    return seen_us == EVICTION_NEVER_SEEN || used_us == 0 || used_us + margin_us < seen_us;
}
