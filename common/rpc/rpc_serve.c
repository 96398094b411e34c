/* rpc_serve: requests coming in and the replies to them. Floor 4. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/pack/pack.h"
#include "common/process/process.h"
#include "rpc.pb-c.h"
#include "rpc_conn.h"
#include "rpc_trace.h"

#define RPC_SERVE_NO_ADMIN        "requires membership of the group " AUTH_GROUP_ADMIN
#define RPC_SERVE_SQUASHED        "administrators may do this only from networks listed in --root-squash"
#define RPC_SERVE_ARENA_MIN_BYTES 512
#define RPC_SERVE_ARENA_MAX_BYTES 8192

static struct rpc_served *rpc_serve_of(struct rpc_request *request)
{
    return container_of(request, struct rpc_served, request);
}

static struct rpc_served *rpc_serve_of_out(struct rpc_out *out)
{
    return container_of(out, struct rpc_served, out);
}

bool rpc_serve_is_full(const struct rpc_conn *conn)
{
    const struct rpc_limits *limits = &conn->owner->limits;

    if (!conn->was_open)
        return true; /* serve only on its home loop */
    if (atomic_load_explicit(&conn->owner->total_bytes, memory_order_relaxed) >=
        limits->total_bytes)
        return true;
    if (conn->requests == 0 && conn->reply_bytes == 0)
        return false; /* a connection may always have one served */
    return conn->requests >= limits->requests_max || conn->reply_bytes >= limits->reply_bytes ||
           conn->request_bytes + conn->in.head.payload_bytes > limits->request_bytes;
}

static struct rpc_served *rpc_serve_new(struct rpc_conn *conn, const struct rpc_type *type)
{
    const struct frame_header *head = &conn->in.head;
    size_t memory_bytes = RPC_SERVE_ARENA_MIN_BYTES + 3 * (size_t)head->message_bytes;
    struct rpc_served *served;

    if (memory_bytes > RPC_SERVE_ARENA_MAX_BYTES)
        memory_bytes = RPC_SERVE_ARENA_MAX_BYTES;
    served = malloc(sizeof(*served) + memory_bytes);
    if (!served)
        return NULL;
    memset(&served->request, 0, sizeof(served->request));
    memset(&served->out, 0, offsetof(struct rpc_out, inline_pieces));
    served->type = type;
    served->memory_bytes = sizeof(*served) + memory_bytes;
    served->id = head->id;
    served->type_sent = head->type;
    served->refuse = head->type == type->type ? GFS_OK : GFS_ERR_VERSION;
    served->stats = NULL;
    served->slow = NULL;
    served->audit = NULL;
    served->request.type = type->type;
    served->request.conn = rpc_conn_ref(conn);
    served->request.term = head->term;
    served->request.retry_age_s = head->retry_age_s;
    served->request.peer_role = conn->peer_role;
    memcpy(served->request.peer_id, conn->peer_id, GFS_UUID_BYTES);
    msg_arena_init(&served->arena, served->memory, memory_bytes,
                   msg_arena_limit(head->message_bytes));
    return served;
}

/* Frees all that is left; the reply's payload is released. */
void rpc_serve_free(struct rpc_served *served)
{
    struct rpc_conn *conn;

    if (!served)
        return;
    conn = served->request.conn;
    rpc_out_release(&served->out);
    msg_arena_release(&served->arena);
    buf_unref(served->request.payload);
    rpc_trace_unref(served->request.trace);
    free(served);
    rpc_conn_unref(conn);
}

void rpc_serve_drop(struct rpc_out *out)
{
    rpc_serve_free(rpc_serve_of_out(out));
}

/* A request counts against the limit for all connections only once it is complete, so a peer that
 * announces much and sends little takes nothing from others. */
static void rpc_serve_charge(struct rpc_conn *conn, uint64_t bytes)
{
    conn->total_bytes += bytes;
    atomic_fetch_add_explicit(&conn->owner->total_bytes, bytes, memory_order_relaxed);
}

static void rpc_serve_discharge(struct rpc_conn *conn, uint64_t bytes)
{
    assert(conn->total_bytes >= bytes);
    conn->total_bytes -= bytes;
    atomic_fetch_sub_explicit(&conn->owner->total_bytes, bytes, memory_order_relaxed);
}

