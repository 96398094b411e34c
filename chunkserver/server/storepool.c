/* Threads that may block on the store. See the header. */
#include "storepool.h"

#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/base.h"

struct storepool_queue {
    struct storepool_job *first;
    struct storepool_job **last;
    size_t queued;
};

struct storepool {
    size_t queue_max; /* read-only after start */
    size_t per_key_max;
    size_t background_max;
    pthread_t threads[STOREPOOL_THREADS_MAX + STOREPOOL_BACKGROUND_MAX];

    pthread_mutex_t lock; /* over all below */
    pthread_cond_t wake, wake_background;
    struct storepool_queue ahead, background;
    size_t thread_count;
    uint64_t
        running[STOREPOOL_THREADS_MAX]; /* keys of the jobs being run, but for the background */
    size_t running_count;
    struct disk_lane progress[STOREPOOL_LANES]; /* the background's is the second */
    size_t sleeping;                            /* on wake */
    bool is_waking;                             /* one of them has been signalled */
    bool stopping;
};

static bool key_may_run(const struct storepool *pool, uint64_t key)
{
    size_t same = 0;

    if (key == 0)
        return true;
    for (size_t i = 0; i < pool->running_count; i++)
        same += pool->running[i] == key;
    return same < pool->per_key_max;
}

/* The link to the first job whose key has room, or the one at the end. */
static struct storepool_job **ahead_next(struct storepool *pool)
{
    struct storepool_job **at = &pool->ahead.first;

    while (*at && !key_may_run(pool, (*at)->key))
        at = &(*at)->next;
    return at;
}

/* Unlinks the job at the link `at`; NULL: that is the end. */
static struct storepool_job *queue_take(struct storepool_queue *queue, struct storepool_job **at)
{
    struct storepool_job *job = *at;

    if (!job)
        return NULL;
    *at = job->next;
    if (!*at)
        queue->last = at;
    queue->queued--;
    return job;
}

/*
 * Waking a thread costs as much as a read from memory. So one is woken at a time, and wakes the
 * next before it begins a job that may block. Unlock first, or the woken thread would block on the
 * lock.
 */
static void unlock_and_wake(struct storepool *pool)
{
    bool wakes = pool->sleeping > 0 && !pool->is_waking && *ahead_next(pool);

    pool->is_waking |= wakes;
    pthread_mutex_unlock(&pool->lock);
    if (wakes)
        pthread_cond_signal(&pool->wake);
}

static void key_done(struct storepool *pool, uint64_t key)
{
    for (size_t i = 0; i < pool->running_count; i++) {
        if (pool->running[i] == key) {
            pool->running[i] = pool->running[--pool->running_count];
            return;
        }
    }
}

static void *ahead_run(void *arg)
{
    struct storepool *pool = arg;

    pthread_setname_np(pthread_self(), "gfs-store");
    pthread_mutex_lock(&pool->lock);
    for (;;) {
        struct storepool_job *job = queue_take(&pool->ahead, ahead_next(pool));
        uint64_t key;

        if (!job) {
            if (pool->stopping && pool->ahead.queued == 0)
                break;
            pool->sleeping++;
            pthread_cond_wait(&pool->wake, &pool->lock);
            pool->sleeping--;
            pool->is_waking = false;
            continue;
        }
        key = job->key;
        pool->running[pool->running_count++] = key;
        bool watched = !job->unwatched;
        unlock_and_wake(pool);
        job->fn(job);
        pthread_mutex_lock(&pool->lock);
        key_done(pool, key);
        pool->progress[0].ended += watched;
    }
    pthread_cond_broadcast(&pool->wake);
    pthread_mutex_unlock(&pool->lock);
    return NULL;
}

static void *background_run(void *arg)
{
    struct storepool *pool = arg;

    pthread_setname_np(pthread_self(), "gfs-background");
    thread_background();
    pthread_mutex_lock(&pool->lock);
    for (;;) {
        struct storepool_job *job = queue_take(&pool->background, &pool->background.first);

        if (!job) {
            if (pool->stopping)
                break;
            pthread_cond_wait(&pool->wake_background, &pool->lock);
            continue;
        }
        bool watched = !job->unwatched;
        pthread_mutex_unlock(&pool->lock);
        job->fn(job);
        pthread_mutex_lock(&pool->lock);
        pool->progress[1].ended += watched;
    }
    pthread_mutex_unlock(&pool->lock);
    return NULL;
}

