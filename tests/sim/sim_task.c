/*
 * sim_task: threads as coroutines, and what the code asks of pthread. The linker's --wrap sends the
 * calls of our objects here; those of libraries go where they always did.
 *
 *   scheduler --resume--> coroutine ... waits --> scheduler --event--> resume
 *
 * A mutex's or condition's own memory is used: zeros are free, so static initializers work. What
 * runs on the scheduler's stack (loops, timers) never waits: a mutex held by a coroutine that waits
 * is a failure there, as it would be a loop that blocks in the real program.
 *
 * A task begins with setcontext, and later switches with _longjmp, which needs no system call.
 */
#undef _FORTIFY_SOURCE /* its longjmp refuses to change stacks */
#include <assert.h>
#include <errno.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <ucontext.h>

#include "common/loop/clock.h"
#include "sim_int.h"
#include "sim_locals.h"

#define TASK_STACK_BYTES (512u << 10)
#define TASK_BEGIN_US    60u
#define TASK_WAKE_US     30u
#define TASK_YIELD_US    300u
#define TASK_YIELD_1000  25u

struct sim_task {
    struct sim_event wake; /* first */
    struct sim_task *next; /* all that live */
    struct sim_node *node;
    struct loop *loop;     /* current while it waits: it may call into one */
    const void *waits_for; /* a mutex, a condition, or a task's own end */
    const char *why;
    uint64_t number;
    uint32_t held; /* mutexes */
    ucontext_t context;
    jmp_buf resume;
    char name[16];
    void (*fn)(void *arg);
    void *(*thread_fn)(void *arg);
    void *arg;
    bool has_begun, ended;
    bool timed_out;
    bool is_in_kernel, is_killed;
    bool was_scheduled;       /* during sim_kill_daemon */
    struct sim_locals locals; /* while it runs, the scheduler's */
};

/* What a mutex is here. */
struct sim_mutex {
    uint64_t owner;    /* number of the task, + 1; 1: the scheduler's stack; 0: free */
    bool is_contended; /* a task has waited for it, so unlocking must search for waiters */
};

struct sim_sem {
    unsigned value;
};

/* At the beginning of a stack that nobody uses any more: its highest bytes. */
struct task_stack {
    struct task_stack *next;
};

static struct {
    jmp_buf scheduler;
    struct task_stack *stacks;
    struct sim_task *running;
    struct sim_task *first, **last;
    uint64_t next_number;
} tasks;

bool sim_in_task(void)
{
    return tasks.running != NULL;
}

static void task_switch_out(const void *waits_for, const char *why)
{
    struct sim_task *task = tasks.running;

    assert(task);
    task->waits_for = waits_for;
    task->why = why;
    task->loop = sim_loop_enter(NULL);
    tasks.running = NULL;
    if (_setjmp(task->resume) == 0) {
        _longjmp(tasks.scheduler, 1);
    }
    sim_loop_enter(task->loop);
    task->waits_for = NULL;
    task->why = NULL;
}

