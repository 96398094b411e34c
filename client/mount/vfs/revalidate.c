/* Close-to-open: what an open or a lock does before the kernel may use its caches. Layer 6. */
#include "op.h"

#define DROPS_MAX      4U /* a read that began earlier can spoil one */
#define REPLY_PAUSE_MS 2U

static void check_size(struct op *op)
{
    if (node_admits_size(op->vfs->nodes, &op->task, op->attr.size_bytes) ||
        ++op->size_tries >= DROPS_MAX) {
        op->afterwards(op);
    } else {
        op_wait(op, node_wait_drop, check_size);
    }
}

static bool want_current(struct op *op, const struct gfs_file *file)
{
    struct node *node = op->task.node;
    uint64_t change = node->cache.page_change;
    if (op->attr.change != 0) {
        node_learn(op->vfs->nodes, &op->task, node, &op->attr);
    } else {
        node_changed(op->vfs->nodes, node, false);
    }
    return node_revalidate(op->vfs->nodes, &op->task, &op->attr,
                           file != NULL ? gfs_change_after_syncs(file, change) : change);
}

void op_revalidate(struct op *op, const struct gfs_file *file, op_step_fn *next)
{
    bool waits = want_current(op, file);
    if (next == NULL) {
        return;
    }
    op->afterwards = next;
    if (!waits) {
        check_size(op);
    } else {
        op_wait(op, node_wait_drop, check_size);
    }
}

static enum gfs_err refresh_size(struct op *op)
{
    struct vfs *vfs = op->vfs;
    op->setlk.refreshing_thread = vfs->host.own_thread(vfs->host.arg);
    vfs_lock(vfs);
    node_ask_instead(vfs->nodes, &op->task, op->setlk.refreshing_thread);
    vfs_unlock_quietly(vfs);
    op->setlk.has_kernel_size =
        vfs->host.refresh_size(vfs->host.arg, op->req, &op->setlk.kernel_size_bytes);
    return GFS_OK;
}

static void size_refreshed(struct op *op)
{
    struct node_table *nodes = op->vfs->nodes;
    op->vfs->invalidation_count--;
    node_asked(nodes, op->task.node, op->setlk.refreshing_thread);
    uint64_t size_bytes = op->setlk.kernel_size_bytes;
    bool is_right = size_bytes >= op->attr.size_bytes && size_bytes == op->task.node->cache.size;
    if (!op->setlk.has_kernel_size || is_right || ++op->size_tries >= DROPS_MAX) {
        op_complete(op);
    } else {
        check_size(op);
    }
}

/* A mapping uses the kernel's size without asking, so the daemon asks for it. */
static void lock_revalidated(struct op *op)
{
    struct vfs *vfs = op->vfs;
    if (op->task.node->cache.has_size || op->req->is_abandoned || vfs->is_stopped) {
        op_complete(op);
        return;
    }
    op->flags &= ~(uint32_t)OP_ORDERED; /* or that request could wait for this operation */
    node_task_leave(vfs->nodes, &op->task);
    vfs->invalidation_count++;
    op_work_in(op, VFS_REFRESHES, refresh_size, size_refreshed);
}

void op_revalidate_lock(struct op *op)
{
    op_revalidate(op, op->handle->file, lock_revalidated);
}

bool op_pauses_reply(struct op *op, op_step_fn *next)
{
    if (op->err != GFS_OK || op->req->is_abandoned ||
        !node_delays_reply(op->vfs->nodes, &op->attr)) {
        return false;
    }
    op_pause(op, REPLY_PAUSE_MS, next);
    return true;
}

enum vfs_answer op_is_repeated(const struct op *op)
{
    const struct vfs_host *host = &op->vfs->host;
    return host->repeats_call != NULL ? host->repeats_call(host->arg, op->req) : VFS_YES;
}

bool op_may_refuse(const struct op *op)
{
    return node_may_refuse(op->vfs->nodes, &op->task) && op_is_repeated(op) == VFS_YES;
}

static void refuse(struct op *op)
{
    op_end(op, GFS_ERR_STALE_HANDLE);
}

/* The path may now lead to any file, and the kernel must accept that file's size at once. */
void op_refuse_path(struct op *op)
{
    op_wait(op, node_wait_all_drops, refuse);
}
