/*
 * delta: finds the blocks in which two files differ, chunk by chunk: first by a few digests of the
 * whole chunk, then by those of its blocks. Failures are printed.
 */
#ifndef GFSCTL_ARCHIVE_DELTA_H
#define GFSCTL_ARCHIVE_DELTA_H

#include "run.h"

/* Makes `to` equal to `from`, durably. What a failed call has written need not be sent again. */
bool delta_copy(struct run *run, const struct data *from, struct data *to, uint32_t chunk_bytes);
/* False also if either cannot be read. */
bool delta_is_equal(const struct data *from, struct data *to, uint32_t chunk_bytes);

#endif
