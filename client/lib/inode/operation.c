#include "operation.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client.h"
#include "open_table.h"
#include "releases.h"
#include "save.h"

#define OPERATION_SESSIONS_MAX 3U  /* that may expire under one call */
#define OPERATION_SHOWN_BYTES  400 /* of a path in an error text */
#define OPERATION_PAUSE_MS     100U

struct operation_block {
    struct operation_block *next;
    _Alignas(max_align_t) uint8_t data[];
};

/* ---- arguments ------------------------------------------------------------------------------ */

enum gfs_err operation_failed(struct operation *op, enum gfs_err err, const char *detail)
{
    return call_failed(op->fs, op->call.what, op->call.path, err, detail);
}

void operation_refuse(struct operation *op, enum gfs_err err, const char *why)
{
    if (op->err == GFS_OK) {
        op->err = operation_failed(op, err, why);
    }
}

void *operation_alloc(struct operation *op, size_t bytes)
{
    struct operation_block *block = calloc(1, sizeof(*block) + bytes);
    if (block == NULL) {
        operation_refuse(op, GFS_ERR_NO_MEMORY, "");
        return NULL;
    }
    block->next = op->blocks;
    op->blocks = block;
    return block->data;
}

ProtobufCBinaryData operation_bytes(struct operation *op, const void *data, size_t len_bytes)
{
    uint8_t *copy = operation_alloc(op, len_bytes + 1);
    if (copy != NULL && len_bytes > 0) {
        memcpy(copy, data, len_bytes);
    }
    return (ProtobufCBinaryData){.len = copy != NULL ? len_bytes : 0, .data = copy};
}

static void show_path(struct operation *op, uint64_t base, const char *path)
{
    char inode[32] = "", text[2 * (OPERATION_SHOWN_BYTES + sizeof(inode) + 8)];
    if (base != 0) {
        snprintf(inode, sizeof(inode), "inode %" PRIu64 "%s", base, path[0] != '\0' ? "/" : "");
    }
    bool is_second = op->call.path != NULL;
    snprintf(text, sizeof(text), "%s%s%s%.*s%s", is_second ? op->call.path : "",
             is_second ? " to " : "", inode, OPERATION_SHOWN_BYTES, path,
             strlen(path) > OPERATION_SHOWN_BYTES ? "..." : "");
    op->call.path = (const char *)operation_bytes(op, text, strlen(text)).data;
}

ProtobufCBinaryData operation_path(struct operation *op, uint64_t base, const char *path)
{
    if (op->err == GFS_OK) {
        op->err = call_check_path(op->call.what, path);
    }
    if (op->err != GFS_OK) {
        return (ProtobufCBinaryData){0};
    }
    bool is_first = op->call.path == NULL;
    if (operation_is_plain(op)) { /* synchronous, so the path need not be copied */
        char *both = is_first ? NULL : operation_alloc(op, CALL_TWO_PATHS_BYTES);
        if (both != NULL) {
            call_two_paths(op->call.path, path, both);
        }
        op->call.path = is_first ? path : both;
        return call_bytes(path);
    }
    show_path(op, base, path);
    const struct gfs_file *file = op->options.file;
    if (is_first && file != NULL && (file->inode != base || path[0] != '\0')) {
        operation_refuse(op, GFS_ERR_INVAL, "with call->file, give its inode and an empty path");
    }
    if (operation_has_keys(op) && (base == 0 || op->fs->opts.at_ms != 0)) {
        operation_refuse(op, GFS_ERR_INVAL, "an object key needs a base, and has no history");
    }
    if (is_first && path[0] == '\0') {
        op->inode = base;
    }
    return operation_bytes(op, path, strlen(path));
}

ProtobufCBinaryData operation_id(struct operation *op)
{
    uint8_t id[FS_ID_BYTES];
    save_make_id(op->client, id);
    return operation_bytes(op, id, sizeof(id));
}

Gfs__Follow operation_follow(const struct operation *op)
{
    if (operation_has_keys(op)) {
        return GFS__FOLLOW__FOLLOW_KEY;
    }
    if (op->options.flags & GFS_CALL_NO_SYMLINKS) {
        return GFS__FOLLOW__FOLLOW_NONE;
    }
    return op->options.flags & GFS_CALL_FOLLOW ? GFS__FOLLOW__FOLLOW_ALL
                                               : GFS__FOLLOW__FOLLOW_PARENTS;
}

