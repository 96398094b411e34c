/*
 * drain: what operators want of chunkservers: drain, maintenance and forget. Public header of
 * master/cluster/drain. Layer 6.
 */
#ifndef MASTER_CLUSTER_DRAIN_H
#define MASTER_CLUSTER_DRAIN_H

#include "master/cluster/servers/servers.h"
#include "master/core/service/core.h"

/* op->state of DRAIN, MAINTENANCE, FORGET and their opposites. */
struct service_duty {
    struct registry_selection servers;
    uint64_t for_ms;
    uint64_t wait_until_ms; /* see service_leaving_add */
    struct op *leaving_next;
};

static inline struct service_duty *service_duty_of(const struct op *op)
{
    return op->state;
}

/* ---- service_last.c ---- */
/* True if a replica on this server counts as surviving the removal of the other server. */
typedef bool service_last_keeps_fn(const struct registry *registry,
                                   const struct registry_server *server);
typedef void service_last_done_fn(struct op *take_op);
/* Calls done if every chunk with a good replica on the op's servers has another one elsewhere, on a
 * server that `keeps` accepts. Otherwise answers UNSAFE and names the chunks. */
void service_last_begin(struct op *take_op, service_last_keeps_fn *keeps,
                        service_last_done_fn *done);

/* ---- service_drain.c ---- */
/* Finishes the op once the op's servers can stop without disturbing writes: none is primary of a
 * lease that could move, or is in a running round. After a timeout, finishes it anyway. */
void service_leaving_add(struct op *take_op);

/* ---- service_drain_check.c ---- */
/* Calls done if the op's servers may be drained. Otherwise answers CANNOT_MEET or UNSAFE. */
void service_drain_check(struct op *take_op, bool force, service_last_done_fn *done);

#endif
