/*
 * loop: a libevent base, its thread and its mailbox.
 *
 *   any thread --loop_post--> mailbox (a stack, pushed by compare-and-swap)
 *                               |  first in: wakes by eventfd, or without a system call when the
 *                               v  poster is the loop itself
 *   loop thread ------------> takes the whole stack, reverses it, runs the tasks
 *
 * The base is made without locks: nothing but the mailbox and the eventfd is touched by other
 * threads. Loop threads block all signals but those a fault raises: the process's own threads get
 * them, and libgfs lives in other people's processes.
 */
#include "loop.h"

#include <assert.h>
#include <event2/event.h>
#include <fcntl.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/base/base.h"
#include "turns.h"

#define LOOP_NAME_BYTES        16
#define LOOP_CALLBACKS_A_ROUND 256
#define LOOP_DEFERRED_MAX      8 /* further loops are woken at once */
#define LOOP_AWAIT_MAX_MS      100U
#define LOOP_BASE_FDS          3 /* libevent's epoll and its pipe for signals */

struct loop_signal {
    struct loop_signal *next;
    struct event *event;
    void (*fn)(int signo, void *arg);
    void *arg;
};

struct loop {
    /* any thread */
    _Atomic(struct loop_task *) mailbox;
    atomic_bool stopping;
    atomic_bool running;
    int wake_fd;
    atomic_bool is_shared;
    struct turns turns;

    /* the thread that runs the loop */
    struct event_base *base;
    struct event *wake_event;
    struct loop_signal *signals;
    struct loop_timer await_timer;

    /* the owner's thread */
    pthread_t thread;
    bool started;
    char name[LOOP_NAME_BYTES];
};

static _Thread_local const struct loop *loop_of_this_thread;

static _Thread_local struct {
    unsigned depth;
    unsigned count;
    struct loop *loops[LOOP_DEFERRED_MAX];
} loop_deferred;

static void loop_run_tasks(struct loop *loop)
{
    struct loop_task *stack = atomic_exchange(&loop->mailbox, NULL);
    struct loop_task *first = NULL;

    while (stack) {
        struct loop_task *task = stack;

        stack = task->next;
        task->next = first;
        first = task;
    }
    while (first) {
        struct loop_task *task = first;

        first = task->next;
        task->next = NULL;
        task->fn(task);
    }
}

static void loop_on_wake(evutil_socket_t fd, short what, void *arg)
{
    struct loop *loop = arg;
    uint64_t count;

    /* Edge-triggered, each write wakes us, and the 64-bit count never fills: no need to read. */
    if ((what & EV_READ) && !(event_base_get_features(loop->base) & EV_FEATURE_ET)) {
        ssize_t got = read(fd, &count, sizeof(count));

        (void)got; /* may fail if event_active woke us */
    }
    loop_run_tasks(loop);
    if (atomic_load(&loop->stopping))
        event_base_loopbreak(loop->base);
}

/* It only ends the turn. */
static void loop_on_await_timer(struct loop_timer *timer)
{
}

static bool loop_has_descriptors(int fd)
{
    int spares[LOOP_BASE_FDS], count = 0;
    while (count < LOOP_BASE_FDS && (spares[count] = fcntl(fd, F_DUPFD_CLOEXEC, 0)) >= 0) {
        count++;
    }
    for (int i = 0; i < count; i++) {
        close(spares[i]);
    }
    return count == LOOP_BASE_FDS;
}

static _Thread_local jmp_buf *loop_escape;

/* In other threads libevent goes on to exit. */
static void loop_on_fatal(int code)
{
    if (loop_escape != NULL) {
        longjmp(*loop_escape, 1);
    }
}

/* libevent exits the program if it cannot make its pipe. The check avoids that, unless another
 * thread takes the descriptors first. Then the jump does, and leaks the half-built base. */
static enum gfs_err loop_open_base(struct loop *loop, const struct event_config *config)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    volatile enum gfs_err err = GFS_ERR_LOCAL;
    jmp_buf escape;
    pthread_mutex_lock(&lock);
    if (loop_has_descriptors(loop->wake_fd)) {
        loop_escape = &escape;
        event_set_fatal_callback(loop_on_fatal);
        if (setjmp(escape) == 0) {
            loop->base = event_base_new_with_config(config);
            err = loop->base != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
        }
        event_set_fatal_callback(NULL);
        loop_escape = NULL;
    }
    pthread_mutex_unlock(&lock);
    return err;
}

static enum gfs_err loop_make_base(struct loop *loop)
{
    struct event_config *config = event_config_new();

