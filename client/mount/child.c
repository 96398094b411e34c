#include "child.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "channel.h"
#include "common/base/base.h"
#include "common/loop/loop.h"
#include "common/subprocess/subprocess.h"

#define EXIT_WAIT_MS     1000U
#define LAST_WAIT_MS     20000U /* for the exit status of one that was not killed */
#define EXIT_POLL_US     2000U
#define EXIT_CANNOT_EXEC 127
#define STATUS_BYTES     8192U

static pid_t fork_with(int ends[2], struct child *ret_child)
{
    pid_t pid = subprocess_fork(ends[0], ends[1]);
    if (pid < 0) {
        return pid;
    }
    *ret_child = CHILD_NONE;
    ret_child->pid = pid;
    ret_child->channel = ends[pid == 0 ? 1 : 0];
    ret_child->started_ms = clock_now_us() / 1000;
    if (pid == 0) {
        sigset_t none;
        sigemptyset(&none);
        sigprocmask(SIG_SETMASK, &none, NULL);
    }
    return pid;
}

static bool make_channel(int ret_ends[2])
{
    return socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ret_ends) == 0;
}

pid_t child_fork(struct child *ret_child)
{
    int ends[2];
    return make_channel(ends) ? fork_with(ends, ret_child) : -1;
}

/* Ours, after `first`. */
static char **make_environment(char *first)
{
    size_t count = 0;
    while (environ[count] != NULL) {
        count++;
    }
    char **variables = (char **)need_memory((count + 2) * sizeof(char *));
    variables[0] = first;
    memcpy((void *)(variables + 1), (const void *)environ, (count + 1) * sizeof(char *));
    return variables;
}

bool child_spawn(int program, char **argv, int kept_fd, struct child *ret_child)
{
    int ends[2];
    int errors_fd = memfd_create("gfs-mount-errors", MFD_CLOEXEC);
    if (errors_fd < 0 || !make_channel(ends)) {
        channel_close(&errors_fd);
        return false;
    }
    char variable[64];
    snprintf(variable, sizeof(variable), CHANNEL_VARIABLE "=%d", ends[1]);
    char **variables = make_environment(variable);
    pid_t pid = fork_with(ends, ret_child);
    if (pid == 0) {
        dup2(errors_fd, STDERR_FILENO);
        fcntl(ret_child->channel, F_SETFD, 0);
        fcntl(kept_fd, F_SETFD, 0);
        fexecve(program, argv, variables);
        const char *text = strerrordesc_np(errno);
        ssize_t written = write(STDERR_FILENO, text, strlen(text));
        (void)written;
        _exit(EXIT_CANNOT_EXEC);
    }
    free((void *)variables);
    if (pid < 0) {
        close(errors_fd);
        return false;
    }
    ret_child->errors_fd = errors_fd;
    return true;
}

static bool reap(struct child *child)
{
    if (!child->is_reaped) {
        child->is_reaped = waitpid(child->pid, &child->status, WNOHANG) == child->pid;
    }
    return child->is_reaped;
}

static bool status_has(const struct child *child, const char *line)
{
    char path[64], text[STATUS_BYTES];
    snprintf(path, sizeof(path), "/proc/%s/status", child->proc_name);
    int fd = child->proc_name[0] != '\0' ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    ssize_t bytes = fd >= 0 ? read(fd, text, sizeof(text) - 1) : 0;
    channel_close(&fd);
    text[bytes > 0 ? bytes : 0] = '\0';
    return strstr(text, line) != NULL;
}

static bool dumps_core(const struct child *child)
{
    return status_has(child, "\nCoreDumping:\t1");
}

bool child_has_died(struct child *child)
{
    return child->pid != 0 &&
           (reap(child) || status_has(child, "\nState:\tZ") || dumps_core(child));
}

static void describe(const struct child *child, char ret_why[CHILD_WHY_BYTES])
{
    char errors[CHILD_WHY_BYTES / 2] = "";
    if (child->errors_fd >= 0 && pread(child->errors_fd, errors, sizeof(errors) - 1, 0) > 0) {
        errors[strcspn(errors, "\n")] = '\0';
    }
    const char *colon = errors[0] != '\0' ? ": " : "";
    if (!child->is_reaped) {
        snprintf(ret_why, CHILD_WHY_BYTES, "killed, or dumping core");
    } else if (WIFSIGNALED(child->status)) {
        snprintf(ret_why, CHILD_WHY_BYTES, "signal %d%s%s", WTERMSIG(child->status), colon, errors);
    } else {
        snprintf(ret_why, CHILD_WHY_BYTES, "exit status %d%s%s", WEXITSTATUS(child->status), colon,
                 errors);
    }
}

int child_end(struct child *child, bool is_expected, char ret_why[CHILD_WHY_BYTES])
{
    if (!reap(child) && !dumps_core(child)) {
        kill(child->pid, SIGKILL);
    }
    /* A thread that is still reading a request would take it along. */
    for (uint64_t until_us =
             clock_now_us() + (uint64_t)(is_expected ? LAST_WAIT_MS : EXIT_WAIT_MS) * 1000;
         !reap(child) && clock_now_us() < until_us;) {
        clock_sleep_us(EXIT_POLL_US);
    }
    describe(child, ret_why);
    int status = child->is_reaped && WIFEXITED(child->status) ? WEXITSTATUS(child->status) : -1;
    channel_close(&child->channel);
    channel_close(&child->errors_fd);
    *child = CHILD_NONE;
    return status;
}
