/*
 * Compaction: what still lives in a sealed database is appended to the log again, then the
 * database is removed whole. The same is done with only its tail when space is short
 * (store_reclaim.c).
 *
 *   1 pass over its headers: blocks with bytes in it are rewritten, through the committer like any
 *     mutation, unless they changed meanwhile; again, until a pass finds none. What copies share
 *     moves once and stays shared (store_share.c)
 *   2 records that older databases still need to be understood (deletions, truncations, copies) are
 *     carried on; chunks whose newest record is here get a new one
 *   3 the watermark passes all that: no replay will need the database
 *   4 the committer takes it out of the set; when the last reader has let go it is removed
 *
 * A crash anywhere leaves the database, or nothing that is needed. No new reference to it can
 * arise: writes refer to new records, and a copy only to its source's records; a copy made during a
 * pass forces another pass.
 */
#include <stdlib.h>
#include <string.h>

#include "common/loop/loop.h"
#include "store_impl.h"

#define STORE_COMPACT_PASSES      16
#define STORE_COMPACT_WINDOW      4   /* rewrites in flight: paced by the commits they wait for */
#define STORE_COMPACT_WINDOW_LOW  16  /* when space is short */
#define STORE_COMPACT_WINDOW_ALL  64  /* during a conversion */
#define STORE_COMPACT_WINDOW_BULK 256 /* while less than a bulk commit is gathered */
/* Rate limit while there are readers or writers, unless space is short. */
#define STORE_COMPACT_BUSY_BYTES_S (16u << 20)

struct store_compact {
    struct store *store;
    struct store_set *set;
    struct store_db *db;
    struct store_compact_plan plan;
    unsigned window;
    /* Submitted together: a small commit wastes most of a page of a segment. */
    struct store_task *gathered;
    struct store_task **gathered_tail;
    unsigned gathered_count;
    uint64_t gathered_bytes;
    uint64_t sent_bytes;
    uint64_t submitted;     /* in this pass */
    uint64_t corrupt_bytes; /* likewise: of chunks that are not worth moving */
    /* chunks that are copies, ordered by family */
    struct store_member *members;
    size_t member_count;

    pthread_mutex_t lock;
    pthread_cond_t wake;
    unsigned inflight;
    enum gfs_err err; /* the first that means giving up */
};

static bool compact_stopped(struct store_compact *compact)
{
    pthread_mutex_lock(&compact->lock);
    bool stop = compact->err != GFS_OK;
    pthread_mutex_unlock(&compact->lock);
    return stop || store_is_stopping(compact->store) ||
           compact->store->available_bytes < compact->plan.floor_bytes;
}

/* ---- tasks ----------------------------------------------------------------------------------- */

static void task_done(struct store_task *task, enum gfs_err err)
{
    struct store_compact *compact = task->arg;
    compact->store->moved_bytes += err == GFS_OK ? task->length_bytes : 0;
    pthread_mutex_lock(&compact->lock);
    /* BUSY: the block changed meanwhile; the next pass looks again. */
    if (err != GFS_OK && err != GFS_ERR_BUSY && compact->err == GFS_OK)
        compact->err = err;
    compact->inflight--;
    pthread_cond_signal(&compact->wake);
    pthread_mutex_unlock(&compact->lock);
    store_task_free(task);
}

/* Waits for the tasks in flight, then submits those that were gathered. */
static void gathered_submit(struct store_compact *compact)
{
    pthread_mutex_lock(&compact->lock);
    while (compact->inflight > 0)
        pthread_cond_wait(&compact->wake, &compact->lock);
    compact->inflight = compact->gathered_count;
    pthread_mutex_unlock(&compact->lock);
    if (compact->gathered != NULL) {
        store_tasks_submit(compact->store, compact->gathered);
    }
    compact->gathered = NULL;
    compact->gathered_count = 0;
    compact->gathered_bytes = 0;
}

static void tasks_finish(struct store_compact *compact)
{
    gathered_submit(compact);
    gathered_submit(compact);
}

/* Each fragment of a block leads to a task for it, and in one batch all of them would succeed. */
static bool is_gathered(const struct store_compact *compact, const struct store_task *task)
{
    const struct store_task *other = compact->gathered;
    while (other != NULL && (other->handle != task->handle || other->block != task->block ||
                             other->kind != task->kind)) {
        other = other->next;
    }
    return other != NULL && task->kind != STORE_TASK_CARRY;
}

