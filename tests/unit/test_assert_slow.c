/* assert_slow: costs nothing while it is off, and ends the program while it is on. */
#include <assert.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/base/data/idioms.h"

extern bool assert_slow_is_on;

static bool count_call(int *inout_calls)
{
    ++*inout_calls;
    return true;
}

static void is_evaluated_only_while_on(void **state)
{
    int calls = 0;
    assert_slow_is_on = false;
    assert_slow(count_call(&calls));
    assert_int_equal(calls, 0);
    assert_slow_is_on = true;
    assert_slow(count_call(&calls));
    assert_int_equal(calls, 1);
}

static void a_false_condition_aborts(void **state)
{
    int status = 0;
    assert_slow_is_on = true;
    pid_t child = fork();
    if (child == 0) {
        (void)prctl(PR_SET_DUMPABLE, 0);
        (void)signal(SIGABRT, SIG_DFL);
        close(STDERR_FILENO);
        assert_slow(child != 0);
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(is_evaluated_only_while_on),
        cmocka_unit_test(a_false_condition_aborts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