void rpc_serve_abort(struct rpc_conn *conn)
{
    rpc_serve_free(conn->in_served);
    conn->in_served = NULL;
    rpc_serve_discharge(conn, conn->total_bytes);
}

static void rpc_serve_pong(struct rpc_conn *conn, struct rpc_served *served)
{
    Gfs__Pong pong = GFS__PONG__INIT;
    struct rpc_standing standing;
    struct rpc_identity identity;

    rpc_owner_get_standing(conn->owner, &standing);
    rpc_owner_get_identity(conn->owner, &identity);
    if (identity.role == GFS_ROLE_MASTER && !uuid_is_zero(identity.cluster_id))
        pong.cluster_id = (ProtobufCBinaryData){.len = GFS_UUID_BYTES, .data = identity.cluster_id};
    rpc_progress_tell(conn, loop_now_ms(), &pong);
    pong.follows = standing.follows;
    pong.leader = standing.leader;
    pong.masters = standing.masters;
    rpc_reply(&served->request, &pong.base, NULL);
}

static const char *rpc_serve_why(const struct rpc_conn *conn, enum gfs_err refuse)
{
    if (refuse == GFS_ERR_ACCESS)
        return conn->subject->is_squashed ? RPC_SERVE_SQUASHED : RPC_SERVE_NO_ADMIN;
    return refuse == GFS_ERR_VERSION
               ? "the server's release is older and does not know this request"
               : NULL;
}

/* The request is complete. Its clock starts now: transfer time is not the server's time. */
static void rpc_serve_dispatch(struct rpc_conn *conn, struct rpc_served *served)
{
    uint32_t timeout_ms = conn->in.head.timeout_ms;
    uint64_t now_us = clock_now_us(); /* as loop_now_ms */

    if (!timeout_ms)
        timeout_ms = RPC_TIMEOUT_DEFAULT_MS;
    if (timeout_ms > RPC_TIMEOUT_MAX_MS)
        timeout_ms = RPC_TIMEOUT_MAX_MS;
    served->request.deadline_ms = now_us / 1000 + timeout_ms;
    served->stats = conn->owner->limits.stats;
    served->slow = conn->owner->limits.slow;
    served->audit = conn->owner->limits.audit;
    served->began_us = now_us;
    rpc_serve_charge(conn, served->charged_bytes);
    if (served->refuse) {
        rpc_reply_error(&served->request, served->refuse, 0, rpc_serve_why(conn, served->refuse));
    } else if (served->request.type == GFS_MSG_PING) {
        rpc_serve_pong(conn, served);
    } else {
        conn->owner->events.on_request(conn->owner->events.arg, &served->request);
    }
}

/* The one place where a peer's right to send a request is checked. An unknown type comes from a
 * later release: it is decoded as a ping, whose fields are not used, and refused without closing
 * the connection. */
static enum gfs_err rpc_serve_check(struct rpc_conn *conn, const struct rpc_type **ret_type)
{
    const struct rpc_type *type = rpc_table_find(conn->in.head.type);

    if (!type) {
        *ret_type = rpc_table_find(GFS_MSG_PING);
        return GFS_OK;
    }
    if (type->type == GFS_MSG_HELLO) {
        rpc_conn_fail(conn, GFS_ERR_CONN, "%s sent a second hello", conn->peer_addr);
        return GFS_ERR_PROTO;
    }
    if (!rpc_table_allows(type, conn->peer_role) ||
        (!conn->owner->events.on_request && type->type != GFS_MSG_PING)) {
        rpc_secure_denied(conn, type->name, "not allowed for this role", false);
        rpc_conn_fail(conn, GFS_ERR_CONN, "%s may not send %s", conn->peer_addr, type->name);
        return GFS_ERR_PERM;
    }
    *ret_type = type;
    return rpc_secure_check_again(conn);
}

/* Reports are nearly all that a master receives while it starts. */
static ProtobufCMessage *rpc_serve_unpack(struct rpc_in *in, const ProtobufCMessageDescriptor *type,
                                          ProtobufCAllocator *allocator)
{
    size_t bytes = in->head.message_bytes;
    ProtobufCMessage *msg = in->head.type == GFS_MSG_CHUNK_REPORT
                                ? allocator->alloc(allocator->allocator_data, type->sizeof_message)
                                : NULL;

    if (msg && unpack_numbers(type, allocator, rpc_in_message(in), bytes, msg)) {
        return msg;
    }
    return protobuf_c_message_unpack(type, allocator, bytes, rpc_in_message(in));
}

