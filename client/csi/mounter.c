/* Each connection has a thread, which stays for as long as the mount that it has started. */
#include "mounter.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>
#include <utlist.h>

#include "common/auth/auth.h"
#include "common/base/base.h"
#include "common/loop/loop.h"
#include "common/mounts/mounts.h"
#include "common/subprocess/subprocess.h"
#include "mounter_wire.h"

#define THREADS_MAX      1024
#define POLL_MS          20
#define LINE_BYTES       2048
#define UPGRADE_RETRY_MS 60000
#define EXIT_CANNOT_EXEC 127

struct process {
    pid_t pid;
    int output;
    char line[LINE_BYTES]; /* the incomplete one */
    size_t line_bytes;
    char last_line[LINE_BYTES];
};

struct mount {
    const char *point;
    pid_t pid; /* 0: it is not running */
    bool is_starting;
    uint8_t digest[AUTH_DIGEST_BYTES]; /* of its program */
    uint64_t tried_round;
    struct mount *next;
};

static struct {
    const struct driver *driver;
    int stop_fd;
    int end_fd; /* readable from the end of the grace period on */
    atomic_int threads;
    atomic_uint upgrades; /* requests so far; only the last one is carried on */
    pthread_mutex_t upgrade_lock;
    uint64_t round;       /* under upgrade_lock */
    pthread_mutex_t lock; /* for `mounts` and their fields */
    struct mount *mounts;
} mounter = {.lock = PTHREAD_MUTEX_INITIALIZER, .upgrade_lock = PTHREAD_MUTEX_INITIALIZER};

/* Whether `fd` became readable. It also returns when other_fd does, unless that is -1. */
static bool wait_readable(int fd, int other_fd, int timeout_ms)
{
    struct pollfd polled[] = {{.fd = fd, .events = POLLIN}, {.fd = other_fd, .events = POLLIN}};
    return poll(polled, 2, timeout_ms) > 0 && polled[0].revents != 0;
}

static bool is_stopping(void)
{
    return wait_readable(mounter.stop_fd, -1, 0);
}

/* ---- processes ---- */

static bool spawn(int program, const char *const *argv, struct process *ret_process)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return false;
    }
    pid_t pid = subprocess_fork(ends[0], ends[1]);
    if (pid == 0) {
        sigset_t none;
        sigemptyset(&none);
        sigprocmask(SIG_SETMASK, &none, NULL);
        dup2(ends[1], STDOUT_FILENO);
        dup2(ends[1], STDERR_FILENO);
        fexecve(program, (char *const *)argv, environ);
        _exit(EXIT_CANNOT_EXEC);
    }
    if (pid < 0) {
        return false;
    }
    *ret_process = (struct process){.pid = pid, .output = ends[0]};
    return true;
}

/* Copies its output to our log. False: it has ended. */
static bool relay(struct process *process)
{
    char data[LINE_BYTES];
    ssize_t bytes = read(process->output, data, sizeof(data));
    for (ssize_t i = 0; i < bytes; i++) {
        if (data[i] == '\n') {
            process->line[process->line_bytes] = '\0';
            memcpy(process->last_line, process->line, process->line_bytes + 1);
            process->line_bytes = 0;
            log_plain("%s", process->last_line);
        } else if (process->line_bytes < LINE_BYTES - 1) {
            process->line[process->line_bytes++] = data[i];
        }
    }
    return bytes > 0;
}

/* Waits for its end, which the mounter's own brings about. Returns the exit status. */
static int finish(struct process *process)
{
    int end_fd = mounter.end_fd, status = -1;
    while (!wait_readable(process->output, end_fd, -1) || relay(process)) {
        if (end_fd >= 0 && wait_readable(end_fd, -1, 0)) {
            kill(process->pid, SIGTERM);
            end_fd = -1;
        }
    }
    close(process->output);
    waitpid(process->pid, &status, 0);
    return WIFEXITED(status) ? WEXITSTATUS(status) : MOUNTER_FAILED;
}

static bool run(int program, const char *option, const char *operand)
{
    const char *const argv[] = {"gfs-mount", option, operand, NULL};
    struct process process;
    return spawn(program, argv, &process) && finish(&process) == 0;
}

