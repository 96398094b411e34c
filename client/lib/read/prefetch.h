/*
 * prefetch: read-ahead for reads at offsets, as the kernel sends them to a mount. Layer 6.
 *
 * A stream is a run of reads of one file, each next to the one before. How far it is read ahead
 * grows with the run, so a program that skips parts of a file fetches little that it does not use.
 * Small files are fetched whole, before they are opened. All files share a fixed number of streams
 * and of such copies, which limits the memory. Thread-safe.
 */
#ifndef CLIENT_PREFETCH_H
#define CLIENT_PREFETCH_H

#include "readahead.h"

struct prefetch;

struct prefetch *prefetch_new(uint64_t ahead_max_bytes);
/* REQUIRES: all readers are forgotten. NULL is fine. */
void prefetch_free(struct prefetch *prefetch);
/* As reader_read, within a file of size_bytes. It uses nothing that was read ahead in another
 * generation. */
enum gfs_err prefetch_read(struct prefetch *prefetch, struct reader *reader, uint64_t generation,
                           const struct gfs_range *range, uint64_t size_bytes) GFS_MUST_CHECK;
/* Fetches the small files among those whose first chunks these are, and ignores failures. A copy is
 * used only by a reader that still has the very same location. At most GFS_OPEN_AHEAD_MAX. */
void prefetch_files(struct prefetch *prefetch, struct gfs *fs, struct location *const *locations,
                    size_t count);
/* REQUIRES: no read of it is running. */
void prefetch_forget(struct prefetch *prefetch, const struct reader *reader);

#endif
