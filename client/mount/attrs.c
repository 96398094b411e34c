/* Requests about attributes: of inodes, extended ones, and of the file system. */
#include <errno.h>
#include <string.h>
#include <sys/xattr.h>

#include "deferred.h"
#include "gfs_limits.h"
#include "handlers.h"
#include "umount.h"

#define STATFS_BLOCK_BYTES 4096U
#define STATFS_FILES_FREE  (1ULL << 31) /* without a quota, the master's memory is the limit */

static void on_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info)
{
    struct request request;
    struct gfs_inode_attr attr = REQUEST_ATTR_INIT;
    request_init(&request, req, ino);
    request.call.file = info != NULL ? handlers_file(info) : NULL;
    enum gfs_err err = deferred_stat(&request, &attr);
    request_reply_attr(&request, err, &attr);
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

static enum gfs_err set_now(struct request *request, const struct gfs_inode_attr *wanted,
                            uint32_t which, struct gfs_inode_attr *ret_attr)
{
    enum gfs_err err = GFS_OK;
    deferred_send(request->mount, request->inode);
    /* With a size, the mode clears setuid bits. A writer may do that only while they are set, and
     * the truncation clears them too. */
    if ((which & GFS_SET_SIZE) && (which & GFS_SET_MODE)) {
        err = gfs_setattr_at(request->fs, request->inode, "", wanted, GFS_SET_MODE, NULL,
                             &request->call);
        which &= ~(uint32_t)GFS_SET_MODE;
    }
    if (err == GFS_OK) {
        err = gfs_setattr_at(request->fs, request->inode, "", wanted, which, ret_attr,
                             &request->call);
    }
    return err;
}

static void on_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *st, int to_set,
                       struct fuse_file_info *info)
{
    const struct mount *mount = fuse_req_userdata(req);
    const struct gfs_inode_attr wanted = {
        .struct_size = sizeof(wanted),
        .mode = st->st_mode,
        .uid = idmap_to_cluster(mount->idmap.user, st->st_uid),
        .gid = idmap_to_cluster(mount->idmap.group, st->st_gid),
        .size_bytes = (uint64_t)st->st_size,
        .atime_s = st->st_atim.tv_sec,
        .atime_ns = (uint32_t)st->st_atim.tv_nsec,
        .mtime_s = st->st_mtim.tv_sec,
        .mtime_ns = (uint32_t)st->st_mtim.tv_nsec,
    };
    struct request request;
    struct gfs_inode_attr attr = REQUEST_ATTR_INIT;
    request_init(&request, req, ino);
    request.call.file = info != NULL ? handlers_file(info) : NULL;
    uint32_t which = fields_to_set(to_set);
    bool is_deferred = deferred_setattr(&request, &wanted, which, &attr);
    enum gfs_err err = is_deferred ? GFS_OK : set_now(&request, &wanted, which, &attr);
    struct cache *cache = request.mount->cache;
    request_reply_attr(&request, err, &attr);
    if (is_deferred) {
        cache_attr_deferred(cache, request.inode);
    } else {
        cache_attr_changed(cache, request.inode);
    }
}

/* size 0 asks for the length alone. */
static void reply_bytes(fuse_req_t req, enum gfs_err err, char *take_bytes, size_t len_bytes,
                        size_t size)
{
    if (err != GFS_OK) {
        request_reply(req, err);
    } else if (size == 0) {
        fuse_reply_xattr(req, len_bytes);
    } else if (len_bytes > size) {
        fuse_reply_err(req, ERANGE);
    } else {
        fuse_reply_buf(req, take_bytes, len_bytes);
    }
    gfs_free(take_bytes);
}

static bool has_no_xattrs(fuse_req_t req, fuse_ino_t ino)
{
    struct mount *mount = fuse_req_userdata(req);
    return cache_has_no_xattrs(mount->cache, mount_swap_root(mount, ino));
}

static void on_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
    char *value = NULL;
    size_t len_bytes = 0;
    enum gfs_err err = GFS_ERR_NO_ATTR;
    if (strcmp(name, UMOUNT_XATTR) == 0) {
        const struct mount *mount = fuse_req_userdata(req);
        drain_wait_closed(mount->drain);
    } else if (!has_no_xattrs(req, ino)) {
        struct request request;
        request_init(&request, req, ino);
        err =
            gfs_getxattr_at(request.fs, request.inode, "", name, &value, &len_bytes, &request.call);
    }
    reply_bytes(req, err, value, len_bytes, size);
}

static void on_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size)
{
    char *names = NULL;
    size_t len_bytes = 0;
    enum gfs_err err = GFS_OK;
    if (!has_no_xattrs(req, ino)) {
        struct request request;
        request_init(&request, req, ino);
        err = gfs_listxattr_at(request.fs, request.inode, "", &names, &len_bytes, &request.call);
    }
    reply_bytes(req, err, names, len_bytes, size);
}

