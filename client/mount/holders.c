#include "holders.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "client/mount/kernel/kernel.h"
#include "common/loop/loop.h"

#define ANCESTORS_MAX   256U
#define READER_CPU_MS   2U /* in which a thread gets from a page to the size */
#define READER_POLL_US  500U
#define WAIT_MAX_US     300000U /* a thread of idle priority may not run for seconds */
#define RUNNERS_MAX     256U
#define GENERATIONS_MAX 16U

static bool has_thread(uint32_t process, uint32_t thread)
{
    char path[64];
    snprintf(path, sizeof(path), "/proc/%u/task/%u", process, thread);
    return access(path, F_OK) == 0;
}

bool holders_shares_process(void *arg, uint32_t thread, uint32_t other)
{
    const struct mount *mount = arg;
    return mount->sees_callers && has_thread(thread, other);
}

static bool is_inode(const struct mount *mount, const struct statx *st, uint64_t inode)
{
    return st->stx_ino == mount_shown_number(mount, inode) &&
           makedev(st->stx_dev_major, st->stx_dev_minor) == supervised_device();
}

/* Returns a descriptor of the file, or -1 with errno. It sends no request to any file system. */
static int find_open(const struct mount *mount, uint32_t process, uint64_t inode)
{
    char path[64];
    snprintf(path, sizeof(path), "/proc/%u/fd", process);
    DIR *fds = opendir(path);
    if (fds == NULL) {
        return -1;
    }
    int found = -1, code = 0;
    for (const struct dirent *fd; found < 0 && (fd = readdir(fds)) != NULL;) {
        struct statx st;
        if (statx(dirfd(fds), fd->d_name, AT_STATX_DONT_SYNC, STATX_INO, &st) != 0) {
            code = errno == EACCES ? EACCES : code;
        } else if (is_inode(mount, &st, inode)) {
            found = (int)strtol(fd->d_name, NULL, 10);
        }
    }
    closedir(fds);
    errno = code;
    return found;
}

/* `otherwise`: the daemon may not look. */
static bool has_open(const struct mount *mount, uint32_t process, uint64_t inode, bool otherwise)
{
    return find_open(mount, process, inode) >= 0 || (errno != 0 && otherwise);
}

bool holders_may_begin_in(void *arg, const struct vfs_op *op)
{
    const struct mount *mount = arg;
    char path[64];
    snprintf(path, sizeof(path), "/proc/%u/cwd", op->thread);
    struct statx st;
    return !mount->sees_callers || statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_INO, &st) != 0 ||
           is_inode(mount, &st, op->inode) || has_open(mount, op->thread, op->inode, true);
}

/*
 * The caller or one of its ancestors has the file open, and one of them has locked or opened it. If
 * those threads have ended, as when a daemon has forked, the open file alone counts.
 */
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

/* ---- readers that have lost their processors ---- */

/* Threads that can run, and for how long each has run. */
struct runners {
    struct runner {
        uint32_t thread;
        uint64_t cpu_ms;
    } list[RUNNERS_MAX];
    size_t count;
    uint64_t until_us;
};

static void await_runners(struct runners *runners)
{
    while (runners->count > 0) {
        const struct runner *runner = &runners->list[--runners->count];
        uint64_t cpu_ms = 0;
        while (clock_now_us() < runners->until_us &&
               signals_thread_state(runner->thread, &cpu_ms) == NODE_THREAD_RUNNABLE &&
               cpu_ms < runner->cpu_ms + READER_CPU_MS) {
            clock_sleep_us(READER_POLL_US);
        }
    }
}

static void add_thread(struct runners *runners, uint32_t thread)
{
    struct runner *runner = &runners->list[runners->count];
    runner->thread = thread;
    runners->count += signals_thread_state(thread, &runner->cpu_ms) == NODE_THREAD_RUNNABLE;
    if (runners->count == RUNNERS_MAX) {
        await_runners(runners);
    }
}

static uint32_t number_of(const char *text)
{
    return (uint32_t)strtoul(text, NULL, 10);
}

/* With so many generations of its descendants. False: some are not known. */
static bool add_process(struct runners *runners, uint32_t process, uint32_t generations)
{
    if (process == (uint32_t)getpid()) {
        return true;
    }
    char path[64];
    snprintf(path, sizeof(path), "/proc/%u/task", process);
    DIR *threads = opendir(path);
    if (threads == NULL) {
        return false;
    }
    bool is_known = true;
    for (const struct dirent *entry; (entry = readdir(threads)) != NULL;) {
        uint32_t thread = number_of(entry->d_name);
        if (thread == 0) {
            continue;
        }
        add_thread(runners, thread);
        snprintf(path, sizeof(path), "/proc/%u/task/%u/children", thread, thread);
        FILE *children = generations > 0 ? fopen(path, "re") : NULL;
        is_known &= children != NULL;
        for (char child[16]; children != NULL && fscanf(children, "%15s", child) == 1;) {
            is_known &= add_process(runners, number_of(child), generations - 1);
        }
        if (children != NULL) {
            fclose(children);
        }
    }
    closedir(threads);
    return is_known;
}

/* It looks at the openers and their descendants, or at all processes if one has ended. */
void holders_await_readers(void *arg, uint64_t inode, const uint32_t *openers, size_t count)
{
    const struct mount *mount = arg;
    struct runners runners = {.until_us = clock_now_us() + WAIT_MAX_US};
    bool is_known = true;
    for (size_t i = 0; mount->sees_callers && is_known && i < count; i++) {
        if (i == 0 || openers[i] != openers[i - 1]) {
            is_known = add_process(&runners, openers[i], GENERATIONS_MAX);
        }
    }
    DIR *all = is_known ? NULL : opendir("/proc");
    for (const struct dirent *entry; all != NULL && (entry = readdir(all)) != NULL;) {
        add_process(&runners, number_of(entry->d_name), 0);
    }
    if (all != NULL) {
        closedir(all);
    }
    await_runners(&runners);
}

/* ---- the kernel's size ---- */

uint32_t holders_own_thread(void *arg)
{
    return (uint32_t)gettid();
}

static bool find_size(const struct mount *mount, const struct vfs_op *op, bool refreshes,
                      uint64_t *ret_size_bytes)
{
    int fd = mount->sees_callers ? find_open(mount, op->thread, op->inode) : -1;
    char path[64];
    snprintf(path, sizeof(path), "/proc/%u/fd/%d", op->thread, fd);
    struct statx st;
    /* The first shows the reply even if the kernel has ignored it. */
    if (fd < 0 || (refreshes && statx(AT_FDCWD, path, AT_STATX_FORCE_SYNC, STATX_SIZE, &st) != 0) ||
        statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_SIZE, &st) != 0) {
        return false;
    }
    *ret_size_bytes = st.stx_size;
    return true;
}

bool holders_refresh_size(void *arg, const struct vfs_op *op, uint64_t *ret_size_bytes)
{
    return find_size(arg, op, true, ret_size_bytes);
}

bool holders_cached_size(void *arg, const struct vfs_op *op, uint64_t *ret_size_bytes)
{
    return find_size(arg, op, false, ret_size_bytes);
}
