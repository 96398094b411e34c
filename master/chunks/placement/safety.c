#include "safety.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "part_placement.h"

#define USUAL_GOAL 3U /* a code replaces this goal, unless it was set nearer to the file */

bool safety_meets(struct safety has, struct safety wanted)
{
    return has.servers >= wanted.servers && has.machines >= wanted.machines &&
           has.racks >= wanted.racks;
}

struct safety safety_least(struct safety one, struct safety other)
{
    return (struct safety){min_u64(one.servers, other.servers),
                           min_u64(one.machines, other.machines), min_u64(one.racks, other.racks)};
}

struct safety safety_most(struct safety one, struct safety other)
{
    return (struct safety){max_u64(one.servers, other.servers),
                           max_u64(one.machines, other.machines), max_u64(one.racks, other.racks)};
}

typedef uint32_t uses_fn(const struct spread *spread, const struct registry_server *server);

/* How many machines or racks may fail, if those that hold the most go first. */
static uint8_t domains_survived(const struct spread *servers, uint32_t spare, uses_fn *uses)
{
    uint8_t members[SPREAD_SERVERS_MAX + 1] = {0}; /* by the size of their domain */
    for (uint32_t i = 0; i < servers->count; i++) {
        members[uses(servers, servers->servers[i])]++;
    }
    uint32_t survived = 0;
    for (uint32_t size = servers->count; size > 0; size--) {
        uint32_t domains = members[size] / size;
        if (domains * size > spare) {
            return (uint8_t)(survived + spare / size);
        }
        survived += domains;
        spare -= domains * size;
    }
    return (uint8_t)(survived + spare); /* the rest cannot be lost, as empty parts */
}

struct safety safety_of(const struct spread *servers, uint32_t spare)
{
    return (struct safety){(uint8_t)spare, domains_survived(servers, spare, spread_machine_uses),
                           domains_survived(servers, spare, spread_rack_uses)};
}

static const char *plural(uint32_t count)
{
    return count == 1 ? "" : "s";
}

const char *safety_format(struct safety safety, char ret_text[SAFETY_TEXT_BYTES])
{
    (void)snprintf(ret_text, SAFETY_TEXT_BYTES, "%u chunkserver%s, %u machine%s or %u rack%s",
                   safety.servers, plural(safety.servers), safety.machines, plural(safety.machines),
                   safety.racks, plural(safety.racks));
    return ret_text;
}

/* ---- what the cluster allows --------------------------------------------------------------- */

static bool counts(const struct registry_server *server, uint64_t label)
{
    return !server->forgotten && server->duty != REGISTRY_DRAINING &&
           registry_has_label(server, label);
}

/* The machines or racks with the label, up to `most`. */
static uint32_t count_domains(const struct registry *registry, uint64_t label, uses_fn *uses,
                              uint32_t limit)
{
    struct spread found;
    found.count = 0;
    for (size_t i = 0; i < registry->count && found.count < limit; i++) {
        const struct registry_server *server = registry->servers[i];
        if (counts(server, label) && uses(&found, server) == 0) {
            spread_add(&found, server);
        }
    }
    return found.count;
}

struct registry safety_without(const struct registry *registry,
                               const struct registry_selection *drained,
                               struct registry_server **ret_servers)
{
    struct registry rest = {.servers = ret_servers};
    for (size_t i = 0; i < registry->count; i++) {
        if (counts(registry->servers[i], 0) &&
            !registry_is_selected(drained, registry->servers[i])) {
            rest.servers[rest.count++] = registry->servers[i];
        }
    }
    return rest;
}

bool safety_loses_rack(const struct registry *registry, const struct registry *rest, uint32_t racks)
{
    return count_domains(rest, 0, spread_rack_uses, racks) <
           count_domains(registry, 0, spread_rack_uses, racks);
}