static void *stack_get(void)
{
    struct task_stack *stack = tasks.stacks;

    if (!stack)
        return mmap(NULL, TASK_STACK_BYTES, PROT_READ | PROT_WRITE,
                    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
    tasks.stacks = stack->next;
    return (char *)(stack + 1) - TASK_STACK_BYTES;
}

static void stack_give_back(void *memory)
{
    struct task_stack *stack = (struct task_stack *)((char *)memory + TASK_STACK_BYTES) - 1;

    stack->next = tasks.stacks;
    tasks.stacks = stack;
}

static void task_switch_in(struct sim_task *task)
{
    if (_setjmp(tasks.scheduler) != 0) {
        return;
    }
    if (task->has_begun) {
        _longjmp(task->resume, 1);
    }
    task->has_begun = true;
    setcontext(&task->context);
}

static void task_resume(struct sim_event *event)
{
    struct sim_task *task = (struct sim_task *)event;
    struct loop *was = sim_loop_enter(NULL);

    tasks.running = task;
    sim_locals_swap(&task->locals);
    task_switch_in(task);
    sim_locals_swap(&task->locals);
    assert(!tasks.running);
    sim_loop_enter(was);
    if (!task->ended)
        return;
    stack_give_back(task->context.uc_stack.ss_sp);
    if (task->fn)
        free(task); /* a pthread's is freed when it is joined */
}

static void task_unlink(struct sim_task *task)
{
    struct sim_task **at = &tasks.first;

    while (*at != task)
        at = &(*at)->next;
    *at = task->next;
    if (!*at)
        tasks.last = at;
}

static void task_wake(struct sim_task *task)
{
    task->waits_for = NULL;
    if (!sim_is_scheduled(&task->wake))
        sim_schedule(&task->wake, task->node, sim_below(SIM_STREAM_NET, TASK_WAKE_US));
}

/* Those that wait for it, in the order they came. */
static void wake_waiters(const void *waits_for, bool all)
{
    for (struct sim_task *task = tasks.first, *next; task; task = next) {
        next = task->next;
        if (task->waits_for != waits_for)
            continue;
        sim_cancel(&task->wake); /* of a timed wait */
        task_wake(task);
        if (!all)
            return;
    }
}

static void task_main(unsigned low, unsigned high)
{
    struct sim_task *task = (struct sim_task *)((uintptr_t)low | (uintptr_t)high << 32);

    if (task->fn)
        task->fn(task->arg);
    else
        task->thread_fn(task->arg);
    task->ended = true;
    task_unlink(task);
    wake_waiters(task, true);
    tasks.running = NULL;
    _longjmp(tasks.scheduler, 1);
}

static struct sim_task *task_new(struct sim_node *node, const char *name)
{
    struct sim_task *task = calloc(1, sizeof(*task));
    void *stack = stack_get();

    assert(task && stack != MAP_FAILED && node);
    if (!tasks.last)
        tasks.last = &tasks.first;
    sim_locals_init(&task->locals);
    task->node = node;
    task->number = ++tasks.next_number;
    snprintf(task->name, sizeof(task->name), "%s", name);
    task->wake.fn = task_resume;
    task->wake.what = "task";
    getcontext(&task->context);
    task->context.uc_stack.ss_sp = stack;
    task->context.uc_stack.ss_size = TASK_STACK_BYTES;
    makecontext(&task->context, (void (*)(void))task_main, 2, (unsigned)(uintptr_t)task,
                (unsigned)((uintptr_t)task >> 32));
    *tasks.last = task;
    tasks.last = &task->next;
    sim_schedule(&task->wake, node, sim_below(SIM_STREAM_NET, TASK_BEGIN_US));
    return task;
}

struct sim_task *sim_spawn(struct sim_node *node, const char *name, void (*fn)(void *arg),
                           void *arg)
{
    struct sim_task *task = task_new(node, name);

    task->fn = fn;
    task->arg = arg;
    return task;
}

void sim_sleep_us(uint64_t us)
{
    struct sim_task *task = tasks.running;

    assert(task);
    sim_schedule(&task->wake, task->node, sim_global_delay_us(task->node, us));
    task_switch_out(NULL, "sleep");
}

void sim_preempt_us(uint64_t us)
{
    struct sim_task *task = tasks.running;

    assert(task);
    sim_schedule(&task->wake, task->node, sim_global_delay_us(task->node, us));
    task_switch_out(NULL, "to run");
}

uint64_t sim_task_number(void)
{
    return tasks.running->number;
}

const char *sim_task_why(uint64_t number)
{
    const struct sim_task *task = tasks.first;

    while (task != NULL && task->number != number) {
        task = task->next;
    }
    if (task == NULL) {
        return "ended";
    }
    bool waits = task->waits_for != NULL || (task->why != NULL && strcmp(task->why, "sleep") == 0);
    return waits ? task->why : NULL;
}

void sim_wait(const void *channel, const char *why)
{
    task_switch_out(channel, why);
}

void sim_wake(const void *channel)
{
    wake_waiters(channel, true);
}

void sim_task_yield(void)
{
    struct sim_task *task = tasks.running;

    if (!task || task->held || !sim_chance(SIM_STREAM_NET, TASK_YIELD_1000))
        return;
    sim_schedule(&task->wake, task->node, sim_below(SIM_STREAM_NET, TASK_YIELD_US));
    task_switch_out(NULL, "to run");
}

void sim_task_hold(bool is_taken)
{
    if (tasks.running != NULL) {
        tasks.running->held += is_taken ? 1U : -1U;
    }
}

uint32_t sim_tasks_of(const struct sim_node *node)
{
    uint32_t count = 0;

    for (const struct sim_task *task = tasks.first; task; task = task->next)
        count += task->node == node;
    return count;
}

void sim_task_drop_all(struct sim_node *node)
{
    for (struct sim_task **at = &tasks.first; *at;) {
        if ((*at)->node == node)
            *at = (*at)->next; /* its stack stays: what points there leaks with it */
        else
            at = &(*at)->next;
        tasks.last = at;
    }
    if (!tasks.first)
        tasks.last = &tasks.first;
}

void sim_begin_in_kernel(struct sim_task *task)
{
    task->is_in_kernel = true;
}

void sim_enter_kernel(void)
{
    tasks.running->is_in_kernel = true;
}

void sim_leave_kernel(void)
{
    struct sim_task *task = tasks.running;

    task->is_in_kernel = false;
    if (task->is_killed) {
        task_unlink(task);
        task_switch_out(NULL, "killed");
    }
}

void sim_kill_daemon(struct sim_node *node)
{
    sim_trace("kill of the daemon on %s", node->name);
    sim_net_node_ended(node, false);
    sim_rpc_node_ended(node);
    for (struct sim_task *task = tasks.first; task != NULL; task = task->next) {
        task->is_killed |= task->node == node;
        task->was_scheduled = task->node == node && sim_is_scheduled(&task->wake);
        if (task->node == node && !task->is_in_kernel) {
            task_unlink(task);
        }
    }
    sim_drop_events(node);
    for (struct sim_task *task = tasks.first; task != NULL; task = task->next) {
        if (task->was_scheduled) {
            sim_schedule(&task->wake, node, task->wake.at_us - sim->now_us);
        }
    }
    if (tasks.running != NULL && tasks.running->is_killed && !tasks.running->is_in_kernel) {
        task_switch_out(NULL, "killed");
    }
}

void sim_task_dump(void)
{
    for (const struct sim_task *task = tasks.first; task; task = task->next)
        sim_trace("thread %s of %s waits: %s", task->name, task->node->name,
                  task->why ? task->why : "to run");
}

/* ---- pthread --------------------------------------------------------------------------------- */

int __wrap_pthread_create(pthread_t *thread, const pthread_attr_t *attr, void *(*fn)(void *arg),
                          void *arg);
int __wrap_pthread_create(pthread_t *thread, const pthread_attr_t *attr, void *(*fn)(void *arg),
                          void *arg)
{
    struct sim_task *task = task_new(sim->current, "thread");

    task->thread_fn = fn;
    task->arg = arg;
    *thread = (pthread_t)(uintptr_t)task;
    return 0;
}

int __wrap_pthread_join(pthread_t thread, void **ret_value);
int __wrap_pthread_join(pthread_t thread, void **ret_value)
{
    struct sim_task *task = (struct sim_task *)(uintptr_t)thread;

    while (!task->ended) {
        if (!tasks.running) {
            /* A loop may join a thread that has done all but return. Nothing runs meanwhile. */
            sim_cancel(&task->wake);
            task_resume(&task->wake);
            continue;
        }
        task_switch_out(task, "join");
    }
    free(task);
    return 0;
}

int __wrap_pthread_setname_np(pthread_t thread, const char *name);
int __wrap_pthread_setname_np(pthread_t thread, const char *name)
{
    return 0;
}

static uint64_t me(void)
{
    return tasks.running ? tasks.running->number + 1 : 1;
}

int __wrap_pthread_mutex_init(pthread_mutex_t *mutex, const pthread_mutexattr_t *attr);
int __wrap_pthread_mutex_init(pthread_mutex_t *mutex, const pthread_mutexattr_t *attr)
{
    memset(mutex, 0, sizeof(*mutex));
    return 0;
}

int __wrap_pthread_mutex_destroy(pthread_mutex_t *mutex);
int __wrap_pthread_mutex_destroy(pthread_mutex_t *mutex)
{
    if (((struct sim_mutex *)mutex)->owner)
        sim_fail("a mutex is destroyed while it is locked");
    return 0;
}

int __wrap_pthread_mutex_lock(pthread_mutex_t *mutex);
int __wrap_pthread_mutex_lock(pthread_mutex_t *mutex)
{
    struct sim_mutex *lock = (struct sim_mutex *)mutex;

    if (lock->owner == me())
        sim_fail("a thread locks a mutex that it holds");
    while (lock->owner) {
        if (!tasks.running)
            sim_fail("a loop would block on a mutex");
        lock->is_contended = true;
        task_switch_out(mutex, "mutex");
    }
    lock->owner = me();
    if (tasks.running)
        tasks.running->held++;
    return 0;
}

int __wrap_pthread_mutex_trylock(pthread_mutex_t *mutex);
int __wrap_pthread_mutex_trylock(pthread_mutex_t *mutex)
{
    return ((struct sim_mutex *)mutex)->owner ? EBUSY : __wrap_pthread_mutex_lock(mutex);
}

static void mutex_unlock(pthread_mutex_t *mutex, bool is_waiting)
{
    struct sim_mutex *lock = (struct sim_mutex *)mutex;

    if (lock->owner != me())
        sim_fail("a mutex is unlocked by a thread that does not hold it");
    lock->owner = 0;
    if (lock->is_contended) {
        wake_waiters(mutex, false);
    }
    if (tasks.running) {
        tasks.running->held--;
        if (!is_waiting)
            sim_task_yield();
    }
}

int __wrap_pthread_mutex_unlock(pthread_mutex_t *mutex);
int __wrap_pthread_mutex_unlock(pthread_mutex_t *mutex)
{
    mutex_unlock(mutex, false);
    return 0;
}

int __wrap_pthread_cond_init(pthread_cond_t *cond, const pthread_condattr_t *attr);
int __wrap_pthread_cond_init(pthread_cond_t *cond, const pthread_condattr_t *attr)
{
    memset(cond, 0, sizeof(*cond));
    return 0;
}

int __wrap_pthread_cond_destroy(pthread_cond_t *cond);
int __wrap_pthread_cond_destroy(pthread_cond_t *cond)
{
    return 0;
}

int __wrap_pthread_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex);
int __wrap_pthread_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex)
{
    if (!tasks.running)
        sim_fail("a loop would wait for a condition");
    mutex_unlock(mutex, true);
    task_switch_out(cond, "condition");
    return __wrap_pthread_mutex_lock(mutex);
}

