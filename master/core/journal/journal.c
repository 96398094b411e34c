#include "journal.h"

#include <pthread.h>
#include <stdlib.h>
#include <time.h>

#include "common/loop/loop.h"
#include "common/metrics/metrics.h"
#include "common/process/process.h"

#define JOURNAL_QUEUE_MAX        65536u
#define JOURNAL_QUEUE_MAX_BYTES  (64u << 20)
#define JOURNAL_COMMIT_MAX_BYTES (4u << 20)
/* After a small commit that was not alone the next one waits a moment for company: fewer syncs. */
#define JOURNAL_GATHER_US    500u
#define JOURNAL_GATHER_BYTES (64u << 10)
/* Between tries of a commit that lacks something. */
#define JOURNAL_LACK_S 1
/* After a commit has taken this long the journal counts as full: each change that it took would
 * make more of the namespace unreadable. */
#define JOURNAL_HANGS_MS 3000u

struct journal_entry {
    struct changes changes;
    bool is_lazy;
    struct journal_entry *next;
};

/* Allocated separately, since it may be in the loop's mailbox when the journal is freed. */
struct journal_wake {
    struct loop_task task;
    struct journal *journal; /* NULL: freed */
};

struct journal {
    struct loop *loop;
    struct journal_backend backend;
    struct journal_options options;
    pthread_t thread;

    /* Both threads, under the lock. */
    pthread_mutex_t lock;
    pthread_cond_t work;
    struct journal_entry *first;
    struct journal_entry *last;
    uint64_t queued_bytes; /* with what is being committed */
    uint64_t committed;
    uint64_t commits;
    enum gfs_err error; /* of a commit: final */
    enum gfs_err lacks; /* what keeps a commit from being made; it is tried again */
    bool is_wanted;     /* the queue is to be committed: it is not empty, and not only lazy */
    bool committing;
    uint64_t commit_began_us;
    bool stopping;
    bool wake_posted;

    /* Loop's thread. */
    struct journal_wake *wake;
    struct journal_observer observer;
    struct journal_wait *wait_first; /* in order of sequence */
    struct journal_wait *wait_last;
    uint64_t appended;
    uint64_t told; /* the last one that was not appended aside */
    uint64_t durable;
    uint64_t bytes;
    bool failed;
    bool failed_told;
    bool stopped; /* its thread has ended */

    struct metrics_times times; /* of commits; any thread */
    void (*on_failed)(void *arg);
    void *on_failed_arg;

    /* Journal's thread. */
    const struct changes **batch;
    bool gathers;
};

/* ---- journal thread ------------------------------------------------------------------------ */
/* Cuts what the next commit takes off the queue. Under the lock. */
static struct journal_entry *journal_cut(struct journal *journal, size_t *ret_count,
                                         uint64_t *ret_bytes)
{
    struct journal_entry *first = journal->first;
    struct journal_entry *entry = first;
    size_t count = 0;
    size_t eager_count = 0;
    uint64_t bytes = 0;
    for (;;) {
        eager_count += !entry->is_lazy;
        journal->batch[count++] = &entry->changes;
        bytes += entry->changes.len_bytes;
        if (entry->next == NULL || count == journal->options.queue_max ||
            bytes + entry->next->changes.len_bytes > journal->options.commit_max_bytes) {
            break;
        }
        entry = entry->next;
    }
    journal->first = entry->next;
    if (journal->first == NULL) {
        journal->last = NULL;
        journal->is_wanted = false;
    }
    journal->gathers = eager_count > 1 && bytes < JOURNAL_GATHER_BYTES;
    entry->next = NULL;
    *ret_count = count;
    *ret_bytes = bytes;
    return first;
}

static void journal_free_entries(struct journal_entry *entry)
{
    while (entry != NULL) {
        struct journal_entry *next = entry->next;
        changes_release(&entry->changes);
        free(entry);
        entry = next;
    }
}

/* Under the lock. */
static void journal_post_wake(struct journal *journal)
{
    if (!journal->wake_posted) {
        journal->wake_posted = true;
        loop_post(journal->loop, &journal->wake->task);
    }
}

/* Under the lock, which it gives up meanwhile. */
static void journal_await_work(struct journal *journal)
{
    if (journal->gathers && !journal->stopping) {
        pthread_mutex_unlock(&journal->lock);
        clock_sleep_us(JOURNAL_GATHER_US);
        pthread_mutex_lock(&journal->lock);
    }
    while (!journal->is_wanted && !journal->stopping) {
        pthread_cond_wait(&journal->work, &journal->lock);
    }
}

