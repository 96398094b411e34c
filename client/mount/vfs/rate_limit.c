/* What a request of the kernel costs its user. Layer 6. */
#include "client/mount/cache/cache.h"
#include "op.h"

/* The kernel writes dirty pages back in nobody's name, so an open file counts for its opener. */
static void find_user(const struct op *op, struct tenant *ret_user)
{
    bool has_file = op->handle != NULL && op->handle->file != NULL;
    tenant_init_user(ret_user, has_file ? op->handle->uid : op->req->uid);
}

/* Other users may be waiting for a close, for an unlock, or for the repetition after ESTALE. The
 * kernel asks for capabilities before writes. */
static bool is_free(const struct op *op)
{
    const struct vfs_op *req = op->req;
    return (op->flags & OP_ALWAYS_RUNS) || req->type == VFS_SETLK || op->task.is_retry ||
           op_precedes_write(req);
}

void rate_limit_count(struct op *op)
{
    struct meter *meter = fs_meter(op->vfs->fs);
    struct tenant user;
    find_user(op, &user);
    switch (op->req->type) {
    case VFS_READ:
        op->rate_ticket = meter_add(meter, &user, TENANT_READ_BYTES, op->req->len_bytes);
        break;
    case VFS_WARMUP:
        op->rate_ticket = meter_add(meter, &user, TENANT_READ_BYTES, CACHE_WARM_BYTES);
        break;
    case VFS_WRITE:
        op->rate_ticket = meter_add(meter, &user, TENANT_WRITTEN_BYTES, op->req->len_bytes);
        break;
    default:
        op->rate_ticket = meter_add(meter, &user, TENANT_REQUESTS, !is_free(op));
    }
}

uint32_t rate_limit_pause_ms(const struct op *op)
{
    struct tenant user;
    if (op->rate_ticket.position == 0 || op->vfs->is_stopped) {
        return 0;
    }
    find_user(op, &user);
    return meter_pause_ms(fs_meter(op->vfs->fs), &user, op->rate_ticket);
}
