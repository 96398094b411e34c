/* direct_chunk: one chunk on its way to its parts: buffers, encoding and requests. Layer 6. */
#ifndef CLIENT_DIRECT_CHUNK_H
#define CLIENT_DIRECT_CHUNK_H

#include <pthread.h>

#include "direct_args.h"
#include "part_stream.h"

#define DIRECT_SLICE_BYTES   (2U << 20) /* of data: whole stripes of every code */
#define DIRECT_HELD_SLICES   (DIRECT_WHOLE_MAX_BYTES / DIRECT_SLICE_BYTES)
#define DIRECT_SLICE_BLOCKS  (DIRECT_SLICE_BYTES / GFS_BLOCK_SIZE_BYTES)
#define DIRECT_WINDOW_SLICES 16U /* of one file */
/* Servers wait a moment for the rest of a batch, which saves them syncs. */
#define DIRECT_BATCH_SLICES (DIRECT_WINDOW_SLICES / 2)

_Static_assert(GFS_STRIPES_HELD_MAX_BYTES < DIRECT_WINDOW_SLICES * DIRECT_SLICE_BYTES,
               "a chunk reaches min_bytes within the window");

struct direct_slice {
    struct buf *data;
    struct buf *parity; /* the cells of one part after those of the other */
    uint32_t parity_crcs[CODE_PARITY_MAX][DIRECT_SLICE_BLOCKS / 2];
};

struct direct_server {
    uint8_t id[GFS_UUID_BYTES];
    char addr[ADDR_TEXT_MAX_BYTES];
    struct token_pass pass;
};

/* What the chunks of a file share with the loop thread. It lives as long as one of them. */
struct direct_signal {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    uint64_t answers;
    uint32_t refs;
};

struct direct_chunk {
    /* The user's thread. */
    const struct direct_args *file;
    uint32_t index;
    uint32_t length_bytes;
    uint32_t slice_count; /* begun; the last one may be being filled */
    uint32_t encoded_count, freed_count;
    uint32_t stored_count; /* of a whole chunk: the servers have them */
    bool is_closed;
    bool is_whole; /* no slice is freed before the commit */
    bool is_spilling;
    uint32_t spilled_bytes;
    uint64_t first; /* 0: not reserved yet */
    struct code code;
    struct direct_server servers[CODE_PARTS_MAX];
    struct direct_slice slices[DIRECT_HELD_SLICES]; /* a ring */
    uint8_t *crc_table;
    struct direct_chunk *prev, *next;

    /* Set at the start. */
    struct gfs *fs;
    struct direct_signal *signal;

    /* Under signal->lock. Only the user's thread changes stream.added and stream.released. */
    struct part_stream stream;
    uint32_t refs;    /* the user's, and one for each request */
    char detail[256]; /* of the last failure */
};

struct direct_signal *direct_signal_new(void);
void direct_signal_unref(struct direct_signal *take_signal);

/* NULL: out of memory. */
struct direct_chunk *direct_chunk_new(const struct direct_args *file, struct direct_signal *signal,
                                      uint32_t index);
void direct_chunk_free(struct direct_chunk *chunk);
struct direct_slice *direct_chunk_slice(struct direct_chunk *chunk, uint32_t slice);
/* Begins the next slice. NO_MEMORY, without a text. */
enum gfs_err direct_chunk_grow(struct direct_chunk *chunk) GFS_MUST_CHECK;
/* Frees the oldest slice if the servers have it. */
bool direct_chunk_shrink(struct direct_chunk *chunk);
/* How many slices of a whole chunk the servers have. It frees their parity. */
uint32_t direct_chunk_stored(struct direct_chunk *chunk);
/* The slices that are sent in one request. They give each server 2 MiB, enough for a bulk commit,
 * which LevelDB writes only once (store_plan.h), however slowly the data arrives. */
static inline uint32_t direct_chunk_burst(const struct direct_chunk *chunk)
{
    return chunk->code.data;
}
/* Encodes the finished slices. Adds them to the stream in whole bursts, unless the chunk is closed
 * or `at_once`. NO_MEMORY, without a text. */
enum gfs_err direct_chunk_encode(struct direct_chunk *chunk, bool at_once) GFS_MUST_CHECK;
/* Sends what is due. Returns a copy of the stream's state. */
struct part_stream direct_chunk_send(struct direct_chunk *chunk);

/* ---- direct_master.c ---- */
struct direct_failed {
    uint32_t count; /* ever; the ring has the latest */
    uint8_t ids[CODE_PARTS_MAX][GFS_UUID_BYTES];
};
/* Leaves chunk->first 0 if the chunk is to have replicas. If it is set, renews the tokens. */
enum gfs_err direct_reserve(struct direct_chunk *chunk,
                            const struct direct_failed *failed) GFS_MUST_CHECK;
enum gfs_err direct_commit(const struct direct_chunk *chunk, uint32_t stored,
                           int64_t written_ns) GFS_MUST_CHECK;

#endif
