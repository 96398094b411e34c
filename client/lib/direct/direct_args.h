/* direct_args: the file that direct stripes are written to. Layer 6. */
#ifndef CLIENT_DIRECT_ARGS_H
#define CLIENT_DIRECT_ARGS_H

#include "client/lib/session/session.h"

#define DIRECT_WHOLE_MAX_BYTES (64U << 20) /* of a chunk that is kept in memory */

/* Writes bytes that direct_write had taken as replicas. After WOULD_BLOCK it is called again, with
 * those that it has not taken. */
typedef enum gfs_err direct_spill_fn(void *arg, uint64_t offset, const void *data, size_t len_bytes,
                                     size_t *ret_taken_bytes);

/* A stream is a file that others may read and write meanwhile. */
struct direct_stream {
    /* Commits what was written as replicas, so that readers see no hole. May be WOULD_BLOCK. */
    enum gfs_err (*before_commit)(void *arg, int64_t *ret_written_ns);
    void (*after_commit)(void *arg, uint64_t end_bytes);
};

/* The pointers must be valid until direct_free. */
struct direct_args {
    struct gfs *fs;
    const struct context *const *context; /* may point to NULL, and change between calls */
    const char *path;
    uint64_t inode;
    uint32_t chunk_size_bytes;
    uint32_t code, min_bytes; /* of an anonymous file, as in CreateReply */
    uint64_t begin, end;      /* of a named one: the range that will be written; otherwise 0 */
    const struct direct_stream *stream; /* NULL: nobody sees the chunks before their commit */
    const uint64_t *wait_end_ms;        /* from then on, calls fail with WOULD_BLOCK; 0: never */
    direct_spill_fn *spill;
    void *arg;
};

#endif
