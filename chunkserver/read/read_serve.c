/*
 * read: from the store to the socket. Taken in on a net thread, read and checked on a storage
 * thread, sent by the net thread straight from the memory the store has pinned.
 */
#include <stddef.h>
#include <stdlib.h>

#include "chunk.pb-c.h"
#include "chunkserver/mutation/mutation.h"
#include "chunkserver/repair/repair.h"
#include "read.h"
#include "read_job.h"

static void read_release(void *arg)
{
    store_read_release(arg);
}

/* Takes ownership of request and read. */
static void read_answer(struct chunkserver *cs, struct rpc_request *request,
                        struct store_read *read)
{
    const struct store_read_info *info = store_read_info(read);
    Gfs__ReadReply reply = GFS__READ_REPLY__INIT;
    struct rpc_piece *pieces = calloc(info->piece_count, sizeof *pieces);
    uint32_t *crcs = calloc(info->piece_count, sizeof *crcs);
    struct rpc_payload payload = {pieces, info->piece_count, read_release, read};

    if (pieces && crcs) {
        for (size_t i = 0; i < info->piece_count; i++) {
            pieces[i].data = info->pieces[i].data;
            pieces[i].len_bytes = info->pieces[i].length_bytes;
            crcs[i] = info->pieces[i].crc;
        }
        reply.version = info->version;
        reply.chunk_length = info->chunk_length_bytes;
        reply.n_crcs = info->piece_count;
        reply.crcs = crcs;
        cs_reply(cs, request, &reply.base, &payload);
    } else {
        store_read_release(read);
        cs_reply_error(cs, request, GFS_ERR_NO_MEMORY, NULL);
    }
    free(pieces);
    free(crcs);
}

/* Takes the job. */
static void read_end(struct read_job *job, enum gfs_err err)
{
    if (err == GFS_OK) {
        read_answer(job->cs, job->request, job->read);
    } else {
        store_read_release(job->read);
        cs_reply_error(job->cs, job->request, err, NULL);
    }
    free(job);
}

static bool read_is_settled(const struct read_job *job)
{
    const Gfs__ReadRequest *msg = (const Gfs__ReadRequest *)job->request->msg;

    /* A replica that is brought up to date must see everything. */
    return job->request->peer_role == GFS_ROLE_CHUNKSERVER || msg->unsettled ||
           mutation_can_read(job->cs->mutations, msg->handle, msg->offset, msg->length);
}

static void read_park(struct read_job *job)
{
    struct chunkserver *cs = job->cs;
    const Gfs__ReadRequest *msg = (const Gfs__ReadRequest *)job->request->msg;
    uint64_t now_ms = loop_now_ms();
    bool leads = mutation_is_leased(cs->mutations, msg->handle, now_ms);

    job->until_ms = now_ms + (leads ? READ_PARK_PRIMARY_MS : READ_PARK_SECONDARY_MS);
    if (job->until_ms > job->request->deadline_ms)
        job->until_ms = job->request->deadline_ms;
    if (cs->settle.parked_count >= READ_PARKED_MAX || cs->closed || now_ms >= job->until_ms) {
        read_end(job, GFS_ERR_UNSETTLED);
        return;
    }
    job->is_settled = read_is_settled;
    job->end = read_end;
    settle_park(cs, job);
}

/*
 * Control thread. The data read may include mutations that are not on every replica. They are
 * marked unsettled before they become readable, so checking after the read is enough; those that
 * have settled since may be returned.
 */
static void read_gate(struct loop_task *task)
{
    struct read_job *job = container_of(task, struct read_job, task);

    if (read_is_settled(job))
        read_end(job, GFS_OK);
    else
        read_park(job);
}

/* Updates the disk's and the chunk's read statistics. */
static void read_note(struct read_job *job, enum gfs_err err, uint64_t took_us)
{
    struct cs_reads *reads = &job->cs->reads;
    const Gfs__ReadRequest *msg = (const Gfs__ReadRequest *)job->request->msg;

    if (err == GFS_ERR_IO)
        atomic_fetch_add(&reads->refused, 1);
    if (err != GFS_OK)
        return;
    atomic_fetch_add(&reads->count, 1);
    atomic_fetch_add(&reads->took_us, took_us);
    if (job->request->peer_role != GFS_ROLE_CLIENT)
        return;
    atomic_fetch_add(&reads->bytes, store_read_info(job->read)->length_bytes);
    pthread_mutex_lock(&reads->lock);
    heat_note(&reads->heat, msg->handle, msg->length, loop_now_ms());
    pthread_mutex_unlock(&reads->lock);
}

