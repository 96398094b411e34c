/* The log after log_start_writer. That cannot be undone, so each case runs in a child process. */
#include <assert.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/process/log.h"
#include "common/process/log_queue.h"

#define FEW_LINES  1000U
#define MANY_LINES (LOG_QUEUE_BYTES / 16) /* more than the queue and the pipe hold */

struct child {
    pid_t pid;
    FILE *log; /* its stderr, a pipe */
};

static void exit_with_1(int signo)
{
    _exit(1);
}

/* The child logs `lines` numbered lines and calls `then`. */
static struct child spawn(unsigned lines, log_sink_fn *sink, void (*then)(void))
{
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    fflush(NULL);
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        prctl(PR_SET_DUMPABLE, 0);
        signal(SIGFPE, exit_with_1); /* as a sanitizer would */
        alarm(60);
        dup2(ends[1], STDERR_FILENO);
        log_set_sink(sink);
        log_start_writer();
        for (unsigned i = 0; i < lines; i++) {
            log_event(LOG_INFO, "line", "number=%u", i);
        }
        then();
        exit(0);
    }
    close(ends[1]);
    return (struct child){pid, fdopen(ends[0], "r")};
}

static int wait_for(struct child child, int flags)
{
    int status;
    assert_int_equal(waitpid(child.pid, &status, flags), child.pid);
    return status;
}

static void expect_line(struct child child, const char *text)
{
    char line[512];
    assert_non_null(fgets(line, sizeof(line), child.log));
    assert_non_null(strstr(line, text));
}

static void say_goodbye(void)
{
    log_plain("last words");
}

static void fail_assertion(void)
{
    assert(getpid() == 0 && "last words");
}

static void crash(void)
{
    fprintf(stderr, "last words\n");
    raise(SIGFPE);
}

static void last_words_arrive_in_order(void **state)
{
    static const struct {
        void (*end)(void);
        int status;
    } cases[] = {{say_goodbye, 0}, {fail_assertion, SIGABRT}, {crash, W_EXITCODE(1, 0)}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct child child = spawn(FEW_LINES, NULL, cases[i].end);
        for (unsigned number = 0; number < FEW_LINES; number++) {
            char text[32];
            snprintf(text, sizeof(text), " number=%u\n", number);
            expect_line(child, text);
        }
        expect_line(child, "last words");
        assert_int_equal(wait_for(child, 0), cases[i].status);
        fclose(child.log);
    }
}

static bool hang(int level, const char *event, const char *text)
{
    return pause() == 0;
}

static void a_stalled_log_delays_no_end_for_long(void **state)
{
    struct child exits = spawn(MANY_LINES, NULL, say_goodbye);
    struct child aborts = spawn(MANY_LINES, NULL, fail_assertion);
    struct child has_sink = spawn(MANY_LINES, hang, say_goodbye);
    assert_int_equal(wait_for(exits, 0), 0);
    assert_int_equal(wait_for(aborts, 0), SIGABRT);
    assert_int_equal(wait_for(has_sink, 0), 0);
    fclose(exits.log);
    fclose(aborts.log);
    fclose(has_sink.log);
}

static void stop_and_stay(void)
{
    raise(SIGSTOP);
    pause();
}

static void every_line_is_written_or_counted_in_its_place(void **state)
{
    struct child child = spawn(MANY_LINES, NULL, stop_and_stay);
    assert_true(WIFSTOPPED(wait_for(child, WUNTRACED)));
    kill(child.pid, SIGCONT);
    unsigned long next = 0, dropped = 0;
    while (next < MANY_LINES) {
        char line[512];
        assert_non_null(fgets(line, sizeof(line), child.log));
        const char *gap = strstr(line, "event=log_dropped lines=");
        if (gap != NULL) {
            unsigned long count = strtoul(gap + strlen("event=log_dropped lines="), NULL, 10);
            dropped += count;
            next += count;
        } else {
            assert_int_equal(strtoul(strrchr(line, '=') + 1, NULL, 10), next++);
        }
    }
    assert_int_equal(next, MANY_LINES);
    assert_true(dropped > 0);
    kill(child.pid, SIGKILL);
    wait_for(child, 0);
    fclose(child.log);
}

static void log_to_a_full_disk(void)
{
    int healthy = dup(STDERR_FILENO);
    dup2(open("/dev/full", O_WRONLY | O_CLOEXEC), STDERR_FILENO);
    log_plain("lost");
    log_plain("lost too");
    log_flush();
    dup2(healthy, STDERR_FILENO);
    log_plain("dropped %llu", (unsigned long long)log_dropped());
}

static void failed_writes_are_counted(void **state)
{
    struct child child = spawn(0, NULL, log_to_a_full_disk);
    expect_line(child, "event=log_dropped lines=2 ");
    expect_line(child, "dropped 2\n");
    assert_int_equal(wait_for(child, 0), 0);
    fclose(child.log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(last_words_arrive_in_order),
        cmocka_unit_test(a_stalled_log_delays_no_end_for_long),
        cmocka_unit_test(every_line_is_written_or_counted_in_its_place),
        cmocka_unit_test(failed_writes_are_counted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
