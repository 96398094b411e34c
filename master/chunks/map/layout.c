/*
 * How a chunk is stored: in replicas, in parts, or in both. Layer 5, pure.
 *
 *   file --> chunk --> extension --> stripe set --> k + m parts, each a chunk with a goal of 1
 *   copy --> chunk --> extension ------'
 *
 * A stripe set holds its parts as a file holds its chunks: a part has one reference, and its owner
 * is the set.
 */
#include <assert.h>

#include "chunkmap_impl.h"

static struct extension *extend(struct chunkmap *map, struct chunk *chunk)
{
    if (chunk->extended) {
        return extension_of(map, chunk);
    }
    chunk->extended = 1;
    return extensions_add(&map->extensions, chunk->handle);
}

void chunkmap_set_family(struct chunkmap *map, struct chunk *chunk, uint64_t family)
{
    assert(chunk_family(map, chunk) == chunk->handle && family != chunk->handle);
    extend(map, chunk)->family = family;
}

void chunkmap_set_codings(struct chunkmap *map, struct chunk *chunk, uint16_t codings)
{
    if (codings != chunk_codings(map, chunk)) {
        extend(map, chunk)->codings = codings;
    }
}

uint32_t chunk_uncommitted_end(const struct chunkmap *map, const struct chunk *chunk)
{
    return chunk->extended ? extension_of(map, chunk)->uncommitted_end : 0;
}

enum gfs_err chunk_set_uncommitted_end(struct chunkmap *map, struct chunk *chunk,
                                       uint32_t end_bytes)
{
    if (end_bytes == chunk_uncommitted_end(map, chunk)) {
        return GFS_OK;
    }
    assert(!chunk_is_part(chunk));
    enum gfs_err err = extensions_reserve(&map->extensions);
    if (err == GFS_OK) {
        extend(map, chunk)->uncommitted_end = end_bytes;
    }
    return err;
}

enum gfs_err chunkmap_reserve_parts(struct chunkmap *map)
{
    if (slab_reserve(&map->chunks, CODE_PARTS_MAX + 1) != GFS_OK ||
        index_reserve(&map->by_handle, CODE_PARTS_MAX + 1) != GFS_OK ||
        slab_reserve(&map->stripe_sets, 1) != GFS_OK) {
        return GFS_ERR_NO_MEMORY;
    }
    return extensions_reserve(&map->extensions);
}

struct chunk *chunkmap_add_part(struct chunkmap *map, uint64_t handle)
{
    struct chunk *part = chunkmap_add(map, handle);
    part->size_shift = CHUNK_SIZE_SHIFT_PART;
    part->copies = 1;
    return part;
}

bool chunkmap_can_attach(const struct chunkmap *map, const struct layout *layout)
{
    const struct chunk *first = chunkmap_find(map, layout->first_part);
    const struct stripe_set *set =
        first != NULL && chunk_is_part(first) ? chunk_stripe_set(map, first) : NULL;
    if (set != NULL) {
        return set->first_part == layout->first_part &&
               code_equal(set->code, layout->striping.code) &&
               set->length_bytes == layout->striping.length_bytes;
    }
    for (uint32_t i = 0; i < code_parts(layout->striping.code); i++) {
        const struct chunk *part = chunkmap_find(map, layout->first_part + i);
        if (part != NULL && (!chunk_is_part(part) || part->references != 0)) {
            return false;
        }
    }
    return true;
}

static uint32_t add_set(struct chunkmap *map, const struct layout *layout)
{
    uint32_t ref = slab_alloc(&map->stripe_sets);
    struct stripe_set *set = slab_at(&map->stripe_sets, ref);
    *set = (struct stripe_set){.first_part = layout->first_part,
                               .length_bytes = layout->striping.length_bytes,
                               .code = layout->striping.code,
                               .hole_blocks = layout->hole_blocks};
    account_stripe_set(map, set, 1);
    for (uint32_t i = 0; i < code_parts(set->code); i++) {
        struct chunk *part = chunkmap_find(map, set->first_part + i);
        if (part == NULL) {
            part = chunkmap_add_part(map, set->first_part + i);
        }
        assert(chunk_released(part));
        part->length_bytes = code_part_bytes(set->code, set->length_bytes, i);
        chunkmap_hold(map, part, ref);
    }
    map->part_count += code_parts(set->code);
    return ref;
}

void chunkmap_attach(struct chunkmap *map, struct chunk *chunk, const struct layout *layout)
{
    assert(set_ref(map, chunk) == 0 && !chunk_is_part(chunk) && chunkmap_can_attach(map, layout));
    const struct chunk *first = chunkmap_find(map, layout->first_part);
    uint32_t ref = first != NULL ? set_ref(map, first) : 0;
    ref = ref != 0 ? ref : add_set(map, layout);
    struct stripe_set *set = slab_at(&map->stripe_sets, ref);
    if (set->holder != 0) {
        chunkmap_mark(map, chunkmap_at(map, set->holder));
    }
    account_chunk(map, chunk, -1);
    set->references++;
    set->holder = chunkmap_ref(map, chunk);
    extend(map, chunk)->stripe_set = ref;
    account_chunk(map, chunk, 1);
    chunkmap_set_overlay(map, chunk, &layout->striping);
}

void chunkmap_set_overlay(struct chunkmap *map, struct chunk *chunk,
                          const struct striping *striping)
{
    struct extension *extension = extension_of(map, chunk);
    assert(extension != NULL && extension->stripe_set != 0);
    assert(striping->coded_bytes <= chunk_stripe_set(map, chunk)->length_bytes);
    assert(striping->has_overlay || striping->filled == 0);
    account_chunk(map, chunk, -1);
    extension->coded_bytes = striping->coded_bytes;
    extension->filled = striping->filled;
    extension->has_overlay = striping->has_overlay;
    account_chunk(map, chunk, 1);
}

bool chunkmap_detach(struct chunkmap *map, struct chunk *chunk, struct stripe_set *ret_set)
{
    uint32_t ref = chunk_is_part(chunk) ? 0 : set_ref(map, chunk);
    if (ref == 0) {
        return false;
    }
    struct stripe_set *set = slab_at(&map->stripe_sets, ref);
    chunkmap_set_overlay(map, chunk, &(struct striping){0});
    account_chunk(map, chunk, -1);
    extension_of(map, chunk)->stripe_set = 0;
    account_chunk(map, chunk, 1);
    if (set->holder == chunkmap_ref(map, chunk)) {
        set->holder = 0;
    }
    assert(set->references > 0);
    if (--set->references > 0) {
        return false;
    }
    *ret_set = *set;
    account_stripe_set(map, set, -1);
    map->part_count -= code_parts(set->code);
    slab_free(&map->stripe_sets, ref);
    return true;
}

void chunkmap_claim_parts(struct chunkmap *map, const struct chunk *chunk)
{
    uint32_t ref = set_ref(map, chunk);
    struct stripe_set *set = ref != 0 ? slab_at(&map->stripe_sets, ref) : NULL;
    if (set != NULL && set->holder == 0) {
        set->holder = chunkmap_ref(map, chunk);
        chunkmap_mark(map, chunk);
    }
}
