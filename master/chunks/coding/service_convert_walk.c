/* Finds the chunks that are not stored as their policy asks, and drives the jobs. Layer 6. */
#include <utlist.h>

#include "coding_module.h"
#include "master/chunks/lease/lease_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/cluster/servers/servers_module.h"
#include "service_convert.h"

#define WALK_MS         100U
#define WALK_SLICE      4000U
#define MARKS_SLICE     1000U /* records */
#define STALLED_MS      10000U
#define RUNNING_MIN     2U
#define RUNNING_MAX     64U
#define SERVERS_FOR_ONE 3U /* further job at once */

static bool walk(struct service *service, struct ns_check *place, ns_check_fn *visit)
{
    struct planner planner;
    struct inode *root = NULL;
    planner_init(&planner, service);
    place->with_trash = true;
    if (ns_inode(service_ns(service), NS_ROOT_INODE, &root) == GFS_OK &&
        ns_check_run(service_ns(service), place, root, WALK_SLICE, visit, &planner)) {
        return true;
    }
    *place = (struct ns_check){0};
    return false;
}

/* ---- counting ------------------------------------------------------------------------------ */
static bool is_unsafe(const struct planner *planner, const struct chunk *chunk)
{
    bool needs_encryption = planner->file.policy.label == LABEL_ENCRYPTED;
    if (planner->file.is_in_trash && !needs_encryption) {
        return false;
    }
    struct repair_health health;
    repair_health(&planner->view, chunk, &health);
    if (needs_encryption && repair_is_on_plain_disks(chunk, &health)) {
        return true;
    }
    return !planner->file.is_in_trash &&
           repair_is_unsafe(&planner->view, chunk, &health, planner->file.plan.promised);
}

static bool count_chunk(void *arg, const struct inode *file, uint32_t index,
                        const struct chunk *chunk)
{
    struct planner *planner = arg;
    struct service_converts *converts = module_convert(planner->service);
    if (planner->marked >= MARKS_SLICE) {
        return false;
    }
    chunkmap_claim_parts(ns_chunkmap(service_ns(planner->service)), chunk);
    const struct convert_verdict verdict = planner_judge(planner, file, chunk);
    if (verdict.kind != CONVERT_NOTHING) {
        converts->counted_chunks[verdict.wait]++;
        converts->counted_bytes[verdict.wait] += chunk->length_bytes;
    }
    if (planner->file.policy.label == LABEL_ENCRYPTED) {
        target_require_encryption(planner, chunk);
    }
    bool keeps_goal = planner->file.is_in_trash && planner->target.stays;
    /* Replicas that are about to be coded are not copied first. */
    const struct layout layout = chunk_layout(planner->view.map, chunk);
    bool awaits_parts = verdict.kind == CONVERT_ENCODE && layout.first_part == 0 &&
                        verdict.wait != CONVERT_WAIT_HOT;
    if (!keeps_goal && layout.replicas > 0 &&
        (!awaits_parts || planner->target.copies < chunk_copies(chunk))) {
        target_set_goal(planner, chunk);
    }
    converts->counted_unsafe += is_unsafe(planner, chunk);
    return true;
}

static void end_census(struct service_converts *converts)
{
    struct convert_status *status = &converts->status;
    enum convert_wait worst = CONVERT_WAIT_TURN;
    bool has_work = false;
    module_placement(converts->service)->census_number++;
    converts->counted_policy_changes = converts->counting_policy_changes;
    converts->counting_policy_changes = converts->policy_changes;
    status->unsafe_chunks = converts->counted_unsafe;
    converts->counted_unsafe = 0;
    for (enum convert_wait wait = 0; wait < CONVERT_WAITS; wait++) {
        status->left_chunks[wait] = converts->counted_chunks[wait];
        status->left_bytes[wait] = converts->counted_bytes[wait];
        converts->counted_chunks[wait] = converts->counted_bytes[wait] = 0;
        worst = status->left_chunks[wait] > 0 ? wait : worst;
        has_work = has_work || status->left_chunks[wait] > 0;
    }
    if (!has_work) {
        status->last_err = GFS_OK;
        converts->failures = 0;
    }
    if (!has_work && status->unsafe_chunks == 0) {
        converts->pause = service_walk_pause(converts->service);
    }
    /* The space that a job has freed shows only after a while. */
    bool is_stalled = convert_is_stalled(worst) && status->running == 0 &&
                      (status->done == 0 || loop_now_ms() - converts->progress_ms >= STALLED_MS);
    if (is_stalled && !converts->is_stalled) {
        service_event(converts->service, EVENT_CONVERSION_STALLED,
                      "chunks=%llu reason=%s hint=\"%s\"",
                      (unsigned long long)status->left_chunks[worst], convert_wait_name(worst),
                      convert_wait_text(worst));
    }
    converts->is_stalled = is_stalled;
}

