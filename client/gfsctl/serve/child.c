#include "child.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/subprocess/subprocess.h"

#define CHILD_FILE_BYTES     (CHILD_PATH_BYTES + CHILD_NAME_BYTES)
#define CHILD_LOG_TAIL_BYTES 8192
#define CHILD_EXEC_FAILED    127

enum ctl_exit child_find_bin(const struct ctl *ctl, char ret_bin[CHILD_PATH_BYTES])
{
    char self[CHILD_PATH_BYTES] = "";
    const char *bin = ctl->values[CTL_OPTION_BIN];
    if (bin == NULL) {
        ssize_t len = readlink("/proc/self/exe", self, sizeof self - 1);
        char *slash = len > 0 ? strrchr(self, '/') : NULL;
        if (slash == NULL) {
            return ctl_fail(ctl, "cannot find the directory of gfsctl; pass --bin DIR");
        }
        *slash = '\0';
        bin = self;
    }
    if (strlen(bin) >= CHILD_PATH_BYTES) {
        return ctl_fail(ctl, "%.40s...: the path is too long", bin);
    }
    snprintf(ret_bin, CHILD_PATH_BYTES, "%s", bin);
    return CTL_OK;
}

enum ctl_exit child_check_program(const struct ctl *ctl, const char *bin, const char *program)
{
    char path[CHILD_FILE_BYTES];
    snprintf(path, sizeof path, "%s/%s", bin, program);
    if (access(path, X_OK) != 0) {
        return ctl_fail(ctl, "%s: %s; install %s, or name its directory with --bin DIR", path,
                        strerror(errno), program);
    }
    return CTL_OK;
}

enum ctl_exit child_find_programs(const struct ctl *ctl, char ret_bin[CHILD_PATH_BYTES])
{
    if (child_find_bin(ctl, ret_bin) != CTL_OK ||
        child_check_program(ctl, ret_bin, "gfs-master") != CTL_OK) {
        return CTL_FAILED;
    }
    return child_check_program(ctl, ret_bin, "gfs-chunkserver");
}

void child_init(struct child *child, const char *bin, const char *program, const char *dir,
                const char *name)
{
    *child = (struct child){.bin = bin, .program = program, .addr = "127.0.0.1:0"};
    snprintf(child->name, sizeof child->name, "%s", name);
    int len = snprintf(child->data, sizeof child->data, "%s/%s", dir, name);
    assert(len < CHILD_PATH_BYTES);
}

/* Runs between fork and exec, so it makes only async-signal-safe calls. */
static void exec_program(char *const *argv, int output_fd, int log_fd, pid_t parent)
{
    static const char failure[] = "the program cannot be executed\n";
    setsid();
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent) {
        _exit(CHILD_EXEC_FAILED); /* the parent died before prctl */
    }
    signal(SIGPIPE, SIG_DFL);
    signal(SIGTERM, SIG_DFL);
    dup2(output_fd, STDOUT_FILENO);
    dup2(log_fd, STDERR_FILENO);
    execv(argv[0], argv);
    ssize_t written = write(STDERR_FILENO, failure, sizeof failure - 1);
    (void)written;
    _exit(CHILD_EXEC_FAILED);
}

void child_arguments(const struct child *child, const char *const *extra,
                     const char *ret_argv[CHILD_ARGUMENTS_MAX])
{
    const char *const *const lists[] = {child->usual, child->options, extra};
    int count = 0;
    if (child->addr[0] != '\0' && !child->is_gateway) {
        ret_argv[count++] = "--data";
        ret_argv[count++] = child->data;
    }
    if (child->addr[0] != '\0') {
        ret_argv[count++] = "--listen";
        ret_argv[count++] = child->addr;
    }
    if (child->http[0] != '\0') {
        ret_argv[count++] = "--http";
        ret_argv[count++] = child->http;
    }
    for (size_t list = 0; list < sizeof lists / sizeof *lists; list++) {
        for (int i = 0; lists[list] != NULL && lists[list][i] != NULL; i++) {
            assert(i < CHILD_OPTIONS_MAX);
            ret_argv[count++] = lists[list][i];
        }
    }
    ret_argv[count] = NULL;
}

enum ctl_exit child_spawn(const struct ctl *ctl, struct child *child, const char *const *extra)
{
    assert(child->pid == 0);
    char program[CHILD_FILE_BYTES], log[CHILD_FILE_BYTES];
    snprintf(program, sizeof program, "%s/%s", child->bin, child->program);
    snprintf(log, sizeof log, "%s.log", child->data);

    const char *argv[1 + CHILD_ARGUMENTS_MAX] = {program};
    child_arguments(child, extra, argv + 1);

