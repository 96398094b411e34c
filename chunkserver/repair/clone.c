/*
 * clone: builds a new replica here, one slice per request from the master. Control thread, with
 * jobs on storage threads.
 *
 *   CLONE_CHUNK -> RECEIVE: our replica is incoming, made of a relative's blocks, if any   (store)
 *      -> DIGEST of some blocks of the source  (rpc)    <--+
 *      -> our own digest of these      (storage thread)    |  until max_bytes are fetched, the
 *      -> what differs: READ, REPAIR          (pull.c)     |  source's end is reached, or the call
 *      -> what is here is read again   (storage thread) ---+  has taken long
 *      -> answer
 *
 * The source is still written meanwhile, so copied blocks may go stale. The result is only a base
 * for a round's SYNC_CHUNK (sync.c), which fetches the differences; only its ADOPT makes the
 * replica good. So no state has to be durable: `places` only avoids comparing blocks twice, and
 * after a restart we begin at the first block again, fetching nothing twice. A clone may be
 * abandoned at any time: the master deletes the replica, or forgets it.
 *
 * The round need not read and hash blocks that nobody has changed. A replica's bytes change only
 * with its serial, or in a round, which first raises its version. So a place records the source's
 * version and serials, before every range and after every slice (decision 89).
 */
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "control.pb-c.h"
#include "pull.h"
#include "repair_inner.h"

#define CLONE_MAX              16u /* at once */
#define CLONE_PLACES_MAX       64u
#define CLONE_RANGE_BLOCKS     64u
#define CLONE_RANGE_MIN_BLOCKS 4u
#define CLONE_SLICE_BYTES      (4u << 20)
#define CLONE_SLICE_MS         2000u

/* How far the copy of a chunk is. */
struct clone_place {
    uint64_t handle; /* 0: free */
    uint32_t block;
    uint64_t used_ms;
    bool busy; /* a slice is under way */
    struct clone_origin origin;
};

struct cs_clone {
    struct clone_place places[CLONE_PLACES_MAX];
    uint32_t running;
};

struct clone {
    struct storepool_job job; /* first */
    struct cs_step step;
    struct store_mutation mutation;
    struct pull pull;
    struct chunkserver *cs;
    struct rpc_request *request;
    struct clone_place *place;
    uint64_t end_ms; /* of this slice */
    uint32_t range_blocks;
};

static const Gfs__CloneChunkRequest *request_of(const struct clone *clone)
{
    return (const Gfs__CloneChunkRequest *)clone->request->msg;
}

/* ---- places ---- */

/* NULL: this chunk already has a slice under way, or too many clones are running. */
static struct clone_place *place_take(struct cs_clone *clones, uint64_t handle)
{
    struct clone_place *best = NULL;

    for (size_t i = 0; i < CLONE_PLACES_MAX; i++) {
        struct clone_place *place = &clones->places[i];

        if (place->handle == handle) {
            best = place;
            break;
        }
        if (!place->busy && (!best || place->used_ms < best->used_ms))
            best = place;
    }
    if (!best || best->busy || clones->running >= CLONE_MAX)
        return NULL;
    if (best->handle != handle)
        *best = (struct clone_place){.handle = handle};
    best->busy = true;
    best->used_ms = loop_now_ms();
    clones->running++;
    return best;
}

static void place_give(struct cs_clone *clones, struct clone_place *place)
{
    place->busy = false;
    place->used_ms = loop_now_ms();
    clones->running--;
}

/* A version above the master's belongs to an unfinished round, which may be changing the source. */
static void origin_note(struct clone_origin *origin, uint32_t master_version,
                        const Gfs__DigestReply *source)
{
    if (source->version != master_version || source->version != origin->version) {
        origin->version = 0;
    }
    origin->first_serial = min_u64(origin->first_serial, source->serial);
    origin->last_serial = max_u64(origin->last_serial, source->serial);
}

struct clone_origin clone_take_origin(struct chunkserver *cs, uint64_t handle)
{
    struct clone_origin origin = {0};

    for (size_t i = 0; i < CLONE_PLACES_MAX; i++) {
        struct clone_place *place = &cs->clone->places[i];

        if (place->handle != handle) {
            continue;
        }
        if (!place->busy) {
            origin = place->origin;
            origin.blocks = place->block;
        }
        place->origin.version = 0;
    }
    return origin;
}

/* ---- one slice ---- */

static void clone_free(struct clone *take_clone)
{
    place_give(take_clone->cs->clone, take_clone->place);
    pull_release(&take_clone->pull);
    free(take_clone);
}

static void clone_fail(struct clone *take_clone, enum gfs_err err, const char *detail)
{
    take_clone->place->origin.version = 0;
    cs_reply_error(take_clone->cs, take_clone->request, err, detail);
    clone_free(take_clone);
}

