/* confine: what a daemon can do no more, and what it still can. */
#include <errno.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/confine/confine.h"

static int error_of(long result)
{
    return result < 0 ? errno : 0;
}

/* One test, since a filter stays. Without it each call does nothing, or fails otherwise. */
static void calls_are_denied(void **state)
{
    confine(CONFINE_MAY_RUN_PROGRAMS);
    assert_int_equal(error_of(unshare(0)), EPERM);
    assert_int_equal(error_of(syscall(SYS_process_vm_readv, getpid(), 0L, 0L, 0L, 0L, 0L)), EPERM);
    assert_int_equal(error_of(syscall(SYS_clone, CLONE_NEWUSER | CLONE_FS, 0L, 0L, 0L, 0L)), EPERM);
    assert_int_equal(system("true"), 0);
    confine(CONFINE_NO_PROGRAMS);
    assert_int_equal(error_of(execl("/not/there", "there", NULL)), EPERM);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(calls_are_denied)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
