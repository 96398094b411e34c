/* Finds the chunks that are not stored as their policy asks, and drives the jobs. Layer 6. */
#include <utlist.h>

#include "coding_module.h"
#include "master/chunks/lease/lease_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/cluster/servers/servers_module.h"
#include "service_convert.h"

#define WALK_MS         100U
#define WALK_SLICE      4000U
#define AUDIT_SLICE     200U
#define MARKS_SLICE     1000U /* records */
#define STALLED_MS      10000U
#define RUNNING_MIN     2U
#define RUNNING_MAX     64U
#define SERVERS_FOR_ONE 3U /* further job at once */

static struct worklist *worklist_of(const struct service *service)
{
    return &ns_chunkmap(service_ns(service))->worklists->inodes;
}

/* True: the pass has ended. */
static bool run_pass(struct service_converts *converts, enum worklist_pass pass, uint32_t left,
                     ns_check_fn *visit)
{
    const struct namespace *ns = service_ns(converts->service);
    struct ns_check *place = &converts->places[pass];
    struct inode *root = NULL;
    struct planner planner;
    if (ns_inode(ns, NS_ROOT_INODE, &root) != GFS_OK) {
        return false;
    }
    for (planner.service = NULL;; *place = (struct ns_check){0}) {
        if (place->inode == 0) {
            place->inode = worklist_next(worklist_of(converts->service), pass);
            place->with_trash = true;
        }
        if (place->inode == 0) {
            return true;
        }
        if (planner.service == NULL) {
            planner_init(&planner, converts->service);
            planner.pass = pass;
        }
        if (!ns_check_inode(ns, place, root, &left, visit, &planner) ||
            (pass == WORKLIST_CHANGED &&
             !ns_mark_entries(ns, place->inode, &converts->marked, &left))) {
            return false;
        }
    }
}

/* ---- counting ------------------------------------------------------------------------------ */
static bool is_unsafe(const struct planner *planner, const struct chunk *chunk,
                      const struct repair_health *health)
{
    if (planner->file.policy.label == LABEL_ENCRYPTED && repair_is_on_plain_disks(chunk, health)) {
        return true;
    }
    return !planner->file.is_in_trash &&
           repair_is_unsafe(&planner->view, chunk, health, planner->file.plan.promised);
}

/* Repair finds a chunk's label and racks through its owner. A lease may be the former one's. */
static void adopt_if_labelled(const struct planner *planner, const struct chunk *chunk)
{
    struct namespace *ns = service_ns(planner->service);
    bool asks = planner->file.policy.label != 0 || planner->file.policy.racks > 2;
    if (asks && ns_chunk_owner(ns, chunk) == NULL &&
        !lease_is_known(service_leases(planner->service), chunk->handle)) {
        (void)ns_chunk_adopt(ns, planner->file.inode,
                             chunkmap_find(ns_chunkmap(ns), chunk->handle));
    }
}

/* Gives the chunk its goal and its mark of encryption. False: it had both. */
static bool adjust(struct planner *planner, const struct chunk *chunk,
                   const struct convert_verdict *verdict)
{
    bool needs_mark =
        planner->file.policy.label == LABEL_ENCRYPTED && target_require_encryption(planner, chunk);
    bool keeps_goal = planner->file.is_in_trash && planner->target.stays;
    /* Replicas that are about to be coded are not copied first. */
    const struct layout layout = chunk_layout(planner->view.map, chunk);
    bool awaits_parts = verdict->kind == CONVERT_ENCODE && layout.first_part == 0 &&
                        verdict->wait != CONVERT_WAIT_HOT;
    bool needs_goal = !keeps_goal && layout.replicas > 0 &&
                      (!awaits_parts || planner->target.copies < chunk_copies(chunk)) &&
                      target_set_goal(planner, chunk);
    return needs_mark || needs_goal;
}

/* A change of a chunk marks only its owner, and a server that goes or comes marks no file. With
 * surplus replicas, that can change the chunk's safety while it keeps enough of them. */
static bool may_get_work(const struct planner *planner, const struct chunk *chunk,
                         const struct repair_health *health)
{
    const struct chunkmap *map = planner->view.map;
    return chunk->references > 1 ||
           ns_chunk_owner(service_ns(planner->service), chunk) != planner->file.inode ||
           !chunk_is_marked_with_parts(map, chunk) || health->under ||
           chunk->location_count > chunk_layout(map, chunk).replicas || health->parts.has_surplus;
}

static bool examine(void *arg, const struct inode *file, uint32_t index, const struct chunk *chunk)
{
    struct planner *planner = arg;
    struct service_converts *converts = module_convert(planner->service);
    if (planner->marked >= MARKS_SLICE) {
        return false;
    }
    struct worklist *list = worklist_of(planner->service);
    uint32_t ref = converts->places[planner->pass].inode;
    bool may_be_missed = planner->pass == WORKLIST_AUDIT && worklist_has_missed(list, ref);
    const struct convert_verdict verdict = planner_judge(planner, file, chunk);
    struct repair_health health;
    bool has_work = adjust(planner, chunk, &verdict) || verdict.kind != CONVERT_NOTHING;
    adopt_if_labelled(planner, chunk);
    repair_health(&planner->view, chunk, &health);
    bool falls_short = is_unsafe(planner, chunk, &health);
    if (planner->pass == WORKLIST_ROUND && verdict.kind != CONVERT_NOTHING) {
        converts->counted_chunks[verdict.wait]++;
        converts->counted_bytes[verdict.wait] += chunk->length_bytes;
    }
    converts->counted_unsafe += planner->pass == WORKLIST_ROUND && falls_short;
    converts->has_new_work |= verdict.kind != CONVERT_NOTHING && verdict.wait == CONVERT_WAIT_TURN;
    if (planner->pass == WORKLIST_CHANGED && planner->view.label_of != NULL) {
        chunkmap_mark_for_repair(planner->view.map, chunk);
    }
    if (may_be_missed && (has_work || falls_short || chunk->references > 1)) {
        service_audit_report(planner->service, chunk, "conversion");
    }
    if (has_work || falls_short || may_get_work(planner, chunk, &health)) {
        worklist_keep(list, ref);
    }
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
    converts->round_due_ms = loop_now_ms() + worklist_pause_ms(worklist_of(converts->service));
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
                    converts->has_new_work;
    if (has_work && has_room(converts->service) && loop_now_ms() >= converts->hold_until_ms) {
        converts->has_new_work = false;
        converts->has_new_work |= !run_pass(converts, WORKLIST_WAITING, WALK_SLICE, convert_chunk);
    }
}

static void find_work(struct service_converts *converts)
{
    (void)run_pass(converts, WORKLIST_CHANGED, WALK_SLICE, examine);
    bool is_due = loop_now_ms() >= converts->round_due_ms ||
                  converts->counted_policy_changes != converts->policy_changes ||
                  worklist_of(converts->service)->walk_last != 0;
    if (is_due && run_pass(converts, WORKLIST_ROUND, WALK_SLICE, examine)) {
        end_census(converts);
    }
    (void)run_pass(converts, WORKLIST_AUDIT, AUDIT_SLICE, examine);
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
    }
    if ((is_due || converts->status.done != done) && service_follow_servers(service)) {
        if (is_due) {
            find_work(converts);
        }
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
