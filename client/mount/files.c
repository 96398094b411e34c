/* Requests about open files and their data. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/base.h"
#include "deferred.h"
#include "handlers.h"
#include "invalidate.h"
#include "watchdog.h"

#define CREATE_RUN_FILES 16U

static int open_flags(int flags)
{
    int access = flags & O_ACCMODE;
    return (access != O_WRONLY ? GFS_OPEN_READ : 0) | (access != O_RDONLY ? GFS_OPEN_WRITE : 0);
}

static void give_handle(struct mount *mount, struct gfs_file *take_file,
                        struct fuse_file_info *info)
{
    struct handle *handle = handle_open(mount->handles, take_file, info->flags);
    info->fh = (uintptr_t)handle;
    info->direct_io = handle->bypasses_pages;
}

static void on_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info)
{
    struct request request;
    struct gfs_inode_attr attr = REQUEST_ATTR_INIT;
    struct gfs_file *file;
    request_init(&request, req, ino);
    deferred_send(request.mount, request.inode);
    enum gfs_err err = gfs_open_at(request.fs, request.inode, "", open_flags(info->flags), NULL,
                                   &file, &attr, &request.call);
    if (err != GFS_OK) {
        request_reply(req, err); /* on ESTALE the kernel looks the path up again */
        return;
    }
    /* Close-to-open consistency cannot wait for an invalidation. */
    info->keep_cache = cache_keeps_data(request.mount->cache, attr.inode, attr.change);
    if (!info->keep_cache && !cache_knows_only(request.mount->cache, attr.inode, attr.change)) {
        invalidate_attrs(request.mount, attr.inode);
    }
    give_handle(request.mount, file, info);
    handlers_handle(info)->opened_change = attr.change;
    if (fuse_reply_open(req, info) != 0) {
        handle_release(handlers_handle(info));
    }
}

/* Creating a file with its first chunk saves a sync of the master's journal. But an empty file
 * wastes the chunk, and copy_file_range cannot share into it. */
static bool expects_write(struct mount *mount, pid_t thread)
{
    struct create_run *run = &mount->create_run;
    bool is_same = atomic_exchange(&run->thread, thread) == thread && thread != 0;
    bool goes_on = atomic_exchange(&run->has_written, false) && is_same;
    run->count = goes_on ? MIN(run->count + 1, CREATE_RUN_FILES) : 0;
    return run->count == CREATE_RUN_FILES;
}

static void on_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
                      struct fuse_file_info *info)
{
    struct request request;
    struct gfs_inode_attr attr = REQUEST_ATTR_INIT;
    struct gfs_new_file new_file = {.struct_size = sizeof(new_file)};
    struct gfs_file *file = NULL;
    request_init(&request, req, parent);
    new_file.first_chunk = expects_write(request.mount, fuse_req_ctx(req)->pid);
    enum gfs_err err = request_new_mode(&request, mode & ALLPERMS, &new_file.mode);
    if (err == GFS_OK) {
        err = gfs_open_at(request.fs, request.inode, name,
                          open_flags(info->flags) | GFS_OPEN_CREATE | GFS_OPEN_EXCLUSIVE, &new_file,
                          &file, &attr, &request.call);
    }
    if (err == GFS_ERR_EXISTS && !(info->flags & O_EXCL)) {
        /* Another client was first. The kernel checks no permissions after a create, so it must
         * look the name up again, which ESTALE makes it do. */
        err = GFS_ERR_STALE_HANDLE;
    }
    if (err != GFS_OK) {
        request_reply(req, err);
        return;
    }
    struct fuse_entry_param entry = request_entry(&request, name, &attr);
    cache_data_dropped(request.mount->cache, attr.inode, attr.change); /* it has no pages */
    give_handle(request.mount, file, info);
    handle_note_created(handlers_handle(info));
    if (fuse_reply_create(req, &entry, info) != 0) {
        cache_forget(request.mount->cache, attr.inode, 1);
        handle_release(handlers_handle(info));
    }
}

