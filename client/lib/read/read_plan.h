/*
 * read_plan: how a read is cut into requests and which replica each is sent to. Pure.
 *
 *   file range -> pieces, each within one chunk and, but for the first, beginning at a multiple of
 *   the request size, so that whole blocks are asked for and carry the writer's own CRC.
 *
 *   a piece:  |<-------- real -------->|<-- zeros -->|     real: below the chunk's committed length
 *
 * Replicas: near ones first, then those of our rack, else a quick one that has new data in memory,
 * else the one with the least pending work, else in list order from a random start; those that are
 * slow (retry/speed.h) after the others, those under suspicion last; each once a round. When all
 * have failed the locations are asked for again. A late request is also sent to another replica
 * (retry/hedge.h).
 *
 * Requests are short on a slow network, so that a replica with a busy link, which answers later,
 * gets fewer of them.
 */
#ifndef CLIENT_READ_PLAN_H
#define CLIENT_READ_PLAN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "client/lib/retry/retry.h"
#include "gfs_err.h"
#include "gfs_limits.h"
#include "location.h"

struct read_piece {
    uint64_t file_offset;
    uint32_t chunk_index;
    uint32_t chunk_offset;
    uint32_t length_bytes;
};

/* The request size for that rate (0: unknown); a power of two, like max_bytes. */
uint32_t read_plan_request_bytes(uint32_t bytes_per_ms, uint32_t max_bytes);
/* How many requests of one call are in flight at that rate: twice the window if even that many
 * complete very quickly. On a slow network more would only queue at servers that others need. */
uint32_t read_plan_window(uint32_t bytes_per_ms, uint32_t window, uint32_t request_bytes);
/* A piece of a coded chunk becomes one request to each data part. So that these are not too short,
 * pieces are this many times longer, and as many times fewer are in flight. data_parts 0: no code.
 */
uint32_t read_plan_widening(uint32_t data_parts, size_t window, uint32_t request_bytes);
/* The rate estimate, updated with a call that read `bytes` in took_ms. */
uint32_t read_plan_rate(uint32_t bytes_per_ms, uint64_t bytes, uint64_t took_ms);
/* The piece that begins at offset, offset < end. request_bytes: a multiple of the block size. */
struct read_piece read_plan_cut(uint64_t offset, uint64_t end, uint32_t chunk_size_bytes,
                                uint32_t request_bytes);
/* How many of the piece's first bytes are stored; the rest reads as zeros. */
uint32_t read_plan_real_bytes(const struct read_piece *piece, const struct location *location);
/* True if the file has grown since the location was fetched, so that the piece may hold more bytes
 * than the location says. */
bool read_plan_outdated(const struct read_piece *piece, const struct location *location,
                        uint64_t file_size_bytes);

enum read_source { READ_FROM_REPLICAS, READ_FROM_PARTS, READ_FROM_BOTH };
/* Where this range of a chunk is stored. */
enum read_source read_plan_source(const struct striping *striping, uint32_t offset,
                                  uint32_t length_bytes);

/* Which replicas a piece has been asked of in this round. Zero it for each new location. */
struct read_tries {
    uint32_t asked; /* bit i: replica i */
};
/* What is known of servers. */
struct read_knowledge {
    const struct suspect_list *suspects;
    const struct speed *speed;
    uint64_t now_ms;
};
/* The replica to ask next, or -1: all were asked. */
int read_plan_pick(const struct read_tries *tries, const struct location *location,
                   const struct read_knowledge *knowledge, uint32_t random);
/* Whether a reader that got err of a replica should tell the master. */
bool read_plan_is_bad_replica(enum gfs_err err);
/* For how long a server that answered err is asked last, 0: not at all. */
uint32_t read_plan_suspect_ms(enum gfs_err err);
/* Whether err suggests that the chunk was converted or moved, so that the master knows better. */
bool read_plan_has_moved(enum gfs_err err);
/* Whether asking the master again may help when no replica served and the last error was err. */
bool read_plan_may_heal(enum gfs_err err);

#endif
