#include "request.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <utlist.h>

#include "client/mount/kernel/kernel.h"
#include "common/base/base.h"
#include "common/loop/loop.h"
#include "common/process/process.h"
#include "supervised.h"

#define LONG_WAIT_US 1000000U

#define OPCODE_TMPFILE 51U /* FUSE_TMPFILE, which headers before Linux 6.1 lack */

/* Its lock comes before that of the vfs. The kernel limits the number of requests. */
static struct {
    pthread_mutex_t lock;
    struct request *requests; /* in order of arrival */
    struct request_stats stats;
} pending = {.lock = PTHREAD_MUTEX_INITIALIZER};

static atomic_size_t unfreed_count;
static _Thread_local uint64_t last_unique; /* that this thread has read */

ssize_t request_read(int fd, void *buffer, size_t size_bytes, void *arg)
{
    ssize_t bytes = transfer_read(fd, buffer, size_bytes);
    if (bytes >= (ssize_t)sizeof(struct fuse_in_header)) {
        struct fuse_in_header *header = buffer;
        last_unique = header->unique;
        /* libfuse knows it only from 3.17. It is a CREATE with O_TMPFILE in its flags. */
        if (header->opcode == OPCODE_TMPFILE) {
            header->opcode = FUSE_CREATE;
        }
    }
    return bytes;
}

struct request *request_new(fuse_req_t req, enum vfs_op_type type, fuse_ino_t ino,
                            const struct fuse_file_info *info)
{
    const struct fuse_ctx *context = fuse_req_ctx(req);
    struct mount *mount = fuse_req_userdata(req);
    if (type == VFS_OPENDIR && ino == FUSE_ROOT_ID) {
        supervised_check(); /* mount and fusermount3 test a mount in this way */
    }
    struct request *request = need_memory(sizeof(*request));
    *request = (struct request){
        .op = {.type = type,
               .number = last_unique & ~DEVICE_RESENT,
               .is_resent = (last_unique & DEVICE_RESENT) != 0,
               .inode = mount_swap_root(mount, ino),
               .handle = info != NULL ? info->fh : 0,
               .thread = (uint32_t)context->pid,
               .uid = context->uid,
               .gid = context->gid,
               .umask = context->umask & ~(mode_t)(mount->options.shares_with_group ? S_IRWXG : 0)},
        .req = req,
        .mount = mount,
        .kind = type,
        .unique = last_unique,
    };
    unfreed_count++;
    return request;
}

void request_start(struct request *take_request)
{
    struct request *request = take_request;
    pthread_mutex_lock(&pending.lock);
    request->began_us = clock_now_us();
    DL_APPEND(pending.requests, request);
    pending.stats.counts[request->kind]++;
    pending.stats.active++;
    pthread_mutex_unlock(&pending.lock);
    vfs_start(request->mount->vfs, &request->op);
}

void request_end(struct request *request)
{
    pthread_mutex_lock(&pending.lock);
    DL_DELETE(pending.requests, request);
    pending.stats.took_us[request->kind] += clock_now_us() - request->began_us;
    pending.stats.active--;
    pthread_mutex_unlock(&pending.lock);
}

void request_free(struct request *take_request)
{
    free(take_request);
    unfreed_count--;
}

bool request_is_any(void)
{
    return unfreed_count > 0;
}

void request_stats(struct request_stats *ret_stats)
{
    pthread_mutex_lock(&pending.lock);
    *ret_stats = pending.stats;
    pthread_mutex_unlock(&pending.lock);
}

const char *request_kind_name(unsigned kind)
{
    if (kind >= VFS_OP_TYPES) {
        return kind == REQUEST_FLOCK ? "flock" : "readdirplus";
    }
    return vfs_op_name(kind);
}

/* libfuse's request stays, because the operation may still ask for its caller's groups. */
static void abandon(struct request *request)
{
    const struct fuse_out_header out = {.len = sizeof(out),
                                        .error = -EINTR,
                                        .unique = request->unique};
    if (vfs_abandon(request->mount->vfs, &request->op)) {
        ssize_t written = write(fuse_session_fd(request->mount->session), &out, sizeof(out));
        (void)written; /* it fails only after an unmount */
    }
}

/* Lock held. NULL: there are none. */
static struct request_wait *list_long_waits(uint64_t now_us, size_t *ret_count)
{
    struct request_wait *waits = NULL;
    for (const struct request *request = pending.requests;
         request != NULL && now_us - request->began_us >= LONG_WAIT_US; request = request->next) {
        const struct vfs_op *op = &request->op;
        if (op->is_abandoned || op->thread == 0 || !request->mount->sees_callers) {
            continue;
        }
        waits = waits != NULL ? waits : need_memory(pending.stats.active * sizeof(*waits));
        waits[(*ret_count)++] =
            (struct request_wait){op->type, op->flags, op->thread,
                                  (now_us - request->began_us) / 1000, request->unique};
    }
    return waits;
}

