/* The kernel's inodes: their attributes, pages and lookup counts. See sim_kernel.h. */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <utlist.h>

#include "sim_kernel_int.h"

/* ---- pages ---- */

static void wait_for_page(struct kernel_inode *inode, uint64_t index)
{
    while (inode->pages[index] != NULL && inode->pages[index]->is_locked) {
        sim_wait(&inode->pages[index], "a page's lock");
    }
}

struct kernel_page *kernel_page_lock(struct kernel_inode *inode, uint64_t index)
{
    assert(index < KERNEL_FILE_PAGES);
    wait_for_page(inode, index);
    if (inode->pages[index] == NULL) {
        inode->pages[index] = calloc(1, sizeof(struct kernel_page));
        assert(inode->pages[index] != NULL);
        inode->pages[index]->serial = ++inode->kernel->page_serial;
    }
    inode->pages[index]->is_locked = true;
    return inode->pages[index];
}

void kernel_page_unlock(struct kernel_inode *inode, uint64_t index)
{
    assert(inode->pages[index]->is_locked);
    inode->pages[index]->is_locked = false;
    sim_wake(&inode->pages[index]);
}

static void drop_if_unlocked(struct kernel_inode *inode, uint64_t index)
{
    struct kernel_page *page = inode->pages[index];
    if (page != NULL && !page->is_locked) {
        inode->pages[index] = NULL;
        inode->dropped_readers += page->readers;
        page->is_dropped = true;
        if (page->readers == 0) {
            free(page);
        }
    }
}

void kernel_page_put(struct kernel_inode *inode, struct kernel_page *page)
{
    page->readers--;
    if (page->is_dropped) {
        inode->dropped_readers--;
        sim_wake(&inode->dropped_readers);
    }
    if (page->is_dropped && page->readers == 0) {
        free(page);
    }
}

static uint64_t serial_of(const struct kernel_inode *inode, uint64_t index)
{
    return inode->pages[index] != NULL ? inode->pages[index]->serial : 0;
}

void kernel_pages_invalidate(struct kernel_inode *inode, uint64_t first, uint64_t end)
{
    uint64_t serials[KERNEL_FILE_PAGES];
    for (uint64_t i = 0; i < KERNEL_FILE_PAGES; i++) {
        serials[i] = i >= first && i < end ? serial_of(inode, i) : 0;
    }
    for (uint64_t i = 0; i < KERNEL_FILE_PAGES; i++) {
        while (serials[i] != 0 && serial_of(inode, i) == serials[i]) {
            drop_if_unlocked(inode, i);
            if (inode->pages[i] != NULL) {
                sim_wait(&inode->pages[i], "a page's lock");
            }
        }
    }
}

void kernel_delay_resizer(struct kernel *kernel, uint64_t delay_us)
{
    kernel->resizer_delay_us = delay_us;
}

bool kernel_has_delayed_resizer(const struct kernel *kernel)
{
    return kernel->resizer_delay_us == 0;
}

static void on_delay_over(void *channel)
{
    sim_wake(channel);
}

static void delay_resizer(struct kernel *kernel)
{
    if (kernel->resizer_delay_us != 0) {
        sim_after(NULL, kernel->resizer_delay_us, "page", on_delay_over, &kernel->resizer_delay_us);
        kernel->resizer_delay_us = 0;
        sim_wait(&kernel->resizer_delay_us, "a page's lock");
    }
}

/* truncate_pagecache. It zeroes the rest of the last page even if the file has grown again while it
 * waited for that page. */
static void truncate_pages(struct kernel_inode *inode, uint64_t size_bytes)
{
    uint64_t last = size_bytes / KERNEL_PAGE_BYTES;
    uint64_t kept_bytes = size_bytes % KERNEL_PAGE_BYTES;
    uint64_t first_dropped = last + (kept_bytes > 0);
    kernel_starve(inode->kernel);
    delay_resizer(inode->kernel);
    for (uint64_t i = first_dropped; i < KERNEL_FILE_PAGES; i++) {
        drop_if_unlocked(inode, i);
    }
    if (kept_bytes > 0 && last < KERNEL_FILE_PAGES) {
        while (inode->pages[last] != NULL && inode->pages[last]->is_locked) {
            sim_wait(&inode->pages[last], "a page's lock");
            kernel_starve(inode->kernel);
        }
        if (inode->pages[last] != NULL) {
            sim_trace("kernel: zeroes %" PRIu64 " from %" PRIu64, inode->attr.inode, size_bytes);
            memset(inode->pages[last]->bytes + kept_bytes, 0, KERNEL_PAGE_BYTES - kept_bytes);
        }
    }
    for (uint64_t i = first_dropped; i < KERNEL_FILE_PAGES; i++) {
        wait_for_page(inode, i);
        drop_if_unlocked(inode, i);
    }
}