enum gfs_err rpc_serve_on_head(struct rpc_conn *conn)
{
    const struct frame_header *head = &conn->in.head;
    const struct rpc_type *type;
    struct rpc_served *served;
    uint8_t *dest = NULL;
    enum gfs_err err;

    err = rpc_serve_check(conn, &type);
    if (err)
        return err;
    if (rpc_serve_is_full(conn)) {
        conn->is_paused = true;
        return GFS_OK;
    }
    served = rpc_serve_new(conn, type);
    if (!served)
        return GFS_ERR_NO_MEMORY;
    served->request.msg = rpc_serve_unpack(&conn->in, type->request, &served->arena.allocator);
    if (!served->request.msg) {
        rpc_serve_free(served);
        return GFS_ERR_PROTO;
    }
    if (served->request.msg->n_unknown_fields > 0)
        served->request.trace = rpc_trace_serve(served->request.msg, &served->arena.allocator);
    if (!rpc_secure_may(conn, type)) {
        rpc_secure_denied(conn, type->name, rpc_serve_why(conn, GFS_ERR_ACCESS), true);
        served->refuse = GFS_ERR_ACCESS;
    } else if (head->payload_bytes) {
        served->request.payload = buf_new(head->payload_bytes);
        if (served->request.payload)
            dest = served->request.payload->data;
        else
            served->refuse = GFS_ERR_NO_MEMORY;
    }
    served->charged_bytes = served->memory_bytes + head->payload_bytes + served->arena.used_bytes;
    conn->request_bytes += served->charged_bytes;
    conn->requests++;
    rpc_in_accept(&conn->in, dest);
    if (head->payload_bytes)
        conn->in_served = served;
    else
        rpc_serve_dispatch(conn, served);
    return GFS_OK;
}

void rpc_serve_on_payload(struct rpc_conn *conn)
{
    struct rpc_served *served = conn->in_served;

    conn->in_served = NULL;
    if (served->request.payload)
        served->request.payload->len_bytes = conn->in.head.payload_bytes;
    rpc_serve_dispatch(conn, served);
}

/* The memory that an unsent reply holds: for a short one, mostly its rpc_served. */
static uint64_t rpc_serve_reply_cost(const struct rpc_served *served)
{
    return served->out.bytes + served->memory_bytes;
}

static void rpc_serve_on_gone(struct rpc_out *out, void *arg)
{
    struct rpc_conn *conn = arg;

    conn->reply_bytes -= rpc_serve_reply_cost(rpc_serve_of_out(out));
    rpc_serve_drop(out);
}

void rpc_serve_on_pushed(struct rpc_conn *conn, struct rpc_out *out)
{
    struct rpc_served *served = rpc_serve_of_out(out);

    assert(conn->requests > 0);
    conn->requests--;
    conn->request_bytes -= served->charged_bytes;
    rpc_serve_discharge(conn, served->charged_bytes);
    conn->reply_bytes += rpc_serve_reply_cost(served);
    rpc_out_push(&conn->out, out);
}

uint64_t rpc_request_age_us(struct rpc_request *request)
{
    return clock_now_us() - rpc_serve_of(request)->began_us;
}

static void rpc_serve_count(const struct rpc_served *served, bool refused)
{
    const struct rpc_stats_one one = {
        .refused = refused,
        .received_bytes = served->request.payload ? served->request.payload->len_bytes : 0,
        .sent_bytes = served->out.header.payload_bytes,
        .took_us = clock_now_us() - served->began_us,
    };

    rpc_stats_note(served->stats, served->type, &one);
}

static void rpc_serve_audit(const struct rpc_served *served, enum gfs_err err, const char *detail)
{
    const struct rpc_audit_one one = {&served->request, served->type->name, err, served->began_us,
                                      detail};

    served->audit->answered(served->audit, &one);
}

