/*
 * orphans: files that stay while they are open. Part of files.h. Floor 5, pure.
 *
 * A held file can be read and written wherever it is: in the trash, inside a removed tree, or
 * without any name. When it loses its only name it becomes an orphan, as in ext4, and its bytes
 * count against the quota that it was under.
 *
 *            last name removed             ns_unhold             ns_reap
 *   held ---------------------> orphan <-------------> orphan, ----------> freed, or only in
 *                                held       ns_hold    released            the trash
 *
 * Holds are in this master's memory only; being an orphan is journaled. After a restart or a
 * failover all orphans are released, and ns_hold_all protects them until they are held again.
 * An older release cannot read an orphan's record.
 */
#ifndef MASTER_ORPHANS_H
#define MASTER_ORPHANS_H

#include "master/fs/inodes/inodes.h"

/* Makes an orphan with the policies of the directory, as O_TMPFILE does. Hold it before the next
 * ns_reap. ns_link can give it a name. NOT_DIR, QUOTA, BUSY. */
enum gfs_err ns_create_tmpfile(struct namespace *ns, const struct inode *dir,
                               const struct ns_create_args *args, int64_t now_ms,
                               struct changes *changes, struct inode **ret_file) GFS_MUST_CHECK;
/* For the first open of a file. Does nothing for a directory, or a file that is held already or is
 * being freed. */
void ns_hold(struct namespace *ns, struct inode *inode);
/* For its last close. It frees nothing: ns_reap does. */
void ns_unhold(struct namespace *ns, struct inode *inode);
bool ns_is_held(const struct inode *inode);
/* The file is in a deleted tree and nothing holds it, so ns_reap may have taken some of its chunks.
 */
bool ns_is_being_freed(const struct namespace *ns, const struct inode *file);
/* While on, any file may be open: those that would be freed become orphans, and orphans count as
 * held. */
void ns_hold_all(struct namespace *ns, bool on);
bool ns_holds_all(const struct namespace *ns);

#endif