static bool has_condition(const struct operation *op)
{
    return op->options.if_inode != 0 || op->options.if_base_xattr != NULL;
}

static Gfs__Xattr *make_base_xattr(struct operation *op, const struct gfs_xattr *given)
{
    if (given->name == NULL || (given->value == NULL && given->len_bytes > 0)) {
        operation_refuse(op, GFS_ERR_INVAL, "if_base_xattr needs a name and a value");
        return NULL;
    }
    Gfs__Xattr *xattr = operation_alloc(op, sizeof(*xattr));
    if (xattr != NULL) {
        gfs__xattr__init(xattr);
        xattr->name = operation_bytes(op, given->name, strlen(given->name));
        xattr->value = operation_bytes(op, given->value, given->len_bytes);
    }
    op->context.features |= GFS_FEATURE_OBJECTS;
    return xattr;
}

Gfs__Condition *operation_condition(struct operation *op)
{
    Gfs__Condition *condition = has_condition(op) ? operation_alloc(op, sizeof(*condition)) : NULL;
    if (condition == NULL) {
        return NULL;
    }
    gfs__condition__init(condition);
    condition->inode = op->options.if_inode;
    condition->change = op->options.if_change;
    condition->any_inode = op->options.if_inode == 0;
    struct gfs_xattr xattr;
    if (op->options.if_base_xattr != NULL &&
        operation_struct(op, op->options.if_base_xattr, &xattr)) {
        condition->base_xattr = make_base_xattr(op, &xattr);
    }
    return condition;
}

void operation_check_flags(struct operation *op, uint32_t flags, uint32_t known)
{
    if ((flags & ~known) != 0) {
        operation_refuse(op, GFS_ERR_INVAL, "unknown flags");
    }
}

void operation_check_size(struct operation *op, const void *given, size_t least_size)
{
    if (given != NULL && *(const size_t *)given < least_size) {
        operation_refuse(op, GFS_ERR_INVAL, "set struct_size to the sizeof of each struct");
    }
}

bool operation_copy(struct operation *op, const void *given, size_t least_size, void *ret_own,
                    size_t own_size)
{
    if (given == NULL) {
        operation_refuse(op, GFS_ERR_INVAL, "an argument is NULL");
    }
    operation_check_size(op, given, least_size);
    if (given == NULL || op->err != GFS_OK) {
        return false;
    }
    for (size_t i = own_size; i < *(const size_t *)given; i++) {
        if (((const uint8_t *)given)[i] != 0) {
            operation_refuse(op, GFS_ERR_UNSUPPORTED, "a struct uses fields of a later libgfs");
            return false;
        }
    }
    sized_take(given, ret_own, own_size);
    return true;
}

void operation_request(struct operation *op, enum gfs_msg type, const ProtobufCMessage *msg,
                       call_take_fn *take)
{
    op->call.type = type;
    op->call.msg = msg;
    op->call.take = take;
}

enum gfs_err operation_call(struct operation *op, enum gfs_msg type, const ProtobufCMessage *msg,
                            call_take_fn *take)
{
    struct call call = op->call;
    call.type = type;
    call.msg = msg;
    call.take = take;
    return call_master(op->fs, &call);
}

void operation_owner(const struct operation *op, uint32_t *ret_uid, uint32_t *ret_gid)
{
    const Gfs__Caller *caller = op->context.msg.caller;
    *ret_uid = caller != NULL ? caller->uid : geteuid();
    *ret_gid = caller != NULL ? caller->gid : getegid();
}

static void check_options(struct operation *op)
{
    const struct gfs_call *options = &op->options;
    const uint32_t follow_flags = GFS_CALL_FOLLOW | GFS_CALL_NO_SYMLINKS;
    operation_check_flags(op, options->flags,
                          follow_flags | GFS_CALL_OPEN_FILES | GFS_CALL_OBJECT_KEY |
                              GFS_CALL_NO_SESSION | GFS_CALL_AFTER_INVALIDATIONS |
                              GFS_CALL_BYPASS_GOVERNANCE | inode_call_flags(op->client));
    if (operation_has_keys(op) && (options->flags & GFS_CALL_FOLLOW) != 0) {
        operation_refuse(op, GFS_ERR_INVAL, "an object key follows no links");
    }
    if (options->fetch != NULL && !(op->flags & OPERATION_FETCH)) {
        operation_refuse(op, GFS_ERR_INVAL, "this call fetches no attribute");
    }
    if ((options->flags & follow_flags) == follow_flags) {
        operation_refuse(op, GFS_ERR_INVAL, "FOLLOW and NO_SYMLINKS exclude each other");
    }
    if (options->if_inode == 0 && options->if_change != 0) {
        operation_refuse(op, GFS_ERR_INVAL, "if_change needs if_inode");
    }
    if (has_condition(op) && !(op->flags & OPERATION_CONDITION)) {
        operation_refuse(op, GFS_ERR_INVAL, "this call takes no condition");
    }
    if (options->cancel != NULL && !(op->flags & OPERATION_CANCEL)) {
        operation_refuse(op, GFS_ERR_INVAL, "this call cannot be cancelled");
    }
    if (options->file != NULL && (!(op->flags & OPERATION_PATH) || options->file->fs != op->fs)) {
        operation_refuse(op, GFS_ERR_INVAL, "call->file does not fit this call or connection");
    }
}

