/* Changes the chunk map: chunks, their holders, keepers and locations. Layer 5, pure. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "chunkmap_impl.h"
#include "common/base/base.h"

_Static_assert(sizeof(struct chunk) == 40, "a chunk is 40 bytes: docs say so");

static uint64_t chunkmap_hash_item(const void *arg, const void *item)
{
    return chunkmap_hash(arg, ((const struct chunk *)item)->handle);
}

void chunkmap_init(struct chunkmap *map, uint64_t seed)
{
    *map = (struct chunkmap){.seed = seed};
    tally_init(&map->tally);
    slab_init(&map->chunks, sizeof(struct chunk));
    slab_init(&map->overflows, sizeof(struct chunk_overflow));
    index_init(&map->by_handle, &map->chunks, offsetof(struct chunk, index_next),
               chunkmap_hash_item, map);
    extensions_init(&map->extensions, seed);
    slab_init(&map->stripe_sets, sizeof(struct stripe_set));
    keepers_init(&map->keepers, seed);
}

void chunkmap_release(struct chunkmap *map)
{
    assert(map->worklists == NULL);
    free(map->usage);
    tally_release(&map->tally);
    keepers_release(&map->keepers);
    slab_release(&map->stripe_sets);
    extensions_release(&map->extensions);
    index_release(&map->by_handle);
    slab_release(&map->overflows);
    slab_release(&map->chunks);
}

enum gfs_err chunkmap_reserve(struct chunkmap *map)
{
    enum gfs_err err = slab_reserve(&map->chunks, 1);
    return err == GFS_OK ? index_reserve(&map->by_handle, 1) : err;
}

enum gfs_err chunkmap_reserve_family(struct chunkmap *map)
{
    return extensions_reserve(&map->extensions);
}

struct chunk *chunkmap_add(struct chunkmap *map, uint64_t handle)
{
    assert_slow(chunkmap_find(map, handle) == NULL);
    uint32_t ref = slab_alloc(&map->chunks);
    struct chunk *chunk = chunkmap_at(map, ref);
    chunk->handle = handle;
    map->highest = handle > map->highest ? handle : map->highest;
    tally_cover(&map->tally, handle);
    index_insert(&map->by_handle, chunkmap_hash(map, handle), ref);
    return chunk;
}

void chunkmap_set_version(struct chunkmap *map, struct chunk *chunk, uint32_t version)
{
    chunk->version = version;
    map->highest_version = version > map->highest_version ? version : map->highest_version;
}

void chunkmap_set_length(struct chunkmap *map, struct chunk *chunk, uint32_t length_bytes)
{
    if (length_bytes != chunk->length_bytes) {
        account_chunk(map, chunk, -1);
        chunk->length_bytes = length_bytes;
        account_chunk(map, chunk, 1);
    }
}

void chunkmap_set_copies(struct chunkmap *map, struct chunk *chunk, uint32_t copies)
{
    assert(!chunk_is_part(chunk));
    account_chunk(map, chunk, -1);
    chunk->copies = copies;
    account_chunk(map, chunk, 1);
}

static void touch(struct chunkmap *map, const struct chunk *chunk)
{
    if (map->seen != NULL && chunkmap_ref(map, chunk) < map->seen_count) {
        map->seen[chunkmap_ref(map, chunk)] = UINT32_MAX;
    }
}

void chunkmap_hold(struct chunkmap *map, struct chunk *chunk, uint32_t owner)
{
    assert(chunk->references < CHUNK_REFERENCES_MAX);
    touch(map, chunk);
    if (chunk->references++ == 0) {
        map->live_count++;
        chunk->owner = owner;
        account_chunk(map, chunk, 1);
    } else {
        assert(!chunk_is_part(chunk));
        chunkmap_mark(map, chunk);
        chunkmap_mark_inode(map, owner);
    }
}

bool chunkmap_let_go(struct chunkmap *map, struct chunk *chunk, uint32_t owner, int64_t now_ms)
{
    assert(chunk->references > 0);
    touch(map, chunk);
    if (chunk->references > 1 && chunk->owner == owner) {
        chunk->truncating = 1; /* its uncommitted bytes must not appear in the remaining files */
    }
    chunkmap_leave(map, chunk, owner);
    if (chunk->references > 0) {
        return false;
    }
    uint32_t ref = chunkmap_ref(map, chunk);
    bool at_once = now_ms == CHUNK_AT_ONCE_MS;
    struct chunk_released *queue =
        &map->released[at_once ? CHUNK_QUEUE_AT_ONCE : CHUNK_QUEUE_LATER];
    chunk->released_s = at_once ? 0 : map->now_s;
    chunk->owner = 0;
    if (queue->last != 0) {
        chunkmap_at(map, queue->last)->owner = ref;
    } else {
        queue->first = ref;
    }
    queue->last = ref;
    queue->count++;
    return true;
}

