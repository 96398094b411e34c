/*
 * loop: one event loop, one thread, one mailbox; the clock. Door of common/loop. Floor 4. Only this
 * room and common/rpc know libevent.
 *
 * Other threads speak to a loop only by loop_post: an intrusive task is linked in and the loop is
 * woken once however many tasks are waiting, so posting never allocates and never fails. A task
 * struct may be posted again only after its fn has been called.
 */
#ifndef COMMON_LOOP_H
#define COMMON_LOOP_H

#include <stdbool.h>
#include <stdint.h>

#include "clock.h"
#include "gfs_err.h"

struct loop;
struct event_base;

struct loop_task {
    void (*fn)(struct loop_task *task); /* runs on the loop's thread */
    struct loop_task *next;             /* the loop's */
};

struct loop_timer {
    void (*fn)(struct loop_timer *timer); /* runs on the loop's thread, once per arm */
    void *event;                          /* the loop's */
};

/* name: for the thread, at most 15 bytes. */
enum gfs_err loop_new(const char *name, struct loop **ret_loop) GFS_MUST_CHECK;
/* Stops and joins the thread if one was started. Tasks still in the mailbox are run first. */
void loop_free(struct loop *loop);
/* The same, but does not free the loop, so posting is still allowed. False: it had no thread and no
 * task. Drain loops that post to each other until all return false; only then free them. NULL is
 * fine. */
bool loop_drain(struct loop *loop);
enum gfs_err loop_start(struct loop *loop) GFS_MUST_CHECK; /* in a thread of its own */
void loop_run(struct loop *loop);                          /* on this thread, until loop_stop */
void loop_stop(struct loop *loop);                         /* any thread, also a signal's task */
/* Runs what is ready on this thread, without waiting, when no thread is running the loop; else
 * false. For taking down what lives on a loop that has been stopped. */
bool loop_turn(struct loop *loop);
bool loop_is_current(const struct loop *loop);
/* Any thread. Runs task->fn on the loop's thread, in the order of posting. */
void loop_post(struct loop *loop, struct loop_task *task);
/* Between these two calls, which nest, this thread's posts wake no other thread: each loop is woken
 * once at the end. Use them around a batch of posts, and around a post under a lock that the task
 * needs. REQUIRES: the thread does not wait for a loop in between. */
void loop_defer_wakes(void);
void loop_flush_wakes(void);
/*
 * A shared loop is run by the thread that waits for it, which saves two wake-ups for each request.
 * Between two such waits, no thread runs it for up to 2 ms. "The loop's thread" is then whichever
 * runs it, and that may hold any lock with which it may wait for the loop. REQUIRES: loop_start.
 */
void loop_share(struct loop *loop);
/* Waits until the loop's work has made is_done true, which any thread may ask. It gives up at
 * until_ms or sooner, and at once unless the loop is shared. The caller then waits as usual. */
void loop_await(struct loop *loop, bool (*is_done)(void *arg), void *arg, uint64_t until_ms);
/* Keeps a shared loop running for a while, for work that does not use loop_await.
 * REQUIRES, as does that: the caller holds no lock that an is_done takes. */
void loop_hurry(struct loop *loop);
/* clock_now_us in milliseconds; any thread. */
uint64_t loop_now_ms(void);
/* For this process to note the time of other machines, as an offset from that. It begins as 0. */
_Atomic int64_t *loop_agreed_offset_ms(void);
struct event_base *loop_base(struct loop *loop);

/* Timers: loop thread only. Arming an armed timer moves it. One may fire early, by some
 * milliseconds as libevent's clock is a coarse one, or at once when memory runs out: fn looks at
 * the clock. Timers stand still while the machine is suspended, so none may be the only thing that
 * ends a lease. */
enum gfs_err loop_timer_init(struct loop_timer *timer, struct loop *loop,
                             void (*fn)(struct loop_timer *timer)) GFS_MUST_CHECK;
void loop_timer_arm(struct loop_timer *timer, uint64_t delay_ms);
void loop_timer_disarm(struct loop_timer *timer);
void loop_timer_release(struct loop_timer *timer); /* zeroed ones are fine */

/* Calls fn on the loop's thread when the process gets the signal. Loop thread, before it runs. */
enum gfs_err loop_on_signal(struct loop *loop, int signo, void (*fn)(int signo, void *arg),
                            void *arg) GFS_MUST_CHECK;

#endif
