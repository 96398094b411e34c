#include "locks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>
#include <utlist.h>

#include "client.h"
#include "delegations.h"
#include "held_locks.h"
#include "lock_view.h"
#include "open_table.h"
#include "operation.h"
#include "reclaim.h"
#include "save.h"

#define LOCKS_POLL_MS  5000U
#define LOCKS_REPLY_MS 2000U /* beyond a poll's own wait; also all that a CANCEL may take */
/* The master serves a limited number of a connection's requests at once. */
#define LOCKS_POLLS_MAX 256U

struct gfs_cancel_token {
    struct inode_client *client;
    /* under the client's lock */
    bool is_cancelled;
    struct lock_poll *polls;
};

/* A WAIT request. It outlives its call if that is cancelled. */
struct lock_poll {
    struct inode_client *client;
    struct lock_op *waiter; /* NULL: cancelled */
    struct lock_poll *prev, *next;
};

struct lock_answer {
    bool is_granted, is_delegated;
    uint32_t retry_ms;
    struct gfs_lock conflict;
    struct lock_view *view; /* may be NULL */
};

struct lock_op {
    struct operation op;
    struct descriptor *descriptor;
    struct lock_range range;
    uint64_t deadline_ms;
    uint64_t ticket; /* 0: it does not wait */
    bool has_asked;
    bool is_counted; /* in its inode's lock_waits */
    bool polls;      /* the next wait is a WAIT request, not a pause */
    bool must_pause; /* the last of them failed */
    struct gfs_lock *ret_conflict;
    struct saved_lock *saved;
};

/* ---- requests ------------------------------------------------------------------------------- */

static struct inode_client *client_of(const struct descriptor *descriptor)
{
    return descriptor->handle->session->client;
}

static uint64_t next_number(const struct descriptor *descriptor)
{
    pthread_mutex_lock(&client_of(descriptor)->lock);
    uint64_t number = ++descriptor->handle->session->last_number;
    pthread_mutex_unlock(&client_of(descriptor)->lock);
    return number;
}

struct lock_request {
    Gfs__LockRequest msg;
    Gfs__Lock lock;
};

static void request_init(struct lock_request *request, const struct descriptor *descriptor,
                         Gfs__LockAction action, const struct lock_range *range, uint64_t ticket)
{
    reclaim_describe_lock(descriptor->file.inode, range, &request->lock);
    gfs__lock_request__init(&request->msg);
    request->msg.lock = &request->lock;
    request->msg.action = action;
    request->msg.sequence = next_number(descriptor);
    request->msg.ticket = ticket;
    request->msg.context = context_msg(descriptor->file.context);
}

static enum gfs_err answer_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__LockReply *reply = (const Gfs__LockReply *)msg;
    struct lock_answer *answer = arg;
    *answer = (struct lock_answer){.is_granted = reply->granted,
                                   .is_delegated = reply->is_delegated,
                                   .retry_ms = reply->retry_ms,
                                   .view = answer->view};
    if (reply->conflict != NULL) {
        answer->conflict = attr_take_lock(reply->conflict);
    }
    return lock_view_take(answer->view, reply);
}

static enum gfs_err ask(const struct descriptor *descriptor, const struct lock_request *request,
                        struct lock_answer *ret_answer)
{
    Gfs__LockAction action = request->msg.action;
    const struct call call = {
        .type = GFS_MSG_LOCK,
        .msg = &request->msg.base,
        .take = answer_take,
        .arg = ret_answer,
        .what = action == GFS__LOCK_ACTION__LOCK_ACTION_RELEASE ? "unlock" : "lock",
        .path = descriptor->file.path,
        .budget_ms = action == GFS__LOCK_ACTION__LOCK_ACTION_CANCEL ? LOCKS_REPLY_MS : 0,
        .context = descriptor->file.context,
    };
    bool changes_locks = action == GFS__LOCK_ACTION__LOCK_ACTION_ACQUIRE ||
                         action == GFS__LOCK_ACTION__LOCK_ACTION_RELEASE;
    for (;;) {
        enum gfs_err err = call_master(descriptor->file.fs, &call);
        bool is_answered = gfs_err_class(err) != GFS_ERR_CLASS_RETRY && !masters_is_fault(err);
        if (is_answered || !changes_locks) {
            return err;
        }
        call_sleep_ms(RETRY_WAIT_MIN_MS);
    }
}

