#include "store_merge_queue.h"

#include <assert.h>
#include <string.h>

static void entry_remove(struct store_merge_queue *queue, size_t at)
{
    assert(at < queue->count);
    queue->count--;
    memmove(&queue->entries[at], &queue->entries[at + 1],
            (queue->count - at) * sizeof(queue->entries[0]));
}

bool store_merge_queue_add(struct store_merge_queue *queue, uint64_t handle,
                           enum store_merge_cause cause)
{
    size_t least = 0;
    for (size_t i = 0; i < queue->count; i++) {
        struct store_merge_entry *entry = &queue->entries[i];
        if (entry->handle == handle) {
            bool rises = cause > entry->cause;
            entry->cause = rises ? cause : entry->cause;
            return rises;
        }
        least = entry->cause < queue->entries[least].cause ? i : least;
    }
    if (queue->count == STORE_MERGE_QUEUE_MAX) {
        if (queue->entries[least].cause >= cause) {
            return false;
        }
        entry_remove(queue, least);
    }
    queue->entries[queue->count++] = (struct store_merge_entry){.handle = handle, .cause = cause};
    return true;
}

bool store_merge_queue_take(struct store_merge_queue *queue, uint64_t now_ms, bool idle,
                            uint64_t pause_ms, uint64_t *ret_handle)
{
    size_t best = SIZE_MAX;
    enum store_merge_cause above = idle ? STORE_MERGE_NONE : STORE_MERGE_WRITTEN;
    size_t kept = 0;
    for (size_t i = 0; i < queue->count; i++) {
        struct store_merge_entry entry = queue->entries[i];
        bool due = entry.not_before_ms <= now_ms;
        if (due && entry.cause > above) {
            above = entry.cause;
            best = kept;
        }
        if (!due || entry.cause != STORE_MERGE_NONE) {
            queue->entries[kept++] = entry;
        }
    }
    queue->count = kept;
    if (best == SIZE_MAX) {
        return false;
    }
    *ret_handle = queue->entries[best].handle;
    entry_remove(queue, best);
    queue->entries[queue->count++] =
        (struct store_merge_entry){.handle = *ret_handle, .not_before_ms = now_ms + pause_ms};
    return true;
}
