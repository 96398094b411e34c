/* The writer's interface to user threads, and the loop thread's timers. See writer.h. */
#include "writer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/lib/retry/retry.h"
#include "client/lib/session/session.h"
#include "common/loop/loop.h"
#include "gfs_inode.h"

static void writer_pump(struct writer *writer);

/* ---- loop thread: timers ------------------------------------------------------------------- */

static void writer_timer_fired(struct loop_timer *timer)
{
    struct writer *writer = container_of(timer, struct writer, timer);
    pthread_mutex_lock(&writer->lock);
    writer_pump(writer);
    pthread_mutex_unlock(&writer->lock);
}

/* Lock held. Without timers no retry would come: the window fails then. */
static void writer_make_timers(struct writer *writer)
{
    if (writer->timers_made)
        return;
    enum gfs_err err = loop_timer_init(&writer->timer, writer->fs->loop, writer_timer_fired);
    if (err != GFS_OK) {
        writer->window.err = err;
        return;
    }
    writer->timers_made = true;
}

static void writer_task(struct loop_task *task)
{
    struct writer *writer = container_of(task, struct writer, task);
    pthread_mutex_lock(&writer->lock);
    writer->task_posted = false;
    writer_make_timers(writer);
    writer_pump(writer);
    writer_unlock_unref(writer);
}

/* Schedules a pump on the loop thread. Lock held. */
static void writer_post(struct writer *writer)
{
    if (writer->task_posted)
        return;
    writer->task_posted = true;
    writer_ref(writer);
    writer->task.fn = writer_task;
    loop_post(writer->fs->loop, &writer->task);
}

static void writer_pump(struct writer *writer)
{
    struct write_effect effect;
    bool is_held = !writer->abandoned && writer->window.mutations != NULL &&
                   context_in_jeopardy(writer->context);
    if (!writer->abandoned && writer->window.err == GFS_OK &&
        context_has_expired(writer->context)) {
        writer->window.err = GFS_ERR_SESSION_EXPIRED;
        writer->detail[0] = '\0';
    }
    if (is_held) {
        writer->window.wake_ms =
            writer->window.err == GFS_OK ? loop_now_ms() + SESSION_JEOPARDY_POLL_MS : 0;
    }
    while (!is_held && !writer->abandoned &&
           write_window_next(&writer->window, loop_now_ms(), &effect)) {
        switch (effect.kind) {
        case WRITE_EFFECT_LEASE:
            writer_send_lease(writer, effect.chunk);
            break;
        case WRITE_EFFECT_PROBE:
            writer_send_probe(writer, effect.chunk);
            break;
        case WRITE_EFFECT_PUSH:
            writer_send_push(writer, (struct writer_mutation *)effect.mutation);
            break;
        case WRITE_EFFECT_WRITE:
            writer_send_write(writer, (struct writer_mutation *)effect.mutation);
            if (writer->window.stream.extra > 0) {
                pthread_cond_broadcast(&writer->changed); /* it may have left room */
            }
            break;
        }
    }
    if (writer->window.err != GFS_OK)
        pthread_cond_broadcast(&writer->changed);
    if (writer->abandoned || writer->window.wake_ms == 0)
        return;
    if (!loop_is_current(writer->fs->loop) || !writer->timers_made) {
        writer_post(writer);
        return;
    }
    uint64_t now_ms = loop_now_ms();
    uint64_t wake_ms = writer->window.wake_ms;
    loop_timer_arm(&writer->timer, wake_ms > now_ms ? wake_ms - now_ms : 0);
}

/* ---- user threads -------------------------------------------------------------------------- */

enum gfs_err writer_new(struct gfs *fs, const char *path, uint64_t inode, uint32_t chunk_size_bytes,
                        bool anonymous, const struct write_lease *lease,
                        const struct context *context, struct writer **ret_writer)
{
    struct writer *writer = calloc(1, sizeof(*writer));
    char *path_copy = strdup(path);
    if (writer == NULL || path_copy == NULL) {
        free(writer);
        free(path_copy);
        return failure_set(GFS_ERR_NO_MEMORY, "open %s: out of memory", path);
    }
    writer->fs = fs;
    writer->pump = writer_pump;
    writer->path = path_copy;
    writer->inode = inode;
    writer->chunk_size_bytes = chunk_size_bytes;
    writer->anonymous = anonymous;
    writer->context = writer->keep_alive.context = context;
    writer->producer = fs_producer(fs);
    writer->refs = 1;
    writer->room_bytes = UINT64_MAX;
    pthread_mutex_init(&writer->user_lock, NULL);
    pthread_mutex_init(&writer->lock, NULL);
    clock_cond_init(&writer->changed);
    write_window_init(&writer->window, fs->opts.write_window, fs->opts.timeout_ms);
    if (fs->widens_streams) {
        /* Replicas recognize a retry among a writer's last GFS_APPEND_WINDOW writes. That matters
         * only where others may have written since. */
        uint32_t most = anonymous ? WRITE_WINDOW_MAX : GFS_APPEND_WINDOW;
        write_stream_init(&writer->window.stream, most - fs->opts.write_window,
                          fs->opts.request_bytes);
    }
    enum gfs_err err = GFS_OK;
    pthread_mutex_lock(&writer->lock);
    if (lease != NULL)
        err = write_window_seed(&writer->window, 0, lease);
    pthread_mutex_unlock(&writer->lock);
    if (anonymous) {
        keep_alive_add(&fs->keep_alive, &writer->keep_alive, inode);
    }
    if (err != GFS_OK) {
        writer_free(writer);
        return failure_set(err, "open %s: %s", path, gfs_err_text(err));
    }
    *ret_writer = writer;
    return GFS_OK;
}

