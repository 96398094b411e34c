/*
 * append: records at the end of a file, exactly once (GFS paper 3.3; decision 12). Door of
 * client/lib/append.
 *
 *   user's thread: frame -> [lease of the tail] -> PUSH (or none) -> APPEND -> offset
 *                              ^                                      |
 *                              +-- NO_LEASE, a server failed, silence-+   same chunk index again
 *                              +-- CHUNK_FULL -------------------------   the next chunk
 *
 * Near the end of a chunk that others fill too, room is asked for before anything is pushed.
 *
 * A sent append is bound to its chunk index until the answer is definite: it moves on only if the
 * chunk was sealed without it. Several are in flight at once, but no more than the server remembers
 * per producer; the bytes of the next ones are pushed while one is appended.
 */
#ifndef CLIENT_APPEND_H
#define CLIENT_APPEND_H

#include "append_state.h"
#include "record.h"

/* The file that is appended to. path stays the caller's. */
struct append_file {
    struct gfs *fs;
    const char *path; /* for error texts */
    uint64_t inode;
    uint32_t chunk_size_bytes;
    const struct context *context; /* may be NULL; stays the caller's too */
};

void append_init(struct append *append, const struct append_file *file);
void append_release(struct append *append);
/* Appends in order; the first *ret_done are in the file. ret_offsets may be NULL. Sets the error
 * text. */
enum gfs_err append_records(struct append *append, const struct gfs_record *records, size_t count,
                            uint64_t *ret_offsets, size_t *ret_done) GFS_MUST_CHECK;

#endif
