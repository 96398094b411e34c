#include "supervised.h"

#define FUSE_USE_VERSION 312
#include <errno.h>
#include <fcntl.h>
#include <fuse3/fuse_lowlevel.h>
#include <linux/fuse.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "channel.h"
#include "client/mount/kernel/kernel.h"
#include "common/base/base.h"
#include "common/loop/loop.h"
#include "common/process/process.h"
#include "supervisor.h"

/* Global, because a process has one supervisor. */
static struct {
    int channel;
    struct channel_hello hello;
    _Atomic int device_fd; /* -1: none */
    dev_t device_number;
    pthread_mutex_t lock;
    struct channel_message received; /* under the lock: from the listening thread to the main one */
    struct channel_message reply;    /* the main thread's copy */
    sem_t has_reply;
    sem_t must_retire;
    supervised_retire_fn *retire;
    void *arg;
} self = {.channel = -1, .device_fd = -1, .lock = PTHREAD_MUTEX_INITIALIZER};

static __attribute__((noreturn)) void follow_supervisor(void)
{
    static atomic_flag has_begun = ATOMIC_FLAG_INIT;
    int alive[2];
    if (atomic_flag_test_and_set(&has_begun)) {
        for (;;) {
            pause();
        }
    }
    int device_fd = self.device_fd;
    if (device_fd >= 0 && pipe(alive) == 0 && _Fork() == 0) {
        /* Sockets must close with the daemon: one of them may have the port for metrics. */
        dup2(device_fd, 0);
        dup2(alive[0], 1);
        closefrom(2);
        device_refuse(0, self.device_number, 1);
        _exit(0);
    }
    _exit(1);
}

void supervised_check(void)
{
    if (device_is_gone(self.channel)) {
        follow_supervisor();
    }
}

static __attribute__((noreturn)) void *listen_to_supervisor(void *arg)
{
    struct channel_message message;
    while (channel_receive(self.channel, true, &message)) {
        if (message.type == CHANNEL_RETIRE) {
            sem_post(&self.must_retire);
        } else if (message.type == CHANNEL_START || message.type == CHANNEL_DEVICE ||
                   message.type == CHANNEL_UNMOUNTED) {
            pthread_mutex_lock(&self.lock);
            self.received = message;
            pthread_mutex_unlock(&self.lock);
            sem_post(&self.has_reply);
        }
    }
    follow_supervisor();
}

static __attribute__((noreturn)) void *retire_when_asked(void *arg)
{
    for (;;) {
        if (sem_wait(&self.must_retire) == 0) {
            channel_send_text(self.channel, CHANNEL_STAYS, self.retire(self.arg));
        }
    }
}

static void start_thread(void *(*run)(void *arg))
{
    pthread_t thread;
    int code = thread_start_masked(run, NULL, &thread);
    if (code != 0) {
        log_plain("gfs-mount: cannot start a thread: %s", strerror(code));
        log_flush();
        _exit(1);
    }
    pthread_detach(thread);
}

static void start_listening(void)
{
    sem_init(&self.has_reply, 0, 0);
    sem_init(&self.must_retire, 0, 0);
    start_thread(listen_to_supervisor);
}

static void await_reply(void)
{
    (void)TEMP_FAILURE_RETRY(sem_wait(&self.has_reply));
    pthread_mutex_lock(&self.lock);
    self.reply = self.received;
    pthread_mutex_unlock(&self.lock);
}

static void ask(enum channel_type type, const void *data, size_t len_bytes)
{
    channel_send(self.channel, type, data, len_bytes, -1);
    await_reply();
}

bool supervised_is_successor(void)
{
    return getenv(CHANNEL_VARIABLE) != NULL;
}

