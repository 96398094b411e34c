/* Answers, changed chunks, the end. See the header. */
#include "server.h"

#include <stdlib.h>

#include "build.pb-c.h"
#include "chunk.pb-c.h"
#include "chunkserver/mutation/mutation.h"
#include "chunkserver/store/store.h"
#include "control.pb-c.h"
#include "rpc.pb-c.h"

/* ---- steps on other threads ---- */

void cs_step_end(struct chunkserver *cs, struct cs_step *step, enum gfs_err err,
                 void (*next)(struct loop_task *task))
{
    step->err = err;
    step->task.fn = next;
    loop_post(cs->control.loop, &step->task);
}

/* Committer thread. */
static void step_stored(struct store_mutation *mutation, enum gfs_err err)
{
    struct cs_step *step = mutation->arg;

    cs_step_end(step->cs, step, err, step->task.fn);
}

enum gfs_err cs_step_submit(struct chunkserver *cs, struct cs_step *step,
                            struct store_mutation *mutation, void (*next)(struct loop_task *task))
{
    step->cs = cs;
    step->task.fn = next;
    mutation->done = step_stored;
    mutation->arg = step;
    return store_submit(cs->store, mutation);
}

/* ---- replies ---- */

static void note_read(struct throttle *throttle, const Gfs__ReadRequest *msg, uint64_t took_us)
{
    if (msg->background) {
        throttle_note_copy(throttle, msg->length, 0);
        return;
    }
    throttle_note(throttle, THROTTLE_READ, msg->length, took_us);
    if (msg->previous_us != 0) {
        throttle_note(throttle, THROTTLE_CLIENT_READ, msg->previous_length, msg->previous_us);
    }
}

/* Shows the throttle the clients' latency and the traffic of repair. */
static void note_reply(struct throttle *throttle, const struct rpc_request *request,
                       const ProtobufCMessage *reply, uint64_t took_us)
{
    const void *msg = request->msg;

    switch (request->type) {
    case GFS_MSG_READ:
        if (request->peer_role == GFS_ROLE_CLIENT || ((const Gfs__ReadRequest *)msg)->background) {
            note_read(throttle, msg, took_us);
        }
        break;
    case GFS_MSG_PUSH:
        throttle_note(throttle, THROTTLE_PUSH, request->payload ? request->payload->len_bytes : 0,
                      took_us);
        break;
    case GFS_MSG_WRITE:
        throttle_note(throttle, THROTTLE_COMMIT, ((const Gfs__WriteRequest *)msg)->length, took_us);
        break;
    case GFS_MSG_APPEND:
        throttle_note(throttle, THROTTLE_COMMIT, ((const Gfs__AppendRequest *)msg)->length,
                      took_us);
        break;
    case GFS_MSG_APPLY:
        throttle_note(throttle, THROTTLE_COMMIT, ((const Gfs__ApplyRequest *)msg)->length, took_us);
        break;
    case GFS_MSG_WRITE_PART:
        throttle_note(throttle, THROTTLE_COMMIT,
                      request->payload != NULL ? request->payload->len_bytes : 0, took_us);
        break;
    case GFS_MSG_CLONE_CHUNK:
        throttle_note_copy(throttle, 0, ((const Gfs__CloneChunkReply *)reply)->bytes_copied);
        break;
    case GFS_MSG_BUILD:
        if (((const Gfs__BuildRequest *)msg)->background) {
            throttle_note_copy(throttle, 0, ((const Gfs__BuildReply *)reply)->read_bytes);
        }
        break;
    default:
        break;
    }
}

void cs_reply(struct chunkserver *cs, struct rpc_request *take_request,
              const ProtobufCMessage *reply, const struct rpc_payload *payload)
{
    uint64_t took_us = rpc_request_age_us(take_request);

    pthread_mutex_lock(&cs->throttle.lock);
    note_reply(&cs->throttle.core, take_request, reply, took_us);
    pthread_mutex_unlock(&cs->throttle.lock);
    rpc_reply(take_request, reply, payload);
    atomic_fetch_sub(&cs->in_service, 1);
}

void cs_reply_status(struct chunkserver *cs, struct rpc_request *take_request, enum gfs_err err)
{
    Gfs__EmptyReply reply = GFS__EMPTY_REPLY__INIT;

    if (err == GFS_OK) {
        cs_reply(cs, take_request, &reply.base, NULL);
    } else {
        cs_reply_error(cs, take_request, err, NULL);
    }
}

void cs_reply_error(struct chunkserver *cs, struct rpc_request *take_request, enum gfs_err err,
                    const char *detail)
{
    rpc_reply_error(take_request, err, err == GFS_ERR_BUSY ? CS_RETRY_HINT_MS : 0, detail);
    atomic_fetch_sub(&cs->in_service, 1);
}

struct cs_net *cs_net_of(struct chunkserver *cs, const struct loop *loop)
{
    if (loop == cs->control.loop)
        return &cs->control;
    for (size_t i = 0; i < cs->net_count; i++)
        if (cs->nets[i].loop == loop)
            return &cs->nets[i];
    abort();
}

/* ---- changes ---- */

struct mutation_have cs_have(struct chunkserver *cs, uint64_t handle)
{
    struct store_chunk chunk;

    if (store_chunk_get(cs->store, handle, &chunk) != GFS_OK) {
        return (struct mutation_have){0};
    }
    return (struct mutation_have){.exists = true,
                                  .version = chunk.version,
                                  .length_bytes = chunk.length_bytes,
                                  .serial = chunk.serial};
}

void cs_unsettled_note(struct chunkserver *cs)
{
    atomic_store(&cs->unsettled, mutation_unsettled_count(cs->mutations));
}

static void mark(struct chunkserver *cs, uint64_t handle)
{
    delta_mark(&cs->delta, handle);
    for (uint32_t i = 0; i < cs->masters.list.count; i++)
        if (cs->shadows.list[i].registered)
            delta_mark(&cs->shadows.list[i].delta, handle);
}

struct note_task {
    struct loop_task task; /* first */
    struct chunkserver *cs;
    uint64_t handle;
    cs_note_fn *note;
};

static void note_run(struct loop_task *task)
{
    struct note_task *posted = (struct note_task *)task;

    posted->note(posted->cs, posted->handle);
    free(posted);
}

void cs_chunk_note(struct chunkserver *cs, uint64_t handle, cs_note_fn *note)
{
    if (loop_is_current(cs->control.loop)) {
        note(cs, handle);
        return;
    }
    struct note_task *posted = malloc(sizeof *posted);
    if (!posted) {
        return; /* the rolling report will tell */
    }
    *posted = (struct note_task){.task.fn = note_run, .cs = cs, .handle = handle, .note = note};
    loop_post(cs->control.loop, &posted->task);
}

void cs_chunk_changed(struct chunkserver *cs, uint64_t handle)
{
    cs_chunk_note(cs, handle, mark);
}

/* ---- the end ---- */

void cs_stop(struct chunkserver *cs)
{
    void (*stopped)(void *arg) = cs->stopped;

    cs->stopped = NULL;
    cs->closed = true;
    if (stopped)
        stopped(cs->stopped_arg);
}

void cs_give_up(struct chunkserver *cs)
{
    atomic_store(&cs->stopping, true);
    atomic_store(&cs->exit_code, 1);
    cs_stop(cs);
}

enum gfs_err cs_answer_err(const struct chunkserver *cs, const struct rpc_answer *answer)
{
    if (answer->err == GFS_OK && answer->term != atomic_load(&cs->term) && !cs->master.outdated)
        return GFS_ERR_NOT_LEADER;
    return answer->err;
}
