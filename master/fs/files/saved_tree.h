/*
 * saved_tree: adds to the hidden tree of saved_table.h. Part of files.h. Layer 5.
 *
 * It ignores the namespace's limits, so that files can be removed when one is reached. So these
 * functions fail only without memory, and what they did until then is in the changes.
 */
#ifndef MASTER_SAVED_TREE_H
#define MASTER_SAVED_TREE_H

#include "master/fs/inodes/inodes.h"

struct saved_new {
    struct inode *parent; /* NULL: the top */
    struct path_name name;
    bool is_dir;
    uint64_t ref;
    const struct inode *like;    /* whose attributes it gets; may be NULL */
    const Gfs__RareRecord *rare; /* may be NULL */
};

/* ret_inode may be NULL. */
enum gfs_err saved_create(struct namespace *ns, const struct saved_new *args,
                          struct changes *changes, struct inode **ret_inode) GFS_MUST_CHECK;
/* Finds or makes the directory that these keys lead to from the top. */
enum gfs_err saved_make_path(struct namespace *ns, const uint64_t *keys, size_t count,
                             struct changes *changes, struct inode **ret_dir) GFS_MUST_CHECK;
/* Finds or makes the entry, and sets its saved_ref. */
enum gfs_err saved_set(struct namespace *ns, struct inode *dir, uint64_t key, uint64_t ref,
                       struct changes *changes) GFS_MUST_CHECK;
/* The name may be its present one. */
enum gfs_err saved_move(struct namespace *ns, struct inode *saved, struct inode *to,
                        struct path_name name, struct changes *changes) GFS_MUST_CHECK;

#endif
