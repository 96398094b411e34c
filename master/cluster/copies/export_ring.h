/*
 * export_ring: which chunkservers own the copies of a record. Layer 5.
 *
 * Owners are chosen by rendezvous hashing, so each server gets an even share, and adding or
 * removing one moves few keys. They are on different machines, as far as there are any: the
 * master's machine may be lost with its chunkservers.
 */
#ifndef MASTER_EXPORT_RING_H
#define MASTER_EXPORT_RING_H

#include <stddef.h>
#include <stdint.h>

#include "master/cluster/servers/servers.h"

#define EXPORT_COPIES        3U
#define EXPORT_SERVERS_MAX   REGISTRY_SERVERS_MAX
#define EXPORT_KEY_MAX_BYTES 300U

struct export_key {
    uint16_t len_bytes;
    uint8_t data[EXPORT_KEY_MAX_BYTES];
};

struct export_ring {
    size_t slot_count;                     /* above the highest in use */
    uint64_t hashes[EXPORT_SERVERS_MAX];   /* of the server's id; 0: none */
    uint32_t machines[EXPORT_SERVERS_MAX]; /* equal for servers of one machine */
};

/* What a pass sends to a server. The numbers are stored. */
enum export_mode : uint8_t {
    EXPORT_NOTHING,
    EXPORT_ALL,   /* its whole share; then it drops all older copies */
    EXPORT_MOVED, /* the records that it did not own in the previous ring */
};

struct export_plan {
    const struct export_ring *ring;
    const struct export_ring *previous; /* NULL: no record moves */
    enum export_mode modes[EXPORT_SERVERS_MAX];
};

struct export_route {
    uint16_t slot;
    bool leaves; /* the server is to remove its copy */
};

/* The checkpoint stores its results, and all masters must agree on the owners: never change it. */
uint64_t export_hash(const void *data, size_t len_bytes);
/* False for records that are useless after a loss. */
bool export_wants(const uint8_t *key, size_t key_bytes);
/* At most EXPORT_COPIES slots, except for the singleton records, which go to all servers. */
size_t export_ring_owners(const struct export_ring *ring, const uint8_t *key, size_t key_bytes,
                          uint16_t *ret_slots);
bool export_ring_is_owner(const struct export_ring *ring, uint16_t slot, const uint8_t *key,
                          size_t key_bytes);
/* What a pass sends for this record. */
size_t export_plan_route(const struct export_plan *plan, const uint8_t *key, size_t key_bytes,
                         struct export_route ret_routes[EXPORT_SERVERS_MAX]);

#endif