void writer_set_context(struct writer *writer, const struct context *context)
{
    pthread_mutex_lock(&writer->lock);
    writer->context = context;
    pthread_mutex_unlock(&writer->lock);
}

void writer_set_room(struct writer *writer, uint64_t room_bytes)
{
    writer->room_bytes = room_bytes;
}

static enum gfs_err writer_check_room(struct writer *writer, uint64_t end_bytes)
{
    if (end_bytes <= writer->room_bytes)
        return GFS_OK;
    pthread_mutex_lock(&writer->lock);
    if (writer->window.err == GFS_OK) {
        writer->window.err = GFS_ERR_QUOTA;
        snprintf(writer->detail, sizeof(writer->detail),
                 "over quota: the remaining quota was %llu bytes when it was created",
                 (unsigned long long)writer->room_bytes);
    }
    enum gfs_err err = writer_failed(writer);
    pthread_mutex_unlock(&writer->lock);
    return err;
}

void writer_free(struct writer *writer)
{
    if (writer == NULL)
        return;
    direct_free(writer->direct);
    if (writer->anonymous) {
        keep_alive_remove(&writer->fs->keep_alive, &writer->keep_alive);
    }
    pthread_mutex_lock(&writer->lock);
    writer->abandoned = true;
    if (writer->filling != NULL)
        writer_mutation_unref(writer->filling);
    writer->filling = NULL;
    writer_unlock_unref(writer);
}

/* Takes user_lock. False: it would have to wait for that. */
static bool begin_call(struct writer *writer, uint32_t wait_ms)
{
    if (wait_ms > 0) {
        pthread_mutex_lock(&writer->user_lock);
    } else if (pthread_mutex_trylock(&writer->user_lock) != 0) {
        return false;
    }
    writer->wait_end_ms = wait_ms == GFS_WAIT_FOREVER ? 0 : MAX(loop_now_ms() + wait_ms, 1);
    return true;
}

static void end_call(struct writer *writer)
{
    const struct writer_mutation *filling = writer->filling;
    if (filling != NULL) {
        pthread_mutex_lock(&writer->lock);
        writer->filled_offset =
            (uint64_t)filling->chunk_index * writer->chunk_size_bytes + filling->core.offset_bytes;
        writer->filled_end = writer->filled_offset + filling->data->len_bytes;
        pthread_mutex_unlock(&writer->lock);
    }
    writer->wait_end_ms = 0;
    pthread_mutex_unlock(&writer->user_lock);
}

/* The primary of a dropped chunk may go on accepting writes, and they would be lost. Lock held. */
static void end_leases(struct writer *writer)
{
    for (struct write_chunk *chunk = writer->window.chunks; chunk != NULL; chunk = chunk->next) {
        chunk->lease.expires_ms = 0;
    }
}

void writer_doubt_leases(struct writer *writer)
{
    __atomic_store_n(&writer->doubts_leases, true, __ATOMIC_RELEASE);
}

/* The master may take the file for closed, and its chunks for unchanging until the next LEASE. */
void writer_lose_write_access(struct writer *writer, const struct context *context)
{
    pthread_mutex_lock(&writer->lock);
    writer->context = context;
    writer->early_change = 0; /* only a writer can confirm it */
    writer->quota.allowed_bytes = 0;
    end_leases(writer);
    pthread_mutex_unlock(&writer->lock);
}

