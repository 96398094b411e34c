#include "store_backlog.h"

#include <pthread.h>
#include <stdlib.h>
#include <time.h>

#include "common/loop/loop.h"
#include "store_merge_queue.h"

/* A read that the merger is about to reach waits for it instead of assembling the block as well. */
#define BACKLOG_NEAR_BLOCKS 512u
#define BACKLOG_WAIT_MS     300u

struct store_backlog {
    size_t min_extents;

    pthread_mutex_t lock; /* over the rest; nothing is taken under it */
    pthread_cond_t wake;
    pthread_cond_t progress;
    bool closed;
    uint64_t handle;     /* taken last */
    uint32_t next_block; /* the next one to be assembled, or STORE_BACKLOG_NO_BLOCK */
    bool is_slow;        /* a wait for this chunk has timed out: no read waits again */
    struct store_merge_queue queue;
    struct store_merged *blocks[STORE_BACKLOG_BLOCKS]; /* by block number modulo the size */
};

struct store_backlog *store_backlog_new(size_t min_extents)
{
    struct store_backlog *backlog = calloc(1, sizeof(*backlog));
    if (backlog == NULL) {
        return NULL;
    }
    backlog->min_extents = min_extents;
    backlog->next_block = STORE_BACKLOG_NO_BLOCK;
    pthread_mutex_init(&backlog->lock, NULL);
    clock_cond_init(&backlog->wake);
    clock_cond_init(&backlog->progress);
    return backlog;
}

void store_backlog_free(struct store_backlog *backlog)
{
    if (backlog != NULL) {
        pthread_mutex_destroy(&backlog->lock);
        pthread_cond_destroy(&backlog->wake);
        pthread_cond_destroy(&backlog->progress);
        free(backlog);
    }
}

/* REQUIRES: the lock is held. */
static void chunk_queue(struct store_backlog *backlog, uint64_t handle,
                        enum store_merge_cause cause)
{
    if (store_merge_queue_add(&backlog->queue, handle, cause)) {
        pthread_cond_signal(&backlog->wake);
    }
}

static void written_note(void *arg, uint64_t handle, uint32_t block)
{
    struct store_backlog *backlog = arg;
    pthread_mutex_lock(&backlog->lock);
    chunk_queue(backlog, handle, STORE_MERGE_WRITTEN);
    pthread_mutex_unlock(&backlog->lock);
}

void store_backlog_note_writes(struct store_backlog *backlog, const struct store_delta *delta)
{
    if (backlog != NULL) {
        store_delta_find_fragmented(delta, backlog->min_extents, written_note, backlog);
    }
}

static bool is_near(const struct store_backlog *backlog, uint64_t handle, uint32_t block)
{
    return !backlog->is_slow && backlog->handle == handle && block >= backlog->next_block &&
           block - backlog->next_block < BACKLOG_NEAR_BLOCKS;
}

/* REQUIRES: the lock is held. */
static void block_wait(struct store_backlog *backlog, uint64_t handle, uint32_t block)
{
    struct timespec until = clock_after_us(BACKLOG_WAIT_MS * 1000ULL);
    while (is_near(backlog, handle, block)) {
        if (pthread_cond_timedwait(&backlog->progress, &backlog->lock, &until) != 0) {
            backlog->is_slow = true;
        }
    }
}

struct store_merged *store_backlog_note_read(struct store_backlog *backlog, uint64_t handle,
                                             uint32_t block, const struct store_extent *extents,
                                             size_t count, size_t needed)
{
    if (backlog == NULL || !store_extents_are_fragmented(extents, count, backlog->min_extents)) {
        return NULL;
    }
    pthread_mutex_lock(&backlog->lock);
    if (needed >= backlog->min_extents && is_near(backlog, handle, block)) {
        block_wait(backlog, handle, block);
    }
    struct store_merged *merged = backlog->blocks[block % STORE_BACKLOG_BLOCKS];
    if (merged != NULL &&
        store_extents_equal(extents, count, merged->extents, merged->extent_count)) {
        merged->refs++;
    } else {
        merged = NULL;
        if (needed >= backlog->min_extents) {
            chunk_queue(backlog, handle, STORE_MERGE_READ);
        }
    }
    pthread_mutex_unlock(&backlog->lock);
    return merged;
}

/* REQUIRES: the lock is held. */
static void change_wait(struct store_backlog *backlog, uint64_t poll_ms)
{
    if (backlog->queue.count == 0) {
        pthread_cond_wait(&backlog->wake, &backlog->lock);
        return;
    }
    clock_cond_wait_ms(&backlog->wake, &backlog->lock, poll_ms);
}

bool store_backlog_take(struct store_backlog *backlog, bool idle, uint64_t pause_ms,
                        uint64_t poll_ms, uint64_t *ret_handle)
{
    pthread_mutex_lock(&backlog->lock);
    bool taken = !backlog->closed && store_merge_queue_take(&backlog->queue, clock_now_us() / 1000,
                                                            idle, pause_ms, ret_handle);
    if (taken) {
        backlog->handle = *ret_handle;
        backlog->is_slow = false;
    } else if (!backlog->closed) {
        change_wait(backlog, poll_ms);
    }
    pthread_mutex_unlock(&backlog->lock);
    return taken;
}

void store_backlog_offer(struct store_backlog *backlog, uint32_t block, struct store_merged *merged)
{
    pthread_mutex_lock(&backlog->lock);
    backlog->blocks[block % STORE_BACKLOG_BLOCKS] = merged;
    pthread_mutex_unlock(&backlog->lock);
}

void store_backlog_progress(struct store_backlog *backlog, uint32_t next_block)
{
    pthread_mutex_lock(&backlog->lock);
    backlog->next_block = next_block;
    pthread_cond_broadcast(&backlog->progress);
    pthread_mutex_unlock(&backlog->lock);
}

void store_backlog_close(struct store_backlog *backlog)
{
    pthread_mutex_lock(&backlog->lock);
    backlog->closed = true;
    pthread_cond_signal(&backlog->wake);
    pthread_mutex_unlock(&backlog->lock);
}

bool store_backlog_is_closed(struct store_backlog *backlog)
{
    pthread_mutex_lock(&backlog->lock);
    bool closed = backlog->closed;
    pthread_mutex_unlock(&backlog->lock);
    return closed;
}
