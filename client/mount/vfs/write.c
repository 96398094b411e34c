/*
 * Writing and appending. Layer 6.
 *
 * An append takes the file's append lock at the master and writes at the size that it then finds.
 * The mount keeps the lock for further appends until the next sync, which comes soon.
 */
#include <fcntl.h>
#include <sys/stat.h>

#include "op.h"

static bool appends(const struct vfs_op *req)
{
    return (req->flags & O_APPEND) && !(req->flags & VFS_WRITE_BACK);
}

static bool bypasses_pages(const struct op *op)
{
    return op->handle->bypasses_pages && !(op->req->flags & VFS_WRITE_BACK);
}

/* ---- work ---- */

/* req->count: what libgfs has taken so far. */
static enum gfs_err write_rest(struct op *op, uint32_t wait_ms)
{
    struct vfs_op *req = op->req;
    struct gfs_file *file = op->handle->file;
    size_t taken_bytes = 0;
    enum gfs_err err =
        file_write_within(file, op->write.offset + req->count, (const char *)req->data + req->count,
                          req->len_bytes - req->count, wait_ms, &taken_bytes);
    req->count += taken_bytes;
    return err == GFS_ERR_WOULD_BLOCK && req->count == req->len_bytes ? GFS_OK : err;
}

bool op_try_write(struct op *op, enum gfs_err *ret_err)
{
    bool is_ready = op->may_stall && op->write.openers.count == 0;
    *ret_err = is_ready ? write_rest(op, 0) : GFS_ERR_WOULD_BLOCK;
    return *ret_err != GFS_ERR_WOULD_BLOCK;
}

/* The kernel clears setuid and setgid only before writes that pass through its cache. */
static uint32_t bits_to_clear(const struct op *op)
{
    uint32_t bits = op->write.mode & (S_ISUID | (op->write.mode & S_IXGRP ? S_ISGID : 0));
    return bypasses_pages(op) && op->req->uid != 0 ? bits : 0;
}

static enum gfs_err clear_setid(struct op *op)
{
    uint32_t bits = bits_to_clear(op);
    if (bits == 0) {
        return GFS_OK;
    }
    struct op_call storage;
    const struct gfs_inode_attr attr = {.struct_size = sizeof(attr),
                                        .mode = op->write.mode & ~bits};
    return gfs_setattr_at(op->vfs->fs, op->req->inode, "", &attr, GFS_SET_MODE, &op->attr,
                          op_call(op, &storage));
}

static enum gfs_err find_end(struct op *op)
{
    struct gfs_file *file = op->handle->file;
    struct gfs_attr attr;
    enum gfs_err err = GFS_OK;
    if (!op->write.has_append_lock) {
        err = op_set_own_lock(file, GFS_LOCK_OWNER_APPEND, GFS_LOCK_EXCLUSIVE, GFS_WAIT_FOREVER);
        op->write.has_append_lock = err == GFS_OK;
    }
    /* Truncations and plain writes take no lock, so only a delegation spares the question. */
    uint64_t sole_use = err == GFS_OK ? inode_sole_use(file) : 0;
    bool knows_end = sole_use != 0 && sole_use == op->write.sole_use;
    op->write.sole_use = sole_use;
    if (knows_end) {
        return clear_setid(op);
    }
    if (err == GFS_OK) {
        err = gfs_fstat(file, &attr);
    }
    if (err != GFS_OK) {
        return err;
    }
    op->write.offset = attr.size_bytes;
    op->write.mode = attr.mode;
    return clear_setid(op);
}

static enum gfs_err write_data(struct op *op)
{
    op_await_readers(op, &op->write.openers);
    op->write.openers.count = 0;
    return write_rest(op, op->task.is_stalled ? 1 : OP_PATIENCE_MS);
}

/* ---- steps ---- */

/* The kernel sends one append at a time for a file. */
static void save_append(const struct op *op, uint64_t number)
{
    if (op->handle->saved != NULL && appends(op->req)) {
        op->handle->saved->last_append = number;
    }
}

static void end_write(struct op *op)
{
    const struct vfs_op *req = op->req;
    bool counts = op->err == GFS_OK && !(req->flags & VFS_WRITE_BACK);
    node_end_write(op->vfs->nodes, &op->task, counts ? req->offset + req->len_bytes : 0);
    struct node *node = op->task.node;
    node->last_append.sole_use = counts && !req->is_abandoned ? op->write.sole_use : 0;
    node->last_append.end = op->write.offset + req->len_bytes;
    node->last_append.written_at = node->written_at;
    /* After other writes, the kernel sends an fsync for O_SYNC. */
    if (op->err != GFS_OK || !bypasses_pages(op) || !(req->flags & O_DSYNC)) {
        op_complete(op);
    } else {
        op->has_awaited_log = false;
        op_wait(op, node_wait_sync, op_end_fsync);
    }
}

