/* Runs the steps of operations, and the effects of the core. Layer 6. */
#include "op.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#define STALL_PAUSE_MS    100U
#define READ_PAUSE_MAX_MS 2000U
#define STUCK_THREADS_MAX 4096U /* as many as the kernel has background requests */

struct op *op_begin(struct vfs *vfs, struct vfs_op *req, uint64_t inode)
{
    struct op *op = memset(need_memory(sizeof(*op)), 0, sizeof(*op));
    op->vfs = vfs;
    op->req = req;
    op->began_ms = vfs->nodes->now_ms;
    op->attr.struct_size = sizeof(op->attr);
    node_task_begin(vfs->nodes, &op->task, inode, req != NULL ? req->thread : 0);
    vfs->busy_count++;
    return op;
}

static bool is_dropped(const struct op *op)
{
    return op->req != NULL && op->req->is_abandoned && !(op->flags & OP_ALWAYS_RUNS);
}

/* ---- the end ---- */

/* The kernel has not learned what the change has done. */
static void invalidate(struct op *op, const struct node *node, const char *name)
{
    const struct gfs_invalidation what = {.struct_size = sizeof(what),
                                          .inode = node->inode,
                                          .name = op->flags & OP_NAMES ? name : NULL,
                                          .data = !(op->flags & OP_NAMES)};
    nodes_invalidate(op->vfs->nodes, &what, 0);
}

static void end_ordering(struct op *op)
{
    assert(op->req != NULL);
    struct node *nodes[] = {op->task.node, op->node2};
    const char *names[] = {op->req->name, op->req->name2};
    for (size_t i = 0; i < 2 && nodes[i] != NULL; i++) {
        node_interrupt(op->vfs->nodes, nodes[i], false);
        if ((op->flags & OP_CHANGE) == OP_CHANGE) {
            invalidate(op, nodes[i], names[i]);
        }
    }
}

bool op_is_in_snapshot(const struct op *op)
{
    return op->req->inode >> GFS_SNAPSHOTS_SHIFT != 0;
}

/* A path that leads to a removed inode is resolved again. The second time, it has raced with the
 * removal. */
static enum gfs_err stale_result(struct op *op)
{
    if (op->task.is_retry && op->task.thread != 0 && !op_is_in_snapshot(op)) {
        return GFS_ERR_NOT_FOUND;
    }
    if (op->handle == NULL) {
        bool opens_file = op->req->type == VFS_OPEN || op->req->type == VFS_CREATE;
        node_refuse(op->vfs->nodes, &op->task, opens_file ? op->open.flags : 0);
    }
    return GFS_ERR_STALE_HANDLE;
}

/* The master does not tell a session which names it has changed itself. */
static void end_name_change(struct op *op, enum gfs_err err)
{
    const struct vfs_op *req = op->req;
    const struct inode_extras *extras = &op->extras;
    struct node_table *nodes = op->vfs->nodes;
    bool removes = req->type == VFS_UNLINK || req->type == VFS_RMDIR ||
                   (req->type == VFS_RENAME && op->rename.has_freed_name);
    bool is_pending =
        gfs_err_class(err) != GFS_ERR_CLASS_OK && gfs_err_class(err) != GFS_ERR_CLASS_FINAL;
    const struct node_name_change change = {
        .dirs = extras->has_dirs ? extras->dirs : NULL,
        .named = {extras->named[0], extras->named[1]},
        .may_unlink = removes || req->type == VFS_RENAME,
    };
    nodes_names_changed(nodes, &op->task, op->node2, &change);
    nodes_note_name_change(nodes, req->type == VFS_UNLINK || req->type == VFS_RMDIR);
    if (req->name != NULL && !removes) {
        node_note_added(nodes, op->task.node, req->name, is_pending);
    }
    if (op->node2 != NULL) {
        node_note_added(nodes, op->node2, req->name2, is_pending);
    }
    const uint64_t dirs[] = {extras->dirs[0].inode, extras->dirs[1].inode,
                             req->type == VFS_MKDIR ? op->attr.inode : 0};
    for (size_t i = 0; op->user != NULL && err == GFS_OK && i < 3; i++) {
        node_want_delegation(nodes, dirs[i], op->user);
    }
}

