/* Opening and closing a store: memory, locks, recovery, threads. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/loop/loop.h"
#include "common/process/process.h"
#include "store_impl.h"

/* A LevelDB takes four descriptors besides its tables: so together they use an eighth of the
 * limit. */
#define STORE_DESCRIPTORS_A_DB 32u
#define STORE_DBS_OPEN_MIN     8u
#define STORE_DBS_OPEN_MAX     8192u

static uint64_t dbs_open_default(void)
{
    uint64_t count = descriptors_limit() / STORE_DESCRIPTORS_A_DB;
    count = count > STORE_DBS_OPEN_MIN ? count : STORE_DBS_OPEN_MIN;
    return count < STORE_DBS_OPEN_MAX ? count : STORE_DBS_OPEN_MAX;
}

static struct store *store_new(const char *path, const struct store_options *opts)
{
    struct store *store = calloc(1, sizeof(*store));
    if (store == NULL)
        return NULL;
    snprintf(store->path, sizeof(store->path), "%s", path);
    store->opts = opts != NULL ? *opts : (struct store_options){.sync = true};
    struct store_options *o = &store->opts;
    o->queue_max_bytes = o->queue_max_bytes != 0 ? o->queue_max_bytes : 64u << 20;
    o->batch_bytes = o->batch_bytes != 0 ? o->batch_bytes : 1u << 20;
    o->data_db_max_bytes = o->data_db_max_bytes != 0 ? o->data_db_max_bytes : 4ull << 30;
    o->data_dbs_open = o->data_dbs_open != 0 ? o->data_dbs_open : dbs_open_default();
    o->write_buffer_bytes = o->write_buffer_bytes != 0 ? o->write_buffer_bytes : 64u << 20;
    o->replay_max_bytes = o->replay_max_bytes != 0 ? o->replay_max_bytes : 256u << 20;
    o->unsettled_ms = o->unsettled_ms != 0 ? o->unsettled_ms : 10000;
    o->merge_idle_ms = o->merge_idle_ms != 0 ? o->merge_idle_ms : 10000;
    o->free_min_bytes = o->free_min_bytes != 0 ? o->free_min_bytes : 1ull << 30;

    /* Readers come all the time; the committer must not starve. */
    pthread_rwlockattr_t attr;
    pthread_rwlockattr_init(&attr);
    pthread_rwlockattr_setkind_np(&attr, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    pthread_rwlock_init(&store->publish, &attr);
    pthread_rwlockattr_destroy(&attr);
    pthread_mutex_init(&store->table_lock, NULL);
    pthread_mutex_init(&store->queue_lock, NULL);
    clock_cond_init(&store->queue_wake);
    clock_cond_init(&store->keeper_wake);
    pthread_cond_init(&store->synced, NULL);
    store->queue_tail = &store->queue_first;
    store->task_tail = &store->task_first;
    store->items = store->item_space[0];
    store->records = store->record_space[0];
    store->other.items = store->item_space[1];
    store->other.records = store->record_space[1];
    store_table_init(&store->table);
    store_reserve_init(&store->reserve, store->path, o);
    store->lost_pages = kv_fault_count();
    store->settled_held = store->opts.convert;
    return store;
}

static void store_free(struct store *store)
{
    store_flusher_stop(store);
    if (store->sealed_db != NULL)
        store_db_unref(store->sealed_db);
    if (store->doomed_db != NULL)
        store_db_unref(store->doomed_db);
    store_backlog_free(store->backlog);
    store_delta_release(&store->delta);
    store_log_release(&store->log);
    store_index_close(store->index);
    store_table_release(&store->table);
    store_reserve_release(&store->reserve);
    free(store->doubts);
    pthread_rwlock_destroy(&store->publish);
    pthread_mutex_destroy(&store->table_lock);
    pthread_mutex_destroy(&store->queue_lock);
    pthread_cond_destroy(&store->queue_wake);
    pthread_cond_destroy(&store->keeper_wake);
    pthread_cond_destroy(&store->synced);
    free(store);
}

static void committer_stop(struct store *store)
{
    pthread_mutex_lock(&store->queue_lock);
    store->stopping = true;
    pthread_cond_signal(&store->queue_wake);
    pthread_mutex_unlock(&store->queue_lock);
    pthread_join(store->committer, NULL);
}

static void keeper_stop(struct store *store)
{
    pthread_mutex_lock(&store->queue_lock);
    store->keeper_stopping = true;
    pthread_cond_signal(&store->keeper_wake);
    pthread_mutex_unlock(&store->queue_lock);
    pthread_join(store->keeper, NULL);
}

bool store_data_log_is_known(const char *name)
{
    return store_log_medium(name) != NULL;
}

const char *store_data_log(const struct store *store)
{
    return store_log_medium_name(&store->log);
}

enum gfs_err store_open(const char *path, const struct store_options *opts,
                        struct store **ret_store)
{
    if (strlen(path) + 64 > STORE_PATH_MAX)
        return GFS_ERR_NAME_TOO_LONG;
    if (mkdir(path, 0755) != 0 && errno != EEXIST)
        return errno == ENOSPC ? GFS_ERR_NO_SPACE : GFS_ERR_LOCAL;
    struct store *store = store_new(path, opts);
    if (store == NULL)
        return GFS_ERR_NO_MEMORY;
    store_reserve_use(&store->reserve); /* recovery writes too */
    enum gfs_err err = store_recover(store);
    if (err == GFS_OK) {
        store_reserve_refill(&store->reserve);
        err = store_space_refresh(store);
    }
    if (err == GFS_OK && store->opts.bulk_bytes != 0) {
        err = store_flusher_start(store);
    }
    if (err != GFS_OK)
        goto out;
    /* It has no work until the first read or commit. */
    err = store_merger_start(store);
    if (err != GFS_OK) {
        goto out;
    }
    store_marks_write_down(store);
    if (pthread_create(&store->committer, NULL, store_committer_main, store) != 0) {
        err = GFS_ERR_NO_MEMORY;
        goto out;
    }
    if (pthread_create(&store->keeper, NULL, store_keeper_main, store) != 0) {
        committer_stop(store);
        err = GFS_ERR_NO_MEMORY;
        goto out;
    }
    *ret_store = store;
    return GFS_OK;
out:
    store_merger_stop(store);
    free(store->recovered);
    store->recovered = NULL;
    store_free(store);
    return err;
}

void store_close(struct store *store)
{
    if (store == NULL)
        return;
    /* The merger and the keeper wait for their tasks: they end while the committer still runs. */
    store_merger_stop(store);
    keeper_stop(store);
    committer_stop(store);
    /* Spares the next open a replay; a failure here only means that it replays. */
    if (!store->failed && store_watermark_advance(store) != GFS_OK)
        store_fail(store, GFS_ERR_IO);
    store_free(store);
}