/* ---- releasing ------------------------------------------------------------------------------ */

static struct lock_range whole_file(struct lock_owner owner, enum lock_mode mode)
{
    return (struct lock_range){.owner = owner, .end = LOCK_LAST_END, .mode = mode};
}

static bool holds_above(const struct descriptor *descriptor, const struct lock_range *range)
{
    pthread_mutex_lock(&client_of(descriptor)->lock);
    bool holds = lock_set_holds_above(&descriptor->handle->inode->locks, range);
    pthread_mutex_unlock(&client_of(descriptor)->lock);
    return holds;
}

bool inode_holds_lock(struct gfs_file *file, const struct gfs_lock *lock)
{
    const struct lock_owner owner = {.id = lock->owner, .flock = lock->flock};
    const struct lock_range none = whole_file(owner, LOCK_MODE_NONE);
    return holds_above(descriptor_of(file), &none);
}

enum gfs_err locks_undo(const struct descriptor *descriptor, const struct lock_range *range,
                        uint64_t ticket)
{
    struct lock_request request;
    struct lock_answer answer = {0};
    request_init(&request, descriptor,
                 ticket != 0 ? GFS__LOCK_ACTION__LOCK_ACTION_CANCEL
                             : GFS__LOCK_ACTION__LOCK_ACTION_RELEASE,
                 range, ticket);
    return ask(descriptor, &request, &answer);
}

/* Makes the owner's locks in the range at most range->mode. */
static enum gfs_err lower(struct descriptor *descriptor, const struct lock_range *range,
                          bool is_close)
{
    struct open_inode *inode = descriptor->handle->inode;
    const struct gfs_file *file = &descriptor->file;
    if (!holds_above(descriptor, range)) {
        return context_check(file->context, "unlock", file->path);
    }
    enum gfs_err sync_err = shared_caches_sync(descriptor);
    bool is_of_mount = range->owner.flock && (range->owner.id == GFS_LOCK_OWNER_CLOSE ||
                                              range->owner.id == GFS_LOCK_OWNER_APPEND);
    enum gfs_err changes_err = is_of_mount ? GFS_OK : inode_sync_changes(file->fs);
    sync_err = changes_err != GFS_OK ? changes_err : sync_err;
    char text[FAILURE_TEXT_MAX_BYTES];
    strcpy(text, gfs_last_error());

    pthread_mutex_lock(&inode->turn);
    pthread_mutex_lock(&client_of(descriptor)->lock);
    bool is_kept = is_close && held_locks_outlast_file(descriptor->handle, &range->owner);
    pthread_mutex_unlock(&client_of(descriptor)->lock);
    if (is_kept) {
        pthread_mutex_unlock(&inode->turn);
        return sync_err;
    }
    struct saved_lock *saved = save_lock(descriptor->handle, SAVED_LOCK_REQUEST, range, 0);
    pthread_mutex_lock(&client_of(descriptor)->lock);
    enum gfs_err err = lock_set_lower(&inode->locks, range, LOCK_SET_MAX);
    save_locks(descriptor->handle);
    held_locks_forget_user(inode, &range->owner);
    bool is_local = delegations_covers_lock(inode, range);
    pthread_mutex_unlock(&client_of(descriptor)->lock);
    if (err == GFS_OK && is_local) {
        err = context_check(file->context, "unlock", file->path);
    } else if (err == GFS_OK) {
        delegations_return_locks(descriptor->handle);
        err = locks_undo(descriptor, range, 0);
    } else {
        call_failed(file->fs, "unlock", file->path, err, "");
    }
    saved_remove(client_of(descriptor)->saved, saved);
    pthread_mutex_unlock(&inode->turn);
    return sync_err != GFS_OK ? failure_set(sync_err, "%s", text) : err;
}

