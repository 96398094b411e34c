#include "snapshot_links.h"

#include <stdlib.h>

struct copied {
    uint64_t source_id;
    uint64_t copy_id;
    uint32_t next; /* the index's */
};

struct snapshot_links {
    struct slab items;
    struct index by_source;
    uint64_t seed;
};

static uint64_t hash_item(const void *arg, const void *item)
{
    const struct snapshot_links *links = arg;
    return index_mix_number(links->seed, ((const struct copied *)item)->source_id);
}

enum gfs_err snapshot_links_reserve(struct snapshot_links **inout_links, uint64_t seed)
{
    struct snapshot_links *links = *inout_links;
    if (links == NULL) {
        links = calloc(1, sizeof(*links));
        if (links == NULL) {
            return GFS_ERR_NO_MEMORY;
        }
        links->seed = seed;
        slab_init(&links->items, sizeof(struct copied));
        index_init(&links->by_source, &links->items, offsetof(struct copied, next), hash_item,
                   links);
        *inout_links = links;
    }
    enum gfs_err err = slab_reserve(&links->items, 1);
    return err == GFS_OK ? index_reserve(&links->by_source, 1) : err;
}

void snapshot_links_add(struct snapshot_links *links, uint64_t source_id, uint64_t copy_id)
{
    uint32_t ref = slab_alloc(&links->items);
    struct copied *item = slab_at(&links->items, ref);
    *item = (struct copied){.source_id = source_id, .copy_id = copy_id};
    index_insert(&links->by_source, hash_item(links, item), ref);
}

uint64_t snapshot_links_find(const struct snapshot_links *links, uint64_t source_id)
{
    if (links == NULL || links->items.used_count == 0) {
        return 0;
    }
    uint32_t ref = index_first(&links->by_source, index_mix_number(links->seed, source_id));
    for (; ref != 0; ref = index_next(&links->by_source, ref)) {
        const struct copied *item = slab_at(&links->items, ref);
        if (item->source_id == source_id) {
            return item->copy_id;
        }
    }
    return 0;
}

void snapshot_links_free(struct snapshot_links *links)
{
    if (links != NULL) {
        index_release(&links->by_source);
        slab_release(&links->items);
        free(links);
    }
}
