/* flock and fcntl locks. A wait occupies no thread, and a signal cancels it. Layer 6. */
#include "op.h"

#define RELEASE_PAUSE_MS 1U
#define RELEASE_LATE_MS  1000U

static enum gfs_err test_lock(struct op *op)
{
    struct gfs_lock conflict = {.struct_size = sizeof(conflict)};
    enum gfs_err err = gfs_getlk(op->handle->file, &op->req->lock, &conflict, NULL);
    if (conflict.session != gfs_session_id(op->vfs->fs)) {
        conflict.pid = 0;
    }
    op->req->lock = conflict;
    return err;
}

static bool acquires(const struct op *op)
{
    return op->req->lock.type != GFS_LOCK_NONE && !op->extras.is_downgrade;
}

/* The new holder must see what the previous one wrote. If that cannot be checked, op->attr has no
 * version, and counts as changed. */
static enum gfs_err check_granted(struct op *op, enum gfs_err err)
{
    /* What this mount wrote before the grant does not explain another size. */
    vfs_lock(op->vfs);
    bool has_attr =
        op->extras.attr.inode != 0 && node_is_latest(op->vfs->nodes, &op->task, &op->extras.attr);
    if (op->extras.is_local && op_knows_attr(op)) {
        op->extras.attr = op->attr;
        has_attr = true;
    }
    node_task_renew(op->vfs->nodes, &op->task);
    vfs_unlock_quietly(op->vfs);
    const struct gfs_call call = {.struct_size = sizeof(call),
                                  .flags = GFS_CALL_AFTER_INVALIDATIONS,
                                  .file = op->handle->file};
    if (err == GFS_OK && has_attr) {
        op->attr = op->extras.attr;
    } else if (err == GFS_OK && acquires(op) &&
               gfs_stat_at(op->vfs->fs, op->req->inode, "", &op->attr, &call) != GFS_OK) {
        op->attr.change = 0;
    }
    return err == GFS_ERR_BUSY ? GFS_ERR_NO_LOCKS : err;
}

static void lock_set(struct op *op)
{
    if (op->req->lock.type == GFS_LOCK_NONE && !op->setlk.keeps_lock) {
        op_forget_holder(op);
    } else if (op->req->lock.type != GFS_LOCK_NONE && op->err == GFS_OK) {
        op->err = op_note_holder(op);
    }
    if (op->err == GFS_OK && acquires(op)) {
        op_revalidate_lock(op);
    } else if (op->err == GFS_OK && op->req->lock.type == GFS_LOCK_NONE &&
               op->task.node->was_locked_exclusively && !op->req->is_abandoned) {
        op_end(op, op_take_loss(op));
    } else {
        op_complete(op);
    }
}

static enum gfs_err set_lock(struct op *op)
{
    const struct gfs_call call = {.struct_size = sizeof(call),
                                  .flags = INODE_CALL_EXTRAS,
                                  .cancel = op->cancel,
                                  .arg = &op->extras};
    const struct gfs_lock *lock = &op->req->lock;
    enum gfs_err err = gfs_setlk(op->handle->file, lock, 0, &call);
    op->setlk.keeps_lock =
        (lock->start != 0 || lock->len_bytes != 0) && inode_holds_lock(op->handle->file, lock);
    if (err == GFS_OK && lock->type == GFS_LOCK_NONE) {
        err = inode_take_lost_changes(op->vfs->fs);
    }
    return check_granted(op, err);
}

/* The work and libgfs's completion end in either order. */
static void end_part(struct op *op)
{
    node_task_leave(op->vfs->nodes, &op->task);
    if (--op->setlk.running_parts == 0) {
        op->err = op->setlk.wait_err;
        lock_set(op);
    }
}

static void wait_ended(void *arg, enum gfs_err err)
{
    struct op *op = container_of(arg, struct op, extras);
    struct vfs *vfs = op->vfs;
    err = check_granted(op, err);
    vfs_lock(vfs);
    op->setlk.wait_err = err;
    end_part(op);
    vfs_unlock(vfs);
}

static enum gfs_err begin_wait(struct op *op)
{
    const struct gfs_call call = {.struct_size = sizeof(call),
                                  .flags = INODE_CALL_EXTRAS,
                                  .cancel = op->cancel,
                                  .done = wait_ended,
                                  .arg = &op->extras};
    enum gfs_err err = gfs_setlk(op->handle->file, &op->req->lock, GFS_WAIT_FOREVER, &call);
    if (err != GFS_OK) {
        wait_ended(&op->extras, err);
    }
    return GFS_OK;
}

