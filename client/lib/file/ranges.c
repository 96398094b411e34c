/* gfs_extend, gfs_punch_hole and gfs_share_chunks: changes of data that the master makes. */
#include <sys/param.h>

#include "client/lib/session/session.h"
#include "file.h"
#include "gfs_inode.h"

#define ZEROS_BYTES (1U << 20)

static enum gfs_err begin_change(struct gfs_file *file, const char *what)
{
    if (file == NULL || file->context == NULL || file->writer == NULL) {
        return failure_set(GFS_ERR_BAD_HANDLE, "%s %s: it must be open for writing, by gfs_open_at",
                           what, file != NULL ? file->path : "");
    }
    return gfs_sync(file);
}

static enum gfs_err change(struct gfs_file *file, const char *what, enum gfs_msg type,
                           const ProtobufCMessage *msg)
{
    const struct call call = {
        .type = type, .msg = msg, .what = what, .path = file->path, .context = file->context};
    enum gfs_err err = call_master(file->fs, &call);
    reader_invalidate(&file->cache->reader);
    return err;
}

enum gfs_err gfs_extend(struct gfs_file *file, uint64_t size_bytes)
{
    enum gfs_err err = begin_change(file, "extend");
    if (err != GFS_OK) {
        return err;
    }
    Gfs__CommitRequest msg = GFS__COMMIT_REQUEST__INIT;
    msg.inode = file->inode;
    msg.length = size_bytes;
    msg.context = context_msg(file->context);
    return change(file, "extend", GFS_MSG_COMMIT, &msg.base);
}

static enum gfs_err write_zeros(struct gfs_file *file, uint64_t offset, uint64_t end)
{
    static char zeros[ZEROS_BYTES]; /* not const, which would put it into the binary */
    enum gfs_err err = GFS_OK;
    for (; err == GFS_OK && offset < end; offset += sizeof(zeros)) {
        err = gfs_pwrite(file, offset, zeros, MIN(end - offset, sizeof(zeros)));
    }
    return err;
}

/* covered_bytes: see PunchRequest. */
static enum gfs_err punch(struct gfs_file *file, uint64_t offset, uint32_t count,
                          uint32_t covered_bytes)
{
    uint8_t id[FS_ID_BYTES];
    Gfs__PunchRequest msg = GFS__PUNCH_REQUEST__INIT;
    msg.inode = file->inode;
    msg.first = (uint32_t)(offset / file->writer->chunk_size_bytes);
    msg.count = count;
    msg.covered_bytes = covered_bytes;
    msg.op_id = fs_make_id(file->fs, id);
    msg.context = context_msg(file->context);
    const struct call call = {.type = GFS_MSG_PUNCH,
                              .msg = &msg.base,
                              .what = "punch a hole in",
                              .path = file->path,
                              .context = file->context};
    enum gfs_err err = covered_bytes != 0 ? writer_call_if_synced(file->writer, &call)
                                          : call_master(file->fs, &call);
    reader_invalidate(&file->cache->reader);
    writer_note_truncation(file->writer, UINT64_MAX); /* for its leases */
    return err;
}

/* Frees the chunks that have data of the extents between two chunk boundaries. */
static enum gfs_err free_chunks(struct gfs_file *file, const struct gfs_extent *extents,
                                size_t count, uint64_t offset, uint64_t end)
{
    uint64_t chunk_bytes = file->writer->chunk_size_bytes;
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && i < count; i++) {
        offset = MAX(offset, extents[i].offset); /* an extent begins with a chunk */
        while (err == GFS_OK && offset < MIN(end, extents[i].offset + extents[i].len_bytes)) {
            uint32_t chunks = (uint32_t)MIN((end - offset) / chunk_bytes, GFS_PUNCH_CHUNKS_MAX);
            err = punch(file, offset, chunks, 0);
            offset += chunks * chunk_bytes;
        }
    }
    return err;
}

static enum gfs_err zero_extents(struct gfs_file *file, const struct gfs_extent *extents,
                                 size_t count, uint64_t offset, uint64_t end)
{
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && i < count; i++) {
        err = write_zeros(file, MAX(offset, extents[i].offset),
                          MIN(end, extents[i].offset + extents[i].len_bytes));
    }
    return err;
}

/* Of a range that begins a chunk and ends within it: frees the chunk if it has no other data. */
static enum gfs_err clear_beginning(struct gfs_file *file, const struct gfs_extent *extents,
                                    size_t count, uint64_t offset, uint64_t end)
{
    for (size_t i = 0; i < count; i++) {
        uint64_t data_end = extents[i].offset + extents[i].len_bytes;
        if (extents[i].offset > offset || data_end <= offset || data_end > end) {
            continue;
        }
        enum gfs_err err = punch(file, offset, 1, (uint32_t)(end - offset));
        if (err != GFS_ERR_PRECONDITION && err != GFS_ERR_VERSION) {
            return err;
        }
    }
    return zero_extents(file, extents, count, offset, end);
}

