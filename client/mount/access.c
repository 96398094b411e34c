/* access(2) and chdir(2) on a personal mount, where the kernel does not know the user's ids. */
#include <endian.h>
#include <errno.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <string.h>
#include <unistd.h>

#include "deferred.h"
#include "handlers.h"

static bool is_member(const struct gfs_identity *user, uint32_t gid)
{
    for (uint32_t i = 0; i < user->gid_count; i++) {
        if (user->gids[i] == gid) {
            return true;
        }
    }
    return false;
}

/* The algorithm of acl(5) for a user who is not the owner. The mode's group bits are the mask. */
static bool acl_allows(const struct gfs_identity *user, const struct gfs_inode_attr *attr,
                       const char *acl, size_t acl_bytes, unsigned wanted)
{
    struct posix_acl_xattr_entry entry;
    bool passes_mask = ((attr->mode >> 3) & wanted) == wanted;
    bool is_in_group = false;
    for (size_t at = sizeof(struct posix_acl_xattr_header); at + sizeof(entry) <= acl_bytes;
         at += sizeof(entry)) {
        memcpy(&entry, acl + at, sizeof(entry));
        unsigned tag = le16toh(entry.e_tag);
        uint32_t id = tag == ACL_GROUP_OBJ ? attr->gid : le32toh(entry.e_id);
        bool grants = (le16toh(entry.e_perm) & wanted) == wanted;
        bool is_group = (tag == ACL_GROUP_OBJ || tag == ACL_GROUP) && is_member(user, id);
        if ((tag == ACL_USER && id == user->uid) || (is_group && grants)) {
            return grants && passes_mask;
        }
        is_in_group |= is_group;
    }
    return !is_in_group && (attr->mode & wanted) == wanted;
}

static bool mode_allows(const struct gfs_identity *user, const struct gfs_inode_attr *attr,
                        unsigned wanted)
{
    if (user->may_all) {
        return !(wanted & X_OK) || S_ISDIR(attr->mode) || (attr->mode & 0111) != 0;
    }
    unsigned shift = attr->uid == user->uid ? 6 : is_member(user, attr->gid) ? 3 : 0;
    return ((attr->mode >> shift) & wanted) == wanted;
}

static void on_access(fuse_req_t req, fuse_ino_t ino, int mask)
{
    struct request request;
    struct gfs_inode_attr attr = REQUEST_ATTR_INIT;
    char *acl = NULL;
    size_t acl_bytes = 0;
    request_init(&request, req, ino);
    const struct gfs_identity *user = &request.mount->identity;
    enum gfs_err err = deferred_stat(&request, &attr);
    if (err == GFS_OK && attr.has_xattrs && !user->may_all && attr.uid != user->uid) {
        err = gfs_getxattr_at(request.fs, request.inode, "", "system.posix_acl_access", &acl,
                              &acl_bytes, &request.call);
    }
    if (err == GFS_OK || err == GFS_ERR_NO_ATTR) {
        unsigned wanted = (unsigned)mask & (R_OK | W_OK | X_OK);
        bool allows = acl != NULL ? acl_allows(user, &attr, acl, acl_bytes, wanted)
                                  : mode_allows(user, &attr, wanted);
        err = allows ? GFS_OK : GFS_ERR_ACCESS;
    }
    gfs_free(acl);
    request_reply(req, err);
}

void access_add_handlers(struct fuse_lowlevel_ops *ops)
{
    ops->access = on_access;
}
