#include "prefetch.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define STREAMS_MAX    64U
#define COPIES_MAX     256U
#define COPY_MAX_BYTES (128U << 10)
#define COPY_WAIT_MS   50U /* for the next answer */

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

struct copy {
    struct location *location; /* a reference; NULL: unused */
    struct buf *buf;
};

struct prefetch {
    uint64_t ahead_max_bytes;
    pthread_mutex_t lock;
    uint64_t clock;
    struct stream streams[STREAMS_MAX];
    struct copy copies[COPIES_MAX];
    size_t next_copy; /* the oldest */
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

static void drop_copy(struct copy *copy)
{
    location_unref(copy->location);
    buf_unref(copy->buf);
    *copy = (struct copy){0};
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
    for (size_t i = 0; i < COPIES_MAX; i++) {
        drop_copy(&prefetch->copies[i]);
    }
    pthread_mutex_destroy(&prefetch->lock);
    free(prefetch);
}

/* ---- small files ---- */

static struct read_try *ask_for_file(struct gfs *fs, struct read_group *group,
                                     struct location *location)
{
    if (location->replica_count == 0 || location->striping.code.data != 0 ||
        location->length_bytes == 0 || location->length_bytes > COPY_MAX_BYTES ||
        location->length_bytes != location->file_size_bytes) {
        return NULL;
    }
    uint32_t random = fs_random(fs);
    pthread_mutex_lock(&fs->lock);
    const struct read_knowledge knowledge = {&fs->suspects, &fs->speed, loop_now_ms()};
    int pick = read_plan_pick(&(struct read_tries){0}, location, &knowledge, random);
    pthread_mutex_unlock(&fs->lock);
    const struct read_ask ask = {.location = location,
                                 .replica = pick,
                                 .bytes = location->length_bytes};
    return pick >= 0 ? read_try_begin(fs, group, &ask) : NULL;
}

static bool has_ended(void *try)
{
    return read_try_is_done(try);
}

static bool await_try(struct gfs *fs, struct read_group *group, struct read_try *try,
                      uint64_t until_ms)
{
    loop_await(fs->loop, has_ended, try, until_ms);
    pthread_mutex_lock(&group->lock);
    while (!try->done && loop_now_ms() < until_ms) {
        read_group_wait(group, until_ms);
    }
    pthread_mutex_unlock(&group->lock);
    return read_try_is_done(try);
}

void prefetch_files(struct prefetch *prefetch, struct gfs *fs, struct location *const *locations,
                    size_t count)
{
    struct read_try *tries[GFS_OPEN_AHEAD_MAX];
    struct read_group group;
    assert(count <= GFS_OPEN_AHEAD_MAX);
    read_group_init(&group);
    for (size_t i = 0; i < count; i++) {
        tries[i] = ask_for_file(fs, &group, locations[i]);
    }
    bool is_late = false;
    for (size_t i = 0; i < count; i++) {
        char detail[READ_TRY_DETAIL_BYTES];
        if (tries[i] == NULL) {
            continue;
        }
        bool is_done = await_try(fs, &group, tries[i], is_late ? 0 : loop_now_ms() + COPY_WAIT_MS);
        is_late |= !is_done;
        if (is_done && read_try_verify(tries[i], detail) == GFS_OK &&
            tries[i]->version == locations[i]->version) {
            pthread_mutex_lock(&prefetch->lock);
            struct copy *copy = &prefetch->copies[prefetch->next_copy++ % COPIES_MAX];
            drop_copy(copy);
            *copy = (struct copy){location_ref(locations[i]), buf_ref(tries[i]->own)};
            pthread_mutex_unlock(&prefetch->lock);
        }
        read_try_give_up(tries[i]);
    }
    read_group_release(&group);
}

static bool read_copy(struct prefetch *prefetch, struct reader *reader,
                      const struct gfs_range *range)
{
    const uint64_t end = range->offset + range->len_bytes;
    pthread_mutex_lock(&reader->lock);
    struct location *location = location_cache_get(&reader->cache, 0);
    pthread_mutex_unlock(&reader->lock);
    bool is_within = location != NULL && end <= location->length_bytes, is_read = false;
    pthread_mutex_lock(&prefetch->lock);
    for (size_t i = 0; is_within && !is_read && i < COPIES_MAX; i++) {
        struct copy *copy = &prefetch->copies[i];
        is_read = copy->location == location;
        if (is_read) {
            memcpy(range->buf, copy->buf->data + range->offset, range->len_bytes);
        }
        if (is_read && end == location->length_bytes) {
            drop_copy(copy);
        }
    }
    pthread_mutex_unlock(&prefetch->lock);
    location_unref(location);
    return is_read;
}

/* ---- streams ---- */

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
    if (size_bytes <= COPY_MAX_BYTES && read_copy(prefetch, reader, range)) {
        return GFS_OK;
    }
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
