/*
 * write_window: the mutations of one open file that are not durable yet, and the leases they are
 * written under. Pure: events in, effects out; the shell (writer_user.c) calls the servers.
 *
 *   a mutation   QUEUED --PUSH--> PUSHING --ok--> PUSHED --WRITE--> WRITING --ok--> durable, gone
 *                  ^                 |              |                  |
 *                  +-----------------+-- failure, or other replicas ---+
 *
 *   a chunk      IDLE --LEASE--> LEASING --granted--> READY --expired, refused, server blamed-->
 * IDLE
 *                                                       `--silence nobody can be blamed for-->
 *                                                          PROBE -> PROBING -> IDLE or READY
 *
 * Invariants:
 * - A mutation's bytes stay with the shell until it is durable, so it can be pushed again under
 *   the next version: same offsets, same bytes.
 * - Pushed data has no version. On a slow link a push takes longer than a lease lasts: it
 *   continues, and stays valid, under the next version if the replicas are the same. If a replica
 *   has dropped the data, the WRITE is refused and the data is pushed again.
 * - Each push has an attempt number of its own; replies to older attempts are ignored.
 * - Mutations that overlap are written in the order they were added; others in any order.
 * - Bytes acknowledged under version v are on every replica of v. A later version is made only of
 *   replicas that had v (each must take the version, and one that missed a mutation of v is below
 *   it), so the bytes are there too, and may be committed under the later version. That holds as
 *   long as the chunk was not placed anew, which shows as another handle family (copy-on-write
 *   changes the handle but keeps the family and the bytes) or as no server in common: then
 *   acknowledged but uncommitted bytes may be gone, and the window fails.
 * - In a coded chunk a mutation is sent only where the lease allows it. Otherwise it waits until it
 *   is the chunk's oldest, and a lease is then requested for its range.
 * - A truncation discards acknowledged but uncommitted bytes: the chunk is gone, or recreated, or
 *   its count of cuts has changed. Those bytes are not committed, and the window goes on. It fails
 *   when the count says that bytes before the cut were lost, too.
 * - After a failure nothing is done any more; the error stays.
 */
#ifndef CLIENT_WRITE_WINDOW_H
#define CLIENT_WRITE_WINDOW_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/base.h"
#include "gfs_err.h"
#include "gfs_limits.h"
#include "write_lease.h"
#include "write_stream.h"

#define WRITE_WINDOW_MAX        GFS_CLIENT_WINDOW_MAX /* mutations */
#define WRITE_WINDOW_CHUNKS_MAX 64                    /* with a lease, or not committed yet */
/* For space, however long the timeout is. It is the default timeout. */
#define WRITE_FULL_WAIT_MS 30000U

enum write_chunk_state {
    WRITE_CHUNK_IDLE, /* no lease to use */
    WRITE_CHUNK_LEASING,
    WRITE_CHUNK_PROBE, /* to be probed */
    WRITE_CHUNK_PROBING,
    WRITE_CHUNK_READY,
};

struct write_chunk {
    uint32_t index;
    enum write_chunk_state state;
    struct write_lease lease;                     /* the last one known */
    uint8_t failed[GFS_GOAL_MAX][GFS_UUID_BYTES]; /* to be left out of the next version */
    uint32_t failed_count;
    uint32_t tries;    /* failures since the last progress */
    uint32_t refusals; /* NO_LEASE and the like since the last progress */
    enum gfs_err last_err;
    uint64_t wait_until_ms;
    uint64_t stuck_since_ms;  /* 0: making progress */
    uint64_t full_since_ms;   /* since then its servers have answered, but lacked space */
    uint64_t handle_ms;       /* since when its leases have had this handle */
    uint32_t pending;         /* mutations */
    uint32_t acked_end_bytes; /* end of the uncommitted bytes */
    uint64_t acks;
    bool dirty;        /* acknowledged since the last commit */
    uint64_t used_seq; /* for LRU: larger is more recent */
    struct write_chunk *prev, *next;
};

enum write_mutation_state {
    WRITE_MUTATION_QUEUED,
    WRITE_MUTATION_PUSHING,
    WRITE_MUTATION_PUSHED,
    WRITE_MUTATION_WRITING,
};

/* The shell embeds it beside the bytes. */
struct write_mutation {
    struct write_chunk *chunk;
    uint32_t offset_bytes; /* in the chunk */
    uint32_t length_bytes;
    enum write_mutation_state state;
    uint32_t attempt;
    uint64_t wait_until_ms;
    struct write_mutation *prev, *next;
};

struct write_window {
    uint32_t mutation_max;
    uint32_t flight_256th; /* in-flight limit, times 256: see write_window_next */
    uint64_t narrowed_ms;  /* when the limit was last lowered; 0: never */
    uint32_t timeout_ms;   /* without any progress on a chunk: give up */
    struct write_stream stream;
    uint32_t mutation_count;
    uint32_t chunk_count;
    uint64_t seq;
    uint64_t wake_ms; /* set by write_window_next: when to call it again; 0: never */
    enum gfs_err err; /* sticky */
    bool truncated;   /* what was acknowledged is gone; set here, cleared by the shell */
    uint32_t err_chunk_index;
    uint64_t err_handle;
    struct write_mutation *mutations; /* oldest first */
    struct write_chunk *chunks;
};

enum write_effect_kind {
    WRITE_EFFECT_LEASE, /* ask the master; answer by write_window_leased or _lease_failed */
    WRITE_EFFECT_PROBE, /* ping all replicas of the lease; write_window_probed */
    WRITE_EFFECT_PUSH,  /* write_window_pushed */
    WRITE_EFFECT_WRITE, /* write_window_written */
};

