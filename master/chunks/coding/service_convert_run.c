/* Carries out the effects of one conversion. Layer 6. */
#include <string.h>

#include "master/chunks/lease/lease_module.h"
#include "master/chunks/repair/repair_module.h"
#include "master/chunks/replicas/replicas.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers_module.h"
#include "service_convert.h"

#define HOLD_FIRST_MS  200U /* after a failure; it doubles with each further one */
#define HOLD_SHIFT_MAX 6U

static struct chunkmap *map_of(const struct service_job *job)
{
    return ns_chunkmap(service_ns(job->service));
}

/* NULL: it is gone. */
static struct chunk *live_chunk(const struct service_job *job)
{
    return service_live_chunk(job->service, job->core.plan.origin.handle);
}

/* Whether the job may still commit. A lease that is asked for has not raised the version yet, and
 * one that follows the job's own round keeps it. */
static bool is_current(const struct service_job *job, const struct chunk *chunk)
{
    if (chunk == NULL) {
        return false;
    }
    const struct convert_origin now = convert_origin_of(map_of(job), chunk);
    bool reads_replicas = job->core.plan.kind == CONVERT_ENCODE && now.layout.replicas > 0 &&
                          job->core.step != CONVERT_SETTLE;
    return convert_is_current(&job->core, &now) &&
           !(reads_replicas &&
             (chunk->truncating || lease_is_known(service_leases(job->service), chunk->handle)));
}

/* ---- rounds and journal entries ------------------------------------------------------------ */
static void round_ended(struct op *op, enum gfs_err err, const struct lease_grant *grant)
{
    struct service_job *job = (struct service_job *)op;
    const struct chunk *chunk = live_chunk(job);
    if (chunk == NULL || err != GFS_OK) {
        convert_stepped(&job->core, chunk == NULL ? GFS_ERR_CHANGED : err);
    } else {
        const struct convert_origin now = convert_origin_of(map_of(job), chunk);
        if (job->core.step == CONVERT_ROUND && grant->count < job->core.plan.least) {
            err = GFS_ERR_NO_REPLICA;
        }
        convert_settled(&job->core, err, grant->version, grant->agreed_bytes, &now);
        /* At once: a lease is forgotten when its primary goes down. */
        if (!is_current(job, chunk)) {
            convert_cancel(&job->core, GFS_ERR_CHANGED);
        }
    }
    converts_wake(module_convert(job->service), 0);
}

static enum gfs_err begin_round(struct service_job *job, const struct chunk *chunk)
{
    struct service *service = job->service;
    struct lease_chunk state;
    struct journal_stall stall;
    if (lease_is_moving(service_leases(service), chunk->handle) ||
        journal_stalled(service_journal(service), &stall)) {
        return GFS_ERR_BUSY;
    }
    service_lease_chunk(service, chunk, NULL, 0, &state);
    if (job->core.step == CONVERT_ROUND) {
        state.count = (uint8_t)convert_members(&job->core, state.replicas);
        state.copies = (uint8_t)chunk_copies(chunk);
    }
    job->round.leased = round_ended;
    /* With a grant, the writer needs no round of its own. */
    return job->is_for_writer ? lease_ask(service_leases(service), &state, chunk->version,
                                          &job->round.waiter, loop_now_ms())
                              : lease_settle(service_leases(service), &state, &job->round.waiter);
}

static void durable(struct journal_wait *wait, enum gfs_err err)
{
    struct service_job *job = container_of(wait, struct service_job, wait);
    convert_stepped(&job->core, err);
    converts_wake(module_convert(job->service), 0);
}

/* A replica with a handle that was never issued durably would prove the metadata outdated. */
static enum gfs_err reserve(struct service_job *job)
{
    struct service *service = job->service;
    struct changes *changes = service_changes(service);
    const struct convert_plan *plan = &job->core.plan;
    enum gfs_err err =
        plan->kind == CONVERT_ENCODE
            ? ns_take_part_handles(service_ns(service), plan->code, changes, &job->made)
            : ns_take_handle(service_ns(service), changes, &job->made);
    if (err != GFS_OK) {
        return err;
    }
    err = lineage_reserve_handle(job->made + job_handle_count(job) - 1, changes);
    job->wait.done = durable;
    service_save_as(service, changes, SAVE_ASIDE, err == GFS_OK ? &job->wait : NULL);
    return err;
}

static enum gfs_err commit(struct service_job *job, struct chunk *chunk)
{
    struct service *service = job->service;
    enum gfs_err err = job_commit(job, chunk);
    if (err != GFS_OK) {
        return err;
    }
    job->is_committed = true;
    job->wait.done = durable;
    service_save_as(service, service_changes(service), SAVE_NOW, &job->wait);
    job_answer(job, GFS_OK); /* their replies wait for the journal anyway */
    return GFS_OK;
}

