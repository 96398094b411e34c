/*
 * Hides stalls of the process from loop_now_ms: between two readings it advances by a few
 * milliseconds at most. For a test that polls the clock, and in which a stall would trigger
 * timeouts that are not its subject. For one test program to include.
 */
#ifndef TESTS_UNIT_STEADY_CLOCK_H
#define TESTS_UNIT_STEADY_CLOCK_H

#include <pthread.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define STEADY_STEP_MAX_NS 10000000
#define STEADY_NS_PER_S    1000000000

int clock_gettime(clockid_t id, struct timespec *ret_time)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static int64_t last_ns, hidden_ns;
    if (id != CLOCK_BOOTTIME) {
        return (int)syscall(SYS_clock_gettime, id, ret_time);
    }
    pthread_mutex_lock(&lock);
    int result = (int)syscall(SYS_clock_gettime, id, ret_time);
    int64_t now_ns = (int64_t)ret_time->tv_sec * STEADY_NS_PER_S + ret_time->tv_nsec;
    if (last_ns != 0 && now_ns - last_ns > STEADY_STEP_MAX_NS) {
        hidden_ns += now_ns - last_ns - STEADY_STEP_MAX_NS;
    }
    last_ns = now_ns;
    now_ns -= hidden_ns;
    pthread_mutex_unlock(&lock);
    *ret_time = (struct timespec){now_ns / STEADY_NS_PER_S, now_ns % STEADY_NS_PER_S};
    return result;
}

#endif
