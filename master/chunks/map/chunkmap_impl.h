/* chunkmap_impl: what the files of the chunk map share. Layer 5. */
#ifndef MASTER_CHUNKS_MAP_CHUNKMAP_IMPL_H
#define MASTER_CHUNKS_MAP_CHUNKMAP_IMPL_H

#include "chunkmap.h"

/* Replicas of a chunk that has more than fit inline: goal above 4, or stale ones beside good. */
struct chunk_overflow {
    uint16_t servers[CHUNK_LOCATIONS_MAX];
    uint8_t states[CHUNK_LOCATIONS_MAX];
};

static inline uint64_t chunkmap_hash(const struct chunkmap *map, uint64_t handle)
{
    return index_mix_number(map->seed, handle);
}

static inline struct chunk_overflow *chunk_overflow(const struct chunkmap *map,
                                                    const struct chunk *chunk)
{
    return chunk->location_count > CHUNK_INLINE_LOCATIONS
               ? slab_at(&map->overflows, chunk->overflow)
               : NULL;
}

static inline struct extension *extension_of(const struct chunkmap *map, const struct chunk *chunk)
{
    return chunk->extended ? extensions_get(&map->extensions, chunk->handle) : NULL;
}

static inline uint32_t set_ref(const struct chunkmap *map, const struct chunk *chunk)
{
    if (chunk_is_part(chunk)) {
        return chunk_released(chunk) ? 0 : chunk->owner;
    }
    return chunk->extended ? extension_of(map, chunk)->stripe_set : 0;
}

/* ---- lookup.c ---- */
/* The index of the server's location; location_count if it has none. */
uint32_t chunk_location_at(const struct chunkmap *map, const struct chunk *chunk, uint16_t server);

/* ---- accounting.c: `by` is -1 before a change, and 1 after it ---- */
enum gfs_err account_reserve(struct chunkmap *map, uint16_t server) GFS_MUST_CHECK;
/* These two also mark the chunk. */
void account_location(struct chunkmap *map, const struct chunk *chunk,
                      struct chunk_location location, int by);
void account_chunk(struct chunkmap *map, const struct chunk *chunk, int by);
void account_stripe_set(struct chunkmap *map, const struct stripe_set *set, int by);

#endif
