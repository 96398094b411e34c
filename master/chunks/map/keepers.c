#include "keepers.h"

#include <assert.h>

#define KEEPERS_OF_ITEM   3u
#define KEEPERS_ITEMS_MAX ((LAYOUT_SERVERS_MAX + KEEPERS_OF_ITEM - 1) / KEEPERS_OF_ITEM)

/* A chunk with more keepers than fit has several items. */
struct keepers_item {
    uint64_t handle;
    uint32_t next;                   /* the index's */
    uint32_t hosts[KEEPERS_OF_ITEM]; /* 0: none */
};

static uint64_t hash_item(const void *arg, const void *item)
{
    const struct keepers *keepers = arg;
    return index_mix_number(keepers->seed, ((const struct keepers_item *)item)->handle);
}

void keepers_init(struct keepers *keepers, uint64_t seed)
{
    keepers->seed = seed;
    slab_init(&keepers->items, sizeof(struct keepers_item));
    index_init(&keepers->by_handle, &keepers->items, offsetof(struct keepers_item, next), hash_item,
               keepers);
}

void keepers_release(struct keepers *keepers)
{
    index_release(&keepers->by_handle);
    slab_release(&keepers->items);
}

enum gfs_err keepers_reserve(struct keepers *keepers)
{
    enum gfs_err err = slab_reserve(&keepers->items, KEEPERS_ITEMS_MAX);
    return err == GFS_OK ? index_reserve(&keepers->by_handle, KEEPERS_ITEMS_MAX) : err;
}

/* The chunk's item after that one, 0: its first. Returns 0 when there is none. */
static uint32_t find(const struct keepers *keepers, uint64_t handle, uint32_t after)
{
    if (keepers->items.used_count == 0) {
        return 0;
    }
    uint32_t ref = after != 0
                       ? index_next(&keepers->by_handle, after)
                       : index_first(&keepers->by_handle, index_mix_number(keepers->seed, handle));
    while (ref != 0 && ((struct keepers_item *)slab_at(&keepers->items, ref))->handle != handle) {
        ref = index_next(&keepers->by_handle, ref);
    }
    return ref;
}

void keepers_set(struct keepers *keepers, uint64_t handle, const uint32_t *hosts, size_t count)
{
    assert(count <= LAYOUT_SERVERS_MAX);
    uint32_t ref;
    while ((ref = find(keepers, handle, 0)) != 0) {
        index_remove(&keepers->by_handle, index_mix_number(keepers->seed, handle), ref);
        slab_free(&keepers->items, ref);
    }
    for (size_t first = 0; first < count; first += KEEPERS_OF_ITEM) {
        ref = slab_alloc(&keepers->items);
        struct keepers_item *item = slab_at(&keepers->items, ref);
        item->handle = handle;
        for (size_t i = 0; i < KEEPERS_OF_ITEM && first + i < count; i++) {
            item->hosts[i] = hosts[first + i];
        }
        index_insert(&keepers->by_handle, hash_item(keepers, item), ref);
    }
}

size_t keepers_get(const struct keepers *keepers, uint64_t handle,
                   uint32_t ret_hosts[LAYOUT_SERVERS_MAX])
{
    size_t count = 0;
    for (uint32_t ref = find(keepers, handle, 0); ref != 0; ref = find(keepers, handle, ref)) {
        const struct keepers_item *item = slab_at(&keepers->items, ref);
        for (size_t i = 0; i < KEEPERS_OF_ITEM && item->hosts[i] != 0; i++) {
            ret_hosts[count++] = item->hosts[i];
        }
    }
    return count;
}

bool keepers_exclude(const struct keepers *keepers, uint64_t handle, uint32_t host)
{
    uint32_t hosts[LAYOUT_SERVERS_MAX];
    size_t count = host != 0 ? keepers_get(keepers, handle, hosts) : 0;
    for (size_t i = 0; i < count; i++) {
        if (hosts[i] == host) {
            return false;
        }
    }
    return count > 0;
}

uint64_t keepers_memory_bytes(const struct keepers *keepers)
{
    return slab_memory_bytes(&keepers->items) + index_memory_bytes(&keepers->by_handle);
}
