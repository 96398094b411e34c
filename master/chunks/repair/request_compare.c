/*
 * COMPARE: one step of master/chunks/compare for one chunk, for gfsctl or for a chunkserver's
 * scrubber. The caller repeats the request and keeps the pauses, so the master needs no timer. A
 * comparison that a caller abandons stays in the table until its place is needed.
 *
 * A comparison is valid only while the chunk keeps its version, its replicas and its committed
 * bytes. If a majority contradicts some replicas, a round synchronizes them from the majority, as
 * it does with corrupt ones. Nothing is marked or deleted before that round has fenced the writers,
 * and it fails if no replica of the majority takes part.
 *
 * Of a coded chunk, the data parts are compared with what the parity parts decode to.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "master/chunks/compare/compare.h"
#include "master/chunks/lease/lease_module.h"
#include "master/cluster/servers/servers_module.h"
#include "repair_module.h"
#include "service_build.h"

#define JOBS_MAX        8192U
#define HASH_TIMEOUT_MS 10000U
#define RETRY_PAUSE_MS  10U
#define ROUND_PAUSE_MS  100U

_Static_assert(COMPARE_DIGEST_BYTES == AUTH_SHA256_BYTES, "replicas are compared by SHA-256");

struct job {
    uint64_t key; /* handle * 2 + background */
    uint32_t version;
    uint16_t cuts;
    uint64_t first_part;     /* of a coded chunk */
    uint32_t verified_bytes; /* likewise */
    bool is_stepping;
    struct compare compare;
    UT_hash_handle hh;
};

struct service_compares {
    struct job *jobs; /* the least recently used first */
    struct compare_totals totals;
};

struct hash_call {
    struct loop_task task; /* first */
    struct step *step;
    struct compare_answer *answer;
    uint32_t pause_ms;
};

/* One request, in its op's memory. */
struct step {
    struct op *op;
    struct job *job;
    Gfs__CompareReply *reply;
    size_t digest_bytes; /* of each answer */
    uint32_t pending;
    struct compare_answer *answers;
    struct hash_call calls[LAYOUT_SERVERS_MAX];
};

static bool is_background(const struct op *op)
{
    return op->request->peer_role == GFS_ROLE_CHUNKSERVER;
}

static const char *addr_of(const struct service *service, const struct compare_replica *replica)
{
    return registry_get(service_registry(service), replica->slot)->addr;
}

/* ---- jobs ---- */

static void job_free(struct service *service, struct job *take_job)
{
    HASH_DEL(module_compare(service)->jobs, take_job);
    free(take_job);
}

/* NULL: it is in use, or memory is out. */
static struct job *job_take(struct service *service, uint64_t key)
{
    struct service_compares *self = module_compare(service);
    struct job *job = NULL;
    HASH_FIND(hh, self->jobs, &key, sizeof(key), job);
    if (job == NULL && HASH_COUNT(self->jobs) >= JOBS_MAX) {
        job = self->jobs;
    }
    if (job != NULL && job->is_stepping) {
        return NULL;
    }
    if (job != NULL) {
        HASH_DEL(self->jobs, job);
    } else if ((job = calloc(1, sizeof(*job))) == NULL) {
        return NULL;
    }
    if (job->key != key) {
        *job = (struct job){.key = key};
    }
    job->is_stepping = true;
    HASH_ADD(hh, self->jobs, key, sizeof(job->key), job);
    return job;
}

static void job_begin(const struct service *service, struct job *job, const struct chunk *chunk)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    struct compare *compare = &job->compare;
    job->version = chunk->version;
    job->cuts = chunk->cuts;
    compare_begin(compare, chunk->length_bytes);
    if (chunk->length_bytes == 0) {
        return;
    }
    for (uint32_t i = 0; i < chunk->location_count && compare->count < LAYOUT_SERVERS_MAX; i++) {
        struct chunk_location location = chunk_location(map, chunk, i);
        if (location.state == CHUNK_LOCATION_OK) {
            bool is_up = registry_is_up(service_registry(service), location.server);
            compare_add(compare, location.server, is_up ? GFS_OK : GFS_ERR_CONN);
        }
    }
    compare->lacks_replica =
        compare->count == 0 || (compare->count < chunk_copies(chunk) &&
                                registry_has_unreported(service_registry(service)));
}

