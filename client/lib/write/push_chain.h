/*
 * push_chain: the order in which a push goes through the replicas. Floor 6.
 *
 * Data flow is decoupled from control flow (GFS paper, section 3.2). A replica on our own machine
 * comes first. Otherwise each push begins one replica further on, so that every one of them is the
 * last as often as the others: with three replicas a server sends two thirds of what it receives,
 * and its answers do not wait behind a full uplink.
 */
#ifndef CLIENT_PUSH_CHAIN_H
#define CLIENT_PUSH_CHAIN_H

#include "chunk.pb-c.h"
#include "client/lib/session/session.h"
#include "write_window.h"

/* Data that was refused with BUSY this often is pushed as urgent. */
#define PUSH_CHAIN_URGENT_REFUSALS 6u

struct push_chain {
    uint32_t first;           /* index of the lease's replica that we push to */
    char *rest[GFS_GOAL_MAX]; /* the later hops; they point into the lease */
    char *rest_hosts[GFS_GOAL_MAX];
    size_t rest_count;
    bool has_hosts; /* at least one of rest_hosts is set */
};

/*
 * turn: a writer's push count; constant on a slow link. Appends always pass 0: many clients append
 * to one chunk, and fewer packets are lost if they all enter the chain at the same server.
 */
void push_chain_choose(const struct gfs *fs, const struct write_lease *lease, uint32_t turn,
                       struct push_chain *ret_chain);
/* The message then points into the chain. */
void push_chain_tell(struct push_chain *chain, Gfs__PushRequest *msg);
/* Sends a request whose payload is that part of `data`, to which it holds a reference meanwhile. */
void push_chain_send(struct gfs *fs, const char *addr, struct rpc_call_args args, struct buf *data,
                     uint32_t offset, uint32_t len_bytes);

/* Records a server's answer to a part of a push. */
void push_chain_note(struct gfs *fs, enum gfs_err err);
/* Whether push buffers were full lately. A push should then send one block, which reserves space
 * for all of it along the chain, and the rest only once that is accepted. Otherwise refused data
 * uses up the network and the CPU that accepted data needs. */
bool push_chain_is_congested(const struct gfs *fs);

#endif
