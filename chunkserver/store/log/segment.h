/*
 * segment: a file of commits, and where in it each record is. store_log's own. Floor 6.
 *
 *   page 0            page 1          ...                                   end
 *   [first seq, salt] [commit: HEAD ] [commit ................] [commit ...] |
 *
 * Commits are written one after the other, each only when the one before is durable: so at most the
 * last one is torn after a crash, and all of it is dropped. Record offsets ("places") are loaded
 * from the commit heads on first use, and cost four bytes per record. A sealed segment caches them
 * in a file beside it, only to save time. Damage in the middle loses only the damaged records,
 * since heads are page-aligned. A record hidden by a bad sector may still exist: reading it gives
 * an IO error, and other reads are not affected.
 *
 * Append belongs to one thread at a time; everything else to any.
 */
#ifndef CHUNKSERVER_SEGMENT_H
#define CHUNKSERVER_SEGMENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "segment_batch.h"

struct segment;
struct segment_file;

/* Creates a segment with its first commit; durable on return. */
enum gfs_err segment_make(const char *dir, uint64_t first_seq, struct segment_batch *first,
                          struct segment **ret_segment) GFS_MUST_CHECK;
/* NOT_FOUND: its creation was interrupted. CORRUPT: not a segment that begins at first_seq. */
enum gfs_err segment_open(const char *dir, uint64_t first_seq,
                          struct segment **ret_segment) GFS_MUST_CHECK;
/* Opens a sealed segment again, from its cached places alone. That saves the read of its first
 * page. NULL: the places do not match the file or the salt, or any failure; use segment_open then.
 */
struct segment *segment_reopen(const char *dir, uint64_t first_seq, uint64_t salt);
uint64_t segment_salt(const struct segment *segment);
void segment_close(struct segment *segment);
/* Nothing is appended any more. */
void segment_seal(struct segment *segment);

/* Loads the places unless already loaded; append does so too. may_be_torn: this is the last segment
 * and may have ended in a crash. A torn commit is then truncated and the rest is synced, since an
 * unsynced commit may have survived a kill. */
enum gfs_err segment_learn(struct segment *segment, bool may_be_torn) GFS_MUST_CHECK;
/* NO_MEMORY: nothing was written. After any failure it is not appended to any more. */
enum gfs_err segment_append(struct segment *segment, struct segment_batch *batch,
                            bool sync) GFS_MUST_CHECK;
/* The first record of the last commits up to upto_seq that together take at most max_bytes; at
 * least one commit. Needs segment_learn. */
enum gfs_err segment_tail_find(const struct segment *segment, uint64_t upto_seq, uint64_t max_bytes,
                               uint64_t *ret_seq) GFS_MUST_CHECK;
/* Removes the commits from from_seq on, durably. CORRUPT: no commit is known to begin there.
 * REQUIRES: segment_learn; nobody appends, or reads those records. */
enum gfs_err segment_truncate(struct segment *segment, uint64_t from_seq) GFS_MUST_CHECK;
/* False: some heads were unreadable, so missing records may exist. Needs segment_learn. */
bool segment_saw_all(const struct segment *segment);
size_t segment_memory_bytes(const struct segment *segment);
bool segment_is_full(const struct segment *segment, uint64_t max_bytes);
/* The sequence number after the last record. Needs segment_learn. */
uint64_t segment_next_seq(const struct segment *segment);
/* Reads up to max_bytes of the record's header and data. NOT_FOUND: no such record, or its place
 * was lost; IO: unknown whether it exists. Needs segment_learn. */
enum gfs_err segment_read(const struct segment *segment, uint64_t seq, void *ret_bytes,
                          size_t max_bytes, size_t *ret_len_bytes) GFS_MUST_CHECK;
/* The range of the file that holds the record and what follows it up to the next one, or up to
 * UINT64_MAX. False: its place is not known. Needs segment_learn. */
bool segment_locate(const struct segment *segment, uint64_t seq, uint64_t *ret_at,
                    uint64_t *ret_end);
struct segment_file *segment_file_of(const struct segment *segment);
/* A hint: `bytes` bytes from the start of a record just read will be read soon. */
void segment_read_ahead(const struct segment *segment, uint64_t seq, size_t bytes);

#endif