static bool job_is_valid(const struct service *service, const struct job *job,
                         const struct chunk *chunk)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    const struct compare *compare = &job->compare;
    if (chunk->version != job->version || chunk->cuts != job->cuts ||
        chunk->length_bytes < compare->length_bytes ||
        lease_is_moving(service_leases(service), chunk->handle)) {
        return false;
    }
    uint32_t good = 0;
    for (uint8_t i = 0; i < compare->count; i++) {
        enum chunk_location_state state = CHUNK_LOCATION_STALE;
        if (chunk_find_location(map, chunk, compare->replicas[i].slot, &state) &&
            state == CHUNK_LOCATION_OK) {
            good++;
        } else if (compare->replicas[i].err == GFS_OK) {
            return false;
        }
    }
    return compare->length_bytes == 0 ||
           good == chunk_count_locations(map, chunk, CHUNK_LOCATION_OK);
}

/* ---- replies ---- */

static void fill_replicas(const struct step *step)
{
    const struct compare *compare = &step->job->compare;
    Gfs__ComparedReplica **items =
        op_make_list(step->op, &gfs__compared_replica__descriptor, compare->count);
    for (uint8_t i = 0; items != NULL && i < compare->count; i++) {
        const char *addr = addr_of(step->op->service, &compare->replicas[i]);
        items[i]->addr = op_copy_text(step->op, addr);
        items[i]->content = compare->replicas[i].content;
        items[i]->err = compare->replicas[i].err;
        step->reply->n_replicas++;
    }
    step->reply->replicas = items;
}

static void step_end(const struct step *step, Gfs__CompareReply__Result result)
{
    step->reply->result = result;
    if (result == GFS__COMPARE_REPLY__RESULT__UNFINISHED) {
        step->job->is_stepping = false;
    } else {
        fill_replicas(step);
        job_free(step->op->service, step->job);
    }
    op_finish(step->op);
}

static void step_fail(const struct step *step, enum gfs_err err)
{
    job_free(step->op->service, step->job);
    op_fail(step->op, err, 0, NULL);
}

/* ---- the verdict ---- */

static void end_with_conflict(const struct step *step)
{
    struct service *service = step->op->service;
    const struct compare *compare = &step->job->compare;
    module_compare(service)->totals.conflicts++;
    voters_note_conflict(module_voters(service), step->op->handle, compare);
    for (uint8_t i = 0; i < compare->count; i++) {
        if (compare->replicas[i].err == GFS_OK) {
            service_event(
                service, EVENT_REPLICAS_DIFFER,
                "handle=%016llx addr=%s content=%c hint=\"gfsctl why HANDLE names the file\"",
                (unsigned long long)step->op->handle, addr_of(service, &compare->replicas[i]),
                'A' + compare->replicas[i].content);
        }
    }
    step_end(step, GFS__COMPARE_REPLY__RESULT__DIFFERENT);
}

/* An outvoted replica that the round left out is stale now, and repair replaces it. */
static void repair_ended(struct op *op, enum gfs_err err, const struct lease_grant *grant)
{
    const struct step *step = op->state;
    const struct compare *compare = &step->job->compare;
    if (err == GFS_ERR_STALE_HANDLE || err == GFS_ERR_STOPPING) {
        step_fail(step, err);
        return;
    }
    if (err != GFS_OK) {
        end_with_conflict(step);
        return;
    }
    for (uint8_t i = 0; i < compare->count; i++) {
        if (compare_is_outvoted(compare, i)) {
            module_compare(op->service)->totals.outvoted++;
            service_event(op->service, EVENT_REPLICA_OUTVOTED, "handle=%016llx addr=%s version=%u",
                          (unsigned long long)op->handle,
                          addr_of(op->service, &compare->replicas[i]), grant->version);
        }
    }
    voters_forget(module_voters(op->service), op->handle);
    step_end(step, GFS__COMPARE_REPLY__RESULT__REPAIRED);
}

