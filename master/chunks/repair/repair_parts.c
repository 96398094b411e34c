/* The parts of coded chunks: a part is judged, and placed, by its siblings. Layer 5. */
#include "repair_impl.h"

static void count_part(const struct repair_view *view, const struct chunk *part, bool is_sibling,
                       struct repair_parts *parts)
{
    bool good = part->length_bytes == 0; /* its zeros are known */
    bool sound = good;
    bool corrupt = false;
    bool awaited = false;
    const struct registry_server *only = NULL;
    for (uint32_t i = 0; i < part->location_count; i++) {
        struct chunk_location location = chunk_location(view->map, part, i);
        const struct registry_server *server = view->registry->servers[location.server];
        bool is_ok = location.state == CHUNK_LOCATION_OK;
        if ((!is_ok && location.state != CHUNK_LOCATION_CORRUPT) || server->forgotten) {
            continue;
        }
        if (repair_is_up(view, server)) {
            if (is_ok) {
                only = good ? NULL : server;
            }
            good = good || is_ok;
            sound = sound || (is_ok && !registry_is_failing(server));
            corrupt = corrupt || !is_ok;
        } else {
            awaited = awaited || (is_ok && repair_is_awaited(view, server));
        }
        if (is_sibling && parts->servers.count < SPREAD_SERVERS_MAX) {
            spread_add(&parts->servers, server);
        }
    }
    if (only != NULL) {
        spread_add(&parts->single, only);
    }
    parts->has_surplus |= part->location_count > 1;
    parts->good += good;
    parts->sound += sound;
    parts->corrupt += corrupt && !good;
    parts->awaited += awaited && !good;
}

void repair_count_parts(const struct repair_view *view, const struct chunk *chunk,
                        struct repair_parts *ret_parts)
{
    const struct stripe_set *set =
        chunk->extended || chunk_is_part(chunk) ? chunk_stripe_set(view->map, chunk) : NULL;
    ret_parts->code = set != NULL ? set->code : (struct code){0};
    ret_parts->good = ret_parts->sound = ret_parts->corrupt = ret_parts->awaited = 0;
    ret_parts->has_surplus = false;
    ret_parts->servers.count = ret_parts->single.count = 0;
    for (uint32_t i = 0; i < code_parts(ret_parts->code); i++) {
        const struct chunk *part = stripe_set_part(view->map, set, i);
        count_part(view, part, part != chunk, ret_parts);
    }
}

/* A part that may be better off on another server. */
struct move {
    const struct repair_view *view;
    const struct chunk *part;
    const struct repair_parts *parts;
    const struct registry_server *from;
    struct spread_policy policy;
    uint32_t cost; /* of staying */
};

static bool is_cheaper(const struct move *move, const struct registry_server *server)
{
    uint32_t cost = part_cost(&move->parts->servers, move->parts->code, move->policy, server);
    return cost < move->cost && cost < PART_BARRED && !server->slow &&
           repair_has_room(server, move->part);
}

static bool has_cheaper_server(const struct move *move, const struct repair_sample *sample)
{
    for (uint32_t i = 0; i < sample->count; i++) {
        if (is_cheaper(move, move->view->registry->servers[sample->slots[i]])) {
            return true;
        }
    }
    return false;
}

typedef uint32_t uses_fn(const struct spread *spread, const struct registry_server *server);

/* The sample has one server of each rack or machine, which a sibling may have taken. All servers
 * are searched only if such a domain has fewer parts, so an evenly spread chunk costs no search. */
static bool has_cheaper_domain(const struct move *move, const struct repair_sample *sample,
                               uses_fn *uses)
{
    const struct registry *registry = move->view->registry;
    const struct spread *siblings = &move->parts->servers;
    uint32_t own_uses = uses(siblings, move->from);
    if (own_uses > 0 && has_cheaper_server(move, sample)) {
        return true;
    }
    bool is_uneven = false;
    for (uint32_t i = 0; own_uses > 1 && !is_uneven && i < sample->count; i++) {
        uint32_t other_uses = uses(siblings, registry->servers[sample->slots[i]]);
        is_uneven = other_uses > 0 && other_uses < own_uses;
    }
    for (size_t i = 0; is_uneven && i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];
        if (repair_is_up(move->view, server) && registry_takes_chunks(server) &&
            is_cheaper(move, server)) {
            return true;
        }
    }
    return false;
}

enum repair_misplaced repair_part_misplaced(const struct repair_view *view,
                                            const struct chunk *part,
                                            const struct repair_health *health)
{
    if (health->staying.count != 1) {
        return REPAIR_WELL_PLACED;
    }
    struct move move = {.view = view,
                        .part = part,
                        .parts = &health->parts,
                        .from = health->staying.servers[0],
                        .policy = repair_policy_of(view, part)};
    move.cost = part_cost(&move.parts->servers, move.parts->code, move.policy, move.from);
    const struct repair_pool *pool = repair_pool_of(view, move.policy.label);
    const struct repair_pool *any = repair_pool_of(view, spread_strict_label(move.policy.label));
    bool is_off_label = !registry_has_label(move.from, move.policy.label);
    if ((move.cost >= PART_BARRED || is_off_label) &&
        (has_cheaper_server(&move, &pool->emptiest) ||
         has_cheaper_server(&move, &pool->machines))) {
        return is_off_label ? REPAIR_MISPLACED_LABEL : REPAIR_MISPLACED_MACHINES;
    }
    if (has_cheaper_domain(&move, &pool->machines, spread_machine_uses) ||
        (any != pool && has_cheaper_domain(&move, &any->machines, spread_machine_uses))) {
        return REPAIR_MISPLACED_MACHINES;
    }
    if (has_cheaper_domain(&move, &pool->racks, spread_rack_uses) ||
        (any != pool && has_cheaper_domain(&move, &any->racks, spread_rack_uses))) {
        return REPAIR_MISPLACED_RACKS;
    }
    return REPAIR_WELL_PLACED;
}

/* No sample is sure to have a server that the siblings allow, so this looks at all of them. */
enum shortage repair_part_targets(const struct repair_view *view, const struct chunk *part,
                                  const struct repair_health *health, struct spread *targets)
{
    uint64_t label = spread_strict_label(repair_policy_of(view, part).label);
    enum shortage shortage = SHORTAGE_PARTS;
    if (view->topology != NULL) { /* it offers no full servers, and none without the label */
        const struct repair_pool *pool = repair_pool_of(view, label);
        if (pool->writable < pool->in_service) {
            shortage = SHORTAGE_SPACE;
        } else if (pool->in_service < repair_pool_of(view, 0)->in_service) {
            shortage = SHORTAGE_ENCRYPTION;
        }
    }
    struct topology_search search =
        repair_search(view, part, health, (struct spread_policy){.label = label});
    const struct registry_server *server;
    while (targets->count < 2 && (server = topology_search_next(&search)) != NULL) {
        if (!repair_is_up(view, server) || server->duty != REGISTRY_IN_SERVICE ||
            registry_is_failing(server) || !server->knows_coding ||
            part_is_barred(&health->parts.servers, health->parts.code, server)) {
            continue;
        }
        if (!registry_may_hold(server, label)) {
            shortage = shortage == SHORTAGE_PARTS ? SHORTAGE_ENCRYPTION : shortage;
        } else if (server->load.read_only || !repair_has_room(server, part)) {
            shortage = SHORTAGE_SPACE;
        } else {
            spread_add(targets, server);
        }
    }
    return targets->count > 0 ? SHORTAGE_NONE : shortage;
}
