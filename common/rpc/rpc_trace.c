/* rpc_trace: see rpc.h and rpc_trace.h. Clocks are not shared: a server's span is centred in its
 * caller's, as if both directions took equally long. */
#include "rpc_trace.h"

#include <assert.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "common/process/process.h"

#define TRACE_FIELD     2047u /* Gfs__Traced.trace */
#define TRACE_DEPTH_MAX 32u
#define TRACE_ROOM_MIN  16u

struct rpc_trace {
    atomic_int refs;
    uint64_t id;
    uint64_t made_us;
    size_t spans_max;

    pthread_mutex_t lock; /* over what follows */
    struct rpc_span *spans;
    size_t count, room;
    uint64_t left_out;
};

static enum gfs_err trace_new(uint64_t id, size_t spans_max, struct rpc_trace **ret_trace)
{
    struct rpc_trace *trace = calloc(1, sizeof(*trace));

    if (!trace)
        return GFS_ERR_NO_MEMORY;
    atomic_init(&trace->refs, 1);
    trace->id = id;
    trace->made_us = clock_now_us();
    trace->spans_max = spans_max;
    pthread_mutex_init(&trace->lock, NULL);
    *ret_trace = trace;
    return GFS_OK;
}

enum gfs_err rpc_trace_new(size_t spans_max, struct rpc_trace **ret_trace)
{
    uint8_t uuid[GFS_UUID_BYTES];
    uint64_t id;

    uuid_make(uuid);
    memcpy(&id, uuid + 8, sizeof(id));
    return trace_new(id ? id : 1, spans_max, ret_trace);
}

struct rpc_trace *rpc_trace_ref(struct rpc_trace *trace)
{
    atomic_fetch_add_explicit(&trace->refs, 1, memory_order_relaxed);
    return trace;
}

void rpc_trace_unref(struct rpc_trace *trace)
{
    if (!trace || atomic_fetch_sub_explicit(&trace->refs, 1, memory_order_acq_rel) > 1)
        return;
    pthread_mutex_destroy(&trace->lock);
    free(trace->spans);
    free(trace);
}

uint64_t rpc_trace_id(const struct rpc_trace *trace)
{
    return trace->id;
}

void rpc_trace_take(struct rpc_trace *trace, struct rpc_span **ret_spans, size_t *ret_count,
                    uint64_t *ret_left_out)
{
    pthread_mutex_lock(&trace->lock);
    *ret_spans = trace->spans;
    *ret_count = trace->count;
    *ret_left_out = trace->left_out;
    trace->spans = NULL;
    trace->count = trace->room = 0;
    trace->left_out = 0;
    pthread_mutex_unlock(&trace->lock);
}

/* Lock held. */
static void trace_add(struct rpc_trace *trace, const struct rpc_span *span)
{
    if (trace->count == trace->room) {
        size_t room = trace->room ? 2 * trace->room : TRACE_ROOM_MIN;
        struct rpc_span *more = NULL;

        if (room > trace->spans_max)
            room = trace->spans_max;
        if (room > trace->count)
            more = realloc(trace->spans, room * sizeof(*more));
        if (!more) {
            trace->left_out++;
            return;
        }
        trace->spans = more;
        trace->room = room;
    }
    trace->spans[trace->count++] = *span;
}

/* ---- on the wire ----------------------------------------------------------------------------- */

/* After the tag: the field's length, then the field. */
static const uint8_t *field_data(const ProtobufCMessageUnknownField *field, size_t *ret_bytes)
{
    size_t head = 0;

    while (head < field->len && field->data[head] & 0x80)
        head++;
    if (head == field->len)
        return NULL;
    *ret_bytes = field->len - head - 1;
    return field->data + head + 1;
}

const Gfs__Trace *rpc_trace_of(const ProtobufCMessage *msg, ProtobufCAllocator *allocator)
{
    for (unsigned i = 0; i < msg->n_unknown_fields; i++) {
        const ProtobufCMessageUnknownField *field = &msg->unknown_fields[i];
        const uint8_t *data;
        size_t bytes;

        if (field->tag != TRACE_FIELD || field->wire_type != PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED)
            continue;
        data = field_data(field, &bytes);
        return data ? gfs__trace__unpack(allocator, bytes, data) : NULL;
    }
    return NULL;
}

struct rpc_trace *rpc_trace_serve(const ProtobufCMessage *msg, ProtobufCAllocator *allocator)
{
    const Gfs__Trace *told = rpc_trace_of(msg, allocator);
    struct rpc_trace *trace;

    if (!told || told->id == 0 || trace_new(told->id, RPC_TRACE_SERVED_MAX, &trace) != GFS_OK)
        return NULL;
    return trace;
}

static const ProtobufCMessage *tail_init(struct rpc_trace_tail *tail, uint64_t id)
{
    gfs__traced__init(&tail->traced);
    gfs__trace__init(&tail->trace);
    tail->traced.trace = &tail->trace;
    tail->trace.id = id;
    tail->spans = NULL;
    tail->told = NULL;
    tail->list = NULL;
    return &tail->traced.base;
}

void rpc_trace_tail_release(struct rpc_trace_tail *tail)
{
    free(tail->spans);
    free(tail->told);
    free(tail->list);
}

