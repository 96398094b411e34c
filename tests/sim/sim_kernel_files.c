/* The kernel's open files: reads through the page cache, writes and locks. See sim_kernel.h. */
#include <assert.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "sim_kernel_int.h"

struct read_ahead {
    struct kernel_file *file;
    uint64_t version;
};

static struct vfs_op op_on(const struct kernel_file *file, enum vfs_op_type type)
{
    return (struct vfs_op){.type = type, .inode = file->inode->attr.inode, .handle = file->handle};
}

static struct vfs_op data_op_on(const struct kernel_file *file, enum vfs_op_type type,
                                uint64_t offset, uint64_t len_bytes)
{
    struct vfs_op op = op_on(file, type);
    op.flags = (uint32_t)file->flags;
    op.offset = offset;
    op.len_bytes = len_bytes;
    return op;
}

struct kernel_file *kernel_file_new(struct kernel_inode *inode, int flags,
                                    const struct vfs_op *reply)
{
    struct kernel_file *file = malloc(sizeof(*file));
    assert(file != NULL);
    *file = (struct kernel_file){.inode = inode,
                                 .handle = reply->opened,
                                 .flags = flags & ~(O_CREAT | O_EXCL | O_TRUNC),
                                 .bypasses_pages = reply->bypasses_pages,
                                 .refs = 1};
    inode->refs++;
    if (!reply->keeps_pages) {
        kernel_pages_invalidate(inode, 0, KERNEL_FILE_PAGES);
    }
    return file;
}

static void on_released(void *take_file, const struct vfs_op *reply)
{
    struct kernel_file *file = take_file;
    kernel_inode_put(file->inode);
    free(file);
}

void kernel_file_put(struct kernel_file *file)
{
    if (--file->refs > 0) {
        return;
    }
    if (file->handle == 0) {
        on_released(file, NULL);
        return;
    }
    struct vfs_op op = op_on(file, S_ISDIR(file->inode->attr.mode) ? VFS_RELEASEDIR : VFS_RELEASE);
    kernel_send_background(file->inode->kernel, NULL, &op, on_released, file);
}

/* ---- reads ---- */

/* A short read fills the pages with zeros. It lowers the size only if nothing has touched the
 * attributes since `version`. */
static void end_page_read(struct kernel_inode *inode, const struct vfs_op *reply, uint64_t version)
{
    uint64_t end = reply->offset + reply->count;
    if (reply->err == GFS_OK && reply->count < reply->len_bytes && end < inode->attr.size_bytes) {
        if (version >= inode->attr_version && !inode->is_size_unstable) {
            kernel_inode_touch(inode, 0);
            inode->attr.size_bytes = end;
        }
        sim_trace("kernel: after a short read, the size of %" PRIu64 " is %" PRIu64,
                  inode->attr.inode, inode->attr.size_bytes);
    }
    for (uint64_t at = 0; at < reply->len_bytes; at += KERNEL_PAGE_BYTES) {
        uint64_t index = (reply->offset + at) / KERNEL_PAGE_BYTES;
        struct kernel_page *page = inode->pages[index];
        page->is_uptodate = reply->err == GFS_OK;
        memset(page->bytes, 0, KERNEL_PAGE_BYTES);
        if (at < reply->count) {
            memcpy(page->bytes, (const uint8_t *)reply->result + at,
                   MIN(reply->count - at, KERNEL_PAGE_BYTES));
        }
        kernel_page_unlock(inode, index);
    }
}

static void on_read_ahead(void *take_read, const struct vfs_op *reply)
{
    struct read_ahead *read = take_read;
    end_page_read(read->file->inode, reply, read->version);
    kernel_file_put(read->file);
    free(read);
}

