/*
 * The caller or one of its ancestors has the file open, and one of them has locked or opened it. If
 * those threads have ended, as when a daemon has forked, the open file alone counts.
 */
#include "holders.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "signals.h"

#define ANCESTORS_MAX 256U

static bool has_thread(uint32_t process, uint32_t thread)
{
    char path[64];
    snprintf(path, sizeof(path), "/proc/%u/task/%u", process, thread);
    return access(path, F_OK) == 0;
}

/* It sends no request to any file system. `otherwise`: the daemon may not look. */
static bool has_open(const struct mount *mount, uint32_t process, uint64_t inode, bool otherwise)
{
    char path[64];
    snprintf(path, sizeof(path), "/proc/%u/fd", process);
    DIR *fds = opendir(path);
    if (fds == NULL) {
        return otherwise;
    }
    bool is_open = false;
    for (const struct dirent *fd; !is_open && (fd = readdir(fds)) != NULL;) {
        struct statx st;
        if (statx(dirfd(fds), fd->d_name, AT_STATX_DONT_SYNC, STATX_INO, &st) != 0) {
            is_open = errno == EACCES && otherwise;
        } else {
            is_open = st.stx_ino == mount_shown_number(mount, inode) &&
                      makedev(st.stx_dev_major, st.stx_dev_minor) == supervised_device();
        }
    }
    closedir(fds);
    return is_open;
}

enum vfs_answer holders_is_holder(void *arg, const struct vfs_op *op,
                                  const struct vfs_lost_lock *lock)
{
    const struct mount *mount = arg;
    const uint32_t *threads = lock->threads;
    if (!mount->sees_callers || op->thread == 0) {
        return VFS_UNKNOWN;
    }
    bool is_related = !has_thread(threads[0], threads[0]) && !has_thread(threads[1], threads[1]);
    bool is_open = false;
    uint32_t process = op->thread;
    for (uint32_t i = 0; i < ANCESTORS_MAX && process != 0 && !(is_related && is_open); i++) {
        bool is_locker = has_thread(process, threads[0]) || has_thread(process, threads[1]);
        is_related |= is_locker;
        is_open = is_open || has_open(mount, process, lock->inode, is_locker);
        process = signals_parent(process);
    }
    return is_related && is_open ? VFS_YES : VFS_NO;
}
