#include "handlers.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/fuse.h>
#include <string.h>
#include <sys/file.h>
#include <sys/xattr.h>

#include "common/mounts/mounts.h"
#include "request.h"

static void start(fuse_req_t req, enum vfs_op_type type, fuse_ino_t ino,
                  const struct fuse_file_info *info)
{
    request_start(request_new(req, type, ino, info));
}

static struct request *named(fuse_req_t req, enum vfs_op_type type, fuse_ino_t ino,
                             const char *name, uint32_t mode)
{
    struct request *request = request_new(req, type, ino, NULL);
    request->op.name = name;
    request->op.mode = mode;
    return request;
}

static struct request *ranged(fuse_req_t req, enum vfs_op_type type, fuse_ino_t ino,
                              const struct fuse_file_info *info, off_t offset, uint64_t len_bytes)
{
    struct request *request = request_new(req, type, ino, info);
    request->op.offset = (uint64_t)offset;
    request->op.len_bytes = len_bytes;
    return request;
}

/* ---- names ---- */

static void on_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    request_start(named(req, VFS_LOOKUP, parent, name, 0));
}

static void on_forget(fuse_req_t req, fuse_ino_t ino, uint64_t lookups)
{
    const struct mount *mount = fuse_req_userdata(req);
    vfs_forget(mount->vfs, mount_swap_root(mount, ino), lookups);
    fuse_reply_none(req);
}

static void on_readlink(fuse_req_t req, fuse_ino_t ino)
{
    start(req, VFS_READLINK, ino, NULL);
}

static void on_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode)
{
    request_start(named(req, VFS_MKDIR, parent, name, mode));
}

static void on_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev)
{
    struct request *request = named(req, VFS_MKNOD, parent, name, mode);
    request->op.attr.rdev = rdev;
    request_start(request);
}

static void on_symlink(fuse_req_t req, const char *target, fuse_ino_t parent, const char *name)
{
    struct request *request = named(req, VFS_SYMLINK, parent, name, 0);
    request->op.name2 = target;
    request_start(request);
}

static void on_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t parent, const char *name)
{
    struct request *request = request_new(req, VFS_LINK, ino, NULL);
    request->op.inode2 = mount_swap_root(request->mount, parent);
    request->op.name2 = name;
    request_start(request);
}

static void on_unlink(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    request_start(named(req, VFS_UNLINK, parent, name, 0));
}

static void on_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    request_start(named(req, VFS_RMDIR, parent, name, 0));
}

static void on_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t new_parent,
                      const char *new_name, unsigned flags)
{
    if ((flags & ~(unsigned)(RENAME_NOREPLACE | RENAME_EXCHANGE | RENAME_WHITEOUT)) != 0) {
        fuse_reply_err(req, EINVAL);
        return;
    }
    struct request *request = named(req, VFS_RENAME, parent, name, 0);
    request->op.inode2 = mount_swap_root(request->mount, new_parent);
    request->op.name2 = new_name;
    request->op.flags = (flags & RENAME_NOREPLACE ? GFS_RENAME_NO_REPLACE : 0) |
                        (flags & RENAME_EXCHANGE ? GFS_RENAME_EXCHANGE : 0) |
                        (flags & RENAME_WHITEOUT ? GFS_RENAME_WHITEOUT : 0);
    request_start(request);
}

/* ---- attributes ---- */

static void on_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info)
{
    start(req, VFS_GETATTR, ino, info);
}

