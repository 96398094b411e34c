/*
 * xattr: extended attributes, with the namespaces, permissions and errors of Linux (xattr(7)).
 * Part of tree.h. Floor 5, pure.
 *
 *   user.       regular files and directories only; needs read or write permission
 *   trusted.    privileged users only; hidden from others
 *   security.   anybody may read; privileged users may write
 *   system.     the two ACLs, and system.s3.* (not on links); anybody reads; the owner writes
 *
 * The caller checks the permissions of the path.
 */
#ifndef MASTER_XATTR_H
#define MASTER_XATTR_H

#include "access.h"
#include "master/fs/inodes/inodes.h"
#include "setattr.h"

/* The value is valid as long as ns_rare and `buffer`. NO_ATTR, ACCESS, and for a bad name RANGE,
 * INVAL or UNSUPPORTED. */
enum gfs_err ns_xattr_get(const struct namespace *ns, const struct ns_user *user,
                          const struct inode *inode, struct ns_bytes name,
                          uint8_t buffer[NS_RARE_BUFFER_BYTES],
                          struct ns_bytes *ret_value) GFS_MUST_CHECK;

#define NS_XATTR_NAMES_MAX (NS_XATTRS_MAX + 2)
/* Returns the number of names that the user may see. They are valid as long as ns_rare. */
size_t ns_xattr_names(const struct namespace *ns, const struct ns_user *user,
                      const struct inode *inode, struct ns_bytes ret_names[NS_XATTR_NAMES_MAX]);

/* Collects edits of one inode's attributes as arguments for ns_setattr. It must not be moved, and
 * is valid until the inode's attributes are set. */
struct ns_draft {
    struct ns_setattr_args args;
    const struct namespace *ns;
    const struct inode *inode;
    Gfs__RareRecord rare;
    Gfs__RetentionRecord retention;       /* that of `rare`, once it is edited */
    uint8_t *xattrs;                      /* owned; NULL until they are edited */
    uint8_t buffer[NS_RARE_BUFFER_BYTES]; /* for `rare` */
    uint64_t acl[ACL_ENTRIES_MAX + 2 * ACL_XATTR_CHANGES_MAX];
};
/* REQUIRES: args has at most ACL_ENTRIES_MAX changes of the ACL, and no rare attributes. */
void ns_draft_init(struct ns_draft *draft, const struct namespace *ns, const struct inode *inode,
                   const struct ns_setattr_args *args);
void ns_draft_release(struct ns_draft *draft);
/* The rare attributes, for the caller to change. */
Gfs__RareRecord *ns_draft_rare(struct ns_draft *draft);

struct ns_xattr_edit {
    struct ns_bytes name;
    struct ns_bytes value;
    bool remove;
    bool create;  /* EXISTS if it is there; ignored for an ACL, as is the next */
    bool replace; /* NO_ATTR if it is not */
};
/* On behalf of draft->args.user. PERM, ACCESS, NO_ATTR, EXISTS, ATTR_TOO_LARGE, ATTRS_FULL,
 * NO_MEMORY, and for a bad name or ACL RANGE, INVAL or UNSUPPORTED. */
enum gfs_err ns_draft_xattr(struct ns_draft *draft,
                            const struct ns_xattr_edit *edit) GFS_MUST_CHECK;
bool ns_draft_has_capabilities(const struct ns_draft *draft);
/* Takes away what a program gains by being run: setuid, setgid and security.capability. NO_MEMORY.
 */
enum gfs_err ns_draft_drop_privileges(struct ns_draft *draft) GFS_MUST_CHECK;
/* Whether that is due before this user changes the file's data. An owner keeps setuid and setgid,
 * which they could set again anyway. */
bool ns_write_drops_privileges(const struct namespace *ns, const struct ns_user *user,
                               const struct inode *inode);

#endif
