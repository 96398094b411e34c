#include "served_mount.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/loop/loop.h"
#include "common/mounts/mounts.h"
#include "supervisor.h"

#define POLL_US 10000

static bool is_mounted(const char *point)
{
    struct mounts_entry entry;
    return mounts_find_at(point, &entry);
}

enum ctl_exit served_mount_prepare(struct served_mount *mount, const struct ctl *ctl,
                                   const struct layout *layout, const char *point)
{
    if (child_check_program(ctl, layout->bin, "gfs-mount") != CTL_OK) {
        return CTL_FAILED;
    }
    if ((mkdir(point, 0777) != 0 && errno != EEXIST) || realpath(point, mount->point) == NULL) {
        return ctl_fail(ctl, "--mount %s: %s", point, strerror(errno));
    }
    if (is_mounted(mount->point) && !mount->may_exist) {
        return ctl_fail(ctl, "--mount %s: a cluster is mounted there; unmount it first", point);
    }
    for (int i = 0; i < layout->dir_count; i++) {
        if (mounts_is_within(layout->dirs[i].path, mount->point)) {
            return ctl_fail(ctl, "--mount %s would hide the data in %s; choose another directory",
                            point, layout->dirs[i].path);
        }
    }
    child_init(&mount->daemon, layout->bin, "gfs-mount", layout->home, "mount");
    mount->daemon.addr[0] = '\0';
    return CTL_OK;
}

/* libfuse's auto_unmount is not used: in 3.14 it leaves the mounts of ordinary users behind. */
static void unmount(const char *point)
{
    if (is_mounted(point)) {
        execlp("fusermount3", "fusermount3", "-u", "-z", "-q", point, (char *)NULL);
    }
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
    /* The guard must not keep the locks of the data directories. */
    if (child_guard_start(&mount->guard, true, unmount, mount->point) != NULL) {
        return ctl_fail(ctl, "cannot start a process: %s", strerror(errno));
    }
    enum ctl_exit result = child_spawn(ctl, &mount->daemon, options);
    while (result == CTL_OK && !is_mounted(mount->point)) {
        clock_sleep_us(POLL_US);
        result = supervisor_check(ctl, &mount->daemon, 1);
    }
    return result;
}

void served_mount_stop(struct served_mount *mount, const struct ctl *ctl)
{
    if (mount->guard.pid == 0) {
        return;
    }
    supervisor_stop(ctl, &mount->daemon, 1);
    child_guard_finish(&mount->guard);
}
