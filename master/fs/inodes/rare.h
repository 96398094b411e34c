/*
 * rare: the table of attributes that few inodes have, and their records. Floor 5, pure.
 */
#ifndef MASTER_RARE_H
#define MASTER_RARE_H

#include "inode.h"
#include "rare_parts.h"

void rare_init(struct namespace *ns);
void rare_release(struct namespace *ns);
uint64_t rare_memory_bytes(const struct namespace *ns);
/* What a record takes of the limits. Links and devices take none of xattr_memory, so they can be
 * made even when that is used up. */
struct dedup_cost rare_cost(const struct namespace *ns, const struct inode *inode);

/* As ns_rare and ns_rare_whole. An empty record if the inode has none. */
const Gfs__RareRecord *rare_of(const struct namespace *ns, const struct inode *inode);
Gfs__RareRecord rare_whole(const struct namespace *ns, const struct inode *inode,
                           uint8_t buffer[DEDUP_LIST_MAX_BYTES]);

/* Copies the record for `inode`, or for a new one if that is NULL. On success one of the next two
 * must follow before the next rare_prepare. ATTRS_FULL, NO_SPACE: a limit is reached. */
enum gfs_err rare_prepare(struct namespace *ns, const struct inode *inode,
                          const Gfs__RareRecord *record, struct changes *changes,
                          struct ns_rare_change *ret_change) GFS_MUST_CHECK;
enum gfs_err rare_prepare_unlimited(struct namespace *ns, const Gfs__RareRecord *record,
                                    struct changes *changes,
                                    struct ns_rare_change *ret_change) GFS_MUST_CHECK;
void rare_apply(struct namespace *ns, struct inode *inode, struct ns_rare_change *change,
                struct changes *changes);
/* Accepts a zeroed change. */
void rare_cancel(struct ns_rare_change *change, struct changes *changes);

/* For a load or a follower: replaces the inode's record, whatever the limit. CORRUPT, NO_MEMORY. */
enum gfs_err rare_restore(struct namespace *ns, struct inode *inode,
                          struct ns_bytes packed) GFS_MUST_CHECK;
/* Deletes the inode's keys, if any. They fit the room of RECORD_INODE with the inode's own. */
void rare_delete_keys(const struct namespace *ns, const struct inode *inode,
                      struct changes *changes);
/* Frees the inode's record, if any. */
void rare_drop(struct namespace *ns, struct inode *inode);

/* Iterates over the inodes that have a record. *inout_at starts at 0, and is 0 again with NULL. */
struct inode *rare_next(const struct namespace *ns, uint32_t *inout_at);
/* Sets file->retained, and counts it in the directories above all its names. */
void rare_set_retained(struct namespace *ns, struct inode *file, bool is_retained);
/* Sets it again on the files whose retention has expired, as a load does. Looks at `max` records
 * after *inout_at. True: there are no more. */
bool rare_retain_all(struct namespace *ns, uint32_t *inout_at, uint32_t max);
uint64_t rare_stored_bytes(const struct namespace *ns); /* of all records, packed */

#endif