/* The kernel fills its pages through any handle, as for posix_fadvise on a write-only one. */
static enum gfs_err read_unreadable(fuse_req_t req, fuse_ino_t ino, const struct gfs_range *range,
                                    size_t *ret_len_bytes)
{
    struct request request;
    struct gfs_file *file;
    request_init(&request, req, ino);
    enum gfs_err err =
        gfs_open_at(request.fs, request.inode, "", GFS_OPEN_READ, NULL, &file, NULL, &request.call);
    if (err == GFS_OK) {
        err = gfs_pread(file, range->offset, range->buf, range->len_bytes, ret_len_bytes);
        gfs_abandon(file);
    }
    return err;
}

/* The kernel drops outdated pages after the reply to an open. A read or write shows that it has.
 */
static void finish_open(struct mount *mount, struct handle *handle)
{
    uint64_t change = atomic_exchange(&handle->opened_change, 0);
    if (change != 0) {
        cache_data_dropped(mount->cache, gfs_file_inode(handle->file), change);
    }
}

static void on_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t offset,
                    struct fuse_file_info *info)
{
    size_t len_bytes = 0;
    char *data = malloc(size);
    const struct gfs_range range = {.offset = (uint64_t)offset, .buf = data, .len_bytes = size};
    enum gfs_err err = GFS_ERR_NO_MEMORY;
    finish_open(fuse_req_userdata(req), handlers_handle(info));
    if (data != NULL) {
        err = handlers_handle(info)->reads
                  ? gfs_pread(handlers_file(info), range.offset, data, size, &len_bytes)
                  : read_unreadable(req, ino, &range, &len_bytes);
    }
    if (err == GFS_OK) {
        fuse_reply_buf(req, data, len_bytes);
    } else {
        request_reply(req, err);
    }
    free(data);
}

void handlers_write_back(struct mount *mount, struct handle *handle, pages_done_fn *done, void *arg)
{
    if (handle_may_be_mapped(handle)) {
        pages_drop(mount->pages, gfs_file_inode(handle->file), 0, done, arg);
    } else {
        done(arg);
    }
}

void handlers_keep_pages(struct mount *mount, struct gfs_file *file)
{
    uint64_t inode = gfs_file_inode(file);
    uint64_t before = cache_data_change(mount->cache, inode);
    uint64_t after = gfs_change_after_syncs(file, before);
    if (after != before) {
        /* An open that keeps the pages keeps the attributes too, and the sync has set the times. */
        cache_attr_changed(mount->cache, inode);
        invalidate_attrs(mount, inode);
        cache_data_written(mount->cache, inode, before, after);
    }
}

enum gfs_err handlers_sync(struct mount *mount, struct handle *handle)
{
    uint64_t inode = gfs_file_inode(handle->file);
    if (deferred_has_mtime(mount, inode)) {
        deferred_send(mount, inode); /* with the commit */
    }
    enum gfs_err err = handle_sync(handle);
    deferred_send(mount, inode);
    if (err == GFS_OK) {
        handlers_keep_pages(mount, handle->file);
    } else {
        cache_data_dropped(mount->cache, inode, 0); /* the pages have data that may be lost */
    }
    return err;
}

static enum gfs_err clear_setid(fuse_req_t req, fuse_ino_t ino, struct gfs_file *file)
{
    struct request request;
    struct gfs_inode_attr attr = REQUEST_ATTR_INIT;
    request_init(&request, req, ino);
    request.call.file = file;
    enum gfs_err err = gfs_stat_at(request.fs, request.inode, "", &attr, &request.call);
    if (err != GFS_OK || handle_setid_bits(attr.mode) == 0) {
        return err;
    }
    attr.mode &= ~handle_setid_bits(attr.mode);
    err = gfs_setattr_at(request.fs, request.inode, "", &attr, GFS_SET_MODE, NULL, &request.call);
    cache_attr_changed(request.mount->cache, request.inode);
    return err;
}

/* The kernel clears setuid and setgid only before writes that pass through its cache. */
static enum gfs_err append(fuse_req_t req, fuse_ino_t ino, struct handle *handle, const char *data,
                           size_t size, uint64_t *ret_offset)
{
    bool keeps_setid = !handle->bypasses_pages || fuse_req_ctx(req)->uid == 0;
    enum gfs_err err = handle_append(handle, data, size, keeps_setid, ret_offset);
    if (err != GFS_ERR_PRECONDITION) {
        return err;
    }
    err = clear_setid(req, ino, handle->file);
    return err == GFS_OK ? handle_append(handle, data, size, true, ret_offset) : err;
}

struct written {
    fuse_req_t req;
    size_t len_bytes;
};

