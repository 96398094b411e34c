/* Answers, changed chunks, the end. See the header. */
#include "server.h"

#include <stdlib.h>

#include "chunkserver/mutation/mutation.h"
#include "rpc.pb-c.h"

/* ---- replies ---- */

void cs_reply(struct chunkserver *cs, struct rpc_request *take_request,
              const ProtobufCMessage *reply, const struct rpc_payload *payload)
{
    rpc_reply(take_request, reply, payload);
    atomic_fetch_sub(&cs->in_service, 1);
}

void cs_reply_empty(struct chunkserver *cs, struct rpc_request *take_request)
{
    Gfs__EmptyReply reply = GFS__EMPTY_REPLY__INIT;

    cs_reply(cs, take_request, &reply.base, NULL);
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

struct changed_task {
    struct loop_task task;
    struct chunkserver *cs;
    uint64_t handle;
};

static void changed_run(struct loop_task *task)
{
    struct changed_task *changed = (struct changed_task *)task;

    mark(changed->cs, changed->handle);
    free(changed);
}

void cs_chunk_changed(struct chunkserver *cs, uint64_t handle)
{
    struct changed_task *changed;

    if (loop_is_current(cs->control.loop)) {
        mark(cs, handle);
        return;
    }
    changed = malloc(sizeof *changed);
    if (!changed)
        return; /* the rolling report will tell */
    changed->task.fn = changed_run;
    changed->cs = cs;
    changed->handle = handle;
    loop_post(cs->control.loop, &changed->task);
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
