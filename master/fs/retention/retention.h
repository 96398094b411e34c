/*
 * retention: files that may not be changed or removed until a date, or while they have a legal
 * hold. Part of retention_module.h. Layer 5, pure. docs/reference/object-lock.md has the rules.
 *
 *   written or moved below a default --> due --closed--> retained --both clocks pass--> expired
 *
 * A retention ends when the wall clock has reached its date and the cluster's uptime (super.h) has
 * grown by its whole period, so no wrong clock shortens it.
 *
 * Invariants: `inode->retained` is set on every protected file, and is cleared some time after its
 * protection has ended. Each directory counts the names of such files below it. A protected file
 * has a name unless its governance retention was bypassed, so the trash needs no checks.
 *
 * The functions of namespace.h do not check: a request calls ns_retention_check first. Public
 * header of the core of master/fs/retention.
 */
#ifndef MASTER_RETENTION_H
#define MASTER_RETENTION_H

#include "gfs_inode.h"
#include "master.pb-c.h"
#include "master/fs/tree/tree.h"

/* RETAINED: it is a protected file, or a directory with one below it. `bypass` overrides the
 * governance retention of a file, but nothing in a directory. Takes constant time. */
enum gfs_err ns_retention_check(const struct namespace *ns, const struct inode *inode,
                                int64_t now_ms, bool bypass) GFS_MUST_CHECK;
/* The names of protected files below the directory. */
uint64_t ns_retention_count(const struct namespace *ns, const struct inode *dir);
/* Fills in the fields about retention. REQUIRES: its rare attributes have a RetentionRecord. */
void ns_retention_show(const struct namespace *ns, const struct inode *inode, int64_t now_ms,
                       Gfs__Attr *attr);
/* Whether the file may still be renamed, linked and given another mtime. Programs do that after
 * they have closed it, which is when it gets a default retention. */
bool ns_retention_in_grace(const struct namespace *ns, const struct inode *file);
/* Whether even replication must leave the names of this file. It passes what an administrator could
 * release, and renames during the grace period by a link. */
bool ns_retention_binds_standby(const struct namespace *ns, const struct inode *file,
                                int64_t now_ms);
/* False: no file has a retention or a legal hold, and no directory has object lock. */
bool ns_retention_is_used(const struct namespace *ns);
/* Whether a directory below this one may set a default. With very many policies or locked buckets,
 * it may be true for a tree that has none. */
bool ns_retention_may_have_default_below(const struct namespace *ns, const struct inode *dir);
/* Whether the user may bypass the file's governance retention, and release its legal hold. */
bool ns_retention_may_release(const struct namespace *ns, const struct ns_user *user,
                              const struct inode *file);
/* Whether the user may protect the file, which is or will be in `dir`. */
bool ns_retention_may_set(const struct namespace *ns, const struct ns_user *user,
                          const struct inode *file, const struct inode *dir);
/* RETAINED: the edit would end the versioning of a bucket with object lock, or change what
 * identifies or decrypts a protected object. */
enum gfs_err ns_retention_check_xattr(const struct namespace *ns, const struct inode *inode,
                                      const struct ns_xattr_edit *edit,
                                      int64_t now_ms) GFS_MUST_CHECK;

/* ---- changing ---- */

/* GFS_RETENTION_NONE removes it. RETAINED: that would shorten the present retention, or change its
 * mode, and it is not a governance retention that is bypassed. */
enum gfs_err ns_draft_retention(struct ns_draft *draft, enum gfs_retention_mode mode,
                                int64_t until_ms, int64_t now_ms, bool bypass) GFS_MUST_CHECK;
void ns_draft_legal_hold(struct ns_draft *draft, bool is_on);
/* Turns object lock on for a directory, for good, and sets its default retention. PRECONDITION: its
 * versioning is not enabled. */
enum gfs_err ns_draft_object_lock(struct ns_draft *draft, enum gfs_retention_mode mode,
                                  uint32_t days, uint32_t years) GFS_MUST_CHECK;
/* Adds the default retention of `dir` for a file that is being published there. An object has no
 * grace period and no delay. */
void ns_draft_published(struct ns_draft *draft, const struct inode *dir, bool is_object,
                        int64_t now_ms);
/* The same for a file that is due. It is then due no more, even if no default applies. */
void ns_draft_due(struct ns_draft *draft, int64_t now_ms);
/* Gives the copy the retention and the legal hold of the file. */
enum gfs_err ns_retention_copy(struct namespace *ns, const struct inode *file, struct inode *copy,
                               int64_t now_ms, struct changes *changes) GFS_MUST_CHECK;

/* ---- retention_sweep.c ---- */

/* One slice of the search for files whose protection has ended. Does nothing if there is none. */
void ns_retention_expire(struct namespace *ns, int64_t now_ms);
bool ns_retention_is_any_due(const struct namespace *ns);
/* The next inode that is due, after looking at up to *inout_look; NULL: no more for now. */
struct inode *ns_retention_next_due(struct namespace *ns, uint32_t *inout_look);
/* Whether it is due, has a name, and has not changed for retain_after_s. */
bool ns_retention_is_ready(const struct namespace *ns, const struct inode *inode, int64_t now_ms);
/* The last session that had the file open for writing has closed it. */
void ns_retention_closed(struct inode *file);
/* Whether it was written after that, or without a session. */
bool ns_retention_may_have_writer(const struct inode *file);
/* One slice of marking the files below a directory that is due. In the end the directory is due no
 * more. The changes must be journaled even on an error. As ns_walk_run. */
enum gfs_err ns_retention_mark_tree(struct namespace *ns, struct ns_walk *walk,
                                    struct changes *changes, bool *ret_more) GFS_MUST_CHECK;
/* Whether the directory holds multipart uploads of a bucket, which get no default retention. */
bool ns_is_in_uploads(const struct namespace *ns, const struct inode *dir);

#endif
