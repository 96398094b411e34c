/* Requests about open files and their data. A handle is a struct gfs_file. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#include "handlers.h"
#include "invalidate.h"

static int open_flags(int flags)
{
    int access = flags & O_ACCMODE;
    return (access != O_WRONLY ? GFS_OPEN_READ : 0) | (access != O_RDONLY ? GFS_OPEN_WRITE : 0);
}

static void on_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info)
{
    struct request request;
    struct gfs_inode_attr attr = REQUEST_ATTR_INIT;
    struct gfs_file *file;
    request_init(&request, req, ino);
    enum gfs_err err = gfs_open_at(request.fs, request.inode, "", open_flags(info->flags), NULL,
                                   &file, &attr, &request.call);
    if (err != GFS_OK) {
        request_reply(req, err); /* on ESTALE the kernel looks the path up again */
        return;
    }
    /* Close-to-open consistency cannot wait for an invalidation. */
    info->keep_cache = cache_keeps_data(request.mount->cache, attr.inode, attr.change);
    if (!info->keep_cache) {
        invalidate_inode(request.mount, attr.inode, false);
    }
    info->fh = (uintptr_t)file;
    if (fuse_reply_open(req, info) != 0) {
        gfs_abandon(file);
    }
}

static void on_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
                      struct fuse_file_info *info)
{
    struct request request;
    struct gfs_inode_attr attr = REQUEST_ATTR_INIT;
    struct gfs_new_file new_file = {.struct_size = sizeof(new_file)};
    struct gfs_file *file = NULL;
    request_init(&request, req, parent);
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
    info->fh = (uintptr_t)file;
    if (fuse_reply_create(req, &entry, info) != 0) {
        cache_forget(request.mount->cache, attr.inode, 1);
        gfs_abandon(file);
    }
}

static void on_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t offset,
                    struct fuse_file_info *info)
{
    size_t len_bytes = 0;
    char *data = malloc(size);
    enum gfs_err err =
        data != NULL ? gfs_pread(handlers_file(info), (uint64_t)offset, data, size, &len_bytes)
                     : GFS_ERR_NO_MEMORY;
    if (err == GFS_OK) {
        fuse_reply_buf(req, data, len_bytes);
    } else {
        request_reply(req, err);
    }
    free(data);
}

static void on_write(fuse_req_t req, fuse_ino_t ino, const char *data, size_t size, off_t offset,
                     struct fuse_file_info *info)
{
    enum gfs_err err = gfs_pwrite(handlers_file(info), (uint64_t)offset, data, size);
    if (err == GFS_OK) {
        fuse_reply_write(req, size);
    } else {
        request_reply(req, err);
    }
}

/* Every close of a descriptor. As POSIX says, it ends the process's byte-range locks. */
static void on_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info)
{
    const struct gfs_lock unlock = {.struct_size = sizeof(unlock), .owner = info->lock_owner};
    enum gfs_err err = gfs_sync(handlers_file(info));
    enum gfs_err unlocked = gfs_setlk(handlers_file(info), &unlock, 0, NULL);
    request_reply(req, err != GFS_OK ? err : unlocked);
}

static void on_fsync(fuse_req_t req, fuse_ino_t ino, int data_only, struct fuse_file_info *info)
{
    request_reply(req, gfs_sync(handlers_file(info)));
}

static void on_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info)
{
    request_reply(req, gfs_close(handlers_file(info)));
}

void files_add_handlers(struct fuse_lowlevel_ops *ops)
{
    ops->open = on_open;
    ops->create = on_create;
    ops->read = on_read;
    ops->write = on_write;
    ops->flush = on_flush;
    ops->fsync = on_fsync;
    ops->release = on_release;
}
