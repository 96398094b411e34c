#include "writer_view.h"

#include <assert.h>
#include <sys/param.h>
#include <utlist.h>

static void add_piece(struct writer_view *view, const struct writer *writer,
                      const struct writer_mutation *mutation)
{
    assert(view->piece_count <= WRITE_WINDOW_MAX);
    uint64_t offset =
        (uint64_t)mutation->chunk_index * writer->chunk_size_bytes + mutation->core.offset_bytes;
    /* The buffer that is being filled only grows, so these bytes stay as they are. */
    uint64_t end = offset + mutation->data->len_bytes;
    view->pieces[view->piece_count++] =
        (struct writer_view_piece){offset, end, buf_ref(mutation->data)};
    view->end_bytes = MAX(view->end_bytes, end);
}

/* Both locks held. */
static void fill(struct writer_view *view, const struct writer *writer)
{
    const struct write_chunk *chunk;
    DL_FOREACH (writer->window.chunks, chunk) {
        uint64_t end = (uint64_t)chunk->index * writer->chunk_size_bytes + chunk->acked_end_bytes;
        if (chunk->dirty) {
            view->end_bytes = MAX(view->end_bytes, end);
        }
    }
    const struct write_mutation *mutation;
    DL_FOREACH (writer->window.mutations, mutation) {
        add_piece(view, writer, (const struct writer_mutation *)mutation);
    }
    if (writer->filling != NULL) {
        add_piece(view, writer, writer->filling);
    }
}

enum gfs_err writer_view_take(struct writer *writer, struct writer_view *ret_view)
{
    pthread_mutex_lock(&writer->user_lock);
    pthread_mutex_lock(&writer->lock);
    ret_view->generation = writer->generation;
    ret_view->end_bytes = 0;
    ret_view->piece_count = 0;
    fill(ret_view, writer);
    bool is_unsynced = ret_view->end_bytes > 0 || writer->end_bytes > writer->committed_end_bytes;
    enum gfs_err err = is_unsynced && writer->window.err != GFS_OK ? writer_failed(writer) : GFS_OK;
    pthread_mutex_unlock(&writer->lock);
    pthread_mutex_unlock(&writer->user_lock);
    if (err != GFS_OK) {
        writer_view_release(ret_view);
    }
    return err;
}

void writer_view_release(struct writer_view *view)
{
    while (view->piece_count > 0) {
        buf_unref(view->pieces[--view->piece_count].data);
    }
}

uint64_t writer_unsynced_end(struct writer *writer)
{
    struct writer_view view = {.end_bytes = 0};
    pthread_mutex_lock(&writer->user_lock);
    pthread_mutex_lock(&writer->lock);
    if (writer->window.err == GFS_OK) {
        fill(&view, writer);
    }
    pthread_mutex_unlock(&writer->lock);
    pthread_mutex_unlock(&writer->user_lock);
    writer_view_release(&view);
    return view.end_bytes;
}

uint64_t writer_committed_us(struct writer *writer)
{
    pthread_mutex_lock(&writer->lock);
    uint64_t committed_us = writer->committed_us;
    pthread_mutex_unlock(&writer->lock);
    return committed_us;
}

uint64_t writer_change_after(struct writer *writer, uint64_t change)
{
    pthread_mutex_lock(&writer->lock);
    bool is_own = change != 0 && writer->own_from <= change && change <= writer->own_to;
    uint64_t after = is_own ? writer->own_to : change;
    pthread_mutex_unlock(&writer->lock);
    return after;
}

bool writer_has_failed(struct writer *writer)
{
    pthread_mutex_lock(&writer->lock);
    bool has_failed = writer->window.err != GFS_OK;
    pthread_mutex_unlock(&writer->lock);
    return has_failed;
}

uint64_t writer_generation(struct writer *writer)
{
    pthread_mutex_lock(&writer->lock);
    uint64_t generation = writer->generation;
    pthread_mutex_unlock(&writer->lock);
    return generation;
}

uint32_t writer_stored_bytes(struct writer *writer, uint32_t chunk_index,
                             const struct write_lease *there)
{
    uint32_t bytes = 0;
    const struct write_chunk *chunk;
    pthread_mutex_lock(&writer->lock);
    DL_SEARCH_SCALAR(writer->window.chunks, chunk, index, chunk_index);
    if (chunk != NULL && chunk->dirty) {
        const struct write_lease *lease = &chunk->lease;
        if (there->handle == lease->handle && there->version >= lease->version &&
            there->cuts == lease->cuts) {
            bytes = chunk->acked_end_bytes;
        } else {
            writer->generation++;
        }
    }
    pthread_mutex_unlock(&writer->lock);
    return bytes;
}
