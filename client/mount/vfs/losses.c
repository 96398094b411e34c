/*
 * Reports data and changes that were lost after their calls had returned. Layer 6.
 *
 * The first caller that asks gets the error, since it may act for the writer, as sync(1) does. The
 * writer's own process gets it too, however many others have. With `writeback`, so does the first
 * caller of the writer's user. And the writer must not go on to remove the original of a lost copy.
 * So the next changes of its process fail as well, and the removals of its user, because a script
 * runs each step in a new process.
 */
#include <stdlib.h>
#include <utlist.h>

#include "op.h"

#define LOST_CLOSERS_MAX 1024U  /* beyond that, the oldest is forgotten */
#define REFUSAL_MS       60000U /* in which a program gets through the removal of a tree */

static void forget(struct vfs *vfs, struct vfs_closer **list, struct vfs_closer *closer)
{
    DL_DELETE(*list, closer);
    saved_remove(vfs->options.saved, closer->saved);
    free(closer);
}

void vfs_forget_closers(struct vfs *vfs, struct vfs_closer **list)
{
    while (*list != NULL) {
        forget(vfs, list, *list);
    }
}

static void add(struct vfs_closer **list, const struct saved_closer *record, void *saved)
{
    struct vfs_closer *closer = need_memory(sizeof(*closer));
    *closer =
        (struct vfs_closer){.record = *record, .saved = saved, .has_changes = record->inode == 0};
    DL_APPEND(*list, closer);
}

static uint32_t user_of(const struct op *op)
{
    return op->req->uid + 1;
}

void op_note_closer(const struct op *op)
{
    const struct saved_closer record = {op->req->inode, op->req->thread, user_of(op)};
    /* A handle without unsynced writes has nothing to lose. */
    if (record.thread != 0 && (op->handle->saved == NULL || op->handle->saved->is_unsynced)) {
        add(&op->handle->closers, &record,
            saved_add(op->vfs->options.saved, SAVED_CLOSER, &record, sizeof(record), NULL, 0));
    }
}

void op_note_changer(const struct op *op)
{
    struct vfs *vfs = op->vfs;
    const struct saved_closer record = {.thread = op->req->thread, .user = user_of(op)};
    struct vfs_closer *changer = vfs->changers;
    if (record.thread == 0) {
        return;
    }
    while (changer != NULL &&
           (changer->record.thread != record.thread || changer->record.user != record.user)) {
        changer = changer->next;
    }
    if (changer == NULL) {
        add(&vfs->changers, &record,
            saved_add(vfs->options.saved, SAVED_CLOSER, &record, sizeof(record), NULL, 0));
    } else {
        DL_DELETE(vfs->changers, changer);
        DL_APPEND(vfs->changers, changer);
    }
    vfs->changers->prev->position = vfs->nodes->log.appended;
}

static struct vfs_closer *find_lost_user(const struct vfs *vfs, uint32_t wanted)
{
    struct vfs_closer *user;
    DL_SEARCH_SCALAR(vfs->lost_users, user, record.user, wanted);
    return user;
}

static void note_user_loss(struct vfs *vfs, struct vfs_closer *closer)
{
    if (!vfs->options.writeback || closer->record.user == 0) {
        return;
    }
    struct vfs_closer *user = find_lost_user(vfs, closer->record.user);
    size_t count;
    if (user == NULL) {
        add(&vfs->lost_users, &(struct saved_closer){.user = closer->record.user}, NULL);
        user = vfs->lost_users->prev;
    }
    user->refused_ms = vfs->nodes->now_ms;
    if (closer->saved != NULL) { /* it stays for its process, which may never ask */
        ((struct saved_closer *)closer->saved)->user = 0;
    }
    DL_COUNT(vfs->lost_users, user, count);
    if (count > LOST_CLOSERS_MAX) {
        forget(vfs, &vfs->lost_users, vfs->lost_users);
    }
}

static bool take_user_loss(const struct op *op)
{
    struct vfs_closer *user = find_lost_user(op->vfs, user_of(op));
    if (user == NULL) {
        return false;
    }
    forget(op->vfs, &op->vfs->lost_users, user);
    return true;
}

void vfs_end_changers(struct vfs *vfs, bool is_lost)
{
    struct vfs_closer *lost = NULL;
    for (struct vfs_closer *at = vfs->changers, *next; at != NULL; at = next) {
        next = at->next;
        if (is_lost || (vfs->nodes->log.has_cancelled &&
                        nodes_has_cancelled(vfs->nodes, at->record.user - 1))) {
            DL_DELETE(vfs->changers, at);
            DL_APPEND(lost, at);
        }
    }
    vfs_keep_closers(vfs, &lost);
    while (vfs->changers != NULL && vfs->changers->position <= vfs->nodes->log.settled) {
        forget(vfs, &vfs->changers, vfs->changers);
    }
}

/* One entry stands for all files of a thread. */
void vfs_keep_closers(struct vfs *vfs, struct vfs_closer **list)
{
    while (*list != NULL) {
        struct vfs_closer *closer = *list, *earlier;
        size_t count;
        note_user_loss(vfs, closer);
        DL_SEARCH_SCALAR(vfs->lost_closers, earlier, record.thread, closer->record.thread);
        if (earlier != NULL) {
            earlier->refused_ms = closer->refused_ms;
            earlier->has_changes |= closer->has_changes;
            earlier->has_other_files |= earlier->record.inode != closer->record.inode;
            forget(vfs, list, closer);
            continue;
        }
        DL_DELETE(*list, closer);
        DL_APPEND(vfs->lost_closers, closer);
        DL_COUNT(vfs->lost_closers, earlier, count);
        if (count > LOST_CLOSERS_MAX) {
            forget(vfs, &vfs->lost_closers, vfs->lost_closers);
        }
    }
}

