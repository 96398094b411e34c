/* The life of a vfs, its timer, and the entry of all operations. Layer 6. */
#include <assert.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <utlist.h>

#include "op.h"

#define SLEEP_MAX_MS   60000U
#define UNSENT_POLL_US 1000U
#define STALLED_PART   8U /* of the threads of the other pools */

static const struct {
    const char *name;
    uint32_t flags;
    op_step_fn *first;
} TYPES[] = {
#define VFS_OP(NAME, name, first, flags) {#name, flags, first},
#include "vfs_ops.tbl"
#undef VFS_OP
};

const char *vfs_op_name(enum vfs_op_type type)
{
    return TYPES[type].name;
}

bool vfs_op_is_query(enum vfs_op_type type)
{
    return (TYPES[type].flags & OP_QUERY) != 0;
}

/* ---- operations ---- */

static void *copy(const void *data, size_t len_bytes)
{
    return data != NULL ? memcpy(need_memory(len_bytes + 1), data, len_bytes) : NULL;
}

static void *copy_name(const char *name)
{
    return copy(name, name != NULL ? strlen(name) + 1 : 0);
}

/* It changes a directory's permissions, or may move one. */
static bool may_close_path(const struct op *op)
{
    const struct vfs_op *req = op->req;
    if (req->type == VFS_RENAME) {
        return req->inode != req->inode2;
    }
    bool changes_access = req->type == VFS_SETATTR
                              ? (req->flags & (GFS_SET_MODE | GFS_SET_UID | GFS_SET_GID)) != 0
                              : req->type == VFS_SETXATTR || req->type == VFS_REMOVEXATTR;
    return changes_access && !S_ISREG(op->task.node->attr.mode);
}

static void dispatch(struct op *op)
{
    struct node_table *nodes = op->vfs->nodes;
    const struct node *node = op->task.node;
    op_step_fn *first = TYPES[op->req->type].first;
    if ((op->flags & OP_NAMES) && node_is_path_outdated(nodes, &op->task) && op_may_refuse(op)) {
        op_refuse_path(op);
    } else if (op_follows_loss(op)) {
        op_end(op, GFS_ERR_IO);
    } else if (op_changes_locally(op, dispatch)) {
        return;
    } else if ((op->flags & OP_AFTER_DEFERRED) && node->logged.count > 0 &&
               node->logged.which != 0) {
        op_await_change(op, node->logged.last, dispatch);
    } else if ((op->flags & OP_AFTER_DEFERRED) && node->deferred != NULL) {
        op->next = first;
        node_wait_sync(nodes, &op->task);
    } else if (op->flags & OP_AFTER_CLOSES) {
        op->next = first;
        node_wait_closes(nodes, &op->task);
    } else {
        first(op);
    }
}

static void enter(struct op *op)
{
    op->is_changing = (op->flags & OP_CHANGE) == OP_CHANGE && op->req->type != VFS_SETLK;
    op->vfs->changing_count += op->is_changing;
    op->ends_delegations = may_close_path(op);
    dispatch(op);
}

/* A running change may be waiting for the write-back of a page. */
static bool is_held(const struct op *op)
{
    bool writes_back = op->req->type == VFS_WRITE && (op->req->flags & VFS_WRITE_BACK);
    return op->vfs->is_retiring && (op->flags & OP_CHANGE) == OP_CHANGE && !writes_back;
}

static void admit(struct op *op)
{
    uint32_t pause_ms = rate_limit_pause_ms(op);
    if (pause_ms > 0) {
        op_wait_rate(op, pause_ms, admit);
    } else if (is_held(op)) {
        op->next = enter;
        DL_APPEND2(op->vfs->held, op, prev_held, next_held);
    } else {
        enter(op);
    }
}

/* Its locks can still be released. */
static bool fails_on(const struct vfs_op *req, const struct vfs_handle *handle)
{
    if (handle == NULL || !handle->is_lost || req->type == VFS_RELEASE) {
        return false;
    }
    return handle->file == NULL || (req->type != VFS_FLUSH && req->type != VFS_SETLK);
}