/* Reads the missing pages from `first` on in the background, up to the cached size. */
static void read_ahead(struct kernel_caller *caller, struct kernel_file *file, uint64_t first)
{
    struct kernel_inode *inode = file->inode;
    uint64_t limit = MIN(first + inode->kernel->options.read_ahead_pages,
                         howmany(inode->attr.size_bytes, KERNEL_PAGE_BYTES));
    uint64_t end = first;
    while (end < MIN(limit, KERNEL_FILE_PAGES) && inode->pages[end] == NULL) {
        kernel_page_lock(inode, end++);
    }
    if (end == first) {
        return;
    }
    struct read_ahead *read = malloc(sizeof(*read));
    assert(read != NULL);
    *read = (struct read_ahead){file, inode->kernel->attr_version};
    file->refs++;
    struct vfs_op op =
        data_op_on(file, VFS_READ, first * KERNEL_PAGE_BYTES, (end - first) * KERNEL_PAGE_BYTES);
    kernel_starve(inode->kernel);
    kernel_send_background(inode->kernel, caller, &op, on_read_ahead, read);
}

/* On success the page is up to date. A page that read-ahead has not filled is read alone. */
static enum gfs_err get_page(struct kernel_caller *caller, struct kernel_file *file, uint64_t index)
{
    struct kernel_inode *inode = file->inode;
    for (;;) {
        read_ahead(caller, file, index);
        const struct kernel_page *page = inode->pages[index];
        if (page != NULL && page->is_uptodate) {
            return GFS_OK;
        }
        if (page == NULL || !page->is_locked) {
            break;
        }
        if (!kernel_wait_killable(caller, &inode->pages[index], "a page")) {
            return GFS_ERR_CANCELLED;
        }
    }
    kernel_page_lock(inode, index);
    uint64_t version = inode->kernel->attr_version;
    struct vfs_op op = data_op_on(file, VFS_READ, index * KERNEL_PAGE_BYTES, KERNEL_PAGE_BYTES);
    enum gfs_err err = kernel_call(caller, &op);
    end_page_read(inode, &op, version);
    free(op.result);
    return err;
}

/* A thread that is preempted between finding a page and comparing with the size shows a dropped
 * page up to a later size. sendfile uses the pages of any file. A hidden caller only maps them, and
 * a fault compares under the page's lock. */
enum gfs_err kernel_read_cached(struct kernel_caller *caller, struct kernel_file *file,
                                uint64_t offset, uint8_t *ret_bytes, size_t len_bytes,
                                size_t *ret_count)
{
    struct kernel_inode *inode = file->inode;
    uint64_t at = offset;
    uint64_t index = 0;
    while (at < MIN(offset + len_bytes, inode->attr.size_bytes)) {
        index = at / KERNEL_PAGE_BYTES;
        assert(index < KERNEL_FILE_PAGES);
        enum gfs_err err = get_page(caller, file, index);
        if (err != GFS_OK) {
            return err;
        }
        struct kernel_page *page = inode->pages[index];
        page->readers++;
        if (!file->bypasses_pages || !inode->kernel->options.bypasses_all) {
            kernel_starve(inode->kernel);
        }
        uint64_t end = MIN(offset + len_bytes, (index + 1) * KERNEL_PAGE_BYTES);
        end = MAX(at, MIN(end, inode->attr.size_bytes));
        memcpy(ret_bytes + (at - offset), page->bytes + at % KERNEL_PAGE_BYTES, end - at);
        kernel_page_put(inode, page);
        at = end;
    }
    if (at > offset && sim_chance(SIM_STREAM_WORK, 300)) { /* the caller does not wait for these */
        read_ahead(caller, file, index + 1);
    }
    *ret_count = at - offset;
    return GFS_OK;
}

