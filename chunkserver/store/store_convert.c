/*
 * Conversion: every database that is not on the medium `data_log` is emptied, as compaction does it
 * with others, the oldest first, so that no record has to be carried on for an older one. What it
 * writes goes to new databases, and those are on the right medium. On the keeper; nobody writes.
 *
 *   leveldb leveldb leveldb      leveldb leveldb segment      segment segment      segment
 *
 * The directory is a valid store at every moment. So after a crash the conversion is simply run
 * again, and it needs free space for one database, not for all.
 */
#include <stdlib.h>

#include "common/loop/loop.h"
#include "store_impl.h"

#define STORE_CONVERT_POLL_US  10000u
#define STORE_CONVERT_INFLIGHT 1024u
#define STORE_CONVERT_BUFFERS  3u /* LevelDB's, on the disk as logs and as the tables of them */

/* What is still to be moved. */
struct convert_rest {
    size_t databases;
    uint64_t live_bytes;
    uint64_t need_bytes; /* of free space, for the largest of them */
};

static bool is_to_move(const struct store *store, const struct store_db *db, uint64_t from_seq)
{
    return db->first_seq >= from_seq && store_db_is_usable(db) &&
           db->medium != store->log.opts.medium;
}

static struct convert_rest rest_count(struct store *store, const struct store_set *set,
                                      uint64_t from_seq)
{
    struct convert_rest rest = {0};
    for (size_t i = 0; i < set->count; i++) {
        struct store_choice_db count;
        if (!is_to_move(store, set->dbs[i], from_seq))
            continue;
        store_db_count(set->dbs[i], &count);
        uint64_t live = store_choice_live(&count);
        /* Plus the overhead of records, tables and the index. */
        uint64_t need = live + live / 16 + STORE_CONVERT_BUFFERS * store->opts.write_buffer_bytes;
        rest.databases++;
        rest.live_bytes += live;
        rest.need_bytes = need > rest.need_bytes ? need : rest.need_bytes;
    }
    return rest;
}

/* ---- what is in doubt stays so --------------------------------------------------------------- */

struct restating {
    struct store *store;
    size_t inflight;
    enum gfs_err err;
};

static void restate_done(struct store_task *task, enum gfs_err err)
{
    struct restating *restating = task->arg;
    struct store *store = restating->store;
    pthread_mutex_lock(&store->queue_lock);
    restating->inflight--;
    if (restating->err == GFS_OK)
        restating->err = err;
    pthread_cond_broadcast(&store->synced);
    pthread_mutex_unlock(&store->queue_lock);
    free(task);
}

static enum gfs_err restate_wait(struct restating *restating, size_t below)
{
    struct store *store = restating->store;
    pthread_mutex_lock(&store->queue_lock);
    while (restating->inflight >= below)
        pthread_cond_wait(&store->synced, &store->queue_lock);
    enum gfs_err err = restating->err;
    pthread_mutex_unlock(&store->queue_lock);
    return err;
}

static enum gfs_err restate(struct restating *restating, uint64_t handle)
{
    struct store_task *task = calloc(1, sizeof(*task));
    if (task == NULL)
        return GFS_ERR_NO_MEMORY;
    task->kind = STORE_TASK_STATE;
    task->handle = handle;
    task->done = restate_done;
    task->arg = restating;
    enum gfs_err err = restate_wait(restating, STORE_CONVERT_INFLIGHT);
    if (err != GFS_OK) {
        free(task);
        return err;
    }
    pthread_mutex_lock(&restating->store->queue_lock);
    restating->inflight++;
    pthread_mutex_unlock(&restating->store->queue_lock);
    store_task_submit(restating->store, task);
    return GFS_OK;
}

/* Moved data looks newly written, and data written shortly before a stop counts as unsettled. So
 * mark the log as settled up to here, and give the chunks that were in doubt at the open a new
 * record after that mark. */
static enum gfs_err doubts_keep(struct store *store)
{
    struct restating restating = {.store = store};
    uint64_t upto_seq = store->applied_seq;
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && i < store->doubt_count; i++) {
        struct store_chunk chunk;
        if (store_chunk_get(store, store->doubts[i].handle, &chunk) == GFS_OK && chunk.unsettled)
            err = restate(&restating, chunk.handle);
    }
    enum gfs_err last_err = restate_wait(&restating, 1);
    err = err != GFS_OK ? err : last_err;
    return err == GFS_OK ? store_settled_put(store, upto_seq) : err;
}

