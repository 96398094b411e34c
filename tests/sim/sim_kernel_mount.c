/* Mounting, unmounting, and the replacement of the daemon. See sim_kernel.h. */
#include <assert.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "sim_kernel_names.h"

#define UNMOUNT_MAX_US  (30 * SIM_S)
#define UNMOUNT_STEP_US (50 * SIM_MS)
#define RETIRE_MS       20000U
#define OUTAGE_MAX_US   (60 * SIM_S)
#define START_MAX_US    (100 * SIM_MS)

static void on_sync_failed(void *arg, uint64_t inode, const char *why)
{
    sim_fail("a sync in the background failed: %s", why);
}

static void on_writes_lost(void *arg, uint64_t inode)
{
    const struct kernel *kernel = arg;
    if (!kernel->has_lost_writes) {
        sim_fail("a successor reports lost writes, and there were none");
    }
}

static void on_changes_lost(void *arg, uint32_t count, const char *why)
{
    sim_fail("%u acknowledged changes are lost: %s", count, why);
}

/* ---- calls of the daemon that wait in the kernel, and that no signal ends ---- */

static bool invalidate_inode(void *arg, uint64_t inode, int64_t offset)
{
    sim_enter_kernel();
    bool is_cached = kernel_invalidate_inode(arg, inode, offset);
    sim_leave_kernel();
    return is_cached;
}

static void extend_size(void *arg, uint64_t inode, uint64_t size_bytes)
{
    sim_enter_kernel();
    kernel_extend_size(arg, inode, size_bytes);
    sim_leave_kernel();
}

static void invalidate_name(void *arg, uint64_t dir, const char *name)
{
    sim_enter_kernel();
    dentry_expire(arg, dir, name);
    sim_leave_kernel();
}

static void await_readers(void *arg, uint64_t inode, const uint32_t *openers, size_t count)
{
    sim_enter_kernel();
    kernel_await_readers(arg, inode, openers, count);
    sim_leave_kernel();
}

static bool refresh_size(void *arg, const struct vfs_op *op, uint64_t *ret_size_bytes)
{
    sim_enter_kernel();
    bool is_known = kernel_refresh_size(arg, op, ret_size_bytes);
    sim_leave_kernel();
    return is_known;
}

static bool cached_size(void *arg, const struct vfs_op *op, uint64_t *ret_size_bytes)
{
    sim_enter_kernel();
    struct kernel_inode *inode = op->thread != 0 ? kernel_inode_find(arg, op->inode) : NULL;
    if (inode != NULL) {
        *ret_size_bytes = inode->attr.size_bytes;
        kernel_inode_put(inode);
    }
    sim_leave_kernel();
    return inode != NULL;
}

/* ---- daemons ---- */

static void start_daemon(struct kernel *kernel, bool is_successor)
{
    const struct vfs_host host = {.arg = kernel,
                                  .done = kernel_queue_done,
                                  .invalidate_inode = invalidate_inode,
                                  .invalidate_name = invalidate_name,
                                  .extend_size = extend_size,
                                  .repeats_call = kernel_queue_repeats_call,
                                  .walks_once = kernel_queue_walks_once,
                                  .thread_state = kernel_queue_thread_state,
                                  .await_readers = await_readers,
                                  .own_thread = kernel_own_thread,
                                  .refresh_size = refresh_size,
                                  .cached_size = cached_size,
                                  .sync_failed = on_sync_failed,
                                  .writes_lost = on_writes_lost,
                                  .changes_lost = on_changes_lost};
    struct vfs_options *options = &kernel->vfs_options;
    struct vfs *vfs = NULL;
    const char *why = NULL;
    if (kernel->options.successor != NULL &&
        saved_open(kernel->saved_fd, &options->saved, &why) != GFS_OK) {
        sim_fail("%s", why);
    }
    if (vfs_new(kernel->fs, options, &host, &vfs) != GFS_OK ||
        (options->saved != NULL && vfs_resume(vfs, 1, is_successor) != GFS_OK)) {
        sim_fail("mounting failed: %s", gfs_last_error());
    }
    if (kernel->options.cannot_expire) {
        vfs_spare_names(vfs);
    }
    kernel->vfs = vfs;
    kernel_queue_start(kernel);
}

static void successor_main(void *arg)
{
    struct kernel *kernel = arg;
    sim_sleep_us(sim_below(SIM_STREAM_WORK, START_MAX_US >> sim_below(SIM_STREAM_WORK, 10)));
    /* Like gfs-mount, it outlasts an outage. */
    uint64_t until_us = sim->now_us + OUTAGE_MAX_US;
    while (gfs_connect(sim_masters(), kernel->options.successor, &kernel->fs) != GFS_OK) {
        if (sim->now_us > until_us) {
            sim_fail("a successor cannot connect: %s", gfs_last_error());
        }
        sim_sleep_us(START_MAX_US);
    }
    start_daemon(kernel, true);
    sim_trace("the successor serves");
}

