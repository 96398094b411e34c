/*
 * The merger: a thread that rewrites fragmented blocks as single records, so that reading one takes
 * one lookup and no copy.
 *
 *      a read meets a fragmented block ---> queue of chunks <--- a commit leaves one
 *                    (due at once)                |              (due when the store is idle)
 *                                                 v
 *      reads <--- all fragmented blocks of the chunk, assembled in memory
 *                                                 | in block order; slowly while the store is busy
 *                                                 v
 *                                     the committer, as SHARE tasks
 *
 * The records are those of compaction, so recovery needs nothing new. The committer refuses a task
 * whose block has changed since it was read, so no write is undone. Every failure only ends the
 * work on that chunk: damage is left for readers and the scrubber to report.
 *
 * Chunks with identical extents get the merged block together and go on sharing it. A block that
 * shares more than half of its bytes with a different one stays as it is.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/loop/loop.h"
#include "store_impl.h"

/* Blocks submitted together. Writers wait for them, but an idle store gains from large commits. */
#define MERGE_STEP_BLOCKS      8u
#define MERGE_STEP_BLOCKS_IDLE 128u
#define MERGE_BUSY_BYTES_S     (8u << 20)
#define MERGE_BUSY_MS          250u /* after the last read or write that the merger noticed */
#define MERGE_POLL_MS          1000u
/* Between two passes over a chunk, since some blocks may be fragmented again, or still. */
#define MERGE_PAUSE_MS 5000u
/* Each write leaves a version of its block's entry in the index's memtable, and iterators step over
 * them all. That costs less in a table. */
#define MERGE_FLUSH_EXTENTS 4096u

struct store_merger {
    struct store *store;
    pthread_t thread;

    pthread_mutex_t lock; /* over the fields down to `inflight` */
    pthread_cond_t wake;
    enum gfs_err err; /* of the tasks in flight */
    unsigned inflight;

    /* the merger's thread */
    struct store_merged *blocks[STORE_BACKLOG_BLOCKS]; /* by block number modulo the size */
    struct store_task *tasks[STORE_BACKLOG_BLOCKS];    /* for `blocks`, until they are submitted */
    uint64_t seen_ops;
    uint64_t active_ms; /* when seen_ops changed last */
    uint64_t handle;    /* the chunk at hand */
    uint64_t family;
    uint64_t relatives[STORE_HOLDERS_MAX - 1]; /* the other chunks of its family */
    size_t relative_count;
    struct store_member *members; /* of all families */
    size_t member_count;
    uint64_t copies; /* store->copies when they were listed */
    struct store_extent extents[STORE_EXTENTS_MAX];
};

/* ---- when ------------------------------------------------------------------------------------ */

/* A lower bound of the time since the last read or write. */
static uint64_t idle_for_ms(struct store_merger *merger)
{
    uint64_t ops = merger->store->reads + merger->store->bytes_user;
    uint64_t now_ms = clock_now_us() / 1000;
    if (ops != merger->seen_ops) {
        merger->seen_ops = ops;
        merger->active_ms = now_ms;
    }
    return now_ms - merger->active_ms;
}

/* Merged blocks take space until compaction frees their fragments; LevelDB may write them twice. */
static bool has_space(const struct store *store)
{
    uint64_t looked_bytes = store->looked_logged;
    uint64_t written = store->bytes_logged - looked_bytes +
                       (uint64_t)MERGE_STEP_BLOCKS_IDLE * GFS_BLOCK_SIZE_BYTES;
    return !store->full && store->free_bytes / 2 >= store->opts.free_min_bytes + written;
}

static bool may_continue(const struct store *store)
{
    return !store_backlog_is_closed(store->backlog) && !store->failed && has_space(store);
}

/* ---- assembling ------------------------------------------------------------------------------ */

/* That scans the table, so the list is kept until the next copy is made. */
static enum gfs_err members_refresh(struct store_merger *merger)
{
    struct store *store = merger->store;
    pthread_rwlock_rdlock(&store->publish);
    uint64_t copies = store->copies;
    pthread_rwlock_unlock(&store->publish);
    if (merger->members != NULL && copies == merger->copies) {
        return GFS_OK;
    }
    free(merger->members);
    merger->members = NULL;
    merger->copies = copies;
    return store_members_collect(store, &merger->members, &merger->member_count);
}

