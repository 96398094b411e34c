#include "replies.h"

#include <errno.h>
#include <stdlib.h>

#include "common/base/base.h"
#include "common/process/process.h"
#include "gfs_limits.h"
#include "request.h"

#define SECTOR_BYTES       512U
#define BLOCK_BYTES        (128U << 10) /* st_blksize */
#define STATFS_BLOCK_BYTES 4096U

/* Logs failures of the cluster and refusals by a retention, which an errno cannot describe. */
static int to_errno(const struct vfs_op *op)
{
    enum gfs_err_class kind = gfs_err_class(op->err);
    int code = gfs_err_errno(op->err);
    bool is_failure = kind == GFS_ERR_CLASS_RETRY || kind == GFS_ERR_CLASS_ELSE;
    /* The kernel would answer ESTALE by making the call again. */
    if ((is_failure && code != ENOSPC && code != ENOMEM) || op->err == GFS_ERR_TOO_LATE) {
        code = EIO;
    }
    if ((is_failure || code == EIO || op->err == GFS_ERR_RETAINED) && op->why != NULL) {
        log_event(LOG_WARN, "call_failed", "why=\"%s\"", op->why);
    }
    return op->err == GFS_ERR_CANCELLED ? EINTR : code;
}

static struct stat to_stat(const struct mount *mount, const struct gfs_inode_attr *attr)
{
    return (struct stat){
        .st_ino = mount_shown_number(mount, attr->inode),
        .st_mode = attr->mode,
        .st_nlink = attr->nlink,
        .st_uid = idmap_to_local(mount->idmap.user, attr->uid),
        .st_gid = idmap_to_local(mount->idmap.group, attr->gid),
        .st_rdev = attr->rdev,
        .st_size = (off_t)attr->size_bytes,
        .st_blksize = BLOCK_BYTES,
        .st_blocks = (blkcnt_t)((attr->allocated_bytes + SECTOR_BYTES - 1) / SECTOR_BYTES),
        .st_atim = {attr->atime_s, attr->atime_ns},
        .st_mtim = {attr->mtime_s, attr->mtime_ns},
        .st_ctim = {attr->ctime_s, attr->ctime_ns},
    };
}

static struct fuse_entry_param to_entry(const struct mount *mount, const struct vfs_entry *entry)
{
    return (struct fuse_entry_param){.ino = mount_swap_root(mount, entry->attr.inode),
                                     .generation = entry->generation,
                                     .attr = to_stat(mount, &entry->attr),
                                     .attr_timeout = entry->attr_s,
                                     .entry_timeout = entry->name_s};
}

static void reply_listing(const struct request *request)
{
    const struct vfs_op *op = &request->op;
    const struct vfs_dirent *entries = op->result;
    char *data = need_memory(op->len_bytes + 1);
    size_t used_bytes = 0;
    for (size_t i = 0; i < op->count; i++) {
        const struct vfs_dirent *from = &entries[i];
        struct fuse_entry_param entry = to_entry(request->mount, &from->entry);
        size_t left_bytes = op->len_bytes - used_bytes;
        entry.ino = from->is_entry ? entry.ino : 0;
        if (op->flags & VFS_PLUS) {
            used_bytes += fuse_add_direntry_plus(request->req, data + used_bytes, left_bytes,
                                                 from->name, &entry, (off_t)from->next);
        } else {
            used_bytes += fuse_add_direntry(request->req, data + used_bytes, left_bytes, from->name,
                                            &entry.attr, (off_t)from->next);
        }
    }
    fuse_reply_buf(request->req, data, used_bytes);
    free(data);
}

/* A size of 0 asks for the length alone. */
static void reply_xattr(const struct request *request)
{
    if (request->reply_bytes == 0) {
        fuse_reply_xattr(request->req, request->op.count);
    } else if (request->op.count > request->reply_bytes) {
        fuse_reply_err(request->req, ERANGE);
    } else {
        fuse_reply_buf(request->req, request->op.result, request->op.count);
    }
}

