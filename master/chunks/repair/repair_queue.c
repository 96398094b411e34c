#include <assert.h>
#include <string.h>

#include "repair_impl.h"

#define PARK_S 3u

static uint64_t handle_of(const struct repair_entry *entry)
{
    return (uint64_t)entry->handle_high << 32 | entry->handle_low;
}

static uint64_t hash_entry(const void *arg, const void *item)
{
    return index_mix(handle_of(item));
}

void repair_queue_init(struct repair_queue *queue)
{
    static_assert(sizeof(struct repair_entry) == 24, "docs say how much a queued chunk takes");
    memset(queue, 0, sizeof(*queue));
    slab_init(&queue->entries, sizeof(struct repair_entry));
    index_init(&queue->by_handle, &queue->entries, offsetof(struct repair_entry, index_next),
               hash_entry, NULL);
}

void repair_queue_release(struct repair_queue *queue)
{
    index_release(&queue->by_handle);
    slab_release(&queue->entries);
}

static struct repair_entry *at(const struct repair_queue *queue, uint32_t ref)
{
    return slab_at(&queue->entries, ref);
}

static uint32_t find(const struct repair_queue *queue, uint64_t handle)
{
    if (queue->by_handle.count == 0) {
        return 0;
    }
    uint32_t ref = index_first(&queue->by_handle, index_mix(handle));
    while (ref != 0 && handle_of(at(queue, ref)) != handle) {
        ref = index_next(&queue->by_handle, ref);
    }
    return ref;
}

/* ---- lists --------------------------------------------------------------------------------- */

static struct repair_list *list_of(struct repair_queue *queue, const struct repair_entry *entry)
{
    return entry->parked ? &queue->parked[entry->cls] : &queue->ready[entry->cls];
}

static void list_remove(struct repair_queue *queue, uint32_t ref)
{
    const struct repair_entry *entry = at(queue, ref);
    struct repair_list *list = list_of(queue, entry);
    if (entry->prev != 0) {
        at(queue, entry->prev)->next = entry->next;
    } else {
        list->first = entry->next;
    }
    if (entry->next != 0) {
        at(queue, entry->next)->prev = entry->prev;
    } else {
        list->last = entry->prev;
    }
    assert(list->count > 0);
    list->count--;
    assert((list->count == 0) == (list->first == 0) && (list->first == 0) == (list->last == 0));
}

static void list_append(struct repair_queue *queue, uint32_t ref)
{
    struct repair_entry *entry = at(queue, ref);
    struct repair_list *list = list_of(queue, entry);
    entry->next = 0;
    entry->prev = list->last;
    if (list->last != 0) {
        at(queue, list->last)->next = ref;
    } else {
        list->first = ref;
    }
    list->last = ref;
    list->count++;
}

static void list_prepend(struct repair_queue *queue, uint32_t ref)
{
    struct repair_entry *entry = at(queue, ref);
    struct repair_list *list = list_of(queue, entry);
    entry->prev = 0;
    entry->next = list->first;
    if (list->first != 0) {
        at(queue, list->first)->prev = ref;
    } else {
        list->last = ref;
    }
    list->first = ref;
    list->count++;
}

/* ---- entries ------------------------------------------------------------------------------- */

static void drop(struct repair_queue *queue, uint32_t ref)
{
    list_remove(queue, ref);
    index_remove(&queue->by_handle, index_mix(handle_of(at(queue, ref))), ref);
    slab_free(&queue->entries, ref);
}

/* Full: the least grave one makes room for a graver one. */
static bool make_room(struct repair_queue *queue, enum repair_class cls)
{
    if (queue->by_handle.count < REPAIR_QUEUE_MAX) {
        return true;
    }
    for (int least = REPAIR_CLASSES - 1; least > (int)cls; least--) {
        uint32_t last =
            queue->ready[least].last != 0 ? queue->ready[least].last : queue->parked[least].last;
        if (last != 0) {
            drop(queue, last);
            return true;
        }
    }
    return false;
}

static void add(struct repair_queue *queue, uint64_t handle, enum repair_class cls)
{
    if (!make_room(queue, cls) || slab_reserve(&queue->entries, 1) != GFS_OK ||
        index_reserve(&queue->by_handle, 1) != GFS_OK) {
        return; /* the next round queues it */
    }
    assert(cls < REPAIR_CLASSES && queue->by_handle.count < REPAIR_QUEUE_MAX);
    uint32_t ref = slab_alloc(&queue->entries);
    struct repair_entry *entry = at(queue, ref);
    entry->handle_low = (uint32_t)handle;
    entry->handle_high = (uint32_t)(handle >> 32);
    entry->cls = (uint8_t)cls;
    index_insert(&queue->by_handle, index_mix(handle), ref);
    list_append(queue, ref);
}

void repair_queue_set(struct repair_queue *queue, uint64_t handle, enum repair_class cls)
{
    uint32_t ref = find(queue, handle);
    if (ref == 0) {
        if (cls < REPAIR_CLASSES) {
            add(queue, handle, cls);
        }
    } else if (cls >= REPAIR_CLASSES) {
        drop(queue, ref);
    } else if (at(queue, ref)->cls != cls) {
        list_remove(queue, ref);
        at(queue, ref)->cls = (uint8_t)cls;
        at(queue, ref)->parked = false;
        list_append(queue, ref);
    }
}

bool repair_queue_has(const struct repair_queue *queue, uint64_t handle)
{
    return find(queue, handle) != 0;
}

void repair_queue_front(struct repair_queue *queue, uint64_t handle)
{
    uint32_t ref = find(queue, handle);
    if (ref != 0) {
        list_remove(queue, ref);
        at(queue, ref)->parked = false;
        list_prepend(queue, ref);
    }
}

void repair_queue_back(struct repair_queue *queue, uint64_t handle)
{
    uint32_t ref = find(queue, handle);
    if (ref != 0) {
        list_remove(queue, ref);
        list_append(queue, ref);
    }
}

void repair_queue_park(struct repair_queue *queue, uint64_t handle, uint64_t now_ms)
{
    uint32_t ref = find(queue, handle);
    if (ref != 0) {
        list_remove(queue, ref);
        at(queue, ref)->parked = true;
        at(queue, ref)->parked_s = (uint16_t)(now_ms / 1000);
        list_append(queue, ref);
    }
}

void repair_queue_unpark(struct repair_queue *queue, uint64_t now_ms)
{
    uint16_t now_s = (uint16_t)(now_ms / 1000);
    for (int cls = 0; cls < REPAIR_CLASSES; cls++) {
        uint32_t ref;
        while ((ref = queue->parked[cls].first) != 0 &&
               (uint16_t)(now_s - at(queue, ref)->parked_s) >= PARK_S) {
            list_remove(queue, ref);
            at(queue, ref)->parked = false;
            list_append(queue, ref);
        }
    }
}

uint32_t repair_queue_next(const struct repair_queue *queue, uint32_t ref)
{
    return at(queue, ref)->next;
}

uint64_t repair_queue_handle(const struct repair_queue *queue, uint32_t ref)
{
    return handle_of(at(queue, ref));
}
