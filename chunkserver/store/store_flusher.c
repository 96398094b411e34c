/* The flusher: a thread that makes a bulk commit durable while the committer stages the next. */
#include <assert.h>

#include "common/loop/loop.h"
#include "store_impl.h"

static void *flusher_main(void *arg)
{
    struct store *store = arg;
    struct store_flusher *flusher = &store->flusher;
    pthread_setname_np(pthread_self(), "gfs-flush");
    pthread_mutex_lock(&store->queue_lock);
    while (!flusher->stopping) {
        if (!flusher->is_busy) {
            pthread_cond_wait(&flusher->wake, &store->queue_lock);
            continue;
        }
        pthread_mutex_unlock(&store->queue_lock);
        uint64_t from_us = clock_now_us();
        enum gfs_err err = store_log_flush(&store->log);
        pthread_mutex_lock(&store->queue_lock);
        flusher->err = err;
        flusher->took_us = clock_now_us() - from_us;
        flusher->is_busy = false;
        pthread_cond_signal(&store->queue_wake);
    }
    pthread_mutex_unlock(&store->queue_lock);
    return NULL;
}

enum gfs_err store_flusher_start(struct store *store)
{
    pthread_cond_init(&store->flusher.wake, NULL);
    if (pthread_create(&store->flusher.thread, NULL, flusher_main, store) != 0) {
        pthread_cond_destroy(&store->flusher.wake);
        return GFS_ERR_NO_MEMORY;
    }
    store->flusher.is_started = true;
    return GFS_OK;
}

void store_flusher_stop(struct store *store)
{
    if (!store->flusher.is_started) {
        return;
    }
    pthread_mutex_lock(&store->queue_lock);
    assert(!store->flusher.is_busy);
    store->flusher.stopping = true;
    pthread_cond_signal(&store->flusher.wake);
    pthread_mutex_unlock(&store->queue_lock);
    pthread_join(store->flusher.thread, NULL);
    pthread_cond_destroy(&store->flusher.wake);
}

void store_flusher_begin(struct store *store)
{
    store_log_flush_begin(&store->log);
    pthread_mutex_lock(&store->queue_lock);
    assert(store->flusher.is_started && !store->flusher.is_busy);
    store->flusher.is_busy = true;
    pthread_cond_signal(&store->flusher.wake);
    pthread_mutex_unlock(&store->queue_lock);
}

enum gfs_err store_flusher_wait(struct store *store)
{
    pthread_mutex_lock(&store->queue_lock);
    while (store->flusher.is_busy) {
        pthread_cond_wait(&store->queue_wake, &store->queue_lock);
    }
    enum gfs_err err = store->flusher.err;
    store->sync_us = store->flusher.took_us;
    pthread_mutex_unlock(&store->queue_lock);
    if (err == GFS_OK) {
        store_log_flush_end(&store->log);
    }
    return err;
}
