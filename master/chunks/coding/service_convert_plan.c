/* Decides what a chunk needs, whether it must wait, and which servers take part. Layer 6. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "coding_module.h"
#include "master/chunks/compare/compare.h"
#include "master/chunks/lease/lease_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/chunks/repair/repair_module.h"
#include "master/cluster/format/format_module.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"
#include "service_convert.h"

#define JOB_OPS_MAX  256U
#define FAILING_JOBS 4U /* in a row */
/* Shares of a server's free_min_bytes that a conversion leaves free. */
#define RESERVE_GROWING_PERCENT 200U
#define RESERVE_FREEING_PERCENT 100U
#define RESERVE_LAST_PERCENT    50U

/* ---- servers ------------------------------------------------------------------------------- */
static void take_replicas(const struct service *service, const struct chunk *chunk,
                          struct convert_plan *plan)
{
    struct lease_chunk state;
    service_lease_chunk(service, chunk, NULL, 0, &state);
    plan->target_count = state.count;
    memcpy(plan->targets, state.replicas, sizeof(plan->targets));
}

/* The replicas that take over from the parts survive as many failures, if their goal allows. */
static uint32_t least_replicas(const struct layout *layout, uint32_t goal)
{
    return min_u64(goal, layout->striping.code.parity + 1U);
}

static struct placement_want want_for(const struct planner *planner, const struct chunk *chunk,
                                      enum convert_kind kind)
{
    const struct layout layout = chunk_layout(planner->view.map, chunk);
    const struct stripe_set *set = chunk_stripe_set(planner->view.map, chunk);
    const struct target *target = &planner->target;
    struct placement_want want = {.copies = min_u64(target->copies, LAYOUT_SERVERS_MAX),
                                  .least = least_replicas(&layout, target->copies),
                                  .label = chunk->encrypted ? LABEL_ENCRYPTED
                                                            : planner->file.policy.label,
                                  .racks = target->safety.racks + 1U,
                                  .safety = target->safety,
                                  .builds = true,
                                  .bytes = chunk->length_bytes};
    uint64_t made_bytes = (uint64_t)want.copies * chunk->length_bytes;
    if (kind == CONVERT_ENCODE) {
        want.code = target->code;
        want.copies = want.least = code_parts(want.code);
        want.bytes = code_part_bytes(want.code, chunk->length_bytes, 0);
        made_bytes = code_stored_bytes(want.code, chunk->length_bytes);
    } else {
        /* Repair adds what the replicas lack, so they need only be as safe as the parts. */
        struct repair_health health;
        repair_health(&planner->view, chunk, &health);
        want.safety = safety_least(want.safety, repair_safety(&planner->view, chunk, &health));
        want.safety.servers = (uint8_t)min_u64(want.safety.servers, want.least - 1);
    }
    uint64_t freed_bytes =
        (uint64_t)layout.replicas * striping_replica_bytes(&layout.striping, chunk->length_bytes);
    if (set != NULL && set->references == 1) {
        freed_bytes += code_stored_bytes(set->code, set->length_bytes);
    }
    want.reserve_percent =
        made_bytes < freed_bytes ? RESERVE_FREEING_PERCENT : RESERVE_GROWING_PERCENT;
    return want;
}

/* Lowers want->reserve_percent if only that helps, and is allowed. */
static enum convert_wait place(const struct service *service, struct placement_want *want,
                               uint64_t *random_state, struct convert_plan *plan)
{
    const struct registry *registry = service_registry(service);
    want->topology = service_topology(service);
    plan->least = want->least;
    plan->target_count = (uint32_t)placement_choose(registry, want, random_state, plan->targets);
    if (plan->target_count < want->least && want->reserve_percent == RESERVE_FREEING_PERCENT) {
        want->reserve_percent = RESERVE_LAST_PERCENT;
        plan->target_count =
            (uint32_t)placement_choose(registry, want, random_state, plan->targets);
    }
    if (plan->target_count >= want->least) {
        return CONVERT_WAIT_TURN;
    }
    struct placement_want any = *want;
    any.reserve_percent = PLACEMENT_ANY_SPACE;
    return placement_choose(registry, &any, random_state, plan->targets) >= want->least
               ? CONVERT_WAIT_SPACE
               : CONVERT_WAIT_SERVERS;
}

