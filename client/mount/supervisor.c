/*
 * A crash and an upgrade take the same path: `next` is started, says that it is prepared, and
 * becomes `daemon` once that has ended. Only `daemon` has the device and changes the saved state.
 */
#include "supervisor.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "background.h"
#include "channel.h"
#include "child.h"
#include "client/mount/kernel/kernel.h"
#include "common/loop/loop.h"
#include "common/process/process.h"
#include "upgrade.h"

#define TICK_MS          250
#define CRASHES_MAX      15U    /* in a row */
#define STABLE_MS        10000U /* a daemon that has lived so long ends the row */
#define RESTART_STEP_MS  30U    /* of delay, for each earlier crash in the row */
#define UPGRADE_LIMIT_MS 60000U

struct supervisor {
    const struct options *options;
    char **argv;
    int ready_fd;
    struct channel_hello hello;
    struct device device;
    int state_fd;
    int program; /* of the last daemon that became ready */
    int signals;
    int alive[2]; /* every daemon has this pipe open for writing */
    int listener;

    struct child daemon, next;
    bool is_prepared; /* `next` */
    bool has_served;
    bool is_ending;
    uint32_t crashes;
    uint64_t restart_ms;

    int upgrader;    /* the channel of `gfs-mount --upgrade`; -1: none */
    int new_program; /* -1: no upgrade has begun */
    uint64_t upgrade_limit_ms;
};

static void drop_next(struct supervisor *self)
{
    char why[CHILD_WHY_BYTES];
    if (self->next.pid != 0) {
        child_end(&self->next, false, why);
    }
    self->is_prepared = false;
}

/* REQUIRES: there is no daemon. A mount that has failed stays, so that no program writes to the
 * directory below it. */
static __attribute__((noreturn)) void finish(struct supervisor *self, int status)
{
    drop_next(self);
    channel_close(&self->listener);
    channel_close(&self->alive[1]);
    if (self->device.session != NULL) {
        device_refuse(self->device.fd, self->device.number, self->alive[0]);
    }
    if (self->is_ending || !self->has_served) {
        device_unmount(&self->device, self->hello.mountpoint);
    }
    log_flush();
    _exit(status >= 0 ? status : self->options->failure_status);
}

static bool start_next(struct supervisor *self, int program)
{
    if (!child_spawn(program, self->argv, self->alive[1], &self->next)) {
        return false;
    }
    self->hello.is_upgrade = program == self->new_program;
    channel_send(self->next.channel, CHANNEL_HELLO, &self->hello, sizeof(self->hello),
                 self->state_fd);
    return true;
}

/* ---- upgrades ---- */

/* `why` is empty after a success. */
static void end_upgrade(struct supervisor *self, const char *why, const char *detail)
{
    char text[2 * CHILD_WHY_BYTES];
    snprintf(text, sizeof(text), "%s%s", why, detail);
    if (why[0] != '\0') {
        log_event(LOG_WARN, "upgrade_failed", "path=\"%s\" why=\"%s\"", self->hello.mountpoint,
                  text);
    }
    channel_send_text(self->upgrader, CHANNEL_RESULT, text);
    channel_close(&self->upgrader);
    channel_close(&self->new_program);
}

static void accept_upgrader(struct supervisor *self)
{
    int channel = upgrade_accept(self->listener);
    if (channel >= 0 && self->upgrader >= 0) {
        channel_send_text(channel, CHANNEL_RESULT, "another upgrade is in progress");
        close(channel);
    } else if (channel >= 0) {
        self->upgrader = channel;
        self->upgrade_limit_ms = loop_now_ms() + UPGRADE_LIMIT_MS;
    }
}

static void begin_upgrade(struct supervisor *self)
{
    struct channel_message message;
    bool has_message = channel_receive(self->upgrader, false, &message);
    self->new_program = message.fd;
    if (!has_message || message.type != CHANNEL_UPGRADE || message.fd < 0) {
        end_upgrade(self, "the request is invalid", "");
    } else if (!self->device.can_resend) {
        end_upgrade(self, "that needs Linux 6.9 or later; unmount and mount again", "");
    } else if (!self->daemon.is_ready || self->is_ending) {
        end_upgrade(self, "the mount is restarting or ending", "");
    } else if (!start_next(self, self->new_program)) {
        end_upgrade(self, "cannot start a process: ", strerror(errno));
    }
}

/* ---- daemons ---- */

static void mount_for_daemon(struct supervisor *self, const struct channel_mount *mount)
{
    struct device *device = &self->device;
    if (!self->has_served && !device_mount(device, self->hello.mountpoint, mount->options)) {
        channel_send_text(self->daemon.channel, CHANNEL_DEVICE, "");
        return;
    }
    self->hello.root = mount->root;
    memcpy(self->hello.user, mount->user, sizeof(self->hello.user));
    if (self->listener < 0) {
        self->listener = upgrade_listen(device->number);
    }
    channel_send(self->daemon.channel, CHANNEL_DEVICE, device->init, device->init_bytes,
                 device->fd);
}