static uint32_t fields_to_set(int to_set)
{
    static const struct {
        int kernel;
        uint32_t library;
    } FIELDS[] = {
        {FUSE_SET_ATTR_MODE, GFS_SET_MODE},
        {FUSE_SET_ATTR_UID, GFS_SET_UID},
        {FUSE_SET_ATTR_GID, GFS_SET_GID},
        {FUSE_SET_ATTR_SIZE, GFS_SET_SIZE},
        {FUSE_SET_ATTR_ATIME, GFS_SET_ATIME},
        {FUSE_SET_ATTR_MTIME, GFS_SET_MTIME},
        {FUSE_SET_ATTR_ATIME_NOW, GFS_SET_ATIME_NOW},
        {FUSE_SET_ATTR_MTIME_NOW, GFS_SET_MTIME_NOW},
    };
    uint32_t which = 0;
    for (size_t i = 0; i < sizeof(FIELDS) / sizeof(FIELDS[0]); i++) {
        which |= to_set & FIELDS[i].kernel ? FIELDS[i].library : 0;
    }
    /* With "now" the kernel also sends its own time. */
    which &= which & GFS_SET_ATIME_NOW ? ~(uint32_t)GFS_SET_ATIME : ~0U;
    which &= which & GFS_SET_MTIME_NOW ? ~(uint32_t)GFS_SET_MTIME : ~0U;
    return which;
}

static void on_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *st, int to_set,
                       struct fuse_file_info *info)
{
    struct request *request = request_new(req, VFS_SETATTR, ino, info);
    const struct idmap *idmap = &request->mount->idmap;
    request->op.flags = fields_to_set(to_set);
    request->op.attr = (struct gfs_inode_attr){
        .struct_size = sizeof(struct gfs_inode_attr),
        .mode = st->st_mode,
        .uid = idmap_to_cluster(idmap->user, st->st_uid),
        .gid = idmap_to_cluster(idmap->group, st->st_gid),
        .size_bytes = (uint64_t)st->st_size,
        .atime_s = st->st_atim.tv_sec,
        .atime_ns = (uint32_t)st->st_atim.tv_nsec,
        .mtime_s = st->st_mtim.tv_sec,
        .mtime_ns = (uint32_t)st->st_mtim.tv_nsec,
    };
    request_start(request);
}

static void on_access(fuse_req_t req, fuse_ino_t ino, int mask)
{
    request_start(named(req, VFS_ACCESS, ino, NULL, (uint32_t)mask));
}

static void on_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
    struct request *request = named(req, VFS_GETXATTR, ino, name, 0);
    request->reply_bytes = size;
    if (strcmp(name, MOUNTS_DRAIN_XATTR) == 0) {
        request->op.type = VFS_FSYNCDIR;
        request->success_code = ENODATA;
    }
    request_start(request);
}

static void on_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size)
{
    struct request *request = request_new(req, VFS_LISTXATTR, ino, NULL);
    request->reply_bytes = size;
    request_start(request);
}

static void on_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value,
                        size_t size, int flags)
{
    struct request *request = named(req, VFS_SETXATTR, ino, name, 0);
    request->op.data = value;
    request->op.len_bytes = size;
    request->op.flags = (flags & XATTR_CREATE ? GFS_XATTR_CREATE : 0) |
                        (flags & XATTR_REPLACE ? GFS_XATTR_REPLACE : 0);
    request_start(request);
}

static void on_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name)
{
    request_start(named(req, VFS_REMOVEXATTR, ino, name, 0));
}

static void on_statfs(fuse_req_t req, fuse_ino_t ino)
{
    start(req, VFS_STATFS, ino, NULL);
}

/* ---- files ---- */

/* The page cache is right only if the daemon can see when its users have handled their replies. */
static uint32_t flags_to_open(const struct request *request, const struct fuse_file_info *info)
{
    const struct mount *mount = request->mount;
    bool is_hidden = request->op.thread == 0 || !mount->sees_callers;
    if (!mount->maps_uncached || mount->options.at_ms != 0) {
        return (uint32_t)info->flags;
    }
    bool bypasses =
        (info->flags & O_DIRECT) || (is_hidden && (info->flags & O_ACCMODE) != O_WRONLY);
    return (uint32_t)info->flags | (bypasses ? VFS_UNCACHED : 0) |
           (mount->options.caches_shared ? 0 : VFS_MAY_BYPASS);
}

static void on_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info)
{
    struct request *request = request_new(req, VFS_OPEN, ino, NULL);
    request->op.flags = flags_to_open(request, info);
    request_start(request);
}

static void on_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
                      struct fuse_file_info *info)
{
    struct request *request = named(req, VFS_CREATE, parent, name, mode);
    request->op.flags = flags_to_open(request, info);
    request_start(request);
}

