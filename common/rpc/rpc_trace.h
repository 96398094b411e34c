/*
 * rpc_trace: how traces are attached to requests and replies. Floor 4. rpc.h explains traces.
 */
#ifndef COMMON_RPC_TRACE_H
#define COMMON_RPC_TRACE_H

#include <protobuf-c/protobuf-c.h>

#include "rpc.h"
#include "rpc.pb-c.h"
#include "rpc_table.h"

#define RPC_TRACE_SERVED_MAX 64u /* spans of calls in one reply */

/* What comes at the end of a message. */
struct rpc_trace_tail {
    Gfs__Traced traced;
    Gfs__Trace trace;
    struct rpc_span *spans;
    Gfs__Span *told, **list;
};

/* A call that belongs to a trace. */
struct rpc_call_trace {
    struct rpc_trace *trace;
    const Gfs__Trace *told; /* by the answer; NULL: nothing */
    char addr[ADDR_TEXT_MAX_BYTES];
};

struct rpc_trace *rpc_trace_ref(struct rpc_trace *trace);
/* The trace at the end of a message, decoded with that allocator; NULL: there is none. */
const Gfs__Trace *rpc_trace_of(const ProtobufCMessage *msg, ProtobufCAllocator *allocator);
/* The trace of an incoming request; NULL: it is not traced. */
struct rpc_trace *rpc_trace_serve(const ProtobufCMessage *msg, ProtobufCAllocator *allocator);

/* For a call. NULL: out of memory, then it is not traced. */
struct rpc_call_trace *rpc_trace_call(struct rpc_trace *trace, const char *addr);
const ProtobufCMessage *rpc_trace_ask(const struct rpc_call_trace *call,
                                      struct rpc_trace_tail *ret_tail);
void rpc_trace_answered(struct rpc_call_trace *take_call, const char *name, uint64_t began_us,
                        enum gfs_err err);

/* For the reply to a request; NULL: nothing. Release the tail once it is packed. */
const ProtobufCMessage *rpc_trace_tell(const struct rpc_request *request, uint64_t served_us,
                                       struct rpc_trace_tail *ret_tail);
void rpc_trace_tail_release(struct rpc_trace_tail *tail);

#endif