static void note_ready(struct supervisor *self, const char *proc_name)
{
    struct child *daemon = &self->daemon;
    snprintf(daemon->proc_name, sizeof(daemon->proc_name), "%.15s", proc_name);
    daemon->is_ready = true;
    daemon->started_ms = loop_now_ms();
    if (!self->has_served) {
        self->has_served = true;
        if (self->ready_fd >= 0 && !background_detach(self->ready_fd)) {
            kill(daemon->pid, SIGTERM);
        }
        log_start_writer();
    } else if (self->new_program >= 0) {
        log_event(LOG_INFO, "upgraded", "path=\"%s\" pid=%d", self->hello.mountpoint, daemon->pid);
        log_flush();
        int old_program = self->program;
        self->program = self->new_program;
        self->new_program = old_program;
        end_upgrade(self, "", "");
    } else {
        log_event(LOG_INFO, "daemon_restarted", "path=\"%s\" pid=%d", self->hello.mountpoint,
                  daemon->pid);
    }
}

static void hear_daemon(struct supervisor *self, const struct channel_message *message)
{
    switch (message->type) {
    case CHANNEL_MOUNT:
        mount_for_daemon(self, &message->mount);
        break;
    case CHANNEL_READY:
        note_ready(self, message->text);
        break;
    case CHANNEL_RETIRED:
        self->daemon.has_retired = true;
        break;
    case CHANNEL_STAYS:
        if (self->is_prepared) {
            drop_next(self);
            end_upgrade(self, message->text, "");
        }
        break;
    case CHANNEL_ENDING:
        self->is_ending = true;
        break;
    case CHANNEL_UNMOUNT:
        self->is_ending = true;
        channel_close(&self->listener);
        device_unmount(&self->device, self->hello.mountpoint);
        channel_send_text(self->daemon.channel, CHANNEL_UNMOUNTED, "");
        break;
    default:
        break;
    }
}

static void note_crash(struct supervisor *self, uint64_t lived_ms, const char *why)
{
    log_event(LOG_ERROR, "daemon_crashed", "path=\"%s\" why=\"%s\"", self->hello.mountpoint, why);
    self->crashes = lived_ms < STABLE_MS ? self->crashes + 1 : 1;
    self->restart_ms = loop_now_ms() + (uint64_t)(self->crashes - 1) * RESTART_STEP_MS;
    if (self->crashes >= CRASHES_MAX || !self->device.can_resend) {
        log_event(LOG_ERROR, "mount_failed", "path=\"%s\" why=\"%s\"", self->hello.mountpoint,
                  self->device.can_resend ? "its daemon keeps crashing"
                                          : "a restart needs Linux 6.9 or later");
        finish(self, -1);
    }
}

static void watch_daemon(struct supervisor *self)
{
    struct channel_message message;
    bool has_died = child_has_died(&self->daemon); /* first, so that its last message is read */
    while (self->daemon.pid != 0 && channel_receive(self->daemon.channel, false, &message)) {
        hear_daemon(self, &message);
        channel_close(&message.fd);
    }
    if (!has_died && !self->daemon.has_retired) {
        return;
    }
    const struct child was = self->daemon;
    char why[CHILD_WHY_BYTES];
    int status = child_end(&self->daemon, self->is_ending, why);
    if (self->is_ending || !self->has_served) {
        finish(self, status);
    }
    device_resend(self->device.fd); /* now, because the caller of a queued request can be killed */
    if (!was.is_ready && self->new_program >= 0) {
        end_upgrade(self, "the new daemon failed to take over, with ", why);
    } else if (!was.has_retired) {
        note_crash(self, was.is_ready ? loop_now_ms() - was.started_ms : 0, why);
    }
}

static void watch_next(struct supervisor *self)
{
    struct channel_message message;
    while (self->next.pid != 0 && channel_receive(self->next.channel, false, &message)) {
        channel_close(&message.fd);
        if (message.type == CHANNEL_PREPARED) {
            snprintf(self->next.proc_name, sizeof(self->next.proc_name), "%.15s", message.text);
            self->is_prepared = true;
            channel_send_text(self->daemon.channel, CHANNEL_RETIRE, "");
        }
    }
    if (child_has_died(&self->next)) {
        char why[CHILD_WHY_BYTES];
        child_end(&self->next, false, why);
        self->is_prepared = false;
        if (self->new_program >= 0) {
            end_upgrade(self, "the new daemon failed to start, with ", why);
        } else {
            note_crash(self, 0, why);
        }
    }
}

