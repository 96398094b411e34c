#include "bwlimit.h"

#include <pthread.h>
#include <sys/param.h>

#include "common/loop/loop.h"
#include "interrupt.h"

#define US_PER_S 1000000U
#define SLICE_US 100000U /* of sleep, and the most that a pause saves up */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static uint64_t rate;
static uint64_t taken_until_us;

void bwlimit_set(uint64_t bytes_per_s)
{
    rate = bytes_per_s;
}

void bwlimit_take(uint64_t bytes)
{
    if (rate == 0) {
        return;
    }
    uint64_t now_us = clock_now_us();
    pthread_mutex_lock(&lock);
    taken_until_us = MAX(taken_until_us, now_us - MIN(now_us, SLICE_US)) + bytes * US_PER_S / rate;
    uint64_t until_us = taken_until_us;
    pthread_mutex_unlock(&lock);
    for (; now_us < until_us && !interrupt_pending(); now_us = clock_now_us()) {
        clock_sleep_us(MIN(until_us - now_us, SLICE_US));
    }
}