static void spawn_successor(void *arg)
{
    struct kernel *kernel = arg;
    if (--kernel->successors_due == 0) {
        sim_spawn(kernel->node, "successor", successor_main, kernel);
    }
}

static void end_daemon(struct kernel *kernel)
{
    kernel->vfs = NULL;
    kernel->successors_due++;
    sim_wake(&kernel->successors_due);
    kernel_queue_resend(kernel);
    sim_after(NULL, 0, "supervisor", spawn_successor, kernel);
    sim_kill_daemon(kernel->node);
}

void kernel_crash_daemon(struct kernel *kernel, bool may_lose)
{
    pthread_mutex_lock(&kernel->reply_lock); /* so that no other thread runs meanwhile */
    const struct saved_handle *at = NULL;
    do {
        at = saved_next(kernel->vfs_options.saved, SAVED_HANDLE, at);
    } while (at != NULL && !at->is_unsynced);
    if (at == NULL || may_lose) {
        kernel->has_lost_writes |= at != NULL;
        end_daemon(kernel);
    }
    pthread_mutex_unlock(&kernel->reply_lock);
}

static struct kernel *retiring[SIM_NODES_MAX];

static void end_retired(void)
{
    end_daemon(retiring[sim->current->index]);
}

static void retire_main(void *arg)
{
    struct kernel *kernel = arg;
    retiring[kernel->node->index] = kernel;
    vfs_retire(kernel->vfs, RETIRE_MS, end_retired);
    sim_fail("the daemon on %s does not retire", kernel->node->name);
}

void kernel_upgrade_daemon(struct kernel *kernel)
{
    kernel_await_daemon(kernel);
    pthread_mutex_lock(&kernel->reply_lock);
    kernel->is_retiring = true;
    pthread_mutex_unlock(&kernel->reply_lock);
    sim_spawn(kernel->node, "retire", retire_main, kernel);
    sim_wait(&kernel->successors_due, "the daemon's end");
    kernel->is_retiring = false;
}

void kernel_await_daemon(const struct kernel *kernel)
{
    while (kernel->vfs == NULL) {
        sim_sleep_us(UNMOUNT_STEP_US);
    }
}

struct gfs *kernel_fs(const struct kernel *kernel)
{
    return kernel->fs;
}

/* ---- the mount ---- */

struct kernel *kernel_mount(struct gfs *fs, const struct vfs_options *vfs_options,
                            const struct kernel_options *options)
{
    struct kernel *kernel = calloc(1, sizeof(*kernel));
    struct kernel_dentry *root = calloc(1, sizeof(*root));
    assert(kernel != NULL && root != NULL);
    kernel->options = *options;
    kernel->node = sim->current;
    kernel->fs = fs;
    kernel->vfs_options = *vfs_options;
    kernel->saved_fd = options->successor != NULL ? memfd_create("saved", MFD_CLOEXEC) : -1;
    kernel->attr_version = 1;
    kernel->root = root;
    const struct vfs_entry entry = {.attr = vfs_options->root};
    root->inode = kernel_inode_get(kernel, &entry, 0);
    root->inode->alias = root;
    root->is_hashed = true;
    start_daemon(kernel, false);
    return kernel;
}

void kernel_reclaim(struct kernel *kernel, uint32_t per_mille)
{
    dentry_reclaim(kernel->root, per_mille);
    kernel_pages_reclaim(kernel, per_mille);
}

void kernel_unmount(struct kernel *kernel)
{
    uint64_t until_us = sim->now_us + UNMOUNT_MAX_US;
    size_t cached = 0;
    for (const struct kernel_inode *inode = kernel->inodes; inode != NULL; inode = inode->next) {
        cached++;
    }
    if (vfs_inode_count(kernel->vfs) < cached) {
        sim_fail("%s has forgotten an inode that its kernel has", kernel->node->name);
    }
    dentry_reclaim(kernel->root, 1000);
    assert(kernel->root->children == NULL);
    while (kernel->requests > 0 || vfs_inode_count(kernel->vfs) > 1) {
        if (sim->now_us > until_us) {
            sim_fail("%s keeps %zu inodes and %u requests, and its kernel has only the root",
                     kernel->node->name, vfs_inode_count(kernel->vfs), kernel->requests);
        }
        sim_sleep_us(UNMOUNT_STEP_US);
    }
    while (!vfs_stop(kernel->vfs)) {
        sim_sleep_us(UNMOUNT_STEP_US);
    }
    kernel_queue_stop(kernel);
    vfs_free(kernel->vfs);
}