/* Adds servers as placement does: to the machines with the fewest parts. */
static void add_evenly(const struct registry *registry, struct code code, uint64_t label,
                       uint32_t rack_parts, struct spread *taken)
{
    for (uint32_t limit = 1; limit <= code.parity; limit++) {
        for (size_t i = 0; i < registry->count && taken->count < code_parts(code); i++) {
            const struct registry_server *server = registry->servers[i];
            if (counts(server, label) && spread_machine_uses(taken, server) < limit &&
                spread_rack_uses(taken, server) < rack_parts && !spread_has(taken, server)) {
                spread_add(taken, server);
            }
        }
    }
}

bool safety_of_code(const struct registry *registry, struct code code, uint64_t label,
                    uint32_t racks, struct safety *ret_safety)
{
    struct spread taken = {0};
    add_evenly(registry, code, label, part_rack_limit(code, max_u64(racks, 1)), &taken);
    if (racks == 0) {
        add_evenly(registry, code, label, part_rack_limit(code, 0), &taken);
    }
    if (taken.count < code_parts(code)) {
        return false;
    }
    *ret_safety = safety_of(&taken, code.parity);
    return true;
}

/* ---- plans --------------------------------------------------------------------------------- */

struct cluster {
    const struct registry *registry;
    uint64_t label;           /* of the servers that count */
    uint32_t machines, racks; /* at least 1; counted only as far as any plan cares */
};

/* Replicas survive one rack where there are several, unless the policy names a number. */
static struct safety of_replicas(const struct cluster *cluster, const struct safety_policy *policy,
                                 uint32_t copies)
{
    uint32_t racks = min_u64(policy->racks != 0 ? policy->racks : 2, cluster->racks);
    return (struct safety){(uint8_t)(copies - 1), (uint8_t)(min_u64(copies, cluster->machines) - 1),
                           (uint8_t)(min_u64(copies, racks) - 1)};
}

/* The servers with the policy's label decide the width, and those with `label` must hold it. */
static void plan_auto(const struct cluster *cluster, const struct safety_policy *policy,
                      uint64_t label, struct safety_plan *plan)
{
    static const struct code CHEAPEST_FIRST[] = {{8, 3}, {4, 2}, {2, 2}};
    uint32_t machines =
        count_domains(cluster->registry, policy->label, spread_machine_uses, GFS_GOAL_MAX);
    plan->copies = max_u64(policy->goal, USUAL_GOAL);
    plan->safety = of_replicas(cluster, policy, plan->copies);
    plan->refusal = plan->copies > CODE_PARITY_MAX + 1 ? SAFETY_BELOW_GOAL : SAFETY_FEW_MACHINES;
    for (size_t i = 0; i < sizeof(CHEAPEST_FIRST) / sizeof(CHEAPEST_FIRST[0]); i++) {
        struct code code = CHEAPEST_FIRST[i];
        struct safety best;
        code.parity = max_u64(code.parity, plan->safety.servers);
        if (code.parity > CODE_PARITY_MAX || machines < code_parts(code)) {
            continue;
        }
        if (safety_of_code(cluster->registry, code, label, plan->safety.racks, &best) &&
            safety_meets(best, plan->safety)) {
            plan->code = code;
            plan->copies = code.parity + 1U;
            plan->refusal = SAFETY_ACCEPTED;
            return;
        }
        plan->refusal = SAFETY_BELOW_RACKS;
    }
}

static void plan_code(const struct cluster *cluster, const struct safety_policy *policy,
                      struct code code, struct safety_plan *plan)
{
    uint32_t firm_goal = policy->goal > USUAL_GOAL
                             ? policy->goal
                             : min_u64(policy->goal, max_u64(policy->nearer_goal, 1));
    struct safety firm = of_replicas(cluster, policy, firm_goal);
    plan->copies = max_u64(policy->goal, code.parity + 1U);
    plan->safety = of_replicas(cluster, policy, plan->copies);
    firm.racks = plan->safety.racks;

