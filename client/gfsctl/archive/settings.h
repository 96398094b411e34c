/* settings: the permissions, bucket settings and policies that a copy into a cluster gets. */
#ifndef GFSCTL_ARCHIVE_SETTINGS_H
#define GFSCTL_ARCHIVE_SETTINGS_H

#include "run.h"

/* permissions: a restore into a tree that is in use opens nothing that was closed since. */

/* If the source's could admit more users, gives it the target's owner, mode and ACLs, and warns. */
void permissions_keep(struct run *run, const struct run_pair *pair);
bool permissions_is_acl(const char *xattr_name);
/* Whether the owner, group, mode and ACL of `a` give some user more than those of `b`. */
bool permissions_admit_more(const Gfs__ArchiveEntry *a, const Gfs__ArchiveEntry *b);
/* Gives the source the target's owner, and permissions that are no wider than either side's. */
void permissions_merge(const struct run_pair *pair);
/* Whether `dir` is closed to all whom the directory above it keeps out. If that depends on who is
 * in a group, it is taken to be, and *ret_is_unsure is set. */
bool permissions_close_alike(const Gfs__ArchiveEntry *dir, const Gfs__ArchiveEntry *above,
                             bool *ret_is_unsure);
/* Leaves access only to the owner. */
void permissions_close(Gfs__ArchiveEntry *entry);

/* buckets: a restore does not change the settings of a bucket that exists. */

/* If the target is such a bucket, copies its settings to dir->source, and warns of differences. */
void buckets_keep_settings(struct run *run, const struct run_pair *dir);
/* Gives the inode the attributes of dir->source, but may keep its versioning: without that a bucket
 * would lose versions, which only --delete may cause. */
bool buckets_set_dir_attrs(const struct run *run, const struct run_pair *dir, uint64_t inode);
/* Warns if it is a bucket that its mode may have shared, and that the restore leaves private. */
void buckets_warn_of_sharing(const struct run *run, const struct run_pair *dir);
/* Amends the source of a restore, so that it opens no object that was closed since. */
void buckets_keep_restrictions(const struct run *run, const struct run_pair *file);
/* Whether the S3 settings of a bucket or object `a` may admit more than those of `b`. */
bool buckets_admit_more(const Gfs__ArchiveEntry *a, const Gfs__ArchiveEntry *b);
/* Gives `merged` S3 settings that admit no more, and keep no less, than either side's. */
void buckets_merge(const struct run_pair *pair, Gfs__ArchiveEntry *merged);

/* policies: what a directory itself sets. */

bool policies_retain(const Gfs__ArchiveEntry *dir);
/* Gives the source the target's retention policy. Returns whether they differed. */
bool policies_keep_retention(const struct run_pair *dir);
/* In a restore, likewise those of its policies that may keep files safer. Warns if they differed.
 */
void policies_keep_safety(const struct run *run, const struct run_pair *dir);
/* Gives the source the target's policies, except where its own are safer. Returns whether they
 * differed. */
bool policies_merge(const struct run_pair *dir);
/* Gives the source those of the target that each side of a pair has for itself. */
void policies_keep_own(const struct run_pair *dir);
/* Gives the target the source's, even if its cluster cannot meet them now. Prints the failure. */
bool policies_copy(const struct ctl *ctl, const struct run_pair *dir, bool with_quotas);
/* That leaves out a new schedule, whose first snapshot must wait until the directory is filled. */
bool policies_start_schedule(const struct ctl *ctl, const struct run_pair *dir);

#endif