struct write_effect {
    enum write_effect_kind kind;
    struct write_chunk *chunk;
    struct write_mutation *mutation; /* of PUSH and WRITE */
};

/* How a PUSH or a WRITE ended. */
struct write_result {
    enum gfs_err err;
    uint32_t hint_ms;
    uint32_t blamed; /* bit i: replica i of the lease is at fault */
    bool is_final;   /* of a lease: do not ask again, whatever the class of the error */
};

/* The time of an event, and a random number for jitter. */
struct write_moment {
    uint64_t now_ms;
    uint32_t random;
};

void write_window_init(struct write_window *window, uint32_t mutation_max, uint32_t timeout_ms);
/* Frees the chunk records. The mutations are the shell's. */
void write_window_release(struct write_window *window);

/* The mutations that do not count against mutation_max: see write_stream.h. */
static inline uint32_t write_window_exempt(const struct write_window *window)
{
    uint32_t count = 0;
    for (const struct write_mutation *mutation = window->mutations;
         mutation != NULL && count < window->stream.extra; mutation = mutation->next) {
        count += mutation->state == WRITE_MUTATION_WRITING &&
                 mutation->length_bytes >= WRITE_STREAM_LARGE_BYTES;
    }
    return count;
}
/* Whether a mutation of that chunk can be added: else wait for one to end, or, when
 * write_window_crowded, commit first. */
bool write_window_has_room(const struct write_window *window, uint32_t chunk_index);
/* Every chunk record is in use and a new one is asked for: only a commit makes room. */
bool write_window_crowded(const struct write_window *window, uint32_t chunk_index);
/* BUSY when there is no room, NO_MEMORY, or the window's error. offset, length are set before. */
enum gfs_err write_window_add(struct write_window *window, struct write_mutation *mutation,
                              uint32_t chunk_index) GFS_MUST_CHECK;
/* A lease that came unasked (with CREATE). */
enum gfs_err write_window_seed(struct write_window *window, uint32_t chunk_index,
                               const struct write_lease *lease) GFS_MUST_CHECK;

/* Returns the next effect and marks it as started. False: none; see wake_ms. The in-flight limit
 * adapts to the chain (AIMD): it halves after BUSY, a timeout or a push that outlasts its lease,
 * and grows by one per successful round, up to mutation_max. */
bool write_window_next(struct write_window *window, uint64_t now_ms,
                       struct write_effect *ret_effect);

/* For the LEASE effect: the chunk's oldest mutation, whose range the lease must allow. NULL: none.
 */
const struct write_mutation *write_window_oldest(const struct write_window *window,
                                                 const struct write_chunk *chunk);
/* For the LEASE effect: the version under which a replica failed or the primary refused; 0: none.
 * The master then makes a new version, with the same replicas if none is blamed. */
uint32_t write_window_failed_version(const struct write_chunk *chunk);
/* Whether the chunk has acknowledged bytes that are not committed, or a WRITE in flight that may
 * still be acknowledged. */
bool write_window_has_uncommitted(const struct write_window *window,
                                  const struct write_chunk *chunk);
/* Whether the chunk has made no progress for more than half of the timeout. */
static inline bool write_window_is_overdue(const struct write_window *window,
                                           const struct write_chunk *chunk, uint64_t now_ms)
{
    return chunk->stuck_since_ms != 0 && now_ms > chunk->stuck_since_ms + window->timeout_ms / 2;
}
/* Whether this very chunk, not one that it replaced, has been useless for half of the timeout. */
static inline bool write_window_needs_replacement(const struct write_window *window,
                                                  const struct write_chunk *chunk, uint64_t now_ms)
{
    return write_window_is_overdue(window, chunk, now_ms) &&
           now_ms > chunk->handle_ms + window->timeout_ms / 2;
}
void write_window_leased(struct write_window *window, struct write_chunk *chunk,
                         const struct write_lease *lease, struct write_moment at);
void write_window_lease_failed(struct write_window *window, struct write_chunk *chunk,
                               const struct write_result *result, struct write_moment at);
/* silent: bit i: replica i did not answer. */
void write_window_probed(struct write_window *window, struct write_chunk *chunk, uint32_t silent,
                         struct write_moment at);
void write_window_pushed(struct write_window *window, struct write_mutation *mutation,
                         uint32_t attempt, const struct write_result *result,
                         struct write_moment at);
/* True: the mutation is durable and out of the window. */
bool write_window_written(struct write_window *window, struct write_mutation *mutation,
                          uint32_t attempt, const struct write_result *result,
                          struct write_moment at);

/* What may be committed: chunks with acknowledged bytes and none under way. */
struct write_commit {
    uint32_t index;
    uint64_t handle;
    uint32_t version;
    uint32_t length_bytes;
    uint64_t acks;
};
size_t write_window_commit_list(const struct write_window *window, struct write_commit *ret_list,
                                size_t max);
void write_window_committed(struct write_window *window, const struct write_commit *list,
                            size_t count);
/* Whether the window already has this handle, version and count of cuts for the chunk. */
bool write_window_is_there(const struct write_window *window, uint32_t chunk_index,
                           const struct write_lease *there);
/* As write_lease_has_other_servers. */
bool write_window_lacks_servers(const struct write_window *window, uint32_t chunk_index,
                                const struct write_lease *there);
/*
 * A commit was refused because the chunk is at another version; `there` is what the master says
 * of it now, without a handle when the file has none there. GFS_OK: its replicas descend from ours,
 * or a truncation took the bytes: commit what is left. NO_REPLICA: they do not descend;
 * STALE_VERSION: a truncation took bytes before its cut.
 */
enum gfs_err write_window_relocated(struct write_window *window, uint32_t chunk_index,
                                    const struct write_lease *there) GFS_MUST_CHECK;

#endif
