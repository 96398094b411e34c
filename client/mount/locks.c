/* flock and fcntl locks. A wait occupies no thread, and a signal cancels it. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>

#include "handlers.h"
#include "watchdog.h"

struct wait {
    fuse_req_t req;
    struct mount *mount;
    struct handle *handle;
    struct gfs_cancel_token *cancel;
    struct gfs_lock lock;
    bool blocks;
    uint64_t change; /* of the file, once the lock is held */
};

static struct gfs_lock to_lock(const struct flock *lock, const struct fuse_file_info *info)
{
    return (struct gfs_lock){
        .struct_size = sizeof(struct gfs_lock),
        .type = lock->l_type == F_UNLCK   ? GFS_LOCK_NONE
                : lock->l_type == F_RDLCK ? GFS_LOCK_SHARED
                                          : GFS_LOCK_EXCLUSIVE,
        .start = (uint64_t)lock->l_start,
        .len_bytes = (uint64_t)lock->l_len,
        .owner = info->lock_owner,
        .pid = (uint32_t)lock->l_pid,
    };
}

static void on_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info,
                     struct flock *lock)
{
    const struct mount *mount = fuse_req_userdata(req);
    const struct gfs_lock wanted = to_lock(lock, info);
    struct gfs_lock conflict = {.struct_size = sizeof(conflict)};
    enum gfs_err err = gfs_getlk(handlers_file(info), &wanted, &conflict, NULL);
    if (err != GFS_OK) {
        request_reply(req, err);
        return;
    }
    struct flock found = {.l_type = F_UNLCK};
    if (conflict.type != GFS_LOCK_NONE) {
        found = (struct flock){
            .l_type = conflict.type == GFS_LOCK_SHARED ? F_RDLCK : F_WRLCK,
            .l_start = (off_t)conflict.start,
            .l_len = (off_t)conflict.len_bytes,
            .l_pid = conflict.session == gfs_session_id(mount->fs) ? (pid_t)conflict.pid : 0,
        };
    }
    fuse_reply_lock(req, &found);
}

static void reply_wait(struct wait *take_wait, enum gfs_err err)
{
    request_reply(take_wait->req, err == GFS_ERR_BUSY ? GFS_ERR_NO_LOCKS : err);
    gfs_cancel_free(take_wait->cancel);
    handle_drop(take_wait->handle);
    free(take_wait);
}

static void revalidated(void *take_wait)
{
    struct wait *wait = take_wait;
    cache_data_dropped(wait->mount->cache, gfs_file_inode(wait->handle->file), wait->change);
    reply_wait(wait, GFS_OK);
}

/* The new holder must see what the previous one wrote. If that cannot be checked, assume that it
 * wrote. */
static void revalidate(struct wait *take_wait)
{
    struct mount *mount = take_wait->mount;
    struct gfs_file *file = take_wait->handle->file;
    struct gfs_inode_attr attr = REQUEST_ATTR_INIT;
    const struct gfs_call call = {.struct_size = sizeof(call), .file = file};
    uint64_t inode = gfs_file_inode(file);
    handlers_keep_pages(mount, file); /* libgfs syncs by itself at an unlock */
    take_wait->change = gfs_stat_at(mount->fs, inode, "", &attr, &call) == GFS_OK ? attr.change : 0;
    if (cache_keeps_data(mount->cache, inode, take_wait->change)) {
        reply_wait(take_wait, GFS_OK);
        return;
    }
    cache_attr_changed(mount->cache, inode);
    pages_drop(mount->pages, inode, 0, revalidated, take_wait);
}

static void on_interrupt(fuse_req_t req, void *arg)
{
    gfs_cancel(arg);
}

static void wait_ended(void *arg, enum gfs_err err)
{
    struct wait *wait = arg;
    fuse_req_interrupt_func(wait->req, NULL, NULL);
    if (err == GFS_OK && wait->lock.type != GFS_LOCK_NONE) {
        revalidate(wait);
    } else {
        reply_wait(wait, err);
    }
}

static void send_lock(struct wait *take_wait)
{
    struct gfs_file *file = take_wait->handle->file;
    const struct gfs_lock lock = take_wait->lock;
    struct gfs_call call = {.struct_size = sizeof(call), .cancel = take_wait->cancel};
    if (!take_wait->blocks || lock.type == GFS_LOCK_NONE) {
        wait_ended(take_wait, gfs_setlk(file, &lock, 0, &call));
        return;
    }
    call.done = wait_ended;
    call.arg = take_wait;
    fuse_req_interrupt_func(take_wait->req, on_interrupt, take_wait->cancel);
    enum gfs_err err = gfs_setlk(file, &lock, GFS_WAIT_FOREVER, &call);
    if (err != GFS_OK) {
        wait_ended(take_wait, err);
    }
}

static void written_back(void *take_wait)
{
    struct wait *wait = take_wait;
    drain_wait_closed(wait->mount->drain);
    send_lock(wait);
}

static void set_lock(fuse_req_t req, struct handle *handle, const struct gfs_lock *lock,
                     bool blocks)
{
    struct mount *mount = fuse_req_userdata(req);
    struct wait *wait = calloc(1, sizeof(*wait));
    if (wait == NULL || gfs_cancel_new(mount->fs, &wait->cancel) != GFS_OK) {
        free(wait);
        fuse_reply_err(req, ENOLCK);
        return;
    }
    *wait = (struct wait){req, mount, handle_hold(handle), wait->cancel, *lock, blocks, 0};
    watchdog_cancel_with(wait->cancel);
    if (lock->type == GFS_LOCK_EXCLUSIVE) {
        handle_note_locked(handle);
    } else if (handle_was_locked(handle)) {
        /* The next holder must see what was written under the lock. libgfs syncs the file itself.
         */
        handlers_write_back(mount, handle, written_back, wait);
        return;
    }
    send_lock(wait);
}

static void on_setlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info,
                     struct flock *lock, int blocks)
{
    const struct gfs_lock wanted = to_lock(lock, info);
    set_lock(req, handlers_handle(info), &wanted, blocks);
}

static void on_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info, int operation)
{
    const struct gfs_lock wanted = {
        .struct_size = sizeof(wanted),
        .type = operation & LOCK_UN   ? GFS_LOCK_NONE
                : operation & LOCK_SH ? GFS_LOCK_SHARED
                                      : GFS_LOCK_EXCLUSIVE,
        .flock = true,
        .pid = (uint32_t)fuse_req_ctx(req)->pid,
    };
    set_lock(req, handlers_handle(info), &wanted, !(operation & LOCK_NB));
}

void locks_add_handlers(struct fuse_lowlevel_ops *ops)
{
    ops->getlk = on_getlk;
    ops->setlk = on_setlk;
    ops->flock = on_flock;
}
