#include "topology.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "master/core/tables/tables.h"

#define POOLS_MAX 32U
#define PLANS_MAX 32U
#define RACKS_MAX (SPREAD_SERVERS_MAX + 1U) /* so a full list has a rack that a chunk lacks */
#define CHOICES   16U                       /* accepted servers that end a search */
#define PATIENCE  256U                      /* offers after which one accepted server is enough */

/* The servers with one label that take chunks. */
struct topology_pool {
    uint64_t label;
    uint32_t count, rack_count;
    uint16_t racks[RACKS_MAX];
    uint16_t slots[REGISTRY_SERVERS_MAX];
};

struct topology {
    uint64_t generation, visits;
    struct topology_entries {
        uint64_t until_ms;
        size_t known_count, up_count;
        uint32_t pool_count, plan_count;
        bool has_space;
        struct space space;
        struct topology_answer {
            bool is_known, value;
        } has_racks[2][CODE_DATA_MAX + 1][CODE_PARITY_MAX + 1]; /* first: with encryption */
    } entries;
    struct safety_cache plans[PLANS_MAX];
    struct topology_pool pools[POOLS_MAX];
};

struct topology *topology_refresh(struct topology **inout_cache, const struct registry *registry,
                                  uint64_t now_ms)
{
    if (registry->count <= TOPOLOGY_SMALL_SERVERS) {
        return NULL;
    }
    if (*inout_cache == NULL) {
        *inout_cache = calloc(1, sizeof(**inout_cache));
    }
    struct topology *topology = *inout_cache;
    size_t known_count = registry_known_count(registry);
    if (topology != NULL &&
        (now_ms >= topology->entries.until_ms || topology->entries.known_count != known_count ||
         topology->entries.up_count != registry->up_count)) {
        topology->generation++;
        topology->entries = (struct topology_entries){.until_ms = now_ms + TOPOLOGY_LIFE_MS,
                                                      .known_count = known_count,
                                                      .up_count = registry->up_count};
    }
    return topology;
}

void topology_expire(struct topology *topology)
{
    if (topology != NULL) {
        topology->entries.until_ms = 0;
    }
}

void topology_free(struct topology *topology)
{
    free(topology);
}

uint64_t topology_generation(const struct topology *topology)
{
    return topology != NULL ? topology->generation : 0;
}

uint64_t topology_visits(const struct topology *topology)
{
    return topology != NULL ? topology->visits : 0;
}

struct safety_plan topology_plan(struct topology *topology, const struct registry *registry,
                                 const struct safety_policy *policy)
{
    if (topology == NULL) {
        return safety_plan(registry, policy);
    }
    for (uint32_t i = 0; i < min_u64(topology->entries.plan_count, PLANS_MAX); i++) {
        if (memcmp(&topology->plans[i].policy, policy, sizeof(*policy)) == 0) {
            return topology->plans[i].plan;
        }
    }
    struct safety_cache *entry = &topology->plans[topology->entries.plan_count++ % PLANS_MAX];
    *entry = (struct safety_cache){*policy, safety_plan(registry, policy)};
    return entry->plan;
}

bool topology_has_racks(struct topology *topology, const struct registry *registry,
                        struct code code, uint64_t label)
{
    if (topology == NULL) {
        return part_placement_has_racks(registry, code, label);
    }
    assert(label == spread_strict_label(label));
    assert(code.data <= CODE_DATA_MAX && code.parity <= CODE_PARITY_MAX);
    struct topology_answer *answer =
        &topology->entries.has_racks[label != 0][code.data][code.parity];
    if (!answer->is_known) {
        *answer = (struct topology_answer){true, part_placement_has_racks(registry, code, label)};
    }
    return answer->value;
}

struct space topology_space(struct topology *topology, const struct registry *registry)
{
    if (topology == NULL) {
        return space_count(registry, NULL);
    }
    if (!topology->entries.has_space) {
        topology->entries.space = space_count(registry, NULL);
        topology->entries.has_space = true;
    }
    return topology->entries.space;
}

/* ---- searches ------------------------------------------------------------------------------ */