bool journal_may_try_again(enum gfs_err err)
{
    return err == GFS_ERR_NO_SPACE || err == GFS_ERR_NO_FILES || err == GFS_ERR_NO_MEMORY ||
           err == GFS_ERR_BUSY;
}

/* Under the lock, which it gives up meanwhile. */
static void journal_pause(struct journal *journal)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += JOURNAL_LACK_S;
    int timed_out = 0;
    while (!journal->stopping && timed_out == 0) {
        timed_out = pthread_cond_timedwait(&journal->work, &journal->lock, &until);
    }
}

/* Memory has the changes already, so retry while a resource is only temporarily short. */
static enum gfs_err journal_commit(struct journal *journal, size_t count)
{
    for (;;) {
        enum gfs_err err = journal->backend.commit(journal->backend.arg, journal->batch, count);
        enum gfs_err lacks = journal_may_try_again(err) ? err : GFS_OK;
        pthread_mutex_lock(&journal->lock);
        if (lacks != journal->lacks) {
            log_event(LOG_WARN, lacks != GFS_OK ? "journal_waits" : "journal_goes_on", "error=%s",
                      gfs_err_name(err));
        }
        journal->lacks = lacks;
        if (lacks != GFS_OK) {
            journal_pause(journal);
        }
        bool again = lacks != GFS_OK && !journal->stopping;
        pthread_mutex_unlock(&journal->lock);
        if (!again) {
            return err;
        }
    }
}

static void *journal_run(void *arg)
{
    struct journal *journal = arg;
    pthread_mutex_lock(&journal->lock);
    for (;;) {
        journal_await_work(journal);
        if (journal->first == NULL || journal->error != GFS_OK) {
            break;
        }
        size_t count;
        uint64_t bytes;
        struct journal_entry *entries = journal_cut(journal, &count, &bytes);
        uint64_t from_us = journal->commit_began_us = clock_now_us();
        journal->committing = true;
        pthread_mutex_unlock(&journal->lock);
        enum gfs_err err = journal_commit(journal, count);
        if (err == GFS_OK) {
            metrics_took(&journal->times, clock_now_us() - from_us);
        }
        journal_free_entries(entries);
        pthread_mutex_lock(&journal->lock);
        journal->committing = false;
        journal->queued_bytes -= bytes;
        if (err == GFS_OK) {
            journal->committed += count;
            journal->commits++;
        } else {
            journal->error = err;
        }
        loop_defer_wakes(); /* the loop's task needs the lock */
        journal_post_wake(journal);
        pthread_mutex_unlock(&journal->lock);
        loop_flush_wakes();
        pthread_mutex_lock(&journal->lock);
        if (err != GFS_OK) {
            break;
        }
    }
    pthread_mutex_unlock(&journal->lock);
    return NULL;
}

/* ---- loop thread --------------------------------------------------------------------------- */
/* Ends the waits up to what is durable; all of them, with `rest`, when that is an error. */
static void journal_complete(struct journal *journal, enum gfs_err rest)
{
    while (journal->wait_first != NULL) {
        struct journal_wait *wait = journal->wait_first;
        bool durable = wait->sequence <= journal->durable;
        if (!durable && rest == GFS_OK) {
            return;
        }
        journal->wait_first = wait->next;
        if (journal->wait_first == NULL) {
            journal->wait_last = NULL;
        }
        wait->next = NULL;
        wait->done(wait, durable ? GFS_OK : rest);
    }
}

static void journal_tell_failed(struct journal *journal)
{
    if (journal->failed && !journal->failed_told) {
        journal->failed_told = true;
        if (journal->on_failed != NULL) {
            journal->on_failed(journal->on_failed_arg);
        }
    }
}

static void journal_on_wake(struct loop_task *task)
{
    struct journal_wake *wake = (struct journal_wake *)task;
    struct journal *journal = wake->journal;
    if (journal == NULL) {
        free(wake);
        return;
    }
    pthread_mutex_lock(&journal->lock);
    journal->wake_posted = false;
    journal->durable = journal->committed;
    bool failed = journal->error != GFS_OK;
    pthread_mutex_unlock(&journal->lock);
    if (journal->stopped) {
        return; /* a commit that was given up for the stop is no failure */
    }
    if (journal->observer.durable != NULL) {
        journal->observer.durable(journal->observer.arg, journal->durable);
    }
    journal->failed |= failed;
    journal_tell_failed(journal);
    journal_complete(journal, failed ? GFS_ERR_IO : GFS_OK);
}