static void clone_end(struct clone *take_clone)
{
    Gfs__CloneChunkReply reply = GFS__CLONE_CHUNK_REPLY__INIT;
    uint64_t length_bytes = take_clone->pull.length_bytes;

    reply.bytes_copied = take_clone->pull.fetched_bytes;
    reply.blocks_total = (uint32_t)((length_bytes + GFS_BLOCK_SIZE_BYTES - 1) >> GFS_BLOCK_SHIFT);
    reply.blocks_done = min_u64(take_clone->place->block, reply.blocks_total);
    reply.done = reply.blocks_done == reply.blocks_total;
    cs_reply(take_clone->cs, take_clone->request, &reply.base, NULL);
    clone_free(take_clone);
}

static void source_ask(struct clone *clone, uint32_t first_block, uint32_t count,
                       void (*done)(void *arg, const struct rpc_answer *answer))
{
    Gfs__DigestRequest msg = GFS__DIGEST_REQUEST__INIT;

    msg.first_block = first_block;
    msg.count = count;
    msg.holes = true;
    pull_ask_digest(&clone->pull, &msg, done, clone);
}

static void source_rechecked(void *arg, const struct rpc_answer *answer)
{
    struct clone *clone = arg;

    if (answer->err == GFS_OK) {
        origin_note(&clone->place->origin, clone->pull.version,
                    (const Gfs__DigestReply *)answer->msg);
    } else {
        clone->place->origin.version = 0;
    }
    clone_end(clone);
}

static void slice_end(struct clone *clone)
{
    if (clone->place->origin.version == 0) {
        clone_end(clone);
        return;
    }
    source_ask(clone, GFS_CHUNK_SIZE_MAX_BYTES >> GFS_BLOCK_SHIFT, 1,
               source_rechecked); /* no blocks */
}

static void range_ask(struct clone *clone);

static void job_dropped(struct storepool_job *job)
{
    clone_fail((struct clone *)job, GFS_ERR_IO, "the disk does not answer");
}

static void proved(struct loop_task *task)
{
    struct clone *clone = container_of(task, struct clone, step.task);
    const struct pull *pull = &clone->pull;
    uint64_t total = ((uint64_t)pull->length_bytes + GFS_BLOCK_SIZE_BYTES - 1) >> GFS_BLOCK_SHIFT;

    if (clone->step.err != GFS_OK) {
        clone_fail(clone, clone->step.err, "the copy cannot be read back");
        return;
    }
    clone->place->block = pull->block;
    if (pull->block >= total || pull->fetched_bytes >= pull->budget_bytes ||
        loop_now_ms() >= clone->end_ms)
        slice_end(clone);
    else
        range_ask(clone);
}

/* Storage thread. The round may compare only headers, so verify the data itself here. */
static void prove(struct storepool_job *job)
{
    struct clone *clone = (struct clone *)job;
    const struct pull *pull = &clone->pull;
    struct store_digest digest = {0};

    enum gfs_err err = store_digest(clone->cs->store, pull->handle, 0, pull->first_block,
                                    pull->block - pull->first_block, true, &digest);
    free(digest.crcs);
    cs_step_end(clone->cs, &clone->step, err, proved);
}

static void on_storage_thread(struct clone *clone, void (*fn)(struct storepool_job *job))
{
    enum gfs_err err;

    clone->job.fn = fn;
    clone->job.dropped = job_dropped;
    clone->job.key = clone->pull.handle;
    clone->job.background = true;
    err = storepool_submit(clone->cs->pool, &clone->job);
    if (err != GFS_OK)
        clone_fail(clone, err, "too many reads are waiting");
}

static void pulled(struct pull *pull, enum gfs_err err)
{
    struct clone *clone = container_of(pull, struct clone, pull);

    clone->step.err = GFS_OK;
    if (err != GFS_OK)
        clone_fail(clone, err, "in transit from the source");
    else if (pull->block > pull->first_block)
        on_storage_thread(clone, prove);
    else
        proved(&clone->step.task);
}

static void compared(struct loop_task *task)
{
    struct clone *clone = container_of(task, struct clone, step.task);

    if (clone->step.err != GFS_OK)
        clone_fail(clone, clone->step.err, NULL);
    else
        pull_run(&clone->pull);
}

/* Storage thread. */
static void compare(struct storepool_job *job)
{
    struct clone *clone = (struct clone *)job;

    cs_step_end(clone->cs, &clone->step, pull_compare(&clone->pull), compared);
}

static enum gfs_err range_take(struct clone *clone, const struct rpc_answer *answer)
{
    const Gfs__DigestReply *reply = (const Gfs__DigestReply *)answer->msg;

    if (answer->err != GFS_OK)
        return answer->err;
    if (reply->version < request_of(clone)->version || reply->corrupt || reply->incoming)
        return GFS_ERR_STALE_VERSION;
    if (clone->place->block == 0) {
        clone->place->origin =
            (struct clone_origin){.version = reply->version, .first_serial = reply->serial};
    }
    origin_note(&clone->place->origin, clone->pull.version, reply);
    return pull_take(&clone->pull, clone->place->block, clone->range_blocks, reply);
}

