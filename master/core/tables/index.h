/*
 * index: a hash index over slab items, chained through a 32-bit field of theirs. Floor 5, pure.
 *
 * Linear hashing: with every insert at most one bucket is split, so the cost never bunches up into
 * a rehash of everything that would stall the loop; 4 bytes a bucket, one bucket an item.
 */
#ifndef MASTER_INDEX_H
#define MASTER_INDEX_H

#include <assert.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "slab.h"

#define INDEX_SEGMENT_SHIFT   12u
#define INDEX_SEGMENT_BUCKETS (1u << INDEX_SEGMENT_SHIFT)
#define INDEX_PREFETCH_MAX    64u

struct index {
    uint32_t **segments;
    uint32_t segment_count;
    uint32_t segment_cap;
    uint32_t joined_count; /* the first segments, which are one allocation */
    uint32_t bucket_count;
    uint32_t count;
    const struct slab *slab;
    uint32_t next_offset; /* of the chain field in an item */
    /* The hash of an item, to split its bucket. */
    uint64_t (*hash)(const void *arg, const void *item);
    const void *arg;
};

void index_init(struct index *table, const struct slab *slab, uint32_t next_offset,
                uint64_t (*hash)(const void *arg, const void *item), const void *arg);
void index_release(struct index *table);
/* Makes sure that the next `count` index_inserts succeed. */
enum gfs_err index_reserve(struct index *table, uint32_t count) GFS_MUST_CHECK;
/* Sizes an empty index for about `count` items, so that no splits are needed later. */
enum gfs_err index_presize(struct index *table, uint32_t count) GFS_MUST_CHECK;
void index_insert(struct index *table, uint64_t hash, uint32_t ref); /* after index_reserve */
void index_remove(struct index *table, uint64_t hash, uint32_t ref); /* it must be there */
/* A hint that an item of this hash is soon to be looked for or inserted. */
void index_prefetch(const struct index *table, uint64_t hash);
uint64_t index_memory_bytes(const struct index *table);

static inline uint32_t *index_next_field(const struct index *table, uint32_t ref)
{
    return (uint32_t *)(void *)((uint8_t *)slab_at(table->slab, ref) + table->next_offset);
}
static inline uint32_t index_next(const struct index *table, uint32_t ref)
{
    return *index_next_field(table, ref);
}

static inline uint32_t *index_bucket(const struct index *table, uint32_t bucket)
{
    return &table->segments[bucket >> INDEX_SEGMENT_SHIFT][bucket & (INDEX_SEGMENT_BUCKETS - 1)];
}

/* Buckets below the split point of this round have been split: they use one hash bit more. */
static inline uint32_t index_bucket_of(const struct index *table, uint64_t hash)
{
    uint32_t round = 1u << (31 - __builtin_clz(table->bucket_count));
    uint32_t bucket = (uint32_t)(hash & ((uint64_t)round * 2 - 1));
    return bucket - (round & -(uint32_t)(bucket >= table->bucket_count)); /* unpredictable */
}

/* The chain that may hold items of this hash: walk it with index_next until 0. */
static inline uint32_t index_first(const struct index *table, uint64_t hash)
{
    return table->bucket_count > 0 ? *index_bucket(table, index_bucket_of(table, hash)) : 0;
}

/* Looks up INDEX_PREFETCH_MAX keys at most, so that the waits for memory overlap. 0: not found. */
static inline void index_find_all(const struct index *table, uint64_t (*key_of)(const void *item),
                                  const uint64_t *keys, const uint64_t *hashes, size_t count,
                                  uint32_t *ret_refs)
{
    uint8_t open[INDEX_PREFETCH_MAX];
    size_t left = 0;
    assert(count <= INDEX_PREFETCH_MAX);
    for (size_t i = 0; i < count; i++) {
        index_prefetch(table, hashes[i]);
    }
    for (size_t i = 0; i < count; i++) {
        ret_refs[i] = index_first(table, hashes[i]);
        open[left] = (uint8_t)i;
        left += ret_refs[i] != 0;
    }
    while (left > 0) {
        for (size_t i = 0; i < left; i++) {
            __builtin_prefetch(slab_at(table->slab, ret_refs[open[i]]));
            __builtin_prefetch(index_next_field(table, ret_refs[open[i]]));
        }
        count = left;
        left = 0;
        for (size_t i = 0; i < count; i++) { /* without branches, which would be mispredicted */
            uint8_t at = open[i];
            uint32_t next = index_next(table, ret_refs[at]);
            uint32_t differs = key_of(slab_at(table->slab, ret_refs[at])) != keys[at];
            ret_refs[at] ^= (ret_refs[at] ^ next) & -differs;
            open[left] = at;
            left += differs & (next != 0);
        }
    }
}

/* Mixes 64 bits well. */
static inline uint64_t index_mix(uint64_t value)
{
    value ^= value >> 32;
    value *= 0xd6e8feb86659fd93u;
    value ^= value >> 32;
    value *= 0xd6e8feb86659fd93u;
    return value ^ (value >> 32);
}

/* The hash for numbers that are given out in order: 16 in a row are in neighbouring buckets, one
 * line of the cache. Any others are spread as by index_mix. */
static inline uint64_t index_mix_number(uint64_t seed, uint64_t number)
{
    return index_mix(number / 16 ^ seed) ^ number % 16;
}

/* A keyed hash of bytes; not cryptographic, the seed must stay secret. */
uint64_t index_hash_bytes(uint64_t seed, const void *data, size_t len_bytes);

#endif
