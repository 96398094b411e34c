#include "background.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <fuse3/fuse_log.h>

#include "common/process/process.h"
#include "common/subprocess/subprocess.h"
#include "system_log.h"

#define MESSAGE_BYTES 1024

/* Global, because a signal handler takes no context argument. */
static struct {
    char message[MESSAGE_BYTES];
    int status;
} deadline;

int background_fork(const struct options *options)
{
    int ends[2];
    pid_t child = pipe2(ends, O_CLOEXEC) == 0 ? subprocess_fork(ends[0], ends[1]) : -1;
    if (child < 0) {
        log_plain("gfs-mount: cannot start the daemon: %s", strerror(errno));
        exit(options->failure_status);
    }
    if (child == 0) {
        return ends[1];
    }
    char byte;
    if (read(ends[0], &byte, 1) == 1) {
        _exit(0);
    }
    waitpid(child, NULL, 0);
    _exit(options->failure_status);
}

__attribute__((format(printf, 2, 0))) static void log_libfuse(enum fuse_log_level level,
                                                              const char *format, va_list args)
{
    char text[MESSAGE_BYTES];
    vsnprintf(text, sizeof(text), format, args);
    log_event(LOG_WARN, "libfuse", "message=\"%.*s\"", (int)strcspn(text, "\n"), text);
}

bool background_detach(int ready_fd)
{
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    if (null < 0 || setsid() < 0 || chdir("/") != 0) {
        log_plain("gfs-mount: cannot detach from the terminal: %s", strerror(errno));
        return false;
    }
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        dup2(null, fd);
    }
    close(null);
    system_log_open();
    log_set_sink(system_log_send);
    fuse_set_log_func(log_libfuse);
    return ready_fd < 0 || (write(ready_fd, "", 1) == 1 && close(ready_fd) == 0);
}

static void on_deadline(int signo)
{
    ssize_t written = write(STDERR_FILENO, deadline.message, strlen(deadline.message));
    (void)written;
    _exit(deadline.status);
}

void background_start_deadline(const struct options *options)
{
    uint32_t ms = options->connect_timeout_ms;
    const struct itimerval timer = {.it_value = {ms / 1000, (suseconds_t)(ms % 1000) * 1000}};
    snprintf(deadline.message, sizeof(deadline.message),
             "gfs-mount: the master at %.800s did not answer within %g s; check the address, or "
             "raise -o connect_timeout\n",
             options->master, ms / 1000.0);
    deadline.status = options->failure_status;
    signal(SIGALRM, on_deadline);
    setitimer(ITIMER_REAL, &timer, NULL);
}

void background_cancel_deadline(void)
{
    setitimer(ITIMER_REAL, &(struct itimerval){0}, NULL);
}