void supervised_join(struct options *inout_options, struct supervised *ret_daemon)
{
    struct channel_message message;
    const char *number = getenv(CHANNEL_VARIABLE);
    self.channel = number != NULL ? (int)strtol(number, NULL, 10) : -1;
    if (!channel_receive(self.channel, true, &message) || message.type != CHANNEL_HELLO) {
        log_plain("gfs-mount: " CHANNEL_VARIABLE " is set, but there is no supervisor");
        exit(1);
    }
    prctl(PR_SET_NAME, "gfs-mount"); /* fexecve has named it after a descriptor */
    self.hello = message.hello;
    inout_options->mountpoint = self.hello.mountpoint;
    inout_options->at_ms = self.hello.at_ms;
    /* Nothing may lead into the mount, which may have no daemon now. */
    size_t len = strlen(self.hello.mountpoint);
    bool is_covered = strncmp(self.hello.cwd, self.hello.mountpoint, len) == 0 &&
                      (self.hello.cwd[len] == '\0' || self.hello.cwd[len] == '/');
    int code = is_covered ? 0 : chdir(self.hello.cwd);
    (void)code; /* it matters only to a relative path, which then fails with its own message */
    *ret_daemon = (struct supervised){.state_fd = message.fd,
                                      .is_successor = true,
                                      .is_upgrade = self.hello.is_upgrade != 0,
                                      .root = self.hello.root,
                                      .user = self.hello.user};
    start_listening();
}

void supervised_fork(const struct options *options, char **argv, int ready_fd,
                     struct supervised *ret_daemon)
{
    *ret_daemon = (struct supervised){0};
    self.channel = supervisor_start(options, argv, ready_fd, &ret_daemon->state_fd);
    snprintf(self.hello.mountpoint, sizeof(self.hello.mountpoint), "%s", options->mountpoint);
    start_listening();
}

/* There the supervisor sees the death of a daemon that cannot exit. */
static void send_proc_name(enum channel_type type)
{
    char proc_name[16] = "";
    ssize_t len = readlink("/proc/self", proc_name, sizeof(proc_name) - 1);
    channel_send(self.channel, type, proc_name, len > 0 ? (size_t)len : 0, -1);
}

void supervised_await_turn(void)
{
    send_proc_name(CHANNEL_PREPARED);
    await_reply();
    dup2(self.reply.fd, STDERR_FILENO);
    channel_close(&self.reply.fd);
}

bool supervised_attach(struct fuse_session *session, uint64_t root, const char *user,
                       const char *kernel_options)
{
    struct channel_mount mount = {.root = root};
    snprintf(mount.options, sizeof(mount.options), "%s", kernel_options);
    snprintf(mount.user, sizeof(mount.user), "%s", user);
    ask(CHANNEL_MOUNT, &mount, sizeof(mount));
    if (self.reply.fd < 0) {
        return false;
    }
    char path[32];
    snprintf(path, sizeof(path), "/dev/fd/%d", self.reply.fd);
    self.device_number = device_number(self.hello.mountpoint);
    self.device_fd = self.reply.fd;
    return fuse_session_mount(session, path) == 0;
}

uint32_t supervised_init(struct fuse_session *session, uint32_t flags2)
{
    const struct fuse_buf init = {.size = self.reply.len_bytes, .mem = self.reply.text};
    struct fuse_init_in offer;
    memcpy(&offer, self.reply.text + sizeof(struct fuse_in_header), sizeof(offer));
    transfer_add_to_init(flags2 & offer.flags2);
    fuse_session_process_buf(session, &init);
    transfer_add_to_init(0);
    return flags2 & offer.flags2;
}

dev_t supervised_device(void)
{
    return self.device_number;
}

void supervised_ready(supervised_retire_fn *retire, void *arg)
{
    self.retire = retire;
    self.arg = arg;
    start_thread(retire_when_asked);
    send_proc_name(CHANNEL_READY);
}

void supervised_retire(void)
{
    transfer_stop();
    log_flush();
    channel_send_text(self.channel, CHANNEL_RETIRED, "");
    _exit(0);
}

void supervised_ending(void)
{
    channel_send_text(self.channel, CHANNEL_ENDING, "");
}

void supervised_unmount(void)
{
    int device_fd = atomic_exchange(&self.device_fd, -1);
    if (device_fd < 0) {
        return;
    }
    /* libfuse closes the descriptor later, but the connection must end with the supervisor's. */
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    dup2(null, device_fd);
    channel_close(&null);
    ask(CHANNEL_UNMOUNT, NULL, 0);
}
