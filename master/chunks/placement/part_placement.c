#include "part_placement.h"

#include <stdio.h>

uint32_t part_cost(const struct spread *others, struct code code, struct spread_policy policy,
                   const struct registry_server *server)
{
    uint32_t machine_uses = spread_machine_uses(others, server);
    uint32_t rack_uses = spread_rack_uses(others, server);
    uint32_t cost = machine_uses << 16 | rack_uses << 1;
    if (machine_uses >= code.parity || spread_has(others, server) ||
        !registry_may_hold(server, policy.label)) {
        cost |= PART_BARRED;
    }
    if (!registry_has_label(server, policy.label)) {
        cost |= policy.racks > 2 ? 1U : 1U << 8; /* PART_RACK_LIMIT saves only one rack */
    }
    if (policy.racks > 2 && rack_uses >= part_rack_limit(code, policy.racks - 1)) {
        cost |= PART_RACK_SHARE;
    }
    bool needs_rack = policy.racks != 1 || policy.label == spread_strict_label(policy.label);
    return needs_rack && rack_uses >= code.parity ? cost | PART_RACK_LIMIT : cost;
}

struct places {
    struct code code;
    uint64_t label;
    uint32_t refused; /* flags of a cost */
    bool only_up;
};

/* How many parts can be placed, at most all. */
static uint32_t count_places(const struct registry *registry, const struct places *places)
{
    struct spread taken = {0};
    for (size_t i = 0; i < registry->count && taken.count < code_parts(places->code); i++) {
        const struct registry_server *server = registry->servers[i];
        uint32_t cost = part_cost(&taken, places->code, (struct spread_policy){0}, server);
        if (!server->forgotten && server->duty != REGISTRY_DRAINING &&
            (server->up || !places->only_up) && registry_has_label(server, places->label) &&
            (cost & (PART_BARRED | places->refused)) == 0) {
            spread_add(&taken, server);
        }
    }
    return taken.count;
}

bool part_placement_has_racks(const struct registry *registry, struct code code, uint64_t label)
{
    const struct places places = {.code = code, .label = label, .refused = PART_RACK_LIMIT};
    return count_places(registry, &places) == code_parts(code);
}

bool part_placement_unmet(const struct registry *registry, struct code code, uint64_t label,
                          char *ret_text, size_t text_bytes)
{
    const struct places places = {.code = code, .label = label, .only_up = true};
    uint32_t count = count_places(registry, &places);
    char text[CODE_TEXT_BYTES];
    if (count == code_parts(code)) {
        return false;
    }
    (void)snprintf(ret_text, text_bytes,
                   "code=%s needs %u chunkservers%s, at most %u on one machine, and %u such %s up",
                   code_format(code, text), code_parts(code), label != 0 ? " with the label" : "",
                   code.parity, count, count == 1 ? "chunkserver is" : "chunkservers are");
    return true;
}

bool part_placement_is_crowded(const struct spread *servers, struct code code)
{
    for (uint32_t i = 0; i < servers->count; i++) {
        if (spread_machine_uses(servers, servers->servers[i]) > code.parity) {
            return true;
        }
    }
    return false;
}
