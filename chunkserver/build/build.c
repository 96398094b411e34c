/*
 * Serves one BUILD. Layer 6. Control thread, with jobs on storage threads.
 *
 *   plan -> READ the wanted cells (fetch.c) -> check CRCs, decode, plan    (storage thread)
 *              ^                                  |  nothing more is wanted
 *              +----------------------------------+-> compare (VERIFY), or make the pieces
 *        -> store them, in one mutation                                    (store)
 *        -> after the last slice: read back (storage thread), adopt        (store)
 *
 * A new replica that takes a single slice is adopted in the same commit as its data, and read back
 * afterwards: the first write to a coded chunk waits for it.
 *
 * The store checks versions when it commits, so a late request cannot damage a replica that has
 * moved on. Deletions and our mutations are both submitted on the control thread, so nothing of an
 * attempt is submitted after a deletion of its chunk.
 */
#include "build.h"

#include <assert.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include "fetch.h"
#include "slice.h"

/* The source bytes of the requests at once, separately for foreground and background. */
#define BUILD_LOAD_MAX_BYTES (128U << 20)
#define BUILD_LOAD_MIN_BYTES (2U << 20) /* of one request */
/* Below that of any write. All builds have it, so a lease round finds their replicas equal. */
#define BUILD_SERIAL (1ULL << 32)

_Static_assert(2 * (BUILD_LOAD_MAX_BYTES / BUILD_LOAD_MIN_BYTES) < ATTEMPTS_MAX,
               "an idle attempt can always be evicted");

struct cs_build {
    struct attempts attempts;
    uint32_t load_bytes[2]; /* by `background` */
};

struct build {
    struct storepool_job job; /* first */
    struct loop_task task;
    struct chunkserver *cs;
    struct rpc_request *request;
    const Gfs__BuildRequest *msg;

    /* A step runs on a storage thread or in the store. It sets err, and `next` follows it. */
    enum gfs_err (*work)(struct build *build);
    void (*next)(struct build *build);
    enum gfs_err err;
    char detail[80];
    uint64_t step_us; /* the request's age when the last step ended */

    bool wants; /* more cells */
    struct fetch fetch;
    struct slice slice;
    struct span built; /* of a VERIFY */
    struct store_build options;
    struct store_mutation mutation;
};

static bool is_verify(const Gfs__BuildRequest *msg)
{
    return msg->kind == GFS__BUILD_REQUEST__KIND__VERIFY;
}

static uint32_t load_bytes(const Gfs__BuildRequest *msg)
{
    uint32_t bytes = is_verify(msg) ? 2 * msg->length : msg->length;
    return bytes > BUILD_LOAD_MIN_BYTES ? bytes : BUILD_LOAD_MIN_BYTES;
}

static void build_end(struct build *take_build, enum gfs_err err)
{
    struct build *build = take_build;
    struct chunkserver *cs = build->cs;
    Gfs__BuildReply reply = GFS__BUILD_REPLY__INIT;

    cs->build->load_bytes[build->msg->background != 0] -= load_bytes(build->msg);
    if (build->slice.attempt != NULL) {
        attempt_give(build->slice.attempt, build->msg, err == GFS_OK);
    }
    if (build->mutation.handle != 0) {
        cs_chunk_changed(cs, build->mutation.handle);
    }
    if (err == GFS_OK) {
        reply.read_bytes = build->fetch.read_bytes;
        reply.stored_bytes = build->slice.stored_bytes;
        cs_reply(cs, build->request, &reply.base, NULL);
    } else {
        bool is_of_source = err == GFS_ERR_NO_REPLICA || build->fetch.err != GFS_OK;
        cs_reply_error(cs, build->request, err,
                       is_of_source ? build->fetch.failure : build->detail);
    }
    slice_release(&build->slice);
    span_release(&build->built);
    free(build);
}

/* ---- steps ---- */

/* Control thread. */
static void step_ended(struct loop_task *task)
{
    struct build *build = container_of(task, struct build, task);
    const struct attempt *attempt = build->slice.attempt;

    if (attempt != NULL && attempt->is_void) {
        build_end(build, GFS_ERR_NO_CHUNK);
    } else if (build->err != GFS_OK) {
        build_end(build, build->err);
    } else if (build->next == NULL) {
        build_end(build, GFS_OK);
    } else if (build->cs->closed) {
        build_end(build, GFS_ERR_STOPPING);
    } else if (loop_now_ms() >= build->request->deadline_ms) {
        build_end(build, GFS_ERR_TIMEOUT);
    } else {
        build->next(build);
    }
}