static void init_context(struct operation *op)
{
    const struct context *of_file = op->options.file != NULL ? op->options.file->context : NULL;
    const Gfs__Caller *caller = of_file != NULL ? of_file->msg.caller : NULL;
    Gfs__Caller msg = GFS__CALLER__INIT;
    struct gfs_caller given;
    if (op->options.caller != NULL && operation_struct(op, op->options.caller, &given)) {
        if (given.group_count > GFS_CALLER_GROUPS_MAX ||
            (given.group_count > 0 && given.groups == NULL)) {
            operation_refuse(op, GFS_ERR_INVAL, "the caller's groups are missing, or too many");
            given.group_count = 0;
        }
        msg.uid = given.uid;
        msg.gid = given.gid;
        msg.groups = (uint32_t *)given.groups;
        msg.n_groups = given.group_count;
        msg.origin = given.origin != NULL ? (char *)given.origin : msg.origin;
        caller = &msg;
    }
    op->options.caller = NULL;
    if (context_init(&op->context, caller) != GFS_OK) {
        operation_refuse(op, GFS_ERR_NO_MEMORY, "");
    }
    bool has_objects = operation_has_keys(op) || op->options.fetch != NULL;
    op->context.features = has_objects ? GFS_FEATURE_OBJECTS : op->context.features;
    op->context.msg.after_invalidations = (op->options.flags & GFS_CALL_AFTER_INVALIDATIONS) != 0;
    op->context.msg.bypass_governance = (op->options.flags & GFS_CALL_BYPASS_GOVERNANCE) != 0;
    op->context.msg.restores = (op->options.flags & INODE_CALL_RESTORES) != 0;
    if ((op->options.flags & INODE_CALL_GRANTED) != 0) {
        op->context.msg.granted_key = op->options.arg;
    }
    op->context.msg.wants_name_change = operation_extras(op) != NULL;
    if (of_file != NULL) {
        op->context.msg.session = of_file->msg.session;
        op->context.msg.handle = of_file->msg.handle;
        op->context.lease = of_file->lease;
    }
}

void *operation_new(struct gfs *fs, size_t size, const char *what, uint32_t flags,
                    const struct gfs_call *call)
{
    struct inode_client *client = inode_client_of(fs);
    struct operation *op = client != NULL ? calloc(1, size) : NULL;
    if (op == NULL) {
        return NULL;
    }
    op->fs = fs;
    op->client = client;
    bool is_plain = call == &INODE_PLAIN;
    op->flags = is_plain ? 0 : flags;
    op->call = (struct call){.what = what, .arg = op, .context = is_plain ? NULL : &op->context};
    sem_init(&op->resumed, 0, 0);
    if (call != NULL && operation_struct(op, call, &op->options)) {
        check_options(op);
    }
    init_context(op);
    return op;
}

enum gfs_err operation_no_memory(void)
{
    return failure_set(GFS_ERR_NO_MEMORY, "out of memory");
}

/* ---- steps ---------------------------------------------------------------------------------- */

static void drop_session(struct operation *op)
{
    if (op->borrowed != NULL) {
        handle_unref(op->borrowed);
        op->borrowed = NULL;
        op->context.msg.handle = 0;
    }
    if (op->session != NULL) {
        pthread_mutex_lock(&op->client->lock);
        client_session_unref(op->session);
        pthread_mutex_unlock(&op->client->lock);
        op->session = NULL;
    }
}

