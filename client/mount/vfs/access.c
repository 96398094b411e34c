/*
 * Permissions where the kernel does not check them: for access(2) and chdir(2) on a personal mount,
 * and for a file that a create has found. Layer 6.
 */
#include <endian.h>
#include <linux/posix_acl_xattr.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "op.h"

/* The algorithm of acl(5) for a user who is not the owner. The mode's group bits are the mask. */
static bool acl_allows(const struct gfs_caller *user, const struct gfs_inode_attr *attr,
                       const char *acl, size_t acl_bytes, unsigned wanted)
{
    struct posix_acl_xattr_entry entry;
    bool passes_mask = ((attr->mode >> 3) & wanted) == wanted;
    bool is_in_group = false;
    for (size_t at = sizeof(struct posix_acl_xattr_header); at + sizeof(entry) <= acl_bytes;
         at += sizeof(entry)) {
        memcpy(&entry, acl + at, sizeof(entry));
        unsigned tag = le16toh(entry.e_tag);
        uint32_t id = tag == ACL_GROUP ? attr->gid : le32toh(entry.e_id);
        bool grants = (le16toh(entry.e_perm) & wanted) == wanted;
        bool is_group = (tag == ACL_GROUP || tag == ACL_NAMED_GROUP) && op_is_member(user, id);
        if ((tag == ACL_USER && id == user->uid) || (is_group && grants)) {
            return grants && passes_mask;
        }
        is_in_group |= is_group;
    }
    return !is_in_group && (attr->mode & wanted) == wanted;
}

static bool mode_allows(const struct gfs_caller *user, const struct gfs_inode_attr *attr,
                        unsigned wanted)
{
    unsigned shift = attr->uid == user->uid ? 6 : op_is_member(user, attr->gid) ? 3 : 0;
    return ((attr->mode >> shift) & wanted) == wanted;
}

enum gfs_err op_check_access(struct op *op, const struct gfs_caller *user, unsigned wanted)
{
    const struct gfs_inode_attr *attr = &op->attr;
    char *acl = NULL;
    size_t acl_bytes = 0;
    if (attr->has_xattrs && attr->uid != user->uid) {
        struct op_call storage;
        enum gfs_err err = gfs_getxattr_at(op->vfs->fs, attr->inode, "", "system.posix_acl_access",
                                           &acl, &acl_bytes, op_call(op, &storage));
        if (err != GFS_OK && err != GFS_ERR_NO_ATTR) {
            return err;
        }
    }
    bool allows = acl != NULL ? acl_allows(user, attr, acl, acl_bytes, wanted)
                              : mode_allows(user, attr, wanted);
    gfs_free(acl);
    return allows ? GFS_OK : GFS_ERR_ACCESS;
}

static enum gfs_err check(struct op *op)
{
    const struct gfs_identity *identity = &op->vfs->options.identity;
    const struct gfs_caller user = {.struct_size = sizeof(user),
                                    .uid = identity->uid,
                                    .gid = identity->gid_count > 0 ? identity->gids[0] : UINT32_MAX,
                                    .groups = identity->gids,
                                    .group_count = identity->gid_count};
    unsigned wanted = op->req->mode & (R_OK | W_OK | X_OK);
    enum gfs_err err = op_stat(op);
    if (err != GFS_OK) {
        return err;
    }
    if ((wanted & W_OK) != 0 && op->attr.inode >> GFS_SNAPSHOTS_SHIFT != 0) {
        return GFS_ERR_IN_SNAPSHOT;
    }
    if (identity->may_all) {
        bool allows = !(wanted & X_OK) || S_ISDIR(op->attr.mode) || (op->attr.mode & 0111) != 0;
        return allows ? GFS_OK : GFS_ERR_ACCESS;
    }
    return op_check_access(op, &user, wanted);
}

void op_access(struct op *op)
{
    op_run(op, NODE_QUERIES, check, op_complete);
}
