/*
 * The committer: one thread that turns queued work into one synced batch after another.
 *
 *      gather -> stage (judge, write records) -> commit (sync) -> apply to the delta
 *             -> publish (index, table; under the publish lock) -> done callbacks
 *
 * Nothing is visible to readers before it is durable. When a commit fails nothing of it was
 * published, and its records are cut off by the name of the next database. When the index write
 * fails the records are durable but not visible. Recovery would apply them, and so does the
 * committer if the error was only a lack of space or descriptors. Until then it refuses new work,
 * and reads go on.
 *
 * A bulk commit (store_plan.h) is made durable by the flusher, and the next one is staged
 * meanwhile, as if it were more of the same batch. They are applied and answered one by one, in
 * order. If the first fails, so does the second.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/loop/loop.h"
#include "store_impl.h"

/* Each record adds this to the watermark's byte count, so replay is bounded in records too. */
#define STORE_RECORD_WEIGHT_BYTES 1024
/* After a small batch of several mutations, wait briefly for more: fewer syncs. */
#define STORE_GATHER_US    500u
#define STORE_GATHER_BYTES (128u << 10)
/* Free space needed to reopen the index, which turns its log into tables and may merge some. */
#define STORE_MEND_BYTES     (24u << 20)
#define STORE_MEND_MIN_BYTES (256u << 10)

static bool batch_has_room(const struct store *store, enum store_plan plan, uint64_t bytes)
{
    const struct store_intake *intake = &store->intake;
    uint64_t max_bytes = store_plan_is_bulk(plan)
                             ? store_plan_bulk_max_bytes(intake->bulk_bytes, intake->is_contended)
                             : store->opts.batch_bytes;
    /* The limit on records also keeps a block below STORE_EXTENTS_MAX. Staging does not see the
     * fragments of a commit that is being flushed, so they count too. */
    size_t records = store->record_count + (plan == STORE_PLAN_AHEAD ? store->flush_fragments : 0);
    return store->item_count < STORE_BATCH_ITEMS_MAX &&
           records + STORE_PIECES_MAX <= STORE_BATCH_RECORDS_MAX &&
           (store->item_count == 0 || bytes < max_bytes);
}

/* ---- merging of crowded blocks --------------------------------------------------------------- */

static void crowd_done(struct store_task *task, enum gfs_err err)
{
    store_task_free(task);
}

/* A task that rewrites the block, NULL when it cannot be read (the next reader will find that). */
static struct store_task *crowd_task(struct store *store, const struct store_crowd *crowd)
{
    const struct store_entry *entry = store_table_find(&store->table, crowd->handle);
    const struct store_extent *extents;
    size_t count;
    struct store_task *task;
    if (entry == NULL ||
        store_delta_block(&store->delta, crowd->handle, crowd->block, &extents, &count) != GFS_OK) {
        return NULL;
    }
    if (count < 2 ||
        store_rewrite_make(store->log.set, entry, crowd->block, extents, count, &task) != GFS_OK) {
        return NULL;
    }
    task->done = crowd_done;
    return task;
}

/* ---- one commit ------------------------------------------------------------------------------ */

static enum gfs_err batch_stage_one(struct store *store, struct store_item item)
{
    struct store_item *staged = &store->items[store->item_count++];
    bool is_build = item.mutation != NULL && item.mutation->build != NULL;
    *staged = item;
    enum gfs_err err =
        is_build ? store_stage_build(store, staged) : store_stage_item(store, staged);
    if (err == GFS_OK) {
        store_log_bulk_step(&store->log);
    }
    return err;
}

