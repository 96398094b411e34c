/*
 * push_chain: the order in which a push goes through the replicas. Floor 6.
 *
 * The data need not go the way of the order to write it (GFS paper, section 3.2). A replica on our
 * own machine comes first. Otherwise each push begins one replica further on, so that every one of
 * them is the last as often as the others: with three replicas a server sends two thirds of what it
 * receives, and its answers do not wait behind a full uplink.
 */
#ifndef CLIENT_PUSH_CHAIN_H
#define CLIENT_PUSH_CHAIN_H

#include "chunk.pb-c.h"
#include "client/session/session.h"
#include "write_window.h"

struct push_chain {
    uint32_t first;           /* of the lease's replicas: who gets the push from us */
    char *rest[GFS_GOAL_MAX]; /* the addresses after it, which are the lease's */
    char *rest_hosts[GFS_GOAL_MAX];
    size_t rest_count;
    bool has_hosts; /* one of the rest at least */
};

/*
 * turn: counts the pushes of a writer; on a slow link it stays. Appends of many clients meet in one
 * chunk and always pass 0: when they enter by one server, fewer packets are lost where they meet.
 */
void push_chain_choose(const struct gfs *fs, const struct write_lease *lease, uint32_t turn,
                       struct push_chain *ret_chain);
/* The message then points into the chain. */
void push_chain_tell(struct push_chain *chain, Gfs__PushRequest *msg);

#endif
