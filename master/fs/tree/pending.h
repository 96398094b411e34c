/*
 * pending: which parts of the namespace have changes that are not durable yet. Floor 5, pure.
 *
 * Memory changes before the journal has the change, and a reply must never show what a crash could
 * take back. The ns_pending_* queries return the sequence number of the last journal entry that a
 * read depends on, or 0 if all of them are durable. See decision 56.
 *
 * The table is filled from the keys of every journal entry, so a new mutation is covered without
 * further work. Two effects that keys do not show are marked where they happen: by record_put_inode
 * and by dir_use_add. A query may name too late an entry, never too early a one.
 */
#ifndef MASTER_PENDING_H
#define MASTER_PENDING_H

#include "master/fs/inodes/inodes.h"

/* All below REQUIRE ns_pending_start. */
/* Call for every journal entry, in order. `overtakes`: the namespace has other changes in memory,
 * which will be in the next entry. */
void ns_pending_add(struct namespace *ns, const struct changes *changes, uint64_t sequence,
                    bool overtakes);
void ns_pending_set_durable(struct namespace *ns, uint64_t sequence);

/* Resolving the path: its base, every name on it, present or absent, and the permissions and
 * policies of the directories. *ret_inode is NULL if the path does not resolve. */
uint64_t ns_pending_path(const struct namespace *ns, const struct ns_address *address,
                         const struct inode **ret_inode);
/* The same for an inode that is named by its id: that it exists, and where it is. */
uint64_t ns_pending_id(const struct namespace *ns, uint64_t id, const struct inode **ret_inode);
/* All that ns_attr and ns_acl return, except what the inode inherits from directories above. */
uint64_t ns_pending_attr(const struct namespace *ns, uint64_t id);
/* The names in a directory, and the right to list them. */
uint64_t ns_pending_entries(const struct namespace *ns, const struct inode *dir);
/* The inode's own permissions, goal and policies. */
uint64_t ns_pending_policy(const struct namespace *ns, const struct inode *inode);
uint64_t ns_pending_chunk(const struct namespace *ns, uint64_t handle);
/* Which read-only snapshots exist. All that they show is in earlier entries. */
uint64_t ns_pending_snapshots(const struct namespace *ns);
/* The last change of anything in the namespace. */
uint64_t ns_pending_any(const struct namespace *ns);

#endif
