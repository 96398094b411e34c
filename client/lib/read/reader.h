/*
 * reader: the bytes of one file, read by user threads. Many threads may use one reader.
 *
 *   user thread:  cut -> locations -> READ to a replica ....... wait -> verify CRC -> next
 *   loop thread:                        `-> socket -> dest, note the CRCs -> wake --^
 *
 * If a replica is late (retry/hedge.h), the request also goes to another, with a separate buffer,
 * and the first good answer is taken (read_try.h).
 *
 * Payload goes from the socket straight to where the caller wants it; the CRCs are checked by the
 * user's thread, so that receiving and checking go on side by side. A piece that fails, on a
 * replica or in the check, is read again from another replica into the same place by the user's
 * thread.
 *
 * A piece of a coded chunk comes from its parts (part_read.h). If some of it is in the overlay, all
 * of it is read from there first, and the coded bytes are then read over that.
 */
#ifndef CLIENT_READER_H
#define CLIENT_READER_H

#include <pthread.h>

#include "client/lib/session/session.h"
#include "common/base/base.h"
#include "location.h"
#include "locations_reply.h"
#include "part_read.h"
#include "read_plan.h"
#include "read_try.h"

struct reader {
    /* set at open, then only read */
    struct gfs *fs;
    const char *path; /* the file's, for error texts */
    uint64_t inode;
    uint32_t chunk_size_bytes;
    /* How long a chunk is by the file's own uncommitted writes. May be NULL. */
    uint32_t (*stored_bytes)(void *arg, const struct location *location);
    void *stored_arg;

    uint64_t settled_ms; /* atomic; until then, secondaries may delay reads of its own writes */

    _Atomic uint32_t data_parts; /* of the chunk that was read last; 0: it has replicas */

    uint64_t overruns; /* atomic: pieces that turned out to end beyond the file */

    pthread_mutex_t lock;          /* of the rest */
    const struct context *context; /* of its requests; NULL: none */
    uint64_t invalidations;        /* so far */
    bool size_is_stale;            /* size_bytes may predate the last of them */
    bool has_writer, is_unsynced;  /* as last told; see gfs_has_writer */
    struct location_cache cache;
    uint64_t size_bytes;         /* of the file, as last told */
    uint64_t commits;            /* of the file's own writer, when the cache was last emptied */
    uint64_t unsettled_handle;   /* the chunk that nobody could settle, */
    uint64_t unsettled_until_ms; /* taken as it is for so long */
};

/* Takes the place of reader_read for gfs_pread, unless the file has unsynced writes. */
struct read_cache {
    enum gfs_err (*read)(struct reader *reader, uint64_t offset, uint8_t *dest, uint64_t len_bytes);
    void *arg;
};

/* One piece of a file, and what is done to get it. Only its user's thread touches it. */
struct read_slot {
    struct reader *reader;
    struct read_group *group;
    struct read_piece piece;
    uint8_t *dest;
    struct location *location;
    uint32_t real_bytes;
    struct read_tries tries;
    struct read_try *first;  /* on the way into dest; NULL: none */
    struct read_try *second; /* the hedge */
    struct part_read *parts; /* on the way into dest instead; NULL: none */
    uint64_t hedge_not_before_ms;
    enum gfs_err start_err; /* the location could not be had */
    enum gfs_err err;       /* of the last try that ended badly */
    uint32_t version;       /* of the chunk that was read */
    uint32_t locate_count;  /* how often `location` was set */
    uint32_t *ret_crcs;     /* may be set after read_slot_start: gets the CRCs of the blocks */
    bool unsettled;         /* take what is there, settled or not */
    bool begun;             /* reader_read's: started, not finished */
    char detail[READ_TRY_DETAIL_BYTES];
};

enum gfs_err reader_init(struct reader *reader, struct gfs *fs, const char *path, uint64_t inode,
                         uint32_t chunk_size_bytes, uint64_t size_bytes) GFS_MUST_CHECK;
void reader_release(struct reader *reader);

/* For a new reader: locations that came with the file's attributes. */
void reader_add_locations(struct reader *reader, const struct locations_reply *reply);
/* Locations and the size from a reply that no invalidation has overtaken. commits: the writer's
 * generation before the request. */
void reader_accept(struct reader *reader, const struct locations_reply *reply, uint64_t commits);
/* Asks the master for the attributes; what was known of locations stays. */
enum gfs_err reader_stat(struct reader *reader, struct gfs_attr *ret_attr) GFS_MUST_CHECK;
/* commits: the generation of the file's own writer. Drops all cached locations if it has changed.
 */
