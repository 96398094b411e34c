/*
 * access: POSIX permission checks, by owner, group, mode and access control lists
 * (common/base/acl.h): directories on the path need search permission, adding or removing a name
 * needs write permission, and in a sticky directory only the owner removes a name. Part of tree.h.
 * Floor 5, pure.
 *
 * Open files are accessed by inode. Permissions are checked on each access, as NFS servers do, and
 * the owner may always read and write the contents: so a file can be created with a mode that lets
 * nobody write to it.
 */
#ifndef MASTER_ACCESS_H
#define MASTER_ACCESS_H

#include "common/auth/auth.h"
#include "confine.h"
#include "master/fs/inodes/inodes.h"

/* ids NULL: everything is allowed. */
struct ns_user {
    const struct auth_ids *ids;
};

enum ns_access_mode {
    NS_ACCESS_STAT,    /* stat it */
    NS_ACCESS_READ,    /* read a file, or list a directory with attributes */
    NS_ACCESS_WRITE,   /* write a file or directory; create it if missing */
    NS_ACCESS_CREATE,  /* create this name if it is free */
    NS_ACCESS_REPLACE, /* create or replace this name */
    NS_ACCESS_REMOVE,  /* remove the name */
    NS_ACCESS_OWNER,   /* an operation only for the owner */
};

/* Why not. */
struct ns_denial {
    const char *what;  /* "reach", "search", "read", "write to", "own" */
    size_t path_bytes; /* length of the path prefix that was denied */
};

/* ACCESS: denied. A bad or missing path is left for the operation itself to refuse. */
enum gfs_err ns_access(const struct namespace *ns, const struct ns_user *user,
                       const struct ns_resolved *at, enum ns_access_mode mode,
                       struct ns_denial *ret_denial) GFS_MUST_CHECK;
/* The same for a file's contents, by inode. A missing file is left for the operation to refuse. */
enum gfs_err ns_access_file(const struct namespace *ns, const struct ns_user *user,
                            uint64_t inode_id, bool to_write) GFS_MUST_CHECK;
/* For opening a file in a session. As in POSIX, its mode binds the owner too. */
bool ns_may_open(const struct namespace *ns, const struct ns_user *user, const struct inode *inode,
                 bool to_read, bool to_write);
/* A directory that gets another parent has to be written to, too. */
enum gfs_err ns_access_move(const struct namespace *ns, const struct ns_user *user,
                            const struct ns_resolved *from,
                            const struct ns_resolved *to) GFS_MUST_CHECK;
#define NS_MAY_READ   4U
#define NS_MAY_WRITE  2U
#define NS_MAY_SEARCH 1U
/* By the inode's own mode and ACL, without the exception for its owner. */
bool ns_may(const struct namespace *ns, const struct ns_user *user, const struct inode *inode,
            unsigned rights);
/* The same for permissions that an inode once had. */
struct ns_owner;
bool ns_permissions_allow(const struct ns_owner *owner, uint32_t mode, const struct ns_user *user,
                          unsigned rights);
/* Whether the mode, owner, group and ACL of `inode` give one of the rights to any user whom those
 * of `limit` refuse it. An owner has all rights, by chmod. `inode` NULL: one that admits everybody.
 */
bool ns_admits_more(const struct namespace *ns, const struct inode *inode,
                    const struct inode *limit, unsigned rights);
/* The inode's mode without the bits by which it admits more users than `limit`, its owner apart. */
uint32_t ns_narrow_mode(const struct namespace *ns, const struct inode *inode,
                        const struct inode *limit);
/* Which of the inode's permissions apply to the user, such as "its group". */
const char *ns_deciding_permission(const struct namespace *ns, const struct ns_user *user,
                                   const struct inode *inode);
/* Whether the user may do what Linux reserves for root: chown, device nodes, trusted.*. */
bool ns_is_privileged(const struct ns_user *user);
/* The mode of a new file of this group: only a member may make it run as the group. */
uint32_t ns_allowed_mode(const struct ns_user *user, uint32_t gid, uint32_t mode);
bool ns_owns(const struct namespace *ns, const struct ns_user *user, const struct inode *inode);
/* Whether the user may search this directory; its ancestors are not checked. */
bool ns_may_search(const struct namespace *ns, const struct ns_user *user, const struct inode *dir);
/* Whether the user may remove a name of the inode from `dir`; NULL: it is in none. */
bool ns_may_take(const struct namespace *ns, const struct ns_user *user, const struct inode *dir,
                 const struct inode *inode);
/* Linux's protected_hardlinks: the user owns the inode, or it is a regular file that the user may
 * read and write and that runs with no other user's or group's id. */
bool ns_may_link(const struct namespace *ns, const struct ns_user *user, const struct inode *inode);
/* As ns_may_take, allowing for a chmod that the user may do. */
bool ns_could_take(const struct namespace *ns, const struct ns_user *user, const struct inode *dir,
                   const struct inode *inode);
/* Whether the user may see an inode of the past: its ancestors must be searchable, and in the trash
 * the user must own the top of the removed tree. Any one name of a file will do. */
bool ns_may_see(const struct namespace *ns, const struct ns_user *user, const struct inode *inode);
/* As ns_may_see, but also true for the directories above the one that the user is confined to. */
bool ns_may_pass(const struct namespace *ns, const struct ns_user *user, const struct inode *inode);
/* Whether the user may make this uid the owner, or this gid the group, of a file that they own. */
bool ns_may_set_uid(const struct ns_user *user, uint32_t uid);
bool ns_may_set_gid(const struct ns_user *user, uint32_t gid);
/* The same as ns_may_see, and the user could find its primary name by listing from `top`. */
bool ns_may_list(const struct namespace *ns, const struct ns_user *user, const struct inode *top,
                 const struct inode *inode);
/* Owner and group of a file or directory that the user creates there. The group is that of a
 * setgid directory, else the requested one if the user is in it, else the user's first. */
void ns_new_owner(const struct namespace *ns, const struct ns_user *user,
                  const struct ns_resolved *at, uint32_t *inout_uid, uint32_t *inout_gid);

#endif
