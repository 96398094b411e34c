#include "chunkmap.h"

#include <assert.h>
#include <string.h>

/* Replicas of a chunk that has more than fit inline: goal above 4, or stale ones beside good. */
struct chunk_overflow {
    uint16_t servers[CHUNK_LOCATIONS_MAX];
    uint8_t states[CHUNK_LOCATIONS_MAX];
};

_Static_assert(sizeof(struct chunk) == 40, "a chunk is 40 bytes: docs say so");

static uint64_t chunkmap_hash(const struct chunkmap *map, uint64_t handle)
{
    return index_mix_number(map->seed, handle);
}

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
    tally_release(&map->tally);
    keepers_release(&map->keepers);
    slab_release(&map->stripe_sets);
    extensions_release(&map->extensions);
    index_release(&map->by_handle);
    slab_release(&map->overflows);
    slab_release(&map->chunks);
}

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

void chunkmap_prefetch_all(const struct chunkmap *map, const uint64_t *handles, size_t count)
{
    uint64_t hashes[INDEX_PREFETCH_MAX] = {0};
    for (size_t i = 0; i < count; i++) {
        hashes[i] = chunkmap_hash(map, handles[i]);
    }
    index_prefetch_chains(&map->by_handle, hashes, count);
    for (size_t i = 0; i < count && map->keepers.used_count > 0; i++) {
        keepers_prefetch(&map->keepers, chunkmap_find_ref(map, handles[i]));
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
    }
    if (chunk->references == 1) {
        chunk->owner = owner;
    }
}

bool chunkmap_let_go(struct chunkmap *map, struct chunk *chunk, uint32_t owner, int64_t now_ms)
{
    assert(chunk->references > 0);
    touch(map, chunk);
    chunk->references--;
    if (chunk->references > 0) {
        if (chunk->owner == owner) {
            /* Its uncommitted bytes must not appear in the remaining files. */
            chunk->owner = 0;
            chunk->truncating = 1;
        }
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
    map->live_count--;
    queue->count++;
    return true;
}

struct chunk *chunkmap_released_first(const struct chunkmap *map, enum chunk_queue queue)
{
    return chunkmap_at(map, map->released[queue].first);
}

static void chunkmap_free(struct chunkmap *map, struct chunk *chunk, uint32_t ref)
{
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
    queue->count--;
    chunkmap_free(map, chunk, ref);
}

void chunkmap_leave(struct chunkmap *map, struct chunk *chunk, uint32_t owner)
{
    assert(chunk->references > 0);
    if (--chunk->references == 0) {
        map->live_count--;
    }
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

/* ---- locations ----------------------------------------------------------------------------- */
static struct chunk_overflow *chunk_overflow(const struct chunkmap *map, const struct chunk *chunk)
{
    return chunk->location_count > CHUNK_INLINE_LOCATIONS
               ? slab_at(&map->overflows, chunk->overflow)
               : NULL;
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

static void chunk_location_set(struct chunkmap *map, struct chunk *chunk, uint32_t i,
                               struct chunk_location location)
{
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

static uint32_t chunk_location_at(const struct chunkmap *map, const struct chunk *chunk,
                                  uint16_t server)
{
    uint32_t i = 0;
    while (i < chunk->location_count && chunk_location(map, chunk, i).server != server) {
        i++;
    }
    return i;
}

/* Moves the inline locations out, into an overflow item that has been reserved. */
static void chunk_spill(struct chunkmap *map, struct chunk *chunk)
{
    uint32_t ref = slab_alloc(&map->overflows);
    struct chunk_overflow *over = slab_at(&map->overflows, ref);
    for (uint32_t i = 0; i < CHUNK_INLINE_LOCATIONS; i++) {
        struct chunk_location location = chunk_location(map, chunk, i);
        over->servers[i] = location.server;
        over->states[i] = (uint8_t)location.state;
    }
    chunk->overflow = ref;
}

/* Call before location i is removed or stops being good. */
static void note_loss(struct chunkmap *map, const struct chunk *chunk, uint32_t i)
{
    if (map->degraded.count < CHUNK_DEGRADED_MAX && !chunk_released(chunk) &&
        chunk_location(map, chunk, i).state == CHUNK_LOCATION_OK) {
        map->degraded.handles[map->degraded.count++] = chunk->handle;
    }
}

enum gfs_err chunk_add_location(struct chunkmap *map, struct chunk *chunk, uint16_t server,
                                enum chunk_location_state state)
{
    uint32_t i = chunk_location_at(map, chunk, server);
    if (i == chunk->location_count) {
        if (i == CHUNK_LOCATIONS_MAX) {
            return GFS_ERR_BUSY;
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
    } else if (state != CHUNK_LOCATION_OK) {
        note_loss(map, chunk, i);
    }
    chunk_location_set(map, chunk, i, (struct chunk_location){server, state});
    return GFS_OK;
}

/* Moves the locations back inline when they are about to fit again. */
static void chunk_unspill(struct chunkmap *map, struct chunk *chunk)
{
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
    note_loss(map, chunk, i);
    tally_change(&map->tally, server, chunk->handle, -1);
    uint32_t last = chunk->location_count - 1u;
    chunk_location_set(map, chunk, i, chunk_location(map, chunk, last));
    if (last == CHUNK_INLINE_LOCATIONS) {
        chunk_unspill(map, chunk);
    } else {
        chunk->location_count--;
    }
    return true;
}

void chunk_clear_locations(struct chunkmap *map, struct chunk *chunk)
{
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        tally_change(&map->tally, chunk_location(map, chunk, i).server, chunk->handle, -1);
    }
    if (chunk->location_count > CHUNK_INLINE_LOCATIONS) {
        slab_free(&map->overflows, chunk->overflow);
    }
    chunk->location_count = 0;
    chunk->inline_states = 0;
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
        doubts->handles[doubts->count++] = chunk->handle;
    }
    chunk->doubted = doubted;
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