static bool may_change_caches(const struct op *op)
{
    const struct vfs_op *req = op->req;
    if (req->type == VFS_READ) {
        return req->err != GFS_OK || req->count < req->len_bytes || op->task.repeats_read;
    }
    return !req->is_abandoned && !(op->flags & OP_ALWAYS_RUNS);
}

void op_end(struct op *op, enum gfs_err err)
{
    struct vfs *vfs = op->vfs;
    assert(!op->has_ended);
    op->has_ended = true;
    vfs->changing_count -= op->is_changing;
    vfs->nodes->log.bars -= op->bars_delegations;
    vfs->unref_spares(op->spares);
    if (op->req != NULL) {
        bool is_stale = err == GFS_ERR_STALE_HANDLE && !op->req->is_abandoned;
        op->req->err = is_stale ? stale_result(op) : err;
        op->req->why = err == op->err ? op->why : NULL;
        nodes_replied(vfs->nodes, may_change_caches(op) ? op->task.thread : 0);
    }
    if (op->req != NULL && (err != GFS_OK || op->req->is_abandoned)) {
        vfs_handle_drop_unsent(vfs, op->req);
    }
    if (op->req != NULL && (op->flags & OP_NAMES)) {
        end_name_change(op, err);
    }
    if ((op->flags & (OP_QUERY | OP_OPENS)) == OP_QUERY && op->handle == NULL) {
        node_end_query(vfs->nodes, &op->task);
    }
    if (op->is_ordering) {
        end_ordering(op);
    }
    vfs_handle_unref(op->handle);
    vfs_handle_unref(op->handle2);
    if (op->node2 != NULL) {
        node_unref(vfs->nodes, op->node2);
    }
    node_task_end(vfs->nodes, &op->task);
    vfs->unsent[op->task.thread % OP_UNSENT_SLOTS] += op->req != NULL;
    LL_PREPEND2(vfs->ended, op, next_ended);
    vfs->busy_count--;
}

void op_complete(struct op *op)
{
    op_end(op, op->err);
}

void op_complete_attr(struct op *op)
{
    struct vfs_entry *entry = &op->req->entry;
    if (op->err == GFS_OK && !op->req->is_abandoned) {
        entry->attr = op->attr;
        entry->attr_s = node_give_attr(op->vfs->nodes, &op->task, &entry->attr, 0);
    }
    op_complete(op);
}

bool op_give_entry(struct op *op, struct node *dir, const char *name)
{
    struct vfs_entry *entry = &op->req->entry;
    if (op->err != GFS_OK || op->req->is_abandoned) {
        return false;
    }
    if (op->attr.inode == 0) {
        op->err = GFS_ERR_NOT_FOUND; /* it was removed before the reply was repeated */
        return false;
    }
    entry->attr = op->attr;
    entry->attr_s = node_give_attr(op->vfs->nodes, &op->task, &entry->attr, 1);
    entry->generation = nodes_generation(op->vfs->nodes, entry->attr.inode);
    if (name != NULL) {
        entry->name_s = node_give_name(op->vfs->nodes, &op->task, dir, name, &entry->attr);
    }
    return true;
}

/* Without the lock. A file that no step has taken has neither data nor locks. */
static void deliver(struct op *take_op)
{
    struct op *op = take_op;
    gfs_abandon(op->new_file);
    if (op->req != NULL) {
        struct vfs *vfs = op->vfs;
        void *result = op->req->result;
        if (op->req->type == VFS_LOOKUP) {
            free(op->lookup.target);
        } else if (op->req->type == VFS_WRITE) {
            free(op->write.openers.threads);
        }
        vfs->host.done(vfs->host.arg, op->req);
        free(result);
        vfs->unsent[op->task.thread % OP_UNSENT_SLOTS]--; /* now the vfs may end */
    }
    gfs_cancel_free(op->cancel);
    for (size_t i = 0; i < sizeof(op->copies) / sizeof(op->copies[0]); i++) {
        free(op->copies[i]);
    }
    free(op->user);
    free(op->why);
    free(op);
}

/* ---- work ---- */

void op_read_groups(const struct op *op, struct op_call *storage)
{
    const struct vfs_host *host = &op->vfs->host;
    if (host->read_groups != NULL) {
        storage->caller.group_count = host->read_groups(host->arg, op->req, storage->groups);
    }
}

