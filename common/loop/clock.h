/* clock: pauses and time for threads that may block. Floor 2. */
#ifndef COMMON_CLOCK_H
#define COMMON_CLOCK_H

#include <pthread.h>
#include <stdint.h>
#include <time.h>

/* Sleeps at least that long, signals or not. Never on a loop. */
void clock_sleep_us(uint64_t us);
/* Monotonic, and counts the time that the machine was suspended, so a lease measured by it ends in
 * time. Any thread. */
uint64_t clock_now_us(void);
/* Since the epoch. It may be wrong, and may step. */
int64_t clock_wall_ms(void);

/* Condition variables cannot use that clock. Theirs stands still during a suspend, so never pass a
 * time of clock_now_us or loop_now_ms to pthread_cond_timedwait: wait for a duration. */
void clock_cond_init(pthread_cond_t *cond);
/* The time on their clock, CLOCK_MONOTONIC, after that duration. */
struct timespec clock_after_us(uint64_t wait_us);
/* May return early. REQUIRES: cond is from clock_cond_init, and lock is held. */
void clock_cond_wait_ms(pthread_cond_t *cond, pthread_mutex_t *lock, uint64_t wait_ms);

#endif
