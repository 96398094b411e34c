/*
 * streams: which chunks are read in order, and how far to read ahead of them. Floor 5, pure; one
 * thread, or a lock.
 *
 * Requests of one reader overtake each other, so order is judged by density: most of what lies
 * between the first and the last byte of a run has been read. A client that spreads its requests
 * over the replicas makes no such run, so we do not read ahead data that another server will send.
 */
#ifndef CHUNKSERVER_STREAMS_H
#define CHUNKSERVER_STREAMS_H

#include <stdint.h>

#define STREAMS_MAX             256u
#define STREAMS_AHEAD_MAX_BYTES (8u << 20)

/* Offsets in the chunk. */
struct streams_run {
    uint64_t handle;
    uint32_t begin, end;
    uint32_t ahead_end;
    uint32_t reads;
    uint32_t read_bytes;
};

/* Zeros: empty. */
struct streams {
    struct streams_run runs[STREAMS_MAX];
};

/* Notes a read within a chunk. Returns how many bytes after it are worth reading ahead now. */
uint32_t streams_note(struct streams *streams, uint64_t handle, uint32_t offset_bytes,
                      uint32_t length_bytes, uint32_t chunk_length_bytes);

#endif