struct gfs_call *op_call(const struct op *op, struct op_call *ret_storage)
{
    const struct vfs_options *options = &op->vfs->options;
    struct gfs_call *call = vfs_call_as(op->vfs, op->req->uid, op->req->gid, ret_storage);
    call->flags = GFS_CALL_NO_SYMLINKS | GFS_CALL_OPEN_FILES;
    call->file = op->handle != NULL ? op->handle->file : NULL;
    /* Without credentials only the owner of new files matters. Root needs no groups, and
     * loses them if it is squashed. */
    if (options->acts_for_callers && options->identity.is_proven && op->req->uid != 0) {
        op_read_groups(op, ret_storage);
    }
    return call;
}

struct gfs_call *op_call_with_extras(struct op *op, struct op_call *ret_storage)
{
    struct gfs_call *call = op_call(op, ret_storage);
    if (fs_options(op->vfs->fs)->at_ms == 0) {
        call->flags |= INODE_CALL_EXTRAS;
        call->arg = &op->extras;
    }
    return call;
}

static void begin_queued(struct op *op)
{
    op_work(op, op->queued_work, op->queued_next);
}

/* Each repetition of a read asks the master. That of a write only looks at its window. */
static uint32_t stall_pause_ms(const struct op *op)
{
    uint64_t age_ms = op->task.queue == NODE_READS ? op->vfs->nodes->now_ms - op->began_ms : 0;
    return (uint32_t)MIN(STALL_PAUSE_MS + age_ms / 4, READ_PAUSE_MAX_MS);
}

/* A stuck invalidation cannot give its thread back, so the pool gets another. */
static void size_invalidation_pool(struct vfs *vfs)
{
    workers_set_max(&vfs->pools[VFS_INVALIDATIONS],
                    vfs->options.threads + MIN(vfs->nodes->stuck_count, STUCK_THREADS_MAX));
}

enum gfs_err op_refine_error(enum gfs_err err)
{
    bool is_outage = err == GFS_ERR_NO_SERVERS && failure_is_outage(gfs_last_error());
    return is_outage ? GFS_ERR_NO_REPLICA : err;
}

void op_worked(struct op *op, enum gfs_err err)
{
    struct vfs *vfs = op->vfs;
    if (err != GFS_OK) {
        err = op_refine_error(err);
        free(op->why);
        op->why = strdup(gfs_last_error());
    }
    vfs_lock(vfs);
    op->queued_work = op->work;
    op->work = NULL;
    op->err = err;
    op->is_borrowed = false;
    if (err == GFS_ERR_WOULD_BLOCK && op->may_stall && !is_dropped(op)) {
        op->queued_next = op->next;
        op->next = begin_queued;
        node_stall(vfs->nodes, &op->task, stall_pause_ms(op));
        size_invalidation_pool(vfs);
    } else {
        op->may_stall = false;
        op->next(op);
    }
    vfs_unlock(vfs);
}

/* A removed file must not stay open at the master. */
static void return_delegations(const struct op *op)
{
    if (op->ends_delegations) {
        inode_return_delegations(op->vfs->fs, 0);
    }
    for (size_t i = 0; i < 2; i++) {
        if (op->extras.named[i] != 0) {
            inode_return_delegations(op->vfs->fs, op->extras.named[i]);
        }
    }
}

static void run_job(struct job *job)
{
    struct op *op = container_of(job, struct op, job);
    if (op->wants_lease) {
        inode_want_name_lease(op->vfs->fs, op->req->inode);
    }
    inode_set_request(op->req != NULL ? op->req->number : 0);
    bool opens_writer =
        op->req != NULL && op->req->type == VFS_OPEN && (op->open.flags & GFS_OPEN_WRITE);
    inode_set_guard(op->is_changing || opens_writer ? op_guard : NULL, op);
    enum gfs_err err = op->work(op);
    return_delegations(op);
    if (err == GFS_OK && op->extras.has_dirs && op->vfs->options.writeback && op->user == NULL) {
        struct op_call storage;
        bool is_sent = op_call(op, &storage)->caller != NULL;
        op->user = node_user_new(&storage.caller, is_sent);
    }
    inode_set_guard(NULL, NULL);
    inode_set_request(0);
    op_worked(op, err);
}

