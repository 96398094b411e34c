/* STRIPES_COMMIT: gives a file the chunk whose parts its client has written. Layer 6. */
#include <sys/param.h>

#include "coding_module.h"
#include "direct.pb-c.h"

/* As many servers may be lost as with min_replicas, but one may always fail during the write. */
static uint32_t least_parts(const struct service *service, struct code code)
{
    return code.data + (uint32_t)MIN(service_options(service)->min_replicas, code.parity) - 1;
}

static void replicated(struct op *take_op, enum gfs_err err)
{
    op_conclude(take_op, err, take_op->detail);
}

static void replicate(struct op *take_op, const struct request *request)
{
    struct service *service = take_op->service;
    const struct chunk *chunk = ns_chunk_at(request->ns, request->file.inode, take_op->index);
    service_save(service);
    take_op->inode = request->file.id;
    take_op->copied = replicated;
    service_overlay_begin(take_op, request->file.inode, chunk, 0, chunk->length_bytes);
}

/* A machine or rack may have died with several parts, when the writer no longer had their data. The
 * rest is too little to acknowledge, so the chunk is first decoded into replicas. */
static enum gfs_err replicate_if_fragile(struct op *op, struct request *request)
{
    const Gfs__StripesCommitRequest *msg = request->msg;
    const struct chunkmap *map = ns_chunkmap(request->ns);
    const struct chunk *part = chunkmap_find(map, msg->first);
    const struct stripe_set *set = part != NULL ? chunk_stripe_set(map, part) : NULL;
    if (set == NULL ||
        (uint32_t)__builtin_popcount(msg->stored) >= least_parts(op->service, set->code)) {
        return GFS_OK;
    }
    struct inode_attr attr;
    ns_attr(request->ns, request->file.inode, &attr);
    for (uint32_t index = attr.chunk_count; index-- > 0 && request->then == NULL;) {
        const struct chunk *chunk = ns_chunk_at(request->ns, request->file.inode, index);
        if (chunk != NULL && chunk_stripe_set(map, chunk) == set &&
            !chunk_has_replicas(map, chunk)) {
            op->index = index;
            request->then = replicate;
        }
    }
    return GFS_OK;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    enum gfs_err err = service_direct_commit(op, request);
    return err == GFS_OK ? replicate_if_fragile(op, request) : err;
}

static void parse(struct request *request)
{
    const Gfs__StripesCommitRequest *msg = request->msg;
    request->file =
        (struct request_file){.access = REQUEST_FILE_WRITE, .id = msg->inode, .changes = true};
    request->op_id = msg->op_id;
}

const struct request_type request_stripes_commit = {
    .flags = REQUEST_GROWS_FILE,
    .parse = parse,
    .replay = replicate_if_fragile,
    .check = service_direct_check,
    .apply = apply,
};
