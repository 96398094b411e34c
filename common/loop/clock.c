#include "clock.h"

#include <time.h>

void clock_sleep_us(uint64_t us)
{
    struct timespec left = {.tv_sec = (time_t)(us / 1000000),
                            .tv_nsec = (long)(us % 1000000) * 1000L};
    while (nanosleep(&left, &left) != 0)
        ;
}

uint64_t clock_now_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_BOOTTIME, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

int64_t clock_wall_ms(void)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

void clock_cond_init(pthread_cond_t *cond)
{
    pthread_condattr_t attr;

    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(cond, &attr);
    pthread_condattr_destroy(&attr);
}

struct timespec clock_after_us(uint64_t wait_us)
{
    struct timespec until;

    clock_gettime(CLOCK_MONOTONIC, &until);
    long nsec = until.tv_nsec + (long)(wait_us % 1000000) * 1000L;
    until.tv_sec += (time_t)(wait_us / 1000000) + nsec / 1000000000L;
    until.tv_nsec = nsec % 1000000000L;
    return until;
}

void clock_cond_wait_ms(pthread_cond_t *cond, pthread_mutex_t *lock, uint64_t wait_ms)
{
    struct timespec until = clock_after_us(wait_ms % 1000 * 1000);

    until.tv_sec += (time_t)(wait_ms / 1000); /* in microseconds it could overflow */
    (void)pthread_cond_timedwait(cond, lock, &until);
}
