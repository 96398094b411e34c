#include "modes.h"

#include <endian.h>
#include <linux/limits.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <linux/xattr.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

uint32_t modes_limit(uint32_t mode, const struct modes_old *old)
{
    if (old->exists && !(old->mode & S_IRGRP)) {
        mode &= old->mode | ~(uint32_t)S_IRWXG;
    }
    if (old->exists && !(old->mode & S_IROTH)) {
        mode &= old->mode | ~(uint32_t)S_IRWXO;
    }
    return mode;
}

uint32_t modes_limit_other_group(uint32_t mode, const struct modes_old *old)
{
    struct modes_old as_others = *old;
    as_others.mode = (old->mode & ~(uint32_t)S_IRWXG) | (old->mode & S_IRWXO) << 3;
    return modes_limit(modes_limit(mode, old), &as_others);
}

uint32_t modes_limit_acl(uint32_t mode, struct modes_acl lost, struct modes_acl now)
{
    struct posix_acl_xattr_entry entry;
    uint32_t limited = mode;
    bool is_same = lost.len_bytes == now.len_bytes;
    for (size_t at = sizeof(struct posix_acl_xattr_header); at + sizeof entry <= lost.len_bytes;
         at += sizeof entry) {
        memcpy(&entry, lost.data + at, sizeof entry);
        uint32_t tag = le16toh(entry.e_tag), rights = le16toh(entry.e_perm) & S_IRWXO;
        if (tag == ACL_GROUP_OBJ) {
            limited &= rights << 3 | ~(uint32_t)S_IRWXG;
        } else if (tag != ACL_USER && tag != ACL_GROUP) {
            continue;                      /* the mode shows it */
        } else if (!(rights & ACL_READ)) { /* they would count as others, or a user as the group */
            limited &= ~(uint32_t)(tag == ACL_USER ? S_IRWXG | S_IRWXO : S_IRWXO);
        }
        is_same = is_same && memcmp(&entry, now.data + at, sizeof entry) == 0;
    }
    return is_same ? mode : limited;
}

struct modes_acl modes_read_local_acl(int fd, const char *path)
{
    char *data = ctl_alloc(XATTR_SIZE_MAX);
    ssize_t len = path != NULL ? lgetxattr(path, XATTR_NAME_POSIX_ACL_ACCESS, data, XATTR_SIZE_MAX)
                               : fgetxattr(fd, XATTR_NAME_POSIX_ACL_ACCESS, data, XATTR_SIZE_MAX);
    return (struct modes_acl){data, len > 0 ? (size_t)len : 0};
}

enum gfs_err modes_read_acl(struct gfs *fs, const char *path, struct gfs_file *file,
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