/* ---- slices -------------------------------------------------------------------------------- */
static uint32_t add_sources(const struct service *service, const struct chunk *chunk,
                            uint16_t slots[CHUNK_LOCATIONS_MAX], uint32_t count)
{
    for (uint32_t i = 0; i < chunk->location_count && count < CHUNK_LOCATIONS_MAX; i++) {
        struct chunk_location location = chunk_location(ns_chunkmap(service_ns(service)), chunk, i);
        if (location.state == CHUNK_LOCATION_OK &&
            registry_is_up(service_registry(service), location.server)) {
            slots[count++] = location.server;
        }
    }
    return count;
}

/* Conversions share the rates of repair. */
static bool admit(void *arg, const struct convert_effect *slice)
{
    const struct service_job *job = arg;
    struct service *service = job->service;
    const struct convert_plan *plan = &job->core.plan;
    if (job->is_for_writer) {
        return true;
    }
    const struct chunk *chunk = live_chunk(job);
    const struct stripe_set *set = chunk_stripe_set(map_of(job), chunk);
    uint16_t sources[CHUNK_LOCATIONS_MAX];
    struct repair_transfer transfer = {.sources = sources,
                                       .source_count = add_sources(service, chunk, sources, 0),
                                       .target = plan->targets[slice->task],
                                       .read_bytes = slice->length_bytes,
                                       .written_bytes = slice->length_bytes};
    for (uint32_t i = 0; set != NULL && i < set->code.data; i++) {
        transfer.source_count = add_sources(service, stripe_set_part(map_of(job), set, i), sources,
                                            transfer.source_count);
    }
    if (slice->step == CONVERT_VERIFY) {
        transfer.written_bytes = 0;
    } else if (plan->kind == CONVERT_ENCODE) {
        transfer.written_bytes /= plan->code.data;
        transfer.read_bytes /= slice->task < plan->code.data ? plan->code.data : 1;
    }
    struct repair_view view;
    service_repair_view(service, &view);
    uint64_t due_ms = repair_admit(service_repair_core(service), &view, &transfer);
    if (due_ms > view.now_ms) {
        converts_wake(module_convert(service), due_ms);
    }
    return due_ms <= view.now_ms;
}

static void built(void *arg, enum gfs_err err, uint64_t stored_bytes)
{
    const struct job_task *task = arg;
    struct service_job *job = task->job;
    uint32_t index = (uint32_t)(task - job->tasks);
    if (job->core.step == CONVERT_BUILD && index < job->core.plan.code.data) {
        job->data_bytes += stored_bytes;
    }
    convert_built(&job->core, index, err);
    converts_wake(module_convert(job->service), 0);
}

static void send_slice(struct service_job *job, const struct chunk *chunk,
                       const struct convert_effect *slice)
{
    const struct convert_plan *plan = &job->core.plan;
    bool verifies = slice->step == CONVERT_VERIFY;
    Gfs__BuildRequest msg = GFS__BUILD_REQUEST__INIT;
    msg.handle = job->made != 0 ? job->made : chunk->handle;
    msg.version = job->made != 0 ? LEASE_VERSION_FIRST : chunk->version;
    msg.offset = slice->offset;
    msg.length = slice->length_bytes;
    msg.attempt = job->attempt;
    msg.first = slice->first;
    msg.last = slice->last;
    msg.background = !job->is_for_writer;
    msg.use_reserve = job->uses_reserve;
    if (plan->kind == CONVERT_ENCODE) {
        msg.kind = verifies ? GFS__BUILD_REQUEST__KIND__VERIFY : GFS__BUILD_REQUEST__KIND__PART;
        msg.code = code_number(plan->code);
        msg.part = verifies ? 0 : slice->task;
        msg.handle += msg.part;
    } else {
        msg.kind = plan->kind == CONVERT_FILL ? GFS__BUILD_REQUEST__KIND__FILL
                                              : GFS__BUILD_REQUEST__KIND__REPLICA;
        msg.family = chunk_family(map_of(job), chunk);
    }
    const struct service_build build = {.msg = &msg,
                                        .target = plan->targets[slice->task],
                                        .source = chunk,
                                        .length_bytes = job->core.length_bytes,
                                        .built = verifies ? plan->targets : NULL,
                                        .done = built,
                                        .arg = &job->tasks[slice->task]};
    enum gfs_err err = service_build(job->service, &build);
    if (err != GFS_OK) {
        built(build.arg, err, 0);
    }
}

/* ---- the end ------------------------------------------------------------------------------- */
/* Whatever this misses is reported later, as an unknown or a stale replica. */
static void discard(const struct service_job *job)
{
    struct service *service = job->service;
    const struct convert_plan *plan = &job->core.plan;
    struct chunk *chunk = live_chunk(job);
    for (uint32_t i = 0; i < plan->target_count; i++) {
        enum gfs_err err = GFS_OK;
        if (job->made != 0 && registry_is_up(service_registry(service), plan->targets[i])) {
            uint64_t handle = job->made + (plan->kind == CONVERT_ENCODE ? i : 0);
            err = collect_add(service_collect(service), plan->targets[i], handle,
                              COLLECT_ANY_VERSION);
        } else if (plan->kind == CONVERT_DECODE && chunk != NULL &&
                   !chunk_has_replicas(map_of(job), chunk)) {
            err = chunk_add_location(map_of(job), chunk, plan->targets[i], CHUNK_LOCATION_STALE);
        }
        (void)err;
    }
}