enum gfs_err storepool_new(size_t thread_count, size_t queue_max, struct storepool **ret_pool)
{
    struct storepool *pool;
    int rc = 0;

    if (thread_count == 0 || thread_count > STOREPOOL_THREADS_MAX || queue_max == 0)
        return GFS_ERR_INVAL;
    pool = calloc(1, sizeof *pool);
    if (!pool)
        return GFS_ERR_NO_MEMORY;
    pool->queue_max = queue_max;
    pool->per_key_max = (thread_count + 1) / 2;
    pool->background_max = (thread_count + 3) / 4;
    pool->ahead.last = &pool->ahead.first;
    pool->background.last = &pool->background.first;
    pthread_mutex_init(&pool->lock, NULL);
    pthread_cond_init(&pool->wake, NULL);
    pthread_cond_init(&pool->wake_background, NULL);
    while (rc == 0 && pool->thread_count < thread_count + pool->background_max) {
        rc = thread_start_masked(pool->thread_count < thread_count ? ahead_run : background_run,
                                 pool, &pool->threads[pool->thread_count]);
        pool->thread_count += rc == 0;
    }
    if (rc != 0) {
        storepool_free(pool);
        return GFS_ERR_NO_MEMORY;
    }
    *ret_pool = pool;
    return GFS_OK;
}

void storepool_free(struct storepool *pool)
{
    if (!pool)
        return;
    pthread_mutex_lock(&pool->lock);
    pool->stopping = true;
    pthread_cond_broadcast(&pool->wake);
    pthread_cond_broadcast(&pool->wake_background);
    pthread_mutex_unlock(&pool->lock);
    for (size_t i = 0; i < pool->thread_count; i++)
        pthread_join(pool->threads[i], NULL);
    pthread_cond_destroy(&pool->wake);
    pthread_cond_destroy(&pool->wake_background);
    pthread_mutex_destroy(&pool->lock);
    free(pool);
}

static void queue_drop(struct storepool *pool, struct storepool_queue *queue,
                       struct storepool_job **dropped)
{
    queue->last = &queue->first;
    while (*queue->last) {
        struct storepool_job *job = *queue->last;

        if (!job->dropped) {
            queue->last = &job->next;
            continue;
        }
        *queue->last = job->next;
        job->next = *dropped;
        *dropped = job;
        queue->queued--;
        pool->progress[job->background].begun -= !job->unwatched;
    }
}

void storepool_drop(struct storepool *pool)
{
    struct storepool_job *dropped = NULL;

    pthread_mutex_lock(&pool->lock);
    queue_drop(pool, &pool->background, &dropped);
    queue_drop(pool, &pool->ahead, &dropped);
    pthread_mutex_unlock(&pool->lock);
    while (dropped) {
        struct storepool_job *job = dropped;

        dropped = job->next;
        job->dropped(job);
    }
}

void storepool_progress(struct storepool *pool, struct disk_lane ret_lanes[STOREPOOL_LANES])
{
    pthread_mutex_lock(&pool->lock);
    memcpy(ret_lanes, pool->progress, sizeof pool->progress);
    pthread_mutex_unlock(&pool->lock);
}

enum gfs_err storepool_submit(struct storepool *pool, struct storepool_job *job)
{
    struct storepool_queue *queue = job->background ? &pool->background : &pool->ahead;
    enum gfs_err err = GFS_OK;

    pthread_mutex_lock(&pool->lock);
    if (queue->queued >= pool->queue_max) {
        err = GFS_ERR_BUSY;
    } else {
        job->next = NULL;
        *queue->last = job;
        queue->last = &job->next;
        queue->queued++;
        pool->progress[job->background].begun += !job->unwatched;
        if (job->background)
            pthread_cond_signal(&pool->wake_background);
    }
    unlock_and_wake(pool);
    return err;
}
