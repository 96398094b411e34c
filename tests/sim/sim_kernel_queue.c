/* /dev/fuse, the daemon's threads that read it, and the kernel's ways to wait. See sim_kernel.h. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "sim_kernel_int.h"

#define LATE_US           (40 * SIM_MS)
#define STARVED_US        (5 * SIM_S)
#define PREEMPT_MAX_US    (2 * SIM_MS)
#define PREEMPT_PER_MILLE 100U
#define START_MAX_US      (50 * SIM_MS) /* vfs_start must not wait */
#define INTERRUPT_MAX_US  (300 * SIM_MS)

enum state {
    QUEUED,
    STARTING,
    STARTED,
    ANSWERED,
};

struct kernel_request {
    struct kernel *kernel;
    struct vfs_op message; /* the arguments, and later the results */
    uint64_t forgotten;    /* not 0: a FORGET of so many lookups */
    struct daemon_op *running;
    enum state state;
    uint32_t refs;
    bool makes_name;    /* of its caller */
    bool walks_on;      /* likewise */
    kernel_end_fn *end; /* of a background request */
    void *arg;
    struct kernel_request *prev, *next;
};

struct daemon_op {
    struct vfs_op op; /* first */
    struct kernel_request *request;
};

/* ---- waiting ---- */

bool kernel_wait_killable(struct kernel_caller *caller, const void *channel, const char *why)
{
    if (caller->is_killed) {
        return false;
    }
    caller->waits_for = channel;
    sim_wait(channel, why);
    caller->waits_for = NULL;
    return true;
}

void kernel_kill(struct kernel_caller *caller)
{
    sim_trace("kernel: caller %u is killed", caller->id);
    caller->is_killed = true;
    if (caller->waits_for != NULL) {
        sim_wake(caller->waits_for);
    }
}

void kernel_preempt(void)
{
    if (sim_chance(SIM_STREAM_WORK, PREEMPT_PER_MILLE)) {
        sim_preempt_us(sim_below(SIM_STREAM_WORK, PREEMPT_MAX_US));
    }
}

/* Each tripling of the delay is a quarter as likely. It stops only so that the scene ends, and far
 * beyond every time in the daemon. */
void kernel_starve(const struct kernel *kernel)
{
    if (!sim_chance(SIM_STREAM_WORK, kernel->options.late_per_mille)) {
        kernel_preempt();
        return;
    }
    uint64_t limit_us = LATE_US >> sim_below(SIM_STREAM_WORK, 4);
    while (sim_chance(SIM_STREAM_WORK, 250) && limit_us < STARVED_US) {
        limit_us *= 3;
    }
    sim_preempt_us(sim_below(SIM_STREAM_WORK, limit_us));
    sim_trace("kernel: task %" PRIu64 " runs again", sim_task_number());
}

void kernel_stop_starving(struct kernel *kernel)
{
    kernel->options.late_per_mille = 0;
}

void kernel_down(struct kernel_sem *sem, bool is_exclusive)
{
    uint32_t ticket = sem->next_ticket++;
    while (sem->served_ticket != ticket || sem->has_writer || (is_exclusive && sem->readers > 0)) {
        sim_wait(sem, "an inode's lock");
    }
    sem->served_ticket++;
    sem->has_writer = is_exclusive;
    sem->readers += !is_exclusive;
    if (!is_exclusive && sem->served_ticket != sem->next_ticket) {
        sim_wake(sem);
    }
}

void kernel_up(struct kernel_sem *sem)
{
    assert(sem->has_writer || sem->readers > 0);
    sem->readers -= !sem->has_writer;
    sem->has_writer = false;
    if (sem->served_ticket != sem->next_ticket) {
        sim_wake(sem);
    }
}

/* ---- requests ---- */

