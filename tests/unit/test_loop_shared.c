/* A shared loop: waiting threads run it, one at a time, and nothing is left waiting. */
#include <pthread.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/loop/loop.h"
#include "common/loop/turns.h"

#define CALLS 800

struct call {
    struct loop_task task; /* first */
    sem_t answered;
    pthread_t runner;
};

static struct loop *loop;
static unsigned answers; /* only the loop touches it */
static _Atomic unsigned running, faults;

static int setup(void **state)
{
    answers = 0;
    faults = 0;
    return loop_new("shared", &loop) == GFS_OK && loop_start(loop) == GFS_OK ? 0 : -1;
}

static int teardown(void **state)
{
    loop_free(loop);
    return 0;
}

static void answer(struct loop_task *task)
{
    struct call *call = (struct call *)task;
    faults += ++running != 1 || !loop_is_current(loop);
    sched_yield();
    answers++;
    call->runner = pthread_self();
    running--;
    sem_post(&call->answered);
}

static bool is_answered(void *arg)
{
    int value = 0;
    return sem_getvalue(arg, &value) == 0 && value > 0;
}

/* True: this thread has answered it. */
static bool call_loop(bool awaits)
{
    struct call call = {.task.fn = answer};
    sem_init(&call.answered, 0, 0);
    loop_post(loop, &call.task);
    if (awaits) {
        loop_await(loop, is_answered, &call.answered, UINT64_MAX);
    }
    faults += sem_wait(&call.answered) != 0 || loop_is_current(loop);
    sem_destroy(&call.answered);
    return pthread_equal(call.runner, pthread_self());
}

static void take_over(void)
{
    loop_share(loop);
    uint64_t until_ms = loop_now_ms() + 60000;
    while (!call_loop(true)) {
        assert_true(loop_now_ms() < until_ms);
    }
}

static void only_a_shared_loop_runs_on_the_caller(void **state)
{
    for (int i = 0; i < 100; i++) {
        assert_false(call_loop(true));
    }
    take_over();
    assert_int_equal(faults, 0);
}

static void its_own_thread_returns_for_a_post_that_no_thread_awaits(void **state)
{
    for (int i = 0; i < 20; i++) {
        take_over();
        assert_false(call_loop(false));
    }
}

static void a_hurry_hands_it_back(void **state)
{
    take_over();
    loop_hurry(loop);
    assert_false(call_loop(true));
}

static bool never(void *arg)
{
    return false;
}

static void a_wait_ends_at_its_time(void **state)
{
    loop_share(loop);
    for (int leads = 0; leads < 2; leads++) {
        uint64_t until_ms = loop_now_ms() + 20;
        loop_await(loop, never, NULL, until_ms);
        assert_true(loop_now_ms() >= until_ms);
        take_over();
    }
}

static void *call_often(void *count)
{
    for (unsigned i = 0; i < *(unsigned *)count; i++) {
        call_loop(i % 50 != 0);
    }
    return NULL;
}

static void any_number_of_threads_take_turns(void **state)
{
    pthread_t threads[2 * TURNS_WAITERS_MAX];
    take_over();
    for (unsigned count = 2; count <= 2 * TURNS_WAITERS_MAX; count *= 2) {
        unsigned each = CALLS / count, before = answers;
        for (unsigned i = 0; i < count; i++) {
            assert_int_equal(pthread_create(&threads[i], NULL, call_often, &each), 0);
        }
        for (unsigned i = 0; i < count; i++) {
            pthread_join(threads[i], NULL);
        }
        assert_int_equal(answers - before, CALLS);
    }
    assert_int_equal(faults, 0);
}

int main(void)
{
#define SHARED_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        SHARED_TEST(only_a_shared_loop_runs_on_the_caller),
        SHARED_TEST(its_own_thread_returns_for_a_post_that_no_thread_awaits),
        SHARED_TEST(a_hurry_hands_it_back),
        SHARED_TEST(a_wait_ends_at_its_time),
        SHARED_TEST(any_number_of_threads_take_turns),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
