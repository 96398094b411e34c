#include "served_mount.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/loop/loop.h"
#include "common/mounts/mounts.h"
#include "supervisor.h"

#define POLL_US 10000

static bool is_mounted(const struct served_mount *mount)
{
    struct mounts_entry entry;
    return mounts_find_at(mount->point, &entry);
}

enum ctl_exit served_mount_prepare(struct served_mount *mount, const struct ctl *ctl,
                                   const struct layout *layout)
{
    if (child_check_program(ctl, layout->bin, "gfs-mount") != CTL_OK) {
        return CTL_FAILED;
    }
    if ((mkdir(ctl->mount, 0777) != 0 && errno != EEXIST) ||
        realpath(ctl->mount, mount->point) == NULL) {
        return ctl_fail(ctl, "--mount %s: %s", ctl->mount, strerror(errno));
    }
    if (is_mounted(mount) && !mount->may_exist) {
        return ctl_fail(ctl, "--mount %s: a cluster is mounted there; unmount it first",
                        ctl->mount);
    }
    for (int i = 0; i < layout->dir_count; i++) {
        if (mounts_is_within(layout->dirs[i].path, mount->point)) {
            return ctl_fail(ctl, "--mount %s would hide the data in %s; choose another directory",
                            ctl->mount, layout->dirs[i].path);
        }
    }
    child_init(&mount->daemon, layout->bin, "gfs-mount", layout->home, "mount");
    mount->daemon.addr[0] = '\0';
    return CTL_OK;
}

/* libfuse's auto_unmount is not used: in 3.14 it leaves the mounts of ordinary users behind. */
static __attribute__((noreturn)) void run_guard(const struct served_mount *mount, int fd)
{
    char byte;
    setsid();
    dup2(fd, STDIN_FILENO);
    closefrom(STDOUT_FILENO); /* among them the locks of the data directories */
    while (read(STDIN_FILENO, &byte, 1) < 0 && errno == EINTR) {
    }
    if (is_mounted(mount)) {
        execlp("fusermount3", "fusermount3", "-u", "-z", "-q", mount->point, (char *)NULL);
    }
    _exit(0);
}

static bool start_guard(struct served_mount *mount)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return false;
    }
    pid_t pid = fork();
    if (pid == 0) {
        run_guard(mount, ends[0]);
    }
    close(ends[0]);
    if (pid < 0) {
        close(ends[1]);
        return false;
    }
    mount->guard = pid;
    mount->guard_fd = ends[1];
    return true;
}

enum ctl_exit served_mount_start(struct served_mount *mount, const struct ctl *ctl,
                                 const char *masters, const char *credential)
{
    const char *options[7] = {"--foreground", mount->point};
    int count = 2;
    if (masters != NULL) {
        options[count++] = "--master";
        options[count++] = masters;
    }
    if (credential != NULL) {
        options[count++] = "--credential";
        options[count] = credential;
    }
    if (!start_guard(mount)) {
        return ctl_fail(ctl, "cannot start a process: %s", strerror(errno));
    }
    enum ctl_exit result = child_spawn(ctl, &mount->daemon, options);
    while (result == CTL_OK && !is_mounted(mount)) {
        clock_sleep_us(POLL_US);
        result = supervisor_check(ctl, &mount->daemon, 1);
    }
    return result;
}

void served_mount_stop(struct served_mount *mount, const struct ctl *ctl)
{
    if (mount->guard == 0) {
        return;
    }
    supervisor_stop(ctl, &mount->daemon, 1);
    close(mount->guard_fd);
    waitpid(mount->guard, NULL, 0);
    mount->guard = 0;
}