/* Until the batch is big enough or nothing waits. */
static enum gfs_err batch_gather(struct store *store, enum store_plan plan)
{
    uint64_t bytes = 0;
    while (plan != STORE_PLAN_AHEAD && store->crowded_count > 0 && !store->full &&
           batch_has_room(store, plan, bytes)) {
        struct store_task *task = crowd_task(store, &store->crowded[--store->crowded_count]);
        if (task == NULL)
            continue;
        bytes += task->length_bytes;
        enum gfs_err err = batch_stage_one(store, (struct store_item){.task = task});
        if (err != GFS_OK)
            return err;
    }
    struct store_item item;
    while (batch_has_room(store, plan, bytes) && store_queue_take(store, plan, &item, &bytes)) {
        enum gfs_err err = batch_stage_one(store, item);
        if (err != GFS_OK)
            return err;
    }
    return GFS_OK;
}

static enum gfs_err batch_show(struct store *store)
{
    uint64_t last_seq = store->log.next_seq - 1;
    pthread_rwlock_wrlock(&store->publish);
    enum gfs_err err = store->behind ? store_delta_write_again(&store->delta)
                                     : store_delta_write(&store->delta, last_seq);
    store->behind = store_err_passes(err);
    if (err == GFS_OK) {
        pthread_mutex_lock(&store->table_lock);
        err = store_delta_publish(&store->delta, &store->table);
        pthread_mutex_unlock(&store->table_lock);
        if (err != GFS_OK)
            store_fail(store, err);
        store->copies += store->copied;
        store->copied = false;
    }
    store_counters_refresh(store, store->delta.touched_seq);
    pthread_rwlock_unlock(&store->publish);
    if (err == GFS_OK)
        store->applied_seq = last_seq;
    return err;
}

static enum gfs_err batch_apply(struct store *store)
{
    /* List even an empty database in the index, so that a start notices if it is missing. */
    store_delta_touch(&store->delta, store->log.active);
    for (size_t i = 0; i < store->record_count; i++) {
        enum gfs_err err = store_delta_blocks(&store->delta, &store->records[i]);
        if (err != GFS_OK) {
            store_fail(store, err);
            return err;
        }
    }
    return batch_show(store);
}

/* A small index needs less. */
static uint64_t mend_bytes(const struct store *store)
{
    char path[STORE_PATH_MAX + 16];
    struct kv_usage usage;
    snprintf(path, sizeof(path), "%s/" STORE_INDEX_NAME, store->path);
    if (kv_usage(path, &usage) != GFS_OK) {
        return STORE_MEND_BYTES;
    }
    uint64_t bytes = 3 * usage.log_bytes + usage.table_bytes + STORE_MEND_MIN_BYTES;
    return bytes < STORE_MEND_BYTES ? bytes : STORE_MEND_BYTES;
}

/* Opens an index again that could not be written, and brings it up to the log. */
static enum gfs_err index_mend(struct store *store)
{
    enum gfs_err err = store_index_write_err(store->index);
    if (store->failed || !store_err_passes(err))
        return GFS_OK;
    if (err == GFS_ERR_NO_SPACE &&
        (store_space_refresh(store) != GFS_OK || store->available_bytes < mend_bytes(store))) {
        store->full = true;
        return err;
    }
    err = store_index_reopen(store->index);
    if (err == GFS_OK && store->behind)
        err = batch_show(store);
    if (err != GFS_OK && !store_err_passes(err))
        store_fail_index(store, err);
    return err;
}

/* A database to append to: the active one, or a new one when that is full or has failed. */
static enum gfs_err batch_prepare(struct store *store)
{
    struct store_db *before = store->log.active;
    struct store_set *set;
    enum gfs_err err = store_log_prepare(&store->log, &set);
    if (err != GFS_OK || set == NULL)
        return err;
    pthread_rwlock_wrlock(&store->publish);
    store_log_publish(&store->log, set);
    pthread_rwlock_unlock(&store->publish);
    pthread_mutex_lock(&store->queue_lock);
    if (before != NULL && store->sealed_db == NULL) {
        __atomic_add_fetch(&before->refs, 1, __ATOMIC_ACQ_REL);
        store->sealed_db = before;
        pthread_cond_signal(&store->keeper_wake);
    }
    pthread_mutex_unlock(&store->queue_lock);
    return GFS_OK;
}

