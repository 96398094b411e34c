/*
 * Each request's decoder behind a valid session: TLS, certificate, hello, the gate. Byte 0: the
 * line of the message table; byte 1: who sends it; the rest is the message.
 *
 * A request is served exactly if it decodes and its sender may send it. What is not well-formed
 * ends the session, and a handshake costs as much as a hundred requests: of such inputs one in
 * SESSION_BAD_ONE_IN is sent, and the others only go through the decoder.
 */
#include "credentials.h"
#include "server.h"

#define SESSION_ROLES      3u
#define SESSION_BAD_ONE_IN 512u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len_bytes);

struct session {
    enum gfs_role role;
    struct server_link link;
    struct auth_tls *tls;
};

static const enum gfs_msg types[] = {
#define GFS_MSG(name, number, request, reply, from, to, right, audit) GFS_MSG_##name,
#include "gfs_msg.tbl"
#undef GFS_MSG
};
static const enum auth_role proven[SESSION_ROLES] = {AUTH_ROLE_MASTER, AUTH_ROLE_CHUNKSERVER,
                                                     AUTH_ROLE_USER};
static struct session sessions[SESSION_ROLES] = {{.role = GFS_ROLE_MASTER},
                                                 {.role = GFS_ROLE_CHUNKSERVER},
                                                 {.role = GFS_ROLE_CLIENT}};
static struct auth *auths[SESSION_ROLES];
static struct server server;
static bool was_served;

static void on_request(void *arg, struct rpc_request *take_request)
{
    assert(rpc_conn_subject(take_request->conn) && protobuf_c_message_check(take_request->msg));
    was_served = true;
    rpc_reply_error(take_request, GFS_ERR_NOT_FOUND, 0, NULL);
}

/* Until it is answered, or the session is over. */
static void ask(struct session *session, enum gfs_msg type, const uint8_t *message,
                size_t message_bytes)
{
    uint8_t frame[SERVER_FRAME_BYTES];
    struct iovec iov = {frame, server_frame(type, message, message_bytes, frame)};
    ssize_t put = auth_tls_write(session->tls, &iov, 1);

    assert(put == (ssize_t)iov.iov_len);
    iov.iov_len = sizeof(frame);
    do {
        loop_turn(server.loop);
        if (session->link.conn->state == RPC_CONN_CLOSED) {
            auth_tls_free(session->tls);
            server_hang_up(&server, &session->link);
            return;
        }
    } while (auth_tls_read(session->tls, &iov, 1) <= 0);
}

static void begin(struct session *session)
{
    Gfs__Hello hello = GFS__HELLO__INIT;
    char detail[AUTH_DETAIL_BYTES];
    uint8_t message[64];
    bool is_done = false;
    enum gfs_err err;

    session->link = server_connect(&server);
    err = auth_tls_new(auths[session - sessions], session->link.fd, true, &session->tls);
    while (!err && !is_done) {
        err = auth_tls_shake(session->tls, &is_done, detail);
        loop_turn(server.loop);
    }
    assert(!err);
    hello.version_min = hello.version_max = GFS_PROTO_VERSION;
    hello.role = session->role;
    ask(session, GFS_MSG_HELLO, message, gfs__hello__pack(&hello, message));
    assert(session->link.conn && session->link.conn->state == RPC_CONN_OPEN);
}

static bool decodes(const struct rpc_type *type, const uint8_t *message, size_t message_bytes)
{
    _Alignas(16) uint8_t memory[512];
    struct msg_arena arena;
    bool does;

    msg_arena_init(&arena, memory, sizeof(memory), msg_arena_limit(message_bytes));
    does = protobuf_c_message_unpack(type->request, &arena.allocator, message_bytes, message);
    msg_arena_release(&arena);
    return does;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len_bytes)
{
    const struct rpc_type *type;
    struct session *session;
    bool is_good, lacks_group;
    unsigned sum = 0;

    if (!server.loop) {
        credentials_make(proven, SESSION_ROLES, auths);
        server_init(&server, auths[0], &(struct rpc_events){.on_request = on_request});
    }
    if (len_bytes < 2 || len_bytes > SERVER_MESSAGE_BYTES)
        return 0;
    type = rpc_table_find(types[data[0] % (sizeof(types) / sizeof(types[0]))]);
    session = &sessions[data[1] % SESSION_ROLES];
    is_good = decodes(type, data + 2, len_bytes - 2) && type->type != GFS_MSG_HELLO &&
              rpc_table_allows(type, session->role);
    for (size_t i = 0; i < len_bytes; i++)
        sum = sum * 31 + data[i];
    if (!is_good && sum % SESSION_BAD_ONE_IN != 0)
        return 0;
    if (!session->link.conn)
        begin(session);
    was_served = false;
    ask(session, type->type, data + 2, len_bytes - 2);
    lacks_group = session->role == GFS_ROLE_CLIENT && rpc_table_needs_admin(type);
    assert(was_served == (is_good && !lacks_group && type->type != GFS_MSG_PING));
    return 0;
}
