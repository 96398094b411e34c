#include "spread.h"

#include <assert.h>

void spread_add(struct spread *spread, const struct registry_server *server)
{
    assert(spread->count < SPREAD_SERVERS_MAX);
    spread->servers[spread->count++] = server;
}

bool spread_has(const struct spread *spread, const struct registry_server *server)
{
    for (uint32_t i = 0; i < spread->count; i++) {
        if (spread->servers[i] == server) {
            return true;
        }
    }
    return false;
}

uint32_t spread_rack_uses(const struct spread *spread, const struct registry_server *server)
{
    uint32_t uses = 0;
    for (uint32_t i = 0; i < spread->count; i++) {
        uses += spread->servers[i]->rack_id == server->rack_id;
    }
    return uses;
}

uint32_t spread_machine_uses(const struct spread *spread, const struct registry_server *server)
{
    uint32_t uses = 0;
    for (uint32_t i = 0; i < spread->count; i++) {
        uses += spread->servers[i]->machine_id == server->machine_id;
    }
    return uses;
}

/* So many racks matter more than the label. */
static uint32_t racks_first(struct spread_policy policy)
{
    if (policy.label == spread_strict_label(policy.label)) {
        return SPREAD_SERVERS_MAX;
    }
    return policy.racks != 0 ? policy.racks : 2;
}

uint32_t spread_cost(const struct spread *spread, struct spread_policy policy,
                     const struct registry_server *server)
{
    uint32_t rack_uses = spread_rack_uses(spread, server);
    uint32_t machine_uses = spread_machine_uses(spread, server);
    uint32_t racks = racks_first(policy);
    bool misses_rack = rack_uses > 0 &&
                       (spread->count < racks || spread_score(spread, 0, NULL, NULL).racks < racks);
    return (uint32_t)misses_rack << 19 | (uint32_t)(machine_uses > 0) << 18 |
           (uint32_t)!registry_has_label(server, policy.label) << 17 |
           (uint32_t)(rack_uses > 0) << 16 | machine_uses << 8 | rack_uses;
}

static void add_to_score(struct spread_score *score, const struct spread *earlier, uint64_t label,
                         const struct registry_server *server)
{
    uint32_t machine_uses = spread_machine_uses(earlier, server);
    score->labelled += label != 0 && registry_has_label(server, label);
    score->racks += spread_rack_uses(earlier, server) == 0;
    score->machines += machine_uses == 0;
    score->shared += machine_uses;
}

struct spread_score spread_score(const struct spread *spread, uint64_t label,
                                 const struct registry_server *removed,
                                 const struct registry_server *added)
{
    struct spread_score score = {0};
    struct spread earlier;
    earlier.count = 0;
    for (uint32_t i = 0; i < spread->count; i++) {
        if (spread->servers[i] != removed) {
            add_to_score(&score, &earlier, label, spread->servers[i]);
            spread_add(&earlier, spread->servers[i]);
        }
    }
    if (added != NULL) {
        add_to_score(&score, &earlier, label, added);
    }
    return score;
}

/* The higher the better. */
static uint64_t rank(struct spread_policy policy, struct spread_score score)
{
    uint64_t strict = spread_strict_label(policy.label) != 0 ? score.labelled : 0;
    uint64_t needed_racks = score.racks < racks_first(policy) ? score.racks : racks_first(policy);
    return strict << 48 | needed_racks << 40 | (uint64_t)score.machines << 32 |
           score.labelled << 24 | score.racks << 16 | (UINT16_MAX - score.shared);
}

int spread_compare(struct spread_policy policy, struct spread_score one, struct spread_score other)
{
    return (rank(policy, one) > rank(policy, other)) - (rank(policy, one) < rank(policy, other));
}

bool spread_improves(const struct spread *spread, struct spread_policy policy,
                     const struct registry_server *to)
{
    if (spread_has(spread, to)) {
        return false;
    }
    uint64_t now = rank(policy, spread_score(spread, policy.label, NULL, NULL));
    for (uint32_t i = 0; i < spread->count; i++) {
        if (rank(policy, spread_score(spread, policy.label, spread->servers[i], to)) > now) {
            return true;
        }
    }
    return false;
}

bool spread_survives_move(const struct spread *spread, uint64_t label,
                          const struct registry_server *from, const struct registry_server *to)
{
    struct spread_score now = spread_score(spread, label, NULL, NULL);
    struct spread_score then = spread_score(spread, label, from, to);
    /* A move onto fewer machines also adds a pair of replicas that share one. */
    bool keeps_machines = then.shared <= now.shared;
    return then.labelled >= now.labelled && then.racks >= now.racks && keeps_machines;
}
