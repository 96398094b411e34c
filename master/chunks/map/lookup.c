/* Reads the chunk map: chunks, their locations and their layouts. Layer 5, pure. */
#include <assert.h>

#include "chunkmap_impl.h"

struct chunk *chunkmap_at(const struct chunkmap *map, uint32_t ref)
{
    return ref != 0 ? slab_at(&map->chunks, ref) : NULL;
}

static uint32_t chunkmap_find_ref(const struct chunkmap *map, uint64_t handle)
{
    uint32_t ref = index_first(&map->by_handle, chunkmap_hash(map, handle));
    while (ref != 0 && chunkmap_at(map, ref)->handle != handle) {
        ref = index_next(&map->by_handle, ref);
    }
    return ref;
}

uint32_t chunkmap_ref(const struct chunkmap *map, const struct chunk *chunk)
{
    return chunkmap_find_ref(map, chunk->handle);
}

void chunkmap_prefetch(const struct chunkmap *map, uint64_t handle)
{
    index_prefetch(&map->by_handle, chunkmap_hash(map, handle));
}

static uint64_t handle_of(const void *chunk)
{
    return ((const struct chunk *)chunk)->handle;
}

void chunkmap_prefetch_all(const struct chunkmap *map, const uint64_t *handles, size_t count)
{
    uint64_t hashes[INDEX_PREFETCH_MAX] = {0};
    for (size_t i = 0; i < count; i++) {
        hashes[i] = chunkmap_hash(map, handles[i]);
    }
    uint32_t refs[INDEX_PREFETCH_MAX];
    index_find_all(&map->by_handle, handle_of, handles, hashes, count, refs);
    for (size_t i = 0; i < count && map->keepers.used_count > 0; i++) {
        keepers_prefetch(&map->keepers, refs[i]);
    }
}

struct chunk *chunkmap_find(const struct chunkmap *map, uint64_t handle)
{
    return chunkmap_at(map, chunkmap_find_ref(map, handle));
}

struct chunk *chunkmap_walk(const struct chunkmap *map, uint32_t *at)
{
    uint32_t ref = slab_next_used(&map->chunks, *at + 1);
    *at = ref != 0 ? ref : map->chunks.next;
    return chunkmap_at(map, ref);
}

size_t chunk_keepers(const struct chunkmap *map, const struct chunk *chunk,
                     uint32_t ret_hosts[LAYOUT_SERVERS_MAX])
{
    return map->keepers.used_count > 0
               ? keepers_get_at(&map->keepers, chunkmap_ref(map, chunk), ret_hosts)
               : 0;
}

bool chunkmap_excludes(const struct chunkmap *map, uint64_t handle, uint32_t host)
{
    return map->keepers.used_count > 0 &&
           keepers_exclude_at(&map->keepers, chunkmap_find_ref(map, handle), host);
}

struct chunk_location chunk_location(const struct chunkmap *map, const struct chunk *chunk,
                                     uint32_t i)
{
    assert(i < chunk->location_count);
    const struct chunk_overflow *over = chunk_overflow(map, chunk);
    if (over != NULL) {
        return (struct chunk_location){over->servers[i], over->states[i]};
    }
    return (struct chunk_location){chunk->inline_servers[i], chunk->inline_states >> (2 * i) & 3};
}

uint32_t chunk_location_at(const struct chunkmap *map, const struct chunk *chunk, uint16_t server)
{
    uint32_t i = 0;
    while (i < chunk->location_count && chunk_location(map, chunk, i).server != server) {
        i++;
    }
    return i;
}

bool chunk_find_location(const struct chunkmap *map, const struct chunk *chunk, uint16_t server,
                         enum chunk_location_state *ret_state)
{
    uint32_t i = chunk_location_at(map, chunk, server);
    if (i == chunk->location_count) {
        return false;
    }
    *ret_state = chunk_location(map, chunk, i).state;
    return true;
}

uint32_t chunk_count_locations(const struct chunkmap *map, const struct chunk *chunk,
                               enum chunk_location_state state)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        count += chunk_location(map, chunk, i).state == state;
    }
    return count;
}

uint64_t chunk_family(const struct chunkmap *map, const struct chunk *chunk)
{
    return chunk->extended ? extension_of(map, chunk)->family : chunk->handle;
}

uint16_t chunk_codings(const struct chunkmap *map, const struct chunk *chunk)
{
    return chunk->extended ? extension_of(map, chunk)->codings : 0;
}

const struct stripe_set *chunk_stripe_set(const struct chunkmap *map, const struct chunk *chunk)
{
    uint32_t ref = set_ref(map, chunk);
    return ref != 0 ? slab_at(&map->stripe_sets, ref) : NULL;
}

struct chunk *stripe_set_part(const struct chunkmap *map, const struct stripe_set *set,
                              uint32_t index)
{
    assert(index < code_parts(set->code));
    struct chunk *part = chunkmap_find(map, set->first_part + index);
    assert(part != NULL && chunk_is_part(part));
    return part;
}

struct layout chunk_layout(const struct chunkmap *map, const struct chunk *chunk)
{
    const struct extension *extension = extension_of(map, chunk);
    if (extension == NULL || extension->stripe_set == 0) {
        return (struct layout){.replicas = chunk_copies(chunk)};
    }
    const struct stripe_set *set = slab_at(&map->stripe_sets, extension->stripe_set);
    return (struct layout){
        .replicas = extension->has_overlay ? chunk_copies(chunk) : 0,
        .first_part = set->first_part,
        .striping = {.code = set->code,
                     .length_bytes = set->length_bytes,
                     .coded_bytes = extension->coded_bytes,
                     .segment_bytes = striping_segment_bytes(chunk_size_bytes(chunk)),
                     .filled = extension->filled,
                     .has_overlay = extension->has_overlay},
        .hole_blocks = set->hole_blocks,
    };
}
