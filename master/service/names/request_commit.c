/* COMMIT: records the lengths that a writer has made durable on every replica. */
#include "names.h"

static void parse(struct request *request)
{
    const Gfs__CommitRequest *msg = request->msg;
    request->file =
        (struct request_file){.access = REQUEST_FILE_WRITE, .id = msg->inode, .changes = true};
}

enum gfs_err service_commit(struct op *op, struct inode *inode, const Gfs__CommitRequest *msg,
                            int64_t now_ms)
{
    struct ns_commit_chunk *chunks = op_alloc(op, msg->n_chunks, sizeof(*chunks));
    if (chunks == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    for (size_t i = 0; i < msg->n_chunks; i++) {
        chunks[i] = (struct ns_commit_chunk){
            .index = msg->chunks[i]->index,
            .handle = msg->chunks[i]->handle,
            .version = msg->chunks[i]->version,
            .length_bytes = msg->chunks[i]->length,
        };
    }
    return ns_commit(op->service->parts.ns, inode, msg->length, chunks, msg->n_chunks, now_ms,
                     &op->service->changes);
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    ns_anonymous_touch(request->ns, request->file.inode, ns_uptime_ms(request->ns));
    return service_commit(op, request->file.inode, request->msg, service_wall_ms());
}

const struct request_type request_commit = {
    .flags = REQUEST_GROWS_FILE,
    .parse = parse,
    .apply = apply,
};