enum gfs_err locks_close(struct descriptor *descriptor)
{
    struct open_inode *inode = descriptor->handle->inode;
    enum gfs_err result = GFS_OK;
    for (;;) {
        struct lock_user *user;
        pthread_mutex_lock(&client_of(descriptor)->lock);
        LL_SEARCH_SCALAR(inode->lock_users, user, handle, descriptor->handle);
        if (user != NULL) {
            LL_DELETE(inode->lock_users, user);
        }
        pthread_mutex_unlock(&client_of(descriptor)->lock);
        if (user == NULL) {
            return result;
        }
        const struct lock_range range = whole_file(user->owner, LOCK_MODE_NONE);
        enum gfs_err err = lower(descriptor, &range, true);
        save_free_user(user);
        result = err != GFS_OK ? err : result;
    }
}

/* ---- acquiring ------------------------------------------------------------------------------ */

/* REQUIRES: the inode's turn, and the client's lock, which it gives up meanwhile. */
static enum gfs_err ask_to_acquire(struct lock_op *self, struct lock_answer *ret_answer)
{
    struct handle *handle = self->descriptor->handle;
    struct client_session *session = handle->session;
    struct lock_request request;
    struct lock_view *view = ret_answer->view;
    bool wants_delegation = delegations_wants_locks(handle);
    uint64_t returns = session->delegations.returns, reclaims;
    enum gfs_err err;
    pthread_mutex_unlock(&session->client->lock);
    delegations_return_locks(handle);
    request_init(&request, self->descriptor, GFS__LOCK_ACTION__LOCK_ACTION_ACQUIRE, &self->range,
                 self->ticket);
    request.msg.wants_delegation = wants_delegation;
    lock_view_begin(view, &self->op, self->descriptor, &request.msg);
    pthread_mutex_lock(&session->client->lock);
    do { /* a reclaim in between has told the new leader nothing of this lock */
        reclaims = session->reclaims;
        pthread_mutex_unlock(&session->client->lock);
        err = ask(self->descriptor, &request, ret_answer);
        pthread_mutex_lock(&session->client->lock);
    } while (err == GFS_OK && reclaims != session->reclaims);
    if (err == GFS_OK && ret_answer->is_granted) {
        delegations_note_lock(handle, request.msg.sequence, ret_answer->is_delegated, returns);
    } else if (self->ticket != 0 && !self->is_counted) {
        self->is_counted = true;
        handle->inode->lock_waits++;
    }
    self->has_asked = true;
    return err;
}

static enum gfs_err acquire(struct lock_op *self, struct lock_answer *ret_answer)
{
    struct handle *handle = self->descriptor->handle;
    struct open_inode *inode = handle->inode;
    struct lock_user *user = malloc(sizeof(*user));
    if (user == NULL) {
        return operation_failed(&self->op, GFS_ERR_NO_MEMORY, "");
    }
    *user = (struct lock_user){.owner = self->range.owner, .handle = handle};
    struct lock_view view = {.op = &self->op};
    enum gfs_err err = GFS_OK, enter_err = GFS_OK;
    ret_answer->view = &view;
    pthread_mutex_lock(&inode->turn);
    pthread_mutex_lock(&self->op.client->lock);
    bool is_local =
        held_locks_may_take(handle, &self->range, self->ticket != 0, &ret_answer->is_granted);
    if (!is_local) {
        err = ask_to_acquire(self, ret_answer);
    }
    if (err == GFS_OK && ret_answer->is_granted) {
        enter_err =
            held_locks_enter(inode, &self->range, user, is_local, operation_extras(&self->op));
    } else {
        free(user);
    }
    pthread_mutex_unlock(&self->op.client->lock);
    pthread_mutex_unlock(&inode->turn);
    lock_view_end(&view, err == GFS_OK && ret_answer->is_granted);
    ret_answer->view = NULL;
    return enter_err != GFS_OK ? operation_failed(&self->op, enter_err, "") : err;
}