static void range_told(void *arg, const struct rpc_answer *answer)
{
    struct clone *clone = arg;
    enum gfs_err err = range_take(clone, answer);

    if (err != GFS_OK) {
        clone_fail(clone, err, "the source no longer has a valid replica");
        return;
    }
    on_storage_thread(clone, compare);
}

/* The source may read all blocks of a digest, so ask for little more than the budget allows. */
static uint32_t range_blocks(const struct clone *clone)
{
    uint64_t left = clone->pull.budget_bytes - clone->pull.fetched_bytes;
    uint64_t blocks = left / GFS_BLOCK_SIZE_BYTES + CLONE_RANGE_MIN_BLOCKS;

    return blocks < CLONE_RANGE_BLOCKS ? (uint32_t)blocks : CLONE_RANGE_BLOCKS;
}

static void range_ask(struct clone *clone)
{
    clone->range_blocks = range_blocks(clone);
    source_ask(clone, clone->place->block, clone->range_blocks, range_told);
}

/* ---- the replica ---- */

static void received(struct loop_task *task);

static void receive(struct clone *clone, uint64_t relative)
{
    struct store_mutation *mutation = &clone->mutation;
    enum gfs_err err;

    memset(mutation, 0, sizeof *mutation);
    mutation->op = STORE_OP_RECEIVE;
    mutation->handle = clone->pull.handle;
    mutation->version = clone->pull.version;
    mutation->source = relative;
    mutation->family = request_of(clone)->family;
    err = cs_step_submit(clone->cs, &clone->step, mutation, received);
    if (err != GFS_OK)
        clone_fail(clone, err, NULL);
}

static void received(struct loop_task *task)
{
    struct clone *clone = container_of(task, struct clone, step.task);

    cs_chunk_changed(clone->cs, clone->pull.handle);
    if (clone->step.err == GFS_OK)
        range_ask(clone);
    else if (clone->mutation.source != 0 && clone->step.err != GFS_ERR_IO)
        receive(clone, 0); /* the relative is gone, or is too much for one copy */
    else
        clone_fail(clone, clone->step.err, NULL);
}

static void clone_begin(struct clone *clone)
{
    const Gfs__CloneChunkRequest *msg = request_of(clone);
    struct store_chunk chunk;
    enum gfs_err err = store_chunk_get(clone->cs->store, clone->pull.handle, &chunk);

    if (err == GFS_OK && chunk.incoming) {
        range_ask(clone);
        return;
    }
    clone->place->block = 0;
    receive(clone, err == GFS_OK ? 0 : store_relative(clone->cs->store, msg->family, msg->handle));
}

static enum gfs_err clone_check(struct chunkserver *cs, const Gfs__CloneChunkRequest *msg)
{
    struct store_chunk chunk;

    if (msg->handle == 0 || msg->version == 0 || msg->source[0] == 0 ||
        strlen(msg->source) >= ADDR_TEXT_MAX_BYTES)
        return GFS_ERR_INVAL;
    if (mutation_is_leased(cs->mutations, msg->handle, loop_now_ms()))
        return GFS_ERR_EXISTS;
    if (store_chunk_get(cs->store, msg->handle, &chunk) == GFS_OK && !chunk.incoming &&
        !chunk.corrupt && chunk.version >= msg->version)
        return GFS_ERR_EXISTS;
    return GFS_OK;
}

void clone_serve(struct chunkserver *cs, struct rpc_request *take_request)
{
    const Gfs__CloneChunkRequest *msg = (const Gfs__CloneChunkRequest *)take_request->msg;
    enum gfs_err err = clone_check(cs, msg);
    struct clone_place *place = NULL;
    struct clone *clone = NULL;

    if (err == GFS_OK)
        place = place_take(cs->clone, msg->handle);
    if (place)
        clone = calloc(1, sizeof *clone);
    if (!clone) {
        if (place)
            place_give(cs->clone, place);
        if (err == GFS_OK)
            err = place ? GFS_ERR_NO_MEMORY : GFS_ERR_BUSY;
        cs_reply_error(cs, take_request, err, NULL);
        return;
    }
    clone->cs = cs;
    clone->request = take_request;
    clone->place = place;
    clone->end_ms = loop_now_ms() + CLONE_SLICE_MS;
    clone->pull = (struct pull){.cs = cs,
                                .handle = msg->handle,
                                .version = msg->version,
                                .source = msg->source,
                                .source_host = msg->source_host,
                                .token = msg->token,
                                .deadline_ms = take_request->deadline_ms,
                                .budget_bytes = msg->max_bytes ? msg->max_bytes : CLONE_SLICE_BYTES,
                                .background = true,
                                .done = pulled};
    clone_begin(clone);
}

enum gfs_err clone_init(struct chunkserver *cs)
{
    cs->clone = calloc(1, sizeof *cs->clone);
    return cs->clone ? GFS_OK : GFS_ERR_NO_MEMORY;
}

void clone_drop(struct chunkserver *cs)
{
    free(cs->clone);
    cs->clone = NULL;
}
