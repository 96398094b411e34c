/*
 * store_index: the index LevelDB: where the bytes of each block are, the chunks, the databases'
 * counters and the watermark. Only guaranteed durable up to the watermark; store_recover restores
 * what a crash loses. docs/internals/disk-format.md. Floor 6.
 *
 * After a failed write nothing more is written until store_index_reopen: LevelDB would append
 * behind a torn record. Reads go on meanwhile. Thread-safe.
 *
 * A block is a list of extents, ordered and not overlapping; each names the record that holds its
 * bytes. What no extent covers is zeros. Invariant: no extent lies at or past the chunk's length,
 * so a write there needs no index lookup.
 */
#ifndef CHUNKSERVER_STORE_INDEX_H
#define CHUNKSERVER_STORE_INDEX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "chunkserver/store/log/store_log.h"
#include "common/kv/kv.h"
#include "gfs_err.h"
#include "store_table.h"

struct store_extent {
    uint64_t seq;
    uint32_t start_bytes; /* in the block */
    uint32_t length_bytes;
};

/* An upper bound; blocks are merged long before they reach it, see store_commit. */
#define STORE_EXTENTS_MAX  4096
#define STORE_EXTENT_BYTES 16 /* in the index */

struct store_index;

/* CORRUPT: it has to be rebuilt. With fresh, what is there is removed first. Of a damaged log only
 * the intact prefix is kept, which may restore the previous watermark. So call store_index_flush
 * before destroying anything that a replay from that watermark would need. */
enum gfs_err store_index_open(const char *path, bool fresh,
                              struct store_index **ret_index) GFS_MUST_CHECK;
void store_index_close(struct store_index *index);
/* Why nothing can be written, GFS_OK when it can. */
enum gfs_err store_index_write_err(struct store_index *index);
/* Waits for readers, then closes and reopens: LevelDB replays its log. On failure the index stays
 * closed, and every call returns that error until the next try. */
enum gfs_err store_index_reopen(struct store_index *index) GFS_MUST_CHECK;
/* A page of the index was unreadable, so a missing key proves nothing: all reads fail with IO, and
 * the index must be rebuilt. False for NULL. */
bool store_index_is_lost(const struct store_index *index);

struct store_index_marks {
    uint64_t watermark_seq; /* complete up to this one, durably */
    uint64_t applied_seq;   /* the newest applied, as far as it survived */
    uint64_t settled_seq;   /* records up to it were settled when the server stopped */
    uint64_t replayed_seq; /* not 0: a replay was cut off there, and has written over what the index
                            * knew of later records */
    bool has_watermark;    /* if only 0: a recovery has finished with this index */
};
enum gfs_err store_index_marks(struct store_index *index,
                               struct store_index_marks *ret_marks) GFS_MUST_CHECK;
/* Writes the memtable into a synced table. */
enum gfs_err store_index_flush(struct store_index *index) GFS_MUST_CHECK;
/* Flushes the index into synced tables, then moves the watermark to seq, synced. */
enum gfs_err store_index_advance(struct store_index *index, uint64_t seq) GFS_MUST_CHECK;
/* Fills the table from the index. */
enum gfs_err store_index_load(struct store_index *index, struct store_table *table) GFS_MUST_CHECK;
/* Sets the counters of a database from the index, if they are there. */
enum gfs_err store_index_load_db(struct store_index *index, struct store_db *db) GFS_MUST_CHECK;
/* The first sequence, from from_seq on, of a database that has counters. NOT_FOUND: no more. */
enum gfs_err store_index_next_db(struct store_index *index, uint64_t from_seq,
                                 uint64_t *ret_seq) GFS_MUST_CHECK;
/* Synced: the next start must not report a deliberately removed database as missing. */
enum gfs_err store_index_forget_db(struct store_index *index, uint64_t first_seq) GFS_MUST_CHECK;

/* Steps over the blocks of a chunk, or of all; an iterator sees one moment. */
struct store_block_iter {
    struct store_index *index;
    struct kv_iter *iter;
};
enum gfs_err store_block_iter_start(struct store_index *index,
                                    struct store_block_iter *iter) GFS_MUST_CHECK;
