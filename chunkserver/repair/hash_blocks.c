/*
 * HASH_BLOCKS: this replica's part in the master's comparison of replicas. Control thread, with one
 * background job on a storage thread.
 */
#include <stddef.h>
#include <stdlib.h>

#include "common/auth/auth.h"
#include "repair_inner.h"

#define HASH_BLOCKS_MAX 1024U

struct hash_job {
    struct storepool_job job; /* first */
    struct cs_step step;
    struct chunkserver *cs;
    struct rpc_request *request;
    struct store_chunk before;
    bool was_settled;
    struct store_digest digest;
};

static const Gfs__HashBlocksRequest *request_of(const struct hash_job *job)
{
    return (const Gfs__HashBlocksRequest *)job->request->msg;
}

static uint32_t range_bytes(const Gfs__HashBlocksRequest *msg)
{
    return msg->end - (msg->first_block << GFS_BLOCK_SHIFT);
}

static bool is_settled(const struct chunkserver *cs, const Gfs__HashBlocksRequest *msg)
{
    return mutation_can_read(cs->mutations, msg->handle, msg->first_block << GFS_BLOCK_SHIFT,
                             range_bytes(msg));
}

static bool has_changed(const struct hash_job *job)
{
    struct store_chunk now;

    return store_chunk_get(job->cs->store, job->before.handle, &now) != GFS_OK ||
           now.version != job->before.version || now.serial != job->before.serial;
}

static void hashed(struct loop_task *task)
{
    struct hash_job *job = container_of(task, struct hash_job, step.task);
    const Gfs__HashBlocksRequest *msg = request_of(job);
    Gfs__HashBlocksReply reply = GFS__HASH_BLOCKS_REPLY__INIT;

    if (job->step.err == GFS_ERR_CORRUPT) {
        cs_chunk_bad(job->cs, msg->handle);
    }
    if (job->step.err == GFS_OK && job->digest.chunk.length_bytes < msg->end) {
        job->step.err = GFS_ERR_SHORT;
    }
    if (job->step.err == GFS_OK) {
        reply.sha256s.data = job->digest.sha256s;
        reply.sha256s.len = (size_t)job->digest.count * AUTH_SHA256_BYTES;
        reply.serial = job->before.serial;
        reply.changing = !job->was_settled || !is_settled(job->cs, msg) || has_changed(job);
        reply.pause_ms = msg->background ? scrub_run_charge(job->cs, range_bytes(msg)) : 0;
        cs_reply(job->cs, job->request, &reply.base, NULL);
    } else {
        cs_reply_error(job->cs, job->request, job->step.err, NULL);
    }
    free(job->digest.crcs);
    free(job);
}

static void hash_end(struct hash_job *job, enum gfs_err err)
{
    cs_step_end(job->cs, &job->step, err, hashed);
}

static void hash_dropped(struct storepool_job *base)
{
    hash_end((struct hash_job *)base, GFS_ERR_IO);
}

/* Storage thread. */
static void hash_run(struct storepool_job *base)
{
    struct hash_job *job = (struct hash_job *)base;
    const Gfs__HashBlocksRequest *msg = request_of(job);
    const struct store_digest_query query = {.handle = msg->handle,
                                             .min_version = msg->version,
                                             .first_block = msg->first_block,
                                             .end_bytes = msg->end,
                                             .verify = true,
                                             .sha256 = true};

    if (loop_now_ms() >= job->request->deadline_ms) {
        hash_end(job, GFS_ERR_TIMEOUT);
        return;
    }
    hash_end(job, store_digest_by(job->cs->store, &query, &job->digest));
}

static enum gfs_err hash_begin(struct hash_job *job)
{
    const Gfs__HashBlocksRequest *msg = request_of(job);

    if ((uint64_t)msg->first_block << GFS_BLOCK_SHIFT >= msg->end ||
        range_bytes(msg) > HASH_BLOCKS_MAX * GFS_BLOCK_SIZE_BYTES) {
        return GFS_ERR_INVAL;
    }
    if (msg->background && job->cs->options->scrub_rate == 0) {
        return GFS_ERR_PERM;
    }
    enum gfs_err err = store_chunk_get(job->cs->store, msg->handle, &job->before);
    if (err != GFS_OK) {
        return err;
    }
    if (job->before.corrupt || job->before.incoming) {
        return job->before.corrupt ? GFS_ERR_CORRUPT : GFS_ERR_STALE_VERSION;
    }
    job->was_settled = is_settled(job->cs, msg);
    job->job = (struct storepool_job){.fn = hash_run,
                                      .dropped = hash_dropped,
                                      .key = msg->handle,
                                      .background = true};
    return storepool_submit(job->cs->pool, &job->job);
}

void hash_blocks_serve(struct chunkserver *cs, struct rpc_request *take_request)
{
    struct hash_job *job = calloc(1, sizeof *job);

    if (!job) {
        cs_reply_error(cs, take_request, GFS_ERR_NO_MEMORY, NULL);
        return;
    }
    job->cs = cs;
    job->request = take_request;
    enum gfs_err err = hash_begin(job);
    if (err != GFS_OK) {
        free(job);
        cs_reply_error(cs, take_request, err, NULL);
    }
}
