/* Writer state shared by user threads and the loop thread: reference counts and the error. */
#include "writer.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- life ---------------------------------------------------------------------------------- */

static void writer_destroy(struct writer *writer)
{
    if (writer->timers_made) {
        loop_timer_release(&writer->timer);
    }
    struct write_mutation *mutation = writer->window.mutations;
    while (mutation != NULL) {
        struct write_mutation *next = mutation->next;
        writer_mutation_unref((struct writer_mutation *)mutation);
        mutation = next;
    }
    write_window_release(&writer->window);
    pthread_cond_destroy(&writer->changed);
    pthread_mutex_destroy(&writer->lock);
    pthread_mutex_destroy(&writer->user_lock);
    free(writer->path);
    free(writer);
}

static void writer_free_task(struct loop_task *task)
{
    writer_destroy(container_of(task, struct writer, free_task));
}

void writer_ref(struct writer *writer)
{
    writer->refs++;
}

void writer_unlock_unref(struct writer *take)
{
    bool last = --take->refs == 0;
    pthread_mutex_unlock(&take->lock);
    if (!last)
        return;
    if (!take->timers_made || loop_is_current(take->fs->loop)) {
        writer_destroy(take);
    } else {
        take->free_task.fn = writer_free_task;
        loop_post(take->fs->loop, &take->free_task);
    }
}

void writer_mutation_unref(struct writer_mutation *take)
{
    if (--take->refs > 0)
        return;
    if (take->window_bytes != NULL) {
        __atomic_sub_fetch(take->window_bytes, take->data->cap_bytes, __ATOMIC_RELAXED);
    }
    buf_unref(take->data);
    free(take);
}

struct write_moment writer_moment(struct writer *writer)
{
    return (struct write_moment){.now_ms = loop_now_ms(), .random = fs_random(writer->fs)};
}

void writer_note_write(struct writer *writer, size_t len_bytes)
{
    writer->unsynced_bytes += len_bytes;
    pthread_mutex_lock(&writer->lock);
    if (len_bytes > 0 && context_has_session(writer->context)) {
        writer->written_ns = fs_stamp(writer->fs);
    }
    pthread_mutex_unlock(&writer->lock);
}

/* ---- its error ------------------------------------------------------------------------------ */

static const char *writer_hint(enum gfs_err err)
{
    switch (err) {
    case GFS_ERR_STARTING:
        return "; the master waits for its chunkservers, see `gfsctl servers`";
    case GFS_ERR_NO_SERVERS:
        return "; see `gfsctl servers`";
    case GFS_ERR_NO_REPLICA:
    case GFS_ERR_NO_SPACE:
    case GFS_ERR_READ_ONLY:
        return "; see `gfsctl servers` for the chunkservers that are up and have free space";
    case GFS_ERR_CONN:
    case GFS_ERR_TIMEOUT:
        return "; are gfs-master and the chunkservers running?";
    default:
        return "";
    }
}

enum gfs_err writer_failed(struct writer *writer)
{
    const struct write_window *window = &writer->window;
    char handle[48] = "";
    if (window->err_handle != 0)
        snprintf(handle, sizeof(handle), " (handle %016llx)",
                 (unsigned long long)window->err_handle);
    return failure_set(window->err, "write %s: chunk %u%s: %s%s", writer->path,
                       window->err_chunk_index, handle,
                       writer->detail[0] != '\0' ? writer->detail : gfs_err_text(window->err),
                       writer_hint(window->err));
}

void writer_note_lost(struct writer *writer, enum gfs_err err)
{
    snprintf(writer->detail, sizeof(writer->detail), "it was %s before the written data %s",
             err == GFS_ERR_STALE_VERSION ? "truncated" : "reallocated", "could be committed");
}
