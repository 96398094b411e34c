/* The store's state as its callers and its threads see it: submitting, asking, failing. Opening:
 * store_open.c; writes: store_commit.c; reads: store_read.c; space: store_keeper.c. */
#include "store.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "store_impl.h"

void store_chunk_from_entry(const struct store_entry *entry, struct store_chunk *ret_chunk)
{
    *ret_chunk = (struct store_chunk){
        .handle = entry->handle,
        .version = entry->version,
        .length_bytes = entry->length_bytes,
        .serial = entry->serial,
        .family = entry->family,
        .corrupt = entry->flags & STORE_ENTRY_CORRUPT,
        .appended = entry->flags & STORE_ENTRY_APPENDED,
        .incoming = entry->flags & STORE_ENTRY_INCOMING,
    };
}

/* ---- failing --------------------------------------------------------------------------------- */

void store_fail(struct store *store, enum gfs_err err)
{
    if (err == GFS_OK || store->failed)
        return;
    store->failure = err;
    store->failed = true;
}

bool store_err_passes(enum gfs_err err)
{
    return err == GFS_ERR_NO_SPACE || err == GFS_ERR_NO_FILES || err == GFS_ERR_NO_MEMORY;
}

enum gfs_err store_lack(struct store *store, enum gfs_err err)
{
    if (err == GFS_ERR_NO_SPACE)
        store->full = true;
    if (err == GFS_OK || store_err_passes(err))
        return err;
    store_fail(store, err);
    return GFS_ERR_IO;
}

struct store_damage store_damage(const struct store *store)
{
    return store->damage;
}

void store_rebuild_mark(const struct store *store)
{
    char path[STORE_PATH_MAX + 16];
    snprintf(path, sizeof(path), "%s/" STORE_REBUILD_NAME, store->path);
    int fd = open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0644);
    if (fd >= 0)
        close(fd);
    /* Should that fail too, the index is found damaged once more, and marked again. */
    enum gfs_err err = store_dir_sync(store->path);
    (void)err;
}

/* Also rebuild after a lost page: LevelDB may have compacted incomplete data. */
void store_fail_index(struct store *store, enum gfs_err err)
{
    store_fail(store, err);
    if (err == GFS_ERR_CORRUPT || store_index_is_lost(store->index))
        store_rebuild_mark(store);
}

enum gfs_err store_index_unread(struct store *store, enum gfs_err err)
{
    if (store_err_passes(err))
        return err;
    store_fail_index(store, err);
    return GFS_ERR_IO;
}

/* ---- queue ----------------------------------------------------------------------------------- */

/* Window entries come from another server: reject any whose record would not decode. */
static bool window_is_sane(const struct store_mutation *mutation)
{
    bool sane = mutation->window_count <= STORE_WINDOW_MAX;
    for (size_t i = 0; sane && i < mutation->window_count; i++)
        sane = mutation->window[i].offset_bytes < GFS_CHUNK_SIZE_MAX_BYTES &&
               mutation->window[i].length_bytes <=
                   GFS_CHUNK_SIZE_MAX_BYTES - mutation->window[i].offset_bytes;
    return sane;
}

static bool build_is_sane(const struct store_mutation *mutation)
{
    const struct store_build *build = mutation->build;
    uint64_t bytes = 0;
    /* Two records come on top of the pieces. */
    if (mutation->op != STORE_OP_REPAIR || mutation->piece_count + 2 > STORE_PIECES_MAX ||
        build->length_bytes > GFS_CHUNK_SIZE_MAX_BYTES) {
        return false;
    }
    for (size_t i = 0; i < mutation->piece_count; i++) {
        uint32_t length = mutation->pieces[i].length_bytes;
        if (length == 0 || length > GFS_BLOCK_SIZE_BYTES ||
            build->blocks[i] >= GFS_CHUNK_SIZE_MAX_BYTES / GFS_BLOCK_SIZE_BYTES) {
            return false;
        }
        bytes += length;
    }
    return bytes == mutation->length_bytes;
}