static void on_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t offset,
                    struct fuse_file_info *info)
{
    struct request *request = ranged(req, VFS_READ, ino, info, offset, size);
    /* A read that fills pages names no owner. */
    request->op.flags = (uint32_t)info->flags | (info->lock_owner != 0 ? VFS_UNCACHED : 0);
    request_start(request);
}

static void on_write(fuse_req_t req, fuse_ino_t ino, const char *data, size_t size, off_t offset,
                     struct fuse_file_info *info)
{
    struct request *request = ranged(req, VFS_WRITE, ino, info, offset, size);
    request->op.flags = (uint32_t)info->flags | (info->writepage ? VFS_WRITE_BACK : 0);
    request->op.data = data;
    request_start(request);
}

static void on_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info)
{
    struct request *request = request_new(req, VFS_FLUSH, ino, info);
    request->op.lock.owner = info->lock_owner;
    request_start(request);
}

static void on_fsync(fuse_req_t req, fuse_ino_t ino, int data_only, struct fuse_file_info *info)
{
    struct request *request = request_new(req, VFS_FSYNC, ino, info);
    request->op.flags = data_only ? VFS_DATA_ONLY : 0;
    request_start(request);
}

static void on_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info)
{
    start(req, VFS_RELEASE, ino, info);
}

static void on_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t offset, off_t length,
                         struct fuse_file_info *info)
{
    struct request *request = ranged(req, VFS_FALLOCATE, ino, info, offset, (uint64_t)length);
    request->op.mode = (uint32_t)mode;
    request_start(request);
}

/* The kernel handles every `whence` but SEEK_DATA and SEEK_HOLE itself. */
static void on_lseek(fuse_req_t req, fuse_ino_t ino, off_t offset, int whence,
                     struct fuse_file_info *info)
{
    struct request *request = ranged(req, VFS_LSEEK, ino, info, offset, 0);
    request->op.mode = (uint32_t)whence;
    request_start(request);
}

static void on_copy_file_range(fuse_req_t req, fuse_ino_t from_ino, off_t from_offset,
                               struct fuse_file_info *from, fuse_ino_t to_ino, off_t to_offset,
                               struct fuse_file_info *to, size_t len_bytes, int flags)
{
    struct request *request =
        ranged(req, VFS_COPY, to_ino, to, to_offset, from_offset == to_offset ? len_bytes : 0);
    request->op.handle2 = from->fh;
    request_start(request);
}

/* ---- directories ---- */

static void on_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info)
{
    start(req, VFS_OPENDIR, ino, NULL);
}

static void on_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t offset,
                       struct fuse_file_info *info)
{
    struct request *request = ranged(req, VFS_READDIR, ino, info, offset, size);
    request->op.mode = FUSE_NAME_OFFSET;
    request_start(request);
}

static void on_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t offset,
                           struct fuse_file_info *info)
{
    struct request *request = ranged(req, VFS_READDIR, ino, info, offset, size);
    request->op.mode = FUSE_NAME_OFFSET_DIRENTPLUS;
    request->op.flags = VFS_PLUS;
    request->kind = REQUEST_READDIRPLUS;
    request_start(request);
}

static void on_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info)
{
    start(req, VFS_RELEASEDIR, ino, info);
}

/* After ENOSYS, the kernel reports success by itself. */
static void on_fsyncdir(fuse_req_t req, fuse_ino_t ino, int data_only, struct fuse_file_info *info)
{
    struct request *request = request_new(req, VFS_FSYNCDIR, ino, NULL);
    const struct options *options = &request->mount->options;
    request->success_code =
        options->async_close || options->async || options->writeback ? 0 : ENOSYS;
    request_start(request);
}

