/* Close-to-open: what an open or a lock does before the kernel may use its caches. Layer 6. */
#include "op.h"

#define DROPS_MAX      4U /* a read that began earlier can spoil one */
#define REPLY_PAUSE_MS 2U

static void check_size(struct op *op)
{
    if (node_admits_size(op->vfs->nodes, &op->task, op->attr.size_bytes) ||
        ++op->rounds >= DROPS_MAX) {
        op->afterwards(op);
    } else if (op_then(op, check_size)) {
        node_wait_drop(op->vfs->nodes, &op->task);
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
    } else if (op_then(op, check_size)) {
        node_wait_drop(op->vfs->nodes, &op->task);
    }
}

bool op_pauses_reply(struct op *op, op_step_fn *next)
{
    if (op->err != GFS_OK || op->req->is_abandoned ||
        !node_delays_reply(op->vfs->nodes, &op->attr)) {
        return false;
    }
    op->next = next;
    node_pause(op->vfs->nodes, &op->task, REPLY_PAUSE_MS);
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
    if (op_then(op, refuse)) {
        node_wait_all_drops(op->vfs->nodes, &op->task);
    }
}
