/* Decides which layout a chunk should have, from the safety of all files that hold it. Layer 6. */
#include <sys/param.h>

#include "coding_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers_module.h"
#include "service_convert.h"

void target_read_file(struct planner *planner, const struct inode *file)
{
    const struct service *service = planner->service;
    planner->file.policy = service_safety_policy(service, file);
    planner->file.plan =
        *safety_plan_cached(&planner->plans, service_registry(service), &planner->file.policy);
    planner->file.is_in_trash = ns_is_kept(service_ns(service), file);
}

static struct target of_plan(const struct safety_plan *plan)
{
    return (struct target){.code = plan->code, .safety = plan->safety, .copies = plan->copies};
}

static struct target of_policy(struct planner *planner, const struct safety_policy *policy)
{
    return of_plan(
        safety_plan_cached(&planner->other_plans, service_registry(planner->service), policy));
}

static bool can_reach(const struct planner *planner, struct code code, struct safety safety)
{
    struct safety best;
    return safety_of_code(planner->view.registry, code,
                          spread_strict_label(planner->file.policy.label), safety.racks, &best) &&
           safety_meets(best, safety);
}

/* False also while it lacks replicas or parts, which is for repair. */
static bool falls_short(const struct planner *planner, const struct chunk *chunk,
                        struct safety safety)
{
    struct repair_health health;
    repair_health(&planner->view, chunk, &health);
    return repair_is_unsafe(&planner->view, chunk, &health, safety);
}

/* The trash has no policies. Its chunks change only if the servers that stay cannot hold them. */
static struct target of_trash(struct planner *planner, const struct chunk *chunk, struct code code)
{
    if (code.data == 0 || can_reach(planner, code, (struct safety){0})) {
        return (struct target){.code = code, .copies = chunk_copies(chunk), .stays = true};
    }
    struct safety_policy policy = {.label = chunk->encrypted ? LABEL_ENCRYPTED : 0,
                                   .code = CODE_NUMBER_AUTO,
                                   .goal = MAX(chunk_copies(chunk), code.parity + 1U)};
    /* `auto` would fall back to three replicas, which those servers may not hold either. */
    if (of_policy(planner, &policy).code.data == 0) {
        policy.code = CODE_NUMBER_NONE;
    }
    return of_policy(planner, &policy);
}

/* A second rack alone does not justify a costlier layout for all that is coded. Status reports such
 * chunks, and the operator decides with the policy `racks`. */
static struct target of_file(struct planner *planner, const struct chunk *chunk, struct code code)
{
    const struct safety_plan *plan = &planner->file.plan;
    const struct safety rack = {.racks = 1};
    if (code.data == 0 || code_equal(code, plan->code) || planner->file.policy.racks != 0 ||
        plan->safety.racks == 0 || !falls_short(planner, chunk, rack) ||
        can_reach(planner, code, rack)) {
        return of_plan(plan);
    }
    struct safety_policy policy = planner->file.policy;
    policy.racks = 1;
    return of_policy(planner, &policy);
}

/* ---- shared chunks ------------------------------------------------------------------------- */

/* Adds a file's safety to the chunk's entry. False: the entry may not cover all its files yet. */
static bool add_claim(const struct planner *planner, const struct chunk *chunk,
                      struct safety *inout_safety)
{
    const struct service_converts *converts = module_convert(planner->service);
    struct service_claims *all = module_placement(planner->service);
    struct claim *claim = &all->claims[chunkmap_ref(planner->view.map, chunk) % CONVERT_CLAIMS];
    if (claim->census != all->census_number) {
        *claim = (struct claim){.census = all->census_number,
                                .has_last = (uint8_t)(claim->census + 1) == all->census_number,
                                .last = claim->current};
    }
    claim->current = safety_most(claim->current, *inout_safety);
    *inout_safety = claim->has_last ? safety_most(claim->current, claim->last) : claim->current;
    return claim->has_last && converts->counted_policy_changes == converts->policy_changes;
}

bool target_is_foreign(const struct planner *planner, const struct chunk *chunk)
{
    const struct namespace *ns = service_ns(planner->service);
    const struct inode *owner = chunk->references > 1 ? ns_chunk_owner(ns, chunk) : NULL;
    return owner != NULL && owner != planner->file.inode && !ns_is_removed(ns, owner);
}

/* A shared chunk follows its owner, as far as that is safe enough for all its files. Any of them
 * may replace a code that is not, or that the servers cannot hold, so these conversions cannot undo
 * each other. */