/* A request in the background may be older than the thread's last reply. And a security module asks
 * for attributes in the middle of a listing. */
static bool follows_last_reply(const struct vfs_op *req)
{
    switch (req->type) {
    case VFS_READ:
    case VFS_RELEASE:
    case VFS_RELEASEDIR:
        return false;
    case VFS_WRITE:
        return !(req->flags & (VFS_WRITE_BACK | O_DIRECT));
    default:
        return req->type != VFS_GETXATTR || op_precedes_write(req);
    }
}

static struct op *begin(struct vfs *vfs, struct vfs_op *req)
{
    if (follows_last_reply(req)) {
        nodes_thread_returned(vfs->nodes, req->thread);
    }
    struct op *op = op_begin(vfs, req, req->inode);
    req->state = op;
    op->flags = TYPES[req->type].flags;
    op->task.is_resent = req->is_resent;
    op->is_borrowed = req->data != NULL;
    req->name = op->copies[0] = copy_name(req->name);
    req->name2 = op->copies[1] = copy_name(req->name2);
    op->node2 = req->inode2 != 0 ? node_ref(vfs->nodes, req->inode2) : NULL;
    op->handle = vfs_handle_ref(vfs, req->handle);
    op->handle2 = vfs_handle_ref(vfs, req->handle2);
    if (op->flags & (OP_WALKS | OP_OPENS | OP_NAMES)) {
        enum node_request kind = op->flags & OP_WALKS   ? NODE_WALKS
                                 : op->flags & OP_OPENS ? NODE_OPENS
                                                        : NODE_CHANGES_NAME;
        op->task.request = req->number;
        int repeated_flags = node_begin_request(vfs->nodes, &op->task, kind, req->name);
        if (req->type == VFS_LOOKUP) {
            op->lookup.repeated_flags = repeated_flags;
        }
        /* After ESTALE, a change that has run would come again under another number. */
        bool changes = req->type != VFS_OPEN && req->type != VFS_OPENDIR;
        op->task.is_retry |=
            req->is_resent && kind != NODE_WALKS && (changes || !vfs->knows_retries);
    }
    if ((req->handle != 0 && op->handle == NULL) || (req->handle2 != 0 && op->handle2 == NULL)) {
        op_end(op, GFS_ERR_BAD_HANDLE);
    } else if (fails_on(req, op->handle) || fails_on(req, op->handle2)) {
        op_end(op, GFS_ERR_IO);
    } else {
        if (req->type == VFS_WRITE) {
            op_expect_write(op);
        }
        rate_limit_count(op);
        admit(op);
    }
    return op;
}

void vfs_start(struct vfs *vfs, struct vfs_op *req)
{
    /* After a pause of the machine, a request can overtake the session's timer. */
    bool is_late = vfs->options.writeback && inode_may_have_expired(vfs->fs);
    vfs_lock(vfs);
    if (is_late && vfs->nodes->log.delegations != NULL) {
        nodes_return_all(vfs->nodes);
    }
    vfs->keeps_work = req->data == NULL && vfs->lent_count < vfs->options.lent_threads;
    struct op *op = begin(vfs, req);
    vfs_advance(vfs);
    if (!op->is_borrowed || op->has_ended) {
        vfs_unlock_and_work(vfs, !op->has_ended);
        return;
    }
    /* A write that need not wait is spared a copy and a change of threads. */
    bool may_try = op->work != NULL && req->type == VFS_WRITE;
    enum gfs_err err;
    vfs_unlock(vfs);
    if (may_try && op_try_write(op, &err)) {
        op_worked(op, err);
        return;
    }
    void *data = copy(req->data, req->len_bytes);
    vfs_lock(vfs);
    req->data = op->copies[2] = data;
    op->is_borrowed = false;
    if (op->work != NULL) {
        op_post(op);
    }
    vfs_unlock(vfs);
}

void vfs_forget(struct vfs *vfs, uint64_t inode, uint64_t lookups)
{
    vfs_lock(vfs);
    node_forget(vfs->nodes, inode, lookups);
    vfs_unlock(vfs);
}