/* Hands the built reply to the connection; what the request held is freed now. */
static void rpc_serve_push(struct rpc_served *served, const char *detail)
{
    bool refused = served->out.header.flags & FRAME_FLAG_ERROR;

    if (served->stats)
        rpc_serve_count(served, refused);
    if (served->slow)
        rpc_slow_note(served, refused ? served->refuse : GFS_OK);
    if (served->audit)
        rpc_serve_audit(served, refused ? served->refuse : GFS_OK, detail);
    msg_arena_release(&served->arena);
    buf_unref(served->request.payload);
    served->request.msg = NULL;
    served->request.payload = NULL;
    served->out.on_gone = rpc_serve_on_gone;
    served->out.header.term = atomic_load(&served->request.conn->term);
    rpc_out_seal(&served->out);
    if (!rpc_conn_push(served->request.conn, &served->out))
        rpc_serve_free(served);
}

static enum gfs_err rpc_serve_build(struct rpc_served *served, uint16_t flags,
                                    const ProtobufCMessage *msg, const struct rpc_payload *payload)
{
    struct frame_header header = {.version = GFS_PROTO_VERSION,
                                  .type = served->type_sent,
                                  .id = served->id,
                                  .flags = flags};
    const ProtobufCMessage *told = NULL;
    struct rpc_trace_tail tail;
    enum gfs_err err;

    if (served->request.trace)
        told = rpc_trace_tell(&served->request, clock_now_us() - served->began_us, &tail);
    err = rpc_out_build(&served->out, RPC_OUT_REPLY, &header, msg, told, payload);
    if (!told)
        return err;
    if (err) /* the trace may have made it too large */
        err = rpc_out_build(&served->out, RPC_OUT_REPLY, &header, msg, NULL, payload);
    rpc_trace_tail_release(&tail);
    return err;
}

void rpc_reply(struct rpc_request *take_request, const ProtobufCMessage *reply,
               const struct rpc_payload *payload)
{
    struct rpc_served *served = rpc_serve_of(take_request);
    enum gfs_err err;

    assert(reply->descriptor == served->type->reply);
    err = rpc_serve_build(served, FRAME_FLAG_REPLY, reply, payload);
    if (!err) {
        rpc_serve_push(served, NULL);
        return;
    }
    if (payload && payload->release)
        payload->release(payload->arg);
    rpc_reply_error(take_request, err, 0, NULL);
}

static void rpc_serve_refuse(struct rpc_served *served, Gfs__ErrorReply *reply, const char *detail)
{
    char text[RPC_DETAIL_MAX_BYTES + 1];
    enum gfs_err err;

    served->refuse = (enum gfs_err)reply->code;
    if (detail) {
        strncpy(text, detail, RPC_DETAIL_MAX_BYTES);
        text[RPC_DETAIL_MAX_BYTES] = '\0';
        reply->detail = text;
    }
    if (rpc_serve_build(served, FRAME_FLAG_REPLY | FRAME_FLAG_ERROR, &reply->base, NULL)) {
        reply->detail = (char *)protobuf_c_empty_string; /* then it needs no memory */
        rpc_trace_unref(served->request.trace);
        served->request.trace = NULL;
        err = rpc_serve_build(served, FRAME_FLAG_REPLY | FRAME_FLAG_ERROR, &reply->base, NULL);
        assert(err == GFS_OK);
    }
    rpc_serve_push(served, detail);
}

void rpc_reply_error(struct rpc_request *take_request, enum gfs_err err, uint32_t retry_after_ms,
                     const char *detail)
{
    Gfs__ErrorReply reply = GFS__ERROR_REPLY__INIT;

    assert(err != GFS_OK);
    reply.code = err;
    reply.retry_after_ms = retry_after_ms;
    rpc_serve_refuse(rpc_serve_of(take_request), &reply, detail);
}

void rpc_reply_not_leader(struct rpc_request *take_request, const char *leader, const char *detail)
{
    Gfs__ErrorReply reply = GFS__ERROR_REPLY__INIT;

    reply.code = GFS_ERR_NOT_LEADER;
    if (leader && strlen(leader) < ADDR_TEXT_MAX_BYTES)
        reply.leader = (char *)leader;
    rpc_serve_refuse(rpc_serve_of(take_request), &reply, detail);
}