static void journal_set_options(struct journal *journal, const struct journal_options *options)
{
    if (options != NULL) {
        journal->options = *options;
    }
    if (journal->options.queue_max == 0) {
        journal->options.queue_max = JOURNAL_QUEUE_MAX;
    }
    if (journal->options.queue_max_bytes == 0) {
        journal->options.queue_max_bytes = JOURNAL_QUEUE_MAX_BYTES;
    }
    if (journal->options.commit_max_bytes == 0) {
        journal->options.commit_max_bytes = JOURNAL_COMMIT_MAX_BYTES;
    }
}

enum gfs_err journal_new(struct loop *loop, const struct journal_backend *backend,
                         const struct journal_options *options, void (*on_failed)(void *arg),
                         void *arg, struct journal **ret_journal)
{
    struct journal *journal = calloc(1, sizeof(*journal));
    if (journal == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    journal_set_options(journal, options);
    journal->loop = loop;
    journal->backend = *backend;
    journal->on_failed = on_failed;
    journal->on_failed_arg = arg;
    pthread_mutex_init(&journal->lock, NULL);
    clock_cond_init(&journal->work);
    journal->batch = calloc(journal->options.queue_max, sizeof(*journal->batch));
    journal->wake = calloc(1, sizeof(*journal->wake));
    if (journal->batch == NULL || journal->wake == NULL) {
        goto out;
    }
    journal->wake->task.fn = journal_on_wake;
    journal->wake->journal = journal;
    if (pthread_create(&journal->thread, NULL, journal_run, journal) != 0) {
        goto out;
    }
    pthread_setname_np(journal->thread, "journal");
    *ret_journal = journal;
    return GFS_OK;
out:
    pthread_cond_destroy(&journal->work);
    pthread_mutex_destroy(&journal->lock);
    free(journal->wake);
    free(journal->batch);
    free(journal);
    return GFS_ERR_NO_MEMORY;
}

void journal_stop(struct journal *journal)
{
    if (journal == NULL || journal->stopped) {
        return;
    }
    pthread_mutex_lock(&journal->lock);
    journal->stopping = true;
    pthread_cond_signal(&journal->work);
    pthread_mutex_unlock(&journal->lock);
    pthread_join(journal->thread, NULL);
    journal->durable = journal->committed;
    journal_complete(journal, journal->error != GFS_OK ? GFS_ERR_IO : GFS_ERR_CANCELLED);
    journal->stopped = true;
}

void journal_free(struct journal *journal)
{
    if (journal == NULL) {
        return;
    }
    journal_stop(journal);
    journal_free_entries(journal->first);
    if (journal->wake_posted) {
        journal->wake->journal = NULL; /* its turn on the loop frees it */
    } else {
        free(journal->wake);
    }
    pthread_cond_destroy(&journal->work);
    pthread_mutex_destroy(&journal->lock);
    free(journal->batch);
    free(journal);
}

/* How long the current commit has taken; 0: there is none. Under the lock. */
static uint64_t journal_commit_ms(const struct journal *journal)
{
    return journal->committing ? (clock_now_us() - journal->commit_began_us) / 1000 : 0;
}

bool journal_full(struct journal *journal)
{
    pthread_mutex_lock(&journal->lock);
    uint64_t bytes = journal->queued_bytes;
    uint64_t committed = journal->committed;
    bool waits = journal->lacks != GFS_OK || journal_commit_ms(journal) >= JOURNAL_HANGS_MS;
    pthread_mutex_unlock(&journal->lock);
    return waits || journal->appended - committed >= journal->options.queue_max ||
           bytes >= journal->options.queue_max_bytes;
}

uint64_t journal_backlog_bytes(struct journal *journal)
{
    pthread_mutex_lock(&journal->lock);
    uint64_t bytes = journal->queued_bytes;
    pthread_mutex_unlock(&journal->lock);
    return bytes;
}

static void journal_wait_add(struct journal *journal, struct journal_wait *wait)
{
    wait->sequence = journal->appended;
    wait->next = NULL;
    if (journal->stopped) {
        wait->done(wait, GFS_ERR_CANCELLED);
        return;
    }
    if (journal->wait_last != NULL) {
        journal->wait_last->next = wait;
    } else {
        journal->wait_first = wait;
    }
    journal->wait_last = wait;
}

void journal_hurry(struct journal *journal)
{
    pthread_mutex_lock(&journal->lock);
    bool wakes = journal->first != NULL && !journal->is_wanted;
    journal->is_wanted |= wakes;
    pthread_mutex_unlock(&journal->lock);
    if (wakes) {
        pthread_cond_signal(&journal->work);
    }
}

void journal_barrier(struct journal *journal, struct journal_wait *wait)
{
    wait->sequence = journal->appended;
    if (journal->failed) {
        wait->done(wait, GFS_ERR_IO);
    } else if (journal->durable == journal->appended && journal->wait_first == NULL) {
        wait->done(wait, GFS_OK);
    } else {
        journal_hurry(journal);
        journal_wait_add(journal, wait);
    }
}

/* The change is in memory but will never be durable. The owner is told in a later turn of the loop:
 * it stops the service, which may now be in the middle of an operation. */
static void journal_lose(struct journal *journal, struct journal_wait *wait)
{
    if (!journal->failed) {
        journal->failed = true;
        pthread_mutex_lock(&journal->lock);
        journal_post_wake(journal);
        pthread_mutex_unlock(&journal->lock);
    }
    if (wait != NULL) {
        wait->sequence = journal->appended;
        wait->done(wait, GFS_ERR_IO);
    }
}

static void journal_enqueue(struct journal *journal, struct changes *changes,
                            struct journal_wait *wait, bool is_lazy)
{
    if (changes_empty(changes)) {
        if (wait != NULL) {
            journal_barrier(journal, wait);
        }
        return;
    }
    struct journal_entry *entry = journal->failed ? NULL : malloc(sizeof(*entry));
    if (entry == NULL) {
        changes_release(changes);
        journal_lose(journal, wait);
        return;
    }
    entry->changes = *changes;
    entry->is_lazy = is_lazy;
    entry->next = NULL;
    changes_init(changes);
    journal->appended++;
    journal->bytes += entry->changes.len_bytes;
    if (journal->observer.appended != NULL) {
        journal->observer.appended(journal->observer.arg, &entry->changes, journal->appended);
    }
    if (wait != NULL) {
        journal_wait_add(journal, wait);
    }
    pthread_mutex_lock(&journal->lock);
    journal->queued_bytes += entry->changes.len_bytes;
    bool wakes = !is_lazy && !journal->is_wanted;
    journal->is_wanted |= wakes;
    if (journal->first == NULL) {
        journal->first = entry;
    } else {
        journal->last->next = entry;
    }
    journal->last = entry;
    pthread_mutex_unlock(&journal->lock);
    if (wakes) {
        pthread_cond_signal(&journal->work);
    }
}

void journal_append(struct journal *journal, struct changes *changes, struct journal_wait *wait)
{
    journal_enqueue(journal, changes, wait, false);
    journal->told = journal->appended;
}

void journal_append_aside(struct journal *journal, struct changes *changes,
                          struct journal_wait *wait)
{
    journal_enqueue(journal, changes, wait, false);
}

void journal_append_lazily(struct journal *journal, struct changes *changes,
                           struct journal_wait *wait)
{
    journal_enqueue(journal, changes, wait, true);
}

uint64_t journal_told(const struct journal *journal)
{
    return journal->told;
}

uint64_t journal_appended(const struct journal *journal)
{
    return journal->appended;
}

uint64_t journal_durable(const struct journal *journal)
{
    return journal->durable;
}

bool journal_failed(const struct journal *journal)
{
    return journal->failed;
}

void journal_observe(struct journal *journal, const struct journal_observer *observer)
{
    journal->observer = observer != NULL ? *observer : (struct journal_observer){0};
}

bool journal_stalled(struct journal *journal, struct journal_stall *ret_stall)
{
    pthread_mutex_lock(&journal->lock);
    const struct journal_stall stall = {
        .cause = journal->lacks != GFS_OK ? journal->lacks : GFS_ERR_TIMEOUT,
        .for_ms = journal_commit_ms(journal),
        .entries = journal->appended - journal->committed,
    };
    pthread_mutex_unlock(&journal->lock);
    if (stall.cause == GFS_ERR_TIMEOUT && stall.for_ms < JOURNAL_STALL_MS) {
        return false;
    }
    *ret_stall = stall;
    return true;
}

const struct metrics_times *journal_commit_times(const struct journal *journal)
{
    return &journal->times;
}

void journal_stat(struct journal *journal, struct journal_stat *ret_stat)
{
    pthread_mutex_lock(&journal->lock);
    *ret_stat = (struct journal_stat){
        .commits = journal->commits,
        .appends = journal->appended,
        .bytes = journal->bytes,
        .queue = journal->appended - journal->committed,
    };
    pthread_mutex_unlock(&journal->lock);
}
