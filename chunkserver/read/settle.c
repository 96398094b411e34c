/*
 * settle: the primary tells its secondaries what is on every replica, and reads wait for it.
 * Control thread.
 *
 * News is gathered for SETTLE_EVERY_MS and sent in one message to each secondary: a read of what
 * was just written waits so long at most, or goes to the primary.
 */
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "chunk.pb-c.h"
#include "chunkserver/mutation/mutation.h"
#include "common/process/process.h"
#include "read.h"
#include "read_job.h"

#define SETTLE_EVERY_MS    10u
#define SETTLE_RETRY_MS    200u
#define SETTLE_TIMEOUT_MS  2000u
#define SETTLE_CHUNKS_MAX  4096u /* of one message */
#define SETTLE_NEWS_MAX    1024u /* of one round */
#define SETTLE_STARTED_MAX 1024u /* chunks looked at in one step at start */

/* One message to one secondary. */
struct settle_call {
    struct chunkserver *cs;
    char addr[MUTATION_ADDR_MAX_BYTES];
    char host[AUTH_NAME_BYTES];
    size_t count;
    struct settle_call *next;
    Gfs__SettledChunk chunks[];
};

static void settle_done(void *arg, const struct rpc_answer *answer)
{
    struct settle_call *call = arg;
    struct chunkserver *cs = call->cs;

    /* Nothing else shows that a server which only fetches copies cannot be reached. */
    if (answer->err == GFS_ERR_TIMEOUT) {
        peers_note(&cs->peers, call->addr, SETTLE_TIMEOUT_MS, loop_now_ms());
    }
    /* An expired token is not worth a retry: the secondary asks the master for a round. */
    if (answer->err != GFS_OK && answer->err != GFS_ERR_TOKEN && !cs->closed) {
        for (size_t i = 0; i < call->count; i++)
            mutation_news_failed(cs->mutations, call->chunks[i].handle, call->chunks[i].version);
        if (mutation_has_news(cs->mutations)) {
            cs->settle.armed = true;
            loop_timer_arm(&cs->settle.timer, SETTLE_RETRY_MS);
        }
    }
    free(call);
}

static struct settle_call *call_for(struct chunkserver *cs, struct settle_call **calls,
                                    const char *addr, const char *host)
{
    struct settle_call *call;

    for (call = *calls; call; call = call->next)
        if (strcmp(call->addr, addr) == 0 && strcmp(call->host, host) == 0)
            return call;
    call = calloc(1, sizeof *call + SETTLE_NEWS_MAX * sizeof call->chunks[0]);
    if (!call)
        return NULL;
    call->cs = cs;
    strcpy(call->addr, addr);
    strcpy(call->host, host);
    call->next = *calls;
    *calls = call;
    return call;
}

static void call_send(struct settle_call *take_call)
{
    Gfs__SettleRequest msg = GFS__SETTLE_REQUEST__INIT;
    Gfs__SettledChunk *pointers[SETTLE_NEWS_MAX];

    for (size_t i = 0; i < take_call->count; i++)
        pointers[i] = &take_call->chunks[i];
    msg.n_chunks = take_call->count;
    msg.chunks = pointers;
    rpc_client_call(take_call->cs->control.client, take_call->addr,
                    &(struct rpc_call_args){.type = GFS_MSG_SETTLE,
                                            .msg = &msg.base,
                                            .timeout_ms = SETTLE_TIMEOUT_MS,
                                            .host = take_call->host,
                                            .done = settle_done,
                                            .arg = take_call});
}

static void news_add(struct chunkserver *cs, struct settle_call **calls,
                     const struct mutation_news *news)
{
    for (uint32_t i = 0; i < news->group->count; i++) {
        struct settle_call *call =
            call_for(cs, calls, news->group->addrs[i], news->group->passes[i].host);
        Gfs__SettledChunk *chunk;

        if (!call) {
            mutation_news_failed(cs->mutations, news->handle, news->version);
            continue;
        }
        chunk = &call->chunks[call->count++];
        gfs__settled_chunk__init(chunk);
        chunk->handle = news->handle;
        chunk->version = news->version;
        chunk->serial = news->serial;
        chunk->token.data = news->group->passes[i].token.data;
        chunk->token.len = news->group->passes[i].token.len_bytes;
    }
}