static void read_ahead(const struct read_job *job)
{
    struct cs_reads *reads = &job->cs->reads;
    const Gfs__ReadRequest *msg = (const Gfs__ReadRequest *)job->request->msg;
    uint32_t bytes;

    pthread_mutex_lock(&reads->lock);
    bytes = streams_note(&reads->streams, msg->handle, msg->offset, msg->length,
                         store_read_info(job->read)->chunk_length_bytes);
    pthread_mutex_unlock(&reads->lock);
    store_read_ahead(job->read, bytes);
}

static void read_run(struct storepool_job *base)
{
    struct read_job *job = (struct read_job *)base;
    struct chunkserver *cs = job->cs;
    const Gfs__ReadRequest *msg = (const Gfs__ReadRequest *)job->request->msg;
    enum gfs_err err = GFS_ERR_TIMEOUT;

    if (loop_now_ms() < job->request->deadline_ms) {
        uint64_t from_us = clock_now_us(), took_us;

        debug_delay_wait(cs->delay, msg->handle);
        err = (msg->salvage ? store_salvage : store_read)(cs->store, msg->handle, msg->version,
                                                          msg->offset, msg->length, &job->read);
        took_us = clock_now_us() - from_us;
        if (err == GFS_OK)
            err = rights_check_version(rights_who(cs->options->auth, job->request), job->request,
                                       store_read_info(job->read)->version);
        read_note(job, err, took_us);
        job->request->spent_us[RPC_SPENT_QUEUE] = (uint32_t)(from_us - job->queued_us);
        job->request->spent_us[RPC_SPENT_STORE] = (uint32_t)took_us;
    }
    if (err == GFS_OK && !msg->background)
        read_ahead(job);
    if (err == GFS_ERR_CORRUPT)
        cs_chunk_bad(cs, msg->handle);
    if (err != GFS_OK || atomic_load(&cs->unsettled) == 0) {
        read_end(job, err);
        return;
    }
    job->task.fn = read_gate;
    loop_post(cs->control.loop, &job->task);
}

static void read_dropped(struct storepool_job *base)
{
    read_end((struct read_job *)base, GFS_ERR_IO);
}

static void read_serve(struct chunkserver *cs, struct rpc_request *take_request)
{
    const Gfs__ReadRequest *msg = (const Gfs__ReadRequest *)take_request->msg;
    struct read_job *job;
    enum gfs_err err;

    if (msg->length == 0 || msg->length > GFS_READ_MAX_BYTES ||
        msg->offset > GFS_CHUNK_SIZE_MAX_BYTES - msg->length) {
        cs_reply_error(cs, take_request, GFS_ERR_INVAL, NULL);
        return;
    }
    job = calloc(1, sizeof *job);
    if (!job) {
        cs_reply_error(cs, take_request, GFS_ERR_NO_MEMORY, NULL);
        return;
    }
    job->job.fn = read_run;
    job->job.dropped = read_dropped;
    job->job.key = msg->handle;
    job->job.background = msg->background;
    job->cs = cs;
    job->request = take_request;
    job->queued_us = clock_now_us();
    err = storepool_submit(cs->pool, &job->job);
    if (err != GFS_OK) {
        free(job);
        cs_reply_error(cs, take_request, err, "too many reads are waiting");
    }
}

static const struct cs_handler handlers[] = {
    {.type = GFS_MSG_READ, .on_any_loop = true, .is_new_work = true, .serve = read_serve},
    {.type = GFS_MSG_SETTLE, .is_diskless = true, .serve = settle_serve},
};

const struct cs_part read_part = {CS_HANDLERS(handlers), .init = settle_init,
                                  .prepare = settle_doubt, .release = settle_release,
                                  .drop = settle_drop};
