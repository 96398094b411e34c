/*
 * unsynced: reads of an open file that has unsynced writes. They return those writes, and do not
 * sync them. Floor 6. Decision 69.
 *
 * Bytes that are still in the writer's memory are copied from there, and the gaps between them are
 * read from the replicas. The read is repeated if the writer's generation changes meanwhile.
 */
#ifndef CLIENT_UNSYNCED_H
#define CLIENT_UNSYNCED_H

#include "client/lib/read/read.h"
#include "client/lib/write/write.h"

/* Lets the reader see what the writer has stored beyond the committed lengths of chunks. */
void unsynced_attach(struct reader *reader, struct writer *writer);
/* Whether there are unsynced writes; also drops the locations that the writer has outdated. */
enum gfs_err unsynced_check(struct reader *reader, struct writer *writer, uint64_t *ret_generation,
                            bool *ret_any) GFS_MUST_CHECK;
/* As gfs_pread. */
enum gfs_err unsynced_read(struct reader *reader, struct writer *writer,
                           const struct gfs_range *range, size_t *ret_len_bytes) GFS_MUST_CHECK;

#endif
