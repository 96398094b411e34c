/*
 * peers: how long other chunkservers take to answer, as a primary sees it: their disk, their link
 * and what lies between. Floor 5, pure: time is an argument. Bounded: the least recently used peer
 * is evicted. Old samples decay within about ten seconds.
 */
#ifndef CHUNKSERVER_PEERS_H
#define CHUNKSERVER_PEERS_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/base.h"

#define PEERS_MAX 32u

struct peer {
    char addr[ADDR_TEXT_MAX_BYTES]; /* empty: free */
    uint64_t at_ms;
    double answers, took_ms; /* sums */
};

struct peers {
    struct peer all[PEERS_MAX];
};

struct peer_told {
    const char *addr; /* in the table */
    uint32_t answer_ms;
};

/* Records how long the peer took to answer, or to time out. */
void peers_note(struct peers *peers, const char *addr, uint64_t took_ms, uint64_t now_ms);
/* Those that answered lately, at most max; returns how many. */
size_t peers_tell(const struct peers *peers, uint64_t now_ms, struct peer_told *ret_told,
                  size_t max);

#endif