static struct kernel_request *request_new(struct kernel *kernel, const struct kernel_caller *caller,
                                          const struct vfs_op *op)
{
    struct kernel_request *request = calloc(1, sizeof(*request));
    assert(request != NULL);
    request->kernel = kernel;
    request->message = *op;
    request->message.thread = caller != NULL && !caller->is_hidden ? caller->id : 0;
    if ((op->type == VFS_OPEN || op->type == VFS_CREATE) &&
        (request->message.thread == 0 || kernel->options.bypasses_all)) {
        request->message.flags |= VFS_UNCACHED;
    }
    if ((op->type == VFS_OPEN || op->type == VFS_CREATE) && kernel->options.is_recent) {
        request->message.flags |= VFS_MAY_BYPASS;
    }
    request->message.number = kernel->options.successor != NULL ? ++kernel->last_request : 0;
    request->makes_name = caller != NULL && caller->makes_name;
    request->walks_on = caller != NULL && caller->walks_on;
    request->refs = 1;
    if (caller != NULL) {
        assert(caller->id < KERNEL_CALLERS_MAX);
        kernel->tasks[caller->id] = sim_task_number();
    }
    return request;
}

static void request_put(struct kernel_request *request)
{
    if (--request->refs == 0) {
        free(request);
    }
}

/* Of a request that the daemon has read. */
static void finish(struct kernel_request *request)
{
    struct kernel *kernel = request->kernel;
    assert(kernel->processing != NULL &&
           (request != kernel->processing || request->prev == request || request->next != NULL));
    DL_DELETE(kernel->processing, request);
    kernel->requests--;
    request_put(request);
}

static void submit(struct kernel_request *request)
{
    struct kernel *kernel = request->kernel;
    kernel->requests++;
    DL_APPEND(kernel->pending, request);
    sim_wake(&kernel->pending);
}

static void submit_held(struct kernel *kernel)
{
    while (kernel->held != NULL && kernel->active_background < kernel->options.background_max) {
        struct kernel_request *request = kernel->held;
        DL_DELETE(kernel->held, request);
        kernel->active_background++;
        submit(request);
    }
}

void kernel_send_background(struct kernel *kernel, struct kernel_caller *caller,
                            const struct vfs_op *op, kernel_end_fn *end, void *arg)
{
    while (caller != NULL && kernel->background >= kernel->options.background_max) {
        if (!kernel_wait_killable(caller, &kernel->background, "the background limit")) {
            struct vfs_op reply = *op;
            reply.err = GFS_ERR_CANCELLED;
            end(arg, &reply);
            return;
        }
    }
    struct kernel_request *request = request_new(kernel, caller, op);
    request->end = end;
    request->arg = arg;
    kernel->background++;
    DL_APPEND(kernel->held, request);
    submit_held(kernel);
}

void kernel_forget(struct kernel *kernel, uint64_t inode, uint64_t lookups)
{
    const struct vfs_op op = {.inode = inode};
    struct kernel_request *request = request_new(kernel, NULL, &op);
    request->forgotten = lookups;
    submit(request);
}

/* ---- replies ---- */

static void *copy_result(const struct vfs_op *op)
{
    if (op->type == VFS_READLINK) {
        return strdup(op->result);
    }
    if (op->type == VFS_READ) {
        assert(op->count <= op->len_bytes);
        return op->count > 0 ? memcpy(malloc(op->count), op->result, op->count) : NULL;
    }
    if (op->type != VFS_READDIR) {
        return NULL;
    }
    const struct vfs_dirent *dirents = op->result;
    struct kernel_dirent *copies = calloc(op->count + 1, sizeof(*copies));
    assert(copies != NULL);
    for (uint64_t i = 0; i < op->count; i++) {
        snprintf(copies[i].name, sizeof(copies[i].name), "%s", dirents[i].name);
        copies[i].dirent = dirents[i];
    }
    return copies;
}