static void repair_begin(struct step *step, const struct chunk *chunk)
{
    struct service *service = step->op->service;
    const struct compare *compare = &step->job->compare;
    struct lease_chunk state;
    struct journal_stall stall;
    service_lease_chunk(service, chunk, NULL, 0, &state);
    for (uint8_t member = 0; member < state.count; member++) {
        for (uint8_t i = 0; i < compare->count; i++) {
            if (compare->replicas[i].slot == state.replicas[member] &&
                compare_is_outvoted(compare, i)) {
                state.bad |= (uint16_t)(1U << member);
            }
        }
    }
    step->op->state = step;
    step->op->leased = repair_ended;
    /* A chunk cannot be read while its new version waits for the journal. */
    if (journal_stalled(service_journal(service), &stall) ||
        lease_ask(service_leases(service), &state, chunk->version, &step->op->waiter,
                  loop_now_ms()) != GFS_OK) {
        end_with_conflict(step);
        return;
    }
    service_run_effects(service);
}

static void conclude(struct step *step, const struct chunk *chunk)
{
    struct voters *voters = module_voters(step->op->service);
    voters_apply(voters, chunk->handle, &step->job->compare);
    switch (compare_verdict(&step->job->compare)) {
    case COMPARE_EQUAL:
        module_compare(step->op->service)->totals.equal++;
        voters_forget(voters, chunk->handle);
        step_end(step, GFS__COMPARE_REPLY__RESULT__EQUAL);
        break;
    case COMPARE_MAJORITY:
        repair_begin(step, chunk);
        break;
    case COMPARE_DIFFERENT:
        end_with_conflict(step);
        break;
    case COMPARE_INCOMPLETE:
        step_end(step, GFS__COMPARE_REPLY__RESULT__INCOMPLETE);
        break;
    case COMPARE_CHANGING:
        step_end(step, GFS__COMPARE_REPLY__RESULT__CHANGING);
        break;
    }
}

/* ---- one range ---- */

static void pause_at_least(const struct step *step, uint32_t pause_ms)
{
    if (step->reply->pause_ms < pause_ms) {
        step->reply->pause_ms = pause_ms;
    }
}

static void range_hashed(struct step *step)
{
    struct service *service = step->op->service;
    struct compare *compare = &step->job->compare;
    const struct chunk *chunk = service_live_chunk(service, step->op->handle);
    op_spent(step->op, RPC_SPENT_NETWORK);
    if (service_is_stopping(service) || chunk == NULL) {
        step_fail(step, service_is_stopping(service) ? GFS_ERR_STOPPING : GFS_ERR_STALE_HANDLE);
        return;
    }
    compare_take(compare, step->answers);
    if (!job_is_valid(service, step->job, chunk) || service_is_outdated(service)) {
        step_end(step, GFS__COMPARE_REPLY__RESULT__CHANGING);
        return;
    }
    if (compare_is_over(compare)) {
        conclude(step, chunk);
        return;
    }
    pause_at_least(step, compare->retries > 0 ? RETRY_PAUSE_MS : 0);
    step_end(step, GFS__COMPARE_REPLY__RESULT__UNFINISHED);
}

static void hash_arrived(struct loop_task *task)
{
    const struct hash_call *call = (const struct hash_call *)task;
    pause_at_least(call->step, call->pause_ms);
    if (--call->step->pending == 0) {
        range_hashed(call->step);
    }
}

/* Runs on the connection's loop. */
static void hash_done(void *arg, const struct rpc_answer *answer)
{
    struct hash_call *call = arg;
    const Gfs__HashBlocksReply *reply = (const Gfs__HashBlocksReply *)answer->msg;
    if (answer->err != GFS_OK) {
        call->answer->err = answer->err == GFS_ERR_VERSION ? GFS_ERR_UNSUPPORTED : answer->err;
    } else if (reply->sha256s.len != call->step->digest_bytes) {
        call->answer->err = GFS_ERR_PROTO;
    } else {
        memcpy(call->answer->digests, reply->sha256s.data, reply->sha256s.len);
        call->answer->serial = reply->serial;
        call->answer->changing = reply->changing;
        call->pause_ms = reply->pause_ms;
    }
    loop_post(service_loop(call->step->op->service), &call->task);
}