void reader_note_commits(struct reader *reader, uint64_t commits);
/* Forgets what is known and asks the master: for a read that must not be older than its call. */
enum gfs_err reader_refresh(struct reader *reader, uint64_t offset) GFS_MUST_CHECK;
/* The size for a read up to `end`: fetched from the master again if `end` is beyond the known
 * size. */
enum gfs_err reader_size_for(struct reader *reader, uint64_t end,
                             uint64_t *ret_size_bytes) GFS_MUST_CHECK;

/* After a truncation: a read beyond size_bytes asks the master for the size again. */
static inline void reader_limit_size(struct reader *reader, uint64_t size_bytes)
{
    pthread_mutex_lock(&reader->lock);
    if (reader->size_bytes > size_bytes) {
        reader->size_bytes = size_bytes;
    }
    pthread_mutex_unlock(&reader->lock);
}

/* Another client may have changed the file: later reads ask the master again. Any thread. */
static inline void reader_invalidate(struct reader *reader)
{
    pthread_mutex_lock(&reader->lock);
    location_cache_release(&reader->cache);
    reader->invalidations++;
    reader->size_is_stale = true;
    pthread_mutex_unlock(&reader->lock);
}

static inline uint64_t reader_invalidations(struct reader *reader)
{
    pthread_mutex_lock(&reader->lock);
    uint64_t invalidations = reader->invalidations;
    pthread_mutex_unlock(&reader->lock);
    return invalidations;
}

static inline uint64_t reader_overruns(struct reader *reader)
{
    return __atomic_load_n(&reader->overruns, __ATOMIC_RELAXED);
}

/* NULL: the connection has none. */
static inline struct read_cache *reader_disk_cache(const struct reader *reader)
{
    return reader->fs->read_cache;
}

/* The context must outlive the reader. */
static inline void reader_set_context(struct reader *reader, const struct context *context)
{
    pthread_mutex_lock(&reader->lock);
    reader->context = context;
    pthread_mutex_unlock(&reader->lock);
}

/* read_plan_real_bytes, with the file's own uncommitted writes. */
static inline uint32_t reader_real_bytes(const struct reader *reader,
                                         const struct read_piece *piece,
                                         const struct location *location)
{
    struct location own = {.handle = location->handle, .length_bytes = location->length_bytes};
    uint32_t stored_bytes =
        reader->stored_bytes != NULL ? reader->stored_bytes(reader->stored_arg, location) : 0;
    if (stored_bytes > own.length_bytes) {
        own.length_bytes = stored_bytes;
    }
    return read_plan_real_bytes(piece, &own);
}

/* Asks for `limit` chunks from `first` on and keeps what comes. ret_attr and ret_first may be NULL.
 * *ret_first: a reference to the first one, NULL when the file has none there. Do not look it up in
 * the cache instead: other threads may have replaced it meanwhile. */
enum gfs_err reader_fetch(struct reader *reader, uint32_t first, uint32_t limit,
                          struct gfs_attr *ret_attr, struct location **ret_first) GFS_MUST_CHECK;
/* A reference to the location of the piece's chunk; NULL: the master lists none. */
enum gfs_err reader_locate(struct reader *reader, const struct read_piece *piece,
                           struct location **ret_location) GFS_MUST_CHECK;

/* Sends the request for the piece; dest is the library's until read_slot_finish. */
void read_slot_start(struct read_slot *slot, struct reader *reader, struct read_group *group,
                     const struct read_piece *piece, uint8_t *dest);
/* Waits for the bytes, verified, trying other replicas until the deadline. This or
 * read_slot_drop must be called for each slot started. Sets the error text. */
enum gfs_err read_slot_finish(struct read_slot *slot) GFS_MUST_CHECK;
/* Waits until dest is the caller's again; the bytes are not wanted. */
void read_slot_drop(struct read_slot *slot);

/* For a disk cache: reads the piece into a new buffer, and the CRCs of its blocks. *ret_is_stable:
 * the bytes are from the very version that `location` names, which the master calls stable. */
enum gfs_err reader_read_version(struct reader *reader, const struct read_piece *piece,
                                 const struct location *location, struct buf **ret_buf,
                                 uint32_t *ret_crcs, bool *ret_is_stable) GFS_MUST_CHECK;
/* Reads [offset, offset + len) with the window's requests in flight; the file must be known to be
 * that long. */
enum gfs_err reader_read(struct reader *reader, uint64_t offset, uint8_t *dest,
                         uint64_t len_bytes) GFS_MUST_CHECK;

#endif
