/*
 * arrival: what an inode takes from the directory in which it gets a name. Part of tree.h. Layer 5,
 * pure.
 *
 * A change that names an existing inode calls one of these, and then writes the inode's record. A
 * policy that applies to such inodes reacts here.
 */
#ifndef MASTER_FS_TREE_ARRIVAL_H
#define MASTER_FS_TREE_ARRIVAL_H

#include "master/fs/inodes/inodes.h"

/* It is about to leave `from`, and replaces `there` (NULL: nothing). */
void ns_arrive_from(struct namespace *ns, struct inode *inode, const struct inode *from,
                    const struct inode *to, const struct inode *there);
/* It keeps its other names. */
void ns_arrive_linked(struct namespace *ns, struct inode *file, const struct inode *to);
/* Its previous directory is not known. */
void ns_arrive(struct namespace *ns, struct inode *inode, const struct inode *to);
/* It is a new copy of an inode in `from` (NULL: none). */
void ns_arrive_copied(struct namespace *ns, struct inode *copy, const struct inode *from,
                      const struct inode *to);
/* It is an anonymous file, which was made with its goal, and replaces `there` (NULL: nothing). */
void ns_arrive_published(struct namespace *ns, struct inode *file, const struct inode *to,
                         const struct inode *there);
/* A rollback has given it old data, which counts as written today. */
void ns_arrive_restored(struct namespace *ns, struct inode *file);

#endif
