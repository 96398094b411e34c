/*
 * The sync of a file, and the operations that wait for it. Layer 6.
 *
 * A close that returns before its sync takes the close lock, for which the master makes the opens
 * of other clients wait. That sync releases it. A close whose data the master finds no servers for
 * waits for its sync, or the program would rely on that data and the whole mount would wait for it.
 */
#include <assert.h>
#include <errno.h>

#include "op.h"

#define REPORT_STALL_MS 10000U

enum gfs_err op_set_own_lock(struct gfs_file *file, uint64_t owner, enum gfs_lock_type type,
                             uint32_t wait_ms)
{
    const struct gfs_lock lock = {.struct_size = sizeof(lock),
                                  .type = type,
                                  .flock = true,
                                  .owner = owner};
    return gfs_setlk(file, &lock, wait_ms, NULL);
}

/* ---- the sync ---- */

static void note_result(struct op *op, struct vfs_handle *handle, enum gfs_err err)
{
    const struct vfs_host *host = &op->vfs->host;
    if (err == GFS_OK || handle->sync_err != GFS_OK) {
        return;
    }
    int code = gfs_err_errno(op_refine_error(err));
    bool is_refusal = code == EDQUOT || code == ENOSPC || code == EFBIG || err == GFS_ERR_RETAINED;
    handle->sync_err = is_refusal ? err : GFS_ERR_IO;
    if (host->sync_failed != NULL) {
        host->sync_failed(host->arg, gfs_file_inode(handle->file), gfs_last_error());
    }
}

/* Other files' calls may wait for this one, and nothing else would name it. */
static void note_stall(struct op *op, const struct vfs_handle *handle)
{
    const struct vfs_host *host = &op->vfs->host;
    if (!op->sync.is_reported && loop_now_ms() >= op->began_ms + REPORT_STALL_MS &&
        host->sync_stalled != NULL) {
        op->sync.is_reported = true;
        host->sync_stalled(host->arg, gfs_file_inode(handle->file), gfs_last_error());
    }
}

/* With an mtime, the request also commits the data. */
static void send_deferred(struct op *op)
{
    const struct node_deferred *deferred = &op->sync.deferred;
    struct vfs_handle *handle = (struct vfs_handle *)deferred->handle;
    struct op_call storage;
    struct gfs_call *call = vfs_call_as(op->vfs, deferred->uid, deferred->gid, &storage);
    call->flags = GFS_CALL_NO_SYMLINKS;
    call->file = handle->file;
    struct gfs *fs = op->vfs->fs;
    uint64_t inode = gfs_file_inode(handle->file);
    uint32_t which = deferred->which;
    enum gfs_err err = gfs_setattr_at(fs, inode, "", &deferred->attr, which, &op->attr, call);
    /* A failed write has its own report, and must not cancel a chmod. */
    if (err != GFS_OK && (which & GFS_SET_MTIME)) {
        which &= gfs_sync(handle->file) == GFS_OK ? ~0U : ~(uint32_t)GFS_SET_MTIME;
        err = GFS_OK;
        if (which != 0) {
            err = gfs_setattr_at(fs, inode, "", &deferred->attr, which, &op->attr, call);
        }
    }
    note_result(op, handle, err);
}

static enum gfs_err sync_handles(struct op *op)
{
    uint64_t began_us = clock_now_us();
    struct vfs_handle *handle;
    for (handle = op->sync.handles; handle != NULL; handle = handle->next_synced) {
        if (file_drain_within(handle->file, op->task.is_stalled ? 1 : OP_PATIENCE_MS) != GFS_OK) {
            note_stall(op, handle);
            return GFS_ERR_WOULD_BLOCK;
        }
    }
    if (op->sync.deferred.which & GFS_SET_MTIME) {
        send_deferred(op);
    }
    for (handle = op->sync.handles; handle != NULL; handle = handle->next_synced) {
        note_result(op, handle,
                    file_fsync(handle->file, op->sync.is_data_only, began_us, &op->attr));
    }
    if (op->sync.deferred.which != 0 && !(op->sync.deferred.which & GFS_SET_MTIME)) {
        send_deferred(op);
    }
    /* A lock ends whatever the result. */
    if ((handle = op->sync.append_holder) != NULL) {
        note_result(op, handle,
                    op_set_own_lock(handle->file, GFS_LOCK_OWNER_APPEND, GFS_LOCK_NONE, 0));
    }
    if ((handle = op->sync.close_holder) != NULL) {
        note_result(op, handle,
                    op_set_own_lock(handle->file, GFS_LOCK_OWNER_CLOSE, GFS_LOCK_NONE, 0));
    }
    return GFS_OK;
}