static enum gfs_err mutation_check(const struct store_mutation *mutation)
{
    if (mutation->build != NULL)
        return build_is_sane(mutation) ? GFS_OK : GFS_ERR_INVAL;
    if (!window_is_sane(mutation))
        return GFS_ERR_INVAL;
    if (mutation->op == STORE_OP_SET_VERSION && mutation->truncate &&
        mutation->length_bytes > GFS_CHUNK_SIZE_MAX_BYTES)
        return GFS_ERR_INVAL;
    if (mutation->op == STORE_OP_SEAL || mutation->op == STORE_OP_ADOPT)
        return mutation->length_bytes <= GFS_CHUNK_SIZE_MAX_BYTES ? GFS_OK : GFS_ERR_INVAL;
    if (mutation->op == STORE_OP_REPAIR && mutation->piece_count == 0)
        return GFS_OK;
    if (mutation->op != STORE_OP_WRITE && mutation->op != STORE_OP_REPAIR)
        return GFS_OK;
    uint64_t end = (uint64_t)mutation->offset_bytes + mutation->length_bytes;
    if (mutation->piece_count == 0 ||
        mutation->piece_count + mutation->window_count > STORE_PIECES_MAX ||
        end > GFS_CHUNK_SIZE_MAX_BYTES)
        return GFS_ERR_INVAL;
    uint64_t at = mutation->offset_bytes;
    for (size_t i = 0; i < mutation->piece_count; i++) {
        uint32_t length = mutation->pieces[i].length_bytes;
        if (length == 0 || length > GFS_BLOCK_SIZE_BYTES - at % GFS_BLOCK_SIZE_BYTES)
            return GFS_ERR_INVAL;
        at += length;
    }
    return at == end ? GFS_OK : GFS_ERR_INVAL;
}

/* Counts the bytes logged since the last check of free space: much is written in a second. Read
 * looked_logged first: bytes_logged only grows, so the difference cannot underflow. */
static bool free_is_above(const struct store *store, uint64_t bytes)
{
    uint64_t looked_bytes = store->looked_logged;
    uint64_t since_bytes = store->bytes_logged - looked_bytes;
    return store->free_bytes >= since_bytes + bytes;
}

static bool has_free(const struct store *store, uint64_t bytes)
{
    return !store->full && free_is_above(store, store->opts.free_min_bytes + bytes);
}

bool store_has_room(const struct store *store, bool use_reserve)
{
    return use_reserve ? free_is_above(store, store->opts.free_min_bytes / 2) : has_free(store, 0);
}

uint64_t store_bulk_bytes(const struct store *store)
{
    uint64_t bytes = store->opts.bulk_bytes;
    /* Two commits may be in progress, each in a log and in a table. */
    bool fits = has_free(store, 4 * store_plan_bulk_max_bytes(bytes, false));
    return store->opts.sync && !store->failed && fits ? bytes : 0;
}

enum gfs_err store_submit(struct store *store, struct store_mutation *mutation)
{
    enum gfs_err err = mutation_check(mutation);
    if (err != GFS_OK)
        return err;
    bool write = mutation->op == STORE_OP_WRITE || mutation->op == STORE_OP_REPAIR;
    if (store->failed)
        return GFS_ERR_IO;
    bool use_reserve = mutation->build != NULL && mutation->build->use_reserve;
    bool needs_room =
        write ? !use_reserve || mutation->length_bytes > 0 : mutation->op == STORE_OP_RECEIVE;
    if (needs_room && !store_has_room(store, use_reserve))
        return GFS_ERR_READ_ONLY;
    uint64_t bytes = (write ? mutation->length_bytes : 0) + sizeof(*mutation);
    mutation->next = NULL;
    if (mutation->op == STORE_OP_DELETE || (use_reserve && !has_free(store, 0))) {
        store->needs_reserve = true;
    }
    pthread_mutex_lock(&store->queue_lock);
    if (store->queue_bytes > 0 && store->queue_bytes + bytes > store->opts.queue_max_bytes) {
        pthread_mutex_unlock(&store->queue_lock);
        return GFS_ERR_BUSY;
    }
    store->queue_bytes += bytes;
    store->submitted_count++;
    *store->queue_tail = mutation;
    store->queue_tail = &mutation->next;
    if (write)
        store->bytes_user += mutation->length_bytes;
    pthread_mutex_unlock(&store->queue_lock);
    pthread_cond_signal(&store->queue_wake);
    return GFS_OK;
}

void store_tasks_submit(struct store *store, struct store_task *first)
{
    pthread_mutex_lock(&store->queue_lock);
    *store->task_tail = first;
    while (*store->task_tail != NULL) {
        store->task_tail = &(*store->task_tail)->next;
    }
    pthread_cond_signal(&store->queue_wake);
    pthread_mutex_unlock(&store->queue_lock);
}

void store_task_submit(struct store *store, struct store_task *task)
{
    task->next = NULL;
    store_tasks_submit(store, task);
}

static void mark_done(struct store_task *task, enum gfs_err err)
{
    free(task);
}

/* A task that a caller waits for. */
struct marking {
    struct store_task task;
    bool done;
    enum gfs_err err;
};

static void marking_done(struct store_task *task, enum gfs_err err)
{
    struct marking *marking = (struct marking *)task;
    struct store *store = task->arg;
    pthread_mutex_lock(&store->queue_lock);
    marking->done = true;
    marking->err = err;
    pthread_cond_broadcast(&store->synced);
    pthread_mutex_unlock(&store->queue_lock);
}

