/* Reading a file. Layer 6. */
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "op.h"

/* The kernel fills its pages through any handle, as for posix_fadvise on a write-only one. */
static enum gfs_err open_for_reading(struct op *op)
{
    struct op_call storage;
    struct gfs_call *call = op_call(op, &storage);
    call->file = NULL;
    return gfs_open_at(op->vfs->fs, op->req->inode, "", GFS_OPEN_READ, NULL, &op->new_file, NULL,
                       call);
}

static enum gfs_err read_range(struct op *op)
{
    struct vfs_op *req = op->req;
    if (req->result == NULL && (req->result = malloc(req->len_bytes + 1)) == NULL) {
        return failure_set(GFS_ERR_NO_MEMORY, "read: out of memory");
    }
    if (!(op->handle->flags & GFS_OPEN_READ) && op->new_file == NULL) {
        enum gfs_err err = open_for_reading(op);
        if (err != GFS_OK) {
            return err;
        }
    }
    size_t len_bytes = 0;
    const struct gfs_range range = {.offset = req->offset,
                                    .buf = req->result,
                                    .len_bytes = op->read.len_bytes};
    enum gfs_err err =
        file_pread(op->new_file != NULL ? op->new_file : op->handle->file,
                   req->flags & O_DIRECT ? NULL : op->vfs->prefetch, &range, &len_bytes);
    req->count = len_bytes;
    if (err == GFS_OK && len_bytes < req->len_bytes &&
        req->offset + len_bytes < op->read.checks_below) {
        const struct vfs_host *host = &op->vfs->host;
        host->cached_size(host->arg, req, &op->task.read.seen_size);
    }
    bool is_late = loop_now_ms() >= op->began_ms + fs_options(op->vfs->fs)->timeout_ms;
    return err == GFS_ERR_WOULD_BLOCK && is_late ? GFS_ERR_NO_REPLICA : err;
}

/* O_DIRECT does not tell: after a short direct read, the kernel goes on through its pages. */
static bool fills_pages(const struct op *op)
{
    return !(op->req->flags & VFS_UNCACHED);
}

static enum node_read_kind kind_of(const struct op *op)
{
    return op->req->len_bytes > (uint64_t)getpagesize() ? NODE_READ_AHEAD : NODE_READ_PAGE;
}

static enum gfs_err refresh_size(struct op *op)
{
    const struct vfs_host *host = &op->vfs->host;
    const struct vfs_op read = {.inode = op->task.node->inode, .thread = op->read.reader};
    uint64_t size_bytes;
    op->read.refresher = host->own_thread(host->arg);
    host->refresh_size(host->arg, &read, &size_bytes);
    return GFS_OK;
}

static void size_refreshed(struct op *op)
{
    op->vfs->invalidation_count--;
    node_asked(op->vfs->nodes, op->task.node, op->read.refresher);
    op_complete(op);
}

/* The kernel takes the smaller size at once, but then makes the thread wait for the read's page.
 * So this is an operation of its own. */
static void begin_refresh(const struct op *read)
{
    if (!read->vfs->is_stopped) {
        struct op *op = op_begin(read->vfs, NULL, read->task.node->inode);
        op->read.reader = read->task.thread;
        op->vfs->invalidation_count++;
        op_work_in(op, VFS_REFRESHES, refresh_size, size_refreshed);
    }
}

static void was_read(struct op *op)
{
    const struct vfs_op *req = op->req;
    if (!fills_pages(op)) {
        op_complete(op);
        return;
    }
    if (op->err != GFS_OK || req->is_abandoned) {
        node_fail_read(op->vfs->nodes, &op->task, req->offset, req->offset + req->len_bytes);
        op_complete(op);
        return;
    }
    switch (node_end_read(op->vfs->nodes, &op->task, req->offset, req->offset + req->len_bytes,
                          req->offset + req->count, kind_of(op))) {
    case NODE_READ_AGAIN:
        op_read(op);
        break;
    case NODE_READ_REFRESH:
        begin_refresh(op);
        [[fallthrough]];
    case NODE_READ_LATER:
        op_pause(op, NODE_REPLY_MS, op_read);
        break;
    case NODE_READ_REFUSE:
        op_end(op, GFS_ERR_CANCELLED);
        break;
    default:
        op_complete(op);
    }
}

static void begin_read(struct op *op)
{
    const struct vfs_op *req = op->req;
    uint64_t end = req->offset + req->len_bytes;
    end = fills_pages(op) ? node_read_end(op->vfs->nodes, &op->task, req->offset, end) : end;
    op->read.len_bytes = end - req->offset;
    op->read.checks_below = fills_pages(op) ? node_begin_size_check(op->vfs->nodes, &op->task) : 0;
    op->may_stall = true;
    op_work(op, read_range, was_read);
}

void op_read(struct op *op)
{
    const struct vfs_op *req = op->req;
    if (fills_pages(op)) {
        node_begin_read(&op->task, req->offset, req->offset + req->len_bytes, kind_of(op));
    }
    op_queue(op, NODE_READS, begin_read);
}