/* Chunks that follow each other mostly need the same, so one answer is kept. */
static enum convert_wait try_placing(struct planner *planner, const struct chunk *chunk,
                                     enum convert_kind kind)
{
    struct placement_want want = want_for(planner, chunk, kind);
    const struct placement_want *known = &planner->placed.want;
    if (!planner->placed.is_known || !code_equal(known->code, want.code) ||
        memcmp(&known->safety, &want.safety, sizeof(want.safety)) != 0 ||
        known->copies != want.copies || known->least != want.least || known->label != want.label ||
        known->reserve_percent != want.reserve_percent || known->bytes / 2 > want.bytes ||
        known->bytes < want.bytes / 2) {
        struct convert_plan plan;
        uint64_t random_state = *service_random(planner->service);
        planner->placed.is_known = true;
        planner->placed.want = want;
        planner->placed.wait = place(planner->service, &want, &random_state, &plan);
    }
    return planner->placed.wait;
}

/* The overlay is about to grow to the chunk's whole length. */
static enum convert_wait try_filling(const struct planner *planner, const struct chunk *chunk,
                                     const struct layout *layout)
{
    const struct service *service = planner->service;
    struct convert_plan plan;
    const struct placement_want want = {.reserve_percent = RESERVE_GROWING_PERCENT,
                                        .bytes = chunk->length_bytes};
    bool needs_space = striping_unfilled(&layout->striping, 0, layout->striping.coded_bytes) != 0;
    take_replicas(service, chunk, &plan);
    for (uint32_t i = 0; i < plan.target_count && needs_space; i++) {
        if (!placement_has_space(registry_get(service_registry(service), plan.targets[i]), &want)) {
            return CONVERT_WAIT_SPACE;
        }
    }
    return plan.target_count >= least_replicas(layout, planner->target.copies)
               ? CONVERT_WAIT_TURN
               : CONVERT_WAIT_REPAIR;
}

/* ---- what the policy asks ------------------------------------------------------------------ */
void planner_init(struct planner *ret_planner, struct service *service)
{
    char detail[RPC_DETAIL_MAX_BYTES];
    *ret_planner = (struct planner){.service = service, .hold = CONVERT_WAIT_TURN};
    service_repair_view(service, &ret_planner->view);
    ret_planner->may_encode =
        service_format_check(service, RECORD_FORMAT_CODING, detail) != GFS_ERR_UNSUPPORTED;
    bool awaits_servers = service_is_starting(service) &&
                          (service_awaits_reports(service) || !service_may_delete(service));
    if (awaits_servers || repair_is_urgent(service_repair_core(service))) {
        ret_planner->hold = CONVERT_WAIT_REPAIR;
    } else if (!service_may_delete(service) || ns_origin(service_ns(service))->keeps_unknown) {
        ret_planner->hold = CONVERT_WAIT_METADATA;
    }
}

static void read_policy(struct planner *planner, const struct inode *file)
{
    const struct service *service = planner->service;
    const struct namespace *ns = service_ns(service);
    struct policy_value value;
    struct inode_attr attr;
    ns_attr(ns, file, &attr);
    planner->file.inode = file;
    target_read_file(planner, file);
    /* A ctime far in the future is from a clock that was wrong. */
    planner->file.unchanged_ms = (uint64_t)llabs(service_wall_ms() - attr.ctime_ms);
    planner->file.chunk_count = attr.chunk_count;
    planner->file.is_hot = planner->file.plan.code.data != 0 &&
                           ns_policy(ns, file, POLICY_CODE_AFTER_S, &value) &&
                           planner->file.unchanged_ms / 1000 < value.value;
}

static bool is_written(const struct planner *planner, const struct chunk *chunk)
{
    struct service *service = planner->service;
    bool has_writers =
        sessions_has_writer(service_sessions(service), inode_id(planner->file.inode));
    return service_lazy_recovers_chunk(service, chunk->handle) ||
           (lease_is_live(service_leases(service), chunk->handle) &&
            !lease_freeze(service_leases(service), chunk->handle, has_writers,
                          planner->view.now_ms));
}

/* Folding rewrites the whole chunk, so it waits for the next write. An overlay that a stream has
 * only appended to, and left for the next chunk, gets none. */