static enum gfs_err task_wait(struct store *store, struct store_task task)
{
    struct marking marking = {.task = task};
    marking.task.done = marking_done;
    marking.task.arg = store;
    store_task_submit(store, &marking.task);
    pthread_mutex_lock(&store->queue_lock);
    while (!marking.done)
        pthread_cond_wait(&store->synced, &store->queue_lock);
    pthread_mutex_unlock(&store->queue_lock);
    return marking.err;
}

void store_mark_corrupt(struct store *store, uint64_t handle)
{
    (void)task_wait(store, (struct store_task){.kind = STORE_TASK_STATE,
                                               .handle = handle,
                                               .corrupt = true});
}

enum gfs_err store_index_mend_wait(struct store *store)
{
    if (store_index_write_err(store->index) == GFS_OK) {
        return GFS_OK;
    }
    return task_wait(store, (struct store_task){.kind = STORE_TASK_NOTHING});
}

/* A corruption mark that nobody waits for. */
static struct store_task *mark_new(uint64_t handle)
{
    struct store_task *task = malloc(sizeof(*task));
    if (task != NULL)
        *task = (struct store_task){.kind = STORE_TASK_STATE,
                                    .handle = handle,
                                    .corrupt = true,
                                    .done = mark_done};
    return task;
}

/* Tasks are done in order: it is enough to wait for the last. */
void store_mark_all_corrupt(struct store *store, const uint64_t *handles, size_t count)
{
    struct store_task *task;
    for (size_t i = 0; i + 1 < count && (task = mark_new(handles[i])) != NULL; i++)
        store_task_submit(store, task);
    if (count > 0)
        store_mark_corrupt(store, handles[count - 1]);
}

void store_marks_write_down(struct store *store)
{
    for (size_t i = 0; i < store->recovered_count; i++) {
        struct store_task *task = mark_new(store->recovered[i]);
        if (task == NULL)
            break; /* recovery finds them again as long as the index says so */
        *store->task_tail = task;
        store->task_tail = &task->next;
    }
    free(store->recovered);
    store->recovered = NULL;
    store->recovered_count = 0;
}

void store_hold_settled(struct store *store, bool hold)
{
    store->settled_held = hold;
}

enum gfs_err store_sync(struct store *store)
{
    pthread_mutex_lock(&store->queue_lock);
    uint64_t upto = store->submitted_count;
    store->sync_waiters++;
    pthread_cond_signal(&store->queue_wake);
    while (store->completed_count < upto)
        pthread_cond_wait(&store->synced, &store->queue_lock);
    store->sync_waiters--;
    pthread_mutex_unlock(&store->queue_lock);
    return store->failed ? GFS_ERR_IO : GFS_OK;
}

/* ---- asking ---------------------------------------------------------------------------------- */

static int doubt_order(const void *key, const void *element)
{
    uint64_t handle = *(const uint64_t *)key;
    const struct store_doubt *doubt = element;
    return handle < doubt->handle ? -1 : handle > doubt->handle;
}

/* A version set since ends the doubt: the replicas were reconciled. */
static bool is_unsettled(const struct store *store, const struct store_entry *entry)
{
    const struct store_doubt *doubt =
        store->doubt_count > 0 ? bsearch(&entry->handle, store->doubts, store->doubt_count,
                                         sizeof(*store->doubts), doubt_order)
                               : NULL;
    return doubt != NULL && doubt->version == entry->version;
}

enum gfs_err store_chunk_get(struct store *store, uint64_t handle, struct store_chunk *ret_chunk)
{
    pthread_mutex_lock(&store->table_lock);
    const struct store_entry *entry = store_table_find(&store->table, handle);
    if (entry != NULL) {
        store_chunk_from_entry(entry, ret_chunk);
        ret_chunk->unsettled = is_unsettled(store, entry);
    }
    pthread_mutex_unlock(&store->table_lock);
    return entry != NULL ? GFS_OK : GFS_ERR_NO_CHUNK;
}

uint64_t store_relative(struct store *store, uint64_t family, uint64_t handle)
{
    pthread_mutex_lock(&store->table_lock);
    uint64_t relative = store_table_relative(&store->table, family, handle);
    pthread_mutex_unlock(&store->table_lock);
    return relative;
}

size_t store_list(struct store *store, uint64_t from, struct store_chunk *ret_chunks, size_t max)
{
    size_t count = 0;
    pthread_mutex_lock(&store->table_lock);
    while (count < max) {
        const struct store_entry *entry = store_table_at_least(&store->table, from);
        if (entry == NULL)
            break;
        store_chunk_from_entry(entry, &ret_chunks[count]);
        ret_chunks[count++].unsettled = is_unsettled(store, entry);
        if (entry->handle == UINT64_MAX)
            break;
        from = entry->handle + 1;
    }
    pthread_mutex_unlock(&store->table_lock);
    return count;
}

