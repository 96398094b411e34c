/* Connects a writer to client/lib/direct. Layer 6. */
#include <sys/param.h>

#include "writer.h"

static enum gfs_err spill(void *arg, uint64_t offset, const void *data, size_t len_bytes,
                          size_t *ret_taken_bytes)
{
    struct writer *writer = arg;
    enum gfs_err err = writer_fill(writer, offset, data, len_bytes, ret_taken_bytes);
    return err == GFS_OK && *ret_taken_bytes == len_bytes ? writer_flush(writer) : err;
}

static enum gfs_err before_commit(void *arg, int64_t *ret_written_ns)
{
    struct writer *writer = arg;
    enum gfs_err err = writer_drain_replicas(writer);
    pthread_mutex_lock(&writer->lock);
    *ret_written_ns = writer->written_ns;
    pthread_mutex_unlock(&writer->lock);
    return err == GFS_OK ? writer_commit(writer, &(struct writer_commit_args){0}) : err;
}

/* As after a COMMIT whose reply has neither attributes nor change counters. */
static void after_commit(void *arg, uint64_t end_bytes)
{
    struct writer *writer = arg;
    writer->committed_end_bytes = MAX(writer->committed_end_bytes, end_bytes);
    pthread_mutex_lock(&writer->lock);
    writer->generation++;
    writer->committed_us = clock_now_us();
    writer->own_from = writer->own_to = writer->early_change = 0;
    writer->attr.inode = 0;
    pthread_mutex_unlock(&writer->lock);
}

void writer_set_direct(struct writer *writer, struct direct_args args)
{
    args.fs = writer->fs;
    args.context = &writer->context;
    args.path = writer->path;
    args.inode = writer->inode;
    args.chunk_size_bytes = writer->chunk_size_bytes;
    args.wait_end_ms = &writer->wait_end_ms;
    args.spill = spill;
    args.arg = writer;
    writer->direct = direct_new(&args);
}

void writer_note_stream(struct writer *writer, uint64_t offset)
{
    static const struct direct_stream STREAM = {before_commit, after_commit};
    if (writer->direct != NULL || writer->anonymous || offset != writer->end_bytes ||
        offset % writer->chunk_size_bytes != 0 ||
        writer->chunk_size_bytes > DIRECT_WHOLE_MAX_BYTES) {
        return;
    }
    bool may_stripe = false;
    pthread_mutex_lock(&writer->lock);
    for (struct write_chunk *chunk = writer->window.chunks; chunk != NULL; chunk = chunk->next) {
        may_stripe = may_stripe || chunk->lease.may_stripe;
    }
    pthread_mutex_unlock(&writer->lock);
    if (may_stripe && offset > 0) {
        writer_set_direct(writer, (struct direct_args){.stream = &STREAM});
    }
}
