/*
 * link_table: the directory entries of a file that has several. Floor 5, pure; for the namespace's
 * own files. links.h has the operations, docs/reference/attributes.md the rules.
 *
 *   inode --dentry--> link table --> [order 1: /a/f] [order 2: /b/g] [kept]
 *                          '-primary------^
 *
 * An entry is live unless it, or a directory above it, was removed. The primary entry is the first
 * live one, or the first if none is. Only its directories count the file's bytes, and it gives the
 * file its path and policies.
 *
 * A tree is removed in constant time, so its files do not learn of it at once: a background sweep
 * then recomputes `primary` and `nlink` of all tables. inode_live_dentry is always exact.
 *
 * A change to a table checks only its new entries, and the sweep takes a large table in parts.
 *
 * Invariants: each entry of a table refers to its inode, and is connected or kept. Entries are
 * sorted by order, which is unique among connected ones. Between operations a table has at least
 * two entries.
 */
#ifndef MASTER_LINK_TABLE_H
#define MASTER_LINK_TABLE_H

#include "inode.h"
#include "links.h"

#define LINK_ORDER_KEPT UINT64_MAX
#define LINK_CHECK_MAX  256U /* entries of one table that are checked again in one step */

void link_tables_release(struct namespace *ns);

/* ---- reading; these take any inode ---- */
/* The entry that the record holds. REQUIRES: past->holds. */
struct dentry *past_dentry(const struct namespace *ns, const struct past *past);
uint32_t inode_nlink(const struct namespace *ns, const struct inode *inode);
/* Its place among the inode's entries; inode_dentry_count: it is none of them. */
uint32_t link_position(const struct namespace *ns, const struct dentry *dentry);
/* 0: its inode has no table. */
uint64_t link_order(const struct namespace *ns, const struct dentry *dentry);
bool link_order_is_taken(const struct namespace *ns, const struct inode *inode, uint64_t order);
/* The order for a new name. */
uint64_t link_next_order(const struct namespace *ns, const struct inode *file);

/* ---- changing ---- */
/* Makes sure that one link_add succeeds. TOO_MANY_LINKS, BUSY, NO_MEMORY. */
enum gfs_err link_reserve(struct namespace *ns, const struct inode *file,
                          struct link **ret_room) GFS_MUST_CHECK;
/* Returns a disconnected entry, which counts in nlink; the caller connects or keeps it. It is the
 * file's only one if that is unused. An entry that was alone gets order 1. */
struct dentry *link_add(struct namespace *ns, struct inode *file, uint64_t order,
                        struct link *take_room);
void link_set_order(struct namespace *ns, const struct dentry *dentry, uint64_t order);
/* Call when an entry leaves a removed tree by itself, and link_refresh later. */
void link_moved(struct namespace *ns, const struct dentry *dentry);
/* Frees a disconnected entry that is not kept, unless it is the last. Call link_refresh later. */
void link_remove(struct namespace *ns, struct dentry *dentry);
/* Recomputes the primary entry and nlink, and frees a table of one entry. Returns the number of
 * steps taken. Does nothing without a table. */
uint32_t link_refresh(struct namespace *ns, struct inode *inode);
/* link_refresh for all files, after a load. */
void link_refresh_all(struct namespace *ns);

/* ---- the sweep: master/fs/files/link_sweep.c ---- */
/* One slice. Files that change get a new ctime and a record, unless `changes` is NULL. */
void link_sweep(struct namespace *ns, int64_t now_ms, struct changes *changes);
bool link_sweep_is_due(const struct namespace *ns);
/* The table whose next entries are now unchecked; NULL: a round has ended. REQUIRES: it is due. */
struct link_table *link_sweep_next(struct namespace *ns);

#endif