/* until: by the node's monotonic clock, as all our conditions are. */
int __wrap_pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex,
                                  const struct timespec *until);
int __wrap_pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex,
                                  const struct timespec *until)
{
    struct sim_task *task = tasks.running;
    uint64_t until_us = (uint64_t)until->tv_sec * SIM_S + (uint64_t)until->tv_nsec / 1000;
    uint64_t now_us;
    bool timed_out;

    if (!task)
        sim_fail("a loop would wait for a condition");
    now_us = sim_awake_us(task->node);
    mutex_unlock(mutex, true);
    if (until_us > now_us) {
        sim_schedule(&task->wake, task->node,
                     sim_global_delay_us(task->node, until_us - now_us) + 1);
        task_switch_out(cond, "condition");
    }
    timed_out = sim_awake_us(task->node) >= until_us;
    __wrap_pthread_mutex_lock(mutex);
    return timed_out ? ETIMEDOUT : 0;
}

int __wrap_pthread_cond_signal(pthread_cond_t *cond);
int __wrap_pthread_cond_signal(pthread_cond_t *cond)
{
    wake_waiters(cond, false);
    return 0;
}

int __wrap_pthread_cond_broadcast(pthread_cond_t *cond);
int __wrap_pthread_cond_broadcast(pthread_cond_t *cond)
{
    wake_waiters(cond, true);
    return 0;
}

int __wrap_sem_init(sem_t *sem, int shared, unsigned value);
int __wrap_sem_init(sem_t *sem, int shared, unsigned value)
{
    *(struct sim_sem *)sem = (struct sim_sem){value};
    return 0;
}

int __wrap_sem_destroy(sem_t *sem);
int __wrap_sem_destroy(sem_t *sem)
{
    return 0;
}

int __wrap_sem_wait(sem_t *sem);
int __wrap_sem_wait(sem_t *sem)
{
    struct sim_sem *here = (struct sim_sem *)sem;

    if (!tasks.running)
        sim_fail("a loop would wait for a semaphore");
    while (!here->value)
        task_switch_out(sem, "semaphore");
    here->value--;
    return 0;
}

int __wrap_sem_post(sem_t *sem);
int __wrap_sem_post(sem_t *sem)
{
    ((struct sim_sem *)sem)->value++;
    wake_waiters(sem, false);
    return 0;
}

int __wrap_nanosleep(const struct timespec *pause, struct timespec *left);
int __wrap_nanosleep(const struct timespec *pause, struct timespec *left)
{
    sim_sleep_us((uint64_t)pause->tv_sec * SIM_S + (uint64_t)pause->tv_nsec / 1000);
    return 0;
}
