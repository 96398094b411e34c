/*
 * confine: keeps a credential that acts for other users inside its directory. Part of access.h,
 * whose checks include these. Floor 5, pure.
 *
 * The directory is named by its path, without symbolic links. While it does not exist, nothing is
 * inside. All functions return true for ids that are NULL or have no delegation.
 */
#ifndef MASTER_NAMESPACE_CONFINE_H
#define MASTER_NAMESPACE_CONFINE_H

#include "common/auth/auth.h"
#include "master/fs/inodes/inodes.h"

/* The directory itself, and whatever has a name below it or was removed from there. An anonymous
 * file is inside if a credential for the same directory created it. */
bool ns_confine_has(const struct namespace *ns, const struct auth_ids *ids,
                    const struct inode *inode);
/* The same for one name of the inode. */
bool ns_confine_has_dentry(const struct namespace *ns, const struct auth_ids *ids,
                           const struct dentry *dentry);
/* As ns_confine_has, or a directory above it, through which paths lead inside. */
bool ns_confine_passes(const struct namespace *ns, const struct auth_ids *ids,
                       const struct inode *dir);
/* For a mount of that directory: whether the inode is it, or has a name below it. */
bool ns_is_within(const struct namespace *ns, const struct inode *inode, uint64_t dir);
/* By the text alone, for paths of the past. */
bool ns_confine_has_path(const struct auth_ids *ids, const void *path, size_t path_bytes);
/* For ns_create_args.scope; 0: not confined. */
uint32_t ns_confine_scope(const struct auth_ids *ids);

#endif
