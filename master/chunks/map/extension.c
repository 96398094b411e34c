#include "extension.h"

#include <assert.h>
#include <stddef.h>

static uint64_t hash_item(const void *arg, const void *item)
{
    const struct extensions *extensions = arg;
    return index_mix_number(extensions->seed, ((const struct extension *)item)->handle);
}

void extensions_init(struct extensions *extensions, uint64_t seed)
{
    extensions->seed = seed;
    slab_init(&extensions->items, sizeof(struct extension));
    index_init(&extensions->by_handle, &extensions->items, offsetof(struct extension, next),
               hash_item, extensions);
}

void extensions_release(struct extensions *extensions)
{
    index_release(&extensions->by_handle);
    slab_release(&extensions->items);
}

enum gfs_err extensions_reserve(struct extensions *extensions)
{
    enum gfs_err err = slab_reserve(&extensions->items, 1);
    return err == GFS_OK ? index_reserve(&extensions->by_handle, 1) : err;
}

struct extension *extensions_add(struct extensions *extensions, uint64_t handle)
{
    uint32_t ref = slab_alloc(&extensions->items);
    struct extension *item = slab_at(&extensions->items, ref);
    *item = (struct extension){.handle = handle, .family = handle};
    index_insert(&extensions->by_handle, index_mix_number(extensions->seed, handle), ref);
    return item;
}

static uint32_t find_ref(const struct extensions *extensions, uint64_t handle)
{
    uint32_t ref = index_first(&extensions->by_handle, index_mix_number(extensions->seed, handle));
    for (;;) {
        assert(ref != 0);
        const struct extension *item = slab_at(&extensions->items, ref);
        if (item->handle == handle) {
            return ref;
        }
        ref = index_next(&extensions->by_handle, ref);
    }
}

struct extension *extensions_get(const struct extensions *extensions, uint64_t handle)
{
    return slab_at(&extensions->items, find_ref(extensions, handle));
}

void extensions_remove(struct extensions *extensions, uint64_t handle)
{
    uint32_t ref = find_ref(extensions, handle);
    assert(extensions_get(extensions, handle)->stripe_set == 0);
    index_remove(&extensions->by_handle, index_mix_number(extensions->seed, handle), ref);
    slab_free(&extensions->items, ref);
}

uint64_t extensions_memory_bytes(const struct extensions *extensions)
{
    return slab_memory_bytes(&extensions->items) + index_memory_bytes(&extensions->by_handle);
}