    int log_fd = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
    if (log_fd < 0) {
        return ctl_fail(ctl, "%s: %s", log, strerror(errno));
    }
    child->log_start_bytes = lseek(log_fd, 0, SEEK_END);
    /* A file in memory works on a full disk, and unlike a pipe it needs no reader. */
    int output_fd = memfd_create("output", MFD_CLOEXEC);
    pid_t parent = getpid();
    pid_t pid = output_fd < 0 ? -1 : fork();
    if (pid == 0) {
        exec_program((char *const *)argv, output_fd, log_fd, parent);
    }
    int error = errno;
    close(log_fd);
    if (pid < 0) {
        if (output_fd >= 0) {
            close(output_fd);
        }
        return ctl_fail(ctl, "cannot start %s: %s", child->name, strerror(error));
    }
    child->pid = pid;
    child->output_fd = output_fd;
    return CTL_OK;
}

static bool find_addr(const char *output, const char *prefix, char ret_addr[ADDR_TEXT_MAX_BYTES])
{
    const char *line = strstr(output, prefix);
    if (line == NULL || strchr(line, '\n') == NULL) {
        return false;
    }
    const char *addr = line + strlen(prefix);
    snprintf(ret_addr, ADDR_TEXT_MAX_BYTES, "%.*s", (int)strcspn(addr, "\n"), addr);
    return true;
}

bool child_is_listening(struct child *child)
{
    char output[512] = "";
    return child->pid != 0 && pread(child->output_fd, output, sizeof output - 1, 0) > 0 &&
           find_addr(output, "listening on ", child->addr) &&
           (child->http[0] == '\0' || find_addr(output, "http on ", child->http) ||
            child->may_rebuild);
}

bool child_find_console(const struct child *child, char ret_url[CHILD_LINE_BYTES])
{
    char output[512] = "";
    if (child->pid == 0 || pread(child->output_fd, output, sizeof output - 1, 0) <= 0) {
        return false;
    }
    const char *line = strstr(output, "console at ");
    return line != NULL && sscanf(line, "console at %511s", ret_url) == 1;
}

static void collect(struct child *child, int flags)
{
    if (child->pid != 0 && TEMP_FAILURE_RETRY(waitpid(child->pid, &child->status, flags)) != 0) {
        close(child->output_fd);
        child->pid = 0;
    }
}

bool child_is_running(struct child *child)
{
    collect(child, WNOHANG);
    return child->pid != 0;
}

void child_wait(struct child *child)
{
    collect(child, 0);
}

void child_signal(const struct child *child, int signo)
{
    if (child->pid != 0) {
        kill(child->pid, signo);
    }
}

void child_kill(struct child *child)
{
    child_signal(child, SIGKILL);
    child_wait(child);
}

/* Prefers the daemon's message for people, "PROGRAM: ...", to the log events that follow it. */
static void find_error(const struct child *child, FILE *log, char ret_line[CHILD_LINE_BYTES])
{
    char line[CHILD_LINE_BYTES];
    bool has_message = false;
    fseeko(log, 0, SEEK_END);
    off_t tail = ftello(log) - CHILD_LOG_TAIL_BYTES;
    fseeko(log, tail > child->log_start_bytes ? tail : child->log_start_bytes, SEEK_SET);
    while (fgets(line, sizeof line, log) != NULL) {
        bool is_message = strncmp(line, child->program, strlen(child->program)) == 0;
        if (is_message || !has_message) {
            snprintf(ret_line, CHILD_LINE_BYTES, "%.*s", (int)strcspn(line, "\n"), line);
        }
        has_message = has_message || is_message;
    }
}

void child_describe_end(const struct child *child, char ret_line[CHILD_LINE_BYTES])
{
    if (WIFSIGNALED(child->status)) {
        snprintf(ret_line, CHILD_LINE_BYTES, "killed by signal %d", WTERMSIG(child->status));
        return;
    }
    snprintf(ret_line, CHILD_LINE_BYTES, "exit status %d", WEXITSTATUS(child->status));
    char path[CHILD_FILE_BYTES];
    snprintf(path, sizeof path, "%s.log", child->data);
    FILE *log = WEXITSTATUS(child->status) != 0 ? fopen(path, "re") : NULL;
    if (log != NULL) {
        find_error(child, log, ret_line);
        fclose(log);
    }
}

static void wait_for_parent(int fd, bool closes_files)
{
    char byte;
    setsid(); /* so that Ctrl-C does not reach the guard */
    dup2(fd, STDIN_FILENO);
    if (closes_files) {
        closefrom(STDOUT_FILENO);
    }
    (void)TEMP_FAILURE_RETRY(read(STDIN_FILENO, &byte, 1));
}

const char *child_guard_start(struct child_guard *guard, bool closes_files,
                              void (*clean_up)(const char *path), const char *path)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return "pipe";
    }
    pid_t pid = subprocess_fork(ends[1], ends[0]);
    if (pid == 0) {
        wait_for_parent(ends[0], closes_files);
        clean_up(path);
        _exit(0);
    }
    if (pid < 0) {
        return "fork";
    }
    *guard = (struct child_guard){.pid = pid, .fd = ends[1]};
    return NULL;
}

void child_guard_finish(struct child_guard *guard)
{
    close(guard->fd);
    (void)TEMP_FAILURE_RETRY(waitpid(guard->pid, NULL, 0));
    guard->pid = 0;
}