static void reply_written(void *take_written)
{
    struct written *written = take_written;
    fuse_reply_write(written->req, written->len_bytes);
    free(written);
}

/* For an append, `offset` is the size that the kernel last saw. */
static void on_write(fuse_req_t req, fuse_ino_t ino, const char *data, size_t size, off_t offset,
                     struct fuse_file_info *info)
{
    struct mount *mount = fuse_req_userdata(req);
    struct handle *handle = handlers_handle(info);
    uint64_t inode = gfs_file_inode(handle->file);
    uint64_t at = (uint64_t)offset;
    mount->create_run.has_written = true;
    if (!info->writepage) {
        finish_open(mount, handle);
    }
    deferred_send(mount, inode);
    drain_begin_write(mount->drain, handle, size);
    enum gfs_err err = (info->flags & O_APPEND) && !info->writepage
                           ? append(req, ino, handle, data, size, &at)
                           : gfs_pwrite(handle->file, at, data, size);
    drain_end_write(mount->drain, handle, size);
    bool bypasses_pages = handle->bypasses_pages && !info->writepage;
    /* After other writes, the kernel sends an fsync for O_SYNC. */
    if (err == GFS_OK && bypasses_pages && (info->flags & O_DSYNC)) {
        err = drain_sync(mount->drain, handle);
    }
    if (err != GFS_OK) {
        request_reply(req, err);
        return;
    }
    if (bypasses_pages) {
        struct written *written = need_memory(sizeof(*written));
        *written = (struct written){req, size};
        watchdog_note_written();
        pages_drop(mount->pages, inode, MIN(offset, (off_t)at), reply_written, written);
        return;
    }
    fuse_reply_write(req, size);
    /* O_APPEND was set by fcntl, and the kernel has cached the data in the wrong place. That page
     * is locked until the reply. */
    if (at != (uint64_t)offset) {
        pages_drop(mount->pages, inode, 0, NULL, NULL);
    }
}

/* Every close of a descriptor. As POSIX says, it ends the process's byte-range locks. */
static void on_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info)
{
    const struct gfs_lock unlock = {.struct_size = sizeof(unlock), .owner = info->lock_owner};
    struct mount *mount = fuse_req_userdata(req);
    struct handle *handle = handlers_handle(info);
    int error = 0;
    if (handle->writes &&
        !(mount->options.async_close && drain_close_early(mount->drain, handle))) {
        error = request_errno(drain_sync(mount->drain, handle));
    }
    if (handle_was_locked(handle)) {
        drain_wait_closed(mount->drain);
    }
    int earlier = handle_take_error(handle, false);
    int unlocked = request_errno(gfs_setlk(handle->file, &unlock, 0, NULL));
    fuse_reply_err(req, error != 0 ? error : earlier != 0 ? earlier : unlocked);
}

static void on_fsync(fuse_req_t req, fuse_ino_t ino, int data_only, struct fuse_file_info *info)
{
    struct mount *mount = fuse_req_userdata(req);
    struct handle *handle = handlers_handle(info);
    int error = request_errno(drain_sync(mount->drain, handle));
    drain_wait_closed(mount->drain);
    int earlier = handle_take_error(handle, true);
    fuse_reply_err(req, error != 0 ? error : earlier);
}

/* Changes of names are durable at once. After ENOSYS, the kernel reports success by itself. */
static void on_fsyncdir(fuse_req_t req, fuse_ino_t ino, int data_only, struct fuse_file_info *info)
{
    struct mount *mount = fuse_req_userdata(req);
    drain_wait_closed(mount->drain);
    fuse_reply_err(req, mount->options.async_close ? 0 : ENOSYS);
}

/* Nobody waits for it. A mapping may have written since the last close. */
static void on_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info)
{
    struct mount *mount = fuse_req_userdata(req);
    drain_close(mount->drain, handlers_handle(info));
    handle_release(handlers_handle(info));
    fuse_reply_err(req, 0);
}

void files_add_handlers(struct fuse_lowlevel_ops *ops)
{
    ops->open = on_open;
    ops->create = on_create;
    ops->read = on_read;
    ops->write = on_write;
    ops->flush = on_flush;
    ops->fsync = on_fsync;
    ops->fsyncdir = on_fsyncdir;
    ops->release = on_release;
}
