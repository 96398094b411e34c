#include "acl.h"

#include <linux/limits.h>
#include <linux/xattr.h>
#include <sys/xattr.h>

struct modes_acl acl_of_local(int fd, const char *path)
{
    char *data = ctl_alloc(XATTR_SIZE_MAX);
    ssize_t len = path != NULL ? lgetxattr(path, XATTR_NAME_POSIX_ACL_ACCESS, data, XATTR_SIZE_MAX)
                               : fgetxattr(fd, XATTR_NAME_POSIX_ACL_ACCESS, data, XATTR_SIZE_MAX);
    return (struct modes_acl){data, len > 0 ? (size_t)len : 0};
}

enum gfs_err acl_of_cluster(struct gfs *fs, const char *path, struct gfs_file *file,
                            struct modes_acl *ret_acl)
{
    const struct gfs_call call = {.struct_size = sizeof call, .file = file};
    struct modes_acl acl = {0};
    enum gfs_err err =
        gfs_getxattr_at(fs, path != NULL ? 0 : gfs_file_inode(file), path != NULL ? path : "",
                        XATTR_NAME_POSIX_ACL_ACCESS, &acl.data, &acl.len_bytes, &call);
    if (err != GFS_OK && err != GFS_ERR_NO_ATTR && err != GFS_ERR_NOT_FOUND &&
        err != GFS_ERR_UNSUPPORTED) {
        return err;
    }
    *ret_acl = acl;
    return GFS_OK;
}