/* ---- calls ----------------------------------------------------------------------------------- */

struct rpc_call_trace *rpc_trace_call(struct rpc_trace *trace, const char *addr)
{
    struct rpc_call_trace *call = calloc(1, sizeof(*call));

    if (!call)
        return NULL;
    call->trace = rpc_trace_ref(trace);
    strncpy(call->addr, addr, sizeof(call->addr) - 1);
    return call;
}

const ProtobufCMessage *rpc_trace_ask(const struct rpc_call_trace *call,
                                      struct rpc_trace_tail *ret_tail)
{
    return tail_init(ret_tail, call->trace->id);
}

static void take_spent(const Gfs__Span *told, struct rpc_span *span)
{
    span->served_us = told->served_us;
    for (size_t i = 0; i < RPC_SPENT_COUNT; i++)
        span->spent_us[i] = i < told->n_spent_us ? told->spent_us[i] : 0;
}

/* Lock held. Adds a call that the server made for ours; shift_us is when the server began, in our
 * trace's time. */
static void take_call(struct rpc_trace *trace, const Gfs__Span *told, uint64_t shift_us)
{
    const struct rpc_type *type = rpc_table_find(told->type);
    struct rpc_span span = {
        .depth = told->depth == 0                ? 1
                 : told->depth > TRACE_DEPTH_MAX ? TRACE_DEPTH_MAX
                                                 : told->depth,
        .began_us = shift_us + told->began_us,
        .took_us = told->took_us,
        .err = gfs_err_from_wire(told->error),
    };

    if (!type)
        return;
    span.name = type->name;
    escape_to_ascii(span.addr, sizeof(span.addr), told->addr); /* it goes to terminals */
    take_spent(told, &span);
    trace_add(trace, &span);
}

void rpc_trace_answered(struct rpc_call_trace *take_call_trace, const char *name, uint64_t began_us,
                        enum gfs_err err)
{
    struct rpc_trace *trace = take_call_trace->trace;
    const Gfs__Trace *told = take_call_trace->told;
    struct rpc_span span = {
        .name = name,
        .began_us = began_us > trace->made_us ? began_us - trace->made_us : 0,
        .took_us = clock_now_us() - began_us,
        .err = err,
    };
    uint64_t shift_us;

    memcpy(span.addr, take_call_trace->addr, sizeof(span.addr));
    if (told && told->n_spans > 0)
        take_spent(told->spans[0], &span);
    shift_us = span.began_us;
    if (span.took_us > span.served_us)
        shift_us += (span.took_us - span.served_us) / 2;
    pthread_mutex_lock(&trace->lock);
    trace_add(trace, &span);
    for (size_t i = 1; told && i < told->n_spans; i++)
        take_call(trace, told->spans[i], shift_us);
    pthread_mutex_unlock(&trace->lock);
    rpc_trace_unref(trace);
    free(take_call_trace);
}

/* ---- replies --------------------------------------------------------------------------------- */

static unsigned type_named(const char *name)
{
    for (unsigned type = 0; type < RPC_TABLE_SIZE; type++) {
        const struct rpc_type *found = rpc_table_find(type);

        if (found && found->name == name)
            return type;
    }
    return 0;
}

static void tell_call(struct rpc_span *span, Gfs__Span *ret_told)
{
    gfs__span__init(ret_told);
    ret_told->depth = span->depth + 1;
    ret_told->type = type_named(span->name);
    ret_told->addr = span->addr;
    ret_told->began_us = span->began_us;
    ret_told->took_us = span->took_us;
    ret_told->served_us = span->served_us;
    ret_told->n_spent_us = RPC_SPENT_COUNT;
    ret_told->spent_us = span->spent_us;
    ret_told->error = span->err;
}

const ProtobufCMessage *rpc_trace_tell(const struct rpc_request *request, uint64_t served_us,
                                       struct rpc_trace_tail *ret_tail)
{
    struct rpc_trace *trace = request->trace;
    const ProtobufCMessage *msg = tail_init(ret_tail, trace->id);
    uint64_t left_out;
    size_t count;

    rpc_trace_take(trace, &ret_tail->spans, &count, &left_out);
    ret_tail->told = calloc(count + 1, sizeof(*ret_tail->told));
    ret_tail->list = calloc(count + 1, sizeof(Gfs__Span *));
    if (!ret_tail->told || !ret_tail->list) {
        rpc_trace_tail_release(ret_tail);
        return NULL;
    }
    gfs__span__init(&ret_tail->told[0]);
    ret_tail->told[0].type = request->type;
    ret_tail->told[0].served_us = served_us;
    ret_tail->told[0].n_spent_us = RPC_SPENT_COUNT;
    ret_tail->told[0].spent_us = (uint32_t *)request->spent_us;
    ret_tail->list[0] = &ret_tail->told[0];
    for (size_t i = 0; i < count; i++) {
        tell_call(&ret_tail->spans[i], &ret_tail->told[i + 1]);
        ret_tail->list[i + 1] = &ret_tail->told[i + 1];
    }
    ret_tail->trace.n_spans = count + 1;
    ret_tail->trace.spans = ret_tail->list;
    return msg;
}
