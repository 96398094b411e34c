/*
 * setattr: sets the attributes of an inode, and makes inodes that have nothing but attributes.
 * Part of tree.h. Floor 5, pure. ns_setattr (namespace.h) is ns_setattr_prepare, then _apply.
 */
#ifndef MASTER_SETATTR_H
#define MASTER_SETATTR_H

#include "master/fs/inodes/inodes.h"

/* A checked change of attributes. Other changes may be made before it is applied, within the same
 * turn and the same `changes`, but none to the inode's mode, owner or rare attributes. */
struct ns_attr_change {
    const struct ns_setattr_args *args;
    uint32_t mode;
    uint16_t owner;
    struct ns_rare_change rare;
};
/* Changes nothing visible. On success, one of the next two must follow, while args is still valid.
 * INVAL, TOO_LARGE (an ACL), ATTRS_FULL, CANNOT_MEET, NO_MEMORY. */
enum gfs_err ns_setattr_prepare(struct namespace *ns, const struct inode *inode,
                                const struct ns_setattr_args *args, struct changes *changes,
                                struct ns_attr_change *ret_change) GFS_MUST_CHECK;
void ns_setattr_apply(struct namespace *ns, struct inode *inode, struct ns_attr_change *change,
                      int64_t now_ms, struct changes *changes);
void ns_setattr_cancel(struct namespace *ns, struct ns_attr_change *change,
                       struct changes *changes);

/* NOT_FOUND: empty. NAME_TOO_LONG. INVAL: it contains a zero byte. */
enum gfs_err ns_check_target(struct ns_bytes target) GFS_MUST_CHECK;

struct ns_mknod_args {
    uint32_t format; /* anything but a directory */
    uint32_t mode;   /* exact; ignored for a link */
    uint32_t uid;
    uint32_t gid;
    uint64_t rdev;          /* ignored unless it is a device */
    struct ns_bytes target; /* of a link; else empty */
    bool encrypted;         /* as in ns_create_args */
};
/* Makes an inode without data under a free name. PERM: a directory. Otherwise as ns_create and
 * ns_check_target. */
enum gfs_err ns_mknod(struct namespace *ns, const struct ns_resolved *at,
                      const struct ns_mknod_args *args, int64_t now_ms, struct changes *changes,
                      struct inode **ret_inode) GFS_MUST_CHECK;

#endif