static void replace_daemon(struct supervisor *self)
{
    if (self->is_ending) {
        finish(self, -1);
    }
    if (self->is_prepared) {
        self->daemon = self->next;
        self->next = CHILD_NONE;
        self->is_prepared = false;
        channel_send(self->daemon.channel, CHANNEL_START, NULL, 0, STDERR_FILENO);
    } else if (device_is_gone(self->device.fd)) {
        finish(self, 0);
    } else if (self->next.pid == 0 && loop_now_ms() >= self->restart_ms &&
               !start_next(self, self->program)) {
        note_crash(self, 0, strerror(errno));
    }
}

/* ---- the loop ---- */

static void take_signals(struct supervisor *self)
{
    struct signalfd_siginfo info;
    while (read(self->signals, &info, sizeof(info)) == sizeof(info)) {
        if (info.ssi_signo != SIGCHLD) {
            self->is_ending = true;
            if (self->daemon.pid != 0) {
                kill(self->daemon.pid, (int)info.ssi_signo);
            }
        }
    }
}

/* Daemons that could not exit at once, and fusermount3. */
static void reap_others(const struct supervisor *self)
{
    siginfo_t info = {0};
    while (waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid != 0 &&
           info.si_pid != self->daemon.pid && info.si_pid != self->next.pid) {
        waitpid(info.si_pid, NULL, 0);
        info.si_pid = 0;
    }
}

/* -1 if the peer has closed it. SIGCHLD follows then. */
static int if_open(int channel)
{
    return device_is_gone(channel) ? -1 : channel;
}

static void run_once(struct supervisor *self)
{
    struct pollfd polled[] = {
        {.fd = self->listener, .events = POLLIN},
        {.fd = self->new_program < 0 ? self->upgrader : -1, .events = POLLIN},
        {.fd = self->signals, .events = POLLIN},
        {.fd = if_open(self->daemon.channel), .events = POLLIN},
        {.fd = if_open(self->next.channel), .events = POLLIN},
    };
    poll(polled, sizeof(polled) / sizeof(polled[0]),
         self->daemon.pid != 0 || self->next.pid != 0 ? TICK_MS : (int)RESTART_STEP_MS);
    take_signals(self);
    watch_daemon(self);
    watch_next(self);
    reap_others(self);
    if (polled[1].revents != 0) {
        begin_upgrade(self);
    }
    if (polled[0].revents != 0) {
        accept_upgrader(self);
    }
    /* A daemon that is taking over has no limit: its predecessor could do no better. */
    bool is_taking_over = self->new_program >= 0 && self->next.pid == 0;
    if (self->upgrader >= 0 && !is_taking_over && loop_now_ms() >= self->upgrade_limit_ms) {
        drop_next(self);
        end_upgrade(self, "a daemon did not answer for a minute", "");
    }
    if (self->daemon.pid == 0) {
        replace_daemon(self);
    }
    if (self->listener < 0 && self->device.session != NULL) {
        self->listener = upgrade_listen(self->device.number);
    }
}

static bool prepare(struct supervisor *self)
{
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGHUP);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    signal(SIGCHLD, SIG_DFL);
    signal(SIGPIPE, SIG_IGN);
    /* The descriptors below must not take the place of a closed standard stream. */
    int null = open("/dev/null", O_RDWR);
    while (null >= 0 && null <= STDERR_FILENO) {
        null = dup(null);
    }
    channel_close(&null);
    self->hello.at_ms = self->options->at_ms;
    snprintf(self->hello.mountpoint, sizeof(self->hello.mountpoint), "%s",
             self->options->mountpoint);
    if (getcwd(self->hello.cwd, sizeof(self->hello.cwd)) == NULL) {
        strcpy(self->hello.cwd, "/");
    }
    self->program = open("/proc/self/exe", O_PATH | O_CLOEXEC);
    self->signals = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
    self->state_fd = memfd_create("gfs-mount-state", MFD_CLOEXEC);
    return self->signals >= 0 && self->state_fd >= 0 && pipe2(self->alive, O_CLOEXEC) == 0;
}

int supervisor_start(const struct options *options, char **argv, int ready_fd, int *ret_state_fd)
{
    struct supervisor self = {.options = options,
                              .argv = argv,
                              .ready_fd = ready_fd,
                              .listener = -1,
                              .next = CHILD_NONE,
                              .upgrader = -1,
                              .new_program = -1};
    pid_t pid = prepare(&self) ? child_fork(&self.daemon) : -1;
    if (pid < 0) {
        log_plain("gfs-mount: cannot start the daemon: %s", strerror(errno));
        exit(options->failure_status);
    }
    if (pid > 0) {
        for (;;) {
            run_once(&self);
        }
    }
    channel_close(&self.ready_fd);
    channel_close(&self.program);
    close(self.signals);
    close(self.alive[0]);
    *ret_state_fd = self.state_fd;
    return self.daemon.channel;
}
