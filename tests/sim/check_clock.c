/* Promises that must hold whatever the wall clocks do, and when machines are suspended. */
#include "check.h"
#include "master/cluster/group/group_int.h"
#include "master/fs/tree/tree.h"
#include "sim_int.h"

/* Asks the master's own code, which reads the clock of its choice. */
static bool holds_read_lease(struct sim_node *node)
{
    struct group *group = sim_group_of(node);
    if (group == NULL || group->node == NULL || !group->led) {
        return false;
    }
    sim->current = node;
    bool holds = group_leads(group);
    sim->current = NULL;
    return holds;
}

/* Promise: no master answers reads on its own once another one leads in a later term. */
static void check_read_lease(struct sim_node *node)
{
    if (!holds_read_lease(node)) {
        return;
    }
    for (uint32_t i = 0; i < sim->master_count; i++) {
        const struct sim_node *other = sim_master_at(i);
        const struct group *group = sim_group_of(other);
        if (group != NULL && group->led && group->lead_term > sim_group_of(node)->lead_term) {
            sim_fail("%s relies on its read lease while %s leads", node->name, other->name);
        }
    }
}

/* Promise: the uptime, by which things expire, is no faster than the fastest master's clock. */
static void check_uptime(const struct sim_node *node)
{
    const struct namespace *ns = sim_namespace_of(node);
    uint64_t most_ms = 2 * sim_world_age_us() / SIM_MS + 1;
    if (ns != NULL && (uint64_t)ns_uptime_ms(ns) > most_ms) {
        sim_fail("%s counts an uptime of %lld ms", node->name, (long long)ns_uptime_ms(ns));
    }
}

void check_clocks(const struct sim_node *node)
{
    check_read_lease(sim_master_at(node->number));
    check_uptime(node);
}
