/* copy: a chunk's copy on write: index entries under another handle, no data. Control thread. */
#include <stddef.h>
#include <stdlib.h>

#include "control.pb-c.h"
#include "repair_inner.h"

struct copy {
    struct store_mutation mutation;
    struct cs_step step;
    struct rpc_request *request;
};

static void copy_end(struct loop_task *task)
{
    struct copy *copy = container_of(task, struct copy, step.task);

    if (copy->step.err == GFS_OK) {
        Gfs__CopyChunkReply reply = GFS__COPY_CHUNK_REPLY__INIT;

        reply.length = copy->mutation.result.length_bytes;
        reply.serial = copy->mutation.result.serial;
        cs_chunk_changed(copy->step.cs, copy->mutation.handle);
        cs_reply(copy->step.cs, copy->request, &reply.base, NULL);
    } else {
        cs_reply_error(copy->step.cs, copy->request, copy->step.err, NULL);
    }
    free(copy);
}

void copy_serve(struct chunkserver *cs, struct rpc_request *take_request)
{
    const Gfs__CopyChunkRequest *msg = (const Gfs__CopyChunkRequest *)take_request->msg;
    struct copy *copy;
    enum gfs_err err;

    if (msg->handle == 0 || msg->to_handle == 0 || msg->handle == msg->to_handle ||
        msg->to_version == 0) {
        cs_reply_error(cs, take_request, GFS_ERR_INVAL, NULL);
        return;
    }
    /* A leased chunk may change during the copy. */
    if (mutation_is_leased(cs->mutations, msg->handle, loop_now_ms())) {
        cs_reply_error(cs, take_request, GFS_ERR_BUSY, "the chunk is leased");
        return;
    }
    copy = calloc(1, sizeof *copy);
    if (!copy) {
        cs_reply_error(cs, take_request, GFS_ERR_NO_MEMORY, NULL);
        return;
    }
    copy->request = take_request;
    copy->mutation.op = STORE_OP_COPY;
    copy->mutation.handle = msg->to_handle;
    copy->mutation.version = msg->to_version;
    copy->mutation.source = msg->handle;
    copy->mutation.from_version = msg->version;
    err = cs_step_submit(cs, &copy->step, &copy->mutation, copy_end);
    if (err != GFS_OK) {
        free(copy);
        cs_reply_error(cs, take_request, err, NULL);
    }
}