static void count(const struct service_job *job)
{
    struct service *service = job->service;
    struct service_converts *converts = module_convert(service);
    struct convert_status *status = &converts->status;
    const struct convert_plan *plan = &job->core.plan;
    enum gfs_err err = job->core.err;
    char code[CODE_TEXT_BYTES];
    if (err == GFS_ERR_CHANGED || err == GFS_ERR_BUSY) {
        return;
    }
    if (err != GFS_OK) {
        service_event(service, EVENT_CONVERSION_FAILED, "handle=%016llx job=%s err=%s",
                      (unsigned long long)plan->origin.handle, convert_kind_name(plan->kind),
                      gfs_err_name(err));
    }
    if (job->is_for_writer) {
        status->overlays += err == GFS_OK && plan->kind == CONVERT_OVERLAY;
        status->fills += err == GFS_OK && plan->kind == CONVERT_FILL;
        return;
    }
    status->last_err = err;
    if (err != GFS_OK) {
        status->failed++;
        converts->hold_until_ms = loop_now_ms() + ((uint64_t)HOLD_FIRST_MS << converts->failures);
        converts->failures += converts->failures < HOLD_SHIFT_MAX;
        return;
    }
    converts->failures = 0;
    converts->progress_ms = loop_now_ms();
    status->done++;
    status->done_bytes += job->core.length_bytes;
    service_event(service, EVENT_CHUNK_CONVERTED, "handle=%016llx code=%s",
                  (unsigned long long)plan->origin.handle,
                  code_format(plan->kind == CONVERT_ENCODE ? plan->code : (struct code){0}, code));
}

/* Clients retry after all of these, and the next job may choose other servers. */
static enum gfs_err err_for_writers(enum gfs_err err)
{
    if (err == GFS_ERR_READ_ONLY || err == GFS_ERR_NO_SPACE) {
        return GFS_ERR_NO_SERVERS;
    }
    return err == GFS_OK || err == GFS_ERR_NO_REPLICA ? err : GFS_ERR_BUSY;
}

static void end(struct service_job *take_job)
{
    struct service *service = take_job->service;
    struct chunk *chunk = live_chunk(take_job);
    enum gfs_err err = take_job->core.err;
    bool has_encoded = err == GFS_OK && take_job->core.plan.kind == CONVERT_ENCODE;
    if (!take_job->is_committed) {
        discard(take_job);
    }
    /* A replica that is behind or ahead of the others needs a round. */
    if (take_job->core.plan.kind == CONVERT_FILL && err != GFS_OK && err != GFS_ERR_CHANGED &&
        chunk != NULL && chunk->version == take_job->core.plan.origin.version) {
        service_settle_want(service, chunk->handle);
    }
    count(take_job);
    job_answer(take_job, err_for_writers(err));
    converts_remove(module_convert(service), take_job);
    if (!has_encoded || chunk == NULL ||
        chunk_has_replicas(ns_chunkmap(service_ns(service)), chunk)) {
        return;
    }
    for (uint32_t i = chunk->location_count; i-- > 0;) {
        uint16_t slot = chunk_location(ns_chunkmap(service_ns(service)), chunk, i).server;
        if (registry_is_up(service_registry(service), slot)) {
            service_delete_replica(service, chunk, slot);
        }
    }
}

/* Returns the outcome of a step that did not begin. */
static enum gfs_err begin_step(struct service_job *job, struct chunk *chunk, enum convert_step step)
{
    if (journal_full(service_journal(job->service)) || service_is_outdated(job->service)) {
        return GFS_ERR_BUSY;
    }
    if (step == CONVERT_RESERVE) {
        return reserve(job);
    }
    return step == CONVERT_COMMIT ? commit(job, chunk) : begin_round(job, chunk);
}

void job_run(struct service_job *job)
{
    struct convert_job *core = &job->core;
    struct chunk *chunk = live_chunk(job);
    struct convert_effect effect;
    bool is_in_round =
        core->pending > 0 && (core->step == CONVERT_SETTLE || core->step == CONVERT_ROUND);
    if (!job->is_committed && !is_in_round && !is_current(job, chunk)) {
        convert_cancel(core, GFS_ERR_CHANGED);
    }
    while (convert_next(core, admit, job, &effect)) {
        if (effect.step == CONVERT_END) {
            end(job);
            return;
        }
        if (effect.step == CONVERT_BUILD || effect.step == CONVERT_VERIFY) {
            send_slice(job, chunk, &effect);
            continue;
        }
        enum gfs_err err = begin_step(job, chunk, effect.step);
        if (err != GFS_OK) {
            convert_stepped(core, err);
        }
    }
}