static void post(struct op *op, unsigned pool)
{
    if (pool == VFS_INVALIDATIONS) {
        size_invalidation_pool(op->vfs);
    }
    op->job.run = run_job;
    if (op->vfs->keeps_work && op->vfs->kept == NULL && pool <= VFS_WRITES) {
        op->vfs->kept = op;
        return;
    }
    workers_post(&op->vfs->pools[pool], &op->job);
}

void op_post(struct op *op)
{
    bool writes = op->task.queue == NODE_CHANGES &&
                  (op->req == NULL || op->req->type == VFS_WRITE || op->req->type == VFS_FLUSH);
    post(op, op->task.is_stalled ? VFS_STALLED : writes ? VFS_WRITES : op->task.queue);
}

void op_work_in(struct op *op, enum vfs_pool pool, op_work_fn *work, op_step_fn *next)
{
    op->work = work;
    op->next = next;
    post(op, pool);
}

void op_work(struct op *op, op_work_fn *work, op_step_fn *next)
{
    assert(op->task.has_place && op->work == NULL);
    op->next = next;
    if (is_dropped(op)) {
        op->err = GFS_ERR_CANCELLED;
        next(op);
        return;
    }
    op->work = work;
    if (!op->is_borrowed) {
        op_post(op);
    }
}

bool op_then(struct op *op, op_step_fn *next)
{
    op->next = next;
    if (is_dropped(op)) {
        op_end(op, GFS_ERR_CANCELLED);
    }
    return !op->has_ended;
}

void op_wait(struct op *op, op_wait_fn *wait, op_step_fn *next)
{
    if (op_then(op, next)) {
        wait(op->vfs->nodes, &op->task);
    }
}

void op_pause(struct op *op, uint32_t pause_ms, op_step_fn *next)
{
    op->next = next;
    node_pause(op->vfs->nodes, &op->task, pause_ms);
}

void op_queue(struct op *op, enum node_queue queue, op_step_fn *next)
{
    if (op_then(op, next)) {
        node_wait_place(op->vfs->nodes, &op->task, queue);
    }
}

void op_wait_rate(struct op *op, uint32_t pause_ms, op_step_fn *next)
{
    if (op_then(op, next)) {
        node_wait_rate(op->vfs->nodes, &op->task, pause_ms);
        size_invalidation_pool(op->vfs);
    }
}

static void queue_work(struct op *op)
{
    op_queue(op, op->queue_after_log, begin_queued);
}

void op_run(struct op *op, enum node_queue queue, op_work_fn *work, op_step_fn *next)
{
    op->queued_work = work;
    op->queued_next = next;
    op->queue_after_log = queue;
    if (!op->vfs->awaits_log(op, queue_work)) {
        queue_work(op);
    }
}

/* ---- effects ---- */

static enum gfs_err invalidate_inode(struct op *op)
{
    const struct vfs_host *host = &op->vfs->host;
    struct invalidation_state *self = &op->invalidation;
    self->was_cached = host->invalidate_inode(host->arg, op->task.node->inode, self->offset);
    if (self->offset != NODE_NO_PAGES) {
        struct openers openers = {0};
        vfs_lock(op->vfs);
        /* Asked only now: a read may have filled the last page with zeros during the drop. */
        if (op->task.node->cache.size_limit != UINT64_MAX) {
            openers = op_list_openers(op);
        }
        vfs_unlock_quietly(op->vfs);
        op_await_readers(op, &openers);
        free(openers.threads);
    }
    return GFS_OK;
}

static enum gfs_err invalidate_name(struct op *op)
{
    const struct vfs_host *host = &op->vfs->host;
    host->invalidate_name(host->arg, op->task.node->inode, op->invalidation.name);
    return GFS_OK;
}

static void invalidated(struct op *op)
{
    if (op->invalidation.name != NULL) {
        node_name_invalidated(op->vfs->nodes, op->task.node);
    } else {
        node_invalidated(op->vfs->nodes, op->task.node, op->invalidation.was_cached);
    }
    op->vfs->invalidation_count--;
    op_complete(op);
}

