/*
 * views: the files of read-only snapshots, as temporary inodes. Part of tree.h. Layer 5.
 *
 * A view borrows the attributes and chunks of a saved or live inode. Its parents are views up to
 * DIR/.snapshots, and then the live DIR, so permission checks and reads treat it like any inode.
 * No directory lists it. It is valid until the namespace changes, and must be released in the same
 * turn of the loop.
 *
 * Its number is that of the original, below the number of the snapshot. All functions may fail with
 * NO_MEMORY.
 */
#ifndef MASTER_VIEWS_H
#define MASTER_VIEWS_H

#include "master/fs/inodes/inodes.h"

#define NS_VIEW_ENTRANCE 0x7fffU /* stands for .snapshots itself; snapshots are below it */
#define NS_VIEW_PAGE     256U

static inline uint64_t ns_view_id(uint32_t number, uint64_t original)
{
    return (uint64_t)number << GFS_SNAPSHOTS_SHIFT | original;
}

static inline uint32_t ns_view_number(uint64_t id)
{
    return (uint32_t)(id >> GFS_SNAPSHOTS_SHIFT);
}

bool ns_is_view(const struct inode *inode);
/* Whether the inode number belongs to a snapshot that exists. */
bool ns_view_exists(const struct namespace *ns, uint64_t id);

/* Whether it belongs to a snapshot that only administrators may read: one that the cluster's own
 * programs took, or any under the policy `private_snapshots`. */
bool ns_view_is_private(const struct namespace *ns, uint64_t id);

/* The number of the directory in its snapshot of that name; 0: there is none. */
uint64_t ns_view_by_name(const struct namespace *ns, uint64_t dir, struct path_name name);
/* False: nothing at or below this directory of a snapshot has changed since. */
bool ns_view_is_outdated(struct namespace *ns, uint64_t id);

typedef bool ns_view_prefer_fn(const struct namespace *ns, const void *arg,
                               const struct inode *view);
/* Afterwards ns_inode finds the number. A file with several names is put into the first directory
 * that `prefers`, which may be NULL, accepts. STALE_HANDLE. */
enum gfs_err ns_view_open(struct namespace *ns, uint64_t id, ns_view_prefer_fn *prefers,
                          const void *arg) GFS_MUST_CHECK;
/* `dir` is a view, or the name leads to its snapshots. NOT_FOUND. */
enum gfs_err ns_view_look_up(struct namespace *ns, const struct inode *dir, struct path_name name,
                             struct inode **ret_view) GFS_MUST_CHECK;

/* Many names may be skipped, so a page with `more` can be empty. The next begins after `last`. */
struct ns_view_page {
    struct ns_entry entries[NS_VIEW_PAGE];
    size_t count;
    bool more;
    struct path_name last;
};

/* As ns_list, for a live directory too. max is at most NS_VIEW_PAGE. */
enum gfs_err ns_view_list(struct namespace *ns, const struct inode *dir, struct path_name after,
                          size_t max, struct ns_view_page *ret_page) GFS_MUST_CHECK;
/* The names of a view at or below which something may have changed until a later snapshot, or with
 * 0 until now. The entries have no inodes. INVAL: it is no later snapshot of the same directory. */
enum gfs_err ns_view_changes(struct namespace *ns, const struct inode *dir, uint32_t until_number,
                             struct path_name after, struct ns_view_page *ret_page) GFS_MUST_CHECK;
/* Appends the entry of a view or a live directory, if there is one. */
enum gfs_err ns_view_add_entry(struct namespace *ns, const struct inode *dir, struct path_name name,
                               struct ns_view_page *inout_page) GFS_MUST_CHECK;
/* The names at or below which a directory may differ between two moments, one of which may be the
 * present. Each gives two entries, in which a missing inode is NULL. INVAL: they are not the same
 * directory, or their snapshots belong to different ones. */
enum gfs_err ns_view_compare(struct namespace *ns, const struct inode *const dirs[2],
                             struct path_name after, struct ns_view_page *ret_page) GFS_MUST_CHECK;

enum ns_view_relation {
    NS_VIEW_SAME, /* but for its names and its ctime; or a file that did not exist */
    NS_VIEW_MODIFIED,
    NS_VIEW_ABSENT, /* a directory that was not in the snapshots' tree */
};
/* Compares a view or a live inode with itself at the moment of `other`. Adds its cost to
 * *inout_steps. */
enum ns_view_relation ns_view_relate(struct namespace *ns, const struct inode *inode,
                                     const struct inode *other, uint32_t *inout_steps);

#endif