/* Unlocks. The token lasts until `done` has returned. */
static void cancel(struct vfs *vfs, struct vfs_op *req)
{
    struct gfs_cancel_token *token = req->state != NULL ? req->state->cancel : NULL;
    req->is_cancelled = true;
    vfs_unlock_quietly(vfs);
    if (token != NULL) {
        gfs_cancel(token);
    }
}

void vfs_cancel(struct vfs *vfs, struct vfs_op *req)
{
    vfs_lock(vfs);
    cancel(vfs, req);
}

bool vfs_abandon(struct vfs *vfs, struct vfs_op *req)
{
    vfs_lock(vfs);
    struct op *op = req->state;
    if (op == NULL || op->has_ended || op->is_borrowed || req->is_abandoned) {
        vfs_unlock_quietly(vfs);
        return false;
    }
    req->is_abandoned = true;
    op->is_ordering = (op->flags & OP_ORDERED) != 0;
    if (op->is_ordering) {
        node_interrupt(vfs->nodes, op->task.node, true);
    }
    if (op->is_ordering && op->node2 != NULL) {
        node_interrupt(vfs->nodes, op->node2, true);
    }
    if (op->task.wait != NODE_NO_WAIT && !(op->flags & OP_ALWAYS_RUNS)) {
        op_end(op, GFS_ERR_CANCELLED);
    }
    cancel(vfs, req);
    return true;
}

size_t vfs_inode_count(struct vfs *vfs)
{
    pthread_mutex_lock(&vfs->lock);
    size_t count = nodes_count(vfs->nodes);
    pthread_mutex_unlock(&vfs->lock);
    return count;
}

/* ---- life ---- */

static void on_lease(void *arg, uint64_t until_ms, const struct inode_filter *dirs)
{
    struct vfs *vfs = arg;
    pthread_mutex_lock(&vfs->lock);
    nodes_set_lease(vfs->nodes, until_ms, dirs);
    pthread_mutex_unlock(&vfs->lock);
}

static void on_invalidation(void *arg, const struct gfs_invalidation *what, uint64_t change)
{
    struct vfs *vfs = arg;
    vfs_lock(vfs);
    nodes_invalidate(vfs->nodes, what, change);
    vfs_unlock_quietly(vfs);
}

static void on_recall(void *arg, uint64_t inode)
{
    struct vfs *vfs = arg;
    vfs_lock(vfs);
    nodes_recall(vfs->nodes, inode, true);
    vfs_unlock_quietly(vfs);
}

static void close_all(struct vfs *vfs)
{
    struct vfs_handle *handle, *next;
    HASH_ITER (hh, vfs->handles, handle, next) {
        vfs_handle_release(handle);
    }
    nodes_end_retries(vfs->nodes);
    vfs_end_writeback(vfs);
}

/* Until vfs_free, and then until nothing is left. */
static void *run_timer(void *arg)
{
    struct vfs *vfs = arg;
    for (bool goes_on = true; goes_on;) {
        vfs_lock(vfs);
        if (vfs->is_closing) {
            close_all(vfs);
        }
        vfs_advance(vfs);
        struct node_table *nodes = vfs->nodes;
        goes_on = !vfs->is_closing || vfs->busy_count > 0 || nodes->log.delegations != NULL;
        if (goes_on && vfs->ended == NULL) {
            vfs->timer_ms = MIN(nodes->due_ms,
                                nodes->now_ms + (vfs->is_closing ? NODE_REPLY_MS : SLEEP_MAX_MS));
            clock_cond_wait_ms(&vfs->changed, &vfs->lock, vfs->timer_ms - nodes->now_ms);
            vfs->timer_ms = 0;
        }
        vfs_unlock(vfs);
    }
    return NULL;
}

static void destroy(struct vfs *vfs)
{
    for (size_t i = 0; i < VFS_POOLS; i++) {
        workers_release(&vfs->pools[i]);
    }
    vfs_forget_closers(vfs, &vfs->changers);
    vfs_forget_closers(vfs, &vfs->lost_closers);
    vfs_forget_closers(vfs, &vfs->lost_users);
    nodes_free(vfs->nodes);
    prefetch_free(vfs->prefetch);
    pthread_cond_destroy(&vfs->changed);
    pthread_mutex_destroy(&vfs->lock);
    pthread_mutex_destroy(&vfs->root_mutex);
    free(vfs);
}