/* Throttles the rewrite if there were reads or writes since the last one. */
static void others_first(struct store_compact *compact, uint32_t bytes)
{
    struct store *store = compact->store;
    uint64_t ops = store->reads + store->bytes_user;
    if (ops != store->paced_ops && compact->window == STORE_COMPACT_WINDOW)
        clock_sleep_us((uint64_t)bytes * 1000000 / STORE_COMPACT_BUSY_BYTES_S);
    store->paced_ops = ops;
}

static bool is_window_full(const struct store_compact *compact)
{
    uint64_t bulk_bytes = store_is_low(compact->store) ? 0 : store_bulk_bytes(compact->store);
    return compact->gathered_count >= compact->window &&
           (compact->gathered_bytes >= store_plan_bulk_min_bytes(bulk_bytes) ||
            compact->gathered_count >= STORE_COMPACT_WINDOW_BULK);
}

static void task_send(struct store_compact *compact, struct store_task *take_task)
{
    if (is_gathered(compact, take_task)) {
        store_task_free(take_task);
        return;
    }
    others_first(compact, take_task->length_bytes);
    take_task->done = task_done;
    take_task->arg = compact;
    *(compact->gathered != NULL ? compact->gathered_tail : &compact->gathered) = take_task;
    compact->gathered_tail = &take_task->next;
    compact->submitted++;
    compact->sent_bytes += take_task->length_bytes;
    compact->gathered_bytes += take_task->length_bytes;
    compact->gathered_count++;
    if (is_window_full(compact)) {
        gathered_submit(compact);
    }
}

/* ---- moving of blocks ------------------------------------------------------------------------ */

static bool entry_find(struct store *store, uint64_t handle, struct store_entry *ret_entry)
{
    pthread_mutex_lock(&store->table_lock);
    const struct store_entry *entry = store_table_find(&store->table, handle);
    if (entry != NULL)
        *ret_entry = *entry;
    pthread_mutex_unlock(&store->table_lock);
    return entry != NULL;
}

static bool in_db(const struct store_compact *compact, uint64_t seq)
{
    return seq >= compact->plan.from_seq && seq <= compact->db->upto_seq;
}

static bool is_whole(const struct store_compact *compact)
{
    return compact->plan.from_seq == compact->db->first_seq;
}

/* 0 while whole blocks may be written, which takes more space than their fragments here free. */
static uint64_t only_from_seq(const struct store_compact *compact)
{
    return compact->sent_bytes < compact->plan.merge_bytes ? 0 : compact->plan.from_seq;
}

/* A corrupt chunk is not worth moving: it is repaired from elsewhere. But a conversion moves it
 * too: its good blocks may be the last copies. */
static bool is_worth_moving(const struct store *store, const struct store_entry *entry)
{
    return !(entry->flags & STORE_ENTRY_CORRUPT) || store->opts.convert;
}

static enum gfs_err block_move(struct store_compact *compact, uint64_t handle, uint32_t block)
{
    struct store *store = compact->store;
    struct store_entry entry;
    struct store_extent extents[STORE_EXTENTS_MAX];
    size_t count;
    if (!entry_find(store, handle, &entry) || !is_worth_moving(store, &entry))
        return GFS_OK;
    enum gfs_err err = store_index_block(store->index, handle, block, extents, &count);
    if (err != GFS_OK)
        return store_index_unread(store, err);
    if (store_extents_bytes(extents, count, compact->plan.from_seq, compact->db->upto_seq) == 0)
        return GFS_OK;
    struct store_task *task;
    struct store_set *set = store_set_pin(store);
    err = store_rewrite_make(set, &entry, block, extents, count, &task);
    store_set_unref(set);
    if (err == GFS_OK) {
        task->only_from_seq = only_from_seq(compact);
        task->only_upto_seq = compact->db->upto_seq;
        task_send(compact, task);
        return GFS_OK;
    }
    if (err != GFS_ERR_CORRUPT)
        return err;
    if (!(entry.flags & STORE_ENTRY_CORRUPT))
        store_mark_corrupt(store, handle);
    return GFS_OK;
}

/* Moves the record once for all of these chunks that refer to it. */
static enum gfs_err handles_move(struct store_compact *compact, const struct store_record *record,
                                 const uint64_t *handles, size_t count)
{
    struct store_task *task = NULL;
    bool alike = true;
    uint64_t from_seq = only_from_seq(compact);
    uint64_t upto_seq = compact->db->upto_seq;
    enum gfs_err err =
        store_share_make(compact->store, record, handles, count, from_seq, upto_seq, &alike, &task);
    if (err == GFS_OK && task != NULL && !alike) {
        /* Moves of the blocks' other records may be in flight: wait, then look again. */
        store_task_free(task);
        task = NULL;
        tasks_finish(compact);
        err = store_share_make(compact->store, record, handles, count, from_seq, upto_seq, &alike,
                               &task);
    }
    if (err == GFS_ERR_CORRUPT)
        return GFS_OK;
    if (err == GFS_OK && task != NULL)
        task_send(compact, task);
    return err;
}

