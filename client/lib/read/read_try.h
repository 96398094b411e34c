/*
 * read_try: one request to one replica. Two may be on the way for one piece (retry/hedge.h): the
 * first is received straight into the caller's memory, the second into memory of its own.
 *
 *   user's thread:  begin ............ take what came, or give it up
 *   loop's thread:     `-> socket -> done -> wake -^        `-> its end is noted, then it is freed
 *
 * An abandoned try continues without its group; its outcome still updates the server's statistics.
 * One that is received into the caller's memory is detached from it first.
 *
 * Locks: fs->lock before the group's.
 */
#ifndef CLIENT_READ_TRY_H
#define CLIENT_READ_TRY_H

#include <pthread.h>

#include "client/lib/session/session.h"
#include "common/base/base.h"
#include "location.h"

#define READ_TRY_DETAIL_BYTES 160

/* Requests under way on behalf of one thread. */
struct read_group {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    _Atomic bool is_changed; /* under lock: a try has ended since this was last cleared */
};

/* What is asked for. */
struct read_ask {
    struct location *location;
    int replica;
    uint32_t chunk_offset;
    uint32_t bytes;
    bool unsettled;     /* take what is there, settled or not */
    uint8_t *dest;      /* NULL: into memory of its own */
    uint32_t gap_bytes; /* in dest, after each block */
};

struct read_try {
    int refs; /* atomic: held by the starter, the call and a task */
    struct gfs *fs;
    const struct receiver *receiver;
    struct location *location; /* a reference */
    int replica;
    uint32_t chunk_offset;
    uint32_t bytes;
    uint8_t *dest;
    struct scatter scatter;
    struct buf *own; /* NULL: dest is the caller's */
    struct speed_request speed;
    uint64_t began_us;
    struct loop_task detach;

    struct read_group *group; /* fs->lock; NULL: given up */

    /* under the group's lock; written by the loop's thread until done */
    bool done;
    bool detached;
    enum gfs_err err;
    uint32_t version; /* of the chunk that was read */
    size_t crc_count;
    uint32_t crcs[BLOCK_CRC_MAX];
    char detail[READ_TRY_DETAIL_BYTES];
};

void read_group_init(struct read_group *group);
void read_group_release(struct read_group *group);
/* Waits for a change until then, on loop_now_ms's clock; UINT64_MAX: for ever. Lock held. */
void read_group_wait(struct read_group *group, uint64_t until_ms);

/* Updates the client's estimate of its read rate: `bytes` were read since began_ms. */
void read_rate_note(struct gfs *fs, uint64_t bytes, uint64_t began_ms);

/* NULL when memory is out. */
struct read_try *read_try_begin(struct gfs *fs, struct read_group *group,
                                const struct read_ask *ask);
/* Whether it has ended. The group's lock is not held. */
bool read_try_is_done(struct read_try *try);
/* It is late. True: that many bytes may be asked of another server. fs->lock is held. */
bool read_try_take_hedge(const struct read_try *try, uint32_t bytes, uint64_t now_ms);
/* The result of an ended try, after checking its CRCs. A failure is described in ret_detail, and
 * a bad replica is reported to the master. */
enum gfs_err read_try_verify(struct read_try *try,
                             char ret_detail[READ_TRY_DETAIL_BYTES]) GFS_MUST_CHECK;
/* Pings those servers of the location that are suspected, when it is time. */
void read_probe_suspects(struct gfs *fs, const struct location *location);
/* Abandons the try. On return the caller's buffer is no longer written to, which may take a turn of
 * the loop. */
void read_try_give_up(struct read_try *take_try);

#endif
