#include "drain.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/param.h>
#include <time.h>
#include <utlist.h>

#include "common/base/base.h"
#include "common/process/process.h"

#define THREADS       16U
#define PAUSE_MS      50U   /* without a write */
#define AGE_MS        1000U /* a sync stalls a stream of writes, so it is not more frequent */
#define APPEND_AGE_MS 50U   /* other mounts may be waiting for the append lock */
/* What libgfs buffers of one file: at least a block, and at most its widest write window. */
#define FILE_MIN_BYTES (64U << 10)
#define FILE_MAX_BYTES (26U << 20)

struct drain_thread {
    struct drain *drain;
    pthread_t id;
    uint64_t close_number; /* of the handle that it syncs */
};

struct drain {
    drain_sync_fn *sync_fn;
    struct mount *mount; /* its argument */
    uint64_t memory_bytes;
    uint32_t thread_count;

    pthread_mutex_t lock; /* of the rest */
    pthread_cond_t has_work;
    pthread_cond_t synced;
    struct drain_entry *waiting, *closed;
    uint64_t closes; /* so far */
    uint64_t used_bytes;
    uint32_t blocked_writes;
    bool has_timer; /* a thread sleeps until the next entry is due */
    bool is_stopping;
    struct drain_thread threads[THREADS];
};

static uint64_t now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* The caller gets the queue's reference. */
static struct handle *dequeue(struct drain *drain, struct drain_entry *entry)
{
    struct drain_entry **queue = entry->close_number != 0 ? &drain->closed : &drain->waiting;
    struct handle *handle = entry->handle;
    assert(handle != NULL && *queue != NULL);
    DL_DELETE(*queue, entry);
    entry->handle = NULL;
    entry->close_number = 0;
    return handle;
}

/* Lock held, but not during the sync. */
static enum gfs_err sync_handle(struct drain *drain, struct handle *handle, bool in_background)
{
    struct drain_entry *entry = &handle->drain;
    uint64_t charged_bytes = entry->charged_bytes;
    entry->charged_bytes = 0;
    entry->syncs++;
    bool unlocks = atomic_exchange(&handle->has_close_lock, false);
    pthread_mutex_unlock(&drain->lock);
    enum gfs_err err = drain->sync_fn(drain->mount, handle);
    if (err != GFS_OK && in_background) {
        log_event(LOG_ERROR, "writeback_failed", "inode=%" PRIu64 " why=\"%s\"",
                  gfs_file_inode(handle->file), gfs_last_error());
        int code = gfs_err_errno(err);
        handle_keep_error(handle, code == EDQUOT || code == ENOSPC || code == EFBIG ? code : EIO);
    }
    if (unlocks) {
        handle_unlock_close(handle);
    }
    pthread_mutex_lock(&drain->lock);
    entry->syncs--;
    assert(drain->used_bytes >= charged_bytes);
    drain->used_bytes -= charged_bytes;
    pthread_cond_broadcast(&drain->synced);
    return err;
}

/* A write that waits for the chunkservers is no pause. */
static struct drain_entry *earliest(struct drain *drain)
{
    struct drain_entry *first = drain->waiting, *entry;
    DL_FOREACH (drain->waiting, entry) {
        if (entry->writes > 0) {
            entry->due_ms = MIN(now_ms() + PAUSE_MS, entry->latest_ms);
        }
        first = entry->due_ms < first->due_ms ? entry : first;
    }
    return first;
}

/* Lock held. NULL: the drain has stopped. */
static struct drain_entry *wait_for_work(struct drain *drain)
{
    while (drain->closed == NULL) {
        struct drain_entry *entry = earliest(drain);
        if (drain->is_stopping ||
            (entry != NULL && (drain->blocked_writes > 0 || entry->due_ms <= now_ms()))) {
            return entry;
        }
        if (entry == NULL || drain->has_timer) {
            pthread_cond_wait(&drain->has_work, &drain->lock);
            continue;
        }
        const struct timespec until = {(time_t)(entry->due_ms / 1000),
                                       (long)(entry->due_ms % 1000) * 1000000};
        drain->has_timer = true;
        pthread_cond_timedwait(&drain->has_work, &drain->lock, &until);
        drain->has_timer = false;
    }
    return drain->closed;
}

static void *run(void *arg)
{
    struct drain_thread *self = arg;
    struct drain *drain = self->drain;
    pthread_mutex_lock(&drain->lock);
    for (struct drain_entry *entry; (entry = wait_for_work(drain)) != NULL;) {
        self->close_number = entry->close_number;
        struct handle *handle = dequeue(drain, entry);
        if (drain->waiting != NULL || drain->closed != NULL) {
            pthread_cond_signal(&drain->has_work);
        }
        (void)sync_handle(drain, handle, true);
        self->close_number = 0;
        pthread_mutex_unlock(&drain->lock);
        handle_drop(handle);
        pthread_mutex_lock(&drain->lock);
    }
    pthread_mutex_unlock(&drain->lock);
    return NULL;
}

struct drain *drain_start(uint64_t memory_bytes, drain_sync_fn *sync_fn, struct mount *mount)
{
    struct drain *drain = need_memory(sizeof(*drain));
    *drain = (struct drain){.sync_fn = sync_fn, .mount = mount, .memory_bytes = memory_bytes};
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_mutex_init(&drain->lock, NULL);
    pthread_cond_init(&drain->has_work, &monotonic);
    pthread_cond_init(&drain->synced, NULL);
    pthread_condattr_destroy(&monotonic);