/* Any thread. */
static void step_end(struct build *build, enum rpc_spent spent, enum gfs_err err)
{
    uint64_t age_us = rpc_request_age_us(build->request);
    build->request->spent_us[spent] += (uint32_t)(age_us - build->step_us);
    build->step_us = age_us;
    build->err = err;
    build->task.fn = step_ended;
    loop_post(build->cs->control.loop, &build->task);
}

static void job_run(struct storepool_job *job)
{
    struct build *build = (struct build *)job;
    step_end(build, RPC_SPENT_STORE, build->work(build));
}

static void job_dropped(struct storepool_job *job)
{
    step_end((struct build *)job, RPC_SPENT_QUEUE, GFS_ERR_IO);
}

static void job_start(struct build *build, enum gfs_err (*work)(struct build *build),
                      void (*next)(struct build *build))
{
    build->work = work;
    build->next = next;
    build->job = (struct storepool_job){.fn = job_run,
                                        .dropped = job_dropped,
                                        .key = build->msg->handle,
                                        .background = build->msg->background};
    enum gfs_err err = storepool_submit(build->cs->pool, &build->job);
    if (err != GFS_OK) {
        build_end(build, err);
    }
}

static void mutation_done(struct store_mutation *mutation, enum gfs_err err)
{
    step_end(mutation->arg, RPC_SPENT_SYNC, err);
}

/* With build->options, and with or without the slice's pieces. */
static void mutation_start(struct build *build, bool has_pieces, void (*next)(struct build *build))
{
    build->next = next;
    build->mutation = (struct store_mutation){
        .op = STORE_OP_REPAIR,
        .build = &build->options,
        .handle = build->msg->handle,
        .version = build->msg->version,
        .family = build->msg->family,
        .serial = BUILD_SERIAL,
        .pieces = build->slice.pieces,
        .piece_count = has_pieces ? build->slice.piece_count : 0,
        .length_bytes = has_pieces ? build->slice.stored_bytes : 0,
        .done = mutation_done,
        .arg = build,
    };
    enum gfs_err err = store_submit(build->cs->store, &build->mutation);
    if (err != GFS_OK) {
        build_end(build, err);
    }
}

/* ---- storing ---- */

static void adopt(struct build *build)
{
    build->options.begins = false;
    build->options.adopts = true;
    mutation_start(build, false, NULL);
}

static enum gfs_err read_back(struct build *build)
{
    enum gfs_err err = slice_read_back(&build->slice);
    if (err != GFS_OK) {
        (void)snprintf(build->detail, sizeof(build->detail), "the result cannot be read back");
    }
    return err;
}

static void last_stored(struct build *build)
{
    job_start(build, read_back, build->options.adopts ? NULL : adopt);
}

static void pieces_store(struct build *build)
{
    const Gfs__BuildRequest *msg = build->msg;
    const struct attempt *attempt = build->slice.attempt;
    bool is_last = attempt != NULL && msg->last;

    build->options = (struct store_build){.kind = STORE_BUILD_FILL,
                                          .blocks = build->slice.blocks,
                                          .use_reserve = msg->use_reserve};
    if (attempt != NULL) {
        build->options.kind =
            msg->kind == GFS__BUILD_REQUEST__KIND__PART ? STORE_BUILD_PART : STORE_BUILD_REPLICA;
        build->options.begins = msg->first;
        build->options.length_bytes = is_last ? attempt->length_bytes : 0;
        build->options.adopts = is_last && msg->first && attempt->is_new;
    }
    mutation_start(build, true, is_last ? last_stored : NULL);
}

/* ---- reading ---- */

static enum gfs_err reads_plan(struct build *build)
{
    build->wants = false;
    enum gfs_err err = source_plan(&build->slice.source, &build->wants);
    if (err != GFS_OK || !is_verify(build->msg)) {
        return err;
    }
    return span_plan_all(&build->built, &build->wants);
}

static enum gfs_err built_verify(struct build *build)
{
    uint32_t part = 0;
    enum gfs_err err = span_verify(&build->built, build->slice.source.blocks, &part);
    if (err == GFS_ERR_CORRUPT) {
        (void)snprintf(build->detail, sizeof(build->detail), "part %u differs from the source",
                       part);
    }
    return err;
}

/* Storage thread. */
static enum gfs_err cells_process(struct build *build)
{
    enum gfs_err err = source_decode(&build->slice.source);
    if (err == GFS_OK) {
        err = span_decode(&build->built);
    }
    if (err == GFS_OK) {
        err = reads_plan(build);
    }
    if (err != GFS_OK || build->wants) {
        return err;
    }
    err = source_assemble(&build->slice.source);
    if (err != GFS_OK) {
        return err;
    }
    return is_verify(build->msg) ? built_verify(build) : slice_make_pieces(&build->slice);
}

