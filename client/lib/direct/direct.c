/*
 * The chunks of a file that are under way, oldest first. Only the newest may be open.
 *
 *   held --min_bytes, a reservation--> streaming --closed, all parts complete--> committed
 *     `--too short, or refused--> spilled <--a failure, while all slices are in memory--'
 *
 * A client keeps a few chunks whole, so they can always be spilled. The slices of others are freed
 * to make room. A stream has one chunk at a time, which must be whole, because another client may
 * create that chunk first. It is spilled after any failure.
 */
#include "direct.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "direct_chunk.h"

#define DIRECT_WHOLE_CHUNKS 4U /* of one client at once */

/* What files do while all of them together use this multiple of gfs_set_write_memory. */
enum pressure {
    PRESSURE_ONE_BURST = 1,
    PRESSURE_ONE_SLICE = 2,
    PRESSURE_REPLICAS = 3, /* for new chunks: they need smaller buffers */
};

struct direct {
    struct direct_args file;
    struct direct_signal *signal;
    struct direct_chunk *chunks;
    struct direct_failed failed;
    uint64_t wake_ms; /* of the next retry; 0: none */
    enum gfs_err err;
    char text[FAILURE_TEXT_MAX_BYTES];
    _Atomic uint64_t pending_end, commits;
};

struct direct *direct_new(const struct direct_args *args)
{
    struct direct *direct = calloc(1, sizeof(*direct));
    struct direct_signal *signal = direct != NULL ? direct_signal_new() : NULL;
    if (signal == NULL) {
        free(direct);
        return NULL;
    }
    direct->file = *args;
    direct->file.min_bytes = MIN(args->min_bytes, GFS_STRIPES_HELD_MAX_BYTES);
    direct->signal = signal;
    return direct;
}

static void drop(struct direct *direct, struct direct_chunk *take_chunk)
{
    DL_DELETE(direct->chunks, take_chunk);
    __atomic_sub_fetch(&direct->file.fs->whole_chunks, take_chunk->is_whole, __ATOMIC_RELAXED);
    direct_chunk_free(take_chunk);
    if (direct->chunks == NULL) {
        direct->pending_end = 0;
    }
}

static void drop_all(struct direct *direct)
{
    while (direct->chunks != NULL) {
        drop(direct, direct->chunks);
    }
}

void direct_free(struct direct *direct)
{
    if (direct != NULL) {
        drop_all(direct);
        direct_signal_unref(direct->signal);
        free(direct);
    }
}

uint64_t direct_pending_end(const struct direct *direct)
{
    return direct != NULL ? direct->pending_end : 0;
}

uint64_t direct_commits(const struct direct *direct)
{
    return direct != NULL ? direct->commits : 0;
}

static uint64_t begin_of(const struct direct_chunk *chunk)
{
    return (uint64_t)chunk->index * chunk->file->chunk_size_bytes;
}

static struct direct_chunk *open_chunk(const struct direct *direct)
{
    struct direct_chunk *newest = direct->chunks != NULL ? direct->chunks->prev : NULL;
    return newest != NULL && !newest->is_closed ? newest : NULL;
}

static uint64_t pressure(const struct direct *direct)
{
    const struct gfs *fs = direct->file.fs;
    uint64_t max_bytes = __atomic_load_n(&fs->window_max_bytes, __ATOMIC_RELAXED);
    return max_bytes != 0 ? __atomic_load_n(&fs->window_bytes, __ATOMIC_RELAXED) / max_bytes : 0;
}

static enum gfs_err no_memory(const struct direct *direct)
{
    return failure_set(GFS_ERR_NO_MEMORY, "write %s: out of memory", direct->file.path);
}

/* ---- the life of a chunk ------------------------------------------------------------------- */

static enum gfs_err spill(struct direct *direct, struct direct_chunk *chunk)
{
    chunk->is_spilling = chunk->is_closed = true;
    while (chunk->spilled_bytes < chunk->length_bytes) {
        uint32_t at = chunk->spilled_bytes;
        const struct buf *data = direct_chunk_slice(chunk, at / DIRECT_SLICE_BYTES)->data;
        size_t taken_bytes = 0;
        enum gfs_err err =
            direct->file.spill(direct->file.arg, begin_of(chunk) + at,
                               data->data + at % DIRECT_SLICE_BYTES,
                               data->len_bytes - at % DIRECT_SLICE_BYTES, &taken_bytes);
        chunk->spilled_bytes += (uint32_t)taken_bytes;
        if (err != GFS_OK) {
            return err;
        }
    }
    drop(direct, chunk);
    return GFS_OK;
}