static void add_rack(struct topology_pool *pool, uint16_t rack_id)
{
    if (pool->rack_count == RACKS_MAX) {
        return;
    }
    for (uint32_t i = 0; i < pool->rack_count; i++) {
        if (pool->racks[i] == rack_id) {
            return;
        }
    }
    pool->racks[pool->rack_count++] = rack_id;
}

static const struct topology_pool *pool_of(const struct topology_search *search, uint64_t label)
{
    struct topology *topology = search->topology;
    for (uint32_t i = 0; i < topology->entries.pool_count; i++) {
        if (topology->pools[i].label == label) {
            return &topology->pools[i];
        }
    }
    assert(topology->entries.pool_count < POOLS_MAX);
    struct topology_pool *pool = &topology->pools[topology->entries.pool_count++];
    pool->label = label;
    pool->count = pool->rack_count = 0;
    for (size_t i = 0; i < search->registry->count; i++) {
        const struct registry_server *server = search->registry->servers[i];
        if (registry_has_label(server, label) && registry_takes_chunks(server)) {
            pool->slots[pool->count++] = server->slot;
            add_rack(pool, server->rack_id);
        }
    }
    return pool;
}

uint32_t topology_search_cost(const struct topology_search *search,
                              const struct registry_server *server)
{
    return search->code.data != 0 ? part_cost(search->others, search->code, search->policy, server)
                                  : spread_cost(search->others, search->policy, server);
}

/* Exact for a small pool. In a large one, assumes that each rack has an unused machine. */
static uint32_t least_cost_in(const struct topology_search *search,
                              const struct topology_pool *pool)
{
    uint32_t least = UINT32_MAX;
    if (pool->count <= TOPOLOGY_SMALL_SERVERS) {
        for (uint32_t i = 0; i < pool->count && least > 0; i++) {
            const struct registry_server *server = search->registry->servers[pool->slots[i]];
            least = min_u64(least, topology_search_cost(search, server));
        }
        return least;
    }
    struct registry_server ideal = {.labels = {pool->label}, .label_count = 1};
    for (uint32_t i = 0; i < pool->rack_count && least > 0; i++) {
        ideal.rack_id = pool->racks[i];
        least = min_u64(least, topology_search_cost(search, &ideal));
    }
    return least;
}

void topology_search_begin(struct topology_search *search, uint64_t seed)
{
    /* Primes above the size of any pool, so that each visits all of its servers. */
    static const uint32_t STRIDES[] = {65537,   104729,   611953,   1299709,
                                       7368787, 15485863, 32452843, 49979687};
    if (search->topology == NULL) {
        return;
    }
    struct topology_entries *entries = &search->topology->entries;
    entries->pool_count = min_u64(entries->pool_count, POOLS_MAX - 2); /* a search needs two */
    search->pool = search->fallback = pool_of(search, spread_strict_label(search->policy.label));
    search->least_cost = least_cost_in(search, search->pool);
    const struct topology_pool *labelled = pool_of(search, search->policy.label);
    uint32_t cost = labelled != search->pool ? least_cost_in(search, labelled) : UINT32_MAX;
    if (cost < search->least_cost) {
        search->pool = labelled;
        search->least_cost = cost;
    }
    uint64_t mixed = index_mix(seed);
    search->at = (uint32_t)(mixed >> 33);
    search->stride = STRIDES[mixed % (sizeof(STRIDES) / sizeof(STRIDES[0]))];
}

const struct registry_server *topology_search_next(struct topology_search *search)
{
    if (search->topology == NULL) {
        return registry_get(search->registry, (uint16_t)search->offered++);
    }
    if (search->offered == search->pool->count && search->accepted == 0 &&
        search->pool != search->fallback) {
        search->pool = search->fallback;
        search->offered = 0;
    }
    if (search->offered == search->pool->count ||
        search->accepted >= (search->offered < PATIENCE ? CHOICES : 1)) {
        return NULL;
    }
    search->offered++;
    search->topology->visits++;
    search->at = (search->at + search->stride) % search->pool->count;
    return search->registry->servers[search->pool->slots[search->at]];
}

void topology_search_accept(struct topology_search *search, uint32_t cost)
{
    search->accepted += cost <= search->least_cost;
}
