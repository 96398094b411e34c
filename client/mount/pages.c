#include "pages.h"

#include <assert.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/param.h>
#include <uthash.h>
#include <utlist.h>

#include "common/base/base.h"

#define THREADS_MAX 64U

struct waiter {
    pages_done_fn *done;
    void *arg;
    struct waiter *prev, *next;
};

/* It exists while an invalidation of it is wanted or running. */
struct file {
    uint64_t inode;
    bool is_wanted;
    off_t offset;             /* of the wanted invalidation */
    struct waiter *waiters;   /* for that one */
    struct file *prev, *next; /* in the queue, if one is wanted and none is running */
    UT_hash_handle hh;
};

struct pages {
    pages_invalidate_fn *invalidate;
    struct mount *mount; /* its argument */

    pthread_mutex_t lock; /* of the rest */
    pthread_cond_t has_work;
    struct file *files;
    struct file *queue;
    struct waiter *finished;
    uint32_t task_count; /* in the two lists above, or being run */
    uint32_t thread_count;
    bool is_stopping;
    pthread_t threads[THREADS_MAX];
};

static void *run(void *arg);

static void add_thread(struct pages *pages)
{
    sigset_t signals;
    thread_signals_block(&signals);
    if (pthread_create(&pages->threads[pages->thread_count], NULL, run, pages) == 0) {
        pages->thread_count++;
    }
    thread_signals_restore(&signals);
}

/* Lock held. If no further thread can be started, the task waits for one of the others. */
static void add_task(struct pages *pages)
{
    pages->task_count++;
    pthread_cond_signal(&pages->has_work);
    if (!pages->is_stopping && pages->thread_count < MIN(pages->task_count, THREADS_MAX)) {
        add_thread(pages);
    }
}

/* Lock held, but not while the kernel works. */
static void drop_next(struct pages *pages)
{
    struct file *file = pages->queue;
    assert(file->is_wanted);
    DL_DELETE(pages->queue, file);
    struct waiter *waiters = file->waiters, *waiter;
    off_t offset = file->offset;
    file->waiters = NULL;
    file->is_wanted = false;
    pthread_mutex_unlock(&pages->lock);
    pages->invalidate(pages->mount, file->inode, offset);
    pthread_mutex_lock(&pages->lock);
    pages->task_count--;
    DL_FOREACH (waiters, waiter) {
        add_task(pages);
    }
    DL_CONCAT(pages->finished, waiters);
    if (file->is_wanted) {
        DL_APPEND(pages->queue, file);
        add_task(pages);
    } else {
        HASH_DEL(pages->files, file);
        free(file);
    }
}

/* Lock held, but not during `done`. */
static void finish_next(struct pages *pages)
{
    struct waiter *waiter = pages->finished;
    DL_DELETE(pages->finished, waiter);
    pthread_mutex_unlock(&pages->lock);
    waiter->done(waiter->arg);
    free(waiter);
    pthread_mutex_lock(&pages->lock);
    pages->task_count--;
}

static void *run(void *arg)
{
    struct pages *pages = arg;
    pthread_mutex_lock(&pages->lock);
    for (;;) {
        if (pages->finished != NULL) {
            finish_next(pages);
        } else if (pages->queue != NULL) {
            drop_next(pages);
        } else if (pages->is_stopping) {
            break;
        } else {
            pthread_cond_wait(&pages->has_work, &pages->lock);
        }
    }
    pthread_mutex_unlock(&pages->lock);
    return NULL;
}

struct pages *pages_start(pages_invalidate_fn *invalidate, struct mount *mount)
{
    struct pages *pages = need_memory(sizeof(*pages));
    *pages = (struct pages){.invalidate = invalidate,
                            .mount = mount,
                            .lock = PTHREAD_MUTEX_INITIALIZER,
                            .has_work = PTHREAD_COND_INITIALIZER};
    add_thread(pages);
    if (pages->thread_count == 0) {
        pages_free(pages);
        return NULL;
    }
    return pages;
}

void pages_stop(struct pages *pages)
{
    if (pages == NULL) {
        return;
    }
    pthread_mutex_lock(&pages->lock);
    pages->is_stopping = true;
    pthread_cond_broadcast(&pages->has_work);
    pthread_mutex_unlock(&pages->lock);
    for (uint32_t i = 0; i < pages->thread_count; i++) {
        pthread_join(pages->threads[i], NULL);
    }
    pages->thread_count = 0;
}

void pages_free(struct pages *pages)
{
    if (pages != NULL) {
        assert(pages->task_count == 0 && pages->files == NULL);
        pthread_cond_destroy(&pages->has_work);
        pthread_mutex_destroy(&pages->lock);
        free(pages);
    }
}

/* Lock held. */
static struct file *want(struct pages *pages, uint64_t inode, off_t offset)
{
    struct file *file;
    HASH_FIND(hh, pages->files, &inode, sizeof(inode), file);
    if (file == NULL) {
        file = need_memory(sizeof(*file));
        *file = (struct file){.inode = inode};
        HASH_ADD(hh, pages->files, inode, sizeof(file->inode), file);
        DL_APPEND(pages->queue, file);
        add_task(pages);
    }
    file->offset = file->is_wanted ? MIN(file->offset, offset) : offset;
    file->is_wanted = true;
    return file;
}

void pages_drop(struct pages *pages, uint64_t inode, off_t offset, pages_done_fn *done, void *arg)
{
    pthread_mutex_lock(&pages->lock);
    struct file *file = pages->is_stopping ? NULL : want(pages, inode, offset);
    if (file != NULL && done != NULL) {
        struct waiter *waiter = need_memory(sizeof(*waiter));
        *waiter = (struct waiter){.done = done, .arg = arg};
        DL_APPEND(file->waiters, waiter);
    }
    pthread_mutex_unlock(&pages->lock);
    if (file == NULL && done != NULL) {
        done(arg);
    }
}
