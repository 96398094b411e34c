/*
 * keepers: the hosts to which the master gave a chunk's present version. Floor 5, pure.
 *
 * Locations are what chunkservers say; keepers are what the master did, and are in the chunk's
 * record. Only a keeper is believed to have a good replica. A host is a number that is not 0
 * (registry_server.keeper). Without credentials chunks have none, and this table stays empty.
 */
#ifndef MASTER_KEEPERS_H
#define MASTER_KEEPERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "gfs_limits.h"
#include "master/core/tables/tables.h"

struct keepers {
    struct slab items;
    struct index by_handle;
    uint64_t seed;
};

void keepers_init(struct keepers *keepers, uint64_t seed);
void keepers_release(struct keepers *keepers);
/* Makes sure that the next keepers_set succeeds; not needed to set zero hosts. */
enum gfs_err keepers_reserve(struct keepers *keepers) GFS_MUST_CHECK;
/* Replaces the chunk's keepers. count <= GFS_GOAL_MAX. */
void keepers_set(struct keepers *keepers, uint64_t handle, const uint32_t *hosts, size_t count);
/* In any order; returns how many. */
size_t keepers_get(const struct keepers *keepers, uint64_t handle,
                   uint32_t ret_hosts[LAYOUT_SERVERS_MAX]);
/* True if the chunk has keepers and this host is not one. Always false for host 0. */
bool keepers_exclude(const struct keepers *keepers, uint64_t handle, uint32_t host);
uint64_t keepers_memory_bytes(const struct keepers *keepers);

#endif
