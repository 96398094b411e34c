/*
 * Sends the log of changes in delegated directories, and makes other operations wait for it.
 * Layer 6. docs/internals/delegations.md.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <utlist.h>

#include "op.h"

/* ---- sending ---- */

static void free_ended(struct vfs *vfs)
{
    struct node_log *log = &vfs->nodes->log;
    for (struct node_change *change = log->ended, *next; change != NULL; change = next) {
        next = change->next;
        struct vfs_handle *handle = (struct vfs_handle *)change->handle;
        if (handle != NULL) {
            handle->is_nameless = false;
            handle->is_lost |= change->is_lost;
            const struct node_sync *sync = &handle->core.node->sync;
            if (handle->saved != NULL && !sync->is_wanted && !sync->is_running) {
                handle->saved->is_unsynced = false;
            }
            vfs_handle_unref(handle);
        }
        free(change);
    }
    log->ended = NULL;
    vfs_drop_stale_spares(vfs);
}

void vfs_end_writeback(struct vfs *vfs)
{
    struct node_log *log = &vfs->nodes->log;
    if (log->count == 0 && !log->is_sending) {
        nodes_lose_log(vfs->nodes); /* the end of the session returns the delegations */
        log->returns_all = false;
        free_ended(vfs);
    }
    log->due_ms = 0;
}

static enum gfs_err report_loss(struct op *op)
{
    inode_note_lost_changes(op->vfs->fs, op->write_back.lost_count, op->why != NULL ? op->why : "");
    return GFS_OK;
}

static void end_batch(struct op *op)
{
    free_ended(op->vfs);
    free(op->write_back.batch);
    op_end(op, GFS_OK);
}

static void drop_log(struct op *op)
{
    if (op->vfs->nodes->log.count > 0) {
        vfs_fail_waiting_changes(op->vfs, NULL);
    }
    vfs_end_changers(op->vfs, true);
    if (nodes_lose_log(op->vfs->nodes)) {
        nodes_invalidate(op->vfs->nodes, &(struct gfs_invalidation){.data = true}, 0);
    }
    end_batch(op);
}

/* Waiters must find the loss reported. No change is added meanwhile. */
static void lose(struct op *op, uint32_t count, const char *why, op_step_fn *next)
{
    op->write_back.lost_count = count;
    if (why != op->why) {
        free(op->why);
        op->why = strdup(why);
    }
    op->vfs->nodes->log.is_sending = true;
    nodes_return_all(op->vfs->nodes);
    op_work_in(op, VFS_WRITEBACK, report_loss, next);
}

static void sent(struct op *op)
{
    struct node_table *nodes = op->vfs->nodes;
    const struct inode_batch *batch = op->write_back.batch;
    bool has_expired = op->err == GFS_ERR_SESSION_EXPIRED;
    bool is_refused = op->err != GFS_OK && !has_expired &&
                      gfs_err_class(op->err) != GFS_ERR_CLASS_RETRY && !masters_is_fault(op->err);
    if (op->err == GFS_OK) {
        nodes_end_batch(nodes, &op->task, batch);
        vfs_end_changers(op->vfs, false);
        for (size_t i = 0; i < batch->granted_count; i++) {
            op->vfs->list_ahead(op->vfs, batch->granted[i].inode);
        }
    } else {
        nodes_fail_batch(nodes, is_refused);
    }
    if (nodes->log.has_cancelled && nodes->log.count == 0) {
        drop_log(op);
        return;
    }
    /* If it has asked for directories, that may be all that was refused. */
    if (!has_expired && batch->refusal[0] == '\0' && (!is_refused || batch->wanted_count > 0)) {
        end_batch(op);
    } else if (nodes->log.count > 0) {
        lose(op, nodes->log.count, op->err == GFS_OK ? batch->refusal : op->why, drop_log);
    } else {
        nodes_lose_log(nodes);
        nodes->log.returns_all = false;
        end_batch(op);
    }
}