static void send_lock(struct op *op)
{
    const struct vfs_op *req = op->req;
    if ((req->flags & VFS_WAIT) && req->lock.type != GFS_LOCK_NONE) {
        op->setlk.running_parts = 2;
        op_run(op, NODE_QUERIES, begin_wait, end_part);
    } else {
        op_run(op, NODE_QUERIES, set_lock, lock_set);
    }
}

static void synced(struct op *op)
{
    op_wait(op, node_wait_closes, send_lock);
}

/* close does not wait for the release of flock and OFD locks. And the kernel names the owner of an
 * OFD lock by an address that it reuses, so the new owner would keep the earlier one's locks. */
static bool follows_release(const struct op *op)
{
    for (const struct vfs_handle *handle = op->vfs->unlocking; handle != NULL;
         handle = handle->next) {
        if (handle->released_inode == op->req->inode && handle->released_at < op->task.ticket) {
            return true;
        }
    }
    return false;
}

static uint64_t owner_of(const struct op *op)
{
    return op->req->lock.owner != 0 ? op->req->lock.owner : op->handle->number;
}

/* The release may still be in the kernel, or with another thread. Or the close was not the last of
 * its file, and none comes. A request of another owner risks only a needless refusal. */
static bool may_precede_release(const struct op *op)
{
    const struct vfs_op *req = op->req;
    for (const struct node_handle *each = op->task.node->handles; each != NULL; each = each->next) {
        const struct vfs_handle *other = (const struct vfs_handle *)each;
        uint64_t late_ms = req->flags & VFS_WAIT ? 0 : NODE_REPLY_MS;
        if (other->lock_owner == owner_of(op)) {
            late_ms = RELEASE_LATE_MS;
        }
        if (other != op->handle && other->closed_at != 0 && other->closed_at < op->task.ticket &&
            op->vfs->nodes->now_ms < other->closed_ms + late_ms) {
            return true;
        }
    }
    return false;
}

/* Only a process can lock through two handles at once. */
static void note_owner(const struct op *op)
{
    struct vfs_handle *handle = op->handle;
    handle->is_owner_process &= handle->lock_owner == owner_of(op);
    handle->lock_owner = owner_of(op);
    handle->closed_at = 0;
    for (struct node_handle *each = op->task.node->handles; each != NULL; each = each->next) {
        struct vfs_handle *other = (struct vfs_handle *)each;
        if (other != handle && other->lock_owner == owner_of(op) && other->released_inode == 0) {
            other->is_owner_process = handle->is_owner_process = true;
            other->closed_at = 0;
        }
    }
}

static void pause_for_release(struct op *op)
{
    op_pause(op, RELEASE_PAUSE_MS, op->req->type == VFS_GETLK ? op_getlk : op_setlk);
}

void op_getlk(struct op *op)
{
    if (!op->req->is_cancelled && (follows_release(op) || may_precede_release(op))) {
        op_queue(op, NODE_QUERIES, pause_for_release);
    } else {
        op_run(op, NODE_QUERIES, test_lock, op_complete);
    }
}

void op_setlk(struct op *op)
{
    struct node *node = op->task.node;
    enum gfs_lock_type type = op->req->lock.type;
    if (type != GFS_LOCK_NONE && !op->req->is_cancelled &&
        (follows_release(op) || may_precede_release(op))) {
        op_queue(op, NODE_QUERIES, pause_for_release);
        return;
    }
    if (gfs_cancel_new(op->vfs->fs, &op->cancel) != GFS_OK) {
        op_end(op, GFS_ERR_NO_LOCKS);
        return;
    }
    if (op->req->is_cancelled) {
        op_end(op, GFS_ERR_CANCELLED);
        return;
    }
    node_note_lock(node, type);
    if (type != GFS_LOCK_NONE) {
        note_owner(op);
    }
    /* The next holder must see what was written under the lock. */
    if (type != GFS_LOCK_EXCLUSIVE && node->was_locked_exclusively) {
        op_write_back(op, synced);
    } else if (type == GFS_LOCK_NONE && op->vfs->options.async) {
        synced(op);
    } else {
        send_lock(op);
    }
}