    /* libfuse's loop ends only if the signal interrupts the main thread. */
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    for (; drain->thread_count < THREADS; drain->thread_count++) {
        struct drain_thread *thread = &drain->threads[drain->thread_count];
        thread->drain = drain;
        if (pthread_create(&thread->id, NULL, run, thread) != 0) {
            break;
        }
    }
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (drain->thread_count == 0) {
        drain_stop(drain);
        return NULL;
    }
    return drain;
}

void drain_stop(struct drain *drain)
{
    if (drain == NULL) {
        return;
    }
    pthread_mutex_lock(&drain->lock);
    drain->is_stopping = true;
    pthread_cond_broadcast(&drain->has_work);
    pthread_mutex_unlock(&drain->lock);
    for (uint32_t i = 0; i < drain->thread_count; i++) {
        pthread_join(drain->threads[i].id, NULL);
    }
    assert(drain->used_bytes == 0);
    pthread_cond_destroy(&drain->has_work);
    pthread_cond_destroy(&drain->synced);
    pthread_mutex_destroy(&drain->lock);
    free(drain);
}

void drain_begin_write(struct drain *drain, struct handle *handle, size_t len_bytes)
{
    uint64_t wanted_bytes = FILE_MIN_BYTES + len_bytes;
    pthread_mutex_lock(&drain->lock);
    while (drain->used_bytes > 0 && drain->used_bytes + wanted_bytes > drain->memory_bytes) {
        drain->blocked_writes++;
        pthread_cond_signal(&drain->has_work);
        pthread_cond_wait(&drain->synced, &drain->lock);
        drain->blocked_writes--;
    }
    drain->used_bytes += wanted_bytes;
    handle->drain.writes++;
    pthread_mutex_unlock(&drain->lock);
}

void drain_end_write(struct drain *drain, struct handle *handle, size_t len_bytes)
{
    struct drain_entry *entry = &handle->drain;
    uint64_t now = now_ms();
    pthread_mutex_lock(&drain->lock);
    entry->writes--;
    uint64_t before_bytes = entry->charged_bytes;
    entry->charged_bytes = MIN(MAX(before_bytes, FILE_MIN_BYTES) + len_bytes, FILE_MAX_BYTES);
    drain->used_bytes += entry->charged_bytes - before_bytes;
    drain->used_bytes -= FILE_MIN_BYTES + len_bytes;
    if (entry->handle == NULL) {
        entry->handle = handle_hold(handle);
        entry->latest_ms = now + AGE_MS;
        DL_APPEND(drain->waiting, entry);
        if (!drain->has_timer || drain->blocked_writes > 0) {
            pthread_cond_signal(&drain->has_work);
        }
    }
    if (handle->has_append_lock) {
        entry->latest_ms = MIN(entry->latest_ms, now + APPEND_AGE_MS);
    }
    entry->due_ms = MIN(now + PAUSE_MS, entry->latest_ms);
    pthread_mutex_unlock(&drain->lock);
}

bool drain_is_waiting(struct drain *drain, const struct handle *handle)
{
    pthread_mutex_lock(&drain->lock);
    bool is_waiting = handle->drain.handle != NULL && handle->drain.close_number == 0;
    pthread_mutex_unlock(&drain->lock);
    return is_waiting;
}

enum gfs_err drain_sync(struct drain *drain, struct handle *handle)
{
    struct drain_entry *entry = &handle->drain;
    pthread_mutex_lock(&drain->lock);
    /* A closed one stays in its queue for drain_wait_closed. */
    struct handle *held =
        entry->handle != NULL && entry->close_number == 0 ? dequeue(drain, entry) : NULL;
    enum gfs_err err = sync_handle(drain, handle, false);
    pthread_mutex_unlock(&drain->lock);
    if (held != NULL) {
        handle_drop(held);
    }
    return err;
}

static bool is_unsynced(const struct drain_entry *entry)
{
    return entry->handle != NULL || entry->syncs > 0;
}

void drain_close(struct drain *drain, struct handle *handle)
{
    struct drain_entry *entry = &handle->drain;
    pthread_mutex_lock(&drain->lock);
    if (entry->close_number == 0 && (is_unsynced(entry) || handle->has_close_lock)) {
        entry->handle = entry->handle != NULL ? dequeue(drain, entry) : handle_hold(handle);
        entry->close_number = ++drain->closes;
        DL_APPEND(drain->closed, entry);
        pthread_cond_signal(&drain->has_work);
    }
    pthread_mutex_unlock(&drain->lock);
}

bool drain_close_early(struct drain *drain, struct handle *handle)
{
    pthread_mutex_lock(&drain->lock);
    bool has_data = is_unsynced(&handle->drain);
    pthread_mutex_unlock(&drain->lock);
    if (!has_data || !handle_lock_close(handle)) {
        return false;
    }
    drain_close(drain, handle);
    return true;
}

static bool is_closing(const struct drain *drain, uint64_t last_number)
{
    bool is = drain->closed != NULL && drain->closed->close_number <= last_number;
    for (uint32_t i = 0; i < THREADS; i++) {
        uint64_t number = drain->threads[i].close_number;
        is = is || (number != 0 && number <= last_number);
    }
    return is;
}

void drain_wait_closed(struct drain *drain)
{
    pthread_mutex_lock(&drain->lock);
    for (uint64_t last_number = drain->closes; is_closing(drain, last_number);) {
        pthread_cond_wait(&drain->synced, &drain->lock);
    }
    pthread_mutex_unlock(&drain->lock);
}