static void answer(struct kernel_request *request, const struct vfs_op *op)
{
    struct kernel *kernel = request->kernel;
    struct vfs_op *reply = &request->message;
    assert(request->state != ANSWERED);
    sim_trace("kernel: reply to %u, %s of %" PRIu64 ": %s %s inode=%" PRIu64 " size=%" PRIu64
              " attr_s=%u name_s=%u count=%" PRIu64 "%s",
              reply->thread, vfs_op_name(reply->type), reply->inode, gfs_err_name(op->err),
              op->err != GFS_OK && op->why != NULL ? op->why : "", op->entry.attr.inode,
              op->entry.attr.size_bytes, op->entry.attr_s, op->entry.name_s, op->count,
              op->keeps_pages ? " keeps pages" : "");
    request->state = ANSWERED;
    reply->err = op->err;
    if (op->err == GFS_OK) {
        reply->entry = op->entry;
        reply->opened = op->opened;
        reply->keeps_pages = op->keeps_pages;
        reply->bypasses_pages = op->bypasses_pages;
        reply->count = op->count;
        reply->result = copy_result(op);
    }
    if (request->end == NULL) {
        sim_wake(request);
        return;
    }
    kernel->background--;
    kernel->active_background--;
    sim_wake(&kernel->background);
    submit_held(kernel);
    request->end(request->arg, reply);
    free(reply->result);
}

void kernel_queue_done(void *arg, struct vfs_op *op)
{
    struct kernel *kernel = arg;
    struct daemon_op *running = (struct daemon_op *)op;
    struct kernel_request *request = running->request;
    pthread_mutex_lock(&kernel->reply_lock);
    if (op->is_abandoned != (request->state == ANSWERED)) {
        sim_fail("%s is done, and vfs_abandon said otherwise", vfs_op_name(op->type));
    }
    if (!op->is_abandoned) {
        answer(request, op);
    }
    finish(request);
    explicit_bzero(running, sizeof(*running));
    free(running);
    pthread_mutex_unlock(&kernel->reply_lock);
}

/* ---- callers ---- */

/* What the daemon does for a killed caller. It first lets a wait for a lock end by itself. */
static void interrupt(struct kernel_request *request, bool is_first)
{
    struct kernel *kernel = request->kernel;
    const struct vfs_op interrupted = {.err = GFS_ERR_CANCELLED};
    pthread_mutex_lock(&kernel->reply_lock);
    bool is_started = request->state == STARTED && !kernel->is_retiring;
    if (is_started && is_first && request->message.type == VFS_SETLK) {
        vfs_cancel(kernel->vfs, &request->running->op);
    } else if (is_started && vfs_abandon(kernel->vfs, &request->running->op)) {
        answer(request, &interrupted);
    }
    pthread_mutex_unlock(&kernel->reply_lock);
}

static void on_interrupt_due(void *take_request)
{
    sim_wake(take_request);
    request_put(take_request);
}

/* False: the daemon never saw the request. */
static bool wait_for_reply(struct kernel_caller *caller, struct kernel_request *request)
{
    struct kernel *kernel = caller->kernel;
    const char *what = vfs_op_name(request->message.type);
    for (bool is_first = true; request->state != ANSWERED;) {
        if (kernel_wait_killable(caller, request, what)) {
            continue;
        }
        if (request->state == QUEUED && request->message.type != VFS_FLUSH) {
            DL_DELETE(kernel->pending, request);
            kernel->requests--;
            return false;
        }
        uint64_t limit_us = INTERRUPT_MAX_US >> sim_below(SIM_STREAM_WORK, 10);
        request->refs++;
        sim_after(NULL, sim_below(SIM_STREAM_WORK, limit_us), "interrupt", on_interrupt_due,
                  request);
        sim_wait(request, what);
        bool was_started = request->state == STARTED;
        interrupt(request, is_first);
        is_first &= !was_started;
    }
    return true;
}

enum gfs_err kernel_call(struct kernel_caller *caller, struct vfs_op *op)
{
    struct kernel_request *request = request_new(caller->kernel, caller, op);
    request->refs++;
    kernel_starve(caller->kernel);
    submit(request);
    if (!wait_for_reply(caller, request)) {
        free(request);
        op->err = GFS_ERR_CANCELLED;
        return op->err;
    }
    *op = request->message;
    request_put(request);
    kernel_starve(caller->kernel);
    return op->err;
}

/* ---- the daemon ---- */

