/*
 * The hidden directories of a bucket. They belong to the bucket's owner if the gateway may act for
 * that user. They have the bucket's mode and ACL as far as it is shared, and are brought up to date
 * when they are used.
 */
#include <string.h>
#include <sys/stat.h>

#include "bucket.h"
#include "common/objects/objects.h"
#include "gfs_object.h"

#define POSIX_ACL_XATTR "system.posix_acl_access"

static const char *const PATHS[] = {
    [BUCKET_VERSIONS] = GFS_OBJECT_PRIVATE_DIR "/" BUCKET_VERSIONS_DIR,
    [BUCKET_UPLOADS] = GFS_OBJECT_PRIVATE_DIR "/" BUCKET_UPLOADS_DIR,
};

static uint32_t mode_of(const struct bucket *bucket)
{
    uint32_t shared = bucket->sharing.other | bucket_legacy_mode(&bucket->access);
    for (size_t i = 0; i < bucket->sharing.count; i++) {
        shared |= acl_rights(bucket->sharing.entries[i]) << 3;
    }
    /* A member of the group never has the permissions of others. */
    return bucket->mode & (shared | (shared & S_IRWXO) << 3 | ~(uint32_t)(S_IRWXG | S_IRWXO));
}

static enum gfs_err copy_permissions(struct gfs *fs, const struct bucket *bucket, uint64_t dir,
                                     const struct gfs_call *call)
{
    char *acl = NULL;
    size_t len_bytes = 0;
    enum gfs_err err =
        gfs_getxattr_at(fs, bucket->inode, "", POSIX_ACL_XATTR, &acl, &len_bytes, call);
    if (err == GFS_OK) {
        err = gfs_setxattr_at(fs, dir, "", POSIX_ACL_XATTR, acl, len_bytes, 0, call);
    } else if (err == GFS_ERR_NO_ATTR) {
        err = gfs_removexattr_at(fs, dir, "", POSIX_ACL_XATTR, call);
    }
    gfs_free(acl);
    if (err != GFS_OK && err != GFS_ERR_NO_ATTR) {
        return err;
    }
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr),
                                  .mode = mode_of(bucket),
                                  .gid = bucket->gid};
    return gfs_setattr_at(fs, dir, "", &attr, GFS_SET_MODE | GFS_SET_GID, NULL, call);
}

static bool has_same_acl(struct gfs *fs, uint64_t a, uint64_t b, const struct gfs_call *call)
{
    const uint64_t dirs[2] = {a, b};
    char *acls[2] = {NULL, NULL};
    size_t len_bytes[2] = {0, 0};
    for (size_t i = 0; i < 2; i++) {
        if (gfs_getxattr_at(fs, dirs[i], "", POSIX_ACL_XATTR, &acls[i], &len_bytes[i], call) !=
            GFS_OK) {
            len_bytes[i] = 0;
        }
    }
    bool is_same = len_bytes[0] == len_bytes[1] &&
                   (len_bytes[0] == 0 || memcmp(acls[0], acls[1], len_bytes[0]) == 0);
    gfs_free(acls[0]);
    gfs_free(acls[1]);
    return is_same;
}

static bool is_current(struct request *request, const struct bucket *bucket,
                       const struct gfs_inode_attr *dir)
{
    return !request->gateway->has_credential ||
           ((dir->mode & 0777) == (mode_of(bucket) & 0777) && dir->gid == bucket->gid &&
            (!bucket->has_posix_acl ||
             has_same_acl(request->gateway->fs, bucket->inode, dir->inode, &request->call)));
}

