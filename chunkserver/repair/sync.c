/*
 * sync: makes our replica of a chunk like another one's (decision 11). Control thread, with jobs on
 * storage threads.
 *
 *   SYNC_CHUNK -> DIGEST of the source, with its window   (rpc)
 *              -> our own digest                          (storage thread)
 *              -> SHA-256 of the blocks with equal CRCs, here and there            (pull.c)
 *              -> REPAIR without data: window entries that only one side has, as unknown (store)
 *              -> for each run of blocks that differ: READ from the source, REPAIR   (pull.c)
 *              -> REPAIR without data: the source's window entries                   (store)
 *              -> ADOPT: serial, length, whole again      (store) -> answer
 *
 * Nobody writes meanwhile: the version was raised and is not granted, and a lease would make us
 * refuse. Dying or failing anywhere leaves a replica that has some of the source's blocks and its
 * old serial: it is not made a member, and the next round compares again. The copied data may be
 * lost with the source, so the chunk is not readable until the version, or a later one, is granted.
 */
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "control.pb-c.h"
#include "digest.h"
#include "pull.h"
#include "repair_inner.h"

#define SYNC_MAX 16u /* at once */

struct sync {
    struct storepool_job job; /* first */
    struct cs_step step;
    struct store_mutation mutation;
    struct pull pull;
    struct chunkserver *cs;
    struct rpc_request *request;

    uint64_t serial;             /* the source's */
    struct store_append *window; /* to be taken over */
    size_t window_count;
    size_t window_next;
    size_t unknown_count; /* the first entries, which are stored before any block */
    bool has_blocks;
    struct clone_origin origin;
    uint8_t current[(GFS_CHUNK_SIZE_MAX_BYTES >> GFS_BLOCK_SHIFT) / 8]; /* see struct pull */
};

static void sync_step(struct sync *sync);

static const Gfs__SyncChunkRequest *request_of(const struct sync *sync)
{
    return (const Gfs__SyncChunkRequest *)sync->request->msg;
}

static void sync_end(struct sync *take_sync, enum gfs_err err)
{
    struct chunkserver *cs = take_sync->cs;

    cs->sync_count--;
    if (err == GFS_OK) {
        Gfs__SyncChunkReply reply = GFS__SYNC_CHUNK_REPLY__INIT;

        reply.length = take_sync->pull.length_bytes;
        reply.serial = take_sync->serial;
        reply.blocks_fetched = take_sync->pull.fetched;
        cs_chunk_changed(cs, request_of(take_sync)->handle);
        cs_reply(cs, take_sync->request, &reply.base, NULL);
    } else {
        cs_reply_error(cs, take_sync->request, err, NULL);
    }
    pull_release(&take_sync->pull);
    free(take_sync->window);
    free(take_sync);
}

/* ---- what the store does ---- */

static void mutation_end(struct loop_task *task)
{
    struct sync *sync = container_of(task, struct sync, step.task);

    if (sync->step.err != GFS_OK || sync->mutation.op == STORE_OP_ADOPT)
        sync_end(sync, sync->step.err);
    else
        sync_step(sync);
}

static void sync_submit(struct sync *sync, enum store_op op)
{
    struct store_mutation *mutation = &sync->mutation;
    enum gfs_err err;

    mutation->op = op;
    mutation->handle = request_of(sync)->handle;
    mutation->version = request_of(sync)->version;
    err = cs_step_submit(sync->cs, &sync->step, mutation, mutation_end);
    if (err != GFS_OK)
        sync_end(sync, err);
}

static void window_next(struct sync *sync)
{
    size_t end = sync->has_blocks ? sync->window_count : sync->unknown_count;
    size_t count = min_u64(end - sync->window_next, STORE_WINDOW_MAX);

    memset(&sync->mutation, 0, sizeof sync->mutation);
    sync->mutation.window = sync->window + sync->window_next;
    sync->mutation.window_count = count;
    sync->window_next += count;
    sync_submit(sync, STORE_OP_REPAIR);
}