static void written(struct op *op)
{
    const struct vfs_op *req = op->req;
    struct node_table *nodes = op->vfs->nodes;
    vfs_handle_mark(op->handle, NULL);
    if (op->err != GFS_OK) {
        save_append(op, 0);
        node_drop_pages(nodes, op->task.node, op->write.offset);
    } else if (bypasses_pages(op)) {
        bool drops = node_wrote_directly(nodes, &op->task, req->offset, op->write.offset,
                                         req->len_bytes, appends(req));
        if (bits_to_clear(op) != 0) { /* the kernel would still run the file as its owner */
            node_drop_pages(nodes, op->task.node, op->write.offset);
        }
        if (drops || bits_to_clear(op) != 0) {
            op_wait(op, node_wait_drop, end_write);
            return;
        }
    } else if (op->write.offset != req->offset) {
        /* O_APPEND was set by fcntl, and the kernel has cached the data in the wrong place. That
         * page is locked until the reply. */
        node_drop_pages(nodes, op->task.node, 0);
    } else if (!appends(req)) {
        node_wrote_pages(&op->task, req->offset);
    }
    end_write(op);
}

static void begin_data(struct op *op)
{
    vfs_handle_save_unsynced(op->handle);
    save_append(op, op->req->number);
    if (node_write_awaits_readers(&op->task)) {
        op->write.openers = op_list_openers(op);
    }
    op->may_stall = true;
    op_work(op, write_data, written);
}

static void found_end(struct op *op)
{
    if (op->write.has_append_lock && op->task.node->append_holder == NULL) {
        node_hold_append_lock(op->vfs->nodes, &op->handle->core);
    }
    if (op->err == GFS_OK && bits_to_clear(op) != 0) {
        node_changed_to(op->vfs->nodes, &op->task, op->task.node, &op->attr);
    }
    if (op->err == GFS_OK) {
        begin_data(op);
    } else {
        op_complete(op);
    }
}

static void begin_write(struct op *op)
{
    const struct vfs_op *req = op->req;
    op->write.offset = req->offset;
    op->write.has_append_lock = op->task.node->append_holder != NULL;
    vfs_handle_mark(op->handle, &op->task);
    node_begin_write(&op->task, req->offset + req->len_bytes, !bypasses_pages(op));
    op->write.mode = op->task.node->attr.mode;
    if (appends(req)) {
        const struct node *node = op->task.node;
        bool follows = node->last_append.end == req->offset &&
                       node->last_append.written_at == node->written_at;
        op->write.sole_use = follows ? node->last_append.sole_use : 0;
        op_work(op, find_end, found_end);
    } else if (bits_to_clear(op) != 0) {
        op_work(op, clear_setid, found_end);
    } else {
        begin_data(op);
    }
}

static void has_memory(struct op *op)
{
    op_queue(op, NODE_CHANGES, begin_write);
}

/* A predecessor's append is durable, or the handle would be lost. But the reply raises the kernel's
 * size, which must not expose the zeros at the end of a cached page. */
static void confirm_append(struct op *op)
{
    struct vfs_op *req = op->req;
    req->count = req->len_bytes;
    node_begin_write(&op->task, req->offset + req->len_bytes, !bypasses_pages(op));
    node_drop_pages(op->vfs->nodes, op->task.node, 0);
    if (bypasses_pages(op)) {
        op_wait(op, node_wait_drop, end_write);
    } else {
        end_write(op); /* its page is locked until the reply */
    }
}

void op_expect_write(struct op *op)
{
    const struct vfs_op *req = op->req;
    if (!bypasses_pages(op) && !(req->flags & (VFS_WRITE_BACK | O_DIRECT))) {
        node_expect_page_write(&op->task, req->offset, req->offset + req->len_bytes);
    }
}

void op_write(struct op *op)
{
    const struct vfs_op *req = op->req;
    const struct saved_handle *saved = op->handle->saved;
    if (req->is_resent && saved != NULL && saved->last_append == req->number) {
        op_queue(op, NODE_CHANGES, confirm_append);
        return;
    }
    op_create_run(op)->has_written = true;
    if (op_then(op, has_memory)) {
        node_wait_memory(op->vfs->nodes, &op->task, op->req->len_bytes);
    }
}