    if (!config)
        return GFS_ERR_NO_MEMORY;
    event_config_set_flag(config, EVENT_BASE_FLAG_NOLOCK);
    event_config_set_max_dispatch_interval(config, NULL, LOOP_CALLBACKS_A_ROUND, 0);
    enum gfs_err err = loop_open_base(loop, config);
    event_config_free(config);
    if (err != GFS_OK) {
        return err;
    }
    loop->wake_event =
        event_new(loop->base, loop->wake_fd, EV_READ | EV_PERSIST | EV_ET, loop_on_wake, loop);
    if (!loop->wake_event || event_add(loop->wake_event, NULL) < 0)
        return GFS_ERR_NO_MEMORY;
    return loop_timer_init(&loop->await_timer, loop, loop_on_await_timer);
}

enum gfs_err loop_new(const char *name, struct loop **ret_loop)
{
    struct loop *loop = calloc(1, sizeof(*loop));
    enum gfs_err err;

    if (!loop)
        return GFS_ERR_NO_MEMORY;
    strncpy(loop->name, name, LOOP_NAME_BYTES - 1);
    turns_init(&loop->turns);
    loop->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    err = loop->wake_fd < 0 ? GFS_ERR_LOCAL : loop_make_base(loop);
    if (err) {
        loop_free(loop);
        return err;
    }
    *ret_loop = loop;
    return GFS_OK;
}

bool loop_drain(struct loop *loop)
{
    const struct loop *before; /* another loop's thread may end this one */

    if (!loop || (!loop->started && !atomic_load(&loop->mailbox)))
        return false;
    if (loop->started) {
        loop_stop(loop);
        pthread_join(loop->thread, NULL);
        loop->started = false;
    }
    before = loop_of_this_thread != loop ? loop_of_this_thread : NULL;
    loop_of_this_thread = loop;
    while (atomic_load(&loop->mailbox))
        loop_run_tasks(loop);
    loop_of_this_thread = before;
    return true;
}

void loop_free(struct loop *loop)
{
    if (!loop)
        return;
    loop_drain(loop);
    while (loop->signals) {
        struct loop_signal *sig = loop->signals;

        loop->signals = sig->next;
        event_free(sig->event);
        free(sig);
    }
    loop_timer_release(&loop->await_timer);
    turns_release(&loop->turns);
    if (loop->wake_event)
        event_free(loop->wake_event);
    if (loop->base)
        event_base_free(loop->base);
    if (loop->wake_fd >= 0)
        close(loop->wake_fd);
    free(loop);
}

/* The caller has set `running`. */
static void loop_run_claimed(struct loop *loop)
{
    const struct loop *outer = loop_of_this_thread;

    loop_of_this_thread = loop;
    loop_run_tasks(loop);
    while (!atomic_load(&loop->stopping) && event_base_loop(loop->base, EVLOOP_ONCE) >= 0) {
        if (loop->is_shared && turns_wake_and_park(&loop->turns)) {
            event_active(loop->wake_event, 0, 0); /* for the posts that woke no thread */
        }
    }
    loop_run_tasks(loop);
    loop_of_this_thread = outer;
    atomic_store(&loop->running, false);
}

void loop_run(struct loop *loop)
{
    bool was_running = atomic_exchange(&loop->running, true);

    assert(!was_running);
    loop_run_claimed(loop);
}

bool loop_turn(struct loop *loop)
{
    const struct loop *outer = loop_of_this_thread;

    if (atomic_exchange(&loop->running, true))
        return false;
    loop_of_this_thread = loop;
    loop_run_tasks(loop);
    if (event_base_loop(loop->base, EVLOOP_NONBLOCK) < 0)
        loop_run_tasks(loop);
    loop_of_this_thread = outer;
    atomic_store(&loop->running, false);
    return true;
}

static void *loop_thread(void *arg)
{
    struct loop *loop = arg;

    pthread_setname_np(pthread_self(), loop->name);
    loop_run_claimed(loop);
    return NULL;
}

enum gfs_err loop_start(struct loop *loop)
{
    bool was_running;
    int rc;

    assert(!loop->started);
    /* Claimed for the thread before it runs: loop_turn must not come in between. */
    was_running = atomic_exchange(&loop->running, true);
    assert(!was_running);
    rc = thread_start_masked(loop_thread, loop, &loop->thread);
    if (rc) {
        atomic_store(&loop->running, false);
        return GFS_ERR_NO_MEMORY;
    }
    loop->started = true;
    return GFS_OK;
}

static void loop_wake(struct loop *loop)
{
    uint64_t one = 1;
    ssize_t put = write(loop->wake_fd, &one, sizeof(one));

    (void)put; /* full: then it is readable, which is all we want */
}

void loop_stop(struct loop *loop)
{
    atomic_store(&loop->stopping, true);
    loop_wake(loop);
}

bool loop_is_current(const struct loop *loop)
{
    return loop_of_this_thread == loop;
}

