/*
 * receivers: the threads that receive a client's reads. Floor 6.
 *
 * A TLS connection is decrypted by one thread, so a client with one event loop reads no faster than
 * one core decrypts. Once a client has read much at a high rate, it starts further loops, each with
 * connections of its own, and sends its large reads through them in turn. A chunkserver spreads
 * these connections over its network threads, so it encrypts in parallel too.
 *
 * Other clients pay nothing: no thread, no connection and no handshake.
 */
#ifndef CLIENT_RECEIVERS_H
#define CLIENT_RECEIVERS_H

#include <stdatomic.h>

#include "common/loop/loop.h"
#include "common/rpc/rpc.h"

#define RECEIVERS_MAX              4u
#define RECEIVERS_START_BYTES      (64u << 20)
#define RECEIVERS_MIN_BYTES_PER_MS 500000u /* below this rate, one core is not the limit */

struct receiver {
    struct loop *loop;
    struct rpc_client *rpc;
};

struct receivers {
    /* set before the first read */
    struct rpc_identity identity;
    struct rpc_limits limits;
    size_t count_max;

    /* any thread */
    struct receiver all[RECEIVERS_MAX]; /* constant below count; the first is borrowed */
    _Atomic size_t count;
    _Atomic uint64_t fast_bytes;
    _Atomic uint64_t turn;
    atomic_bool is_started;
};

/* first: the client's own loop and rpc client, made with identity and limits. */
void receivers_init(struct receivers *receivers, struct receiver first,
                    const struct rpc_identity *identity, const struct rpc_limits *limits);
/* Ends the calls and threads of all but the first. Fine for a zeroed struct. */
void receivers_release(struct receivers *receivers);
/* The receiver for a read request of `bytes`, at the client's recent rate. May start threads; if
 * that fails, the client goes on with those it has. */
const struct receiver *receivers_pick(struct receivers *receivers, uint32_t bytes,
                                      uint32_t bytes_per_ms);

#endif
