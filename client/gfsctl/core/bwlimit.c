#include "bwlimit.h"

#include <pthread.h>
#include <sys/param.h>

#include "common/loop/loop.h"
#include "interrupt.h"

#define US_PER_S 1000000U
#define SLICE_US 100000U /* of sleep, and the most that a pause saves up */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static _Atomic uint64_t limit;
static uint64_t taken_until_us;

void bwlimit_set(uint64_t bytes_per_s)
{
    pthread_mutex_lock(&lock);
    taken_until_us = limit == bytes_per_s ? taken_until_us : 0;
    limit = bytes_per_s;
    pthread_mutex_unlock(&lock);
}

void bwlimit_lower(uint64_t bytes_per_s)
{
    if (bytes_per_s != 0 && (limit == 0 || bytes_per_s < limit)) {
        bwlimit_set(bytes_per_s);
    }
}

void bwlimit_take(uint64_t bytes)
{
    const uint64_t rate = limit;
    if (rate == 0) {
        return;
    }
    uint64_t now_us = clock_now_us();
    pthread_mutex_lock(&lock);
    taken_until_us = MAX(taken_until_us, now_us - MIN(now_us, SLICE_US)) + bytes * US_PER_S / rate;
    uint64_t until_us = taken_until_us;
    pthread_mutex_unlock(&lock);
    for (; now_us < until_us && rate == limit && !interrupt_pending(); now_us = clock_now_us()) {
        clock_sleep_us(MIN(until_us - now_us, SLICE_US));
    }
}