static void sync_step(struct sync *sync)
{
    if (loop_now_ms() >= sync->request->deadline_ms || sync->cs->closed) {
        sync_end(sync, GFS_ERR_TIMEOUT);
        return;
    }
    if (mutation_is_leased(sync->cs->mutations, request_of(sync)->handle, loop_now_ms())) {
        sync_end(sync, GFS_ERR_STALE_VERSION); /* the master has gone on */
        return;
    }
    if (!sync->has_blocks && sync->window_next == sync->unknown_count) {
        pull_run(&sync->pull);
    } else if (sync->window_next < sync->window_count) {
        window_next(sync);
    } else {
        memset(&sync->mutation, 0, sizeof sync->mutation);
        sync->mutation.serial = sync->serial;
        sync->mutation.length_bytes = sync->pull.length_bytes;
        sync_submit(sync, STORE_OP_ADOPT);
    }
}

static void pulled(struct pull *pull, enum gfs_err err)
{
    struct sync *sync = container_of(pull, struct sync, pull);

    sync->has_blocks = true;
    if (err != GFS_OK)
        sync_end(sync, err);
    else
        sync_step(sync);
}

/* ---- the comparison ---- */

static void compared(struct loop_task *task)
{
    struct sync *sync = container_of(task, struct sync, step.task);
    struct chunkserver *cs = sync->cs;
    const struct mutation_have have = {.exists = true,
                                       .version = sync->pull.ours.chunk.version,
                                       .length_bytes = sync->pull.ours.chunk.length_bytes,
                                       .serial = sync->pull.ours.chunk.serial};

    if (sync->step.err == GFS_OK && have.version != request_of(sync)->version)
        sync->step.err = GFS_ERR_STALE_VERSION;
    if (sync->step.err == GFS_OK)
        sync->step.err =
            mutation_mixed(cs->mutations, request_of(sync)->handle, &have, loop_now_ms());
    cs_unsettled_note(cs);
    if (sync->pull.ours.chunk.incoming) {
        sync->pull.current = sync->current;
    }
    if (sync->step.err != GFS_OK)
        sync_end(sync, sync->step.err);
    else
        sync_step(sync);
}

/* The order in which store_window returns entries. */
static int window_order(const void *a, const void *b)
{
    const struct store_append *left = a, *right = b;

    if (left->producer != right->producer)
        return left->producer < right->producer ? -1 : 1;
    return left->sequence < right->sequence ? -1 : left->sequence > right->sequence;
}

/* Adds the entries of `from` that `other` lacks, with length 0, which means unknown. */
static struct store_append *add_unknown(struct store_append *end, const struct store_append *from,
                                        size_t count, const struct store_append *other,
                                        size_t other_count)
{
    for (size_t i = 0; i < count; i++) {
        if (other_count == 0 ||
            !bsearch(&from[i], other, other_count, sizeof *other, window_order)) {
            *end = from[i];
            end->offset_bytes = end->length_bytes = 0;
            end++;
        }
    }
    return end;
}

/*
 * An append or write that only one side has was never acknowledged. (If we were ahead, we are
 * corrupt.) If the sync stops halfway, we may or may not have its bytes, and can still become the
 * source of the next round. A retry must then be neither applied nor confirmed. An incoming replica
 * is never a source.
 */
static enum gfs_err window_unknow(struct sync *sync)
{
    struct store_append *ours;
    size_t count, theirs = sync->window_count;
    enum gfs_err err = store_window(sync->cs->store, request_of(sync)->handle, &ours, &count);

    if (err != GFS_OK) {
        return err;
    }
    struct store_append *all = malloc((count + 2 * theirs + 1) * sizeof *all);
    if (all == NULL) {
        free(ours);
        return GFS_ERR_NO_MEMORY;
    }
    struct store_append *end = add_unknown(all, ours, count, sync->window, theirs);
    if (!sync->pull.ours.chunk.incoming) {
        end = add_unknown(end, sync->window, theirs, ours, count);
    }
    if (theirs > 0) {
        memcpy(end, sync->window, theirs * sizeof *all);
    }
    free(ours);
    free(sync->window);
    sync->window = all;
    sync->unknown_count = (size_t)(end - all);
    sync->window_count = sync->unknown_count + theirs;
    return GFS_OK;
}

/* Storage thread. */
static void compare(struct storepool_job *job)
{
    struct sync *sync = (struct sync *)job;
    enum gfs_err err = pull_compare(&sync->pull);

    if (err == GFS_OK)
        err = window_unknow(sync);
    cs_step_end(sync->cs, &sync->step, err, compared);
}

static enum gfs_err window_take(struct sync *sync, const struct buf *payload)
{
    size_t count = payload ? payload->len_bytes / DIGEST_WINDOW_ENTRY_BYTES : 0;

