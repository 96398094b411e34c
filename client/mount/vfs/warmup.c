/* Filling the disk cache. Layer 6. */
#include "client/mount/cache/cache.h"
#include "op.h"

static enum gfs_err warm(struct op *op)
{
    unsigned flags = 0;
    enum gfs_err err = cache_warm(op->handle->file, op->req->offset, &flags);
    op->req->count = flags;
    return err == GFS_ERR_WOULD_BLOCK ? GFS_ERR_NO_REPLICA : err;
}

void op_warmup(struct op *op)
{
    if (op->handle->file == NULL || !(op->handle->flags & GFS_OPEN_READ)) {
        op_end(op, GFS_ERR_BAD_HANDLE);
        return;
    }
    op_run(op, NODE_READS, warm, op_complete);
}