static void share(const struct planner *planner, const struct chunk *chunk, struct code code,
                  struct target *target)
{
    const struct safety own = target->safety;
    struct safety needed = {0};
    if (!planner->file.is_in_trash) { /* a file in the trash does not hold back the others */
        needed = own;
    }
    target->is_tentative = !add_claim(planner, chunk, &needed);
    target->safety = safety_most(own, needed);
    target->copies = MAX(MAX(target->copies, chunk_copies(chunk)), target->safety.servers + 1U);
    struct repair_health health;
    repair_health(&planner->view, chunk, &health);
    bool must_change = code.data != 0 && !planner->file.is_in_trash &&
                       (health.under || repair_is_unsafe(&planner->view, chunk, &health, own)) &&
                       !can_reach(planner, code, own);
    target->is_foreign = !must_change && target_is_foreign(planner, chunk);
    if (!target->is_foreign && target->code.data != 0 && !safety_meets(own, target->safety) &&
        !can_reach(planner, target->code, target->safety)) {
        target->code = (struct code){0};
        target->is_too_weak = !must_change;
    }
    target->stays |= target->is_foreign || target->is_too_weak;
}

/* A file with a low goal may have been moved here from a code that made up for it. So conversion
 * takes no chunk below its directory's goal; setgoal does that itself, unless it is shared. */
static uint32_t least_copies(const struct planner *planner, const struct chunk *chunk,
                             struct code code)
{
    uint32_t copies = code.data != 0 ? code.parity + 1U : chunk_copies(chunk);
    struct policy_value goal;
    if (copies <= planner->file.plan.copies || planner->file.policy.code != CODE_NUMBER_NONE ||
        !ns_policy(service_ns(planner->service), planner->file.inode, POLICY_GOAL, &goal)) {
        return 0;
    }
    return MIN(copies, (uint32_t)goal.value);
}

struct target target_of(struct planner *planner, const struct chunk *chunk)
{
    const struct code code = chunk_layout(planner->view.map, chunk).striping.code;
    struct target target =
        planner->file.is_in_trash ? of_trash(planner, chunk, code) : of_file(planner, chunk, code);
    if (!planner->file.is_in_trash) {
        target.copies = MAX(target.copies, least_copies(planner, chunk, code));
    }
    if (chunk->references > 1 && !target.stays) {
        share(planner, chunk, code, &target);
    }
    return target;
}

/* ---- goals --------------------------------------------------------------------------------- */

bool target_set_goal(const struct planner *planner, const struct chunk *chunk)
{
    struct service *service = planner->service;
    uint32_t goal = MIN(planner->target.copies, LAYOUT_SERVERS_MAX);
    bool may_lower = !service_is_starting(service) && service_may_delete(service);
    if (goal == chunk_copies(chunk) || (goal < chunk_copies(chunk) && !may_lower) ||
        service_is_outdated(service) || journal_full(service_journal(service))) {
        return goal != chunk_copies(chunk);
    }
    struct chunk *changed = chunkmap_find(ns_chunkmap(service_ns(service)), chunk->handle);
    if (ns_chunk_set_goal(service_ns(service), changed, goal, service_changes(service)) == GFS_OK) {
        service_save(service);
    }
    return true;
}

/* ---- encryption ---------------------------------------------------------------------------- */

/* Repair knows only a chunk's mark and its owner, which may be another file, or unknown. Parts have
 * their own mark, and the owner of any one chunk that has them. */
static bool is_known_as_encrypted(const struct planner *planner, const struct chunk *chunk)
{
    const struct namespace *ns = service_ns(planner->service);
    /* This only saves a search of the owner's policies for each chunk. */
    if (ns_says_label(ns) && ns_chunk_owner(ns, chunk) == planner->file.inode) {
        return true;
    }
    return service_chunk_label(ns, chunk) == LABEL_ENCRYPTED;
}

bool target_require_encryption(struct planner *planner, const struct chunk *chunk)
{
    struct service *service = planner->service;
    const struct stripe_set *set = chunk_stripe_set(planner->view.map, chunk);
    if (is_known_as_encrypted(planner, chunk) &&
        (set == NULL ||
         is_known_as_encrypted(planner, stripe_set_part(planner->view.map, set, 0)))) {
        return false;
    }
    /* The mark is permanent and binds the other files too. With too few encrypting servers it would
     * stop their repair, even after the policy is removed. */
    if (service_is_outdated(service) || journal_full(service_journal(service)) ||
        !repair_fits_encrypted_disks(&planner->view, chunk)) {
        return true;
    }
    struct namespace *ns = service_ns(service);
    struct chunk *changed = chunkmap_find(ns_chunkmap(ns), chunk->handle);
    if (ns_chunk_require_encryption(ns, changed, service_changes(service)) == GFS_OK) {
        planner->marked += 1 + (set != NULL ? code_parts(set->code) : 0);
        service_save(service);
    }
    return true;
}

void service_convert_policies_changed(struct service *service)
{
    module_convert(service)->policy_changes++;
}