enum gfs_err writer_write_within(struct writer *writer, uint64_t offset, const void *data,
                                 size_t len_bytes, uint32_t wait_ms, size_t *ret_taken_bytes)
{
    *ret_taken_bytes = 0;
    if (len_bytes > UINT64_MAX - offset ||
        (offset + len_bytes) / writer->chunk_size_bytes >= UINT32_MAX)
        return failure_set(GFS_ERR_TOO_LARGE, "write %s: offset %llu is too large", writer->path,
                           (unsigned long long)offset);
    const uint8_t *bytes = data;
    if (!begin_call(writer, wait_ms)) {
        return GFS_ERR_WOULD_BLOCK;
    }
    if (__atomic_exchange_n(&writer->doubts_leases, false, __ATOMIC_ACQUIRE)) {
        pthread_mutex_lock(&writer->lock);
        end_leases(writer);
        pthread_mutex_unlock(&writer->lock);
    }
    enum gfs_err err = writer_reserve(writer, offset + len_bytes, len_bytes, wait_ms > 0);
    if (err != GFS_OK) {
        end_call(writer);
        return err;
    }
    writer_note_write(writer, len_bytes);
    err = writer_check_room(writer, offset + len_bytes);
    while (err == GFS_OK && len_bytes > 0) {
        size_t taken_bytes = 0;
        writer_note_stream(writer, offset);
        if (writer->direct != NULL)
            err = direct_write(writer->direct, offset, bytes, len_bytes, writer->end_bytes,
                               &taken_bytes);
        if (err == GFS_OK && taken_bytes == 0)
            err = writer_fill(writer, offset, bytes, len_bytes, &taken_bytes);
        offset += taken_bytes;
        bytes += taken_bytes;
        len_bytes -= taken_bytes;
        if (offset > writer->end_bytes)
            writer->end_bytes = offset;
    }
    if (err != GFS_OK)
        writer_keep_error(writer, err);
    end_call(writer);
    *ret_taken_bytes = (size_t)(bytes - (const uint8_t *)data);
    return err;
}

/* Sends all and waits until it is durable. user_lock held. */
static enum gfs_err writer_drain(struct writer *writer)
{
    enum gfs_err err = direct_finish(writer->direct);
    if (err != GFS_OK) {
        writer_keep_error(writer, err);
        return err;
    }
    return writer_drain_replicas(writer);
}

enum gfs_err writer_drain_within(struct writer *writer, uint32_t wait_ms)
{
    if (!begin_call(writer, wait_ms)) {
        return GFS_ERR_WOULD_BLOCK;
    }
    enum gfs_err err = writer_drain(writer);
    if (err == GFS_ERR_WOULD_BLOCK) {
        pthread_mutex_lock(&writer->lock);
        failure_set(err, "write %s: %s", writer->path,
                    writer->detail[0] != '\0' ? writer->detail : "the chunkservers are slow");
        pthread_mutex_unlock(&writer->lock);
    }
    end_call(writer);
    return err == GFS_ERR_WOULD_BLOCK ? err : GFS_OK;
}

enum gfs_err writer_lease_within(struct writer *writer, uint32_t wait_ms)
{
    if (!begin_call(writer, wait_ms)) {
        return GFS_ERR_WOULD_BLOCK;
    }
    enum gfs_err err = writer_await_leases(writer);
    end_call(writer);
    return err;
}

static enum gfs_err drain_and_commit(struct writer *writer, struct writer_commit_args *args)
{
    pthread_mutex_lock(&writer->user_lock);
    enum gfs_err err = writer_drain(writer);
    if (err == GFS_OK) {
        args->length_bytes = writer->end_bytes;
        err = writer_commit(writer, args);
    }
    pthread_mutex_unlock(&writer->user_lock);
    return err;
}

enum gfs_err writer_sync_setattr(struct writer *writer, struct writer_setattr *inout_setattr)
{
    struct writer_commit_args args = {.setattr = inout_setattr};
    return drain_and_commit(writer, &args);
}

enum gfs_err writer_fsync(struct writer *writer, bool data_only, uint64_t since_us,
                          struct gfs_inode_attr *ret_attr)
{
    struct writer_commit_args args = {.data_only = data_only, .confirms = !data_only};
    enum gfs_err err = drain_and_commit(writer, &args);
    pthread_mutex_lock(&writer->lock);
    if (err == GFS_OK && writer->attr.inode != 0 && writer->attr_asked_us >= since_us) {
        *ret_attr = writer->attr;
    }
    pthread_mutex_unlock(&writer->lock);
    return err;
}

enum gfs_err writer_sync(struct writer *writer)
{
    return writer_sync_setattr(writer, NULL);
}

void writer_note_truncation(struct writer *writer, uint64_t size_bytes)
{
    pthread_mutex_lock(&writer->user_lock);
    writer->end_bytes = MIN(writer->end_bytes, size_bytes);
    writer->committed_end_bytes = MIN(writer->committed_end_bytes, size_bytes);
    pthread_mutex_lock(&writer->lock);
    end_leases(writer);
    writer->quota.allowed_bytes = MIN(writer->quota.allowed_bytes, size_bytes);
    writer->generation++;
    pthread_mutex_unlock(&writer->lock);
    pthread_mutex_unlock(&writer->user_lock);
}

enum gfs_err writer_publish(struct writer *writer, const Gfs__PublishRequest *publish,
                            struct writer_published *ret_published)
{
    struct writer_commit_args args = {.publish = publish, .ret_published = ret_published};
    return drain_and_commit(writer, &args);
}
