/*
 * read_many: many ranges of one file, with the requests of several on the way at once. They are
 * taken in the order in which they were sent: one that is late is hedged (retry/hedge.h), and the
 * others arrive meanwhile.
 *
 *   ring of slots:   [ free | head: waited for | on the way ... | free ]
 */
#ifndef CLIENT_READ_MANY_H
#define CLIENT_READ_MANY_H

#include "reader.h"

/* How many bytes of the range lie within a file of that size. */
size_t read_many_bytes(const struct gfs_range *range, uint64_t size_bytes);
/* Fills all of the ranges' buffers. Sets the error text. */
enum gfs_err read_many(struct reader *reader, const struct gfs_range *ranges, size_t count,
                       uint64_t size_bytes) GFS_MUST_CHECK;

#endif
