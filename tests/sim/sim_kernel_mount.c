/* Mounting and unmounting. See sim_kernel.h. */
#include <assert.h>
#include <stdlib.h>

#include "sim_kernel_names.h"

#define UNMOUNT_MAX_US  (30 * SIM_S)
#define UNMOUNT_STEP_US (50 * SIM_MS)

static void on_sync_failed(void *arg, uint64_t inode, const char *why)
{
    sim_fail("a sync in the background failed: %s", why);
}

static void on_changes_lost(void *arg, uint32_t count, const char *why)
{
    sim_fail("%u acknowledged changes are lost: %s", count, why);
}

struct kernel *kernel_mount(struct gfs *fs, const struct vfs_options *vfs_options,
                            const struct kernel_options *options)
{
    struct kernel *kernel = calloc(1, sizeof(*kernel));
    struct kernel_dentry *root = calloc(1, sizeof(*root));
    assert(kernel != NULL && root != NULL);
    kernel->options = *options;
    kernel->node = sim->current;
    kernel->attr_version = 1;
    kernel->root = root;
    const struct vfs_entry entry = {.attr = vfs_options->root};
    root->inode = kernel_inode_get(kernel, &entry, 0);
    root->inode->alias = root;
    root->is_hashed = true;
    const struct vfs_host host = {.arg = kernel,
                                  .done = kernel_queue_done,
                                  .invalidate_inode = kernel_invalidate_inode,
                                  .invalidate_name = dentry_expire,
                                  .repeats_call = kernel_queue_repeats_call,
                                  .thread_state = kernel_queue_thread_state,
                                  .await_readers = kernel_await_readers,
                                  .own_thread = kernel_own_thread,
                                  .refresh_size = kernel_refresh_size,
                                  .sync_failed = on_sync_failed,
                                  .changes_lost = on_changes_lost};
    if (vfs_new(fs, vfs_options, &host, &kernel->vfs) != GFS_OK) {
        sim_fail("mounting failed: %s", gfs_last_error());
    }
    if (options->cannot_expire) {
        vfs_spare_names(kernel->vfs);
    }
    kernel_queue_start(kernel);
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
