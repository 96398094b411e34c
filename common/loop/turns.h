/*
 * turns: decides which thread runs a shared loop, as in the leader/followers pattern. Layer 4.
 *
 *                   the last waiter is done            a thread begins to wait
 *   the loop's thread ---------------------> no thread <-----------------------> that thread
 *          ^                                     |       it is done, and alone        |
 *          `------ TURNS_IDLE_US, or a hurry ----'                                    |
 *          `------------------------- it is done, and others wait --------------------'
 *
 * Invariant: while a thread waits here, some thread runs the loop. No event waits for longer than
 * TURNS_IDLE_US because none does.
 */
#ifndef COMMON_TURNS_H
#define COMMON_TURNS_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#define TURNS_IDLE_US     2000U
#define TURNS_WAITERS_MAX 8U /* more keep the loop's thread busy anyway */

enum turns_runner { TURNS_OWN_THREAD, TURNS_WAITER, TURNS_NO_THREAD };

struct turns_wait {
    bool (*is_done)(void *arg);
    void *arg;
    uint64_t until_us;
};

struct turns {
    pthread_mutex_t lock; /* of the rest */
    _Atomic enum turns_runner runner;
    pthread_cond_t handed_back;
    uint64_t left_us;       /* when the last runner left */
    uint64_t kept_until_us; /* by the loop's thread */
    struct turns_slot {
        const struct turns_wait *wait; /* NULL: free */
        pthread_cond_t ended;
    } slots[TURNS_WAITERS_MAX];
};

/* For a zeroed struct. */
void turns_init(struct turns *turns);
void turns_release(struct turns *turns);
/* True: the caller runs the loop until turns_leave. False: it has waited, unless too many do. */
bool turns_enter(struct turns *turns, const struct turns_wait *wait);
void turns_leave(struct turns *turns);
/* After each turn of a waiter: wakes the others that are done. */
void turns_wake(struct turns *turns);
/* Likewise for the loop's thread. True: it has slept while others ran the loop. */
bool turns_wake_and_park(struct turns *turns);
void turns_hurry(struct turns *turns);

#endif