void store_block_iter_seek(struct store_block_iter *iter, uint64_t handle, uint32_t block);
/* The block at the iterator, which then moves on; NOT_FOUND at the end. extents has room for
 * STORE_EXTENTS_MAX. */
enum gfs_err store_block_iter_next(struct store_block_iter *iter, uint64_t *ret_handle,
                                   uint32_t *ret_block, struct store_extent *ret_extents,
                                   size_t *ret_count) GFS_MUST_CHECK;
void store_block_iter_release(struct store_block_iter *iter);
/* Extents of one block; none is a count of 0. */
enum gfs_err store_index_block(struct store_index *index, uint64_t handle, uint32_t block,
                               struct store_extent *ret_extents, size_t *ret_count) GFS_MUST_CHECK;

/* Puts [start, start + length) of record seq over what is there. Pure. Returns the new count, 0
 * when it would pass STORE_EXTENTS_MAX. */
size_t store_extents_overlay(struct store_extent *extents, size_t count, struct store_extent add);
/* Decodes a block's index value and checks the invariants of extents. CORRUPT. */
enum gfs_err store_extents_decode(const uint8_t *at, size_t len_bytes,
                                  struct store_extent *ret_extents,
                                  size_t *ret_count) GFS_MUST_CHECK;
/* The bytes of the extents whose records are in [from_seq, upto_seq]. Pure. */
uint32_t store_extents_bytes(const struct store_extent *extents, size_t count, uint64_t from_seq,
                             uint64_t upto_seq);
bool store_extents_equal(const struct store_extent *left, size_t left_count,
                         const struct store_extent *right, size_t right_count);
/* True if there are at least min_count extents and they cover more than half of their span. Merging
 * stores the holes between them as zeros. Pure. */
bool store_extents_are_fragmented(const struct store_extent *extents, size_t count,
                                  size_t min_count);
/* The next range of adjacent extents of those records, from extent *at on; *at moves behind it.
 * Length 0: there is none. Pure. */
struct store_extent store_extents_run(const struct store_extent *extents, size_t count,
                                      uint64_t from_seq, uint64_t upto_seq, size_t *at);
/* Removes what lies in [from, block end) and comes from records before `before_seq`. Pure. */
size_t store_extents_cut(struct store_extent *extents, size_t count, uint32_t from_bytes,
                         uint64_t before_seq);

void store_index_put_block(struct kv_batch *batch, uint64_t handle, uint32_t block,
                           const struct store_extent *extents, size_t count);
void store_index_put_chunk(struct kv_batch *batch, const struct store_entry *entry);
void store_index_delete_chunk(struct kv_batch *batch, uint64_t handle);
void store_index_put_db(struct kv_batch *batch, const struct store_db *db);
void store_index_put_settled(struct kv_batch *batch, uint64_t seq);

/* Append windows: one key an append. */
struct store_index_append {
    uint64_t handle;
    uint64_t producer;
    uint64_t sequence;
    uint32_t offset_bytes;
    uint32_t length_bytes;
};
void store_index_put_append(struct kv_batch *batch, const struct store_index_append *append);
void store_index_delete_append(struct kv_batch *batch, const struct store_index_append *append);
bool store_index_has_append(struct store_index *index, const struct store_index_append *append);
/* Calls each(arg, append) for a chunk's appends, in order, from a snapshot of the index. */
enum gfs_err store_index_each_append(struct store_index *index, uint64_t handle,
                                     enum gfs_err (*each)(void *arg,
                                                          const struct store_index_append *append),
                                     void *arg) GFS_MUST_CHECK;
void store_index_put_applied(struct kv_batch *batch, uint64_t seq);
void store_index_put_replayed(struct kv_batch *batch, uint64_t seq); /* 0: replay finished */
enum gfs_err store_index_write(struct store_index *index, struct kv_batch *batch) GFS_MUST_CHECK;
enum gfs_err store_index_write_synced(struct store_index *index,
                                      struct kv_batch *batch) GFS_MUST_CHECK;

#endif