/* A record is removed when its sync succeeds, so each one that is left stands for a loss. */
void vfs_restore_closers(struct vfs *vfs)
{
    struct vfs_closer *list = NULL;
    for (struct saved_closer *at = NULL; (at = saved_next(vfs->options.saved, SAVED_CLOSER, at));) {
        add(&list, at, at);
    }
    vfs_keep_closers(vfs, &list);
}

static bool is_of_caller(const struct op *op, const struct vfs_closer *closer)
{
    const struct vfs_host *host = &op->vfs->host;
    return closer->record.thread == op->req->thread ||
           (host->shares_process != NULL &&
            host->shares_process(host->arg, op->req->thread, closer->record.thread));
}

bool op_take_own_loss(const struct op *op, uint64_t inode)
{
    struct vfs *vfs = op->vfs;
    bool has_loss = false;
    for (struct vfs_closer *closer = vfs->lost_closers, *next; closer != NULL; closer = next) {
        next = closer->next;
        bool is_asked = inode == 0 || (inode == closer->record.inode && !closer->has_other_files);
        if (is_asked && is_of_caller(op, closer)) {
            forget(vfs, &vfs->lost_closers, closer);
            has_loss = true;
        }
    }
    return has_loss;
}

bool op_take_lost_changes(const struct op *op)
{
    bool has_user_loss = take_user_loss(op);
    for (const struct vfs_closer *at = op->vfs->lost_closers; at != NULL; at = at->next) {
        if (at->has_changes && is_of_caller(op, at)) {
            return op_take_own_loss(op, 0);
        }
    }
    return has_user_loss;
}

enum gfs_err op_take_loss(const struct op *op)
{
    enum gfs_err err = nodes_take_loss(op->vfs->nodes);
    bool has_user_loss = take_user_loss(op);
    return op_take_own_loss(op, 0) || has_user_loss ? GFS_ERR_IO : err;
}

/* ---- the changes that follow a loss ---- */

/* Removing or rewriting the file that has lost its data does no harm. */
static bool may_rely_on_loss(const struct op *op)
{
    const struct vfs_op *req = op->req;
    if (!op->vfs->options.writeback || req == NULL ||
        !((op->flags & OP_NAMES) || req->type == VFS_SETATTR)) {
        return false;
    }
    const struct node *target = req->type == VFS_UNLINK
                                    ? node_named(op->vfs->nodes, op->task.node, req->name)
                                : req->type == VFS_SETATTR ? op->task.node
                                                           : NULL;
    return target == NULL || !target->has_loss;
}

void vfs_fail_waiting_changes(struct vfs *vfs, const uint32_t *uid)
{
    for (struct node_task *task = vfs->nodes->waiting, *next; task != NULL; task = next) {
        struct op *op = (struct op *)task;
        next = task->next;
        if ((task->wait != NODE_FOR_CLOSES && task->wait != NODE_FOR_LOG) ||
            !may_rely_on_loss(op) ||
            (uid != NULL && vfs->options.acts_for_callers && op->req->uid != *uid)) {
            continue;
        }
        if (op->req->thread != 0) {
            struct vfs_closer *list = NULL;
            add(&list, &(struct saved_closer){.thread = op->req->thread}, NULL);
            list->refused_ms = vfs->nodes->now_ms;
            vfs_keep_closers(vfs, &list);
        }
        op_end(op, GFS_ERR_IO);
    }
}

/* Its number may be given to another thread. */
static bool has_ended(const struct op *op, const struct vfs_closer *closer)
{
    const struct vfs_host *host = &op->vfs->host;
    return host->shares_process != NULL &&
           !host->shares_process(host->arg, closer->record.thread, closer->record.thread) &&
           host->shares_process(host->arg, op->req->thread, op->req->thread);
}

/* For a while, the loss fails the changes that can destroy data. */
static bool refuses(const struct op *op, const struct vfs_closer *loser)
{
    const struct vfs_op *req = op->req;
    bool destroys = req->type == VFS_UNLINK || req->type == VFS_RENAME ||
                    (req->type == VFS_SETATTR && (req->flags & GFS_SET_SIZE));
    return destroys && op->vfs->nodes->now_ms < loser->refused_ms + REFUSAL_MS;
}

bool op_follows_loss(const struct op *op)
{
    struct vfs *vfs = op->vfs;
    if ((vfs->lost_closers == NULL && vfs->lost_users == NULL) || !may_rely_on_loss(op)) {
        return false;
    }
    const struct vfs_closer *user = find_lost_user(vfs, user_of(op));
    bool follows = user != NULL && refuses(op, user);
    for (struct vfs_closer *at = vfs->lost_closers, *next; at != NULL; at = next) {
        next = at->next;
        if (at->refused_ms != 0 && !refuses(op, at)) {
            continue;
        }
        if (is_of_caller(op, at)) {
            at->refused_ms = at->refused_ms != 0 ? at->refused_ms : vfs->nodes->now_ms;
            follows = true;
        } else if (has_ended(op, at)) {
            forget(vfs, &vfs->lost_closers, at);
        }
    }
    return follows;
}
