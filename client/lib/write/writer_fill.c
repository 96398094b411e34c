/* Gathers written bytes into mutations for the replicas, and waits for those. Layer 6. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "writer.h"

/* Buffers of small files begin this small. */
#define WRITER_SMALL_BYTES GFS_BLOCK_SIZE_BYTES

static bool may_wait(const struct writer *writer)
{
    return writer->wait_end_ms == 0 || loop_now_ms() < writer->wait_end_ms;
}

/* Both locks held. */
static enum gfs_err await_change(struct writer *writer)
{
    uint64_t now_ms = loop_now_ms();
    if (writer->wait_end_ms == 0) {
        pthread_cond_wait(&writer->changed, &writer->lock);
    } else if (now_ms < writer->wait_end_ms) {
        clock_cond_wait_ms(&writer->changed, &writer->lock, writer->wait_end_ms - now_ms);
    } else {
        return GFS_ERR_WOULD_BLOCK;
    }
    return GFS_OK;
}

/* Puts the mutation into the window, waiting for room. WOULD_BLOCK: it is being filled again. */
static enum gfs_err writer_submit(struct writer *writer, struct writer_mutation *mutation)
{
    uint32_t chunk_index = mutation->chunk_index;
    mutation->window_bytes = &writer->fs->window_bytes;
    __atomic_add_fetch(mutation->window_bytes, mutation->data->cap_bytes, __ATOMIC_RELAXED);
    pthread_mutex_lock(&writer->lock);
    struct write_stream *stream = &writer->window.stream;
    uint32_t run = stream->run;
    stream->run = mutation->core.length_bytes == writer->filling_max_bytes ? run + 1 : 0;
    bool has_hurried = false;
    enum gfs_err err = GFS_OK;
    while (err == GFS_OK && writer->window.err == GFS_OK &&
           !write_window_has_room(&writer->window, chunk_index)) {
        bool crowded = write_window_crowded(&writer->window, chunk_index);
        struct write_commit probe;
        if (crowded && may_wait(writer) &&
            write_window_commit_list(&writer->window, &probe, 1) > 0) {
            pthread_mutex_unlock(&writer->lock);
            err = writer_commit(writer, &(struct writer_commit_args){0});
            pthread_mutex_lock(&writer->lock);
        } else if (!has_hurried) {
            has_hurried = true;
            pthread_mutex_unlock(&writer->lock);
            loop_hurry(writer->fs->loop);
            pthread_mutex_lock(&writer->lock);
        } else {
            err = await_change(writer);
        }
    }
    if (err == GFS_ERR_WOULD_BLOCK) {
        stream->run = run;
        __atomic_sub_fetch(mutation->window_bytes, mutation->data->cap_bytes, __ATOMIC_RELAXED);
        mutation->window_bytes = NULL;
        writer->filling = mutation;
        pthread_mutex_unlock(&writer->lock);
        return err;
    }
    if (err == GFS_OK && writer->window.err != GFS_OK) {
        err = writer_failed(writer);
    }
    if (err == GFS_OK) {
        err = write_window_add(&writer->window, &mutation->core, chunk_index);
        if (err != GFS_OK) {
            failure_set(err, "write %s: %s", writer->path, gfs_err_text(err));
        }
    }
    writer->filled_end = 0;
    loop_defer_wakes();
    if (err == GFS_OK) {
        writer->pump(writer);
    } else {
        writer_mutation_unref(mutation);
    }
    pthread_mutex_unlock(&writer->lock);
    loop_flush_wakes();
    return err;
}

enum gfs_err writer_flush(struct writer *writer)
{
    struct writer_mutation *mutation = writer->filling;
    if (mutation == NULL) {
        return GFS_OK;
    }
    writer->filling = NULL;
    mutation->core.length_bytes = (uint32_t)mutation->data->len_bytes;
    mutation->crc_count = block_crc_make(mutation->data->data, mutation->core.offset_bytes,
                                         mutation->core.length_bytes, mutation->crcs);
    return writer_submit(writer, mutation);
}

void gfs_set_write_memory(struct gfs *fs, uint64_t max_bytes)
{
    __atomic_store_n(&fs->window_max_bytes, max_bytes, __ATOMIC_RELAXED);
}

