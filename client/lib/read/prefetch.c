#include "prefetch.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define STREAMS_MAX 64U

struct stream {
    /* Under the lock of all streams. */
    const struct reader *reader; /* NULL: it is free */
    uint64_t end, run_bytes;
    bool is_from_start;
    bool has_read_ahead;
    uint64_t used_at;
    uint32_t users;

    pthread_mutex_t lock; /* of the rest, while it has users */
    uint64_t generation;
    struct readahead ahead;
};

struct prefetch {
    uint64_t ahead_max_bytes;
    pthread_mutex_t lock;
    uint64_t clock;
    struct stream streams[STREAMS_MAX];
};

struct prefetch *prefetch_new(uint64_t ahead_max_bytes)
{
    struct prefetch *prefetch = memset(need_memory(sizeof(*prefetch)), 0, sizeof(*prefetch));
    prefetch->ahead_max_bytes = ahead_max_bytes;
    pthread_mutex_init(&prefetch->lock, NULL);
    for (size_t i = 0; i < STREAMS_MAX; i++) {
        pthread_mutex_init(&prefetch->streams[i].lock, NULL);
        readahead_init(&prefetch->streams[i].ahead, NULL);
    }
    return prefetch;
}

void prefetch_free(struct prefetch *prefetch)
{
    if (prefetch == NULL) {
        return;
    }
    for (size_t i = 0; i < STREAMS_MAX; i++) {
        assert(prefetch->streams[i].reader == NULL);
        readahead_release(&prefetch->streams[i].ahead);
        pthread_mutex_destroy(&prefetch->streams[i].lock);
    }
    pthread_mutex_destroy(&prefetch->lock);
    free(prefetch);
}

static void end_stream(struct stream *stream)
{
    assert(stream->users == 0);
    readahead_reset(&stream->ahead);
    stream->reader = NULL;
    stream->has_read_ahead = false;
    stream->used_at = stream->run_bytes = stream->end = 0;
}

void prefetch_forget(struct prefetch *prefetch, const struct reader *reader)
{
    pthread_mutex_lock(&prefetch->lock);
    for (size_t i = 0; i < STREAMS_MAX; i++) {
        if (prefetch->streams[i].reader == reader) {
            end_stream(&prefetch->streams[i]);
        }
    }
    pthread_mutex_unlock(&prefetch->lock);
}

/* Two requests of one program can overtake each other. */
static bool continues(const struct stream *stream, const struct gfs_range *range)
{
    return range->offset <= stream->end + range->len_bytes &&
           stream->end <= range->offset + 2 * range->len_bytes;
}

/* Scattered reads begin many streams, and must not displace those that have read ahead. */
static uint64_t worth_of(const struct stream *stream)
{
    return stream->used_at + (stream->has_read_ahead ? 64 * STREAMS_MAX : 0);
}

/* NULL: all are in use. */
static struct stream *find_stream(struct prefetch *prefetch, struct reader *reader,
                                  const struct gfs_range *range)
{
    struct stream *spare = NULL;
    for (struct stream *at = prefetch->streams; at < prefetch->streams + STREAMS_MAX; at++) {
        if (at->reader == reader && continues(at, range)) {
            return at;
        }
        if (at->users == 0 && (spare == NULL || worth_of(at) < worth_of(spare))) {
            spare = at;
        }
    }
    if (spare != NULL) {
        end_stream(spare);
        spare->reader = spare->ahead.reader = reader;
        spare->is_from_start = false;
    }
    return spare;
}

/* Returns how far to read ahead. A file that is read from its start is usually read whole. */
static uint64_t note_read(struct prefetch *prefetch, struct stream *stream,
                          const struct gfs_range *range)
{
    uint64_t ahead_bytes = stream->is_from_start ? 4 * stream->run_bytes : stream->run_bytes / 2;
    stream->is_from_start |= range->offset == 0;
    stream->run_bytes += range->len_bytes;
    stream->end = max_u64(stream->end, range->offset + range->len_bytes);
    stream->used_at = ++prefetch->clock;
    return ahead_bytes >= range->len_bytes ? min_u64(ahead_bytes, prefetch->ahead_max_bytes) : 0;
}

enum gfs_err prefetch_read(struct prefetch *prefetch, struct reader *reader, uint64_t generation,
                           const struct gfs_range *range, uint64_t size_bytes)
{
    pthread_mutex_lock(&prefetch->lock);
    struct stream *stream =
        range->len_bytes < size_bytes ? find_stream(prefetch, reader, range) : NULL;
    uint64_t ahead_bytes = stream != NULL ? note_read(prefetch, stream, range) : 0;
    if (ahead_bytes == 0) {
        pthread_mutex_unlock(&prefetch->lock);
        return reader_read(reader, range->offset, range->buf, range->len_bytes);
    }
    stream->has_read_ahead = true;
    stream->users++;
    pthread_mutex_unlock(&prefetch->lock);

    pthread_mutex_lock(&stream->lock);
    bool is_outdated = stream->generation != generation && stream->ahead.count > 0;
    stream->generation = generation;
    if (is_outdated) {
        readahead_reset(&stream->ahead);
    }
    bool is_direct = is_outdated || readahead_has_passed(&stream->ahead, range->offset);
    enum gfs_err err =
        is_direct ? GFS_OK : readahead_read_at(&stream->ahead, range, ahead_bytes, size_bytes);
    pthread_mutex_unlock(&stream->lock);

    pthread_mutex_lock(&prefetch->lock);
    stream->users--;
    /* What was read ahead in vain is thus in proportion to what was used. */
    if (is_outdated || err != GFS_OK) {
        stream->run_bytes = 0;
        stream->is_from_start = false;
    }
    pthread_mutex_unlock(&prefetch->lock);
    return is_direct ? reader_read(reader, range->offset, range->buf, range->len_bytes) : err;
}