static void range_ask(struct step *step)
{
    struct service *service = step->op->service;
    const struct compare *compare = &step->job->compare;
    Gfs__HashBlocksRequest msg = GFS__HASH_BLOCKS_REQUEST__INIT;
    msg.handle = step->op->handle;
    msg.version = step->job->version;
    msg.first_block = compare->block;
    msg.end = compare_range_end(compare);
    msg.background = is_background(step->op);
    size_t blocks = ((msg.end - 1) >> GFS_BLOCK_SHIFT) + 1 - msg.first_block;
    assert(blocks <= COMPARE_RANGE_BLOCKS);
    step->digest_bytes = blocks * COMPARE_DIGEST_BYTES;
    for (uint8_t i = 0; i < compare->count; i++) {
        const struct registry_server *server =
            registry_get(service_registry(service), compare->replicas[i].slot);
        if (compare->replicas[i].err != GFS_OK || !server->up) {
            step->answers[i].err = GFS_ERR_CONN;
            continue;
        }
        step->calls[i] =
            (struct hash_call){.task.fn = hash_arrived, .step = step, .answer = &step->answers[i]};
        step->pending++;
        rpc_call(server->link, &(struct rpc_call_args){.type = GFS_MSG_HASH_BLOCKS,
                                                       .msg = &msg.base,
                                                       .timeout_ms = HASH_TIMEOUT_MS,
                                                       .done = hash_done,
                                                       .arg = &step->calls[i]});
    }
    if (step->pending == 0) {
        range_hashed(step);
    }
}

/* ---- parts ---- */
#define VERIFY_BYTES (4U << 20)

static void parts_verified(void *arg, enum gfs_err err, uint64_t stored_bytes)
{
    const struct step *step = arg;
    struct service *service = step->op->service;
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    const struct chunk *chunk = service_live_chunk(service, step->op->handle);
    if (service_is_stopping(service) || chunk == NULL) {
        step_fail(step, service_is_stopping(service) ? GFS_ERR_STOPPING : GFS_ERR_STALE_HANDLE);
        return;
    }
    const struct stripe_set *set = chunk_stripe_set(map, chunk);
    bool is_same = set != NULL && set->first_part == step->job->first_part;
    step->job->verified_bytes += VERIFY_BYTES;
    if (is_same && err == GFS_ERR_CORRUPT) {
        module_compare(service)->totals.conflicts++;
        service_event(
            service, EVENT_REPLICAS_DIFFER,
            "handle=%016llx hint=\"its parts disagree; gfsctl why HANDLE names the file\"",
            (unsigned long long)chunk->handle);
        step_end(step, GFS__COMPARE_REPLY__RESULT__DIFFERENT);
    } else if (is_same && err != GFS_OK) {
        step_end(step, GFS__COMPARE_REPLY__RESULT__INCOMPLETE);
    } else if (is_same && step->job->verified_bytes < set->length_bytes) {
        step_end(step, GFS__COMPARE_REPLY__RESULT__UNFINISHED);
    } else if (!is_same || (!chunk_is_part(chunk) && chunk_has_replicas(map, chunk))) {
        /* The replicas of an overlay may differ where they are not filled. */
        step_end(step, GFS__COMPARE_REPLY__RESULT__CHANGING);
    } else {
        module_compare(service)->totals.equal++;
        step_end(step, GFS__COMPARE_REPLY__RESULT__EQUAL);
    }
}

static void verify_parts(struct step *step, const struct stripe_set *set, bool resumes)
{
    struct service *service = step->op->service;
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    const struct chunk *parity = stripe_set_part(map, set, set->code.data);
    struct job *job = step->job;
    if (!resumes || job->first_part != set->first_part) {
        job->version = 0;
        job->first_part = set->first_part;
        job->verified_bytes = 0;
        compare_begin(&job->compare, 0);
    }
    Gfs__BuildRequest msg = GFS__BUILD_REQUEST__INIT;
    msg.kind = GFS__BUILD_REQUEST__KIND__VERIFY;
    msg.code = code_number(set->code);
    msg.offset = job->verified_bytes;
    msg.length = set->length_bytes - msg.offset;
    msg.length = msg.length < VERIFY_BYTES ? msg.length : VERIFY_BYTES;
    struct lease_chunk state;
    service_lease_chunk(service, parity, NULL, 0, &state);
    const struct service_build build = {.msg = &msg,
                                        .target = state.replicas[0],
                                        .source = parity,
                                        .length_bytes = set->length_bytes,
                                        .done = parts_verified,
                                        .arg = step};
    if (state.count == 0 || service_build(service, &build) != GFS_OK) {
        step_end(step, GFS__COMPARE_REPLY__RESULT__INCOMPLETE);
    }
}