/* Leaves the queue. If that fails, the master drops the ticket once it is no longer polled. */
static enum gfs_err give_up(struct lock_op *self, enum gfs_err why)
{
    if (self->ticket != 0 && self->has_asked) {
        pthread_mutex_lock(&self->descriptor->handle->inode->turn);
        if (locks_undo(self->descriptor, &self->range, self->ticket) == GFS_ERR_SESSION_EXPIRED) {
            why = GFS_ERR_SESSION_EXPIRED;
        }
        pthread_mutex_unlock(&self->descriptor->handle->inode->turn);
    }
    return operation_failed(&self->op, why, "");
}

static bool is_cancelled(const struct operation *op)
{
    pthread_mutex_lock(&op->client->lock);
    bool cancelled = op->options.cancel != NULL && op->options.cancel->is_cancelled;
    pthread_mutex_unlock(&op->client->lock);
    return cancelled;
}

/* As in Linux, a shared flock is given up before the exclusive one is asked for. */
static enum gfs_err drop_shared_flock(struct lock_op *self)
{
    const struct lock_range shared = whole_file(self->range.owner, LOCK_MODE_SHARED);
    const struct lock_range none = whole_file(self->range.owner, LOCK_MODE_NONE);
    if (self->has_asked || !self->range.owner.flock || self->range.mode != LOCK_MODE_EXCLUSIVE ||
        holds_above(self->descriptor, &shared)) {
        return GFS_OK;
    }
    return lower(self->descriptor, &none, false);
}

/* Nobody else can have held the range, so there is nothing to acquire and nothing new to see. */
static bool is_downgrade(const struct lock_op *self)
{
    struct inode_extras *extras = operation_extras(&self->op);
    if (extras == NULL) {
        return false;
    }
    pthread_mutex_lock(&self->op.client->lock);
    extras->is_downgrade = held_locks_is_downgrade(self->descriptor->handle, &self->range);
    pthread_mutex_unlock(&self->op.client->lock);
    return extras->is_downgrade;
}

static enum gfs_err set_step(struct operation *op, enum gfs_err err)
{
    struct lock_op *self = (struct lock_op *)op;
    if (err != GFS_OK) {
        return err;
    }
    if (self->range.mode == LOCK_MODE_NONE || (!self->has_asked && is_downgrade(self))) {
        return lower(self->descriptor, &self->range, false);
    }
    if (is_cancelled(op)) {
        return give_up(self, GFS_ERR_CANCELLED);
    }
    struct lock_answer answer = {0};
    err = drop_shared_flock(self);
    if (err == GFS_OK) {
        err = acquire(self, &answer);
    }
    if (err != GFS_OK) {
        return err;
    }
    if (answer.is_granted) {
        return lower(self->descriptor, &self->range, false);
    }
    if (answer.retry_ms == 0 && loop_now_ms() >= self->deadline_ms) {
        return give_up(self, GFS_ERR_WOULD_BLOCK);
    }
    self->polls = answer.retry_ms == 0 && !self->must_pause;
    self->must_pause = false;
    op->repeats = true;
    return GFS_OK;
}

/* ---- waiting -------------------------------------------------------------------------------- */

static void poll_done(void *arg, const struct rpc_answer *answer)
{
    struct lock_poll *poll = arg;
    struct inode_client *client = poll->client;
    pthread_mutex_lock(&client->lock);
    client->lock_polls--;
    if (poll->waiter != NULL) {
        struct operation *op = &poll->waiter->op;
        if (op->options.cancel != NULL) {
            DL_DELETE(op->options.cancel->polls, poll);
        }
        poll->waiter->must_pause = answer->err != GFS_OK;
        operation_resume(op);
    }
    pthread_mutex_unlock(&client->lock);
    free(poll);
}

