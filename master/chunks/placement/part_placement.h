/*
 * part_placement: where the parts of a coded chunk may be. Layer 5, pure.
 *
 * No server has two parts of a chunk, and no machine more than m. No rack has more than m either,
 * if the cluster has enough racks. Placement, repair, balancing and trimming all use part_cost, and
 * a part is moved only to a server with a lower one. So they never undo each other's work.
 */
#ifndef MASTER_PART_PLACEMENT_H
#define MASTER_PART_PLACEMENT_H

#include <stddef.h>

#include "common/coding/coding.h"
#include "master/cluster/servers/servers.h"
#include "spread.h"

/* The flags of a cost, the gravest first. */
#define PART_BARRED     (1U << 26) /* by the server, the machine or required encryption */
#define PART_RACK_LIMIT (1U << 24) /* the rack has m others */
#define PART_RACK_SHARE (1U << 23) /* or as many as a policy of more than two racks allows */

/* Ranks a server for a part, the lowest first: by the flags, then by the other parts on its
 * machine, then by the label and those in its rack. others: the servers of the other parts. */
uint32_t part_cost(const struct spread *others, struct code code, struct spread_policy policy,
                   const struct registry_server *server);

/* Whether the server is ruled out even without a label. */
static inline bool part_is_barred(const struct spread *others, struct code code,
                                  const struct registry_server *server)
{
    return part_cost(others, code, (struct spread_policy){0}, server) >= PART_BARRED;
}

/* The most parts in one rack with which the code survives the loss of so many racks. */
static inline uint32_t part_rack_limit(struct code code, uint32_t racks)
{
    return racks > 0 ? code.parity / racks : code_parts(code);
}
/* Whether the servers with the label allow at most m parts in each rack. Those that are down count,
 * so that an outage does not lift the limit. */
bool part_placement_has_racks(const struct registry *registry, struct code code, uint64_t label);
/* True if the servers with the label that are up cannot hold the code; ret_text then says why. */
bool part_placement_unmet(const struct registry *registry, struct code code, uint64_t label,
                          char *ret_text, size_t text_bytes);
/* Whether one machine has more than m of these servers, as after a disk was moved. */
bool part_placement_is_crowded(const struct spread *servers, struct code code);

#endif