/* The record may serve the chunk it was written for and every copy of it. */
static enum gfs_err record_move(struct store_compact *compact, const struct store_record *record)
{
    uint64_t handles[STORE_HOLDERS_MAX] = {record->family};
    size_t count = 1;
    size_t low = 0;
    size_t high = compact->member_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compact->members[middle].family < record->family)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == compact->member_count || compact->members[low].family != record->family)
        return block_move(compact, record->family, record->offset_bytes >> GFS_BLOCK_SHIFT);
    enum gfs_err err = GFS_OK;
    for (; err == GFS_OK && low < compact->member_count &&
           compact->members[low].family == record->family;
         low++) {
        if (count == STORE_HOLDERS_MAX) {
            err = handles_move(compact, record, handles, count);
            count = 0;
        }
        handles[count++] = compact->members[low].handle;
    }
    return err == GFS_OK ? handles_move(compact, record, handles, count) : err;
}

typedef enum gfs_err (*store_compact_each)(struct store_compact *compact,
                                           const struct store_record *record);

static enum gfs_err scan_each(struct store_compact *compact, store_compact_each each)
{
    struct store_scan scan;
    struct store_record record;
    enum gfs_err err = store_scan_start(&scan, compact->db, compact->plan.from_seq);
    if (err != GFS_OK)
        return err;
    while ((err = store_scan_next(&scan, &record)) == GFS_OK || err == GFS_ERR_CORRUPT) {
        if (err == GFS_ERR_CORRUPT)
            continue; /* if its block is live, reading it will fail */
        compact->store->glance(compact->store);
        err = each(compact, &record);
        if (err == GFS_OK && compact_stopped(compact))
            err = GFS_ERR_CANCELLED;
        if (err != GFS_OK)
            break;
    }
    store_scan_release(&scan);
    tasks_finish(compact);
    if (err == GFS_ERR_NOT_FOUND)
        err = GFS_OK;
    return err != GFS_OK ? err : compact->err;
}

static enum gfs_err write_each(struct store_compact *compact, const struct store_record *record)
{
    struct store_entry entry;
    if (record->kind != STORE_RECORD_WRITE) {
        return GFS_OK;
    }
    if (entry_find(compact->store, record->handle, &entry) &&
        !is_worth_moving(compact->store, &entry)) {
        compact->corrupt_bytes += record->length_bytes;
    }
    return record_move(compact, record);
}

/* Under the publish lock, so a copy in progress is seen entirely or not at all. */
static uint64_t copies_seen(struct store *store)
{
    pthread_rwlock_rdlock(&store->publish);
    uint64_t copies = store->copies;
    pthread_rwlock_unlock(&store->publish);
    return copies;
}

static enum gfs_err blocks_move(struct store_compact *compact)
{
    for (int pass = 0; pass < STORE_COMPACT_PASSES; pass++) {
        uint64_t copies = copies_seen(compact->store);
        free(compact->members);
        compact->members = NULL;
        enum gfs_err err =
            store_members_collect(compact->store, &compact->members, &compact->member_count);
        compact->submitted = compact->corrupt_bytes = 0;
        if (err == GFS_OK)
            err = scan_each(compact, write_each);
        if (err != GFS_OK)
            return err;
        if (compact->submitted == 0 && copies == copies_seen(compact->store))
            return GFS_OK;
    }
    return GFS_ERR_BUSY;
}

/* ---- what is not data ------------------------------------------------------------------------ */

/* The data is moved separately; only the append's window entry must be carried on. */
static void append_only(struct store_record *record)
{
    if (record->kind == STORE_RECORD_WRITE)
        record->data_crc = record->chunk_length - record->offset_bytes;
    record->kind = STORE_RECORD_APPEND;
    record->length_bytes = 0;
    /* Clear these: the later record that made the chunk good may not be carried on. */
    record->flags &= ~(uint32_t)(STORE_RECORD_CORRUPT | STORE_RECORD_INCOMING);
}

/* Only each producer's latest appends are in the window. */
static bool is_known_append(struct store *store, const struct store_record *record)
{
    const struct store_index_append append = {.handle = record->handle,
                                              .producer = record->source,
                                              .sequence = record->sequence};
    /* A write's retry comes within minutes: not worth keeping. */
    return store_record_is_append(record) && !(record->flags & STORE_RECORD_ONCE) &&
           store_index_has_append(store->index, &append);
}