/* As on ext4, space that is free but reserved counts in f_bfree and not in f_bavail. */
static void reply_space(fuse_req_t req, const struct vfs_space *space)
{
    const struct statvfs st = {
        .f_bsize = STATFS_BLOCK_BYTES,
        .f_frsize = STATFS_BLOCK_BYTES,
        .f_blocks = space->bytes / STATFS_BLOCK_BYTES,
        .f_bfree = space->free_bytes / STATFS_BLOCK_BYTES,
        .f_bavail = space->writable_bytes / STATFS_BLOCK_BYTES,
        .f_files = space->files,
        .f_ffree = space->free_files,
        .f_namemax = GFS_NAME_MAX_BYTES,
    };
    fuse_reply_statfs(req, &st);
}

static void reply_lock(fuse_req_t req, const struct gfs_lock *conflict)
{
    struct flock found = {.l_type = F_UNLCK};
    if (conflict->type != GFS_LOCK_NONE) {
        found = (struct flock){
            .l_type = conflict->type == GFS_LOCK_SHARED ? F_RDLCK : F_WRLCK,
            .l_start = (off_t)conflict->start,
            .l_len = (off_t)conflict->len_bytes,
            .l_pid = (pid_t)conflict->pid,
        };
    }
    fuse_reply_lock(req, &found);
}

/* False: the operation has no entry and no handle. */
static bool reply_inode(const struct request *request)
{
    const struct vfs_op *op = &request->op;
    const struct fuse_entry_param entry = to_entry(request->mount, &op->entry);
    const struct fuse_file_info info = {.fh = op->opened,
                                        .keep_cache = op->keeps_pages,
                                        .direct_io = op->bypasses_pages};
    if (op->type == VFS_GETATTR || op->type == VFS_SETATTR) {
        fuse_reply_attr(request->req, &entry.attr, entry.attr_timeout);
    } else if (op->opened != 0 && entry.ino != 0) {
        fuse_reply_create(request->req, &entry, &info);
    } else if (op->opened != 0) {
        fuse_reply_open(request->req, &info);
    } else if (entry.ino != 0 || op->type == VFS_LOOKUP) {
        fuse_reply_entry(request->req, &entry);
    } else {
        return false;
    }
    return true;
}

static void reply(const struct request *request)
{
    const struct vfs_op *op = &request->op;
    fuse_req_t req = request->req;
    if (op->type == VFS_READ) {
        fuse_reply_buf(req, op->result, op->count);
    } else if (op->type == VFS_COPY && op->count == 0) {
        fuse_reply_err(req, EOPNOTSUPP);
    } else if (op->type == VFS_WRITE || op->type == VFS_COPY) {
        fuse_reply_write(req, op->count);
    } else if (op->type == VFS_WARMUP) {
        fuse_reply_ioctl(req, (int)op->count, NULL, 0);
    } else if (op->type == VFS_READLINK) {
        fuse_reply_readlink(req, op->result);
    } else if (op->type == VFS_READDIR) {
        reply_listing(request);
    } else if (op->type == VFS_GETXATTR || op->type == VFS_LISTXATTR) {
        reply_xattr(request);
    } else if (op->type == VFS_STATFS) {
        reply_space(req, &op->space);
    } else if (op->type == VFS_GETLK) {
        reply_lock(req, &op->lock);
    } else if (op->type == VFS_LSEEK && op->count == UINT64_MAX) {
        fuse_reply_err(req, ENXIO);
    } else if (op->type == VFS_LSEEK) {
        fuse_reply_lseek(req, (off_t)op->count);
    } else if (!reply_inode(request)) {
        fuse_reply_err(req, request->success_code);
    }
}

void replies_send(void *arg, struct vfs_op *op)
{
    struct request *request = (struct request *)op;
    if (op->type == VFS_SETLK) {
        fuse_req_interrupt_func(request->req, NULL, NULL);
    }
    request_end(request);
    if (op->is_abandoned) {
        fuse_reply_none(request->req);
    } else if (op->err != GFS_OK) {
        fuse_reply_err(request->req, to_errno(op));
    } else {
        reply(request);
    }
    request_free(request);
}
