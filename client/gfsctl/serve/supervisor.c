#include "supervisor.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/loop/loop.h"
#include "ports.h"

#define SUPERVISOR_POLL_US        10000
#define SUPERVISOR_WATCH_US       100000
#define SUPERVISOR_LOCK_WAIT_US   2000000
#define SUPERVISOR_STOP_US        10000000
#define SUPERVISOR_BACKOFF_MAX_US 10000000 /* a run this long also resets the backoff */
#define SUPERVISOR_START_RETRIES  3
#define SUPERVISOR_PATH_BYTES     (CHILD_PATH_BYTES + 8)

struct restart {
    uint64_t started_us;
    uint64_t backoff_us;
    uint64_t due_us;
};

/* Global, because a signal handler takes no context argument. */
static volatile sig_atomic_t stop_requests;

static void on_signal(int signo)
{
    stop_requests = stop_requests == 0 ? 1 : 2;
}

void supervisor_catch_signals(void)
{
    struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_RESTART}, hangup;
    sigfillset(&action.sa_mask);
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
    sigaction(SIGHUP, NULL, &hangup);
    if (hangup.sa_handler != SIG_IGN) { /* nohup */
        sigaction(SIGHUP, &action, NULL);
    }
    signal(SIGCHLD, SIG_DFL); /* if it is ignored, exit statuses are lost */
}

bool supervisor_is_stopping(void)
{
    return stop_requests > 0;
}

/* The file is a convenience, so a full disk is no error. */
static void update_pid_file(const struct child *child)
{
    char path[SUPERVISOR_PATH_BYTES];
    snprintf(path, sizeof path, "%s.pid", child->data);
    unlink(path);
    FILE *file = child->pid != 0 ? fopen(path, "we") : NULL;
    if (file != NULL) {
        fprintf(file, "%d\n", (int)child->pid);
        fclose(file);
    }
}

static enum ctl_exit spawn(const struct ctl *ctl, struct child *child)
{
    enum ctl_exit result = child_spawn(ctl, child, NULL);
    update_pid_file(child);
    return result;
}

/* The children of a supervisor that was just killed may need a moment to go. */
static void wait_until_unlocked(const struct child *child, uint64_t deadline_us)
{
    char path[SUPERVISOR_PATH_BYTES];
    snprintf(path, sizeof path, "%s/LOCK", child->data);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return;
    }
    while (flock(fd, LOCK_EX | LOCK_NB) != 0 && clock_now_us() < deadline_us) {
        clock_sleep_us(SUPERVISOR_POLL_US);
    }
    close(fd);
}

enum ctl_exit supervisor_check(const struct ctl *ctl, struct child *children, int count)
{
    for (int i = 0; i < count; i++) {
        struct child *child = &children[i];
        if (child_is_running(child)) {
            continue;
        }
        char line[CHILD_LINE_BYTES];
        child_describe_end(child, line);
        /* SIGKILL comes from outside, as for lack of memory, and says nothing about its disk. */
        bool was_killed = WIFSIGNALED(child->status) && WTERMSIG(child->status) == SIGKILL;
        if (!was_killed || child->start_retries-- <= 0) {
            return ctl_fail(ctl, "%s did not start: %s", child->name, line);
        }
        ctl_fail(ctl, "%s ended (%s); restarting it", child->name, line);
        if (spawn(ctl, child) != CTL_OK) {
            return CTL_FAILED;
        }
    }
    return supervisor_is_stopping() ? CTL_FAILED : CTL_OK;
}

enum ctl_exit supervisor_start(const struct ctl *ctl, struct child *children, int count)
{
    uint64_t deadline_us = clock_now_us() + SUPERVISOR_LOCK_WAIT_US;
    enum ctl_exit result = CTL_OK;
    for (int i = 0; i < count && result == CTL_OK; i++) {
        wait_until_unlocked(&children[i], deadline_us);
        children[i].start_retries = SUPERVISOR_START_RETRIES;
        result = spawn(ctl, &children[i]);
    }
    for (int i = 0; i < count; i++) {
        while (result == CTL_OK && !child_is_listening(&children[i])) {
            clock_sleep_us(SUPERVISOR_POLL_US);
            result = supervisor_check(ctl, children, count);
        }
    }
    return result;
}

static void schedule(struct restart *restart, uint64_t now_us)
{
    if (now_us - restart->started_us >= SUPERVISOR_BACKOFF_MAX_US) {
        restart->backoff_us = 0;
    }
    restart->due_us = now_us + restart->backoff_us;
    restart->backoff_us = 2 * restart->backoff_us + SUPERVISOR_WATCH_US;
    if (restart->backoff_us > SUPERVISOR_BACKOFF_MAX_US) {
        restart->backoff_us = SUPERVISOR_BACKOFF_MAX_US;
    }
}

static void watch_child(const struct ctl *ctl, struct child *child, struct restart *restart,
                        bool restarts)
{
    uint64_t now_us = clock_now_us();
    if (child->pid != 0 && !child_is_running(child)) {
        char line[CHILD_LINE_BYTES];
        child_describe_end(child, line);
        update_pid_file(child);
        ctl_fail(ctl, "%s ended (%s)%s", child->name, line, restarts ? "; restarting it" : "");
        schedule(restart, now_us);
    }
    if (child->pid != 0 || !restarts || now_us < restart->due_us) {
        return;
    }
    /* A chunkserver, which has no page here, may move if a connection has taken its port. */
    if (child->addr[0] != '\0' && child->http[0] == '\0' && !child->is_gateway &&
        !ports_is_free(child->addr)) {
        ports_replace(child->addr, 0, child->addr);
    }
    /* A master must not stay down for the sake of its page. */
    if (child->http[0] != '\0' && !ports_is_free(child->http)) {
        ports_replace(child->http, 0, child->http);
    }
    restart->started_us = now_us;
    if (spawn(ctl, child) != CTL_OK) {
        schedule(restart, now_us);
    }
}

void supervisor_watch(const struct ctl *ctl, struct child *children, int count, bool restarts,
                      uint64_t until_us)
{
    struct restart *states = ctl_alloc((size_t)count * sizeof *states);
    for (int i = 0; i < count; i++) {
        states[i] = (struct restart){0};
    }
    while (!supervisor_is_stopping() && clock_now_us() < until_us) {
        for (int i = 0; i < count; i++) {
            watch_child(ctl, &children[i], &states[i], restarts);
        }
        clock_sleep_us(SUPERVISOR_WATCH_US);
    }
    free(states);
}

void supervisor_stop(const struct ctl *ctl, struct child *children, int count)
{
    uint64_t deadline_us = clock_now_us() + SUPERVISOR_STOP_US;
    for (int i = 0; i < count; i++) {
        child_signal(&children[i], SIGTERM);
        child_signal(&children[i], SIGCONT);
    }
    for (int i = 0; i < count; i++) {
        while (child_is_running(&children[i]) && stop_requests < 2 &&
               clock_now_us() < deadline_us) {
            clock_sleep_us(SUPERVISOR_POLL_US);
        }
        if (children[i].pid != 0) {
            ctl_fail(ctl, "%s has not stopped; killing it", children[i].name);
            child_kill(&children[i]);
        }
        update_pid_file(&children[i]);
    }
}
