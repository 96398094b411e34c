/*
 * entries: the names in directories. Floor 5, pure.
 *
 * Lookup goes through one hash index over (parent, name). For listing in byte order each directory
 * also has a treap of its entries, linked through the dentries. Its priorities are hashes of their
 * references, so that its shape is random whatever the order of names.
 */
#ifndef MASTER_ENTRIES_H
#define MASTER_ENTRIES_H

#include "inode.h"

/* For index_init. */
uint64_t entries_hash_item(const void *ns, const void *dentry);
/* NULL: no such entry. */
struct dentry *entries_lookup(const struct namespace *ns, const struct inode *dir,
                              const struct path_name *name);
/* The inode of that entry. */
struct inode *entries_find(const struct namespace *ns, const struct inode *dir,
                           const struct path_name *name);
/* Makes sure that `count` inserts of names of this length succeed. */
enum gfs_err entries_reserve(struct namespace *ns, uint32_t name_bytes,
                             uint32_t count) GFS_MUST_CHECK;
/* Connects a disconnected entry under this name. It must not be taken; after entries_reserve. */
void entries_insert(struct namespace *ns, struct inode *dir, const struct path_name *name,
                    struct dentry *dentry);
/* The same for a name that sorts after all others in the directory; skips the comparisons. */
void entries_append(struct namespace *ns, struct inode *dir, const struct path_name *name,
                    struct dentry *dentry);
/* For names of several lengths, after entries_reserve for each. */
enum gfs_err entries_reserve_index(struct namespace *ns, uint32_t count) GFS_MUST_CHECK;
/* A load of about so many inodes builds the name index at its end, with entries_index: in memory
 * order that is much faster. */
enum gfs_err entries_begin_load(struct namespace *ns, uint32_t inodes) GFS_MUST_CHECK;
enum gfs_err entries_index(struct namespace *ns) GFS_MUST_CHECK;
/* Disconnects the entry. */
void entries_remove(struct namespace *ns, struct dentry *dentry);
/* Both are empty if the entry is disconnected. */
struct path_name dentry_name(const struct namespace *ns, const struct dentry *dentry);
struct path_name entries_name(const struct namespace *ns, const struct inode *inode);
/* Fills up to max entries in order, behind `after` (NULL: all). Returns how many. */
size_t entries_list(const struct namespace *ns, const struct inode *dir,
                    const struct path_name *after, struct dentry **ret_entries, size_t max);
/* Any entry of the directory, NULL when it is empty. */
struct dentry *entries_any(const struct namespace *ns, const struct inode *dir);
uint32_t entries_name_class(uint32_t name_bytes);

#endif
