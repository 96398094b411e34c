/*
 * links: hard links, and the exchange of two names. Part of inodes.h. Floor 5, pure. The contract
 * of namespace.h holds. docs/reference/attributes.md says how the other features treat a file with
 * several names.
 */
#ifndef MASTER_LINKS_H
#define MASTER_LINKS_H

#include "namespace.h"

/* Names of one file, those in the trash included. Some operations visit all of them at once. */
#define NS_LINKS_MAX     65000U
#define NS_LINKS_OLD_MAX 1024U /* older releases cannot load a file with more */

/* Gives a file a further name, or a tmpfile its first. EXISTS, PERM (a directory), NOT_FOUND (no
 * parent, or the file has no name), CROSS_QUOTA, TOO_MANY_LINKS, QUOTA, BUSY. An older release
 * cannot read the result. */
enum gfs_err ns_link(struct namespace *ns, struct inode *file, const struct ns_resolved *to,
                     int64_t now_ms, struct changes *changes) GFS_MUST_CHECK;
/* ns_rename, which also leaves a whiteout at `from`: a character device 0:0 with the owner in
 * `whiteout`. If that is NULL, it leaves none. */
enum gfs_err ns_rename_whiteout(struct namespace *ns, const struct ns_resolved *from,
                                const struct ns_resolved *to, bool no_replace,
                                const struct ns_bin *from_bin, const struct ns_bin *to_bin,
                                const struct ns_create_args *whiteout, int64_t now_ms,
                                struct changes *changes) GFS_MUST_CHECK;
/* Swaps two existing names of any type, atomically. Two names of one file: OK, no changes. LOOP:
 * one is inside the other. CROSS_QUOTA, QUOTA. The bins are for the history of the names. */
enum gfs_err ns_exchange(struct namespace *ns, const struct ns_resolved *a,
                         const struct ns_resolved *b, const struct ns_bin *a_bin,
                         const struct ns_bin *b_bin, int64_t now_ms,
                         struct changes *changes) GFS_MUST_CHECK;
/* Its names, those in the trash included. */
uint32_t ns_name_count(const struct namespace *ns, const struct inode *inode);
/* Whether it is a file with several names, or a directory with such a name below it. */
bool ns_has_links(const struct namespace *ns, const struct inode *inode);
/* The directory of the inode's only or primary name; NULL: none. */
const struct inode *ns_parent(const struct namespace *ns, const struct inode *inode);
/* Its name there. */
struct path_name ns_name(const struct namespace *ns, const struct inode *inode);
/* Iterates over the directories of those names of the inode that are below `top_id`. *inout_at
 * starts at 0. False: there is no more. */
bool ns_next_parent_below(const struct namespace *ns, const struct inode *inode, uint64_t top_id,
                          uint32_t *inout_at, const struct inode **ret_dir);
/* The directory that the entry is in; NULL: none. */
const struct inode *ns_dentry_dir(const struct namespace *ns, const struct dentry *dentry);
/* ns_path for each of a file's names. 0: there are no more. SIZE_MAX: this one was removed. */
size_t ns_nth_path(const struct namespace *ns, const struct inode *inode, uint32_t nth,
                   void *ret_path, size_t cap);

#endif
