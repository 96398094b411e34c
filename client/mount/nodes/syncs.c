/*
 * A node's handles, its unsynced data and their errors. Layer 5.
 *
 *   clean --write--> wanted --pause, age, a waiter or lack of memory--> running --> clean
 *
 * A file with changes in the log is not synced at its close, but with the next request of the log.
 * So many small files share each packet and each commit.
 *
 * sync(2) never reaches a FUSE daemon, so no data may depend on it.
 */
#include "table.h"

#define PAUSE_MS       50U   /* without a write */
#define AGE_MS         1000U /* a sync stalls a stream of writes, so it is not more frequent */
#define APPEND_AGE_MS  50U   /* other mounts may be waiting for the append lock */
#define FULL_MS        2000U /* after which the memory is taken to belong to unavailable files */
#define FILE_MAX_BYTES (26U << 20) /* libgfs's widest write window */

void node_add_handle(struct node_table *table, struct node_handle *handle, uint64_t inode)
{
    handle->node = node_ref(table, inode);
    handle->node->mappable_count += handle->may_be_mapped;
    DL_APPEND(handle->node->handles, handle);
}

void node_sync_now(struct node_table *table, struct node *node)
{
    node->sync.latest_ms = node->sync.due_ms = 0;
    node_touch(table, node);
}

static void sync_closed(struct node_table *table, struct node *node)
{
    /* Whoever waits for an earlier close of it also waits for this one. */
    if (node->logged.count == 0 || node->sync.closed_at == 0 || node->sync.is_running) {
        node_sync_now(table, node);
    }
}

void node_release_handle(struct node_table *table, struct node_handle *handle)
{
    struct node *node = handle->node;
    node->mappable_count -= handle->may_be_mapped;
    handle->may_be_mapped = false;
    if (node->creator == handle) {
        node->creator = NULL;
    }
    if (handle->is_unsynced) {
        sync_closed(table, node);
    }
}

void node_remove_handle(struct node_table *table, struct node_handle *handle)
{
    struct node *node = handle->node;
    assert(!handle->is_unsynced && !handle->may_be_mapped);
    assert(node->append_holder != handle && node->close_holder != handle);
    DL_DELETE(node->handles, handle);
    if (node->handles == NULL) {
        node->was_locked = node->was_locked_exclusively = node->sync.has_failed = false;
    }
    node_unref(table, node);
}

void node_note_maker(struct node_table *table, const struct node_task *task, uint64_t dir)
{
    node_find(table, dir)->maker = task->thread;
}

void node_note_creator(const struct node_table *table, struct node_handle *handle)
{
    handle->node->creator = handle;
    handle->node->created_ms = table->now_ms;
}

void node_note_lock(struct node *node, enum gfs_lock_type type)
{
    node->was_locked |= type != GFS_LOCK_NONE;
    node->was_locked_exclusively |= type == GFS_LOCK_EXCLUSIVE;
}

/* ---- memory ---- */

void node_add_memory(struct node_table *table, struct node *node, int64_t bytes)
{
    assert(bytes >= 0 || node->sync.memory_bytes >= (uint64_t)-bytes);
    node->sync.memory_bytes += (uint64_t)bytes;
    table->memory_bytes += (uint64_t)bytes;
}

bool node_may_take_memory(struct node_table *table, const struct node_task *task)
{
    if (task == table->memory_waiting &&
        (table->memory_bytes == 0 ||
         table->memory_bytes + task->memory_bytes <= table->memory_max_bytes)) {
        table->full_ms = 0;
        return true;
    }
    if (table->full_ms == 0) {
        table->full_ms = table->now_ms;
        while (table->timed != NULL) {
            node_touch(table, table->timed);
        }
    }
    return nodes_is_due(table, table->full_ms + FULL_MS) && task->node->sync.memory_bytes == 0;
}

/* ---- syncs ---- */

void node_mark_unsynced(struct node_table *table, struct node_handle *handle,
                        struct node_task *task)
{
    struct node *node = handle->node;
    struct node_sync *sync = &node->sync;
    if (task != NULL && task->memory_bytes > 0) {
        /* libgfs buffers at least a block. */
        uint64_t added_bytes =
            task->memory_bytes - (sync->dirty_bytes > 0 ? GFS_BLOCK_SIZE_BYTES : 0);
        added_bytes = min_u64(added_bytes, FILE_MAX_BYTES - sync->dirty_bytes);
        sync->dirty_bytes += added_bytes;
        node_add_memory(table, node, (int64_t)added_bytes - (int64_t)task->memory_bytes);
        task->memory_bytes = 0;
    }
    if (!sync->is_wanted) {
        sync->latest_ms = table->now_ms + AGE_MS;
    }
    handle->is_unsynced = sync->is_wanted = true;
    sync->due_ms = min_u64(table->now_ms + PAUSE_MS, sync->latest_ms);
    node_touch(table, node);
}

void node_hold_append_lock(struct node_table *table, struct node_handle *handle)
{
    struct node_sync *sync = &handle->node->sync;
    assert(handle->is_unsynced && handle->node->append_holder == NULL);
    handle->node->append_holder = handle;
    sync->latest_ms = table->now_ms + APPEND_AGE_MS;
    sync->due_ms = min_u64(sync->due_ms, sync->latest_ms);
}

