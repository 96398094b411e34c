/*
 * spread: how well the servers of one chunk are spread over failure domains. Floor 5, pure.
 *
 * Placement, repair, balancing and trimming all use this one measure. A replica is moved only if
 * the score rises (repair) or no part of it falls (balancing), and trimming keeps the replicas with
 * the highest score. So they never undo each other's work. Nothing here assumes that a machine is
 * in a single rack.
 */
#ifndef MASTER_SPREAD_H
#define MASTER_SPREAD_H

#include "master/cluster/servers/servers.h"

#define SPREAD_SERVERS_MAX 32u

struct spread {
    uint32_t count;
    const struct registry_server *servers[SPREAD_SERVERS_MAX];
};

/* A label is a preference: machines, and the racks that a chunk must be in, come first. Only
 * LABEL_ENCRYPTED comes before everything. */
struct spread_policy {
    uint64_t label; /* 0: none */
    uint32_t racks; /* the value of that policy; 0: not set */
};
/* The label that servers must have; 0: none. */
static inline uint64_t spread_strict_label(uint64_t label)
{
    return label == LABEL_ENCRYPTED ? label : 0;
}

struct spread_score {
    uint32_t labelled; /* servers with the chunk's label */
    uint32_t racks;
    uint32_t machines;
    uint32_t shared; /* pairs of servers on one machine; fewer are better */
};

void spread_add(struct spread *spread, const struct registry_server *server);
bool spread_has(const struct spread *spread, const struct registry_server *server);
uint32_t spread_rack_uses(const struct spread *spread, const struct registry_server *server);
uint32_t spread_machine_uses(const struct spread *spread, const struct registry_server *server);
/* Ranks a server for one more replica, the lowest first: a rack that is needed, an unused machine,
 * the label, an unused rack, the least used machine, the least used rack. */
uint32_t spread_cost(const struct spread *spread, struct spread_policy policy,
                     const struct registry_server *server);

/* The score without the server `removed` and with `added`. Either may be NULL. */
struct spread_score spread_score(const struct spread *spread, uint64_t label,
                                 const struct registry_server *removed,
                                 const struct registry_server *added);
/* Positive if `one` is better than `other`, 0 if they are equal. */
int spread_compare(struct spread_policy policy, struct spread_score one, struct spread_score other);
/* Whether moving one of the replicas to `to` would raise the score. */
bool spread_improves(const struct spread *spread, struct spread_policy policy,
                     const struct registry_server *to);
/* Whether moving the replica on `from` to `to` would make no part of the score worse. */
bool spread_survives_move(const struct spread *spread, uint64_t label,
                          const struct registry_server *from, const struct registry_server *to);

#endif
