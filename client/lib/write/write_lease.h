/*
 * write_lease: a writer's view of a lease, and whether data written under one lease survives under
 * the chunk's next. Floor 6, pure.
 */
#ifndef CLIENT_WRITE_LEASE_H
#define CLIENT_WRITE_LEASE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/base.h"
#include "common/coding/coding.h"
#include "common/token/token.h"
#include "gfs_err.h"
#include "gfs_limits.h"

struct write_replica {
    uint8_t server[GFS_UUID_BYTES];
    char addr[ADDR_TEXT_MAX_BYTES];
    char host[AUTH_NAME_BYTES]; /* the identity to expect there; "": any */
};

struct write_lease {
    uint64_t handle;
    uint32_t version;
    uint32_t cuts;            /* truncations of the chunk so far */
    uint64_t family;          /* shared by copy-on-write copies of a chunk */
    uint32_t replica_count;   /* 0: none */
    uint32_t codings;         /* how often the chunk has lost its replicas to coding */
    struct striping striping; /* with parts, the replicas are the overlay */
    bool may_stripe;          /* as in Lease */
    uint64_t expires_ms;
    struct token_held token;
    struct write_replica replicas[GFS_GOAL_MAX]; /* the first is the primary */
};

/* False: the master must fill the range's segments first. */
static inline bool write_lease_allows(const struct write_lease *lease, uint32_t offset_bytes,
                                      uint32_t length_bytes)
{
    return striping_unfilled(&lease->striping, offset_bytes, length_bytes) == 0;
}
/* Did a truncation take away what was acknowledged under the old lease, or some of it? */
bool write_lease_is_cut(const struct write_lease *old, const struct write_lease *lease);
/* Is all that was acknowledged under the old lease in the chunk of the new one? */
enum gfs_err write_lease_descends(const struct write_lease *old,
                                  const struct write_lease *lease) GFS_MUST_CHECK;
/* It does not descend, but only because it lists none of the old servers. */
bool write_lease_has_other_servers(const struct write_lease *old, const struct write_lease *lease);
/* The order must match too: a push in flight blames replicas by index. */
bool write_lease_has_same_replicas(const struct write_lease *old, const struct write_lease *lease);

#endif