static enum gfs_err meta_each(struct store_compact *compact, const struct store_record *record)
{
    bool append = is_known_append(compact->store, record);
    bool lasting = record->kind == STORE_RECORD_DELETE || record->kind == STORE_RECORD_TRUNCATE ||
                   record->kind == STORE_RECORD_COPY || append;
    uint64_t as_of = record->flags & STORE_RECORD_CARRIED ? record->as_of : record->seq;
    struct store_task *task;
    bool has_older = store_set_has_older(compact->set, as_of) ||
                     (!is_whole(compact) && as_of > compact->db->first_seq);
    if (append || (lasting && has_older)) {
        task = calloc(1, sizeof(*task));
        if (task == NULL)
            return GFS_ERR_NO_MEMORY;
        task->kind = STORE_TASK_CARRY;
        task->handle = record->handle;
        task->record = *record;
        if (append)
            append_only(&task->record);
        task_send(compact, task);
    }
    struct store_entry entry;
    if (!entry_find(compact->store, record->handle, &entry) || !in_db(compact, entry.state_seq))
        return GFS_OK;
    task = calloc(1, sizeof(*task));
    if (task == NULL)
        return GFS_ERR_NO_MEMORY;
    task->kind = STORE_TASK_STATE;
    task->handle = record->handle;
    task_send(compact, task);
    return GFS_OK;
}

/* Has the committer publish a set without the database or its tail, and waits for that. */
static enum gfs_err db_drop(struct store_compact *compact)
{
    struct store *store = compact->store;
    pthread_mutex_lock(&store->queue_lock);
    store->drop = (struct store_drop){.db = compact->db,
                                      .whole = is_whole(compact),
                                      .total_bytes = compact->plan.tail_bytes,
                                      .live_bytes = compact->corrupt_bytes};
    pthread_cond_signal(&store->queue_wake);
    while (store->drop.db != NULL)
        pthread_cond_wait(&store->synced, &store->queue_lock);
    enum gfs_err err = store->drop_err;
    pthread_mutex_unlock(&store->queue_lock);
    return err;
}

static enum gfs_err compact_run(struct store_compact *compact)
{
    struct store *store = compact->store;
    enum gfs_err err = blocks_move(compact);
    if (err == GFS_OK)
        err = scan_each(compact, meta_each);
    if (err == GFS_OK)
        err = store_watermark_advance(store);
    if (err == GFS_OK) {
        err = store_index_flush(store->index); /* see store_index_open */
    }
    if (err == GFS_OK && !is_whole(compact))
        err = store_db_end_mark(compact->db, compact->plan.from_seq - 1);
    if (err != GFS_OK)
        return err;
    return db_drop(compact);
}

enum gfs_err store_compact_roll(struct store *store)
{
    pthread_mutex_lock(&store->queue_lock);
    store->roll = true;
    pthread_cond_signal(&store->queue_wake);
    while (store->roll)
        pthread_cond_wait(&store->synced, &store->queue_lock);
    enum gfs_err err = store->roll_err;
    pthread_mutex_unlock(&store->queue_lock);
    return err;
}

enum gfs_err store_compact_destroy(struct store *store)
{
    struct store_db *db = store->doomed_db;
    if (db == NULL)
        return GFS_OK;
    if (__atomic_load_n(&db->refs, __ATOMIC_ACQUIRE) > 1)
        return GFS_ERR_BUSY;
    store->doomed_db = NULL;
    return store_db_destroy(db);
}

static unsigned window_of(const struct store *store)
{
    if (store->opts.convert)
        return STORE_COMPACT_WINDOW_ALL;
    return store_is_low(store) ? STORE_COMPACT_WINDOW_LOW : STORE_COMPACT_WINDOW;
}

enum gfs_err store_compact_db(struct store *store, struct store_set *set, struct store_db *db,
                              const struct store_compact_plan *plan)
{
    struct store_compact compact = {
        .store = store,
        .set = set,
        .db = db,
        .plan = *plan,
        .window = window_of(store),
        .lock = PTHREAD_MUTEX_INITIALIZER,
        .wake = PTHREAD_COND_INITIALIZER,
    };
    __atomic_add_fetch(&db->refs, 1, __ATOMIC_ACQ_REL);
    enum gfs_err err = compact_run(&compact);
    free(compact.members);
    db->has_dead_tail = db->has_dead_tail || err == GFS_OK;
    if (err == GFS_OK && is_whole(&compact))
        store->doomed_db = db;
    else
        store_db_unref(db);
    return err;
}