static void handles_synced(struct op *op)
{
    struct node_table *nodes = op->vfs->nodes;
    struct node *node = op->task.node;
    bool has_failed = false;
    assert(op->sync.handles != NULL);
    for (const struct vfs_handle *at = op->sync.handles; at != NULL; at = at->next_synced) {
        has_failed |= at->sync_err != GFS_OK;
    }
    if (op->attr.inode != 0 && !has_failed) {
        node_synced_to(nodes, &op->task, &op->attr);
    }
    bool was_closed = node->sync.closed_at != 0;
    const struct gfs_file *file = op->sync.handles->file;
    node->shown_ctime.change = gfs_change_after_syncs(file, node->shown_ctime.change);
    node_end_sync(nodes, &op->task, gfs_change_after_syncs(file, node->cache.page_change));
    for (struct vfs_handle *handle = op->sync.handles, *next; handle != NULL; handle = next) {
        next = handle->next_synced;
        if (handle->sync_err != GFS_OK) {
            node_keep_error(nodes, &handle->core, handle->sync_err);
            vfs_keep_closers(op->vfs, &handle->closers);
        }
        vfs_forget_closers(op->vfs, &handle->closers);
        if (handle->sync_err != GFS_OK && was_closed) {
            node_note_loss(nodes, node);
            nodes_note_loss_of(nodes, handle->uid);
            vfs_fail_waiting_changes(op->vfs, &handle->uid);
        }
        if (handle->saved != NULL) {
            handle->saved->has_failed |= handle->sync_err != GFS_OK;
            handle->saved->is_unsynced = handle->is_nameless;
        }
        vfs_handle_unref(handle);
    }
    op_complete(op);
}

void op_sync(struct op *op)
{
    struct node *node = op->task.node;
    for (struct node_handle *core = node->handles; core != NULL; core = core->next) {
        struct vfs_handle *handle = (struct vfs_handle *)core;
        if (core->is_unsynced) {
            handle->sync_err = GFS_OK;
            handle->next_synced = op->sync.handles;
            op->sync.handles = handle;
        }
    }
    op->sync.append_holder = (struct vfs_handle *)node->append_holder;
    op->sync.close_holder = (struct vfs_handle *)node->close_holder;
    if (node->deferred != NULL) {
        op->sync.deferred = *node->deferred;
    }
    /* Programs go on to link or rename a new file, and the kernel asks for its attributes first. */
    const struct node_deferred logged = {.which = node->logged.which, .attr = node->attr};
    node->sync.is_shown = node->logged.count > 0 && node_knows_attr(op->vfs->nodes, &op->task) &&
                          inode_add_unsynced(op->sync.handles->file, &node->attr);
    node_overlay(&logged, &node->attr); /* those changes have followed the writes */
    node_begin_sync(op->vfs->nodes, &op->task);
    op->sync.is_data_only = node->sync.is_data_only;
    op->may_stall = true;
    op_work(op, sync_handles, handles_synced);
}

static bool may_sync(const struct vfs_handle *handle)
{
    return (handle->flags & GFS_OPEN_WRITE) != 0 && !handle->is_lost;
}

bool vfs_sync_open_file(struct vfs *vfs, uint64_t inode)
{
    struct node_handle *writer = node_handles_if_unsynced(vfs->nodes, inode);
    while (writer != NULL && !may_sync((struct vfs_handle *)writer)) {
        writer = writer->next;
    }
    const struct node_sync *sync = writer != NULL ? &writer->node->sync : NULL;
    if (sync != NULL &&
        (sync->closed_at == 0 || (sync->is_wanted && sync->closed_sync <= sync->begun))) {
        vfs_handle_mark((struct vfs_handle *)writer, NULL);
        node_close_early(vfs->nodes, writer, false);
    }
    return writer != NULL;
}

/* ---- fsync ---- */

static enum gfs_err sync_changes(struct op *op)
{
    enum gfs_err err = inode_sync_changes(op->vfs->fs);
    return err == GFS_OK ? inode_take_lost_changes(op->vfs->fs) : err;
}

/* Without `async`, no change of names or attributes returns before it is durable. */
static void await_changes(struct op *op, op_step_fn *next)
{
    op->err = GFS_OK;
    if (op->vfs->options.async) {
        op_run(op, NODE_QUERIES, sync_changes, next);
    } else {
        next(op);
    }
}

static void report_errors(struct op *op)
{
    enum gfs_err err = node_take_error(op->vfs->nodes, &op->handle->core, true);
    if ((op_take_lost_changes(op) || op_take_own_loss(op, op->req->inode)) && err == GFS_OK) {
        err = GFS_ERR_IO;
    }
    op_end(op, err != GFS_OK ? err : op->err);
}

static void closes_synced(struct op *op)
{
    await_changes(op, report_errors);
}

void op_end_fsync(struct op *op)
{
    op_wait(op, node_wait_closes, closes_synced);
}

void op_fsync(struct op *op)
{
    vfs_handle_mark(op->handle, NULL);
    node_ask_sync(op->task.node, (op->req->flags & VFS_DATA_ONLY) != 0);
    op_wait(op, node_wait_sync, op_end_fsync);
}

