/* SESSION_OPEN: begins a session for the sender's credential. */

#include "common/process/process.h"
#include "sessions_impl.h"
#include "sessions_shell.h"

static void parse(struct request *request)
{
    const Gfs__SessionOpenRequest *msg = request->msg;
    request->op_id = msg->op_id;
    request->needs_format = true;
}

static enum gfs_err replay(struct op *op, struct request *request)
{
    const struct session *session =
        sessions_find(service_sessions(op->service), request->result.inode);
    if (session == NULL || session->state >= SESSION_ENDING) {
        return GFS_ERR_SESSION_EXPIRED;
    }
    Gfs__SessionOpenReply *reply = op->reply;
    reply->session = session->record.id;
    reply->timeout_ms = session->record.timeout_ms;
    reply->wall_ms = service_wall_ms();
    return GFS_OK;
}

static uint64_t make_id(const struct sessions *table)
{
    uint64_t id = 0;
    while (id == 0 || sessions_find(table, id) != NULL) {
        uint64_t halves[2];
        uuid_make((uint8_t *)halves);
        id = halves[0] ^ halves[1];
    }
    return id;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__SessionOpenRequest *msg = request->msg;
    const struct rpc_conn *conn = request->rpc->conn;
    struct session_record record = {
        .id = make_id(service_sessions(op->service)),
        .owner = service_requester(request->rpc),
        .timeout_ms = (uint32_t)service_options(op->service)->session_timeout_ms,
        .origin_epoch = ns_origin(request->ns)->epoch,
        .scopes[SCOPE_LOCKS].is_full = true,
        .pid = msg->pid,
        .opened_ms = service_wall_ms(),
    };
    for (size_t at = 0; at < SESSION_SECRET_BYTES; at += GFS_UUID_BYTES) {
        uuid_make(record.secret + at);
    }
    escape_text(record.user, sizeof(record.user), rpc_conn_peer_user(conn));
    escape_text(record.addr, sizeof(record.addr), rpc_conn_peer_addr(conn));
    escape_text(record.name, sizeof(record.name), msg->name);
    request->result.inode = record.id;
    enum gfs_err err = session_begin(op, &record);
    return err == GFS_OK ? replay(op, request) : err;
}

const struct request_type request_session_open = {.parse = parse, .replay = replay, .apply = apply};