void kernel_pages_reclaim(struct kernel *kernel, uint32_t per_mille)
{
    for (struct kernel_inode *inode = kernel->inodes; inode != NULL; inode = inode->next) {
        for (uint64_t i = 0; i < KERNEL_FILE_PAGES; i++) {
            if (inode->pages[i] != NULL && sim_chance(SIM_STREAM_WORK, per_mille) &&
                !inode->is_being_written && inode->pages[i]->readers == 0) {
                drop_if_unlocked(inode, i);
            }
        }
    }
}

/* ---- attributes ---- */

uint64_t kernel_expiry_us(uint32_t valid_s)
{
    return valid_s > 0 ? sim->now_us + valid_s * SIM_S : 0;
}

void kernel_inode_touch(struct kernel_inode *inode, uint32_t stale)
{
    inode->attr_version = ++inode->kernel->attr_version;
    inode->stale |= stale;
}

/* True: the size of a regular file has changed. */
static bool apply(struct kernel_inode *inode, const struct vfs_entry *entry)
{
    uint64_t old_bytes = inode->attr.size_bytes;
    if (entry->attr.inode != inode->attr.inode ||
        (entry->attr.mode & S_IFMT) != (inode->attr.mode & S_IFMT)) {
        sim_fail("inode %" PRIu64 " got the attributes of another file", inode->attr.inode);
    }
    kernel_inode_touch(inode, 0);
    inode->attr = entry->attr;
    inode->expires_us = kernel_expiry_us(entry->attr_s);
    inode->stale = 0;
    return S_ISREG(inode->attr.mode) && old_bytes != inode->attr.size_bytes;
}

void kernel_inode_update(struct kernel_inode *inode, const struct vfs_entry *entry,
                         uint64_t version)
{
    if ((version != 0 && inode->attr_version > version) || inode->is_size_unstable) {
        sim_trace("kernel: ignores size %" PRIu64 " of %" PRIu64 ", and keeps %" PRIu64,
                  entry->attr.size_bytes, inode->attr.inode, inode->attr.size_bytes);
        return;
    }
    if (apply(inode, entry)) {
        sim_trace("kernel: the size of %" PRIu64 " is now %" PRIu64, inode->attr.inode,
                  inode->attr.size_bytes);
        truncate_pages(inode, entry->attr.size_bytes);
    }
}

enum gfs_err kernel_inode_refresh(struct kernel_caller *caller, struct kernel_inode *inode,
                                  uint64_t handle, uint32_t needed, struct gfs_inode_attr *ret_attr)
{
    struct vfs_op op = {.type = VFS_GETATTR, .inode = inode->attr.inode, .handle = handle};
    op.entry.attr = inode->attr;
    if ((inode->stale & needed) != 0 || inode->expires_us <= sim->now_us) {
        uint64_t version = inode->kernel->attr_version;
        if (kernel_call(caller, &op) != GFS_OK) {
            return op.err;
        }
        kernel_inode_update(inode, &op.entry, version);
    }
    if (ret_attr != NULL) {
        *ret_attr = op.entry.attr; /* stat shows even a reply that was ignored */
    }
    return GFS_OK;
}

/* Unlike other replies, that to SETATTR is never ignored. */
enum gfs_err kernel_inode_setattr(struct kernel_caller *caller, struct kernel_inode *inode,
                                  struct vfs_op *op)
{
    op->type = VFS_SETATTR;
    op->inode = inode->attr.inode;
    op->attr.struct_size = sizeof(op->attr);
    kernel_down(&inode->sem, true);
    inode->is_size_unstable = (op->flags & GFS_SET_SIZE) != 0;
    uint64_t version = inode->kernel->attr_version;
    if (kernel_call(caller, op) == GFS_OK) {
        if (inode->attr_version > version) {
            op->entry.attr_s = 0;
        }
        if (apply(inode, &op->entry)) {
            truncate_pages(inode, op->entry.attr.size_bytes);
            kernel_pages_invalidate(inode, 0, KERNEL_FILE_PAGES);
        }
    } else if (op->err == GFS_ERR_CANCELLED) {
        inode->stale = KERNEL_STALE_ALL;
    }
    inode->is_size_unstable = false;
    kernel_up(&inode->sem);
    return op->err;
}

/* ---- the table ---- */

