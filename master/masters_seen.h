/*
 * masters_seen: how many masters of the group answer, for monitoring. Floor 7. Finding out takes up
 * to a second, too long for a metrics request: each request starts a poll and shows the previous
 * result.
 */
#ifndef MASTER_MASTERS_SEEN_H
#define MASTER_MASTERS_SEEN_H

#include "common/rpc/rpc.h"
#include "group.pb-c.h"

struct masters_seen {
    bool asked;
    uint32_t up, down;
    Gfs__MastersReply *reply; /* the last one; may be NULL */
};

/* Asks the master at addr, which is our own. On the loop of the client. */
void masters_seen_ask(struct masters_seen *seen, struct rpc_client *client, const char *addr);
void masters_seen_release(struct masters_seen *seen);

#endif