    if (count > GFS_APPEND_ENTRIES_MAX)
        return GFS_ERR_PROTO;
    if (count == 0)
        return GFS_OK;
    sync->window = malloc(count * sizeof *sync->window);
    if (!sync->window)
        return GFS_ERR_NO_MEMORY;
    for (size_t i = 0; i < count; i++)
        digest_window_get(payload->data + i * DIGEST_WINDOW_ENTRY_BYTES, &sync->window[i]);
    sync->window_count = count;
    return GFS_OK;
}

/* A copied block is current if the source has every write that the copy may have seen, and no write
 * since the copy began has touched the block. */
static void note_current_blocks(struct sync *sync, const Gfs__DigestReply *source)
{
    const struct clone_origin *origin = &sync->origin;

    if (origin->version == 0 || origin->version != request_of(sync)->from_version ||
        source->serial < origin->last_serial) {
        return;
    }
    for (uint32_t i = 0; i < origin->blocks && i < sync->pull.count; i++) {
        uint8_t bit = (uint8_t)(1u << i % 8);

        if (source->serial == origin->first_serial ||
            (i / 8 < source->unchanged.len && (source->unchanged.data[i / 8] & bit))) {
            sync->current[i / 8] |= bit;
        }
    }
}

static enum gfs_err source_take(struct sync *sync, const struct rpc_answer *answer)
{
    const Gfs__DigestReply *reply = (const Gfs__DigestReply *)answer->msg;
    enum gfs_err err;

    if (reply->version != request_of(sync)->version || reply->corrupt || reply->incoming)
        return GFS_ERR_STALE_VERSION;
    if (reply->serial >> 32 > reply->version)
        return GFS_ERR_PROTO;
    err = pull_take(&sync->pull, 0, 0, reply);
    if (err != GFS_OK)
        return err;
    sync->serial = reply->serial;
    note_current_blocks(sync, reply);
    return window_take(sync, answer->payload);
}

static void source_digest(void *arg, const struct rpc_answer *answer)
{
    struct sync *sync = arg;
    enum gfs_err err = answer->err == GFS_OK ? source_take(sync, answer) : answer->err;

    if (err == GFS_OK) {
        sync->job.fn = compare;
        sync->job.key = request_of(sync)->handle;
        err = storepool_submit(sync->cs->pool, &sync->job);
    }
    if (err != GFS_OK)
        sync_end(sync, err);
}

static enum gfs_err sync_check(struct chunkserver *cs, const Gfs__SyncChunkRequest *msg)
{
    struct store_chunk chunk;

    if (msg->handle == 0 || msg->version == 0 || msg->source[0] == 0 ||
        strlen(msg->source) >= ADDR_TEXT_MAX_BYTES)
        return GFS_ERR_INVAL;
    if (cs->sync_count >= SYNC_MAX)
        return GFS_ERR_BUSY;
    if (store_chunk_get(cs->store, msg->handle, &chunk) != GFS_OK)
        return GFS_ERR_NO_CHUNK;
    if (chunk.version != msg->version ||
        mutation_is_leased(cs->mutations, msg->handle, loop_now_ms()))
        return GFS_ERR_STALE_VERSION;
    return GFS_OK;
}

void sync_serve(struct chunkserver *cs, struct rpc_request *take_request)
{
    const Gfs__SyncChunkRequest *in = (const Gfs__SyncChunkRequest *)take_request->msg;
    Gfs__DigestRequest msg = GFS__DIGEST_REQUEST__INIT;
    enum gfs_err err = sync_check(cs, in);
    struct sync *sync = err == GFS_OK ? calloc(1, sizeof *sync) : NULL;

    if (!sync) {
        cs_reply_error(cs, take_request, err != GFS_OK ? err : GFS_ERR_NO_MEMORY, NULL);
        return;
    }
    sync->cs = cs;
    sync->request = take_request;
    sync->pull = (struct pull){.cs = cs,
                               .handle = in->handle,
                               .version = in->version,
                               .source = in->source,
                               .source_host = in->source_host,
                               .token = in->token,
                               .deadline_ms = take_request->deadline_ms,
                               .budget_bytes = UINT64_MAX,
                               .stands_still = true,
                               .done = pulled};
    sync->origin = clone_take_origin(cs, in->handle);
    cs->sync_count++;
    msg.window = true;
    msg.holes = true;
    msg.unchanged_since = sync->origin.first_serial;
    pull_ask_digest(&sync->pull, &msg, source_digest, sync);
}