struct chunk *chunkmap_released_first(const struct chunkmap *map, enum chunk_queue queue)
{
    return chunkmap_at(map, map->released[queue].first);
}

static void chunkmap_free(struct chunkmap *map, struct chunk *chunk, uint32_t ref)
{
    assert(chunk_released(chunk));
    assert_slow(set_ref(map, chunk) == 0);
    chunk_clear_locations(map, chunk);
    if (chunk->extended) {
        extensions_remove(&map->extensions, chunk->handle);
    }
    keepers_set_at(&map->keepers, ref, NULL, 0);
    index_remove(&map->by_handle, chunkmap_hash(map, chunk->handle), ref);
    slab_free(&map->chunks, ref);
}

void chunkmap_drop(struct chunkmap *map, struct chunk *chunk)
{
    bool at_once = chunk == chunkmap_released_first(map, CHUNK_QUEUE_AT_ONCE);
    struct chunk_released *queue =
        &map->released[at_once ? CHUNK_QUEUE_AT_ONCE : CHUNK_QUEUE_LATER];
    uint32_t ref = queue->first;
    assert(ref != 0 && chunkmap_at(map, ref) == chunk);
    queue->first = chunk->owner;
    if (queue->first == 0) {
        queue->last = 0;
    }
    assert(queue->count > 0);
    queue->count--;
    assert((queue->count == 0) == (queue->first == 0));
    chunkmap_free(map, chunk, ref);
}

void chunkmap_leave(struct chunkmap *map, struct chunk *chunk, uint32_t owner)
{
    assert(chunk->references > 0);
    if (chunk->references == 1) {
        assert(map->live_count > 0);
        map->live_count--;
        account_chunk(map, chunk, -1);
    } else {
        chunkmap_mark(map, chunk);
    }
    chunk->references--;
    if (chunk->owner == owner) {
        chunk->owner = 0;
    }
}

void chunkmap_forget(struct chunkmap *map, struct chunk *chunk)
{
    assert(chunk->references == 0);
    chunkmap_free(map, chunk, chunkmap_ref(map, chunk));
}

uint64_t chunkmap_memory_bytes(const struct chunkmap *map)
{
    return slab_memory_bytes(&map->chunks) + slab_memory_bytes(&map->overflows) +
           index_memory_bytes(&map->by_handle) + extensions_memory_bytes(&map->extensions) +
           slab_memory_bytes(&map->stripe_sets) + tally_memory_bytes(&map->tally) +
           keepers_memory_bytes(&map->keepers);
}

/* ---- keepers --------------------------------------------------------------------------------- */

enum gfs_err chunk_reserve_keepers(struct chunkmap *map, const struct chunk *chunk)
{
    return keepers_reserve(&map->keepers, chunkmap_ref(map, chunk));
}

void chunk_set_keepers(struct chunkmap *map, const struct chunk *chunk, const uint32_t *hosts,
                       size_t count)
{
    if (count > 0 || map->keepers.used_count > 0) {
        keepers_set_at(&map->keepers, chunkmap_ref(map, chunk), hosts, count);
    }
}

/* ---- locations ----------------------------------------------------------------------------- */
static void chunk_location_set(struct chunkmap *map, struct chunk *chunk, uint32_t i,
                               struct chunk_location location)
{
    assert(i < chunk->location_count && location.state < CHUNK_LOCATION_STATES);
    struct chunk_overflow *over = chunk_overflow(map, chunk);
    if (over != NULL) {
        over->servers[i] = location.server;
        over->states[i] = (uint8_t)location.state;
        return;
    }
    chunk->inline_servers[i] = location.server;
    chunk->inline_states =
        (uint8_t)((chunk->inline_states & ~(3u << (2 * i))) | (unsigned)location.state << (2 * i));
}

/* Moves the inline locations out, into an overflow item that has been reserved. */
static void chunk_spill(struct chunkmap *map, struct chunk *chunk)
{
    assert(chunk->location_count == CHUNK_INLINE_LOCATIONS);
    uint32_t ref = slab_alloc(&map->overflows);
    struct chunk_overflow *over = slab_at(&map->overflows, ref);
    for (uint32_t i = 0; i < CHUNK_INLINE_LOCATIONS; i++) {
        struct chunk_location location = chunk_location(map, chunk, i);
        over->servers[i] = location.server;
        over->states[i] = (uint8_t)location.state;
    }
    chunk->overflow = ref;
}

