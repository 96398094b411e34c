/*
 * keepers: the hosts to which the master gave a chunk's present version. Floor 5, pure.
 *
 * Locations are what chunkservers say; keepers are what the master did, and are in the chunk's
 * record. Only a keeper is believed to have a good replica. A host is a number that is not 0
 * (registry_server.keeper). Without credentials chunks have none, and this table stays empty.
 *
 * The table is an array beside the slab of chunks, and `ref` is a chunk's slab reference. A cell
 * holds up to four indexes into a table of hosts. A longer list takes an overflow item, and so does
 * one with a host for which that table has no slot.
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
    union keepers_cell **pages; /* NULL: no chunk of this page has had keepers */
    uint32_t page_cap;
    uint32_t page_count; /* that are not NULL */
    uint32_t used_count; /* cells */
    uint32_t *hosts;     /* a hash table of fixed size; entries are never removed */
    struct slab overflows;
    uint64_t seed;
};

void keepers_init(struct keepers *keepers, uint64_t seed);
void keepers_release(struct keepers *keepers);
/* Makes sure that the next keepers_set_at succeeds; not needed to set zero hosts. */
enum gfs_err keepers_reserve(struct keepers *keepers, uint32_t ref) GFS_MUST_CHECK;
/* Replaces the chunk's keepers. count <= GFS_GOAL_MAX. */
void keepers_set_at(struct keepers *keepers, uint32_t ref, const uint32_t *hosts, size_t count);
/* Returns how many. */
size_t keepers_get_at(const struct keepers *keepers, uint32_t ref,
                      uint32_t ret_hosts[LAYOUT_SERVERS_MAX]);
/* True if the chunk has keepers and this host is not one. Always false for host 0. */
bool keepers_exclude_at(const struct keepers *keepers, uint32_t ref, uint32_t host);
/* A hint that the chunk's keepers are soon to be read. */
void keepers_prefetch(const struct keepers *keepers, uint32_t ref);
uint64_t keepers_memory_bytes(const struct keepers *keepers);
/* The part of it that is free again when the chunks are dropped. */
uint64_t keepers_used_bytes(const struct keepers *keepers);

#endif