enum gfs_err kernel_read(struct kernel_caller *caller, struct kernel_file *file, uint64_t offset,
                         uint8_t *ret_bytes, size_t len_bytes, size_t *ret_count)
{
    if (file->bypasses_pages) {
        struct vfs_op op = data_op_on(file, VFS_READ, offset, len_bytes);
        op.flags |= VFS_UNCACHED;
        if (kernel_call(caller, &op) == GFS_OK && op.count > 0) {
            memcpy(ret_bytes, op.result, op.count);
        }
        free(op.result);
        *ret_count = op.count;
        return op.err;
    }
    if (offset + len_bytes > file->inode->attr.size_bytes) {
        enum gfs_err err =
            kernel_inode_refresh(caller, file->inode, file->handle, KERNEL_STALE_SIZE, NULL);
        if (err != GFS_OK) {
            return err;
        }
    }
    return kernel_read_cached(caller, file, offset, ret_bytes, len_bytes, ret_count);
}

/* ---- writes ---- */

static enum gfs_err send_write(struct kernel_caller *caller, const struct kernel_file *file,
                               uint64_t offset, const uint8_t *bytes, size_t len_bytes)
{
    struct vfs_op op = data_op_on(file, VFS_WRITE, offset, len_bytes);
    op.data = bytes;
    if (kernel_call(caller, &op) == GFS_OK && op.count != len_bytes) {
        sim_fail("a write of %zu bytes took %" PRIu64, len_bytes, op.count);
    }
    return op.err;
}

static void end_write(struct kernel_inode *inode, uint64_t offset, size_t written_bytes)
{
    kernel_inode_touch(inode, KERNEL_STALE_SIZE);
    if (written_bytes > 0) {
        inode->attr.size_bytes = MAX(inode->attr.size_bytes, offset + written_bytes);
    }
}

/* One request. It ends with the first page that is not up to date, which stays locked meanwhile.
 * The other pages show the data before the daemon has it. */
static enum gfs_err write_pages(struct kernel_caller *caller, const struct kernel_file *file,
                                uint64_t offset, const uint8_t *bytes, size_t len_bytes,
                                size_t *ret_count)
{
    struct kernel_inode *inode = file->inode;
    uint64_t index = offset / KERNEL_PAGE_BYTES;
    size_t count = 0;
    bool holds_last = false;
    for (; count < len_bytes && !holds_last; index++) {
        struct kernel_page *page = kernel_page_lock(inode, index);
        size_t at = (offset + count) % KERNEL_PAGE_BYTES;
        size_t part = MIN(len_bytes - count, KERNEL_PAGE_BYTES - at);
        memcpy(page->bytes + at, bytes + count, part);
        count += part;
        page->is_uptodate |= part == KERNEL_PAGE_BYTES;
        holds_last = !page->is_uptodate;
        if (!holds_last) {
            kernel_page_unlock(inode, index);
        }
    }
    enum gfs_err err = send_write(caller, file, offset, bytes, count);
    for (uint64_t i = offset / KERNEL_PAGE_BYTES; err != GFS_OK && i < index; i++) {
        if (inode->pages[i] != NULL) {
            inode->pages[i]->is_uptodate = false;
        }
    }
    if (holds_last) {
        kernel_page_unlock(inode, index - 1);
    }
    *ret_count = err == GFS_OK ? count : 0;
    return err;
}

static enum gfs_err write_cached(struct kernel_caller *caller, const struct kernel_file *file,
                                 uint64_t offset, const uint8_t *bytes, size_t len_bytes)
{
    struct kernel_inode *inode = file->inode;
    struct vfs_op op = {.type = VFS_GETXATTR,
                        .inode = inode->attr.inode,
                        .name = "security.capability"};
    if (kernel_call(caller, &op) == GFS_OK) {
        sim_fail("inode %" PRIu64 " has capabilities", op.inode);
    }
    inode->is_size_unstable = offset + len_bytes > inode->attr.size_bytes;
    enum gfs_err err = GFS_OK;
    size_t written = 0;
    inode->is_being_written = true;
    while (err == GFS_OK && written < len_bytes) {
        size_t count = 0;
        err = write_pages(caller, file, offset + written, bytes + written, len_bytes - written,
                          &count);
        written += count;
    }
    inode->is_being_written = false;
    end_write(inode, offset, written);
    inode->is_size_unstable = false;
    return err;
}