static bool may_wait(const struct direct *direct)
{
    return *direct->file.wait_end_ms == 0 || loop_now_ms() < *direct->file.wait_end_ms;
}

static enum gfs_err commit(struct direct *direct, const struct direct_chunk *chunk, uint32_t stored)
{
    const struct direct_args *file = &direct->file;
    int64_t written_ns = 0;
    enum gfs_err err =
        file->stream != NULL ? file->stream->before_commit(file->arg, &written_ns) : GFS_OK;
    if (err == GFS_OK) {
        err = direct_commit(chunk, stored, written_ns);
    }
    if (err == GFS_OK && file->stream != NULL) {
        file->stream->after_commit(file->arg, begin_of(chunk) + chunk->length_bytes);
    }
    return err;
}

static void note_failed(struct direct *direct, const struct direct_chunk *chunk, uint32_t parts)
{
    struct direct_failed *failed = &direct->failed;
    for (uint32_t i = 0; i < code_parts(chunk->code); i++) {
        if ((parts >> i & 1) != 0) {
            memcpy(failed->ids[failed->count++ % CODE_PARTS_MAX], chunk->servers[i].id,
                   GFS_UUID_BYTES);
        }
    }
}

/* May drop the chunk, as may stream. */
static enum gfs_err reserve(struct direct *direct, struct direct_chunk *chunk, bool *ret_streams)
{
    bool is_long = chunk->length_bytes >= MAX(direct->file.min_bytes, 1);
    *ret_streams = false;
    if (!chunk->is_closed && (!is_long || chunk->length_bytes < DIRECT_SLICE_BYTES)) {
        return GFS_OK;
    }
    if (!may_wait(direct)) {
        return GFS_ERR_WOULD_BLOCK;
    }
    enum gfs_err err = is_long ? direct_reserve(chunk, &direct->failed) : GFS_OK;
    if (err != GFS_OK && direct->file.stream == NULL) {
        return err;
    }
    *ret_streams = chunk->first != 0;
    return *ret_streams ? GFS_OK : spill(direct, chunk);
}

static enum gfs_err stream(struct direct *direct, struct direct_chunk *chunk)
{
    if (direct_chunk_encode(chunk, pressure(direct) >= PRESSURE_ONE_SLICE) != GFS_OK) {
        return no_memory(direct);
    }
    const struct part_stream state = direct_chunk_send(chunk);
    uint32_t stored = part_stream_stored(&state);
    enum gfs_err err = GFS_OK;
    if (state.err != GFS_OK || stored != 0) {
        note_failed(direct, chunk, state.given_up);
    }
    if (state.err != GFS_OK) { /* no answer changes the detail any more */
        return chunk->freed_count == 0
                   ? spill(direct, chunk)
                   : failure_set(state.err,
                                 "write %s: chunk %u: %s; too few of its chunkservers are left, "
                                 "see `gfsctl servers`",
                                 direct->file.path, chunk->index, chunk->detail);
    }
    if ((stored != 0 || state.wants_tokens) && !may_wait(direct)) {
        return GFS_ERR_WOULD_BLOCK;
    }
    if (stored != 0) {
        err = commit(direct, chunk, stored);
    } else if (state.wants_tokens) {
        err = direct_reserve(chunk, &direct->failed);
    }
    if ((err == GFS_ERR_STALE_VERSION && chunk->freed_count == 0) ||
        (err != GFS_OK && err != GFS_ERR_WOULD_BLOCK && direct->file.stream != NULL)) {
        return spill(direct, chunk);
    }
    if (err == GFS_OK && stored != 0) {
        direct->commits++;
        drop(direct, chunk);
    } else if (state.wake_ms != 0 && (direct->wake_ms == 0 || state.wake_ms < direct->wake_ms)) {
        direct->wake_ms = state.wake_ms;
    }
    return err;
}