enum vfs_answer kernel_queue_repeats_call(void *arg, const struct vfs_op *op)
{
    const struct kernel_request *request = ((const struct daemon_op *)op)->request;
    return op->type == VFS_LOOKUP && request->makes_name ? VFS_NO : VFS_YES;
}

bool kernel_queue_walks_once(void *arg, const struct vfs_op *op)
{
    const struct kernel_request *request = ((const struct daemon_op *)op)->request;
    return op->thread != 0 && !request->makes_name && !request->walks_on;
}

enum node_thread_state kernel_queue_thread_state(void *arg, uint32_t thread, uint64_t *ret_cpu_ms)
{
    const struct kernel *kernel = arg;
    const char *why = sim_task_why(kernel->tasks[thread]);
    *ret_cpu_ms = 0;
    if (why == NULL) {
        return NODE_THREAD_RUNNABLE;
    }
    bool is_blocked = strstr(why, "page") != NULL || strstr(why, "another lookup") != NULL;
    return is_blocked ? NODE_THREAD_BLOCKED : NODE_THREAD_RETURNED;
}

static void serve(struct kernel *kernel, struct kernel_request *request)
{
    const struct vfs_op *op = &request->message;
    if (request->forgotten > 0) {
        sim_trace("kernel: forget %" PRIu64 " x%" PRIu64, op->inode, request->forgotten);
        vfs_forget(kernel->vfs, op->inode, request->forgotten);
        finish(request);
        return;
    }
    sim_trace("kernel: caller %u: %s of %" PRIu64 " %s %s flags=%#x offset=%" PRIu64
              " len=%" PRIu64,
              op->thread, vfs_op_name(op->type), op->inode, op->name != NULL ? op->name : "",
              op->name2 != NULL ? op->name2 : "", op->flags, op->offset, op->len_bytes);
    request->running = malloc(sizeof(*request->running));
    assert(request->running != NULL);
    *request->running = (struct daemon_op){*op, request};
    request->refs++;
    uint64_t began_us = sim->now_us;
    vfs_start(kernel->vfs, &request->running->op);
    if (sim->now_us - began_us > START_MAX_US) {
        sim_fail("a thread that reads requests waited in %s", vfs_op_name(op->type));
    }
    if (request->state == STARTING) {
        request->state = STARTED;
    }
    request_put(request);
}

static void daemon_main(void *arg)
{
    struct kernel *kernel = arg;
    while (!kernel->is_unmounted) {
        struct kernel_request *request = kernel->pending;
        if (request == NULL) {
            sim_wait(&kernel->pending, "a request");
            continue;
        }
        DL_DELETE(kernel->pending, request);
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): it does not see that finish unlinks */
        DL_APPEND(kernel->processing, request);
        request->state = STARTING;
        kernel_preempt(); /* so requests overtake each other */
        serve(kernel, request);
    }
    kernel->daemon_threads--;
    sim_wake(&kernel->daemon_threads);
}

void kernel_queue_start(struct kernel *kernel)
{
    while (kernel->daemon_threads < kernel->options.daemon_threads) {
        kernel->daemon_threads++;
        sim_spawn(kernel->node, "daemon", daemon_main, kernel);
    }
}

/* FUSE_NOTIFY_RESEND. A FORGET has no reply, so one that the daemon has read is lost. */
void kernel_queue_resend(struct kernel *kernel)
{
    kernel->daemon_threads = 0;
    struct kernel_request *resent = NULL, *next = kernel->processing;
    kernel->processing = NULL;
    for (struct kernel_request *request = next; request != NULL; request = next) {
        next = request->next;
        if (request->state == ANSWERED || request->forgotten > 0) {
            kernel->requests--;
            request_put(request);
        } else {
            request->state = QUEUED;
            request->message.is_resent = true;
            DL_APPEND(resent, request);
        }
    }
    DL_CONCAT(resent, kernel->pending);
    kernel->pending = resent;
}

void kernel_queue_stop(struct kernel *kernel)
{
    kernel->is_unmounted = true;
    sim_wake(&kernel->pending);
    while (kernel->daemon_threads > 0) {
        sim_wait(&kernel->daemon_threads, "the daemon's threads");
    }
}