/* ---- the request ---- */

/* Every server with a replica asks. The handle chooses one of them, which spreads the work. */
static bool is_turn_of_caller(const struct op *op, const struct chunk *chunk)
{
    const struct registry *registry = service_registry(op->service);
    const struct registry_server *caller = registry_find(registry, op->request->peer_id);
    uint32_t count = 0;
    uint32_t rank = 0;
    bool has_replica = false;
    if (caller == NULL || caller->link != op->request->conn) {
        return false;
    }
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location =
            chunk_location(ns_chunkmap(service_ns(op->service)), chunk, i);
        if (location.state == CHUNK_LOCATION_OK && registry_is_up(registry, location.server)) {
            count++;
            rank += location.server < caller->slot;
            has_replica = has_replica || location.server == caller->slot;
        }
    }
    bool has_parts = chunk_stripe_set(ns_chunkmap(service_ns(op->service)), chunk) != NULL;
    return has_replica && !has_parts && count > 1 && chunk->handle % count == rank;
}

static void step_begin(struct step *step, const struct chunk *chunk, bool resumes)
{
    struct service *service = step->op->service;
    struct job *job = step->job;
    if (lease_is_moving(service_leases(service), chunk->handle)) {
        pause_at_least(step, ROUND_PAUSE_MS);
        step_end(step, GFS__COMPARE_REPLY__RESULT__CHANGING);
        return;
    }
    const struct stripe_set *set = chunk_stripe_set(ns_chunkmap(service_ns(service)), chunk);
    if (set != NULL) {
        verify_parts(step, set, resumes);
        return;
    }
    if (!resumes || job->version == 0) {
        job_begin(service, job, chunk);
    }
    if (compare_is_over(&job->compare)) {
        conclude(step, chunk);
        return;
    }
    step->answers = op_alloc(step->op, job->compare.count, sizeof(*step->answers));
    if (step->answers == NULL) {
        step_fail(step, GFS_ERR_NO_MEMORY);
        return;
    }
    range_ask(step);
}

static void start(struct op *take_op, struct request *request)
{
    const Gfs__CompareRequest *msg = request->msg;
    take_op->handle = msg->handle;
    const struct chunk *chunk = service_live_chunk(take_op->service, take_op->handle);
    struct step *step = op_alloc(take_op, 1, sizeof(*step));
    Gfs__CompareReply *reply = take_op->reply;
    if (step == NULL) {
        op_fail(take_op, GFS_ERR_NO_MEMORY, 0, NULL);
        return;
    }
    if (is_background(take_op) && (chunk == NULL || !is_turn_of_caller(take_op, chunk))) {
        reply->result = GFS__COMPARE_REPLY__RESULT__SKIPPED;
        op_finish(take_op);
        return;
    }
    if (chunk == NULL) {
        op_fail(take_op, GFS_ERR_STALE_HANDLE, 0, NULL);
        return;
    }
    if (service_is_starting(take_op->service) && service_awaits_reports(take_op->service)) {
        op_fail(take_op, GFS_ERR_STARTING, 0, "chunkservers have not reported yet");
        return;
    }
    step->op = take_op;
    step->reply = reply;
    step->job = job_take(take_op->service, msg->handle * 2 + is_background(take_op));
    if (step->job == NULL) {
        op_fail(take_op, GFS_ERR_BUSY, SERVICE_RETRY_MS, "the chunk is being compared");
        return;
    }
    step_begin(step, chunk, msg->resume);
}

const struct request_type request_compare = {.start = start};

const struct compare_totals *service_compare_totals(const struct service *service)
{
    return &module_compare(service)->totals;
}

static void service_compare_free(struct service *service)
{
    HASH_FREE_ALL(module_compare(service)->jobs);
}

const struct master_module compare_module = {
    .state_bytes = sizeof(struct service_compares),
    .release = service_compare_free,
};
