/*
 * access: what a user may do with files and directories, by owner, group, mode and access control
 * lists (common/base/acl.h) as POSIX has them: directories on the way must be searched, names come
 * and go where one may write, and from a sticky directory only what one owns. Part of tree.h. Floor
 * 5, pure.
 *
 * Who has a file open goes by its inode. Its rights are looked at each time, as NFS servers do, and
 * the owner may always read and write what it holds: so a file can be made with a mode that lets
 * nobody write to it.
 */
#ifndef MASTER_ACCESS_H
#define MASTER_ACCESS_H

#include "common/auth/auth.h"
#include "namespace.h"

/* ids NULL: he may all. */
struct ns_user {
    const struct auth_ids *ids;
};

enum ns_deed {
    NS_DEED_FIND,  /* that it is there, and its attributes */
    NS_DEED_READ,  /* what it holds, or its names with their attributes */
    NS_DEED_WRITE, /* to a file, or names in a directory; where nothing is, to make something */
    NS_DEED_MAKE,  /* this name, if nothing has it */
    NS_DEED_PLACE, /* this name, whatever has it now */
    NS_DEED_TAKE,  /* the name away */
    NS_DEED_OWN,   /* what only the owner may */
};

/* Why not. */
struct ns_denial {
    const char *what;  /* "search", "read", "write to", "own" */
    size_t path_bytes; /* of the path: of which file or directory */
};

/* ACCESS: he may not. A path that is wrong, or leads nowhere, is for the operation itself to
 * refuse.
 */
enum gfs_err ns_access(const struct namespace *ns, const struct ns_user *user, const void *path,
                       size_t path_bytes, enum ns_deed deed,
                       struct ns_denial *ret_denial) GFS_MUST_CHECK;
/* Likewise what the file holds. One that is gone is for the operation to refuse. */
enum gfs_err ns_access_file(const struct namespace *ns, const struct ns_user *user,
                            uint64_t inode_id, bool to_write) GFS_MUST_CHECK;
/* A directory that gets another parent has to be written to, too. */
enum gfs_err ns_access_move(const struct namespace *ns, const struct ns_user *user,
                            const struct ns_way *from, const struct ns_way *to) GFS_MUST_CHECK;
bool ns_owns(const struct namespace *ns, const struct ns_user *user, const struct inode *inode);
/* Whether names in this directory lead him on; those above it are another matter. */
bool ns_may_search(const struct namespace *ns, const struct ns_user *user, const struct inode *dir);
/* The name of something that is in a directory. */
bool ns_may_take(const struct namespace *ns, const struct ns_user *user, const struct inode *inode);
/* Likewise if it were in `dir` (NULL: where it is), be it only after a chmod that he may do. */
bool ns_could_take(const struct namespace *ns, const struct ns_user *user, const struct inode *dir,
                   const struct inode *inode);
/* Something of the past: what has a name still by the rights to it, what was removed by its owner.
 */
bool ns_may_see(const struct namespace *ns, const struct ns_user *user, const struct inode *inode);
/* Likewise, and he would find its name by listing from `top` down. */
bool ns_may_list(const struct namespace *ns, const struct ns_user *user, const struct inode *top,
                 const struct inode *inode);
/* Whose a file or directory is that he makes there: the group is that of a setgid directory, or the
 * one wanted if he is in it, or his first. */
void ns_new_owner(const struct namespace *ns, const struct ns_user *user, const void *path,
                  size_t path_bytes, uint32_t *inout_uid, uint32_t *inout_gid);

#endif
