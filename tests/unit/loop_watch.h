/*
 * How long one turn of the master's loop takes, of master_rig.h. Counted is the processor's time:
 * how long others wait, whatever else runs on this machine.
 */
#ifndef TESTS_UNIT_LOOP_WATCH_H
#define TESTS_UNIT_LOOP_WATCH_H

#define RIG_CALL_MS 300000 /* one call may be about millions of files, on a busy machine */
#include "master_rig.h"
#include "timing.h"

#include <sys/param.h>
#include <time.h>

#define TURN_MAX_MS 20.0
/* A busy machine evicts the caches, and then a turn takes up to three times its processor time. */
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define BUSY_TURN_MAX_MS 1000.0
#else
#define BUSY_TURN_MAX_MS 100.0
#endif

static struct watch {
    struct loop_task task;
    double last_ms, last_sampled_ms, longest_ms;
    bool ends;
    sem_t ended;
} watch;

/* Linux's CPUCLOCK_PROF of the calling thread, which counts the timer ticks that found it running.
 */
#define SAMPLED_CLOCK ((clockid_t)-4)

static inline double clock_ms(int (*ask)(clockid_t, struct timespec *), clockid_t clock)
{
    struct timespec ts;
    assert_int_equal(ask(clock, &ts), 0);
    return (double)ts.tv_sec * 1e3 + (double)ts.tv_nsec / 1e6;
}

/* Once a turn: it posts itself again. When a host pauses its virtual machine, the precise clock
 * charges the whole pause to the running thread, and the sampled one at most a tick. */
static inline void watch_turn(struct loop_task *task)
{
    double now_ms = clock_ms(clock_gettime, CLOCK_THREAD_CPUTIME_ID);
    double sampled_ms = clock_ms(clock_gettime, SAMPLED_CLOCK);
    if (watch.last_ms > 0 && now_ms - watch.last_ms > watch.longest_ms) {
        double most_ms = sampled_ms - watch.last_sampled_ms + clock_ms(clock_getres, SAMPLED_CLOCK);
        watch.longest_ms = MAX(watch.longest_ms, MIN(now_ms - watch.last_ms, most_ms));
    }
    watch.last_sampled_ms = sampled_ms;
    watch.last_ms = now_ms;
    if (__atomic_load_n(&watch.ends, __ATOMIC_ACQUIRE)) {
        sem_post(&watch.ended);
    } else {
        loop_post(rig.loop, task);
    }
}

static inline void watch_begin(void)
{
    watch = (struct watch){.task.fn = watch_turn};
    sem_init(&watch.ended, 0, 0);
    loop_post(rig.loop, &watch.task);
}

static inline void watch_end(const char *what)
{
    __atomic_store_n(&watch.ends, true, __ATOMIC_RELEASE);
    while (sem_wait(&watch.ended) != 0) {
    }
    sem_destroy(&watch.ended);
    printf("%s: longest turn of the loop %.1f ms\n", what, watch.longest_ms);
    assert_true(watch.longest_ms < BUSY_TURN_MAX_MS);
    assert_in_time(watch.longest_ms < TURN_MAX_MS);
}

#define WATCH_WAIT_MS 180000u

/* Runs `look` on the loop until the condition holds. The rest is for printf, on a timeout. */
#define WATCH_UNTIL(look, condition, ...)                          \
    do {                                                           \
        uint64_t until_ms_ = loop_now_ms() + WATCH_WAIT_MS;        \
        for (rig_on_loop(look); !(condition); rig_on_loop(look)) { \
            bool in_time_ = loop_now_ms() < until_ms_;             \
            if (!in_time_) {                                       \
                printf(__VA_ARGS__);                               \
            }                                                      \
            assert_true(in_time_);                                 \
            poll(NULL, 0, 1);                                      \
        }                                                          \
    } while (0)

static inline enum gfs_err keep_nothing(void *arg, const struct changes *const *list, size_t count)
{
    return GFS_OK;
}

/* rig_teardown, also of a test that failed between watch_begin and watch_end. */
static inline int watch_teardown(void **state)
{
    __atomic_store_n(&watch.ends, true, __ATOMIC_RELEASE);
    return rig_teardown(state);
}

#define FILL_TURN 2000u

static struct fill {
    void (*add)(uint32_t i);
    uint32_t at, count;
} fill;

static inline void fill_turn(void)
{
    for (uint32_t i = 0; i < FILL_TURN && fill.at < fill.count; i++) {
        fill.add(fill.at++);
    }
}

/* Calls add(0) to add(count - 1) on the loop, in many turns: the servers still hear from it. */
static inline void fill_on_loop(uint32_t count, void (*add)(uint32_t i))
{
    fill = (struct fill){.add = add, .count = count};
    while (fill.at < count) {
        rig_on_loop(fill_turn);
    }
}

/* The journal keeps nothing, so that no disk is measured. */
static inline void watch_only_the_loop(void)
{
    rig_hold_disk(true);
    rig.backend = (struct journal_backend){.commit = keep_nothing};
    rig_hold_disk(false);
}

#endif