void node_hold_close_lock(struct node_handle *handle)
{
    assert(handle->node->close_holder == NULL);
    handle->node->close_holder = handle;
}

void node_close_early(struct node_table *table, struct node_handle *handle, bool locked)
{
    struct node *node = handle->node;
    struct node_sync *sync = &node->sync;
    node_mark_unsynced(table, handle, NULL);
    if (locked) {
        node_hold_close_lock(handle);
    }
    sync->closed_sync = sync->begun + 1;
    if (sync->closed_at == 0) {
        sync->closed_at = ++table->clock;
        DL_APPEND2(table->closed, node, sync.prev, sync.next);
    }
    sync_closed(table, node);
}

struct node_handle *node_handles_if_unsynced(struct node_table *table, uint64_t inode)
{
    const struct node *node = node_find(table, inode);
    return node != NULL && (node->sync.is_wanted || node->sync.is_running) ? node->handles : NULL;
}

/* A new file is soon closed, which would then cost another request. */
void node_ask_sync(struct node *node, bool data_only)
{
    node->sync.wants_data = true;
    node->sync.wants_times |= !data_only || node->creator != NULL;
}

bool node_next_sync(struct node_table *table, struct node *node, struct node_effect *ret_effect)
{
    const struct node_sync *sync = &node->sync;
    if (!sync->is_wanted || node->running[NODE_CHANGES] > 0) {
        return false;
    }
    bool needs_memory = table->memory_waiting != NULL && table->full_ms != 0;
    if (!needs_memory && !node_is_due(table, node, sync->due_ms)) {
        return false;
    }
    *ret_effect = (struct node_effect){.kind = NODE_SYNC, .node = node};
    return true;
}

void node_begin_sync(struct node_table *table, struct node_task *task)
{
    struct node *node = task->node;
    struct node_sync *sync = &node->sync;
    assert(sync->is_wanted && !sync->is_running && node->running[NODE_CHANGES] == 0);
    task->queue = NODE_CHANGES;
    task->has_place = true;
    node->running[NODE_CHANGES]++;
    sync->is_data_only = sync->wants_data && !sync->wants_times;
    sync->is_wanted = sync->wants_data = sync->wants_times = false;
    sync->is_running = true;
    sync->begun++;
    sync->running_bytes = sync->dirty_bytes;
    sync->dirty_bytes = 0;
    for (struct node_handle *handle = node->handles; handle != NULL; handle = handle->next) {
        handle->is_unsynced = false;
    }
}

void node_end_sync(struct node_table *table, struct node_task *task, uint64_t own_change)
{
    struct node *node = task->node;
    struct node_sync *sync = &node->sync;
    assert(sync->is_running);
    sync->is_running = false;
    sync->ended++;
    node_add_memory(table, node, -(int64_t)sync->running_bytes);
    node->append_holder = node->close_holder = NULL;
    node->cache.page_change = own_change;
    free(node->deferred);
    node->deferred = NULL;
    if (!task->keeps_attr) {
        nodes_stamp(table, node->inode, NULL);
    }
    /* Without a commit, no invalidation follows for what the kernel has cached meanwhile. */
    if (!task->keeps_attr && sync->is_crossed) {
        node_drop_pages(table, node, 0);
    }
    sync->is_crossed &= sync->is_wanted;
    if (sync->closed_at != 0 && sync->ended >= sync->closed_sync) {
        DL_DELETE2(table->closed, node, sync.prev, sync.next);
        sync->closed_at = 0;
    }
    node_touch(table, node);
}

/* ---- errors ---- */

void node_keep_error(struct node_table *table, struct node_handle *handle, enum gfs_err err)
{
    struct node *node = handle->node;
    handle->error = node->error = err;
    node->sync.has_failed = true;
    node->cache.page_change = 0; /* the pages have data that may be lost */
    node_want(table, node, true, NODE_NO_PAGES);
}

enum gfs_err node_take_error(struct node_table *table, struct node_handle *handle, bool of_file)
{
    enum gfs_err err = handle->error == GFS_OK && of_file ? handle->node->error : handle->error;
    if (err != GFS_OK) {
        handle->error = GFS_OK;
        node_clear_error(table, handle->node);
    }
    return err;
}

void node_note_loss(struct node_table *table, struct node *node)
{
    if (node->error == GFS_OK) {
        node->error = GFS_ERR_IO;
    }
    if (node->loss_copy == NULL) {
        node->loss_copy = nodes_copy(table, SAVED_LOSS, node->inode, NULL);
    }
    table->loss_count += !node->has_loss;
    node->has_loss = table->has_new_loss = true;
}

bool node_has_loss(struct node_table *table, uint64_t inode)
{
    const struct node *node = node_find(table, inode);
    return node != NULL && node->has_loss;
}

void node_clear_error(struct node_table *table, struct node *node)
{
    assert(table->loss_count >= node->has_loss);
    table->loss_count -= node->has_loss;
    table->has_new_loss &= table->loss_count > 0;
    node->has_loss = false;
    node->error = GFS_OK;
    nodes_drop_copy(table, &node->loss_copy);
}

enum gfs_err nodes_take_loss(struct node_table *table)
{
    enum gfs_err err = table->has_new_loss ? GFS_ERR_IO : GFS_OK;
    table->has_new_loss = false;
    return err;
}