enum gfs_err gfs_punch_hole(struct gfs_file *file, uint64_t offset, uint64_t len_bytes)
{
    struct gfs_extent *extents = NULL;
    size_t count = 0;
    enum gfs_err err = begin_change(file, "punch a hole in");
    if (err == GFS_OK) {
        err = gfs_extents(file, &extents, sizeof(*extents), &count);
    }
    if (err != GFS_OK) {
        return err;
    }
    offset = MIN(offset, INT64_MAX);
    uint64_t end = offset + MIN(len_bytes, INT64_MAX - offset);
    uint64_t chunk_bytes = file->writer->chunk_size_bytes;
    uint64_t whole_offset = MIN(roundup(offset, chunk_bytes), end);
    uint64_t whole_end = MAX(end - end % chunk_bytes, whole_offset);
    err = free_chunks(file, extents, count, whole_offset, whole_end);
    if (err == GFS_ERR_VERSION) { /* an older master */
        err = zero_extents(file, extents, count, whole_offset, whole_end);
    }
    if (err == GFS_OK) {
        err = clear_beginning(file, extents, count, whole_end, end);
    }
    if (err == GFS_OK) {
        err = zero_extents(file, extents, count, offset, whole_offset);
    }
    gfs_free(extents);
    return err == GFS_OK ? gfs_sync(file) : err;
}

/* How much of the range one request can share. */
static uint64_t sharable_bytes(const struct gfs_attr *from, uint64_t offset, uint64_t len_bytes)
{
    uint64_t chunk_bytes = from->chunk_size_bytes;
    if (offset >= from->size_bytes || offset % chunk_bytes != 0) {
        return 0;
    }
    uint64_t most_bytes = MIN(len_bytes, GFS_SHARE_CHUNKS_MAX * chunk_bytes);
    uint64_t rest_bytes = from->size_bytes - offset;
    return rest_bytes <= most_bytes ? rest_bytes : most_bytes - most_bytes % chunk_bytes;
}

enum gfs_err gfs_share_chunks(struct gfs_file *from, struct gfs_file *to, uint64_t offset,
                              uint64_t len_bytes, uint64_t *ret_len_bytes)
{
    const char *what = "share chunks with";
    struct gfs_attr attr;
    enum gfs_err err = begin_change(to, what);
    if (err != GFS_OK) {
        return err;
    }
    if (from == NULL || from->fs != to->fs || !(from->flags & GFS_OPEN_READ)) {
        return failure_set(GFS_ERR_BAD_HANDLE,
                           "%s %s: the source must be open for reading, on the same connection",
                           what, to->path);
    }
    err = gfs_sync(from);
    if (err == GFS_OK) {
        err = gfs_fstat(from, &attr);
    }
    if (err != GFS_OK) {
        return err;
    }
    uint8_t id[FS_ID_BYTES];
    Gfs__SnapshotRequest msg = GFS__SNAPSHOT_REQUEST__INIT;
    msg.from_base = from->inode;
    msg.to_base = to->inode;
    msg.range_offset = offset;
    msg.range_length = sharable_bytes(&attr, offset, len_bytes);
    msg.op_id = fs_make_id(to->fs, id);
    msg.context = context_msg(to->context);
    if (msg.range_length > 0) {
        err = change(to, what, GFS_MSG_SNAPSHOT, &msg.base);
    }
    if (err == GFS_OK) {
        *ret_len_bytes = msg.range_length;
    }
    return err;
}

bool gfs_writes_stripes(const struct gfs_file *file)
{
    return file->writer != NULL && file->writer->direct != NULL;
}

enum gfs_err gfs_claim_range(struct gfs_file *file, uint64_t offset, uint64_t len_bytes)
{
    struct writer *writer = file->writer;
    if (writer == NULL || file->shares_cache || writer->anonymous || writer->direct != NULL ||
        writer->end_bytes > 0) {
        return failure_set(GFS_ERR_INVAL,
                           "claim %s: open the file for writing, without a session, and claim "
                           "before the first write",
                           file->path);
    }
    if (len_bytes == 0 || offset > INT64_MAX || len_bytes > INT64_MAX - offset) {
        return failure_set(GFS_ERR_INVAL, "claim %s: the range is empty or too large", file->path);
    }
    writer_set_direct(writer, (struct direct_args){.begin = offset, .end = offset + len_bytes});
    return GFS_OK;
}