static void begin_invalidation(struct vfs *vfs, const struct node_effect *effect)
{
    struct op *op = op_begin(vfs, NULL, effect->node->inode);
    op->invalidation = (struct invalidation_state){.name = effect->name,
                                                   .offset = effect->offset,
                                                   .was_cached = true};
    vfs->invalidation_count++;
    if (vfs->is_stopped) {
        invalidated(op);
    } else if (effect->name != NULL) {
        op_work_in(op, VFS_NAME_INVALIDATIONS, invalidate_name, invalidated);
    } else if (effect->offset != NODE_NO_PAGES) {
        op_work_in(op, VFS_INVALIDATIONS, invalidate_inode, invalidated);
    } else {
        op_work_in(op, VFS_ATTR_INVALIDATIONS, invalidate_inode, invalidated);
    }
}

/* A thread that still waits for its reply looks like one that has returned. */
static enum gfs_err check_thread(struct op *op)
{
    const struct vfs_host *host = &op->vfs->host;
    if (op->vfs->unsent[op->task.thread % OP_UNSENT_SLOTS] == 0) {
        op->thread_check.result =
            host->thread_state(host->arg, op->task.thread, &op->thread_check.cpu_ms);
    }
    return GFS_OK;
}

static void thread_checked(struct op *op)
{
    nodes_thread_checked(op->vfs->nodes, &op->task, op->thread_check.result,
                         op->thread_check.cpu_ms);
    op_complete(op);
}

static void begin_check(struct vfs *vfs, uint32_t thread)
{
    if (vfs->is_stopped) {
        nodes_thread_returned(vfs->nodes, thread);
        return;
    }
    struct op *op = op_begin(vfs, NULL, vfs->options.root.inode);
    op->task.thread = thread;
    op->thread_check.result = NODE_THREAD_RUNNABLE;
    op_work_in(op, VFS_ATTR_INVALIDATIONS, check_thread, thread_checked);
}

void vfs_advance(struct vfs *vfs)
{
    struct node_effect effect;
    while (nodes_next(vfs->nodes, &effect)) {
        struct op *op = (struct op *)effect.task;
        switch (effect.kind) {
        case NODE_RESUME:
            op->next(op);
            break;
        case NODE_SYNC:
            vfs->sync(op_begin(vfs, NULL, effect.node->inode));
            break;
        case NODE_FOLLOW:
            vfs->follow(op_begin(vfs, NULL, effect.node->inode));
            break;
        case NODE_WRITE_BACK:
            vfs->write_back(op_begin(vfs, NULL, effect.node->inode));
            break;
        case NODE_CHECK_THREAD:
            begin_check(vfs, effect.thread);
            break;
        case NODE_CLOSE_PIN:
            vfs_handle_unref(effect.pin);
            break;
        default:
            begin_invalidation(vfs, &effect);
        }
    }
    if (vfs->nodes->due_ms < vfs->timer_ms) {
        vfs->timer_ms = 0;
        pthread_cond_signal(&vfs->changed);
    }
}

void vfs_lock(struct vfs *vfs)
{
    pthread_mutex_lock(&vfs->lock);
    nodes_set_time(vfs->nodes, loop_now_ms());
}

void vfs_unlock_quietly(struct vfs *vfs)
{
    vfs_advance(vfs);
    if (vfs->ended != NULL) {
        pthread_cond_signal(&vfs->changed);
    }
    pthread_mutex_unlock(&vfs->lock);
}

void vfs_unlock(struct vfs *vfs)
{
    vfs_advance(vfs);
    struct op *op, *next, *ended = vfs->ended;
    vfs->ended = NULL;
    pthread_mutex_unlock(&vfs->lock);
    LL_FOREACH_SAFE2(ended, op, next, next_ended)
    {
        deliver(op);
    }
}

void vfs_unlock_and_work(struct vfs *vfs, bool is_awaited)
{
    struct op *op = vfs->kept;
    vfs->kept = NULL;
    vfs->keeps_work = false;
    if (op != NULL && is_awaited) {
        vfs->lent_count++;
        vfs_unlock(vfs);
        run_job(&op->job);
        vfs->lent_count--;
        return;
    }
    if (op != NULL) {
        op_post(op);
    }
    vfs_unlock(vfs);
}