static bool expects_writes(const struct planner *planner, const struct chunk *chunk,
                           const struct layout *layout)
{
    const struct service *service = planner->service;
    uint64_t quiet_ms = convert_quiet_ms(chunk_codings(planner->view.map, chunk),
                                         service_options(service)->code_quiet_max_s * 1000);
    return code_equal(layout->striping.code, planner->target.code) &&
           planner->file.unchanged_ms < quiet_ms &&
           (layout->striping.filled != 0 || ns_chunk_at(service_ns(service), planner->file.inode,
                                                        planner->file.chunk_count - 1) == chunk);
}

static enum convert_wait find_wait(struct planner *planner, const struct chunk *chunk,
                                   const struct layout *layout, enum convert_kind kind)
{
    const struct service *service = planner->service;
    bool encodes_replicas = kind == CONVERT_ENCODE && layout->replicas > 0;
    if (encodes_replicas && planner->file.is_hot) {
        return CONVERT_WAIT_HOT;
    }
    if ((encodes_replicas && converts_may_be_retried(service, planner->file.inode, chunk)) ||
        is_written(planner, chunk)) {
        return CONVERT_WAIT_WRITTEN;
    }
    if (encodes_replicas && expects_writes(planner, chunk, layout)) {
        return CONVERT_WAIT_WRITTEN;
    }
    if (planner->hold != CONVERT_WAIT_TURN) {
        return planner->hold;
    }
    if (planner->target.is_tentative) {
        return CONVERT_WAIT_SHARED;
    }
    if (kind == CONVERT_ENCODE && !planner->may_encode) {
        return CONVERT_WAIT_UPGRADE;
    }
    struct repair_health health;
    repair_health(&planner->view, chunk, &health);
    if (health.lost || (encodes_replicas && voters_differ(module_voters(service), chunk->handle))) {
        return CONVERT_WAIT_UNREADABLE;
    }
    enum convert_wait wait = kind == CONVERT_FILL ? try_filling(planner, chunk, layout)
                                                  : try_placing(planner, chunk, kind);
    /* The round needs enough replicas, and would make an awaited one stale. */
    bool lacks_replicas =
        health.good.count < min_u64(layout->replicas, service_options(service)->min_replicas) ||
        (health.good.count < layout->replicas && health.awaited > 0);
    return wait == CONVERT_WAIT_TURN && lacks_replicas ? CONVERT_WAIT_REPAIR : wait;
}

/* Repair moves parts off plain disks, but only if the encrypted ones can hold the code. */
static bool is_stuck_on_plain_disks(struct planner *planner, const struct chunk *chunk)
{
    if (planner->target.code.data == 0 || planner->file.policy.label != LABEL_ENCRYPTED) {
        return false;
    }
    struct repair_health health;
    repair_health(&planner->view, chunk, &health);
    for (uint32_t i = 0; i < health.parts.servers.count; i++) {
        if (!registry_may_hold(health.parts.servers.servers[i], LABEL_ENCRYPTED)) {
            return try_placing(planner, chunk, CONVERT_ENCODE) == CONVERT_WAIT_SERVERS;
        }
    }
    return false;
}

struct convert_verdict planner_judge(struct planner *planner, const struct inode *file,
                                     const struct chunk *chunk)
{
    const struct service *service = planner->service;
    if (planner->file.inode != file) {
        read_policy(planner, file);
    }
    planner->target = target_of(planner, chunk);
    struct convert_verdict verdict = {.code = planner->target.code,
                                      .is_foreign = planner->target.is_foreign,
                                      .is_too_weak = planner->target.is_too_weak};
    const struct layout layout = chunk_layout(planner->view.map, chunk);
    if (planner->target.stays) {
        return verdict;
    }
    uint32_t min_bytes = (uint32_t)service_options(service)->code_min_bytes;
    verdict.kind = convert_judge(&layout, chunk->length_bytes, verdict.code, min_bytes);
    verdict.is_small =
        verdict.code.data != 0 && layout.replicas > 0 && chunk->length_bytes < min_bytes;
    if (verdict.kind != CONVERT_NOTHING) {
        verdict.is_running = converts_find(module_convert(service), chunk->handle) != NULL;
        verdict.wait = verdict.is_running ? CONVERT_WAIT_TURN
                                          : find_wait(planner, chunk, &layout, verdict.kind);
    } else if (is_stuck_on_plain_disks(planner, chunk)) {
        verdict.kind = CONVERT_ENCODE;
        verdict.wait = CONVERT_WAIT_SERVERS;
    }
    if (verdict.wait == CONVERT_WAIT_TURN && module_convert(service)->failures >= FAILING_JOBS) {
        verdict.wait = CONVERT_WAIT_FAILING;
    }
    return verdict;
}