static void on_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned command, void *arg,
                     struct fuse_file_info *info, unsigned flags, const void *in, size_t in_bytes,
                     size_t out_bytes)
{
    const struct mount *mount = fuse_req_userdata(req);
    uint64_t offset;
    if (command == CACHE_SIZE_IOCTL) {
        fuse_reply_ioctl(req, 0, &mount->options.cache_bytes, sizeof(uint64_t));
    } else if (command == CACHE_WARM_IOCTL && in_bytes == sizeof(offset)) {
        memcpy(&offset, in, sizeof(offset));
        request_start(ranged(req, VFS_WARMUP, ino, info, (off_t)offset, 0));
    } else {
        fuse_reply_err(req, ENOSYS); /* as without this handler */
    }
}

/* ---- locks ---- */

static struct request *locking(fuse_req_t req, enum vfs_op_type type, fuse_ino_t ino,
                               const struct fuse_file_info *info, const struct flock *lock)
{
    struct request *request = request_new(req, type, ino, info);
    request->op.lock = (struct gfs_lock){
        .struct_size = sizeof(struct gfs_lock),
        .type = lock->l_type == F_UNLCK   ? GFS_LOCK_NONE
                : lock->l_type == F_RDLCK ? GFS_LOCK_SHARED
                                          : GFS_LOCK_EXCLUSIVE,
        .start = (uint64_t)lock->l_start,
        .len_bytes = (uint64_t)lock->l_len,
        .owner = info->lock_owner,
        .pid = (uint32_t)lock->l_pid,
    };
    return request;
}

static void on_interrupt(fuse_req_t req, void *arg)
{
    struct request *request = arg;
    vfs_cancel(request->mount->vfs, &request->op);
}

static void set_lock(struct request *take_request, bool waits)
{
    if (waits && take_request->op.lock.type != GFS_LOCK_NONE) {
        take_request->op.flags = VFS_WAIT;
        fuse_req_interrupt_func(take_request->req, on_interrupt, take_request);
    }
    request_start(take_request);
}

static void on_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info,
                     struct flock *lock)
{
    request_start(locking(req, VFS_GETLK, ino, info, lock));
}

static void on_setlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info,
                     struct flock *lock, int waits)
{
    set_lock(locking(req, VFS_SETLK, ino, info, lock), waits);
}

static void on_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info, int operation)
{
    struct request *request = request_new(req, VFS_SETLK, ino, info);
    request->kind = REQUEST_FLOCK;
    request->op.lock = (struct gfs_lock){
        .struct_size = sizeof(struct gfs_lock),
        .type = operation & LOCK_UN   ? GFS_LOCK_NONE
                : operation & LOCK_SH ? GFS_LOCK_SHARED
                                      : GFS_LOCK_EXCLUSIVE,
        .flock = true,
        .pid = request->op.thread,
    };
    set_lock(request, !(operation & LOCK_NB));
}

struct fuse_lowlevel_ops handlers_of(const struct mount *mount)
{
    struct fuse_lowlevel_ops ops = {
        .lookup = on_lookup,
        .forget = on_forget,
        .readlink = on_readlink,
        .mkdir = on_mkdir,
        .mknod = on_mknod,
        .symlink = on_symlink,
        .link = on_link,
        .unlink = on_unlink,
        .rmdir = on_rmdir,
        .rename = on_rename,
        .getattr = on_getattr,
        .setattr = on_setattr,
        .access = on_access,
        .getxattr = on_getxattr,
        .listxattr = on_listxattr,
        .setxattr = on_setxattr,
        .removexattr = on_removexattr,
        .statfs = on_statfs,
        .open = on_open,
        .create = on_create,
        .read = on_read,
        .write = on_write,
        .release = on_release,
        .opendir = on_opendir,
        .readdir = on_readdir,
        .readdirplus = on_readdirplus,
        .releasedir = on_releasedir,
        .fsyncdir = on_fsyncdir,
        .ioctl = mount->disk != NULL ? on_ioctl : NULL,
    };
    /* In the past nothing is written, and the kernel keeps the locks. */
    if (mount->options.at_ms == 0) {
        ops.flush = on_flush;
        ops.fsync = on_fsync;
        ops.fallocate = on_fallocate;
        ops.lseek = on_lseek;
        ops.copy_file_range = on_copy_file_range;
        ops.getlk = on_getlk;
        ops.setlk = on_setlk;
        ops.flock = on_flock;
    }
    return ops;
}