static void operation_free(struct operation *op)
{
    if (op->release != NULL) {
        op->release(op);
    }
    drop_session(op);
    while (op->blocks != NULL) {
        struct operation_block *block = op->blocks;
        op->blocks = block->next;
        free(block);
    }
    free(op->fetched.data);
    context_release(&op->context);
    sem_destroy(&op->resumed);
    free(op);
}

/* Takes the current session if the op needs one. False: there is none yet. */
static bool find_session(struct operation *op)
{
    struct inode_client *client = op->client;
    if (op->session != NULL || !(op->flags & OPERATION_PATH) ||
        (op->options.file != NULL && op->options.file->shares_cache)) {
        return true;
    }
    pthread_mutex_lock(&client->lock);
    bool needs_session = op->needs_session || client->invalidate != NULL ||
                         inode_has_watcher(client) || op->context.msg.after_invalidations;
    if (needs_session) {
        op->session = inode_client_session(client);
    }
    pthread_mutex_unlock(&client->lock);
    return !needs_session || op->session != NULL;
}

static enum gfs_err prepare(struct operation *op, bool has_session)
{
    enum gfs_err err = has_session ? GFS_OK : inode_client_open_session(op->client, &op->session);
    if (err == GFS_OK && op->session != NULL) {
        op->sessions++;
        op->context.msg.session = op->session->id;
        op->context.lease = &op->session->lease;
        if (op->before == NULL && op->call.msg != NULL) { /* `before` may take long */
            releases_carry(op->session, &op->carried, &op->context.msg);
        }
        err = inode_client_ask_guard(op->session->id);
        err = err == GFS_OK && op->bind != NULL ? op->bind(op) : err;
    }
    op->began_us = clock_now_us();
    if (err == GFS_OK && op->before != NULL) {
        err = op->before(op);
    }
    if (err == GFS_OK && context_has_expired(&op->context)) {
        err = operation_failed(op, GFS_ERR_SESSION_EXPIRED, "");
    }
    return err;
}

/* An open file stands for the search permission above it, and outlives its names. */
static bool borrow_handle(struct operation *op, enum gfs_err err)
{
    enum gfs_msg type = op->call.type;
    bool is_refused = err == GFS_ERR_ACCESS || err == GFS_ERR_STALE_HANDLE;
    bool is_attrs = type == GFS_MSG_LOOKUP || type == GFS_MSG_SETATTR || type == GFS_MSG_GETXATTR ||
                    type == GFS_MSG_SETXATTR || type == GFS_MSG_LINK;
    if (!is_refused || !is_attrs || !(op->options.flags & GFS_CALL_OPEN_FILES) ||
        op->session == NULL || op->context.msg.handle != 0) {
        return false;
    }
    /* A truncation ends with a LOOKUP too, but not with one that only reads. */
    bool is_stat = type == GFS_MSG_LOOKUP && op->call.reads;
    op->borrowed = handle_find(op->session, op->inode, is_stat ? NULL : op->context.msg.caller);
    if (op->borrowed != NULL) {
        op->context.msg.handle = op->borrowed->context.msg.handle;
        op->refusal = err;
    }
    return op->borrowed != NULL;
}

/* The result, unless op->repeats is set. */
static enum gfs_err conclude(struct operation *op, enum gfs_err err)
{
    releases_end(&op->carried, &op->context.msg, err);
    op->repeats = borrow_handle(op, err);
    if (op->repeats) {
        return err;
    }
    if (err == GFS_ERR_BAD_HANDLE && op->borrowed != NULL) {
        err = operation_failed(op, op->refusal, ""); /* that file is open only for reading */
    }
    if (op->after != NULL) {
        err = op->after(op, err);
    }
    /* The op_id stays, so a change that was made already is not made again. */
    if (err == GFS_ERR_SESSION_EXPIRED && op->session != NULL &&
        op->sessions < OPERATION_SESSIONS_MAX) {
        session_lease_expire(&op->session->lease);
        drop_session(op);
        op->context.lease = NULL;
        op->call.first_sent_ms = op->call.first_sent_ms ?: op->began_us / 1000;
        op->repeats = true;
    }
    return err;
}

static enum gfs_err run_round(struct operation *op, bool has_session)
{
    enum gfs_err err = prepare(op, has_session);
    if (err == GFS_OK && op->call.msg != NULL) {
        err = call_master(op->fs, &op->call);
    }
    return conclude(op, err);
}