struct convert_verdict service_convert_verdict(struct service *service, const struct inode *file,
                                               const struct chunk *chunk)
{
    struct planner planner;
    planner_init(&planner, service);
    return planner_judge(&planner, file, chunk);
}

bool planner_begin(struct planner *planner, uint32_t index, const struct chunk *chunk,
                   enum convert_kind kind)
{
    struct service *service = planner->service;
    struct chunkmap *map = ns_chunkmap(service_ns(service));
    struct convert_plan plan = {.kind = kind,
                                .origin = convert_origin_of(map, chunk),
                                .code = planner->target.code};
    const struct striping *striping = &plan.origin.layout.striping;
    struct placement_want want = want_for(planner, chunk, kind);
    plan.segments = striping_unfilled(striping, 0, striping->coded_bytes);
    if (kind == CONVERT_FILL) {
        take_replicas(service, chunk, &plan);
        plan.least = want.least;
    } else if (place(service, &want, service_random(service), &plan) != CONVERT_WAIT_TURN) {
        return true;
    }
    const struct service_job draft = {.inode = inode_id(planner->file.inode),
                                      .index = index,
                                      .label = want.label,
                                      .uses_reserve =
                                          want.reserve_percent <= RESERVE_FREEING_PERCENT};
    if (want.reserve_percent == RESERVE_LAST_PERCENT &&
        module_convert(service)->status.running > 0) {
        return false;
    }
    if (kind == CONVERT_DECODE) {
        target_set_goal(planner, chunk);
    }
    /* From now on this file's policy decides, so that two policies do not undo each other. */
    if (!target_is_foreign(planner, chunk)) {
        (void)ns_chunk_adopt(service_ns(service), planner->file.inode,
                             chunkmap_find(map, chunk->handle));
    }
    return converts_add(module_convert(service), &draft, &plan) != NULL;
}

bool planner_allows(const struct service_job *job, const struct inode *file,
                    const struct chunk *chunk)
{
    const struct convert_plan *plan = &job->core.plan;
    struct planner planner;
    planner_init(&planner, job->service);
    read_policy(&planner, file);
    const struct target target = target_of(&planner, chunk);
    /* The file was removed meanwhile, and no longer speaks for others that hold the chunk. */
    if (planner.file.is_in_trash && target.stays) {
        return false;
    }
    if (plan->kind != CONVERT_ENCODE) {
        return target.copies <= chunk_copies(chunk);
    }
    struct spread servers = {0};
    for (uint32_t i = 0; i < plan->target_count; i++) {
        spread_add(&servers, registry_get(planner.view.registry, plan->targets[i]));
    }
    return !target.is_tentative &&
           safety_meets(safety_of(&servers, plan->code.parity), target.safety);
}

/* ---- what a writer needs ------------------------------------------------------------------- */
bool service_overlay_is_needed(const struct service *service, const struct chunk *chunk,
                               uint32_t offset, uint32_t length_bytes)
{
    const struct layout layout = chunk_layout(ns_chunkmap(service_ns(service)), chunk);
    if (layout.first_part == 0 || layout.replicas == 0) {
        return layout.first_part != 0;
    }
    /* A lease's round would spoil the fill that another writer waits for. */
    const struct service_job *job = converts_find(module_convert(service), chunk->handle);
    return chunk->references == 1 &&
           (striping_unfilled(&layout.striping, offset, length_bytes) != 0 ||
            (job != NULL && job->is_for_writer));
}