static void on_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value,
                        size_t size, int flags)
{
    struct request request;
    request_init(&request, req, ino);
    deferred_send(request.mount, request.inode);
    uint32_t how = (flags & XATTR_CREATE ? GFS_XATTR_CREATE : 0) |
                   (flags & XATTR_REPLACE ? GFS_XATTR_REPLACE : 0);
    enum gfs_err err =
        gfs_setxattr_at(request.fs, request.inode, "", name, value, size, how, &request.call);
    cache_inode_changed(request.mount->cache, request.inode);
    request_reply(req, err);
}

static void on_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name)
{
    struct request request;
    request_init(&request, req, ino);
    enum gfs_err err = gfs_removexattr_at(request.fs, request.inode, "", name, &request.call);
    cache_inode_changed(request.mount->cache, request.inode);
    request_reply(req, err);
}

/* Shows the quota if it leaves less than is free otherwise. */
static void apply_quota(uint64_t limit, uint64_t used, uint64_t *inout_total, uint64_t *inout_free)
{
    uint64_t left = limit > used ? limit - used : 0;
    if (left <= *inout_free) {
        *inout_total = limit;
        *inout_free = left;
    }
}

static struct statvfs to_statvfs(const struct gfs_statfs *cluster,
                                 const struct gfs_cluster_status *status,
                                 const struct gfs_policy *policy)
{
    uint64_t goal = 1;
    for (size_t i = 0; i < policy->value_count; i++) {
        if (strcmp(policy->values[i].key, "goal") == 0 && policy->values[i].value > 0) {
            goal = policy->values[i].value;
        }
    }
    uint64_t bytes = cluster->capacity_bytes / goal, free_bytes = bytes;
    apply_quota(bytes, cluster->used_bytes / goal, &bytes, &free_bytes);
    /* As on ext4, space that is free but reserved counts in f_bfree and not in f_bavail. */
    uint64_t writable_bytes =
        status->write_blocker[0] != '\0' && goal > 1 ? 0 : status->writable_bytes / goal;
    uint64_t free_files = STATFS_FILES_FREE;
    uint64_t files = cluster->files + cluster->directories + free_files;
    for (size_t i = 0; i < policy->quota_count; i++) {
        const struct gfs_policy_quota *quota = &policy->quotas[i];
        bool is_bytes = strcmp(quota->key, "quota_bytes") == 0;
        apply_quota(quota->limit, quota->used, is_bytes ? &bytes : &files,
                    is_bytes ? &free_bytes : &free_files);
    }
    return (struct statvfs){
        .f_bsize = STATFS_BLOCK_BYTES,
        .f_frsize = STATFS_BLOCK_BYTES,
        .f_blocks = bytes / STATFS_BLOCK_BYTES,
        .f_bfree = free_bytes / STATFS_BLOCK_BYTES,
        .f_bavail =
            (writable_bytes < free_bytes ? writable_bytes : free_bytes) / STATFS_BLOCK_BYTES,
        .f_files = files,
        .f_ffree = free_files,
        .f_namemax = GFS_NAME_MAX_BYTES,
    };
}

static void on_statfs(fuse_req_t req, fuse_ino_t ino)
{
    const struct mount *mount = fuse_req_userdata(req);
    struct gfs_statfs cluster;
    struct gfs_cluster_status status;
    struct gfs_policy *policy = NULL;
    drain_wait_closed(mount->drain); /* for umount(8); see umount.h */
    enum gfs_err err = gfs_statfs_status(mount->fs, &cluster, &status, sizeof(status));
    if (err == GFS_OK) {
        err = gfs_policy_get(mount->fs, mount->options.subdir, &policy);
        /* Without the policy, the space of the whole cluster is shown. */
        err = err == GFS_ERR_ACCESS || err == GFS_ERR_NOT_FOUND ? GFS_OK : err;
    }
    if (err != GFS_OK) {
        request_reply(req, err);
        return;
    }
    struct statvfs st =
        to_statvfs(&cluster, &status, policy != NULL ? policy : &(struct gfs_policy){0});
    gfs_free(policy);
    fuse_reply_statfs(req, &st);
}

void attrs_add_handlers(struct fuse_lowlevel_ops *ops)
{
    ops->getattr = on_getattr;
    ops->setattr = on_setattr;
    ops->getxattr = on_getxattr;
    ops->listxattr = on_listxattr;
    ops->setxattr = on_setxattr;
    ops->removexattr = on_removexattr;
    ops->statfs = on_statfs;
}