static bool start_threads(struct vfs *vfs)
{
    bool has_threads = true;
    for (size_t i = 0; i < VFS_POOLS; i++) {
        uint32_t most =
            i == VFS_ATTR_INVALIDATIONS || i == VFS_WRITEBACK ? 1 : vfs->options.threads;
        workers_init(&vfs->pools[i], i == VFS_STALLED ? most / STALLED_PART + 1 : most);
        has_threads &= workers_start(&vfs->pools[i]) == GFS_OK;
    }
    return has_threads && thread_start_masked(run_timer, vfs, &vfs->timer) == 0;
}

enum gfs_err vfs_new(struct gfs *fs, const struct vfs_options *options, const struct vfs_host *host,
                     struct vfs **ret_vfs)
{
    struct vfs *vfs = memset(need_memory(sizeof(*vfs)), 0, sizeof(*vfs));
    vfs->fs = fs;
    vfs->options = *options;
    vfs->host = *host;
    vfs->sync = op_sync;
    vfs->follow = op_follow;
    vfs->write_back = op_write_back_log;
    vfs->awaits_log = op_awaits_log;
    vfs->list_ahead = vfs_list_ahead;
    vfs->unref_spares = spare_pool_unref;
    vfs->nodes = nodes_new(&options->root, options->names_max, options->memory_bytes);
    vfs->nodes->log.is_enabled = options->writeback;
    vfs->prefetch = options->read_ahead_bytes > 0 ? prefetch_new(options->read_ahead_bytes) : NULL;
    pthread_mutex_init(&vfs->lock, NULL);
    pthread_mutex_init(&vfs->root_mutex, NULL);
    clock_cond_init(&vfs->changed);
    fs_limit_read_waits(fs);
    fs_share_loop(fs);
    meter_exempt_calls(fs_meter(fs));
    if (!start_threads(vfs)) {
        destroy(vfs);
        return failure_set(GFS_ERR_NO_MEMORY, "cannot start a thread");
    }
    const struct inode_watcher watcher = {on_invalidation, on_lease, on_recall, vfs};
    enum gfs_err err = fs_options(fs)->at_ms == 0 ? inode_watch_at_once(fs, &watcher) : GFS_OK;
    if (err == GFS_OK && options->async) {
        inode_watch_losses(fs, host->changes_lost, host->arg);
    }
    if (err != GFS_OK) {
        vfs_free(vfs);
        return err;
    }
    *ret_vfs = vfs;
    return GFS_OK;
}

void vfs_spare_names(struct vfs *vfs)
{
    vfs_lock(vfs);
    nodes_spare_names(vfs->nodes);
    vfs_unlock_quietly(vfs);
}

bool vfs_stop(struct vfs *vfs)
{
    vfs_lock(vfs);
    vfs->is_stopped = true;
    bool is_quiet = vfs->invalidation_count == 0;
    vfs_unlock_quietly(vfs);
    return is_quiet;
}

void vfs_free(struct vfs *vfs)
{
    if (vfs == NULL) {
        return;
    }
    vfs_lock(vfs);
    vfs->is_stopped = vfs->is_closing = true;
    vfs->nodes->log.is_enabled = false;
    pthread_cond_signal(&vfs->changed);
    vfs_unlock(vfs);
    pthread_join(vfs->timer, NULL);
    enum gfs_err err = inode_sync_changes(vfs->fs);
    (void)err; /* the end of the session reports what is left */
    gfs_abandon(vfs->root_lock);
    err = inode_watch_at_once(vfs->fs, NULL);
    (void)err;
    vfs_lock(vfs);
    vfs_unlock(vfs); /* a late invalidation may have left an operation to free */
    for (size_t i = 0; i < OP_UNSENT_SLOTS; i++) {
        while (vfs->unsent[i] > 0) {
            clock_sleep_us(UNSENT_POLL_US);
        }
    }
    destroy(vfs);
}