/* False: the op must be resumed in another way. */
static bool start_poll(struct lock_op *self)
{
    struct inode_client *client = self->op.client;
    struct gfs_cancel_token *cancel = self->op.options.cancel;
    struct lock_request request;
    request_init(&request, self->descriptor, GFS__LOCK_ACTION__LOCK_ACTION_WAIT, &self->range,
                 self->ticket);
    uint64_t now_ms = loop_now_ms();
    uint64_t left_ms = self->deadline_ms > now_ms ? self->deadline_ms - now_ms : 1;
    request.msg.wait_ms = (uint32_t)MIN(left_ms, LOCKS_POLL_MS);

    pthread_mutex_lock(&client->lock);
    bool may_poll =
        client->lock_polls < LOCKS_POLLS_MAX && (cancel == NULL || !cancel->is_cancelled);
    struct lock_poll *poll = may_poll ? calloc(1, sizeof(*poll)) : NULL;
    if (poll != NULL) {
        poll->client = client;
        poll->waiter = self;
        client->lock_polls++;
        if (cancel != NULL) {
            DL_APPEND(cancel->polls, poll);
        }
        const struct rpc_call_args args = {.type = GFS_MSG_LOCK,
                                           .msg = &request.msg.base,
                                           .timeout_ms = request.msg.wait_ms + LOCKS_REPLY_MS,
                                           .done = poll_done,
                                           .arg = poll};
        leader_call(&client->fs->leader, &args);
    }
    pthread_mutex_unlock(&client->lock);
    return poll != NULL;
}

static void lock_wait(struct operation *op)
{
    struct lock_op *self = (struct lock_op *)op;
    if (!self->polls || !start_poll(self)) {
        operation_resume_later(op);
    }
}

enum gfs_err gfs_cancel_new(struct gfs *fs, struct gfs_cancel_token **ret_cancel)
{
    struct inode_client *client = inode_client_of(fs);
    struct gfs_cancel_token *cancel = client != NULL ? calloc(1, sizeof(*cancel)) : NULL;
    if (cancel == NULL) {
        return operation_no_memory();
    }
    cancel->client = client;
    *ret_cancel = cancel;
    return GFS_OK;
}

void gfs_cancel(struct gfs_cancel_token *cancel)
{
    /* A call that ends may free the token as soon as the lock is released. */
    struct inode_client *client = cancel->client;
    pthread_mutex_lock(&client->lock);
    cancel->is_cancelled = true;
    for (struct lock_poll *poll = cancel->polls; poll != NULL; poll = poll->next) {
        operation_resume(&poll->waiter->op);
        poll->waiter = NULL;
    }
    cancel->polls = NULL;
    pthread_mutex_unlock(&client->lock);
}

void gfs_cancel_free(struct gfs_cancel_token *cancel)
{
    free(cancel);
}

/* ---- calls ---------------------------------------------------------------------------------- */

static void take_range(struct lock_op *self, const struct gfs_lock *given)
{
    struct gfs_lock lock;
    if (!operation_struct(&self->op, given, &lock)) {
        return;
    }
    if ((unsigned)lock.type > GFS_LOCK_EXCLUSIVE) {
        operation_refuse(&self->op, GFS_ERR_INVAL, "unknown type of lock");
    }
    if (!lock.flock && (lock.start > INT64_MAX || lock.len_bytes > INT64_MAX - lock.start + 1)) {
        operation_refuse(&self->op, GFS_ERR_INVAL, "the range ends beyond the largest offset");
    }
    /* The session's id keeps a file's own number apart from the owners that callers choose. */
    const Gfs__Context *context = &self->descriptor->handle->context.msg;
    uint64_t own_id = (context->session + context->handle) * 0x9e3779b97f4a7c15U;
    const struct lock_owner owner = {.id = lock.owner != 0 ? lock.owner : own_id,
                                     .flock = lock.flock};
    self->range = whole_file(owner, (enum lock_mode)lock.type);
    self->range.pid = lock.pid != 0 ? lock.pid : (uint32_t)getpid();
    if (!lock.flock) {
        self->range.start = lock.start;
        self->range.end = lock.len_bytes != 0 ? lock.start + lock.len_bytes - 1 : LOCK_LAST_END;
    }
}

