/*
 * rpc_calls: the calls of a connection that wait for their reply, by id and by deadline. Floor 4.
 * Pure: time is an argument.
 *
 * Deadlines are kept in a timer wheel of 256 slots of 50 ms; a slot's visit skips what is due in a
 * later round. So a call ends up to 50 ms late, never early.
 */
#ifndef COMMON_RPC_CALLS_H
#define COMMON_RPC_CALLS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/auth/auth.h"
#include "rpc_out.h"
#include "rpc_table.h"

#define RPC_CALLS_TICK_MS 50
#define RPC_CALLS_WHEEL   256
#define RPC_CALLS_BUCKETS 1024
#define RPC_CALLS_MAX     65536

struct rpc_call {
    struct rpc_out out;
    const struct rpc_type *type;
    uint32_t timeout_ms, quiet_ms;
    uint64_t deadline_ms;
    void *dest;
    size_t dest_bytes;
    struct scatter scatter;
    rpc_done_fn *done;
    void *arg;
    bool is_detached; /* the payload of its reply goes nowhere */
    bool is_waiting;  /* for the reply */
    bool is_queued;   /* for sending; freed when neither */

    /* see rpc_progress.c */
    bool is_bulk;       /* its request is bulk data */
    bool is_delivered;  /* the request was seen to reach the peer */
    uint64_t sent_ms;   /* given to the socket */
    uint64_t end_bytes; /* where it ends in the stream to the peer */
    uint64_t due_bytes; /* received_bytes by which all earlier replies have arrived */

    struct rpc_call *bucket_next;
    struct rpc_call *slot_next, **slot_at;

    uint64_t began_us;
    struct rpc_stats *stats;       /* the owner's, which outlives the call; may be NULL */
    struct rpc_call_trace *traced; /* NULL: not traced */

    struct loop_task task; /* to fail from another thread */
    enum gfs_err fail_err;

    char host[AUTH_NAME_BYTES]; /* as in rpc_call_args */
    uint64_t features;          /* likewise */
};

struct rpc_calls {
    size_t count;
    uint64_t owed_bytes;         /* sum of their dest_bytes */
    uint64_t last_tick;          /* visited already */
    const struct rpc_call *poll; /* the latest with quiet_ms; may be NULL */
    struct rpc_call *buckets[RPC_CALLS_BUCKETS];
    struct rpc_call *wheel[RPC_CALLS_WHEEL];
};

/* By out.header.id, which is in use by no other. BUSY at RPC_CALLS_MAX. */
enum gfs_err rpc_calls_add(struct rpc_calls *calls, struct rpc_call *call,
                           uint64_t now_ms) GFS_MUST_CHECK;
/* Puts back a call that rpc_calls_expire removed, with a later deadline. */
void rpc_calls_return(struct rpc_calls *calls, struct rpc_call *call, uint64_t now_ms);
struct rpc_call *rpc_calls_find(const struct rpc_calls *calls, uint64_t id);
void rpc_calls_remove(struct rpc_calls *calls, struct rpc_call *call);
/* Removes one call that is past its deadline and returns it; NULL: none is left. */
struct rpc_call *rpc_calls_expire(struct rpc_calls *calls, uint64_t now_ms);
/* The call with that arg; NULL: none. */
struct rpc_call *rpc_calls_find_arg(const struct rpc_calls *calls, const void *arg);
/* Removes any one; NULL: none. */
struct rpc_call *rpc_calls_pop(struct rpc_calls *calls);

#endif