static enum gfs_err write_direct(struct kernel_caller *caller, const struct kernel_file *file,
                                 uint64_t offset, const uint8_t *bytes, size_t len_bytes)
{
    struct kernel_inode *inode = file->inode;
    uint64_t first = offset / KERNEL_PAGE_BYTES;
    uint64_t end = howmany(offset + len_bytes, KERNEL_PAGE_BYTES);
    if (inode->kernel->options.is_recent) {
        kernel_pages_invalidate(inode, first, end);
    }
    enum gfs_err err = send_write(caller, file, offset, bytes, len_bytes);
    end_write(inode, offset, err == GFS_OK ? len_bytes : 0);
    if (inode->kernel->options.is_recent && err == GFS_OK) {
        kernel_preempt();
        kernel_pages_invalidate(inode, first, end);
    }
    return err;
}

enum gfs_err kernel_write(struct kernel_caller *caller, struct kernel_file *file, uint64_t offset,
                          const uint8_t *bytes, size_t len_bytes)
{
    kernel_down(&file->inode->sem, true);
    if ((file->flags & O_APPEND) != 0) {
        offset = file->inode->attr.size_bytes;
    }
    enum gfs_err err = file->bypasses_pages ? write_direct(caller, file, offset, bytes, len_bytes)
                                            : write_cached(caller, file, offset, bytes, len_bytes);
    kernel_up(&file->inode->sem);
    return err;
}

/* ---- other calls ---- */

enum gfs_err kernel_seek_end(struct kernel_caller *caller, struct kernel_file *file,
                             uint64_t *ret_offset)
{
    kernel_down(&file->inode->sem, true);
    enum gfs_err err =
        kernel_inode_refresh(caller, file->inode, file->handle, KERNEL_STALE_SIZE, NULL);
    *ret_offset = file->inode->attr.size_bytes;
    kernel_up(&file->inode->sem);
    return err;
}

/* As statx without atime, which each read makes stale. Linux sends no handle. */
enum gfs_err kernel_fstat(struct kernel_caller *caller, struct kernel_file *file,
                          struct gfs_inode_attr *ret_attr)
{
    return kernel_inode_refresh(caller, file->inode, 0, KERNEL_STALE_ALL, ret_attr);
}

enum gfs_err kernel_ftruncate(struct kernel_caller *caller, struct kernel_file *file,
                              uint64_t size_bytes)
{
    struct vfs_op op = {.handle = file->handle,
                        .flags = GFS_SET_SIZE,
                        .attr.size_bytes = size_bytes};
    return kernel_inode_setattr(caller, file->inode, &op);
}

enum gfs_err kernel_fchmod(struct kernel_caller *caller, struct kernel_file *file, uint32_t mode)
{
    struct vfs_op op = {.flags = GFS_SET_MODE, .attr.mode = S_IFREG | mode};
    return kernel_inode_setattr(caller, file->inode, &op);
}

enum gfs_err kernel_fsync(struct kernel_caller *caller, struct kernel_file *file, bool data_only)
{
    struct vfs_op op = op_on(file, VFS_FSYNC);
    op.flags = data_only ? VFS_DATA_ONLY : 0;
    kernel_down(&file->inode->sem, true);
    enum gfs_err err = kernel_call(caller, &op);
    kernel_up(&file->inode->sem);
    return err;
}

enum gfs_err kernel_lock(struct kernel_caller *caller, struct kernel_file *file,
                         enum gfs_lock_type type, bool is_flock)
{
    struct vfs_op op = op_on(file, VFS_SETLK);
    op.flags = type != GFS_LOCK_NONE ? VFS_WAIT : 0;
    op.lock = (struct gfs_lock){.struct_size = sizeof(op.lock),
                                .type = type,
                                .flock = is_flock,
                                .owner = is_flock ? 0 : caller->id, /* 0: the open file */
                                .pid = caller->id};
    return kernel_call(caller, &op);
}