/* NULL: see *ret_err. */
static struct lock_op *lock_op_new(struct gfs_file *file, const struct gfs_lock *lock,
                                   const struct gfs_call *call, enum gfs_err *ret_err)
{
    if (file == NULL || descriptor_of(file) == NULL) {
        *ret_err = failure_set(GFS_ERR_BAD_HANDLE,
                               "lock %s: only a file that gfs_open_at has opened in a session can "
                               "be locked",
                               file != NULL ? file->path : "");
        return NULL;
    }
    struct lock_op *self = operation_new(file->fs, sizeof(*self), "lock", OPERATION_CANCEL, call);
    if (self == NULL) {
        *ret_err = operation_no_memory();
        return NULL;
    }
    struct operation *op = &self->op;
    op->call.path = file->path;
    if (op->options.cancel != NULL && op->options.cancel->client != op->client) {
        operation_refuse(op, GFS_ERR_INVAL, "call->cancel belongs to another connection");
    }
    self->descriptor = descriptor_of(file);
    take_range(self, lock);
    op->wait = lock_wait;
    return self;
}

static void set_release(struct operation *op)
{
    const struct lock_op *self = (struct lock_op *)op;
    saved_remove(op->client->saved, self->saved);
    if (self->is_counted) {
        pthread_mutex_lock(&op->client->lock);
        self->descriptor->handle->inode->lock_waits--;
        pthread_mutex_unlock(&op->client->lock);
    }
}

enum gfs_err gfs_setlk(struct gfs_file *file, const struct gfs_lock *lock, uint32_t wait_ms,
                       const struct gfs_call *call)
{
    enum gfs_err err = GFS_OK;
    struct lock_op *self = lock_op_new(file, lock, call, &err);
    if (self == NULL) {
        return err;
    }
    if (wait_ms != 0) {
        self->deadline_ms = wait_ms == GFS_WAIT_FOREVER ? UINT64_MAX : loop_now_ms() + wait_ms;
        self->ticket = next_number(self->descriptor);
    }
    if (self->range.mode != LOCK_MODE_NONE) {
        self->saved =
            save_lock(self->descriptor->handle, SAVED_LOCK_REQUEST, &self->range, self->ticket);
    }
    self->op.release = set_release;
    self->op.after = set_step;
    return operation_run(&self->op);
}

enum gfs_err gfs_flock(struct gfs_file *file, enum gfs_lock_type type, uint32_t wait_ms,
                       const struct gfs_call *call)
{
    const struct gfs_lock lock = {.struct_size = sizeof(lock), .type = type, .flock = true};
    return gfs_setlk(file, &lock, wait_ms, call);
}

static enum gfs_err test_step(struct operation *op, enum gfs_err err)
{
    struct lock_op *self = (struct lock_op *)op;
    struct lock_request request;
    struct lock_answer answer = {0};
    if (err == GFS_OK && is_cancelled(op)) {
        err = operation_failed(op, GFS_ERR_CANCELLED, "");
    }
    if (err == GFS_OK &&
        !held_locks_test(self->descriptor->handle, &self->range, &answer.conflict)) {
        request_init(&request, self->descriptor, GFS__LOCK_ACTION__LOCK_ACTION_TEST, &self->range,
                     0);
        err = ask(self->descriptor, &request, &answer);
    }
    op->repeats = err == GFS_OK && answer.retry_ms != 0;
    if (err == GFS_OK && !op->repeats) {
        sized_give(&answer.conflict, sizeof(answer.conflict), self->ret_conflict);
    }
    return err;
}

enum gfs_err gfs_getlk(struct gfs_file *file, const struct gfs_lock *lock,
                       struct gfs_lock *ret_conflict, const struct gfs_call *call)
{
    enum gfs_err err = GFS_OK;
    struct lock_op *self = lock_op_new(file, lock, call, &err);
    if (self == NULL) {
        return err;
    }
    if (self->range.mode == LOCK_MODE_NONE || ret_conflict == NULL) {
        operation_refuse(&self->op, GFS_ERR_INVAL, "a test needs a type of lock, and ret_conflict");
    }
    /* cppcheck-suppress nullPointerRedundantCheck ; only its type is used */
    operation_check_output(&self->op, ret_conflict);
    self->ret_conflict = ret_conflict;
    self->op.after = test_step;
    return operation_run(&self->op);
}