static enum gfs_err tail_uncount(struct store *store, const struct store_drop *drop)
{
    struct store_db *db = drop->db;
    struct kv_batch *batch = kv_batch_new();
    if (batch == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    uint64_t total = __atomic_load_n(&db->total_bytes, __ATOMIC_RELAXED);
    uint64_t live = __atomic_load_n(&db->live_bytes, __ATOMIC_RELAXED);
    __atomic_store_n(&db->total_bytes, total > drop->total_bytes ? total - drop->total_bytes : 0,
                     __ATOMIC_RELAXED);
    __atomic_store_n(&db->live_bytes, live - drop->live_bytes, __ATOMIC_RELAXED);
    store_index_put_db(batch, db);
    enum gfs_err err = store_index_write(store->index, batch);
    kv_batch_free(batch);
    /* The counters are hints, and the next batch handles a failed index. */
    (void)err;
    return GFS_OK;
}

/* Compaction has emptied a database or its tail: nothing refers to that any more. Readers that may
 * still do so hold an older set than the one published here. */
static void db_drop(struct store *store)
{
    pthread_mutex_lock(&store->queue_lock);
    struct store_drop drop = store->drop;
    pthread_mutex_unlock(&store->queue_lock);
    struct store_db *db = drop.db;
    if (db == NULL)
        return;
    struct store_set *set = store_log_without(&store->log, drop.whole ? db : NULL);
    enum gfs_err err = set == NULL  ? GFS_ERR_NO_MEMORY
                       : drop.whole ? store_index_forget_db(store->index, db->first_seq)
                                    : tail_uncount(store, &drop);
    if (err == GFS_OK) {
        pthread_rwlock_wrlock(&store->publish);
        store->used_bytes -= drop.whole ? db->used_bytes : 0;
        store_log_publish(&store->log, set);
        pthread_rwlock_unlock(&store->publish);
    } else {
        store_set_unref(set);
    }
    pthread_mutex_lock(&store->queue_lock);
    store->drop.db = NULL;
    store->drop_err = err;
    pthread_cond_broadcast(&store->synced);
    pthread_mutex_unlock(&store->queue_lock);
}

/* What a SHARE writes besides live data: maps, and bytes between the extents. */
static void overhead_count(struct store *store)
{
    for (size_t i = 0; i < store->item_count; i++) {
        const struct store_task *task = store->items[i].task;
        if (task != NULL && task->kind == STORE_TASK_SHARE && store->items[i].err == GFS_OK) {
            store->log.active->overhead_bytes += store_share_overhead(task);
        }
    }
}

/* Applies the batch, whose records hold data_bytes and are durable. */
static enum gfs_err batch_finish(struct store *store, uint64_t data_bytes)
{
    metrics_took(&store->commit_times, store->sync_us);
    store->bytes_logged += data_bytes + store->record_count * STORE_RECORD_WEIGHT_BYTES;
    overhead_count(store);
    enum gfs_err err = batch_apply(store);
    if (err == GFS_OK) {
        store_delta_find_crowded(&store->delta, store_crowd_add, store);
        store_backlog_note_writes(store->backlog, &store->delta);
        return GFS_OK;
    }
    if (store->behind)
        return store_lack(store, err);
    store_fail_index(store, err);
    return GFS_ERR_IO;
}

static enum gfs_err batch_commit(struct store *store)
{
    if (store->failed)
        return GFS_ERR_IO;
    if (store->record_count == 0)
        return GFS_OK;
    uint64_t bytes = store->log.staged_bytes;
    uint64_t from_us = clock_now_us();
    enum gfs_err err = store_log_commit(&store->log);
    if (err != GFS_OK)
        return store_lack(store, err);
    store->sync_us = clock_now_us() - from_us;
    return batch_finish(store, bytes);
}

static void batch_done(struct store *store, enum gfs_err err)
{
    uint64_t now_us = clock_now_us();
    uint64_t completed = 0;
    uint64_t bytes = 0;
    loop_defer_wakes(); /* the whole batch is acknowledged in one turn of the loop */
    for (size_t i = 0; i < store->item_count; i++) {
        struct store_item *item = &store->items[i];
        enum gfs_err item_err = err != GFS_OK ? err : item->err;
        if (item->task != NULL) {
            item->task->done(item->task, item_err);
            continue;
        }
        completed++;
        bytes += item->mutation->op == STORE_OP_WRITE || item->mutation->op == STORE_OP_REPAIR
                     ? item->mutation->length_bytes
                     : 0;
        bytes += sizeof(struct store_mutation);
        item->mutation->commit_us = (uint32_t)(now_us - store->batch_us);
        item->mutation->sync_us = (uint32_t)store->sync_us;
        item->mutation->done(item->mutation, item_err);
    }
    loop_flush_wakes();
    store->gathers = completed > 1 && bytes < STORE_GATHER_BYTES;
    pthread_mutex_lock(&store->queue_lock);
    store->completed_count += completed;
    store->queue_bytes -= bytes;
    pthread_cond_broadcast(&store->synced);
    pthread_mutex_unlock(&store->queue_lock);
}

/* Fails queued items with err, without staging them. */
static void batch_refuse(struct store *store, enum gfs_err err)
{
    uint64_t bytes = 0;
    struct store_item item;
    while (store->item_count < STORE_BATCH_ITEMS_MAX &&
           store_queue_take(store, STORE_PLAN_ORDINARY, &item, &bytes))
        store->items[store->item_count++] = item;
    store->crowded_count = 0; /* later writes to these blocks find them again */
    batch_done(store, err);
}

/* The keeper wants the active database closed. */
static bool roll_take(struct store *store)
{
    pthread_mutex_lock(&store->queue_lock);
    bool rolls = store->roll;
    pthread_mutex_unlock(&store->queue_lock);
    if (rolls)
        store_log_roll(&store->log);
    return rolls;
}

static void roll_end(struct store *store, enum gfs_err err)
{
    pthread_mutex_lock(&store->queue_lock);
    store->roll = false;
    store->roll_err = err;
    pthread_cond_broadcast(&store->synced);
    pthread_mutex_unlock(&store->queue_lock);
}

static void batch_begin(struct store *store)
{
    store->item_count = 0;
    store->record_count = 0;
    store->batch_us = clock_now_us();
    store->sync_us = 0;
}

static enum gfs_err batch_stage(struct store *store, enum store_plan plan)
{
    enum gfs_err err = batch_gather(store, plan);
    if (err != GFS_OK && !store_err_passes(err)) {
        store_fail_index(store, err);
    }
    return err;
}

/* ---- bulk commits ---------------------------------------------------------------------------- */

/* The other batch becomes the one at hand. */
static void batch_swap(struct store *store)
{
    struct store_other_batch other = store->other;
    store->other = (struct store_other_batch){store->items, store->item_count, store->records,
                                              store->record_count, store->batch_us};
    store->items = other.items;
    store->item_count = other.item_count;
    store->records = other.records;
    store->record_count = other.record_count;
    store->batch_us = other.batch_us;
}

/* Leaves in the delta only what staging the batch at hand has put there. */
static enum gfs_err batch_restate(struct store *store)
{
    enum gfs_err err = GFS_OK;
    store_delta_clear(&store->delta, store->log.set);
    for (size_t i = 0; i < store->record_count && err == GFS_OK; i++) {
        err = store_delta_state(&store->delta, &store->records[i]);
    }
    return err;
}

/* The records of the batch at hand that may add extents to a block. */
static size_t batch_fragments(const struct store *store)
{
    size_t count = 0;
    for (size_t i = 0; i < store->record_count; i++) {
        const struct store_record *record = &store->records[i];
        count += record->kind == STORE_RECORD_WRITE && record->length_bytes < GFS_BLOCK_SIZE_BYTES;
    }
    return count;
}

static enum gfs_err bulk_stage(struct store *store, enum store_plan plan)
{
    store_log_bulk_begin(&store->log);
    enum gfs_err err = batch_stage(store, plan);
    bool is_hot = store_queue_took_cached(store);
    return err == GFS_OK ? store_lack(store, store_log_bulk_end(&store->log, is_hot)) : err;
}

/* Flushes and completes the batch at hand. True: another one was staged meanwhile and is at hand
 * now; *ret_err says whether it may be flushed. */
static bool bulk_flush(struct store *store, enum gfs_err *ret_err)
{
    uint64_t bytes = store->log.staged_bytes;
    store_flusher_begin(store);
    store->flush_fragments = batch_fragments(store);
    batch_swap(store);
    bool has_next = store_log_has_room(&store->log) && store_queue_wait_ahead(store);
    batch_begin(store);
    enum gfs_err next_err = has_next ? bulk_stage(store, STORE_PLAN_AHEAD) : GFS_OK;
    batch_swap(store);
    enum gfs_err err = store_lack(store, store_flusher_wait(store));
    if (err == GFS_OK && has_next) {
        /* As in batch_apply: records that are durable cannot be left out of the index. */
        store_fail(store, batch_restate(store));
    }
    if (err == GFS_OK) {
        err = store->failed ? GFS_ERR_IO : batch_finish(store, bytes);
    }
    store->bulk_commits += err == GFS_OK;
    batch_done(store, err);
    batch_swap(store);
    err = err != GFS_OK ? err : next_err;
    *ret_err = err == GFS_OK && has_next ? batch_restate(store) : err;
    return has_next;
}

static void bulk_run(struct store *store)
{
    enum gfs_err err = bulk_stage(store, STORE_PLAN_BULK);
    bool is_at_hand = true;
    while (is_at_hand && err == GFS_OK && store->record_count > 0) {
        is_at_hand = bulk_flush(store, &err);
    }
    if (err != GFS_OK) {
        store_log_abandon(&store->log);
    }
    store_log_unstage(&store->log);
    if (is_at_hand) {
        batch_done(store, err);
    }
}

/* ---- the thread ------------------------------------------------------------------------------ */

static void batch_run(struct store *store, enum store_plan plan)
{
    batch_begin(store);
    if (atomic_exchange(&store->needs_reserve, false)) {
        store_reserve_use(&store->reserve);
    }
    db_drop(store);
    bool rolls = roll_take(store);
    enum gfs_err err = index_mend(store);
    if (err != GFS_OK) {
        if (rolls)
            roll_end(store, err);
        batch_refuse(store, store_err_passes(err) ? err : GFS_ERR_IO);
        return;
    }
    err = store->failed ? GFS_ERR_IO : store_lack(store, batch_prepare(store));
    if (rolls)
        roll_end(store, err);
    store_delta_clear(&store->delta, store->log.set);
    store->copied = false;
    if (plan == STORE_PLAN_BULK && err == GFS_OK) {
        bulk_run(store);
        return;
    }
    enum gfs_err stage_err = batch_stage(store, plan);
    if (err == GFS_OK)
        err = stage_err;
    if (err == GFS_OK)
        err = batch_commit(store);
    else
        store_log_unstage(&store->log);
    batch_done(store, err);
}

void *store_committer_main(void *arg)
{
    struct store *store = arg;
    enum store_plan plan;
    pthread_setname_np(pthread_self(), "gfs-commit");
    while ((plan = store_queue_wait(store)) != STORE_PLAN_WAIT) {
        batch_run(store, plan);
        if (store->gathers) {
            clock_sleep_us(STORE_GATHER_US);
        }
    }
    return NULL;
}