enum gfs_err chunk_add_location(struct chunkmap *map, struct chunk *chunk, uint16_t server,
                                enum chunk_location_state state)
{
    assert(server < CHUNK_SERVER_MAX);
    uint32_t i = chunk_location_at(map, chunk, server);
    if (i == chunk->location_count) {
        if (i == CHUNK_LOCATIONS_MAX) {
            return GFS_ERR_BUSY;
        }
        if (account_reserve(map, server) != GFS_OK) {
            return GFS_ERR_NO_MEMORY;
        }
        if (i == CHUNK_INLINE_LOCATIONS) {
            enum gfs_err err = slab_reserve(&map->overflows, 1);
            if (err != GFS_OK) {
                return err;
            }
            chunk_spill(map, chunk);
        }
        chunk->location_count++;
        tally_change(&map->tally, server, chunk->handle, 1);
    } else if (chunk_location(map, chunk, i).state == state) {
        return GFS_OK;
    } else {
        account_location(map, chunk, chunk_location(map, chunk, i), -1);
    }
    chunk_location_set(map, chunk, i, (struct chunk_location){server, state});
    account_location(map, chunk, (struct chunk_location){server, state}, 1);
    return GFS_OK;
}

/* Moves the locations back inline when they are about to fit again. */
static void chunk_unspill(struct chunkmap *map, struct chunk *chunk)
{
    assert(chunk->location_count == CHUNK_INLINE_LOCATIONS + 1);
    uint32_t ref = chunk->overflow;
    const struct chunk_overflow *over = slab_at(&map->overflows, ref);
    chunk->location_count = CHUNK_INLINE_LOCATIONS;
    for (uint32_t i = 0; i < CHUNK_INLINE_LOCATIONS; i++) {
        chunk_location_set(map, chunk, i,
                           (struct chunk_location){over->servers[i], over->states[i]});
    }
    slab_free(&map->overflows, ref);
}

bool chunk_remove_location(struct chunkmap *map, struct chunk *chunk, uint16_t server)
{
    uint32_t i = chunk_location_at(map, chunk, server);
    if (i == chunk->location_count) {
        return false;
    }
    account_location(map, chunk, chunk_location(map, chunk, i), -1);
    tally_change(&map->tally, server, chunk->handle, -1);
    uint32_t last = chunk->location_count - 1u;
    chunk_location_set(map, chunk, i, chunk_location(map, chunk, last));
    if (last == CHUNK_INLINE_LOCATIONS) {
        chunk_unspill(map, chunk);
    } else {
        chunk->location_count--;
    }
    assert_slow(chunk_location_at(map, chunk, server) == chunk->location_count); /* it had one */
    return true;
}

void chunk_clear_locations(struct chunkmap *map, struct chunk *chunk)
{
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        account_location(map, chunk, chunk_location(map, chunk, i), -1);
        tally_change(&map->tally, chunk_location(map, chunk, i).server, chunk->handle, -1);
    }
    if (chunk->location_count > CHUNK_INLINE_LOCATIONS) {
        slab_free(&map->overflows, chunk->overflow);
    }
    chunk->location_count = 0;
    chunk->inline_states = 0;
}

static void prune_doubts(struct chunkmap *map)
{
    struct chunk_doubts *doubts = &map->doubts;
    uint32_t count = 0;
    for (uint32_t i = 0; i < doubts->count; i++) {
        const struct chunk *chunk = chunkmap_find(map, doubts->handles[i]);
        if (chunk != NULL && chunk->doubted) {
            doubts->handles[count++] = chunk->handle;
        }
    }
    doubts->count = count;
    doubts->has_overflowed = count > CHUNK_DOUBTS_MAX / 2;
}

void chunk_doubt(struct chunkmap *map, struct chunk *chunk, bool doubted)
{
    struct chunk_doubts *doubts = &map->doubts;
    if (doubts->count == CHUNK_DOUBTS_MAX && !doubts->has_overflowed) {
        prune_doubts(map);
    }
    if (doubted && !chunk->doubted && !doubts->has_overflowed) {
        assert(doubts->count < CHUNK_DOUBTS_MAX);
        doubts->handles[doubts->count++] = chunk->handle;
    }
    chunk->doubted = doubted;
}