static enum gfs_err send_batch(struct op *op)
{
    struct inode_batch *batch = op->write_back.batch;
    enum gfs_err err = inode_write_back(op->vfs->fs, batch);
    /* A removed file must not stay open at the master. */
    for (size_t i = 0; i < batch->change_count; i++) {
        const struct node_change *change =
            container_of(batch->changes[i], struct node_change, what);
        if (change->replaced != NULL ||
            (change->what.type == GFS_MSG_REMOVE && change->what.attr.nlink == 1)) {
            const struct node *removed =
                change->replaced != NULL ? change->replaced : change->target;
            inode_return_delegations(op->vfs->fs, removed->inode);
        }
    }
    return err;
}

static void closes_synced(struct op *op)
{
    uint32_t cancelled = nodes_cancel_changes(op->vfs->nodes);
    if (cancelled > 0) {
        vfs_end_changers(op->vfs, false);
        lose(op, cancelled, "the data of an earlier file is lost", closes_synced);
    } else {
        node_task_renew(op->vfs->nodes, &op->task);
        op_work_in(op, VFS_WRITEBACK, send_batch, sent);
    }
}

void op_write_back_log(struct op *op)
{
    op->write_back.batch = need_memory(sizeof(*op->write_back.batch));
    nodes_begin_batch(op->vfs->nodes, op->write_back.batch);
    if (op->write_back.batch->change_count + op->write_back.batch->returned_count > 0 ||
        op->write_back.batch->returns_all) {
        op_wait(op, node_wait_closes, closes_synced);
    } else {
        closes_synced(op);
    }
}

/* ---- waiting ---- */

/* What it does must become durable after all earlier changes and closed files. */
static bool is_ordered(const struct op *op)
{
    const struct vfs_op *req = op->req;
    switch (req->type) {
    case VFS_OPEN:
        return (req->flags & O_ACCMODE) != O_RDONLY;
    case VFS_SETLK:
        return req->lock.type == GFS_LOCK_NONE ||
               (req->lock.type == GFS_LOCK_SHARED && op->task.node->was_locked_exclusively);
    case VFS_FLUSH:
    case VFS_FSYNC:
    case VFS_FSYNCDIR:
    case VFS_STATFS:
        return true;
    default:
        return (op->flags & OP_CHANGE) == OP_CHANGE;
    }
}

/* The last change that the master must have before it can answer a query. */
static uint64_t needed_change(const struct op *op)
{
    const struct node *node = op->task.node;
    uint64_t made_at = node->delegation != NULL ? node->delegation->made_at : 0;
    switch (op->req->type) {
    case VFS_LOOKUP:
        return max_u64(made_at, node_last_change_of(op->vfs->nodes, node, op->req->name));
    case VFS_OPEN:
    case VFS_READDIR:
    case VFS_ACCESS:
        return node->logged.last;
    default:
        return made_at;
    }
}

static void log_sent(struct op *op)
{
    if (!node_log_has_reached(op->vfs->nodes, &op->task)) {
        op_end(op, GFS_ERR_IO);
    } else if ((op->flags & OP_CHANGE) == OP_CHANGE) {
        op_wait(op, node_wait_closes, op->after_log);
    } else {
        op->after_log(op);
    }
}

void op_await_change(struct op *op, uint64_t position, op_step_fn *next)
{
    op->after_log = next;
    if (op_then(op, log_sent)) {
        node_wait_log(op->vfs->nodes, &op->task, position, op->bars_delegations);
    }
}

bool op_awaits_log(struct op *op, op_step_fn *next)
{
    struct node_log *log = &op->vfs->nodes->log;
    if (!op->vfs->options.writeback || op->req == NULL || op->has_awaited_log) {
        return false;
    }
    op->has_awaited_log = is_ordered(op);
    if (op->ends_delegations && !op->bars_delegations) {
        op->bars_delegations = true;
        log->bars++;
    }
    if (op->bars_delegations && log->delegations != NULL) {
        nodes_return_all(op->vfs->nodes);
    }
    uint64_t position = op->has_awaited_log ? log->appended : needed_change(op);
    bool awaits_closes = (op->flags & OP_CHANGE) == OP_CHANGE && op->vfs->nodes->closed != NULL;
    if (position <= log->settled && !(op->bars_delegations && log->returns_all) && !awaits_closes) {
        return false;
    }
    op_await_change(op, position, next);
    return true;
}