static enum gfs_err run_sync(struct operation *op)
{
    for (;;) {
        enum gfs_err err = run_round(op, find_session(op));
        if (!op->repeats) {
            operation_free(op);
            return err;
        }
        if (op->wait != NULL) {
            op->wait(op);
            while (sem_wait(&op->resumed) != 0) {
                /* a signal */
            }
        }
    }
}

/* ---- asynchronous calls --------------------------------------------------------------------- */

static void post(struct operation *op, void (*run)(struct job *job))
{
    op->job.run = run;
    workers_post(&op->client->workers, &op->job);
}

static void end_round(struct operation *op, enum gfs_err err)
{
    if (op->repeats && op->wait != NULL) {
        op->wait(op);
        return;
    }
    if (op->repeats) {
        operation_resume(op);
        return;
    }
    struct inode_client *client = op->client;
    const struct gfs_call options = op->options;
    operation_free(op);
    pthread_mutex_lock(&client->lock);
    client->async_count--; /* so that `done` has room for a further call */
    client->completions++;
    pthread_mutex_unlock(&client->lock);
    options.done(options.arg, err);
    pthread_mutex_lock(&client->lock);
    if (--client->completions == 0 && client->async_count == 0) {
        pthread_cond_broadcast(&client->drained);
    }
    pthread_mutex_unlock(&client->lock);
}

static void answered_job(struct job *job)
{
    struct operation *op = container_of(job, struct operation, job);
    enum gfs_err err = op->async.err;
    end_round(op, conclude(op, err == GFS_OK ? err : operation_failed(op, err, op->async.detail)));
}

static void on_answer(struct call_async *async)
{
    post(container_of(async, struct operation, async), answered_job);
}

static bool sends_async(const struct operation *op)
{
    return op->call.msg != NULL && !(op->call.reads && op->fs->opts.shadow_reads);
}

static void send_async(struct operation *op)
{
    op->async.call = &op->call;
    op->async.done = on_answer;
    call_master_async(op->fs, &op->async);
}

static void round_job(struct job *job)
{
    struct operation *op = container_of(job, struct operation, job);
    if (!sends_async(op)) {
        end_round(op, run_round(op, find_session(op)));
        return;
    }
    enum gfs_err err = prepare(op, find_session(op));
    if (err == GFS_OK) {
        send_async(op);
    } else {
        end_round(op, conclude(op, err));
    }
}

void operation_resume(struct operation *op)
{
    if (op->options.done != NULL) {
        post(op, round_job);
    } else {
        sem_post(&op->resumed);
    }
}

static void pause_ended(struct loop_timer *timer)
{
    loop_timer_release(timer);
    operation_resume(container_of(timer, struct operation, pause_timer));
}

static void pause_begin(struct loop_task *task)
{
    struct operation *op = container_of(task, struct operation, pause_task);
    if (loop_timer_init(&op->pause_timer, op->fs->loop, pause_ended) == GFS_OK) {
        loop_timer_arm(&op->pause_timer, OPERATION_PAUSE_MS);
    } else {
        operation_resume(op);
    }
}

void operation_resume_later(struct operation *op)
{
    op->pause_task.fn = pause_begin;
    loop_post(op->fs->loop, &op->pause_task);
}

static enum gfs_err admit(struct operation *op)
{
    struct inode_client *client = op->client;
    if (workers_start(&client->workers) != GFS_OK) {
        return operation_failed(op, GFS_ERR_NO_MEMORY, "cannot start a thread");
    }
    pthread_mutex_lock(&client->lock);
    bool has_room = client->async_count < GFS_ASYNC_CALLS_MAX;
    client->async_count += has_room;
    pthread_mutex_unlock(&client->lock);
    return has_room ? GFS_OK : operation_failed(op, GFS_ERR_BUSY, "too many asynchronous calls");
}

enum gfs_err operation_run(struct operation *take_op)
{
    struct operation *op = take_op;
    enum gfs_err err = op->err != GFS_OK ? op->err : fs_check_process(op->fs);
    if (err == GFS_OK && op->options.done == NULL) {
        return run_sync(op);
    }
    if (err == GFS_OK) {
        err = admit(op);
    }
    if (err != GFS_OK) {
        operation_free(op);
        return err;
    }
    /* A worker repeats a failed preparation, and reports it. */
    if (op->before == NULL && sends_async(op) && find_session(op) && prepare(op, true) == GFS_OK) {
        send_async(op);
    } else {
        operation_resume(op);
    }
    return GFS_OK;
}
