/*
 * delta: finds the blocks in which two files differ, chunk by chunk: first by a few digests of the
 * whole chunk, then by those of its blocks. With a common snapshot, the handles of
 * the chunks and the chunkserver's index tell without reading. Failures are printed.
 */
#ifndef GFSCTL_ARCHIVE_DELTA_H
#define GFSCTL_ARCHIVE_DELTA_H

#include "run.h"

/* Makes `to` equal to `from`, durably. What a failed call has written need not be sent again. */
bool delta_copy(struct run *run, const struct data *from, struct data *to,
                const struct run_pair *pair);
/* False also if either cannot be read. */
bool delta_is_equal(const struct data *from, struct data *to, uint32_t chunk_bytes);
/* The same, but it fetches no block to confirm a difference. */
bool delta_is_surely_equal(const struct data *from, struct data *to, uint32_t chunk_bytes);
/* The same for two files that are not open. */
bool delta_has_same_bytes(const struct run *run, const struct run_pair *pair);

#endif