/* BUSY: more relatives than one task can hold. */
static enum gfs_err relatives_list(struct store_merger *merger)
{
    enum gfs_err err = members_refresh(merger);
    merger->relatives[0] = merger->family;
    merger->relative_count = merger->family != merger->handle;
    for (size_t i = 0; err == GFS_OK && i < merger->member_count; i++) {
        const struct store_member *member = &merger->members[i];
        if (member->family != merger->family || member->handle == merger->handle) {
            continue;
        }
        if (merger->relative_count == STORE_HOLDERS_MAX - 1) {
            err = GFS_ERR_BUSY;
        } else {
            merger->relatives[merger->relative_count++] = member->handle;
        }
    }
    return err;
}

/* The data belongs to the store_merged. */
static void task_free(struct store_task *task)
{
    if (task != NULL) {
        task->data = NULL;
        store_task_free(task);
    }
}

static void task_done(struct store_task *task, enum gfs_err err)
{
    struct store_merger *merger = task->arg;
    merger->store->merged_bytes += err == GFS_OK ? task->length_bytes : 0;
    task_free(task);
    pthread_mutex_lock(&merger->lock);
    /* BUSY: the block has changed. */
    if (err != GFS_OK && err != GFS_ERR_BUSY) {
        merger->err = err;
    }
    assert(merger->inflight > 0);
    if (--merger->inflight == 0) {
        pthread_cond_signal(&merger->wake);
    }
    pthread_mutex_unlock(&merger->lock);
}

