/* What follows from each change of a chunk: the totals, and its mark on the worklists. Layer 5. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "chunkmap_impl.h"
#include "common/base/base.h"

/* ---- worklists ------------------------------------------------------------------------------- */

void chunkmap_mark_inode(const struct chunkmap *map, uint32_t inode_ref)
{
    if (map->worklists != NULL) {
        worklist_mark(&map->worklists->inodes, inode_ref);
    }
}

void chunkmap_mark_for_repair(const struct chunkmap *map, const struct chunk *chunk)
{
    if (map->worklists == NULL || chunk_released(chunk)) {
        return;
    }
    struct worklist *list = &map->worklists->chunks;
    const struct stripe_set *set = chunk_stripe_set(map, chunk);
    worklist_mark(list, chunkmap_ref(map, chunk));
    if (set == NULL) {
        return;
    }
    worklist_mark(list, set->holder);
    for (uint32_t i = 0; i < code_parts(set->code); i++) {
        const struct chunk *part = chunkmap_find(map, set->first_part + i);
        if (part != NULL) { /* a new set gets its parts one by one */
            worklist_mark(list, chunkmap_ref(map, part));
        }
    }
}

void chunkmap_mark(const struct chunkmap *map, const struct chunk *chunk)
{
    if (map->worklists == NULL || chunk_released(chunk)) {
        return;
    }
    chunkmap_mark_for_repair(map, chunk);
    if (chunk_is_part(chunk)) {
        chunk = chunkmap_at(map, chunk_stripe_set(map, chunk)->holder);
    }
    if (chunk != NULL && !chunk_released(chunk)) {
        chunkmap_mark_inode(map, chunk->owner);
    }
}

bool chunk_is_marked_with_parts(const struct chunkmap *map, const struct chunk *chunk)
{
    if (!chunk->extended) {
        return true;
    }
    const struct stripe_set *set = chunk_stripe_set(map, chunk);
    return set == NULL || (set->references == 1 && chunkmap_at(map, set->holder) == chunk);
}

/* ---- totals ---------------------------------------------------------------------------------- */

static void add(uint64_t *total, uint64_t amount, int by)
{
    assert(by > 0 || *total >= amount);
    *total = by > 0 ? *total + amount : *total - amount;
}

static bool has_data(const struct chunk *chunk)
{
    return !chunk_released(chunk) && chunk->length_bytes > 0;
}

enum gfs_err account_reserve(struct chunkmap *map, uint16_t server)
{
    if (server < map->usage_count) {
        return GFS_OK;
    }
    uint32_t count = 2 * (server + 1U);
    struct chunk_usage *usage = realloc(map->usage, count * sizeof(*usage));
    if (usage == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    memset(&usage[map->usage_count], 0, (count - map->usage_count) * sizeof(*usage));
    map->usage = usage;
    map->usage_count = count;
    return GFS_OK;
}

struct chunk_usage chunkmap_usage(const struct chunkmap *map, uint16_t server)
{
    return server < map->usage_count ? map->usage[server] : (struct chunk_usage){0};
}

static void add_replica(struct chunkmap *map, const struct chunk *chunk,
                        struct chunk_location location, int by)
{
    if (location.state == CHUNK_LOCATION_OK && has_data(chunk) && chunk_has_replicas(map, chunk)) {
        assert(location.server < map->usage_count);
        add(&map->usage[location.server].replicas, 1, by);
        add(&map->usage[location.server].bytes, chunk->length_bytes, by);
    }
}

void account_location(struct chunkmap *map, const struct chunk *chunk,
                      struct chunk_location location, int by)
{
    if (by < 0 && location.state == CHUNK_LOCATION_OK && map->worklists != NULL &&
        has_data(chunk)) {
        worklist_mark(&map->worklists->degraded, chunkmap_ref(map, chunk));
    }
    add_replica(map, chunk, location, by);
    chunkmap_mark(map, chunk);
}

static uint32_t hole_bytes(uint16_t hole_blocks, uint32_t length_bytes)
{
    return (uint32_t)min_u64((uint64_t)hole_blocks * GFS_BLOCK_SIZE_BYTES, length_bytes);
}

static uint64_t part_bytes(struct code code, uint32_t length_bytes, uint16_t hole_blocks)
{
    return code_stored_bytes(code, length_bytes - hole_bytes(hole_blocks, length_bytes));
}

static struct coded_totals totals_without_parts(const struct layout *layout, uint32_t length_bytes,
                                                uint32_t copies)
{
    const struct striping *striping = &layout->striping;
    uint32_t holes = hole_bytes(layout->hole_blocks, min_u64(striping->length_bytes, length_bytes));
    return (struct coded_totals){
        .chunks = 1,
        .bytes = length_bytes,
        .overlay_chunks = striping->has_overlay,
        .stored_bytes = (uint64_t)layout->replicas * striping_replica_bytes(striping, length_bytes),
        .replicated_bytes = (uint64_t)copies * (length_bytes - holes),
    };
}

struct coded_totals layout_totals(const struct layout *layout, uint32_t length_bytes,
                                  uint32_t copies)
{
    struct coded_totals totals = totals_without_parts(layout, length_bytes, copies);
    totals.stored_bytes +=
        part_bytes(layout->striping.code, layout->striping.length_bytes, layout->hole_blocks);
    return totals;
}

void account_stripe_set(struct chunkmap *map, const struct stripe_set *set, int by)
{
    add(&map->coded.stored_bytes, part_bytes(set->code, set->length_bytes, set->hole_blocks), by);
}

void account_chunk(struct chunkmap *map, const struct chunk *chunk, int by)
{
    if (by > 0) {
        chunkmap_mark(map, chunk);
    }
    if (!has_data(chunk)) {
        return;
    }
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        add_replica(map, chunk, chunk_location(map, chunk, i), by);
    }
    if (chunk_is_part(chunk) || set_ref(map, chunk) == 0) {
        return;
    }
    const struct layout layout = chunk_layout(map, chunk);
    const struct coded_totals own =
        totals_without_parts(&layout, chunk->length_bytes, chunk_copies(chunk));
    add(&map->coded.chunks, own.chunks, by);
    add(&map->coded.bytes, own.bytes, by);
    add(&map->coded.overlay_chunks, own.overlay_chunks, by);
    add(&map->coded.stored_bytes, own.stored_bytes, by);
    add(&map->coded.replicated_bytes, own.replicated_bytes, by);
}