static void cells_processed(struct build *build)
{
    if (build->wants) {
        fetch_run(&build->fetch);
    } else if (is_verify(build->msg)) {
        build_end(build, GFS_OK);
    } else {
        pieces_store(build);
    }
}

static void cells_arrived(struct build *build)
{
    job_start(build, cells_process, cells_processed);
}

static void fetch_done(struct fetch *fetch, enum gfs_err err)
{
    struct build *build = container_of(fetch, struct build, fetch);
    build->next = cells_arrived;
    step_end(build, RPC_SPENT_NETWORK, err);
}

static void fetch_init(struct build *build)
{
    struct fetch *fetch = &build->fetch;
    struct span *sets[] = {&build->slice.source.span, &build->built};

    fetch->cs = build->cs;
    fetch->deadline_ms = build->request->deadline_ms;
    fetch->background = build->msg->background;
    fetch->done = fetch_done;
    fetch->columns[fetch->column_count++] = &build->slice.source.replicas;
    for (size_t i = 0; i < sizeof(sets) / sizeof(sets[0]); i++) {
        for (uint32_t part = 0; part < code_parts(sets[i]->code); part++) {
            fetch->columns[fetch->column_count++] = &sets[i]->parts[part];
        }
    }
}

/* ---- the request ---- */

/* A truncation needs one, also on a full server. */
static bool is_empty_overlay(const Gfs__BuildRequest *msg)
{
    return msg->kind == GFS__BUILD_REQUEST__KIND__REPLICA && msg->length == 0 && msg->use_reserve;
}

static enum gfs_err build_begin(struct build *build)
{
    const Gfs__BuildRequest *msg = build->msg;
    enum gfs_err err = GFS_OK;

    build->slice.msg = msg;
    build->slice.store = build->cs->store;
    if (is_verify(msg)) {
        err = span_init(&build->built, msg->built, msg->offset, msg->offset + msg->length);
    } else if (!is_empty_overlay(msg) && !store_has_room(build->cs->store, msg->use_reserve)) {
        err = GFS_ERR_READ_ONLY;
    } else if (msg->kind != GFS__BUILD_REQUEST__KIND__FILL) {
        err = attempts_take(&build->cs->build->attempts, msg, &build->slice.attempt);
    }
    if (err == GFS_OK) {
        err = slice_init(&build->slice);
    }
    if (err != GFS_OK) {
        return err;
    }
    fetch_init(build);
    return reads_plan(build);
}

static void build_serve(struct chunkserver *cs, struct rpc_request *take_request)
{
    const Gfs__BuildRequest *msg = (const Gfs__BuildRequest *)take_request->msg;
    const char *flaw = slice_check(msg);
    uint32_t *load = &cs->build->load_bytes[msg->background != 0];

    if (flaw != NULL) {
        cs_reply_error(cs, take_request, GFS_ERR_INVAL, flaw);
        return;
    }
    if (*load + load_bytes(msg) > BUILD_LOAD_MAX_BYTES) {
        cs_reply_error(cs, take_request, GFS_ERR_BUSY, "too many builds at once");
        return;
    }
    struct build *build = calloc(1, sizeof(*build));
    if (build == NULL) {
        cs_reply_error(cs, take_request, GFS_ERR_NO_MEMORY, NULL);
        return;
    }
    *load += load_bytes(msg);
    build->cs = cs;
    build->request = take_request;
    build->msg = msg;
    enum gfs_err err = build_begin(build);
    if (err != GFS_OK) {
        build_end(build, err);
    } else if (build->wants) {
        fetch_run(&build->fetch);
    } else {
        cells_arrived(build);
    }
}

void build_forget(struct chunkserver *cs, uint64_t handle)
{
    attempts_forget(&cs->build->attempts, handle);
}

static enum gfs_err build_init(struct chunkserver *cs)
{
    cs->build = calloc(1, sizeof(*cs->build));
    return cs->build != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
}

static void build_drop(struct chunkserver *cs)
{
    if (cs->build != NULL) {
        attempts_release(&cs->build->attempts);
    }
    free(cs->build);
    cs->build = NULL;
}

static const struct cs_handler HANDLERS[] = {
    {.type = GFS_MSG_BUILD, .is_new_work = true, .serve = build_serve},
};

const struct cs_part build_part = {CS_HANDLERS(HANDLERS), .init = build_init, .drop = build_drop};