static enum gfs_err holder_add(struct store_task *task, uint64_t handle,
                               const struct store_merged *merged)
{
    size_t count = merged->extent_count;
    const struct store_extent *last = &merged->extents[count - 1];
    uint32_t start = merged->extents[0].start_bytes;
    struct store_extent *both = malloc((count + 1) * sizeof(*both));
    if (both == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    memcpy(both, merged->extents, count * sizeof(*both));
    both[count] = (struct store_extent){
        .start_bytes = start,
        .length_bytes = last->start_bytes + last->length_bytes - start,
    };
    task->holders[task->holder_count++] = (struct store_holder){
        .handle = handle,
        .before = both,
        .before_count = count,
        .after = both + count,
        .after_count = 1,
    };
    return GFS_OK;
}

/* Adds the chunk and the relatives with the same extents. BUSY: the block is mostly shared with a
 * different one, and merging would store those bytes twice. */
static enum gfs_err holders_find(struct store_merger *merger, struct store_block_iter *iter,
                                 const struct store_merged *merged, struct store_task *task)
{
    uint32_t bytes = store_extents_bytes(merged->extents, merged->extent_count, 0, UINT64_MAX);
    task->holders = calloc(merger->relative_count + 1, sizeof(*task->holders));
    enum gfs_err err =
        task->holders != NULL ? holder_add(task, merger->handle, merged) : GFS_ERR_NO_MEMORY;
    for (size_t i = 0; i < merger->relative_count && err == GFS_OK; i++) {
        size_t count = 0;
        err =
            store_block_iter_find(iter, merger->relatives[i], task->block, merger->extents, &count);
        if (err != GFS_OK) {
            break;
        }
        if (store_extents_equal(merger->extents, count, merged->extents, merged->extent_count)) {
            err = holder_add(task, merger->relatives[i], merged);
        } else if (2 * store_merged_shared_bytes(merged, merger->extents, count) > bytes) {
            err = GFS_ERR_BUSY;
        }
    }
    return err;
}

/* If the block is worth merging, makes its task and offers its bytes to readers. */
static enum gfs_err block_assemble(struct store_merger *merger, const struct store_set *set,
                                   struct store_block_iter *iter, uint32_t block)
{
    size_t count = 0;
    enum gfs_err err = store_block_iter_find(iter, merger->handle, block, merger->extents, &count);
    if (err != GFS_OK ||
        !store_extents_are_fragmented(merger->extents, count, merger->store->opts.merge_extents)) {
        return err;
    }
    struct store_merged *merged = store_merged_new(merger->extents, count);
    struct store_task *task = calloc(1, sizeof(*task));
    err = GFS_ERR_NO_MEMORY;
    if (merged != NULL && task != NULL) {
        *task = (struct store_task){.kind = STORE_TASK_SHARE,
                                    .handle = merger->handle,
                                    .block = block,
                                    .done = task_done,
                                    .arg = merger};
        err = holders_find(merger, iter, merged, task);
    }
    if (err == GFS_OK) {
        err =
            store_block_assemble(set, merger->family, block, merged->extents, count, &merged->data,
                                 &merged->start_bytes, &merged->length_bytes, &merged->crc);
    }
    if (err != GFS_OK) {
        task_free(task);
        store_merged_unref(merged);
        return err == GFS_ERR_BUSY ? GFS_OK : err;
    }
    task->data = merged->data;
    task->start_bytes = merged->start_bytes;
    task->length_bytes = merged->length_bytes;
    task->crc = merged->crc;
    size_t slot = block % STORE_BACKLOG_BLOCKS;
    assert(merger->tasks[slot] == NULL && merger->blocks[slot] == NULL);
    merger->tasks[slot] = task;
    merger->blocks[slot] = merged;
    store_backlog_offer(merger->store->backlog, block, merged);
    return GFS_OK;
}

/* A few blocks from one snapshot, which keeps compaction from removing databases meanwhile. */
static enum gfs_err step_assemble(struct store_merger *merger, uint32_t first_block)
{
    struct store *store = merger->store;
    struct store_block_iter iter = {0};
    pthread_rwlock_rdlock(&store->publish);
    struct store_set *set = store_log_pin(&store->log);
    enum gfs_err err = store_block_iter_start(store->index, &iter);
    pthread_rwlock_unlock(&store->publish);
    for (uint32_t i = 0; i < MERGE_STEP_BLOCKS && err == GFS_OK; i++) {
        err = block_assemble(merger, set, &iter, first_block + i);
    }
    store_block_iter_release(&iter);
    store_set_unref(set);
    return err;
}

/* ---- writing --------------------------------------------------------------------------------- */

/* REQUIRES: none of their tasks is in flight. */
static void slots_clear(struct store_merger *merger, size_t from, size_t to)
{
    for (size_t slot = from; slot < to; slot++) {
        struct store_merged *merged = merger->blocks[slot];
        if (merged == NULL) {
            continue;
        }
        store_backlog_offer(merger->store->backlog, (uint32_t)slot, NULL);
        merger->blocks[slot] = NULL;
        task_free(merger->tasks[slot]);
        merger->tasks[slot] = NULL;
        store_merged_unref(merged);
    }
}

/* Writes the next blocks from *slot on, and moves that behind them. */
static enum gfs_err step_write(struct store_merger *merger, size_t *slot)
{
    bool busy = idle_for_ms(merger) < MERGE_BUSY_MS;
    unsigned count_max = busy ? MERGE_STEP_BLOCKS : MERGE_STEP_BLOCKS_IDLE;
    struct store_task *first = NULL;
    struct store_task **tail = &first;
    unsigned count = 0;
    uint64_t bytes = 0;
    size_t from = *slot;
    size_t to = from;
    for (; to < STORE_BACKLOG_BLOCKS && count < count_max; to++) {
        struct store_task *task = merger->tasks[to];
        if (task != NULL) {
            merger->tasks[to] = NULL;
            *tail = task;
            tail = &task->next;
            bytes += task->length_bytes;
            count++;
        }
    }
    *slot = to;
    if (first == NULL) {
        return GFS_OK;
    }
    pthread_mutex_lock(&merger->lock);
    merger->inflight = count;
    merger->err = GFS_OK;
    pthread_mutex_unlock(&merger->lock);
    store_tasks_submit(merger->store, first);
    pthread_mutex_lock(&merger->lock);
    while (merger->inflight > 0) {
        pthread_cond_wait(&merger->wake, &merger->lock);
    }
    enum gfs_err err = merger->err;
    pthread_mutex_unlock(&merger->lock);
    slots_clear(merger, from, to);
    if (busy) {
        clock_sleep_us(bytes * 1000000 / MERGE_BUSY_BYTES_S);
    }
    return err;
}

static size_t extents_count(const struct store_merger *merger)
{
    size_t extents = 0;
    for (size_t slot = 0; slot < STORE_BACKLOG_BLOCKS; slot++) {
        extents += merger->blocks[slot] != NULL ? merger->blocks[slot]->extent_count : 0;
    }
    return extents;
}

/* True if a chunk was added to the family: the tasks would leave it with the old fragments. */
static bool family_grew(struct store_merger *merger)
{
    size_t count = merger->relative_count;
    return merger->copies != merger->store->copies &&
           (relatives_list(merger) != GFS_OK || merger->relative_count > count);
}

static enum gfs_err range_merge(struct store_merger *merger, uint32_t first_block,
                                uint32_t end_block)
{
    enum gfs_err err = relatives_list(merger);
    for (uint32_t block = first_block; block < end_block && err == GFS_OK;
         block += MERGE_STEP_BLOCKS) {
        store_backlog_progress(merger->store->backlog, block);
        err = may_continue(merger->store) ? step_assemble(merger, block) : GFS_ERR_CANCELLED;
    }
    store_backlog_progress(merger->store->backlog, STORE_BACKLOG_NO_BLOCK);
    bool flushes = extents_count(merger) >= MERGE_FLUSH_EXTENTS;
    for (size_t slot = 0; slot < STORE_BACKLOG_BLOCKS && err == GFS_OK;) {
        if (may_continue(merger->store) && !family_grew(merger)) {
            err = step_write(merger, &slot);
        } else {
            err = GFS_ERR_CANCELLED;
        }
    }
    slots_clear(merger, 0, STORE_BACKLOG_BLOCKS);
    return err == GFS_OK && flushes ? store_index_flush(merger->store->index) : err;
}

static void chunk_merge(struct store_merger *merger)
{
    struct store *store = merger->store;
    uint32_t blocks = 0;
    pthread_mutex_lock(&store->table_lock);
    const struct store_entry *entry = store_table_find(&store->table, merger->handle);
    if (entry != NULL && !(entry->flags & (STORE_ENTRY_CORRUPT | STORE_ENTRY_INCOMING))) {
        merger->family = entry->family;
        blocks = (entry->length_bytes + GFS_BLOCK_SIZE_BYTES - 1) >> GFS_BLOCK_SHIFT;
    }
    pthread_mutex_unlock(&store->table_lock);
    enum gfs_err err = GFS_OK;
    for (uint32_t first = 0; first < blocks && err == GFS_OK; first += STORE_BACKLOG_BLOCKS) {
        uint32_t end = first + STORE_BACKLOG_BLOCKS;
        err = range_merge(merger, first, end < blocks ? end : blocks);
    }
}

static void *merger_main(void *arg)
{
    struct store_merger *merger = arg;
    struct store_backlog *backlog = merger->store->backlog;
    uint64_t idle_ms = merger->store->opts.merge_idle_ms;
    uint64_t pause_ms = idle_ms < MERGE_PAUSE_MS ? idle_ms : MERGE_PAUSE_MS;
    uint64_t poll_ms = idle_ms < MERGE_POLL_MS ? idle_ms : MERGE_POLL_MS;
    pthread_setname_np(pthread_self(), "gfs-merge");
    while (!store_backlog_is_closed(backlog)) {
        bool idle = idle_for_ms(merger) >= idle_ms;
        if (store_backlog_take(backlog, idle, pause_ms, poll_ms, &merger->handle)) {
            chunk_merge(merger);
        } else {
            free(merger->members);
            merger->members = NULL;
        }
    }
    return NULL;
}

static void merger_free(struct store_merger *merger)
{
    pthread_mutex_destroy(&merger->lock);
    pthread_cond_destroy(&merger->wake);
    free(merger->members);
    free(merger);
}

enum gfs_err store_merger_start(struct store *store)
{
    if (store->opts.merge_extents == 0) {
        return GFS_OK;
    }
    store->backlog = store_backlog_new(store->opts.merge_extents);
    struct store_merger *merger = store->backlog != NULL ? calloc(1, sizeof(*merger)) : NULL;
    if (merger == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    merger->store = store;
    merger->active_ms = clock_now_us() / 1000;
    pthread_mutex_init(&merger->lock, NULL);
    pthread_cond_init(&merger->wake, NULL);
    if (pthread_create(&merger->thread, NULL, merger_main, merger) != 0) {
        merger_free(merger);
        return GFS_ERR_NO_MEMORY;
    }
    store->merger = merger;
    return GFS_OK;
}

void store_merger_stop(struct store *store)
{
    if (store->merger != NULL) {
        store_backlog_close(store->backlog);
        pthread_join(store->merger->thread, NULL);
        merger_free(store->merger);
        store->merger = NULL;
    }
}
