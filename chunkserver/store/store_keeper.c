/* The keeper: a thread of low priority that looks after free space, the watermark and compaction.
 */
#include <time.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/loop/loop.h"
#include "store_impl.h"

#define STORE_KEEPER_PERIOD_MS 1000
#define STORE_REPLAY_RECORDS   65536u
#define STORE_QUIET_MS         3000u
#define STORE_QUIET_BYTES_S    (1u << 20)
#define STORE_SHARED_PAUSE_MS  2000u
#define STORE_SHARED_PAUSES    20u /* times the duration of the last count */

/* Waits for a second or until there is something to do. True when the thread is to end. */
static bool keeper_wait(struct store *store)
{
    struct timespec until = clock_after_us(STORE_KEEPER_PERIOD_MS * 1000ULL);
    pthread_mutex_lock(&store->queue_lock);
    int timed_out = 0;
    while (!store->keeper_stopping && store->sealed_db == NULL && timed_out == 0)
        timed_out = pthread_cond_timedwait(&store->keeper_wake, &store->queue_lock, &until);
    bool end = store->keeper_stopping;
    pthread_mutex_unlock(&store->queue_lock);
    return end;
}

static void sealed_rest(struct store *store)
{
    pthread_mutex_lock(&store->queue_lock);
    struct store_db *db = store->sealed_db;
    store->sealed_db = NULL;
    pthread_mutex_unlock(&store->queue_lock);
    if (db == NULL)
        return;
    store_db_seal(db);
    store_db_unref(db);
}

/* Notes how far the log had come unsettled_ms ago: after a crash, later records are in doubt. */
static enum gfs_err settled_note(struct store *store)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    uint64_t now_ms = (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
    uint64_t settled_seq = store->settled_seq;
    for (size_t i = 0; i < STORE_SETTLE_SLOTS; i++)
        if (store->settle_seq[i] > settled_seq &&
            now_ms - store->settle_ms[i] >= store->opts.unsettled_ms)
            settled_seq = store->settle_seq[i];
    /* The slots together must reach back far enough. */
    size_t last = (store->settle_next + STORE_SETTLE_SLOTS - 1) % STORE_SETTLE_SLOTS;
    if (now_ms - store->settle_ms[last] >= 2 * store->opts.unsettled_ms / STORE_SETTLE_SLOTS) {
        store->settle_ms[store->settle_next] = now_ms;
        store->settle_seq[store->settle_next] = store->applied_seq;
        store->settle_next = (store->settle_next + 1) % STORE_SETTLE_SLOTS;
    }
    if (settled_seq == store->settled_seq || store->settled_held)
        return GFS_OK;
    return store_settled_put(store, settled_seq);
}

/* Stop writing to a disk that cannot read back its data. */
static void lost_pages_watch(struct store *store)
{
    uint64_t lost = kv_fault_count();
    if (lost == store->lost_pages)
        return;
    store->lost_pages = lost;
    store_fail_index(store, GFS_ERR_IO);
}

/* Nobody has written much for a while. */
static bool is_quiet(struct store *store)
{
    uint64_t now_ms = loop_now_ms();
    uint64_t bytes = store->bytes_user;
    uint64_t passed_ms = now_ms - store->looked_ms;
    if (passed_ms < STORE_KEEPER_PERIOD_MS / 2)
        return now_ms - store->busy_ms >= STORE_QUIET_MS;
    if (bytes - store->looked_bytes > STORE_QUIET_BYTES_S * passed_ms / 1000)
        store->busy_ms = now_ms;
    store->looked_ms = now_ms;
    store->looked_bytes = bytes;
    return now_ms - store->busy_ms >= STORE_QUIET_MS;
}

/* Recounts shared bytes while there are copies, using a small share of the time. */
static void shared_watch(struct store *store)
{
    uint64_t seq = store->applied_seq;
    uint64_t from_ms = loop_now_ms();
    pthread_mutex_lock(&store->table_lock);
    size_t copies = store->table.copy_count;
    pthread_mutex_unlock(&store->table_lock);
    if ((copies == 0 && store->shared_copies == 0) || seq == store->shared_seq ||
        from_ms < store->shared_next_ms)
        return;
    enum gfs_err err = store_shared_count(store);
    uint64_t took_ms = loop_now_ms() - from_ms;
    store->shared_next_ms = from_ms + STORE_SHARED_PAUSE_MS + STORE_SHARED_PAUSES * took_ms;
    if (err != GFS_OK)
        return;
    store->shared_seq = seq;
    store->shared_copies = copies;
    pthread_rwlock_rdlock(&store->publish);
    store_counters_refresh(store, 0);
    pthread_rwlock_unlock(&store->publish);
}

static void space_win(struct store *store)
{
    do {
        shared_watch(store);
    } while (store_reclaim_step(store, is_quiet(store)) && store_space_refresh(store) == GFS_OK);
}

/* Replay time depends on the number of records as well as their bytes. */
static bool is_replay_long(const struct store *store)
{
    return store->bytes_logged - store->watermark_bytes >= store->opts.replay_max_bytes ||
           store->applied_seq - store->watermark_seq >= STORE_REPLAY_RECORDS;
}

/* False: that has to wait, or the store has failed. */
static bool keeper_look(struct store *store)
{
    store->kept_ms = loop_now_ms();
    sealed_rest(store);
    lost_pages_watch(store);
    if (store->failed)
        return false;
    enum gfs_err err = store_space_refresh(store);
    if (err == GFS_OK)
        err = settled_note(store);
    if (err == GFS_OK && is_replay_long(store))
        err = store_watermark_advance(store);
    if (store_err_passes(err))
        store->full = store->full || err == GFS_ERR_NO_SPACE;
    else if (err != GFS_OK)
        store_fail_index(store, err);
    return err == GFS_OK;
}

static void keeper_glance(struct store *store)
{
    if (loop_now_ms() - store->kept_ms >= STORE_KEEPER_PERIOD_MS)
        (void)keeper_look(store);
}

void *store_keeper_main(void *arg)
{
    struct store *store = arg;
    thread_background();
    store->glance = keeper_glance;
    if (store->opts.convert)
        store_convert_run(store);
    while (!keeper_wait(store)) {
        if (keeper_look(store)) {
            store_aside_watch(store);
        }
        /* Also when the index could not be written: that may be for lack of space. */
        if (!store->failed) {
            space_win(store);
            store_reserve_refill(&store->reserve);
        }
    }
    return NULL;
}