struct kernel_inode *kernel_inode_find(struct kernel *kernel, uint64_t number)
{
    for (struct kernel_inode *inode = kernel->inodes; inode != NULL; inode = inode->next) {
        if (inode->attr.inode == number) {
            inode->refs++;
            return inode;
        }
    }
    return NULL;
}

struct kernel_inode *kernel_inode_get(struct kernel *kernel, const struct vfs_entry *entry,
                                      uint64_t version)
{
    struct kernel_inode *inode = kernel_inode_find(kernel, entry->attr.inode);
    if (inode == NULL) {
        inode = calloc(1, sizeof(*inode));
        assert(inode != NULL);
        inode->kernel = kernel;
        inode->attr = entry->attr;
        inode->refs = 1;
        DL_APPEND(kernel->inodes, inode);
    }
    inode->lookups++;
    kernel_inode_update(inode, entry, version);
    return inode;
}

void kernel_inode_put(struct kernel_inode *inode)
{
    if (--inode->refs > 0) {
        return;
    }
    for (uint64_t i = 0; i < KERNEL_FILE_PAGES; i++) {
        drop_if_unlocked(inode, i);
        assert(inode->pages[i] == NULL);
    }
    DL_DELETE(inode->kernel->inodes, inode);
    kernel_forget(inode->kernel, inode->attr.inode, inode->lookups);
    free(inode);
}

/* As fuse_notify_store, whose copy fails. */
void kernel_extend_size(void *arg, uint64_t number, uint64_t size_bytes)
{
    kernel_preempt();
    struct kernel_inode *inode = kernel_inode_find(arg, number);
    if (inode == NULL) {
        return;
    }
    if (size_bytes > inode->attr.size_bytes) {
        sim_trace("kernel: %" PRIu64 " is extended to %" PRIu64, number, size_bytes);
        kernel_inode_touch(inode, KERNEL_STALE_SIZE);
        inode->attr.size_bytes = size_bytes;
    }
    kernel_preempt();
    uint64_t last = (size_bytes - 1) / KERNEL_PAGE_BYTES;
    if (last < KERNEL_FILE_PAGES) {
        kernel_page_lock(inode, last);
        kernel_page_unlock(inode, last);
    }
    kernel_inode_put(inode);
}

bool kernel_invalidate_inode(void *arg, uint64_t number, int64_t offset)
{
    kernel_preempt();
    struct kernel_inode *inode = kernel_inode_find(arg, number);
    sim_trace("kernel: invalidate %" PRIu64 " from %" PRId64 "%s", number, offset,
              inode == NULL ? ": not cached" : "");
    if (inode == NULL) {
        return false;
    }
    kernel_inode_touch(inode, KERNEL_STALE_ALL);
    if (offset >= 0) {
        kernel_preempt();
        kernel_pages_invalidate(inode, (uint64_t)offset / KERNEL_PAGE_BYTES, KERNEL_FILE_PAGES);
        sim_trace("kernel: the pages of %" PRIu64 " are dropped", number);
    }
    kernel_inode_put(inode);
    return true;
}

/* ---- what gfs-mount does through /proc ---- */

void kernel_await_readers(void *arg, uint64_t number, const uint32_t *openers, size_t count)
{
    struct kernel_inode *inode = kernel_inode_find(arg, number);
    if (inode == NULL) {
        return;
    }
    while (inode->dropped_readers > 0) {
        sim_wait(&inode->dropped_readers, "readers");
    }
    kernel_inode_put(inode);
}

/* The daemon's threads have the highest ids. */
uint32_t kernel_own_thread(void *arg)
{
    struct kernel *kernel = arg;
    uint32_t id = KERNEL_CALLERS_MAX - 1;
    while (kernel->tasks[id] != 0 && kernel->tasks[id] != sim_task_number()) {
        id--;
    }
    kernel->tasks[id] = sim_task_number();
    return id;
}

bool kernel_refresh_size(void *arg, const struct vfs_op *op, uint64_t *ret_size_bytes)
{
    struct kernel_caller caller = {.kernel = arg, .id = kernel_own_thread(arg)};
    struct kernel_inode *inode = op->thread != 0 ? kernel_inode_find(arg, op->inode) : NULL;
    if (inode == NULL) {
        return false;
    }
    inode->stale = KERNEL_STALE_ALL;
    enum gfs_err err = kernel_inode_refresh(&caller, inode, 0, KERNEL_STALE_ALL, NULL);
    *ret_size_bytes = inode->attr.size_bytes;
    kernel_inode_put(inode);
    return err == GFS_OK;
}