/* The driver's program may need libraries that this container lacks. */
static bool can_run(int program)
{
    if (run(program, "--version", NULL)) {
        return true;
    }
    log_event(LOG_WARN, "csi_mounter_outdated", "advice=\"%s\"",
              "set the chart's mounter.image, drain the node and delete this pod");
    return false;
}

static bool digest_program(int program, uint8_t ret_digest[AUTH_DIGEST_BYTES])
{
    struct auth_hash *hash = auth_hash_new();
    char data[BUFSIZ];
    ssize_t bytes = -1;
    off_t offset = 0;
    while (hash != NULL && (bytes = pread(program, data, sizeof(data), offset)) > 0 &&
           auth_hash_add(hash, data, (size_t)bytes)) {
        offset += bytes;
    }
    bool is_done = bytes == 0 && auth_hash_finish(hash, ret_digest);
    auth_hash_free(hash);
    return is_done;
}

/* ---- mounting ---- */

static bool is_mounted(const char *point)
{
    struct mounts_entry entry;
    return mounts_find_at(point, &entry);
}

/* False: the request of an earlier driver has taken that mount point. */
static bool add_mount(struct mount *mount)
{
    pthread_mutex_lock(&mounter.lock);
    const struct mount *other = mounter.mounts;
    while (other != NULL && !(other->is_starting && strcmp(other->point, mount->point) == 0)) {
        other = other->next;
    }
    bool is_free = other == NULL && !is_mounted(mount->point);
    if (is_free) {
        LL_PREPEND(mounter.mounts, mount);
    }
    pthread_mutex_unlock(&mounter.lock);
    return is_free;
}

/* A mount that nobody waits for is ended, because it could appear after the volume is unstaged. */
static bool wait_mounted(int client, struct process *process, const char *point)
{
    while (!is_mounted(point)) {
        if (wait_readable(process->output, client, POLL_MS) && !relay(process)) {
            return false;
        }
        if (wait_readable(client, -1, 0) || is_stopping()) {
            kill(process->pid, SIGTERM);
            return false;
        }
    }
    return true;
}

static void serve_mount(int client, const struct mounter_request *request)
{
    struct mount mount = {.point = request->words[1], .is_starting = true};
    const char *const argv[] = {"gfs-mount",    "-f",
                                "--credential", mounter.driver->options.credential,
                                "-o",           request->words[3],
                                "--",           request->words[2],
                                mount.point,    NULL};
    int program = can_run(request->program) ? request->program : mounter.driver->mount_program;
    struct process process;
    if (!digest_program(program, mount.digest)) {
        mounter_answer(client, MOUNTER_FAILED, "cannot read gfs-mount");
        return;
    }
    if (!add_mount(&mount)) {
        mounter_answer(client, MOUNTER_FAILED, "an earlier request is mounting the volume");
        return;
    }
    int status = MOUNTER_FAILED;
    if (!spawn(program, argv, &process)) {
        snprintf(process.last_line, LINE_BYTES, "cannot start gfs-mount: %s", strerror(errno));
    } else {
        if (wait_mounted(client, &process, mount.point)) {
            pthread_mutex_lock(&mounter.lock);
            mount.pid = process.pid;
            mount.is_starting = false;
            pthread_mutex_unlock(&mounter.lock);
            mounter_answer(client, 0, "");
        }
        status = finish(&process);
    }
    pthread_mutex_lock(&mounter.lock);
    LL_DELETE(mounter.mounts, &mount);
    pthread_mutex_unlock(&mounter.lock);
    if (mount.is_starting) {
        mounter_answer(client, status != 0 ? status : MOUNTER_FAILED,
                       process.last_line[0] != '\0' ? process.last_line : "gfs-mount has ended");
    }
}

/* ---- upgrading ---- */

/* The pid of a mount that runs another program and was not tried in this round, or 0. */
static pid_t next_outdated(const uint8_t *digest, char ret_point[PATH_MAX])
{
    pid_t pid = 0;
    pthread_mutex_lock(&mounter.lock);
    for (struct mount *mount = mounter.mounts; mount != NULL && pid == 0; mount = mount->next) {
        if (mount->tried_round != mounter.round &&
            memcmp(mount->digest, digest, AUTH_DIGEST_BYTES) != 0) {
            mount->tried_round = mounter.round;
            snprintf(ret_point, PATH_MAX, "%s", mount->point);
            pid = mount->pid;
        }
    }
    pthread_mutex_unlock(&mounter.lock);
    return pid;
}