static void report_loss(struct op *op)
{
    /* The attribute that is read before an unmount leaves the report to the mount's other users. */
    enum gfs_err err = op->req->name == NULL ? op_take_loss(op) : GFS_OK;
    op_end(op, err != GFS_OK ? err : op->err);
}

void op_fsyncdir(struct op *op)
{
    await_changes(op, report_loss);
}

/* ---- every close of a descriptor ---- */

static void unlocked(struct op *op)
{
    enum gfs_err err = GFS_OK;
    if (!op->req->is_abandoned) {
        err = node_take_error(op->vfs->nodes, &op->handle->core, op->handle->is_lost);
    }
    if (op->handle->is_lost) {
        err = GFS_ERR_IO;
    }
    op_end(op, err != GFS_OK ? err : op->err);
}

/* As POSIX says, a close ends the process's byte-range locks. */
static enum gfs_err unlock(struct op *op)
{
    const struct gfs_lock lock = {.struct_size = sizeof(lock), .owner = op->req->lock.owner};
    return gfs_setlk(op->handle->file, &lock, 0, NULL);
}

static void begin_unlock(struct op *op)
{
    op_run(op, NODE_QUERIES, unlock, unlocked);
}

static void flushed(struct op *op)
{
    const struct node *node = op->task.node;
    op->err = GFS_OK;
    if (!node->was_locked) {
        unlocked(op);
    } else if (!node->was_locked_exclusively && !op->vfs->options.async) {
        begin_unlock(op);
    } else {
        op_wait(op, node_wait_closes, begin_unlock);
    }
}

static void flush_now(struct op *op)
{
    vfs_handle_mark(op->handle, NULL);
    node_ask_sync(op->task.node, false);
    op_wait(op, node_wait_sync, flushed);
}

static enum gfs_err lock_close(struct op *op)
{
    return op_set_own_lock(op->handle->file, GFS_LOCK_OWNER_CLOSE, GFS_LOCK_EXCLUSIVE, 0);
}

static void close_early(struct op *op, bool is_locked)
{
    vfs_handle_mark(op->handle, NULL);
    node_close_early(op->vfs->nodes, &op->handle->core, is_locked);
    op_note_closer(op);
    flushed(op);
}

/* A master that is only slow does not hold the close up for long. */
static enum gfs_err await_leases(struct op *op)
{
    enum gfs_err err = file_lease_within(op->handle->file, OP_PATIENCE_MS);
    return err == GFS_ERR_WOULD_BLOCK ? GFS_OK : err;
}

static void with_leases(struct op *op, op_step_fn *next)
{
    op->err = file_lease_within(op->handle->file, 0);
    if (op->err == GFS_ERR_WOULD_BLOCK) {
        op_work(op, await_leases, next);
    } else {
        next(op);
    }
}

static void close_with_lock(struct op *op)
{
    if (op->err != GFS_OK) {
        node_hold_close_lock(&op->handle->core);
        flush_now(op);
    } else {
        close_early(op, true);
    }
}

/* The lock comes first: the master refuses it while a snapshot waits, as for one of the leases. */
static void close_locked(struct op *op)
{
    if (op->err != GFS_OK) {
        flush_now(op);
    } else {
        with_leases(op, close_with_lock);
    }
}

static void close_logged(struct op *op)
{
    if (op->err != GFS_OK) {
        flush_now(op);
    } else if (op->task.node->logged.count == 0) { /* the log was sent meanwhile */
        op_work(op, lock_close, close_locked);
    } else { /* others must recall its directory to open it */
        close_early(op, false);
    }
}

static void flush_early(struct op *op)
{
    struct node *node = op->task.node;
    if (!node->sync.is_wanted) {
        flushed(op);
    } else if (node->logged.count == 0) {
        op_work(op, lock_close, close_locked);
    } else {
        with_leases(op, close_logged);
    }
}

void op_flush(struct op *op)
{
    const struct node_sync *sync = &op->task.node->sync;
    struct vfs_handle *handle = op->handle;
    handle->is_owner_process |= handle->lock_owner == op->req->lock.owner;
    handle->closed_at = handle->lock_owner != 0 && !handle->is_owner_process ? op->task.ticket : 0;
    handle->closed_ms = op->began_ms;
    op_forget_holder(op);
    if (!(handle->flags & GFS_OPEN_WRITE) ||
        (!sync->is_wanted && !sync->is_running && !sync->has_failed && !sync->is_data_only)) {
        flushed(op);
    } else if (op->vfs->options.async_close && !sync->has_failed) {
        op_queue(op, NODE_CHANGES, flush_early);
    } else {
        flush_now(op);
    }
}

/* ---- shared mappings ---- */

static void written_back(struct op *op)
{
    op_wait(op, node_wait_sync, op->afterwards);
}

/* The kernel writes dirty pages only if it is told to drop all. */
void op_write_back(struct op *op, op_step_fn *next)
{
    op->afterwards = next;
    if (!node_write_back(op->vfs->nodes, op->task.node)) {
        written_back(op);
    } else {
        op_wait(op, node_wait_drop, written_back);
    }
}
