/* Gives the kernel the size of an open file that has grown; see nodes/growth.c. Layer 6. */
#include "op.h"

#define TRIES_MAX \
    4U /* a file may grow again meanwhile, and a read of its last page spoils a drop */

static enum gfs_err extend(struct op *op)
{
    const struct vfs_host *host = &op->vfs->host;
    host->extend_size(host->arg, op->task.node->inode, op->growth.size_bytes);
    return GFS_OK;
}

static void extended(struct op *op)
{
    op->vfs->invalidation_count--;
    node_end_extension(op->vfs->nodes, &op->task, op->growth.size_bytes);
    op->afterwards(op);
}

bool op_extends_size(struct op *op, op_step_fn *next)
{
    if (op->err != GFS_OK || op->vfs->is_stopped || op->size_tries++ >= TRIES_MAX) {
        return false;
    }
    op->growth.size_bytes = node_begin_extension(op->vfs->nodes, &op->task, &op->attr);
    if (op->growth.size_bytes == 0) {
        return false;
    }
    op->afterwards = next;
    op->vfs->invalidation_count++;
    op_work_in(op, VFS_EXTENSIONS, extend, extended);
    return true;
}

/* ---- after another client's change ---- */

static enum gfs_err stat_open_file(struct op *op)
{
    const struct gfs_call call = {.struct_size = sizeof(call), .file = op->handle->file};
    return gfs_stat_at(op->vfs->fs, op->task.node->inode, "", &op->attr, &call);
}

static void end_follow(struct op *op)
{
    op->task.node->growth.is_following = false;
    op_end(op, GFS_OK);
}

static void followed(struct op *op)
{
    enum node_follow step = op->err == GFS_OK && op->growth.drops++ < TRIES_MAX
                                ? node_follow(op->vfs->nodes, &op->task, &op->attr)
                                : NODE_FOLLOW_END;
    if (step == NODE_FOLLOW_AFTER_DROP) {
        op_wait(op, node_wait_drop, followed);
    } else if (step == NODE_FOLLOW_END || !op_extends_size(op, end_follow)) {
        end_follow(op);
    }
}

void op_follow(struct op *op)
{
    for (struct node_handle *core = op->task.node->handles; core != NULL; core = core->next) {
        const struct vfs_handle *handle = (const struct vfs_handle *)core;
        if (op->handle == NULL && (handle->flags & GFS_OPEN_READ) && handle->file != NULL &&
            !handle->is_lost) {
            op->handle = vfs_handle_ref(op->vfs, handle->number);
        }
    }
    if (op->handle != NULL && !op->vfs->is_stopped) {
        op_work_in(op, VFS_FOLLOWS, stat_open_file, followed);
    } else {
        end_follow(op);
    }
}
