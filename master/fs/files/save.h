/*
 * save: copies what is about to change into the read-only snapshots that show it. Part of files.h.
 * Layer 5.
 *
 * A change calls these before it reserves anything; ns_stamp and the records of names assert that.
 * Saving alters nothing that anybody can see, but its changes must be journaled even if the
 * operation then fails. BUSY: a file with many chunks or names was saved in part; call again.
 *
 * Invariant: the directories and names that lead to a saved inode are saved too. So an unsaved
 * directory has no change below it.
 */
#ifndef MASTER_SAVE_H
#define MASTER_SAVE_H

#include "master/fs/inodes/inodes.h"

/* A file with several names is opened by number through so many of its directories. */
#define NS_SAVED_PARENTS_MAX 64U

enum gfs_err ns_save(struct namespace *ns, const struct inode *inode,
                     struct changes *changes) GFS_MUST_CHECK;
/* Before the name's inode, if it has one, leaves for the directory `to`; NULL: for none. */
enum gfs_err ns_save_name(struct namespace *ns, const struct inode *dir, struct path_name name,
                          const struct inode *to, struct changes *changes) GFS_MUST_CHECK;
/* Before the name is given to this inode; NULL: to a new one. IN_SNAPSHOT: it would hide the
 * directory's snapshots. */
enum gfs_err ns_save_arrival(struct namespace *ns, const struct inode *dir, struct path_name name,
                             const struct inode *inode, struct changes *changes) GFS_MUST_CHECK;
/* Before a freed directory is made again under its old number, in `to`: the snapshots elsewhere
 * that still show it must not show its new entries. Adds the lookups that it took to *inout_work.
 */
enum gfs_err ns_save_return(struct namespace *ns, uint64_t id, const struct inode *to,
                            uint64_t *inout_work, struct changes *changes) GFS_MUST_CHECK;

/* Whether the inode, or a directory below it, has snapshots. It then cannot be removed. */
bool ns_has_snapshots_below(const struct namespace *ns, const struct inode *inode);

#endif