/* Does all that needs no further answer from a chunkserver. */
static enum gfs_err advance(struct direct *direct)
{
    struct direct_chunk *chunk;
    struct direct_chunk *next;
    direct->wake_ms = 0;
    DL_FOREACH_SAFE (direct->chunks, chunk, next) {
        bool streams = chunk->first != 0 && !chunk->is_spilling;
        enum gfs_err err = GFS_OK;
        if (!streams) {
            err = chunk->is_spilling ? spill(direct, chunk) : reserve(direct, chunk, &streams);
        }
        if (err == GFS_OK && streams) {
            err = stream(direct, chunk);
        }
        if (err != GFS_OK) {
            return err;
        }
    }
    return GFS_OK;
}

/* ---- waiting ------------------------------------------------------------------------------- */

static enum gfs_err advance_until(struct direct *direct, bool (*is_done)(struct direct *direct))
{
    struct direct_signal *signal = direct->signal;
    for (;;) {
        pthread_mutex_lock(&signal->lock);
        uint64_t answers = signal->answers;
        pthread_mutex_unlock(&signal->lock);
        enum gfs_err err = advance(direct);
        if (err != GFS_OK || is_done(direct)) {
            return err;
        }
        if (!may_wait(direct)) {
            return GFS_ERR_WOULD_BLOCK;
        }
        uint64_t end_ms = *direct->file.wait_end_ms;
        if (end_ms != 0 && (direct->wake_ms == 0 || end_ms < direct->wake_ms)) {
            direct->wake_ms = end_ms;
        }
        pthread_mutex_lock(&signal->lock);
        uint64_t now_ms = loop_now_ms();
        if (answers == signal->answers && direct->wake_ms == 0) {
            pthread_cond_wait(&signal->changed, &signal->lock);
        } else if (answers == signal->answers && direct->wake_ms > now_ms) {
            clock_cond_wait_ms(&signal->changed, &signal->lock, direct->wake_ms - now_ms);
        }
        pthread_mutex_unlock(&signal->lock);
    }
}

/* For one more slice. A writer waits only for its own slices, so no other file can stall it. */
static bool make_room(struct direct *direct)
{
    while (direct->chunks != NULL) {
        uint32_t held = 0;
        uint32_t sent = 0;
        struct direct_chunk *chunk;
        DL_FOREACH (direct->chunks, chunk) {
            uint32_t done = chunk->is_whole ? direct_chunk_stored(chunk) : chunk->freed_count;
            held += chunk->slice_count - done;
            sent += chunk->stream.added - done;
        }
        uint64_t now = pressure(direct);
        uint32_t most = now >= PRESSURE_ONE_SLICE   ? 1
                        : now >= PRESSURE_ONE_BURST ? direct_chunk_burst(direct->chunks)
                                                    : DIRECT_WINDOW_SLICES;
        if (held < most || sent == 0) {
            return true;
        }
        for (chunk = direct->chunks; chunk != NULL && !direct_chunk_shrink(chunk);) {
            chunk = chunk->next;
        }
        if (chunk == NULL) {
            return false;
        }
    }
    return true;
}

static bool is_idle(struct direct *direct)
{
    return direct->chunks == NULL;
}

/* Gives the open chunk, unless it is spilled meanwhile, a slice that is not full. */
static enum gfs_err prepare_slice(struct direct *direct)
{
    const struct direct_chunk *before = open_chunk(direct);
    if (before->length_bytes < before->slice_count * DIRECT_SLICE_BYTES) {
        return GFS_OK;
    }
    enum gfs_err err = advance_until(direct, make_room);
    struct direct_chunk *chunk = open_chunk(direct);
    if (err == GFS_OK && chunk != NULL && direct_chunk_grow(chunk) != GFS_OK) {
        return no_memory(direct);
    }
    return err;
}

/* The last slice completes the parts, so it must not have been sent yet. It may be empty. */
static enum gfs_err close_chunk(struct direct *direct)
{
    enum gfs_err err = open_chunk(direct) != NULL ? prepare_slice(direct) : GFS_OK;
    struct direct_chunk *chunk = open_chunk(direct);
    if (err == GFS_OK && chunk != NULL) {
        chunk->is_closed = true;
    }
    return err;
}

static enum gfs_err finish(struct direct *direct)
{
    enum gfs_err err = close_chunk(direct);
    return err == GFS_OK && !is_idle(direct) ? advance_until(direct, is_idle) : err;
}

/* ---- writing ------------------------------------------------------------------------------- */