/* Creates or updates one directory. REQUIRES: `path` is below the bucket, and its parent exists. */
static enum gfs_err prepare(struct request *request, const struct bucket *bucket, const char *path,
                            bool create, const struct gfs_call *call)
{
    struct gfs *fs = request->gateway->fs;
    struct gfs_inode_attr dir = {.struct_size = sizeof(dir)};
    enum gfs_err err = gfs_stat_at(fs, bucket->inode, path, &dir, call);
    if (err == GFS_ERR_NOT_FOUND && create) {
        /* With an ACL, the group's bits are its mask. */
        uint32_t mode = mode_of(bucket) & (bucket->has_posix_acl ? 07707U : 07777U);
        err = gfs_mkdir_at(fs, bucket->inode, path, mode, 0, &dir, call);
        if (err != GFS_OK || !request->gateway->has_credential) {
            return err == GFS_ERR_EXISTS ? GFS_OK : err;
        }
        err = gfs_setxattr_at(fs, dir.inode, "", BUCKET_AREA_XATTR, "1", 1, 0, call);
    }
    if (err != GFS_OK || is_current(request, bucket, &dir)) {
        return err;
    }
    char *mark = NULL;
    size_t len_bytes = 0;
    if (gfs_getxattr_at(fs, dir.inode, "", BUCKET_AREA_XATTR, &mark, &len_bytes, call) == GFS_OK) {
        err = copy_permissions(fs, bucket, dir.inode, call);
    }
    gfs_free(mark);
    return err == GFS_ERR_PERM ? GFS_OK : err; /* it is another user's */
}

static enum gfs_err prepare_both(struct request *request, const struct bucket *bucket,
                                 enum bucket_area area, bool create, const struct gfs_call *call)
{
    enum gfs_err err = prepare(request, bucket, GFS_OBJECT_PRIVATE_DIR, create, call);
    return err == GFS_OK ? prepare(request, bucket, PATHS[area], create, call) : err;
}

static enum gfs_err refresh(struct request *request, const struct bucket *bucket,
                            enum bucket_area area, bool create)
{
    struct gfs_caller owner = {.struct_size = sizeof(owner),
                               .uid = bucket->uid,
                               .gid = bucket->gid};
    struct gfs_call as_owner = request->call;
    as_owner.caller = &owner;
    /* Root would be taken for nobody. */
    enum gfs_err err = bucket->uid == 0 && request->gateway->has_credential
                           ? GFS_ERR_ACCESS
                           : prepare_both(request, bucket, area, create, &as_owner);
    return err == GFS_ERR_ACCESS ? prepare_both(request, bucket, area, create, &request->call)
                                 : err;
}

enum s3_err bucket_area(struct request *request, const struct bucket *bucket, enum bucket_area area,
                        bool create, uint64_t *ret_inode)
{
    struct gfs *fs = request->gateway->fs;
    struct gfs_inode_attr dir = {.struct_size = sizeof(dir)};
    enum gfs_err err = gfs_stat_at(fs, bucket->inode, PATHS[area], &dir, &request->call);
    bool is_missing = err == GFS_ERR_NOT_FOUND && create;
    /* A user who cannot enter the bucket causes no change. */
    bool is_outdated =
        err == GFS_ERR_ACCESS
            ? gfs_stat_at(fs, bucket->inode, GFS_OBJECT_PRIVATE_DIR, &dir, &request->call) == GFS_OK
            : err == GFS_OK && !is_current(request, bucket, &dir);
    if (is_missing || is_outdated) {
        /* The permissions that are copied must not be older than those that they replace. */
        const struct bucket *now = NULL;
        bucket_forget(bucket->name);
        enum s3_err lost = bucket_find(request, bucket->name, &now);
        if (lost != S3_OK || now->inode != bucket->inode) {
            return lost != S3_OK ? lost : S3_ERR_NO_SUCH_BUCKET;
        }
        err = refresh(request, now, area, create);
        if (err == GFS_OK || !is_missing) {
            err = gfs_stat_at(fs, bucket->inode, PATHS[area], &dir, &request->call);
        }
    }
    bool is_taken = err == GFS_ERR_NOT_DIR || err == GFS_ERR_SYMLINK_LOOP ||
                    (err == GFS_OK && !S_ISDIR(dir.mode));
    if (!create && (is_taken || err == GFS_ERR_NOT_FOUND)) {
        *ret_inode = 0;
        return S3_OK;
    }
    if (is_taken) {
        return request_fail(request, S3_ERR_INVALID_BUCKET_STATE,
                            "%s in the bucket is not a directory. Rename or remove it.",
                            PATHS[area]);
    }
    if (err == GFS_OK) {
        *ret_inode = dir.inode;
    }
    return request_gfs(request, err, S3_ERR_NO_SUCH_BUCKET);
}
