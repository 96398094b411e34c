/* play_orders: how a played chunkserver answers the master. Only copies take time. */
#ifndef BENCH_PLAY_ORDERS_H
#define BENCH_PLAY_ORDERS_H

#include "common/rpc/rpc.h"
#include "play_disk.h"

struct play_store {
    struct play_disk disk;
    uint64_t busy_until_us; /* with copies */
    uint64_t pass;          /* TellReply.pass */
    uint64_t copies;        /* that were completed */
    uint64_t records;       /* copies of metadata that it received */
};

void play_order(struct play_store *store, struct rpc_request *take_request);

#endif