void store_stat(struct store *store, struct store_stat *ret_stat)
{
    bool failed = store->failed;
    pthread_mutex_lock(&store->queue_lock);
    uint64_t submitted = store->submitted_count;
    uint64_t completed = store->completed_count;
    pthread_mutex_unlock(&store->queue_lock);
    *ret_stat = (struct store_stat){
        .capacity_bytes = store->capacity_bytes,
        .free_bytes = store->free_bytes,
        .used_bytes = store->used_bytes,
        .chunk_count = store->chunk_count,
        .commits = store->commit_times.count,
        .bulk_commits = store->bulk_commits,
        .commits_us = store->commit_times.sum_us,
        .bytes_user = store->bytes_user,
        .submitted = submitted,
        .completed = completed,
        .read_only = failed || store->full,
        .failed = failed,
        .failure = store->failure,
        .merged_bytes = store->merged_bytes,
        .lost_pages = kv_fault_count(),
        .open_databases = store_log_open_count(&store->log),
        .late_databases = store->late_databases,
        .late_chunks = store->late_chunks,
    };
}

const struct metrics_times *store_commit_times(const struct store *store)
{
    return &store->commit_times;
}

/* ---- what the threads share ---------------------------------------------------------------- */

void store_db_count(struct store_db *db, struct store_choice_db *ret_count)
{
    *ret_count = (struct store_choice_db){
        .live_bytes = (int64_t)__atomic_load_n(&db->live_bytes, __ATOMIC_RELAXED),
        .shared_bytes = __atomic_load_n(&db->shared_bytes, __ATOMIC_RELAXED),
        .total_bytes = __atomic_load_n(&db->total_bytes, __ATOMIC_RELAXED),
        .overhead_bytes = db->overhead_bytes,
        .aside = !store_db_is_usable(db),
    };
}

void store_counters_refresh(struct store *store, uint64_t from_seq)
{
    const struct store_set *set = store->log.set;
    uint64_t used = store->used_bytes;
    for (size_t i = set->count; i-- > 0 && set->dbs[i]->first_seq >= from_seq;) {
        struct store_choice_db count;
        store_db_count(set->dbs[i], &count);
        used -= set->dbs[i]->used_bytes;
        set->dbs[i]->used_bytes = store_choice_live(&count);
        used += set->dbs[i]->used_bytes;
    }
    store->used_bytes = used;
    store->chunk_count = store->table.count;
}

void store_crowd_add(void *arg, uint64_t handle, uint32_t block)
{
    struct store *store = arg;
    if (store->crowded_count < STORE_CROWDED_MAX)
        store->crowded[store->crowded_count++] =
            (struct store_crowd){.handle = handle, .block = block};
}

enum gfs_err store_watermark_advance(struct store *store)
{
    uint64_t seq = store->applied_seq;
    uint64_t bytes = store->bytes_logged;
    if (seq == store->watermark_seq)
        return GFS_OK;
    enum gfs_err err = store_index_advance(store->index, seq);
    if (err != GFS_OK)
        return err;
    store->watermark_seq = seq;
    store->watermark_bytes = bytes;
    return GFS_OK;
}

enum gfs_err store_space_refresh(struct store *store)
{
    struct store_space space;
    uint64_t logged = store->bytes_logged;
    enum gfs_err err = store_reserve_space(&store->reserve, &space);
    if (err != GFS_OK)
        return err;
    store->capacity_bytes = space.capacity_bytes;
    store->available_bytes = space.available_bytes;
    store->free_bytes = space.available_bytes + space.held_bytes;
    store->looked_logged = logged;
    store->full = store->free_bytes < store->opts.free_min_bytes;
    return GFS_OK;
}

struct store_set *store_set_pin(struct store *store)
{
    pthread_rwlock_rdlock(&store->publish);
    struct store_set *set = store_log_pin(&store->log);
    pthread_rwlock_unlock(&store->publish);
    return set;
}

bool store_is_low(const struct store *store)
{
    return store->free_bytes / 2 < store->opts.free_min_bytes;
}

bool store_is_stopping(struct store *store)
{
    pthread_mutex_lock(&store->queue_lock);
    bool stop = store->keeper_stopping;
    pthread_mutex_unlock(&store->queue_lock);
    return stop || store->failed;
}

enum gfs_err store_settled_put(struct store *store, uint64_t upto_seq)
{
    struct kv_batch *batch = kv_batch_new();
    if (batch == NULL)
        return GFS_ERR_NO_MEMORY;
    store_index_put_settled(batch, upto_seq);
    enum gfs_err err = store_index_write(store->index, batch);
    kv_batch_free(batch);
    if (err == GFS_OK)
        store->settled_seq = upto_seq;
    return err;
}
