/*
 * probe: the leader calls the chunkservers that are down. One that rejects the leader's certificate
 * cannot say so on a connection of its own, but its refusal of this call does. It shows a wrong
 * clock, or proves that a recovery has replaced this master (auth_tls_take_revocations).
 * It also calls each server that registers, until one call arrives, to find a closed port. Layer 7.
 */
#ifndef MASTER_PROBE_H
#define MASTER_PROBE_H

#include "master.h"

/* Zero it first. The master's loop. */
struct probe {
    struct master *master;
    struct rpc_client *client; /* NULL: without credentials */
    struct loop_timer timer;
    size_t cursor;
    uint32_t pending;
};

enum gfs_err probe_init(struct probe *probe, struct master *master) GFS_MUST_CHECK;
/* The master has become the leader. */
void probe_begin(struct probe *probe);
/* After the loop has ended. */
void probe_release(struct probe *probe);

#endif