void loop_post(struct loop *loop, struct loop_task *task)
{
    struct loop_task *head = atomic_load_explicit(&loop->mailbox, memory_order_relaxed);

    do {
        task->next = head;
    } while (!atomic_compare_exchange_weak(&loop->mailbox, &head, task));
    /* A thread that takes over a shared loop begins with its mailbox. */
    if (head || loop->turns.runner == TURNS_NO_THREAD)
        return;
    if (loop_is_current(loop)) {
        event_active(loop->wake_event, 0, 0);
    } else if (loop_deferred.depth > 0 && loop_deferred.count < LOOP_DEFERRED_MAX) {
        loop_deferred.loops[loop_deferred.count++] = loop;
    } else {
        loop_wake(loop);
    }
}

void loop_defer_wakes(void)
{
    loop_deferred.depth++;
}

void loop_flush_wakes(void)
{
    assert(loop_deferred.depth > 0);
    if (--loop_deferred.depth > 0) {
        return;
    }
    while (loop_deferred.count > 0) {
        loop_wake(loop_deferred.loops[--loop_deferred.count]);
    }
}

void loop_share(struct loop *loop)
{
    assert(loop->started);
    loop->is_shared = true;
}

void loop_await(struct loop *loop, bool (*is_done)(void *arg), void *arg, uint64_t until_ms)
{
    if (!loop->is_shared || loop_of_this_thread != NULL) {
        return;
    }
    until_ms = MIN(until_ms, loop_now_ms() + LOOP_AWAIT_MAX_MS);
    struct turns_wait wait = {is_done, arg, until_ms * 1000};
    if (!turns_enter(&loop->turns, &wait)) {
        return;
    }
    loop_of_this_thread = loop;
    loop_run_tasks(loop);
    turns_wake(&loop->turns);
    bool has_ended = is_done(arg);
    for (uint64_t now_ms = loop_now_ms(); !has_ended && now_ms < until_ms; now_ms = loop_now_ms()) {
        loop_timer_arm(&loop->await_timer, until_ms - now_ms);
        bool has_failed = event_base_loop(loop->base, EVLOOP_ONCE) < 0;
        turns_wake(&loop->turns);
        has_ended = has_failed || is_done(arg);
    }
    loop_timer_disarm(&loop->await_timer);
    loop_of_this_thread = NULL;
    turns_leave(&loop->turns);
}

void loop_hurry(struct loop *loop)
{
    if (loop->is_shared) {
        turns_hurry(&loop->turns);
    }
}

_Atomic int64_t *loop_agreed_offset_ms(void)
{
    static _Atomic int64_t offset_ms;
    return &offset_ms;
}

uint64_t loop_now_ms(void)
{
    return clock_now_us() / 1000;
}

struct event_base *loop_base(struct loop *loop)
{
    return loop->base;
}

static void loop_on_timer(evutil_socket_t fd, short what, void *arg)
{
    struct loop_timer *timer = arg;

    timer->fn(timer);
}

enum gfs_err loop_timer_init(struct loop_timer *timer, struct loop *loop,
                             void (*fn)(struct loop_timer *timer))
{
    timer->fn = fn;
    timer->event = event_new(loop->base, -1, 0, loop_on_timer, timer);
    return timer->event ? GFS_OK : GFS_ERR_NO_MEMORY;
}

void loop_timer_arm(struct loop_timer *timer, uint64_t delay_ms)
{
    struct timeval delay = {.tv_sec = (time_t)(delay_ms / 1000),
                            .tv_usec = (suseconds_t)(delay_ms % 1000 * 1000)};

    /* No memory for libevent's heap: fire at once. The callback checks the clock and arms the timer
     * again, and by then there may be memory. */
    if (event_add(timer->event, &delay) < 0)
        event_active(timer->event, EV_TIMEOUT, 0);
}

void loop_timer_disarm(struct loop_timer *timer)
{
    if (timer->event)
        event_del(timer->event);
}

void loop_timer_release(struct loop_timer *timer)
{
    if (timer->event)
        event_free(timer->event);
    timer->event = NULL;
}

static void loop_on_signo(evutil_socket_t signo, short what, void *arg)
{
    struct loop_signal *sig = arg;

    sig->fn(signo, sig->arg);
}

enum gfs_err loop_on_signal(struct loop *loop, int signo, void (*fn)(int signo, void *arg),
                            void *arg)
{
    struct loop_signal *sig = calloc(1, sizeof(*sig));

    if (!sig)
        return GFS_ERR_NO_MEMORY;
    sig->fn = fn;
    sig->arg = arg;
    sig->event = evsignal_new(loop->base, signo, loop_on_signo, sig);
    if (!sig->event || evsignal_add(sig->event, NULL) < 0) {
        if (sig->event)
            event_free(sig->event);
        free(sig);
        return GFS_ERR_NO_MEMORY;
    }
    sig->next = loop->signals;
    loop->signals = sig;
    return GFS_OK;
}