/* One at a time. False: some mount still runs its old program. */
static bool upgrade_mounts(int program, const uint8_t *digest, unsigned number)
{
    bool is_complete = true;
    char point[PATH_MAX];
    pthread_mutex_lock(&mounter.upgrade_lock);
    mounter.round++;
    for (pid_t pid; number == mounter.upgrades && (pid = next_outdated(digest, point)) != 0;) {
        if (!run(program, "--upgrade", point)) {
            is_complete = false;
            continue;
        }
        struct mount *mount;
        pthread_mutex_lock(&mounter.lock);
        LL_SEARCH_SCALAR(mounter.mounts, mount, pid, pid);
        if (mount != NULL) {
            memcpy(mount->digest, digest, AUTH_DIGEST_BYTES);
        }
        pthread_mutex_unlock(&mounter.lock);
    }
    pthread_mutex_unlock(&mounter.upgrade_lock);
    return is_complete;
}

/* The cluster is often being upgraded at the same time, so failures are retried for a while. */
static void serve_upgrade(int client, int program)
{
    enum { ROUNDS = 10 };
    unsigned number = ++mounter.upgrades;
    uint8_t digest[AUTH_DIGEST_BYTES];
    mounter_answer(client, 0, "");
    if (!can_run(program) || !digest_program(program, digest)) {
        return;
    }
    for (int i = 0; i < ROUNDS && !upgrade_mounts(program, digest, number); i++) {
        if (wait_readable(mounter.stop_fd, -1, UPGRADE_RETRY_MS)) {
            return;
        }
    }
}

/* ---- connections ---- */

static void *serve(void *take_client)
{
    int client = *(int *)take_client;
    struct mounter_request request;
    free(take_client);
    if (wait_readable(client, mounter.end_fd, -1) && mounter_receive(client, &request)) {
        if (is_stopping()) {
            mounter_answer(client, MOUNTER_FAILED, "this node's mounter is stopping");
        } else if (strcmp(request.words[0], MOUNTER_MOUNT) == 0) {
            serve_mount(client, &request);
        } else if (strcmp(request.words[0], MOUNTER_UPGRADE) == 0) {
            serve_upgrade(client, request.program);
        } else {
            mounter_answer(client, MOUNTER_FAILED, "the mounter does not know this request");
        }
        close(request.program);
    }
    close(client);
    mounter.threads--;
    return NULL;
}

static void accept_client(int listener)
{
    int client = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    if (client < 0) {
        clock_sleep_us(UINT64_C(1000) * POLL_MS); /* for descriptors to be closed */
        return;
    }
    int *arg = need_memory(sizeof(*arg));
    *arg = client;
    pthread_t thread;
    if (++mounter.threads <= THREADS_MAX && pthread_create(&thread, NULL, serve, arg) == 0) {
        pthread_detach(thread);
        return;
    }
    mounter.threads--;
    mounter_answer(client, MOUNTER_FAILED, "this node has too many mounts");
    close(client);
    free(arg);
}

/* The cluster knows a mount by its host name. A pod's changes with each pod, and says little. */
static void take_node_name(const char *node)
{
    if (unshare(CLONE_NEWUTS) == 0) {
        (void)!sethostname(node, strnlen(node, HOST_NAME_MAX));
    }
}

bool mounter_run(const struct driver *driver, int listener, int stop_fd)
{
    mounter.driver = driver;
    mounter.stop_fd = stop_fd;
    mounter.end_fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    if (mounter.end_fd < 0) {
        return false;
    }
    take_node_name(driver->options.node);
    while (!is_stopping()) {
        if (wait_readable(listener, stop_fd, -1)) {
            accept_client(listener);
        }
    }
    /* The node's pods may be ending at the same time, and still need their volumes. */
    uint64_t grace_s = driver->options.grace_s;
    const struct itimerspec end = {.it_value = {.tv_sec = (time_t)grace_s, .tv_nsec = 1}};
    log_event(LOG_INFO, "csi_mounter_stopping", "grace_s=%" PRIu64, grace_s);
    if (timerfd_settime(mounter.end_fd, 0, &end, NULL) != 0) {
        return false;
    }
    while (mounter.threads > 0) {
        if (wait_readable(listener, -1, POLL_MS)) {
            accept_client(listener);
        }
    }
    return true;
}
