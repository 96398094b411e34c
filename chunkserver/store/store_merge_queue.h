/*
 * store_merge_queue: the chunks that have fragmented blocks, oldest first. Pure; the caller locks.
 * Floor 5.
 *
 * The entries are hints. One that is dropped, or lost in a restart, returns with the next read.
 */
#ifndef CHUNKSERVER_STORE_MERGE_QUEUE_H
#define CHUNKSERVER_STORE_MERGE_QUEUE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define STORE_MERGE_QUEUE_MAX 1024u

enum store_merge_cause {
    STORE_MERGE_NONE,    /* the entry only keeps not_before_ms */
    STORE_MERGE_WRITTEN, /* due when the store is idle */
    STORE_MERGE_READ,    /* due at once */
};

struct store_merge_entry {
    uint64_t handle;
    uint64_t not_before_ms;
    enum store_merge_cause cause;
};

struct store_merge_queue {
    struct store_merge_entry entries[STORE_MERGE_QUEUE_MAX];
    size_t count;
};

/* In a full queue the chunk replaces one with a lesser cause, or is dropped. True: the queue has
 * changed. */
bool store_merge_queue_add(struct store_merge_queue *queue, uint64_t handle,
                           enum store_merge_cause cause);
/* The next chunk that is due, those that were read first. It is not due again for pause_ms. */
bool store_merge_queue_take(struct store_merge_queue *queue, uint64_t now_ms, bool idle,
                            uint64_t pause_ms, uint64_t *ret_handle);

#endif