static bool is_short_of_memory(const struct gfs *fs)
{
    uint64_t max_bytes = __atomic_load_n(&fs->window_max_bytes, __ATOMIC_RELAXED);
    return max_bytes != 0 && __atomic_load_n(&fs->window_bytes, __ATOMIC_RELAXED) >= max_bytes;
}

static enum gfs_err filling_begin(struct writer *writer, uint64_t offset, size_t len_bytes)
{
    pthread_mutex_lock(&writer->lock);
    /* A writer waits only for its own mutations, so no other file can stall it. */
    while (writer->window.err == GFS_OK && writer->window.mutation_count > 0 &&
           is_short_of_memory(writer->fs)) {
        writer->window.stream.run = 0;
        pthread_cond_wait(&writer->changed, &writer->lock);
    }
    enum gfs_err err = writer->window.err != GFS_OK ? writer_failed(writer) : GFS_OK;
    pthread_mutex_unlock(&writer->lock);
    if (err != GFS_OK) {
        return err;
    }
    uint32_t chunk_offset = (uint32_t)(offset % writer->chunk_size_bytes);
    uint32_t request_bytes = writer->fs->opts.request_bytes;
    uint32_t max_bytes = request_bytes - chunk_offset % request_bytes;
    if (max_bytes > writer->chunk_size_bytes - chunk_offset) {
        max_bytes = writer->chunk_size_bytes - chunk_offset;
    }
    size_t cap_bytes = len_bytes < WRITER_SMALL_BYTES && max_bytes > WRITER_SMALL_BYTES
                           ? WRITER_SMALL_BYTES
                           : max_bytes;
    struct writer_mutation *mutation = calloc(1, sizeof(*mutation));
    if (mutation != NULL) {
        mutation->data = buf_new(cap_bytes);
    }
    if (mutation == NULL || mutation->data == NULL) {
        free(mutation);
        return failure_set(GFS_ERR_NO_MEMORY, "write %s: out of memory", writer->path);
    }
    mutation->refs = 1;
    mutation->core.offset_bytes = chunk_offset;
    mutation->chunk_index = (uint32_t)(offset / writer->chunk_size_bytes);
    writer->filling = mutation;
    writer->filling_max_bytes = max_bytes;
    return GFS_OK;
}

/* Makes the small buffer a full one. */
static enum gfs_err filling_grow(struct writer *writer)
{
    struct buf *old = writer->filling->data;
    struct buf *data = buf_new(writer->filling_max_bytes);
    if (data == NULL) {
        return failure_set(GFS_ERR_NO_MEMORY, "write %s: out of memory", writer->path);
    }
    memcpy(data->data, old->data, old->len_bytes);
    data->len_bytes = old->len_bytes;
    buf_unref(old);
    writer->filling->data = data;
    return GFS_OK;
}

static bool filling_continues(const struct writer *writer, uint64_t offset)
{
    const struct writer_mutation *filling = writer->filling;
    return (uint64_t)filling->chunk_index * writer->chunk_size_bytes + filling->core.offset_bytes +
               filling->data->len_bytes ==
           offset;
}

/* Copies as much as the buffer takes; sends it when it is full. */
static enum gfs_err filling_add(struct writer *writer, const uint8_t *data, size_t len_bytes,
                                size_t *ret_taken_bytes)
{
    struct buf *buf = writer->filling->data;
    size_t room_bytes = writer->filling_max_bytes - buf->len_bytes;
    size_t taken_bytes = len_bytes < room_bytes ? len_bytes : room_bytes;
    enum gfs_err err = GFS_OK;
    if (buf->len_bytes + taken_bytes > buf->cap_bytes) {
        err = filling_grow(writer);
        if (err != GFS_OK) {
            return err;
        }
        buf = writer->filling->data;
    }
    memcpy(buf->data + buf->len_bytes, data, taken_bytes);
    buf->len_bytes += taken_bytes;
    if (buf->len_bytes == writer->filling_max_bytes) {
        loop_hurry(writer->fs->loop);
        err = writer_flush(writer);
    }
    if (err == GFS_OK || err == GFS_ERR_WOULD_BLOCK) {
        *ret_taken_bytes = taken_bytes;
    }
    return err;
}