    /* A code that the servers cannot hold is still the aim, and any code survives one machine. */
    struct safety best = safety_most(firm, (struct safety){0, cluster->machines > 1, 0});
    best = safety_least(best, (struct safety){code.parity, code.parity, code.parity});
    best.servers = code.parity;
    if (safety_of_code(cluster->registry, code, cluster->label, 0, &best) && firm.racks > 0 &&
        !safety_of_code(cluster->registry, code, cluster->label, firm.racks, &best)) {
        best.racks = 0;
    }
    if (safety_meets(best, firm)) {
        plan->code = code;
        plan->safety = (struct safety){code.parity, best.machines, firm.racks};
    } else {
        bool meets_goal = best.servers >= firm.servers && best.machines >= firm.machines;
        plan->refusal = meets_goal ? SAFETY_BELOW_RACKS : SAFETY_BELOW_GOAL;
    }
}

struct safety_plan safety_plan(const struct registry *registry, const struct safety_policy *policy)
{
    assert(policy->goal >= 1);
    uint32_t limit = policy->code == CODE_NUMBER_NONE ? policy->goal : GFS_GOAL_MAX;
    uint64_t label = spread_strict_label(policy->label);
    uint32_t machines = count_domains(registry, label, spread_machine_uses, limit);
    uint32_t racks = count_domains(registry, label, spread_rack_uses, max_u64(policy->racks, 2));
    const struct cluster cluster = {registry, label, max_u64(machines, 1), max_u64(racks, 1)};
    struct safety_plan plan = {.safety = of_replicas(&cluster, policy, policy->goal),
                               .copies = policy->goal};
    struct code code;
    if (policy->code == CODE_NUMBER_AUTO) {
        plan_auto(&cluster, policy, policy->label, &plan);
        if (plan.refusal == SAFETY_BELOW_RACKS && label != policy->label) {
            plan_auto(&cluster, policy, label, &plan);
        }
    } else if (code_from_number(policy->code, &code)) {
        plan_code(&cluster, policy, code, &plan);
    }
    /* A code does not ask for more replicas than there are servers. */
    plan.copies =
        max_u64(policy->goal, min_u64(plan.copies, (uint32_t)registry_known_count(registry)));
    plan.safety.servers = (uint8_t)min_u64(plan.safety.servers, plan.copies - 1);
    plan.promised = plan.safety;
    if (policy->racks > cluster.racks) {
        plan.promised.racks = (uint8_t)(min_u64(policy->racks, plan.copies) - 1);
    }
    assert(plan.code.data == 0 || plan.code.parity >= plan.safety.servers);
    return plan;
}

void safety_describe_refusal(const struct safety_policy *policy, const struct safety_plan *plan,
                             char *ret_text, size_t text_bytes)
{
    char code[CODE_TEXT_BYTES];
    (void)code_policy_format(policy->code, code);
    if (plan->refusal == SAFETY_BELOW_GOAL) {
        (void)snprintf(ret_text, text_bytes,
                       "code=%s survives fewer failures here than goal=%u; lower the goal, or "
                       "choose another code",
                       code, policy->goal);
    } else if (plan->refusal == SAFETY_BELOW_RACKS) {
        (void)snprintf(ret_text, text_bytes,
                       "code=%s does not survive the loss of %u rack%s here, as replicas do; add "
                       "racks, or accept that with racks=1",
                       code, plan->safety.racks, plural(plan->safety.racks));
    } else {
        (void)snprintf(ret_text, text_bytes, "code=auto needs at least %u machines%s",
                       (unsigned)max_u64(policy->goal, USUAL_GOAL) + 1,
                       policy->label != 0 ? " with the label" : "");
    }
}

const struct safety_plan *safety_plan_cached(struct safety_cache *cache,
                                             const struct registry *registry,
                                             const struct safety_policy *policy)
{
    static_assert(sizeof(*policy) == sizeof(uint64_t) + 4 * sizeof(uint32_t), "it has no padding");
    if (memcmp(&cache->policy, policy, sizeof(*policy)) != 0) {
        *cache = (struct safety_cache){*policy, safety_plan(registry, policy)};
    }
    return &cache->plan;
}
