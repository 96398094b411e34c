#include "pending_table.h"

#include <assert.h>
#include <stdlib.h>

#define FREE_PER_ADD    2u    /* more than are added, so that the table shrinks under load */
#define FREE_PER_COMMIT 4096u /* bounds the time in one turn of the loop */

struct item {
    uint64_t hash;
    uint64_t sequence;
    uint32_t index_next;
    uint32_t older, newer;
};

struct pending {
    struct slab items;
    struct index index;
    uint32_t oldest, newest;
    uint64_t seed;
    uint64_t appended;
    uint64_t durable;
    uint64_t any;        /* the last entry that changed the namespace */
    uint64_t everything; /* an entry that every read depends on */
};

static uint64_t hash_id(const struct pending *pending, enum pending_part part, uint64_t id)
{
    return index_mix(index_mix(pending->seed + part) ^ id);
}

static uint64_t hash_name(const struct pending *pending, uint64_t dir_id, struct path_name name)
{
    return index_hash_bytes(hash_id(pending, PENDING_NAME, dir_id), name.data, name.len_bytes);
}

static uint64_t hash_item(const void *arg, const void *item)
{
    return ((const struct item *)item)->hash;
}

static struct item *item_at(const struct pending *pending, uint32_t ref)
{
    return slab_at(&pending->items, ref);
}

static uint32_t find(const struct pending *pending, uint64_t hash)
{
    uint32_t ref = index_first(&pending->index, hash);
    while (ref != 0 && item_at(pending, ref)->hash != hash) {
        ref = index_next(&pending->index, ref);
    }
    return ref;
}

static void list_remove(struct pending *pending, uint32_t ref)
{
    const struct item *item = item_at(pending, ref);
    *(item->older != 0 ? &item_at(pending, item->older)->newer : &pending->oldest) = item->newer;
    *(item->newer != 0 ? &item_at(pending, item->newer)->older : &pending->newest) = item->older;
}

static void list_append(struct pending *pending, uint32_t ref)
{
    struct item *item = item_at(pending, ref);
    item->older = pending->newest;
    item->newer = 0;
    *(item->older != 0 ? &item_at(pending, item->older)->newer : &pending->oldest) = ref;
    pending->newest = ref;
}

static void free_durable(struct pending *pending, uint32_t max)
{
    for (; max > 0 && pending->oldest != 0; max--) {
        uint32_t ref = pending->oldest;
        const struct item *item = item_at(pending, ref);
        if (item->sequence > pending->durable) {
            return;
        }
        list_remove(pending, ref);
        index_remove(&pending->index, item->hash, ref);
        slab_free(&pending->items, ref);
    }
}

static void mark(struct pending *pending, uint64_t hash)
{
    uint64_t sequence = pending->appended + 1;
    free_durable(pending, FREE_PER_ADD);
    pending->any = sequence;
    uint32_t ref = find(pending, hash);
    if (ref != 0) {
        list_remove(pending, ref);
    } else if (slab_reserve(&pending->items, 1) == GFS_OK &&
               index_reserve(&pending->index, 1) == GFS_OK) {
        ref = slab_alloc(&pending->items);
        item_at(pending, ref)->hash = hash;
        index_insert(&pending->index, hash, ref);
    } else {
        pending->everything = sequence;
        return;
    }
    item_at(pending, ref)->sequence = sequence;
    list_append(pending, ref);
}

/* A change that was marked but never journaled, such as a corrected count, has no entry yet. */
static uint64_t unless_durable(const struct pending *pending, uint64_t sequence)
{
    sequence = sequence > pending->everything ? sequence : pending->everything;
    sequence = sequence < pending->appended ? sequence : pending->appended;
    return sequence > pending->durable ? sequence : 0;
}

static uint64_t sequence_of(const struct pending *pending, uint64_t hash)
{
    uint32_t ref = find(pending, hash);
    return unless_durable(pending, ref != 0 ? item_at(pending, ref)->sequence : 0);
}

struct pending *pending_new(uint64_t seed, uint64_t durable)
{
    struct pending *pending = calloc(1, sizeof(*pending));
    if (pending != NULL) {
        slab_init(&pending->items, sizeof(struct item));
        index_init(&pending->index, &pending->items, offsetof(struct item, index_next), hash_item,
                   NULL);
        pending->seed = seed;
        pending->appended = pending->durable = durable;
    }
    return pending;
}

void pending_free(struct pending *pending)
{
    if (pending != NULL) {
        index_release(&pending->index);
        slab_release(&pending->items);
        free(pending);
    }
}

void pending_mark_id(struct pending *pending, enum pending_part part, uint64_t id)
{
    if (pending != NULL) {
        mark(pending, hash_id(pending, part, id));
    }
}

void pending_mark_name(struct pending *pending, uint64_t dir_id, struct path_name name)
{
    if (pending != NULL) {
        mark(pending, hash_name(pending, dir_id, name));
    }
}

void pending_mark_everything(struct pending *pending)
{
    pending->everything = pending->appended + 1;
}

void pending_set_appended(struct pending *pending, uint64_t sequence)
{
    assert(sequence == pending->appended + 1);
    pending->appended = sequence;
}

void pending_set_durable(struct pending *pending, uint64_t sequence)
{
    assert(sequence >= pending->durable && sequence <= pending->appended);
    pending->durable = sequence;
    free_durable(pending, FREE_PER_COMMIT);
}

uint64_t pending_find_id(const struct pending *pending, enum pending_part part, uint64_t id)
{
    return sequence_of(pending, hash_id(pending, part, id));
}

uint64_t pending_find_name(const struct pending *pending, uint64_t dir_id, struct path_name name)
{
    return sequence_of(pending, hash_name(pending, dir_id, name));
}

uint64_t pending_find_any(const struct pending *pending)
{
    return unless_durable(pending, pending->any);
}