enum gfs_err writer_fill(struct writer *writer, uint64_t offset, const uint8_t *data,
                         size_t len_bytes, size_t *ret_taken_bytes)
{
    enum gfs_err err = GFS_OK;
    if (writer->filling != NULL && !filling_continues(writer, offset)) {
        err = writer_flush(writer);
    }
    if (err == GFS_OK && writer->filling == NULL) {
        err = filling_begin(writer, offset, len_bytes);
    }
    return err == GFS_OK ? filling_add(writer, data, len_bytes, ret_taken_bytes) : err;
}

void writer_keep_error(struct writer *writer, enum gfs_err err)
{
    pthread_mutex_lock(&writer->lock);
    if (writer->window.err == GFS_OK && err != GFS_ERR_WOULD_BLOCK) {
        writer->window.err = err;
        snprintf(writer->detail, sizeof(writer->detail), "%s", gfs_last_error());
    }
    pthread_mutex_unlock(&writer->lock);
}

static bool is_drained(void *arg)
{
    struct writer *writer = arg;
    pthread_mutex_lock(&writer->lock);
    bool has_ended = writer->window.err != GFS_OK || writer->window.mutation_count == 0;
    pthread_mutex_unlock(&writer->lock);
    return has_ended;
}

enum gfs_err writer_drain_replicas(struct writer *writer)
{
    enum gfs_err err = writer_flush(writer);
    if (err != GFS_OK) {
        writer_keep_error(writer, err);
        return err;
    }
    pthread_mutex_lock(&writer->lock);
    writer->window.stream.run = 0;
    if (writer->window.mutation_count > 0) {
        pthread_mutex_unlock(&writer->lock);
        loop_await(writer->fs->loop, is_drained, writer, writer->wait_end_ms ?: UINT64_MAX);
        pthread_mutex_lock(&writer->lock);
    }
    while (err == GFS_OK && writer->window.err == GFS_OK && writer->window.mutation_count > 0) {
        err = await_change(writer);
    }
    if (writer->window.err != GFS_OK) {
        err = writer_failed(writer);
    }
    pthread_mutex_unlock(&writer->lock);
    return err;
}

static bool is_refused(const struct write_chunk *chunk)
{
    enum gfs_err err = chunk->last_err;
    return chunk->tries > 0 && (err == GFS_ERR_NO_SERVERS || err == GFS_ERR_NO_REPLICA ||
                                err == GFS_ERR_NO_SPACE || err == GFS_ERR_READ_ONLY);
}

/* As from writer_lease_within. Both locks held. */
static enum gfs_err check_leases(const struct writer *writer)
{
    if (writer->window.err != GFS_OK) {
        return writer->window.err;
    }
    const struct writer_mutation *filling = writer->filling;
    bool is_filling_leased = filling == NULL;
    bool is_asking = false;
    for (const struct write_chunk *at = writer->window.chunks; at != NULL; at = at->next) {
        if (at->pending > 0 && is_refused(at)) {
            return at->last_err;
        }
        bool is_ready = at->state == WRITE_CHUNK_READY;
        is_asking |= at->pending > 0 && !is_ready;
        is_filling_leased |= filling != NULL && at->index == filling->chunk_index && is_ready &&
                             loop_now_ms() < at->lease.expires_ms;
    }
    return is_asking || !is_filling_leased ? GFS_ERR_WOULD_BLOCK : GFS_OK;
}

enum gfs_err writer_await_leases(struct writer *writer)
{
    pthread_mutex_lock(&writer->lock);
    enum gfs_err err = check_leases(writer);
    pthread_mutex_unlock(&writer->lock);
    if (err != GFS_ERR_WOULD_BLOCK || !may_wait(writer)) {
        return err;
    }
    err = writer_flush(writer);
    if (err != GFS_OK) {
        writer_keep_error(writer, err);
    }
    loop_hurry(writer->fs->loop);
    pthread_mutex_lock(&writer->lock);
    writer->awaits_leases = true;
    do {
        err = check_leases(writer);
    } while (err == GFS_ERR_WOULD_BLOCK && await_change(writer) == GFS_OK);
    writer->awaits_leases = false;
    pthread_mutex_unlock(&writer->lock);
    return err;
}
