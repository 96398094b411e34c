/*
 * write_stream: lets a sequential writer keep more data waiting for the replicas' disks than its
 * window allows. Floor 5, pure.
 *
 * Chunkservers commit a stream in batches of several MiB, and stage one while the last is flushed.
 * So up to `extra` large mutations whose WRITE has been sent do not count against the window. The
 * window still limits what is on the network. `extra` grows while pushes are fast and every replica
 * asks for more, and shrinks otherwise. Decision 64.
 */
#ifndef CLIENT_WRITE_STREAM_H
#define CLIENT_WRITE_STREAM_H

#include <stdbool.h>
#include <stdint.h>

#define WRITE_STREAM_BYTES       (20u << 20) /* beyond the window, of one file */
#define WRITE_STREAM_TOTAL_BYTES (64u << 20) /* of all files' WRITEs: above it no stream grows */
#define WRITE_STREAM_LARGE_BYTES (256u << 10)

/* Zeroed, it never grows. */
struct write_stream {
    uint32_t extra_max;
    uint32_t extra;
    uint32_t run; /* mutations in a row that filled a request, since the user last waited */
    uint64_t held_until_ms;
};

/* extra_max: a limit in mutations, besides WRITE_STREAM_BYTES. */
void write_stream_init(struct write_stream *stream, uint32_t extra_max, uint32_t request_bytes);
/* A large mutation was pushed. exempt: the mutations that use `extra` at present. */
void write_stream_pushed(struct write_stream *stream, uint32_t exempt, bool wants_more,
                         uint64_t took_ms, uint64_t now_ms);
/* A WRITE was answered. A slow one holds the stream back. */
void write_stream_written(struct write_stream *stream, uint64_t took_ms, uint64_t now_ms);
/* The replicas are overloaded: only the window applies for a while. */
void write_stream_hold(struct write_stream *stream, uint64_t now_ms);
/* For a WRITE that is being sent: will another follow before this one is answered? is_pushing:
 * the data of another one is on its way. */
bool write_stream_has_more(const struct write_stream *stream, bool is_pushing);

#endif