static void settle_send(struct chunkserver *cs)
{
    struct settle_call *calls = NULL;
    struct mutation_group *groups[SETTLE_NEWS_MAX]; /* messages point to their tokens */
    struct mutation_news news;
    size_t count = 0;

    while (count < SETTLE_NEWS_MAX && mutation_next_news(cs->mutations, &news)) {
        news_add(cs, &calls, &news);
        groups[count++] = news.group;
    }
    while (calls) {
        struct settle_call *call = calls;

        calls = call->next;
        call_send(call);
    }
    while (count > 0)
        mutation_group_unref(groups[--count]);
}

static void timer_fired(struct loop_timer *timer)
{
    struct cs_settle *settle = container_of(timer, struct cs_settle, timer);
    struct chunkserver *cs = container_of(settle, struct chunkserver, settle);

    settle->armed = false;
    if (cs->closed)
        return;
    settle_send(cs);
    cs_settled(cs);
}

/* Answers parked reads that have settled or timed out; with `end`, all of them. */
static void parked_check(struct chunkserver *cs, bool end)
{
    struct read_job *job, *next;
    uint64_t now_ms = loop_now_ms();

    DL_FOREACH_SAFE (cs->settle.parked, job, next) {
        bool settled = job->is_settled(job);

        if (!settled && !end && now_ms < job->until_ms)
            continue;
        DL_DELETE(cs->settle.parked, job);
        cs->settle.parked_count--;
        job->end(job, settled ? GFS_OK : GFS_ERR_UNSETTLED);
    }
}

void cs_settled(struct chunkserver *cs)
{
    cs_unsettled_note(cs);
    if (cs->settle.parked)
        parked_check(cs, cs->closed);
    if ((mutation_has_news(cs->mutations) || cs->settle.parked) && !cs->settle.armed &&
        !cs->closed) {
        cs->settle.armed = true;
        loop_timer_arm(&cs->settle.timer, SETTLE_EVERY_MS);
    }
}

void settle_park(struct chunkserver *cs, struct read_job *take_job)
{
    DL_APPEND(cs->settle.parked, take_job);
    cs->settle.parked_count++;
    cs_settled(cs);
}

void settle_serve(struct chunkserver *cs, struct rpc_request *take_request)
{
    const Gfs__SettleRequest *msg = (const Gfs__SettleRequest *)take_request->msg;

    if (msg->n_chunks > SETTLE_CHUNKS_MAX) {
        cs_reply_error(cs, take_request, GFS_ERR_INVAL, NULL);
        return;
    }
    for (size_t i = 0; i < msg->n_chunks; i++) {
        const Gfs__SettledChunk *chunk = msg->chunks[i];
        const struct mutation_have have = cs_have(cs, chunk->handle);

        mutation_settle(cs->mutations, chunk->handle, chunk->version, chunk->serial, &have,
                        loop_now_ms());
    }
    cs_reply_status(cs, take_request, GFS_OK);
    cs_settled(cs);
}

enum gfs_err settle_doubt(struct chunkserver *cs)
{
    struct store_chunk *chunks = calloc(SETTLE_STARTED_MAX, sizeof *chunks);
    enum gfs_err err = chunks ? GFS_OK : GFS_ERR_NO_MEMORY;
    uint64_t from = 0;
    size_t count = SETTLE_STARTED_MAX;

    while (err == GFS_OK && count == SETTLE_STARTED_MAX) {
        count = store_list(cs->store, from, chunks, SETTLE_STARTED_MAX);
        for (size_t i = 0; err == GFS_OK && i < count; i++) {
            const struct mutation_have have = {.exists = true,
                                               .version = chunks[i].version,
                                               .length_bytes = chunks[i].length_bytes,
                                               .serial = chunks[i].serial};

            from = chunks[i].handle + 1;
            if (chunks[i].unsettled)
                err = mutation_doubt(cs->mutations, chunks[i].handle, &have, loop_now_ms());
        }
    }
    free(chunks);
    cs_unsettled_note(cs);
    return err;
}

enum gfs_err settle_init(struct chunkserver *cs)
{
    return loop_timer_init(&cs->settle.timer, cs->control.loop, timer_fired);
}

void settle_release(struct chunkserver *cs)
{
    loop_timer_release(&cs->settle.timer);
}

void settle_drop(struct chunkserver *cs)
{
    parked_check(cs, true);
}
