#include "writer_view.h"

#include <assert.h>
#include <sys/param.h>
#include <utlist.h>

#define NS_PER_S 1000000000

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

/* Without the piece that is being filled. Lock held. */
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
}

enum gfs_err writer_view_take(struct writer *writer, struct writer_view *ret_view)
{
    pthread_mutex_lock(&writer->user_lock);
    enum gfs_err direct_err = direct_finish(writer->direct); /* parts are read after their commit */
    if (direct_err != GFS_OK) {
        pthread_mutex_unlock(&writer->user_lock);
        return direct_err;
    }
    pthread_mutex_lock(&writer->lock);
    ret_view->generation = writer->generation + direct_commits(writer->direct);
    ret_view->end_bytes = 0;
    ret_view->piece_count = 0;
    fill(ret_view, writer);
    if (writer->filling != NULL) {
        add_piece(ret_view, writer, writer->filling);
    }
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

/* A chunk is stored from its beginning to its last write. Lock held. */
static uint64_t allocated_bytes(const struct writer *writer, const struct writer_view *view)
{
    uint32_t indexes[WRITE_WINDOW_CHUNKS_MAX + 1];
    uint64_t ends[WRITE_WINDOW_CHUNKS_MAX + 1];
    size_t count = 0;
    const struct write_chunk *chunk;
    DL_FOREACH (writer->window.chunks, chunk) {
        indexes[count] = chunk->index;
        ends[count++] = chunk->acked_end_bytes;
    }
    for (size_t i = 0; i < view->piece_count; i++) {
        uint64_t index = view->pieces[i].offset / writer->chunk_size_bytes;
        size_t at = 0;
        while (at < count && indexes[at] != index) {
            at++;
        }
        if (at == count) { /* the piece that is being filled */
            assert(count <= WRITE_WINDOW_CHUNKS_MAX);
            indexes[count] = (uint32_t)index;
            ends[count++] = 0;
        }
        ends[at] = MAX(ends[at], view->pieces[i].end - index * writer->chunk_size_bytes);
    }
    uint64_t bytes = 0;
    for (size_t at = 0; at < count; at++) {
        bytes += ends[at];
    }
    return bytes;
}

struct writer_unsynced writer_unsynced(struct writer *writer)
{
    struct writer_unsynced unsynced = {0};
    uint64_t direct_end = direct_pending_end(writer->direct);
    struct writer_view view = {.end_bytes = direct_end};
    pthread_mutex_lock(&writer->lock);
    if (writer->window.err == GFS_OK) {
        fill(&view, writer);
    }
    if (writer->window.err == GFS_OK && writer->filled_end != 0) {
        view.pieces[view.piece_count++] =
            (struct writer_view_piece){writer->filled_offset, writer->filled_end, NULL};
        view.end_bytes = MAX(view.end_bytes, writer->filled_end);
    }
    if (view.end_bytes > 0) {
        unsynced = (struct writer_unsynced){view.end_bytes, allocated_bytes(writer, &view),
                                            writer->written_ns, false};
        unsynced.allocated_bytes +=
            direct_end > 0 ? (direct_end - 1) % writer->chunk_size_bytes + 1 : 0;
    }
    pthread_mutex_unlock(&writer->lock);
    writer_view_release(&view);
    return unsynced;
}

static bool is_before(int64_t a_s, uint32_t a_ns, int64_t b_s, uint32_t b_ns)
{
    return a_s < b_s || (a_s == b_s && a_ns < b_ns);
}

void writer_unsynced_restamp(struct writer *writer, const struct gfs_inode_attr *attr,
                             struct writer_unsynced *inout_unsynced)
{
    int64_t written_ns = inout_unsynced->written_ns;
    if (written_ns == 0 ||
        !is_before(written_ns / NS_PER_S, written_ns % NS_PER_S, attr->mtime_s, attr->mtime_ns) ||
        is_before(attr->ctime_s, attr->ctime_ns, attr->mtime_s, attr->mtime_ns)) {
        return;
    }
    fs_observe_change(writer->fs, (uint64_t)attr->mtime_s * NS_PER_S + attr->mtime_ns);
    fs_observe_change(writer->fs, attr->change);
    pthread_mutex_lock(&writer->lock);
    /* After the master's clock was set back, no stamp follows that mtime. */
    int64_t stamp_ns = fs_stamp(writer->fs);
    if (!is_before(stamp_ns / NS_PER_S, stamp_ns % NS_PER_S, attr->mtime_s, attr->mtime_ns)) {
        inout_unsynced->written_ns = writer->written_ns = stamp_ns;
    }
    inout_unsynced->is_restamped = true;
    pthread_mutex_unlock(&writer->lock);
}

void writer_unsynced_apply(const struct writer_unsynced *unsynced, struct gfs_inode_attr *attr)
{
    attr->size_bytes = MAX(attr->size_bytes, unsynced->end_bytes);
    attr->allocated_bytes =
        MIN(attr->allocated_bytes + unsynced->allocated_bytes, attr->size_bytes);
    if (unsynced->written_ns == 0) {
        return;
    }
    int64_t written_s = unsynced->written_ns / NS_PER_S;
    uint32_t written_ns = (uint32_t)(unsynced->written_ns % NS_PER_S);
    /* As the master will decide: see ns_stamp_write. */
    if (unsynced->is_restamped || is_before(attr->mtime_s, attr->mtime_ns, written_s, written_ns) ||
        is_before(attr->ctime_s, attr->ctime_ns, attr->mtime_s, attr->mtime_ns)) {
        attr->mtime_s = written_s;
        attr->mtime_ns = written_ns;
    }
    if (is_before(attr->ctime_s, attr->ctime_ns, written_s, written_ns)) {
        attr->ctime_s = written_s;
        attr->ctime_ns = written_ns;
    }
}

uint64_t writer_committed_us(struct writer *writer)
{
    pthread_mutex_lock(&writer->lock);
    uint64_t committed_us = writer->committed_us;
    pthread_mutex_unlock(&writer->lock);
    return committed_us;
}

uint64_t writer_committed_change(struct writer *writer)
{
    pthread_mutex_lock(&writer->lock);
    uint64_t change =
        writer->own_to == 0 && writer->committed_us != 0 ? UINT64_MAX : writer->own_to;
    pthread_mutex_unlock(&writer->lock);
    return change;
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
    uint64_t generation = writer->generation + direct_commits(writer->direct);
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
