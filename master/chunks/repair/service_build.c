#include "service_build.h"

#include <stdlib.h>

#include "master/chunks/lease/lease_module.h"
#include "master/cluster/servers/servers_module.h"

#define BUILD_TIMEOUT_MS        30000U
#define BUILD_WAITED_TIMEOUT_MS 10000U /* a client waits for it */

struct build_call {
    struct loop_task task;
    struct loop *loop;
    void (*done)(void *arg, enum gfs_err err, uint64_t stored_bytes);
    void *arg;
    enum gfs_err err;
    uint64_t stored_bytes;
};

static void call_arrived(struct loop_task *task)
{
    struct build_call *call = (struct build_call *)task;
    call->done(call->arg, call->err, call->stored_bytes);
    free(call);
}

/* On the connection's loop. */
static void call_done(void *arg, const struct rpc_answer *answer)
{
    struct build_call *call = arg;
    call->err = answer->err;
    if (answer->err == GFS_OK) {
        call->stored_bytes = ((const Gfs__BuildReply *)answer->msg)->stored_bytes;
    }
    loop_post(call->loop, &call->task);
}

static struct layout only_parts(uint64_t first_part, struct code code, uint32_t length_bytes)
{
    return (struct layout){.first_part = first_part,
                           .striping = {.code = code,
                                        .length_bytes = length_bytes,
                                        .coded_bytes = length_bytes,
                                        .segment_bytes =
                                            striping_segment_bytes(GFS_CHUNK_SIZE_MAX_BYTES)}};
}

static void fill_source(const struct chunk_viewer *viewer, const struct service_build *build,
                        Gfs__BuildSource *source)
{
    const struct chunk *chunk = build->source;
    struct layout layout = chunk_layout(viewer->map, chunk);
    if (chunk_is_part(chunk)) {
        const struct stripe_set *set = chunk_stripe_set(viewer->map, chunk);
        layout = only_parts(set->first_part, set->code, set->length_bytes);
    } else if (build->msg->kind != GFS__BUILD_REQUEST__KIND__FILL) {
        source->n_replicas = viewer_replicas(viewer, chunk, &source->replicas);
    }
    source->handle = chunk->handle;
    source->version = chunk->version;
    source->length = build->length_bytes;
    source->stripes = viewer_stripes(viewer, &layout);
}

enum gfs_err service_build(struct service *service, const struct service_build *build)
{
    const struct registry_server *target = registry_get(service_registry(service), build->target);
    if (!target->up || !target->knows_coding || service_is_outdated(service)) {
        return GFS_ERR_CONN;
    }
    struct op op;
    op_init(&op, service_ns(service), NULL);
    op.service = service;
    const struct chunk_viewer viewer = {.op = &op,
                                        .map = ns_chunkmap(service_ns(service)),
                                        .view = {.registry = service_registry(service),
                                                 .mint = service_parts(service)->mint},
                                        .holder = target->link,
                                        .only_up = true};
    Gfs__BuildRequest msg = *build->msg;
    Gfs__BuildSource source = GFS__BUILD_SOURCE__INIT;
    struct code code;
    fill_source(&viewer, build, &source);
    msg.source = &source;
    if (build->built != NULL && code_from_number(msg.code, &code)) {
        const struct layout built = only_parts(msg.handle, code, build->length_bytes);
        msg.built = viewer_new_stripes(&viewer, &built, build->built);
    } else if (msg.kind == GFS__BUILD_REQUEST__KIND__VERIFY) {
        msg.built = source.stripes;
    }
    struct build_call *call = op.err == GFS_OK ? malloc(sizeof(*call)) : NULL;
    enum gfs_err err = call != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    if (call != NULL) {
        *call = (struct build_call){.task.fn = call_arrived,
                                    .loop = service_loop(service),
                                    .done = build->done,
                                    .arg = build->arg};
        const struct rpc_call_args args = {.type = GFS_MSG_BUILD,
                                           .msg = &msg.base,
                                           .timeout_ms = msg.background ? BUILD_TIMEOUT_MS
                                                                        : BUILD_WAITED_TIMEOUT_MS,
                                           .done = call_done,
                                           .arg = call};
        rpc_call(target->link, &args);
    }
    msg_arena_release(&op.arena);
    return err;
}
