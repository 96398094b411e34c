/* Requests that look up, add and remove names. */
#include <errno.h>
#include <linux/fs.h>

#include "deferred.h"
#include "handlers.h"

static void on_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    struct request request;
    struct gfs_inode_attr attr = REQUEST_ATTR_INIT;
    request_init(&request, req, parent);
    enum gfs_err err = gfs_stat_at(request.fs, request.inode, name, &attr, &request.call);
    /* The reply lacks changes that are deferred, or were until a moment ago. */
    if (err == GFS_OK && S_ISREG(attr.mode) &&
        (deferred_has(request.mount, attr.inode) ||
         !cache_is_current(request.mount->cache, request.ticket, request.inode, name,
                           attr.inode))) {
        deferred_send(request.mount, attr.inode);
        request.ticket = cache_ticket(request.mount->cache);
        err = gfs_stat_at(request.fs, request.inode, name, &attr, &request.call);
    }
    if (err == GFS_ERR_NOT_FOUND) {
        request_reply_entry(&request, GFS_OK, name, NULL);
    } else {
        request_reply_entry(&request, err, name, &attr);
    }
}

static void on_forget(fuse_req_t req, fuse_ino_t ino, uint64_t lookups)
{
    struct mount *mount = fuse_req_userdata(req);
    if (ino != FUSE_ROOT_ID) {
        cache_forget(mount->cache, mount_swap_root(mount, ino), lookups);
    }
    fuse_reply_none(req);
}

static void on_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode)
{
    struct request request;
    struct gfs_inode_attr attr = REQUEST_ATTR_INIT;
    uint32_t exact;
    request_init(&request, req, parent);
    enum gfs_err err = request_new_mode(&request, mode & ALLPERMS, &exact);
    if (err == GFS_OK) {
        err = gfs_mkdir_at(request.fs, request.inode, name, exact, 0, &attr, &request.call);
    }
    request_reply_entry(&request, err, name, &attr);
}

static void on_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev)
{
    struct request request;
    struct gfs_inode_attr attr = REQUEST_ATTR_INIT;
    uint32_t exact;
    request_init(&request, req, parent);
    enum gfs_err err = request_new_mode(&request, mode, &exact);
    if (err == GFS_OK) {
        err = gfs_mknod_at(request.fs, request.inode, name, exact, rdev, &attr, &request.call);
    }
    request_reply_entry(&request, err, name, &attr);
}

static void on_symlink(fuse_req_t req, const char *target, fuse_ino_t parent, const char *name)
{
    struct request request;
    struct gfs_inode_attr attr = REQUEST_ATTR_INIT;
    request_init(&request, req, parent);
    enum gfs_err err =
        gfs_symlink_at(request.fs, request.inode, name, target, &attr, &request.call);
    request_reply_entry(&request, err, name, &attr);
}

static void on_readlink(fuse_req_t req, fuse_ino_t ino)
{
    struct request request;
    char *target;
    request_init(&request, req, ino);
    enum gfs_err err = gfs_readlink_at(request.fs, request.inode, "", &target, &request.call);
    if (err != GFS_OK) {
        request_reply(req, err);
        return;
    }
    fuse_reply_readlink(req, target);
    gfs_free(target);
}

static void on_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t parent, const char *name)
{
    struct request request;
    struct gfs_inode_attr attr = REQUEST_ATTR_INIT;
    request_init(&request, req, parent);
    uint64_t inode = mount_swap_root(request.mount, ino);
    deferred_send(request.mount, inode);
    enum gfs_err err =
        gfs_link_at(request.fs, inode, "", request.inode, name, &attr, &request.call);
    cache_attr_changed(request.mount->cache, inode);
    request_reply_entry(&request, err, name, &attr);
}

static void remove_name(fuse_req_t req, fuse_ino_t parent, const char *name, uint32_t flags)
{
    struct request request;
    request_init(&request, req, parent);
    enum gfs_err err = gfs_remove_at(request.fs, request.inode, name, flags, &request.call);
    cache_name_changed(request.mount->cache, request.inode, name);
    request_reply(req, err);
}

static void on_unlink(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    remove_name(req, parent, name, 0);
}

static void on_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    remove_name(req, parent, name, GFS_REMOVE_DIR);
}

static void on_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t new_parent,
                      const char *new_name, unsigned flags)
{
    if ((flags & ~(unsigned)(RENAME_NOREPLACE | RENAME_EXCHANGE)) != 0) {
        fuse_reply_err(req, EINVAL);
        return;
    }
    struct request request;
    request_init(&request, req, parent);
    struct cache *cache = request.mount->cache;
    uint64_t new_dir = mount_swap_root(request.mount, new_parent);
    uint32_t how = (flags & RENAME_NOREPLACE ? GFS_RENAME_NO_REPLACE : 0) |
                   (flags & RENAME_EXCHANGE ? GFS_RENAME_EXCHANGE : 0);
    drain_wait_closed(request.mount->drain); /* a file must not replace another before its data */
    enum gfs_err err =
        gfs_rename_at(request.fs, request.inode, name, new_dir, new_name, how, &request.call);
    cache_name_changed(cache, request.inode, name);
    cache_name_changed(cache, new_dir, new_name);
    if (err == GFS_OK) {
        /* The kernel moves its entry, with the rest of its lifetime, to the new name. */
        cache_give_name(cache, request.ticket, new_dir, new_name, request_now_s());
        if (flags & RENAME_EXCHANGE) {
            cache_give_name(cache, request.ticket, request.inode, name, request_now_s());
        }
    }
    request_reply(req, err);
}

void names_add_handlers(struct fuse_lowlevel_ops *ops)
{
    ops->lookup = on_lookup;
    ops->forget = on_forget;
    ops->mkdir = on_mkdir;
    ops->mknod = on_mknod;
    ops->symlink = on_symlink;
    ops->readlink = on_readlink;
    ops->link = on_link;
    ops->unlink = on_unlink;
    ops->rmdir = on_rmdir;
    ops->rename = on_rename;
}
