/*
 * topology: a cache of what takes a pass over all chunkservers, for large clusters. Layer 5, pure.
 *
 * Each entry is computed at its first use. All are dropped after TOPOLOGY_LIFE_MS, and when the
 * number of servers changes. A server that the cache offers may have failed since, so the caller
 * checks its present state. Every function accepts a NULL topology, and then looks at all servers.
 */
#ifndef MASTER_TOPOLOGY_H
#define MASTER_TOPOLOGY_H

#include "part_placement.h"
#include "safety.h"
#include "space.h"

#define TOPOLOGY_SMALL_SERVERS 128U /* a cluster up to this size has no cache */
#define TOPOLOGY_LIFE_MS       250U

struct topology;
/* Allocates or expires *inout_cache, and returns it. NULL: the cluster is small, or memory is out.
 */
struct topology *topology_refresh(struct topology **inout_cache, const struct registry *registry,
                                  uint64_t now_ms);
/* The next refresh drops the entries. */
void topology_expire(struct topology *topology);
void topology_free(struct topology *topology);
/* Changes whenever the entries are dropped. 0: there is no cache. */
uint64_t topology_generation(const struct topology *topology);
/* The servers that all searches have offered so far: a measure of work. */
uint64_t topology_visits(const struct topology *topology);

/* As safety_plan, part_placement_has_racks and space_count. */
struct safety_plan topology_plan(struct topology *topology, const struct registry *registry,
                                 const struct safety_policy *policy);
bool topology_has_racks(struct topology *topology, const struct registry *registry,
                        struct code code, uint64_t label);
struct space topology_space(struct topology *topology, const struct registry *registry);

/*
 * A search for the server of one more replica or part. It computes a lower bound of the cost from
 * the racks that take chunks, and offers servers in random order until the caller has accepted
 * enough at that cost. If none reaches the bound, it offers every server that takes chunks. So
 * sampling never yields a worse spread than a full scan.
 */
struct topology_search {
    struct topology *topology;
    const struct registry *registry;
    const struct spread *others;
    struct code code; /* zeroed: for a replica */
    struct spread_policy policy;
    /* Private, and zeroed by the caller. */
    const struct topology_pool *pool, *fallback;
    uint32_t least_cost, offered, accepted, at, stride;
};
void topology_search_begin(struct topology_search *search, uint64_t seed);
/* NULL at the end. A server may be offered twice. */
const struct registry_server *topology_search_next(struct topology_search *search);
/* By part_cost or spread_cost. */
uint32_t topology_search_cost(const struct topology_search *search,
                              const struct registry_server *server);
/* The last server is suitable, at this cost. */
void topology_search_accept(struct topology_search *search, uint32_t cost);

#endif