static bool may_begin(const struct direct *direct, uint64_t offset, uint64_t written_end)
{
    const struct direct_args *file = &direct->file;
    return offset % file->chunk_size_bytes == 0 && offset >= written_end &&
           (file->end == 0 || (offset >= file->begin && offset < file->end)) &&
           pressure(direct) < PRESSURE_REPLICAS;
}

static enum gfs_err begin_chunk(struct direct *direct, uint64_t offset)
{
    bool is_stream = direct->file.stream != NULL;
    struct gfs *fs = direct->file.fs;
    enum gfs_err err = is_stream ? finish(direct) : close_chunk(direct);
    bool is_whole = direct->file.chunk_size_bytes <= DIRECT_WHOLE_MAX_BYTES &&
                    (is_stream || __atomic_load_n(&fs->window_max_bytes, __ATOMIC_RELAXED) == 0) &&
                    __atomic_load_n(&fs->whole_chunks, __ATOMIC_RELAXED) < DIRECT_WHOLE_CHUNKS;
    if (err != GFS_OK || (is_stream && !is_whole)) {
        return err;
    }
    struct direct_chunk *chunk =
        direct_chunk_new(&direct->file, direct->signal,
                         (uint32_t)(offset / direct->file.chunk_size_bytes));
    if (chunk == NULL) {
        return no_memory(direct);
    }
    chunk->is_whole = is_whole;
    __atomic_add_fetch(&fs->whole_chunks, is_whole, __ATOMIC_RELAXED);
    DL_APPEND(direct->chunks, chunk);
    return GFS_OK;
}

static enum gfs_err take(struct direct *direct, const void *data, size_t len_bytes,
                         size_t *ret_taken_bytes)
{
    enum gfs_err err = prepare_slice(direct);
    struct direct_chunk *chunk = open_chunk(direct);
    if (err != GFS_OK || chunk == NULL) {
        return err;
    }
    struct buf *buf = direct_chunk_slice(chunk, chunk->slice_count - 1)->data;
    size_t slice_bytes = MIN(DIRECT_SLICE_BYTES, direct->file.chunk_size_bytes);
    size_t taken_bytes = MIN(len_bytes, slice_bytes - buf->len_bytes);
    assert(taken_bytes > 0);
    memcpy(buf->data + buf->len_bytes, data, taken_bytes);
    buf->len_bytes += taken_bytes;
    chunk->length_bytes += (uint32_t)taken_bytes;
    direct->pending_end = begin_of(chunk) + chunk->length_bytes;
    chunk->is_closed = chunk->length_bytes == direct->file.chunk_size_bytes ||
                       direct->pending_end == direct->file.end;
    *ret_taken_bytes = taken_bytes;
    return buf->len_bytes == slice_bytes || chunk->is_closed ? advance(direct) : GFS_OK;
}

static enum gfs_err write_some(struct direct *direct, uint64_t offset, const void *data,
                               size_t len_bytes, uint64_t written_end, size_t *ret_taken_bytes)
{
    const struct direct_chunk *chunk = open_chunk(direct);
    if (chunk == NULL || offset != begin_of(chunk) + chunk->length_bytes) {
        if (!may_begin(direct, offset, written_end)) {
            return finish(direct);
        }
        enum gfs_err err = begin_chunk(direct, offset);
        if (err != GFS_OK || open_chunk(direct) == NULL) {
            return err;
        }
    }
    return take(direct, data, len_bytes, ret_taken_bytes);
}

static enum gfs_err keep_error(struct direct *direct, enum gfs_err err)
{
    if (err != GFS_OK && err != GFS_ERR_WOULD_BLOCK) {
        direct->err = err;
        (void)snprintf(direct->text, sizeof(direct->text), "%s", gfs_last_error());
        drop_all(direct);
    }
    return err;
}

enum gfs_err direct_write(struct direct *direct, uint64_t offset, const void *data,
                          size_t len_bytes, uint64_t written_end, size_t *ret_taken_bytes)
{
    *ret_taken_bytes = 0;
    if (direct->err != GFS_OK) {
        return failure_set(direct->err, "%s", direct->text);
    }
    return keep_error(direct,
                      write_some(direct, offset, data, len_bytes, written_end, ret_taken_bytes));
}

enum gfs_err direct_finish(struct direct *direct)
{
    if (direct == NULL) {
        return GFS_OK;
    }
    return direct->err != GFS_OK ? failure_set(direct->err, "%s", direct->text)
                                 : keep_error(direct, finish(direct));
}
