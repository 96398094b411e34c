/*
 * direct: writes new chunks that nobody can see yet as coded parts. Public header of
 * client/lib/direct. Layer 6. docs/internals/coding.md has the protocol.
 *
 * It takes a chunk that is written in order from its start. Any other write first ends the chunks
 * that are under way. What cannot be coded goes back to the caller, who writes replicas.
 *
 * One user thread at a time makes the calls, and does all the work within them; the loop thread
 * only records answers. After an error other than WOULD_BLOCK every call fails with it. The calls
 * set the error text.
 */
#ifndef CLIENT_DIRECT_H
#define CLIENT_DIRECT_H

#include "direct_args.h"

struct direct;

/* NULL: out of memory. */
struct direct *direct_new(const struct direct_args *args);
/* The chunks that are under way are never committed. NULL is fine. */
void direct_free(struct direct *direct);
/* Takes some of the bytes, or none: then the caller writes at least one, within this chunk.
 * written_end: the end of all earlier writes to the file. */
enum gfs_err direct_write(struct direct *direct, uint64_t offset, const void *data,
                          size_t len_bytes, uint64_t written_end,
                          size_t *ret_taken_bytes) GFS_MUST_CHECK;
/* Commits or spills all that was taken. NULL is fine. */
enum gfs_err direct_finish(struct direct *direct) GFS_MUST_CHECK;
/* The end of the bytes that are neither committed nor spilled; 0: none. Any thread; NULL is fine.
 */
uint64_t direct_pending_end(const struct direct *direct);
/* Grows with each commit. Likewise. */
uint64_t direct_commits(const struct direct *direct);

#endif
