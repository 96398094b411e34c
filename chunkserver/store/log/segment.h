/*
 * segment: a file of commits, and where in it each record is. store_log's own. Floor 6.
 *
 *   page 0            page 1          ...                                   end
 *   [first seq, salt] [commit: HEAD ] [commit ................] [commit ...] |
 *
 * Commits are written one after the other, each only when the one before is durable: so at most the
 * last one is torn after a crash, and all of it is dropped. Places are learnt from the heads of the
 * commits, when the first one is asked for, and cost four bytes a record. Those of a segment that
 * grows no more are noted beside it, only to save the time. What is damaged in the middle is
 * missing, and the rest is found: heads stand at pages. What a bad sector hides may be there:
 * reading it is an IO error, of that and nothing more.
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

/* With its first commit, durable. */
enum gfs_err segment_make(const char *dir, uint64_t first_seq, struct segment_batch *first,
                          struct segment **ret_segment) GFS_MUST_CHECK;
/* NOT_FOUND: its making was cut off. CORRUPT: it is no segment that begins at first_seq. */
enum gfs_err segment_open(const char *dir, uint64_t first_seq,
                          struct segment **ret_segment) GFS_MUST_CHECK;
void segment_close(struct segment *segment);
/* Nothing is appended any more. */
void segment_seal(struct segment *segment);

/* Learns the places, if that was not done yet; all below do it too. may_be_torn: it is the last
 * one, and nobody knows how it ended. What a torn commit left is cut off then, and the rest is made
 * durable: a commit that was never synced may have survived a kill. */
enum gfs_err segment_learn(struct segment *segment, bool may_be_torn) GFS_MUST_CHECK;
/* NO_MEMORY: nothing was written. After any failure it is not appended to any more. */
enum gfs_err segment_append(struct segment *segment, struct segment_batch *batch,
                            bool sync) GFS_MUST_CHECK;
/* False: the disk did not give all heads, and what is missing may be there. Learnt before. */
bool segment_saw_all(const struct segment *segment);
bool segment_is_full(const struct segment *segment, uint64_t max_bytes);
/* Behind the last record. Learnt before. */
uint64_t segment_next_seq(const struct segment *segment);
/* Header and data, at most max_bytes of them from the record's begin on. NOT_FOUND: it has none of
 * that number, or its place was lost; IO: that is not known. Learnt before. */
enum gfs_err segment_read(const struct segment *segment, uint64_t seq, void *ret_bytes,
                          size_t max_bytes, size_t *ret_len_bytes) GFS_MUST_CHECK;
/* A hint: so many bytes from the begin of a record that was just read will be read soon. */
void segment_read_ahead(const struct segment *segment, uint64_t seq, size_t bytes);

#endif
