#include "placement.h"

#include <assert.h>

#include "part_placement.h"
#include "spread.h"

uint64_t placement_random(uint64_t *random_state)
{
    uint64_t z = (*random_state += 0x9e3779b97f4a7c15u);
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
}

static bool contains(const uint16_t *slots, size_t count, uint16_t slot)
{
    for (size_t i = 0; i < count; i++) {
        if (slots[i] == slot) {
            return true;
        }
    }
    return false;
}

/* Never 0. */
static uint64_t free_mib(const struct registry_server *server)
{
    const struct registry_load *load = &server->load;
    uint64_t free_bytes =
        load->capacity_bytes > load->used_bytes ? load->capacity_bytes - load->used_bytes : 0;
    uint64_t mib = (free_bytes >> 20) + 1;
    return mib < UINT32_MAX ? mib : UINT32_MAX;
}

/* Weighted so that a server's share grows with the square root of its free space. */
static uint64_t busy_of(const struct registry_server *server)
{
    return ((uint64_t)server->recent * server->recent << 12) / free_mib(server);
}

/* Which less suitable servers may be chosen too. */
struct placement_from {
    bool slow;
    bool doubtful;
    uint32_t refused; /* flags of a part's cost */
};

bool placement_has_space(const struct registry_server *server, const struct placement_want *want)
{
    const struct registry_load *load = &server->load;
    if (want->reserve_percent == PLACEMENT_ANY_SPACE) {
        return true;
    }
    if (want->reserve_percent == 0 || load->capacity_bytes == 0) {
        return !load->read_only;
    }
    uint64_t reserve_bytes = load->free_min_bytes / 100 * want->reserve_percent;
    return (!load->read_only || want->reserve_percent < 100) &&
           load->used_bytes + want->bytes + reserve_bytes <= load->capacity_bytes;
}

static bool eligible(const struct registry_server *server, const struct placement_want *want,
                     const struct placement_from *from, const uint16_t *chosen, size_t count)
{
    return server->up && server->duty == REGISTRY_IN_SERVICE && !registry_is_failing(server) &&
           placement_has_space(server, want) && (server->knows_coding || !want->builds) &&
           registry_may_hold(server, want->label) && (from->slow || !server->slow) &&
           (from->doubtful || server->doubts == 0) && !contains(chosen, count, server->slot) &&
           !contains(want->exclude, want->exclude_count, server->slot);
}

static bool takes_full_servers(const struct placement_want *want)
{
    return want->reserve_percent == PLACEMENT_ANY_SPACE ||
           (want->reserve_percent > 0 && want->reserve_percent < 100);
}

/* Draws one more server; false when none is left. */
static bool choose_one(const struct registry *registry, const struct placement_want *want,
                       const struct placement_from *from, uint64_t *random_state,
                       const uint16_t *chosen, size_t count, uint16_t *ret_slot)
{
    struct spread spread = {0};
    for (size_t i = 0; i < count; i++) {
        spread_add(&spread, registry->servers[chosen[i]]);
    }
    uint32_t least_cost = UINT32_MAX;
    uint64_t least_busy = UINT64_MAX, total = 0;
    struct topology_search search = {.topology = takes_full_servers(want) ? NULL : want->topology,
                                     .registry = registry,
                                     .others = &spread,
                                     .code = want->code,
                                     .policy = {want->label, want->racks}};
    const struct registry_server *server;
    topology_search_begin(&search, *random_state);
    while ((server = topology_search_next(&search)) != NULL) {
        if (!eligible(server, want, from, chosen, count)) {
            continue;
        }
        uint32_t cost = topology_search_cost(&search, server);
        uint64_t busy = busy_of(server);
        if (want->code.data != 0 &&
            spread_rack_uses(&spread, server) >= part_rack_limit(want->code, want->safety.racks)) {
            continue;
        }
        topology_search_accept(&search, cost);
        if ((cost & from->refused) != 0 || cost > least_cost ||
            (cost == least_cost && busy > least_busy)) {
            continue;
        }
        if (cost < least_cost || busy < least_busy) {
            least_cost = cost;
            least_busy = busy;
            total = 0;
        }
        /* Reservoir: each is kept with a chance of its weight over the sum so far. */
        uint64_t weight = free_mib(server);
        total += weight;
        if (placement_random(random_state) % total < weight) {
            *ret_slot = server->slot;
        }
    }
    return total > 0;
}

static bool is_safe(const struct registry *registry, const struct placement_want *want,
                    const uint16_t *slots, size_t count)
{
    struct spread spread = {0};
    if (count < want->least || safety_meets((struct safety){0}, want->safety)) {
        return true; /* the caller sees that they are too few */
    }
    for (size_t i = 0; i < count; i++) {
        spread_add(&spread, registry->servers[slots[i]]);
    }
    uint32_t spare = want->code.data != 0 ? want->code.parity : (uint32_t)count - 1;
    return safety_meets(safety_of(&spread, spare), want->safety);
}

static size_t choose(const struct registry *registry, const struct placement_want *want,
                     const struct placement_from *from, uint64_t *random_state, uint16_t *ret_slots)
{
    struct placement_from allowed = *from;
    size_t count = 0;
    if (want->code.data != 0) {
        bool has_racks = topology_has_racks(want->topology, registry, want->code,
                                            spread_strict_label(want->label));
        allowed.refused = PART_BARRED | (has_racks ? PART_RACK_LIMIT : 0);
    }
    while (count < want->copies && choose_one(registry, want, &allowed, random_state, ret_slots,
                                              count, &ret_slots[count])) {
        count++;
    }
    return is_safe(registry, want, ret_slots, count) ? count : 0;
}

size_t placement_choose(const struct registry *registry, const struct placement_want *want,
                        uint64_t *random_state, uint16_t ret_slots[LAYOUT_SERVERS_MAX])
{
    static const struct placement_from good = {0}, slow = {.slow = true},
                                       any = {.slow = true, .doubtful = true};
    assert(want->copies <= LAYOUT_SERVERS_MAX);
    size_t count = choose(registry, want, &good, random_state, ret_slots);
    if (count < want->copies && count < want->least) {
        count = choose(registry, want, &slow, random_state, ret_slots);
    }
    if (count == 0 || (count < want->copies && count < want->least)) {
        count = choose(registry, want, &any, random_state, ret_slots);
    }
    return count;
}

void placement_note(struct registry *registry, uint16_t slot)
{
    struct registry_server *server = registry_get(registry, slot);
    if (server != NULL && server->recent < (1u << 24)) {
        server->recent += 256;
    }
}
