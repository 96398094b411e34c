#include "unsynced.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

/* After this many tries the chunk was probably truncated or replaced by another client. A sync then
 * finds out what is left of the writes. */
#define UNSYNCED_TRIES 4U
#define GAPS_MAX       (WRITE_WINDOW_MAX + 2)

static uint32_t stored_bytes(void *arg, const struct location *location)
{
    const struct write_lease there = {.handle = location->handle,
                                      .version = location->version,
                                      .cuts = location->cuts};
    return writer_stored_bytes(arg, location->index, &there);
}

void unsynced_attach(struct reader *reader, struct writer *writer)
{
    reader->stored_bytes = stored_bytes;
    reader->stored_arg = writer;
}

enum gfs_err unsynced_check(struct reader *reader, struct writer *writer, uint64_t *ret_generation,
                            bool *ret_any)
{
    struct writer_view view;
    enum gfs_err err = writer_view_take(writer, &view);
    if (err == GFS_OK) {
        reader_note_commits(reader, view.generation);
        *ret_generation = view.generation;
        *ret_any = view.end_bytes > 0;
        writer_view_release(&view);
    }
    return err;
}

/* The parts of the range that no piece covers, in order. */
static size_t find_gaps(const struct writer_view *view, const struct gfs_range *range,
                        struct gfs_range ret_gaps[GAPS_MAX])
{
    size_t count = 0;
    uint64_t end = range->offset + range->len_bytes;
    for (uint64_t at = range->offset; at < end;) {
        uint64_t covered_end = at;
        uint64_t gap_end = end;
        for (size_t i = 0; i < view->piece_count; i++) {
            const struct writer_view_piece *piece = &view->pieces[i];
            if (piece->offset <= at) {
                covered_end = MAX(covered_end, piece->end);
            } else {
                gap_end = MIN(gap_end, piece->offset);
            }
        }
        if (covered_end == at) {
            assert(count < GAPS_MAX);
            ret_gaps[count++] = (struct gfs_range){
                .offset = at,
                .buf = (uint8_t *)range->buf + (at - range->offset),
                .len_bytes = gap_end - at,
            };
        }
        at = covered_end > at ? covered_end : gap_end;
    }
    return count;
}

static void copy_pieces(const struct writer_view *view, const struct gfs_range *range)
{
    for (size_t i = 0; i < view->piece_count; i++) {
        const struct writer_view_piece *piece = &view->pieces[i];
        uint64_t from = MAX(piece->offset, range->offset);
        uint64_t end = MIN(piece->end, range->offset + range->len_bytes);
        if (from < end) {
            memcpy((uint8_t *)range->buf + (from - range->offset),
                   piece->data->data + (from - piece->offset), end - from);
        }
    }
}

/* Shortens the range to the end of the file, and fills it. */
static enum gfs_err read_view(struct reader *reader, const struct writer_view *view,
                              struct gfs_range *inout_range)
{
    uint64_t end = inout_range->offset + inout_range->len_bytes;
    uint64_t size_bytes = 0;
    reader_note_commits(reader, view->generation);
    enum gfs_err err =
        reader->fs->opts.fresh_reads ? reader_refresh(reader, inout_range->offset) : GFS_OK;
    if (err == GFS_OK && end > view->end_bytes) {
        err = reader_size_for(reader, end, &size_bytes);
    }
    if (err != GFS_OK) {
        return err;
    }
    size_bytes = MAX(size_bytes, view->end_bytes);
    inout_range->len_bytes = read_many_bytes(inout_range, size_bytes);
    struct gfs_range gaps[GAPS_MAX];
    size_t gap_count = find_gaps(view, inout_range, gaps);
    copy_pieces(view, inout_range);
    return gap_count > 0 ? read_many(reader, gaps, gap_count, size_bytes) : GFS_OK;
}

enum gfs_err unsynced_read(struct reader *reader, struct writer *writer,
                           const struct gfs_range *range, size_t *ret_len_bytes)
{
    for (uint32_t tries = 0;; tries++) {
        struct writer_view view;
        struct gfs_range read = *range;
        bool is_last = tries == UNSYNCED_TRIES;
        enum gfs_err err = is_last ? writer_sync(writer) : GFS_OK;
        if (err == GFS_OK) {
            err = writer_view_take(writer, &view);
        }
        if (err != GFS_OK) {
            return err;
        }
        uint64_t overruns = reader_overruns(reader);
        err = read_view(reader, &view, &read);
        bool was_truncated = view.end_bytes == 0 && overruns != reader_overruns(reader);
        writer_view_release(&view);
        if (err != GFS_OK) {
            return err;
        }
        /* After the sync, only writes that began later than this read can be missing. */
        if (is_last || (writer_generation(writer) == view.generation && !was_truncated)) {
            *ret_len_bytes = read.len_bytes;
            return GFS_OK;
        }
    }
}