static enum gfs_err plan_for_writer(struct service *service, const struct inode *file,
                                    const struct chunk *chunk, bool is_cut,
                                    struct convert_plan *plan)
{
    struct repair_view view;
    struct repair_health health;
    uint32_t copies = service_copies(service, file);
    service_repair_view(service, &view);
    repair_health(&view, chunk, &health);
    struct placement_want want = {.copies = min_u64(copies, LAYOUT_SERVERS_MAX),
                                  .least = min_u64(copies, service_options(service)->min_replicas),
                                  .label = chunk->encrypted ? LABEL_ENCRYPTED
                                                            : ns_label(service_ns(service), file),
                                  .racks = ns_placement(service_ns(service), file).racks,
                                  .builds = true,
                                  .reserve_percent = is_cut ? PLACEMENT_ANY_SPACE : 0};
    enum gfs_err err = GFS_ERR_NO_REPLICA;
    if (plan->kind == CONVERT_FILL) {
        take_replicas(service, chunk, plan);
    } else if (place(service, &want, service_random(service), plan) != CONVERT_WAIT_TURN) {
        plan->target_count = 0;
        err = GFS_ERR_NO_SERVERS;
    }
    plan->least = want.least;
    bool is_readable =
        plan->segments == 0 || health.parts.good + health.parts.corrupt >= health.parts.code.data;
    if ((plan->target_count < want.copies || !is_readable) && service_is_starting(service) &&
        service_awaits_reports(service)) {
        return GFS_ERR_STARTING;
    }
    return plan->target_count >= plan->least && is_readable ? GFS_OK : err;
}

static enum gfs_err begin_for_writer(struct op *op, const struct inode *file,
                                     const struct chunk *chunk, segment_set segments, bool is_cut,
                                     struct service_job **ret_job)
{
    struct service *service = op->service;
    struct convert_plan plan = {.origin =
                                    convert_origin_of(ns_chunkmap(service_ns(service)), chunk)};
    plan.kind = plan.origin.layout.replicas > 0 ? CONVERT_FILL : CONVERT_OVERLAY;
    plan.segments = convert_widen(&plan.origin.layout.striping, segments);
    enum gfs_err err = service_is_stopping(service)
                           ? GFS_ERR_STOPPING
                           : plan_for_writer(service, file, chunk, is_cut, &plan);
    if (err != GFS_OK) {
        return err;
    }
    const struct service_job draft = {.inode = op->inode,
                                      .index = op->index,
                                      .is_for_writer = true,
                                      .uses_reserve = is_cut};
    *ret_job = converts_add(module_convert(service), &draft, &plan);
    return *ret_job != NULL ? GFS_OK : GFS_ERR_BUSY;
}

static void describe_refusal(struct op *op, const struct inode *file, const struct chunk *chunk,
                             enum gfs_err err)
{
    const struct service *service = op->service;
    char text[SHORTAGE_TEXT_BYTES] = "too few of its parts or replicas are reachable";
    if (err == GFS_ERR_NO_SERVERS) {
        const struct placement_want want = {.least =
                                                min_u64(service_copies(service, file),
                                                        service_options(service)->min_replicas),
                                            .label = ns_label(service_ns(service), file)};
        shortage_describe_placement(service_registry(service), &want, text);
    }
    bool has_cause = err == GFS_ERR_NO_SERVERS || err == GFS_ERR_NO_REPLICA;
    op_set_detail(op, "coded chunk %016llx needs replicas%s%.200s",
                  (unsigned long long)chunk->handle, has_cause ? ": " : "", has_cause ? text : "");
}

static void begin_overlay(struct op *op, const struct inode *file, const struct chunk *chunk,
                          uint32_t offset, uint32_t length_bytes, bool is_cut)
{
    struct service *service = op->service;
    struct service_job *job = converts_find(module_convert(service), chunk->handle);
    enum gfs_err err = job != NULL && job->op_count >= JOB_OPS_MAX ? GFS_ERR_BUSY : GFS_OK;
    if (job != NULL && !job->is_for_writer) {
        convert_cancel(&job->core, GFS_ERR_CHANGED);
        converts_wake(module_convert(service), 0);
        job = NULL;
    }
    if (job == NULL) {
        const struct layout layout = chunk_layout(ns_chunkmap(service_ns(service)), chunk);
        err = begin_for_writer(op, file, chunk,
                               striping_unfilled(&layout.striping, offset, length_bytes), is_cut,
                               &job);
    }
    if (err != GFS_OK) {
        describe_refusal(op, file, chunk, err);
        op->copied(op, err);
        return;
    }
    op->cow_next = NULL;
    LL_APPEND2(job->ops, op, cow_next);
    job->op_count++;
}

void service_overlay_begin(struct op *op, const struct inode *file, const struct chunk *chunk,
                           uint32_t offset, uint32_t length_bytes)
{
    begin_overlay(op, file, chunk, offset, length_bytes, false);
}

void service_overlay_begin_cut(struct op *op, const struct inode *file, const struct chunk *chunk)
{
    begin_overlay(op, file, chunk, 0, 0, true);
}