uint64_t request_interrupt(bool (*is_interrupted)(const struct request_wait *wait))
{
    size_t count = 0;
    pthread_mutex_lock(&pending.lock);
    uint64_t now_us = clock_now_us();
    uint64_t longest_us = pending.requests != NULL ? now_us - pending.requests->began_us : 0;
    struct request_wait *waits = list_long_waits(now_us, &count);
    pthread_mutex_unlock(&pending.lock);
    /* Without the lock: /proc makes us wait while a process closes its files in execve. */
    for (size_t i = 0; i < count; i++) {
        struct request *request;
        if (!is_interrupted(&waits[i])) {
            continue;
        }
        pthread_mutex_lock(&pending.lock);
        DL_SEARCH_SCALAR(pending.requests, request, unique, waits[i].unique);
        if (request != NULL) {
            abandon(request);
        }
        pthread_mutex_unlock(&pending.lock);
    }
    free(waits);
    return longest_us / 1000;
}

void request_cancel_all(void)
{
    pthread_mutex_lock(&pending.lock);
    for (struct request *request = pending.requests; request != NULL; request = request->next) {
        vfs_cancel(request->mount->vfs, &request->op);
    }
    pthread_mutex_unlock(&pending.lock);
}

bool request_sees_callers(void)
{
    char self[sizeof("4294967295")] = "";
    return readlink("/proc/self", self, sizeof(self) - 1) > 0 && strtol(self, NULL, 10) == getpid();
}

/* mkdir, link and the like are not repeated if the lookup of their new name fails. */
static enum vfs_answer repeats_lookup(long system_call)
{
    static const long REPEATED[] = {
#ifdef SYS_open
        SYS_open,       SYS_creat,    SYS_stat,     SYS_lstat,     SYS_access,
        SYS_unlink,     SYS_rmdir,    SYS_rename,
#endif
#ifdef SYS_newfstatat
        SYS_newfstatat,
#endif
        SYS_openat,     SYS_openat2,  SYS_execve,   SYS_statx,     SYS_faccessat,
        SYS_faccessat2, SYS_chdir,    SYS_unlinkat, SYS_renameat2, SYS_truncate,
        SYS_readlinkat, SYS_fchmodat, SYS_fchownat, SYS_utimensat,
    };
    for (size_t i = 0; i < sizeof(REPEATED) / sizeof(REPEATED[0]); i++) {
        if (REPEATED[i] == system_call) {
            return VFS_YES;
        }
    }
    return system_call < 0 ? VFS_UNKNOWN : VFS_NO;
}

enum vfs_answer request_repeats_call(void *arg, const struct vfs_op *op)
{
    const struct mount *mount = arg;
    bool is_visible = mount->sees_callers && op->thread != 0;
    if (op->type == VFS_LOOKUP) {
        return repeats_lookup(is_visible ? signals_system_call(op->thread, NULL) : -1);
    }
    /* A file handle has no path to resolve again, and an NFS client would get the error. */
    if (is_visible && (op->type == VFS_OPEN || op->type == VFS_OPENDIR) &&
        signals_system_call(op->thread, NULL) == SYS_open_by_handle_at) {
        return VFS_NO;
    }
    bool binds = op->type == VFS_MKNOD && S_ISSOCK(op->mode);
    return binds || (is_visible && signals_is_kernel_thread(op->thread)) ? VFS_NO : VFS_YES;
}

bool request_walks_once(void *arg, const struct vfs_op *op)
{
    const struct mount *mount = arg;
    uint64_t args[3];
    long call = mount->sees_callers && op->thread != 0 ? signals_system_call(op->thread, args) : -1;
    switch (call) {
#ifdef SYS_open
    case SYS_open:
        return (args[1] & O_CREAT) == 0;
    case SYS_creat:
    case SYS_rename:
#endif
    case SYS_renameat2:
    case SYS_openat2: /* its flags are in the caller's memory */
    case SYS_execve:  /* it goes on to the interpreter */
        return false;
    case SYS_openat:
        return (args[2] & O_CREAT) == 0;
    default:
        return repeats_lookup(call) == VFS_YES;
    }
}

enum node_thread_state request_thread_state(void *arg, uint32_t thread, uint64_t *ret_cpu_ms)
{
    const struct mount *mount = arg;
    return mount->sees_callers ? signals_thread_state(thread, ret_cpu_ms) : NODE_THREAD_RETURNED;
}

/* The kernel gives pid 0 for a process outside the daemon's PID namespace. */
size_t request_read_groups(void *arg, const struct vfs_op *op,
                           uint32_t ret_groups[GFS_CALLER_GROUPS_MAX])
{
    static atomic_bool has_warned;
    const struct request *request = (const struct request *)op;
    if (request->mount->sees_callers && op->thread != 0) {
        return signals_groups(op->thread, ret_groups);
    }
    if (!atomic_exchange(&has_warned, true)) {
        log_event(LOG_WARN, "groups_unknown", NULL);
    }
    return 0;
}
