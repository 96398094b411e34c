/*
 * placement: which chunkservers get a new chunk. Floor 5, pure: the random state is an argument.
 *
 * Replicas are spread over racks first, then over machines (spread_cost). Among the servers that
 * are equally good for that, each next replica goes to a server on which the least was placed
 * lately, since a new chunk is about to be written: two writers that share a server have half of
 * its link each. Recent placements count less on a server with more free space, by its square root,
 * so that a new empty server gets more but is not flooded with writes. Among equals the chance
 * grows with the free space. A server that a client has just seen fail gets nothing until it has
 * shown that it lives, unless there is no other: one replica fewer is better than a writer that
 * waits for a hanging server. One that has been slow for long gets something only where there would
 * be too few without it, one that is drained or in maintenance nothing at all. Where a label is
 * asked for, servers that do not have it get only what those that have it cannot take as safely,
 * and nothing if it is LABEL_ENCRYPTED.
 */
#ifndef MASTER_PLACEMENT_H
#define MASTER_PLACEMENT_H

#include "common/coding/coding.h"
#include "master/cluster/servers/servers.h"
#include "master/core/tables/tables.h"
#include "safety.h"
#include "topology.h"

struct placement_want {
    uint32_t copies; /* at most LAYOUT_SERVERS_MAX */
    uint32_t least;  /* with fewer the chunk cannot be written: slow servers are taken too */
    uint64_t label;  /* 0: any server will do */
    uint32_t racks;  /* as in struct spread_policy */
    const uint16_t *exclude; /* slots */
    size_t exclude_count;
    /* Not zeroed: the servers are for the parts of this code. They keep to the limits of
     * part_placement.h. */
    struct code code;
    struct safety safety; /* no server is chosen unless they survive this together */
    bool builds;          /* they must know BUILD */
    /* Not 0: each must be left with this share of its free_min_bytes after it has stored `bytes`.
     * Below 100, full servers are taken too. */
    uint32_t reserve_percent;
    uint64_t bytes;
    struct topology *topology; /* NULL: all servers are compared, not a sample */
};
#define PLACEMENT_ANY_SPACE UINT32_MAX /* as reserve_percent: space is ignored */
/* By want->reserve_percent and want->bytes. */
bool placement_has_space(const struct registry_server *server, const struct placement_want *want);

/* Writes up to want->goal slots, no two alike; the first one is to be the primary. Returns how
 * many: fewer than the goal when there are fewer servers up, writable and not excluded. */
size_t placement_choose(const struct registry *registry, const struct placement_want *want,
                        uint64_t *random_state, uint16_t ret_slots[LAYOUT_SERVERS_MAX]);
/* Remembers that a chunk was placed there. */
void placement_note(struct registry *registry, uint16_t slot);
/* splitmix64; state may start at any value. */
uint64_t placement_random(uint64_t *random_state);

#endif
