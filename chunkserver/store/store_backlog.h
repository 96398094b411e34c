/*
 * store_backlog: what waits to be merged: chunks that reads and commits found fragmented, and the
 * blocks that the merger has assembled and not yet written. Thread-safe. Floor 6.
 */
#ifndef CHUNKSERVER_STORE_BACKLOG_H
#define CHUNKSERVER_STORE_BACKLOG_H

#include "chunkserver/store/index/index.h"
#include "gfs_limits.h"
#include "store_merged.h"

/* Blocks in memory at a time: a chunk of the default size. */
#define STORE_BACKLOG_BLOCKS   (GFS_CHUNK_SIZE_DEFAULT_BYTES >> GFS_BLOCK_SHIFT)
#define STORE_BACKLOG_NO_BLOCK UINT32_MAX

struct store_backlog;

/* For blocks of at least min_extents. NULL: no memory. */
struct store_backlog *store_backlog_new(size_t min_extents);
/* NULL is fine. */
void store_backlog_free(struct store_backlog *backlog);

/* These two accept a backlog that is NULL: merging is off. */
/* Queues the chunks that have a fragmented block in the delta. */
void store_backlog_note_writes(struct store_backlog *backlog, const struct store_delta *delta);
/* For a read that needs `needed` of a block's `count` extents. Returns a reference to the block if
 * it is in memory. Otherwise NULL, and the chunk is queued if the read needs many. Such a read
 * waits briefly for a block that is about to be assembled. */
struct store_merged *store_backlog_note_read(struct store_backlog *backlog, uint64_t handle,
                                             uint32_t block, const struct store_extent *extents,
                                             size_t count, size_t needed);

/* See store_merge_queue_take. If nothing is due, it waits for a change of the queue, at most
 * poll_ms while that is not empty, and returns false. */
bool store_backlog_take(struct store_backlog *backlog, bool idle, uint64_t pause_ms,
                        uint64_t poll_ms, uint64_t *ret_handle);
/* Offers a block to readers; NULL withdraws it. The caller keeps its reference until then. */
void store_backlog_offer(struct store_backlog *backlog, uint32_t block,
                         struct store_merged *merged);
/* The block of the chunk taken last that is assembled next, or STORE_BACKLOG_NO_BLOCK. */
void store_backlog_progress(struct store_backlog *backlog, uint32_t next_block);
/* From now on store_backlog_take returns false at once. */
void store_backlog_close(struct store_backlog *backlog);
bool store_backlog_is_closed(struct store_backlog *backlog);

#endif
