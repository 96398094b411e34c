/* Ranges of a file: fallocate, SEEK_HOLE and SEEK_DATA, and copy_file_range. Layer 6. */
#include <fcntl.h>
#include <sys/param.h>
#include <unistd.h>

#include "op.h"

#define SHARE_MIN_BYTES (1U << 20) /* less is copied faster than its leases are ended */

/* Including those of this mount's unsynced writes. */
static enum gfs_err list_extents(struct gfs_file *file, struct gfs_extent **ret_extents,
                                 size_t *ret_count)
{
    enum gfs_err err = gfs_sync(file);
    return err == GFS_OK ? gfs_extents(file, ret_extents, sizeof(**ret_extents), ret_count) : err;
}

static enum gfs_err allocate(struct op *op)
{
    const struct vfs_op *req = op->req;
    struct gfs_file *file = op->handle->file;
    uint64_t end = req->offset + req->len_bytes;
    enum gfs_err err = GFS_OK;
    if (req->mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)) {
        err = gfs_punch_hole(file, req->offset, req->len_bytes);
    }
    return err == GFS_OK && !(req->mode & FALLOC_FL_KEEP_SIZE) ? gfs_extend(file, end) : err;
}

/* The size that the kernel assumes afterwards, at least. */
static uint64_t end_of(const struct vfs_op *req, uint64_t len_bytes)
{
    return (req->mode & FALLOC_FL_KEEP_SIZE) || len_bytes == 0 ? 0 : req->offset + len_bytes;
}

static void changed(struct op *op)
{
    const struct vfs_op *req = op->req;
    uint64_t len_bytes = req->type == VFS_COPY ? req->count : req->len_bytes;
    node_end_write(op->vfs->nodes, &op->task, op->err == GFS_OK ? end_of(req, len_bytes) : 0);
    op_complete(op);
}

/* The kernel's own copy, by reads and writes, reports any real failure. */
static enum gfs_err share(struct op *op)
{
    struct vfs_op *req = op->req;
    if (gfs_share_chunks(op->handle2->file, op->handle->file, req->offset,
                         MIN(req->len_bytes, UINT32_MAX), &req->count) != GFS_OK) {
        req->count = 0;
    }
    return GFS_OK;
}

/* Its requests depend on the file's state, so a successor cannot repeat them safely. It counts as
 * an unsynced write. */
static void begin_change(struct op *op)
{
    const struct vfs_op *req = op->req;
    vfs_handle_save_unsynced(op->handle);
    vfs_handle_mark(op->handle, NULL);
    node_begin_write(&op->task, end_of(req, MIN(req->len_bytes, INT64_MAX)), false);
    op_work(op, req->type == VFS_COPY ? share : allocate, changed);
}

void op_fallocate(struct op *op)
{
    const uint32_t known = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE | FALLOC_FL_KEEP_SIZE;
    if ((op->req->mode & ~known) != 0) {
        op_end(op, GFS_ERR_UNSUPPORTED);
    } else {
        op_queue(op, NODE_CHANGES, begin_change);
    }
}

void op_copy_file_range(struct op *op)
{
    op_create_run(op)->thread = 0;
    if (op->req->len_bytes < SHARE_MIN_BYTES) {
        op_end(op, GFS_OK);
    } else {
        op_queue(op, NODE_CHANGES, begin_change);
    }
}

/* The result may be at or beyond the end of the file. */
static uint64_t find(const struct gfs_extent *extents, size_t count, uint64_t offset,
                     uint32_t whence)
{
    for (size_t i = 0; i < count; i++) {
        uint64_t end = extents[i].offset + extents[i].len_bytes;
        if (offset < end && whence == SEEK_DATA) {
            return MAX(offset, extents[i].offset);
        }
        if (offset < end) {
            return offset < extents[i].offset ? offset : end;
        }
    }
    return whence == SEEK_DATA ? UINT64_MAX : offset;
}

static enum gfs_err seek(struct op *op)
{
    struct vfs_op *req = op->req;
    struct gfs_extent *extents = NULL;
    size_t count = 0;
    struct gfs_attr attr;
    enum gfs_err err = list_extents(op->handle->file, &extents, &count);
    if (err == GFS_OK) {
        err = gfs_fstat(op->handle->file, &attr);
    }
    if (err == GFS_OK) {
        uint64_t found = find(extents, count, req->offset, req->mode);
        bool is_beyond = (req->mode == SEEK_DATA ? found : req->offset) >= attr.size_bytes;
        req->count = is_beyond ? UINT64_MAX : MIN(found, attr.size_bytes);
    }
    gfs_free(extents);
    return err;
}

static void begin_seek(struct op *op)
{
    op_run(op, NODE_QUERIES, seek, op_complete);
}

void op_lseek(struct op *op)
{
    op_write_back(op, begin_seek);
}
