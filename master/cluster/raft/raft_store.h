/*
 * raft_store: the log of the group on this member's disk, a LevelDB of its own. Floor 6. Blocks.
 *
 * Keys: "i" who this is and of which group; "t" term and vote; "p" the snapshot that stands for
 * what is gone; "e" + index, big-endian: an entry. Each value begins with a CRC-32C over key and
 * rest, since a lost or changed vote or entry makes a member a liar: it must be noticed at the
 * start. docs/internals/disk-format.md.
 */
#ifndef MASTER_RAFT_STORE_H
#define MASTER_RAFT_STORE_H

#include <stddef.h>
#include <stdint.h>

#include "raft_ops.h"

struct raft_store;

/* Makes it if there is none, with a random member id. IO, CORRUPT, BAD_FORMAT, LOCKED, NO_SPACE,
 * NO_MEMORY; on failure ret_text has words. */
enum gfs_err raft_store_open(const char *dir, struct raft_store **ret_store, char *ret_text,
                             size_t text_bytes) GFS_MUST_CHECK;
void raft_store_close(struct raft_store *store);
uint64_t raft_store_member(const struct raft_store *store);
uint64_t raft_store_group(const struct raft_store *store); /* 0: none yet */

/* CORRUPT: entries are missing in the middle, or contradict term or snapshot. */
enum gfs_err raft_store_load(struct raft_store *store,
                             struct raft_loaded *ret_loaded) GFS_MUST_CHECK;
/* One thread at a time. All or nothing, synced. NO_SPACE, NO_FILES, NO_MEMORY, BUSY: try again. */
enum gfs_err raft_store_write(struct raft_store *store, const struct raft_ops *ops) GFS_MUST_CHECK;
/* A log that has begun (raft_loaded_begin_at), in place of what was there. */
enum gfs_err raft_store_replace(struct raft_store *store,
                                const struct raft_loaded *loaded) GFS_MUST_CHECK;
/* The store of a new member becomes one of the group. first: the members, entry 1; NULL: it joins
 * and will be told. */
enum gfs_err raft_store_enter(struct raft_store *store, uint64_t group, const void *first,
                              size_t first_bytes) GFS_MUST_CHECK;
/* Enters that group, with this entry, if any, at `index` and in its term. */
enum gfs_err raft_store_regroup(struct raft_store *store, uint64_t group, uint64_t index,
                                const struct raft_entry *entry) GFS_MUST_CHECK;

#endif
