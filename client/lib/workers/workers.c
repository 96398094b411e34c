#include "workers.h"

#include <assert.h>
#include <stdlib.h>
#include <utlist.h>

#include "common/base/base.h"

void workers_init(struct workers *workers, uint32_t thread_max)
{
    workers->thread_max = thread_max;
    pthread_mutex_init(&workers->lock, NULL);
    pthread_cond_init(&workers->changed, NULL);
}

static void *work(void *arg)
{
    struct workers *workers = arg;
    pthread_mutex_lock(&workers->lock);
    while (workers->jobs != NULL || !workers->is_stopping) {
        struct job *job = workers->jobs;
        if (job == NULL) {
            pthread_cond_wait(&workers->changed, &workers->lock);
            continue;
        }
        DL_DELETE(workers->jobs, job);
        workers->job_count--;
        workers->idle_count--;
        pthread_mutex_unlock(&workers->lock);
        job->run(job);
        pthread_mutex_lock(&workers->lock);
        workers->idle_count++;
    }
    pthread_mutex_unlock(&workers->lock);
    return NULL;
}

/* Lock held. If it fails, the jobs wait for the threads that there are. */
static void add_thread(struct workers *workers)
{
    pthread_t *threads =
        reallocarray(workers->threads, workers->thread_count + 1, sizeof(*threads));
    if (threads == NULL) {
        return;
    }
    workers->threads = threads;
    if (thread_start_masked(work, workers, &workers->threads[workers->thread_count]) == 0) {
        workers->thread_count++;
        workers->idle_count++;
    }
}

enum gfs_err workers_start(struct workers *workers)
{
    pthread_mutex_lock(&workers->lock);
    if (workers->thread_count == 0) {
        add_thread(workers);
    }
    bool has_thread = workers->thread_count > 0;
    pthread_mutex_unlock(&workers->lock);
    return has_thread ? GFS_OK : GFS_ERR_NO_MEMORY;
}

static void add_thread_if_needed(struct workers *workers)
{
    if (workers->job_count > workers->idle_count && workers->thread_count < workers->thread_max) {
        add_thread(workers);
    }
}

void workers_set_max(struct workers *workers, uint32_t thread_max)
{
    pthread_mutex_lock(&workers->lock);
    workers->thread_max = thread_max;
    add_thread_if_needed(workers);
    pthread_mutex_unlock(&workers->lock);
}

void workers_post(struct workers *workers, struct job *job)
{
    pthread_mutex_lock(&workers->lock);
    assert(workers->thread_count > 0 && !workers->is_stopping);
    DL_APPEND(workers->jobs, job);
    workers->job_count++;
    add_thread_if_needed(workers);
    pthread_cond_signal(&workers->changed);
    pthread_mutex_unlock(&workers->lock);
}

void workers_release(struct workers *workers)
{
    pthread_mutex_lock(&workers->lock);
    workers->is_stopping = true;
    pthread_cond_broadcast(&workers->changed);
    pthread_mutex_unlock(&workers->lock);
    for (uint32_t i = 0; i < workers->thread_count; i++) {
        pthread_join(workers->threads[i], NULL);
    }
    free(workers->threads);
    pthread_cond_destroy(&workers->changed);
    pthread_mutex_destroy(&workers->lock);
}