/* ---- moving ---------------------------------------------------------------------------------- */

static enum gfs_err emptied_destroy(struct store *store)
{
    enum gfs_err err;
    while ((err = store_compact_destroy(store)) == GFS_ERR_BUSY) {
        if (store_is_stopping(store))
            return GFS_ERR_CANCELLED;
        store->kept_ms = 0; /* the keeper itself may hold it, until it looks */
        store->glance(store);
        clock_sleep_us(STORE_CONVERT_POLL_US);
    }
    return err;
}

static void note(struct store *store, const struct convert_rest *rest)
{
    pthread_mutex_lock(&store->queue_lock);
    struct store_conversion *now = &store->conversion;
    if (now->databases == 0) {
        now->databases = rest->databases;
        now->live_bytes = rest->live_bytes;
    }
    now->need_bytes = rest->need_bytes;
    pthread_mutex_unlock(&store->queue_lock);
}

/* The next one from *from_seq on. NOT_FOUND: that was the last. */
static enum gfs_err next_move(struct store *store, uint64_t *from_seq)
{
    struct store_set *set = store_set_pin(store);
    const struct convert_rest rest = rest_count(store, set, *from_seq);
    size_t at = 0;
    note(store, &rest);
    enum gfs_err err = rest.databases > 0 ? store_space_refresh(store) : GFS_ERR_NOT_FOUND;
    if (err == GFS_OK && store->free_bytes < rest.need_bytes)
        err = GFS_ERR_NO_SPACE;
    if (err != GFS_OK)
        goto out;
    while (!is_to_move(store, set->dbs[at], *from_seq))
        at++;
    if (at + 1 == set->count) {
        err = store_compact_roll(store);
        goto out; /* the next call picks it again, no longer last in the set */
    }
    *from_seq = set->dbs[at]->first_seq + 1;
    err = store_compact_db(store, set, set->dbs[at],
                           &(struct store_compact_plan){.from_seq = set->dbs[at]->first_seq,
                                                        .merge_bytes = UINT64_MAX});
out:
    store_set_unref(set);
    return err;
}

static void one_moved(struct store *store)
{
    pthread_mutex_lock(&store->queue_lock);
    store->conversion.moved++;
    pthread_mutex_unlock(&store->queue_lock);
}

/* Nothing but this database is at fault. */
static bool is_its_own(struct store *store, enum gfs_err err)
{
    return err != GFS_OK && err != GFS_ERR_NOT_FOUND && !store_err_passes(err) && !store->failed &&
           !store_is_stopping(store);
}

static enum gfs_err all_move(struct store *store)
{
    enum gfs_err left_err = GFS_OK;
    enum gfs_err err = store_shared_count(store);
    uint64_t from_seq = 0;
    while (err == GFS_OK) {
        uint64_t before_seq = from_seq;
        err = next_move(store, &from_seq);
        if (err == GFS_OK && store->doomed_db != NULL) {
            err = emptied_destroy(store);
            if (err == GFS_OK)
                err = doubts_keep(store);
            if (err == GFS_OK)
                one_moved(store);
        }
        /* Skip a database only if from_seq moved past it, or it would be retried forever. */
        if (from_seq != before_seq && is_its_own(store, err)) {
            left_err = GFS_ERR_CORRUPT;
            err = GFS_OK;
        }
    }
    return err == GFS_ERR_NOT_FOUND ? left_err : err;
}

void store_convert_run(struct store *store)
{
    store->glance(store);
    enum gfs_err err = all_move(store);
    pthread_mutex_lock(&store->queue_lock);
    store->conversion.err = store->failed ? GFS_ERR_IO : err;
    store->conversion.ended = true;
    pthread_mutex_unlock(&store->queue_lock);
}

struct store_conversion store_conversion(struct store *store)
{
    pthread_mutex_lock(&store->queue_lock);
    struct store_conversion now = store->conversion;
    pthread_mutex_unlock(&store->queue_lock);
    now.moved_bytes = store->moved_bytes;
    now.free_bytes = store->free_bytes;
    return now;
}