/* ---- beginning jobs ------------------------------------------------------------------------ */
static bool has_room(const struct service *service)
{
    size_t most = service_registry(service)->up_count / SERVERS_FOR_ONE;
    uint32_t running = module_convert(service)->status.running;
    return running < RUNNING_MIN || (running < most && running < RUNNING_MAX);
}

static bool convert_chunk(void *arg, const struct inode *file, uint32_t index,
                          const struct chunk *chunk)
{
    struct planner *planner = arg;
    if (!has_room(planner->service) || planner->hold != CONVERT_WAIT_TURN) {
        return false;
    }
    const struct convert_verdict verdict = planner_judge(planner, file, chunk);
    bool is_ready = verdict.wait == CONVERT_WAIT_TURN || verdict.wait == CONVERT_WAIT_FAILING;
    /* The leftovers of a cancelled job must go before another one makes the same replicas. */
    return verdict.kind == CONVERT_NOTHING || !is_ready ||
           service_convert_uses(planner->service, chunk->handle) ||
           planner_begin(planner, index, chunk, verdict.kind);
}

static void begin_jobs(struct service_converts *converts)
{
    bool has_work = converts->status.left_chunks[CONVERT_WAIT_TURN] > 0 ||
                    converts->status.left_chunks[CONVERT_WAIT_FAILING] > 0 ||
                    converts->counted_chunks[CONVERT_WAIT_TURN] > 0;
    if (has_work && has_room(converts->service) && loop_now_ms() >= converts->hold_until_ms) {
        (void)walk(converts->service, &converts->work, convert_chunk);
    }
}

static void on_timer(struct loop_timer *timer)
{
    struct service_converts *converts = container_of(timer, struct service_converts, timer);
    struct service *service = converts->service;
    converts->due_ms = UINT64_MAX;
    if (journal_failed(service_journal(service))) {
        return;
    }
    uint64_t done = converts->status.done;
    struct service_job *job = NULL;
    struct service_job *next = NULL;
    DL_FOREACH_SAFE (converts->jobs, job, next) {
        job_run(job);
    }
    service_run_effects(service);
    bool is_due = loop_now_ms() >= converts->census_due_ms;
    if (is_due) {
        converts->census_due_ms = loop_now_ms() + WALK_MS;
        bool is_paused = converts->counted_policy_changes == converts->policy_changes &&
                         service_walk_is_paused(service, converts->pause);
        if (!is_paused && !walk(service, &converts->census, count_chunk)) {
            end_census(converts);
        }
    }
    if (is_due || converts->status.done != done) {
        begin_jobs(converts);
    }
    converts_wake(converts, converts->census_due_ms);
}

/* ---- life ---------------------------------------------------------------------------------- */
static void chunk_event(struct service *service, const struct chunk_event *event)
{
    if (event->kind == CHUNK_EVENT_LEASED) {
        service_convert_hold(service, event->handle,
                             event->is_tracked ? CONVERT_HOLDER_TRACKED : CONVERT_HOLDER_UNTRACKED);
    } else if (event->kind == CHUNK_EVENT_COPIED) {
        convert_holds_inherit(&module_convert(service)->holds, event->handle, event->copy,
                              loop_now_ms());
        if (converts_had_unknown_writers(service, event->handle)) {
            service_convert_hold(service, event->copy, CONVERT_HOLDER_UNTRACKED);
        }
    }
}

static enum gfs_err service_convert_init(struct service *service)
{
    struct service_converts *converts = module_convert(service);
    converts->service = service;
    converts->first_handle = ns_handle_next(service_ns(service));
    converts->due_ms = UINT64_MAX;
    module_placement(service)->census_number = 2; /* a zeroed claim is of no recent census */
    enum gfs_err err = loop_timer_init(&converts->timer, service_loop(service), on_timer);
    if (err == GFS_OK) {
        converts_wake(converts, loop_now_ms() + WALK_MS);
    }
    return err;
}

static void service_convert_stop(struct service *service)
{
    loop_timer_release(&module_convert(service)->timer);
    struct service_job *job = NULL;
    DL_FOREACH (module_convert(service)->jobs, job) {
        job_answer(job, GFS_ERR_STOPPING); /* the job stays, since its calls may still return */
    }
}

static void service_convert_free(struct service *service)
{
    while (module_convert(service)->jobs != NULL) {
        converts_remove(module_convert(service), module_convert(service)->jobs);
    }
    convert_holds_release(&module_convert(service)->holds);
}

const struct master_module convert_module = {
    .state_bytes = sizeof(struct service_converts),
    .init = service_convert_init,
    .stop = service_convert_stop,
    .release = service_convert_free,
    .uses_chunk = service_convert_uses,
    .chunk_event = chunk_event,
};
