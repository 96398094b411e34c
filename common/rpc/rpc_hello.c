/*
 * rpc_hello: the first frame each way. Floor 4. The opener says who it is; the other side checks
 * version and cluster and answers with its own, or with an error that says why not and then the
 * end.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/process/process.h"
#include "rpc.pb-c.h"
#include "rpc_conn.h"

#define RPC_HELLO_GUEST_MAX_BYTES (16U << 10)

static ProtobufCBinaryData rpc_hello_uuid(uint8_t uuid[GFS_UUID_BYTES])
{
    return (ProtobufCBinaryData){.len = uuid_is_zero(uuid) ? 0 : GFS_UUID_BYTES, .data = uuid};
}

/* Absent ones become zeros. */
static bool rpc_hello_get_uuid(const ProtobufCBinaryData *data, uint8_t ret_uuid[GFS_UUID_BYTES])
{
    if (data->len != 0 && data->len != GFS_UUID_BYTES)
        return false;
    memset(ret_uuid, 0, GFS_UUID_BYTES);
    if (data->len)
        memcpy(ret_uuid, data->data, GFS_UUID_BYTES);
    return true;
}

enum gfs_err rpc_hello_send(struct rpc_conn *conn)
{
    struct rpc_identity identity;
    Gfs__Hello hello = GFS__HELLO__INIT;
    char route[RPC_LOCAL_ROUTE_BYTES];

    rpc_owner_get_identity(conn->owner, &identity);
    hello.version_min = GFS_PROTO_VERSION_MIN;
    hello.version_max = GFS_PROTO_VERSION;
    hello.cluster_id = rpc_hello_uuid(identity.cluster_id);
    hello.role = identity.role;
    hello.features = GFS_FEATURE_CODING | GFS_FEATURE_ENCRYPTION | GFS_FEATURE_RETENTION |
                     GFS_FEATURE_FORMAT_4 | GFS_FEATURE_FORMAT_5;
    hello.peer_id = rpc_hello_uuid(identity.peer_id);
    hello.user = identity.user;
    hello.guest = auth_is_guest(identity.auth);
    rpc_local_offer(conn, &hello, route);
    if (conn->secure && identity.role == GFS_ROLE_MASTER) { /* a refusal may carry a long list */
        conn->in.message_max_bytes = GFS_MESSAGE_MAX_BYTES;
    }
    return rpc_conn_send_control(conn, GFS_MSG_HELLO, 0, &hello.base);
}

/* The connection stays until the peer has read why. */
static enum gfs_err rpc_hello_refuse(struct rpc_conn *conn, enum gfs_err err, const char *detail)
{
    Gfs__ErrorReply reply = GFS__ERROR_REPLY__INIT;

    reply.code = err;
    reply.detail = (char *)detail;
    if (conn->secure && conn->secure->tls) {
        reply.revocations = auth_tls_revocations(conn->secure->tls);
    }
    conn->state = RPC_CONN_ENDING;
    rpc_conn_fail(conn, err, "%s", detail);
    err = rpc_conn_send_control(conn, GFS_MSG_HELLO, FRAME_FLAG_REPLY | FRAME_FLAG_ERROR,
                                &reply.base);
    free(reply.revocations.data);
    return err;
}

bool rpc_hello_is_tls(const struct rpc_conn *conn)
{
    const struct rpc_in *in = &conn->in;

    return conn->state == RPC_CONN_HELLO && !conn->is_outgoing && !conn->secure && !in->has_head &&
           in->staging && in->begin < in->end && in->staging->data[in->begin] == RPC_TLS_FIRST_BYTE;
}

enum gfs_err rpc_hello_refuse_tls(struct rpc_conn *conn)
{
    return rpc_hello_refuse(conn, GFS_ERR_CREDENTIAL, "this server runs without credentials");
}

/* The text of a refusal, when the clusters differ. */
static bool rpc_hello_is_other_cluster(const struct rpc_identity *ours,
                                       const uint8_t theirs[GFS_UUID_BYTES], char *ret_detail,
                                       size_t detail_bytes)
{
    char our_text[37], their_text[37];

    if (uuid_is_zero(ours->cluster_id) || uuid_is_zero(theirs) ||
        memcmp(ours->cluster_id, theirs, GFS_UUID_BYTES) == 0)
        return false;
    uuid_format(ours->cluster_id, our_text);
    uuid_format(theirs, their_text);
    snprintf(ret_detail, detail_bytes, "this is cluster %s, the peer belongs to cluster %s",
             our_text, their_text);
    return true;
}

static void rpc_hello_open(struct rpc_conn *conn)
{
    conn->state = RPC_CONN_OPEN;
    if (conn->secure)
        rpc_silence_after_handshake(conn);
    conn->was_open = conn->loop == conn->home;
    if (!conn->was_open)
        conn->moves_to = conn->home;
    pthread_mutex_lock(&conn->owner->lock);
    if (!rpc_secure_is_guest(conn)) {
        rpc_owner_know(conn->owner, conn);
    }
    pthread_mutex_unlock(&conn->owner->lock);
    if (conn->owner->on_open)
        conn->owner->on_open(conn->owner, conn);
    rpc_call_on_open(conn);
}

/* Copy the subject: requests may outlive the connection's TLS state. */
static enum gfs_err rpc_hello_keep_subject(struct rpc_conn *conn)
{
    const struct auth_squash *squash = conn->owner->limits.squash;

    if (!conn->secure)
        return GFS_OK;
    if (squash)
        auth_squash(squash, conn->peer_addr, &conn->secure->subject);
    conn->subject = malloc(sizeof(*conn->subject));
    if (!conn->subject)
        return GFS_ERR_NO_MEMORY;
    *conn->subject = conn->secure->subject;
    return GFS_OK;
}

/* The highest version that both speak; 0: there is none. */
static uint32_t rpc_hello_agree(const Gfs__Hello *hello)
{
    uint32_t highest =
        hello->version_max < GFS_PROTO_VERSION ? hello->version_max : GFS_PROTO_VERSION;

    return hello->version_min <= highest && highest >= GFS_PROTO_VERSION_MIN ? highest : 0;
}

static enum gfs_err rpc_hello_answer(struct rpc_conn *conn, const Gfs__Hello *hello)
{
    struct rpc_identity identity;
    char detail[AUTH_DETAIL_BYTES];
    Gfs__HelloOk ok = GFS__HELLO_OK__INIT;
    enum gfs_err err;

    rpc_owner_get_identity(conn->owner, &identity);
    if (!rpc_hello_agree(hello)) {
        snprintf(detail, sizeof(detail),
                 "protocol versions %u to %u offered, this server has %u to %u: upgrade the older "
                 "one of the two programs",
                 hello->version_min, hello->version_max, GFS_PROTO_VERSION_MIN, GFS_PROTO_VERSION);
        return rpc_hello_refuse(conn, GFS_ERR_VERSION, detail);
    }
    if (hello->role < GFS_ROLE_CLIENT || hello->role > GFS_ROLE_MASTER ||
        !rpc_hello_get_uuid(&hello->cluster_id, conn->peer_cluster) ||
        !rpc_hello_get_uuid(&hello->peer_id, conn->peer_id))
        return GFS_ERR_PROTO;
    if (hello->guest && identity.role == GFS_ROLE_MASTER) {
        rpc_secure_admit_guest(conn);
    }
    err = rpc_secure_check(conn, (enum gfs_role)hello->role, detail);
    if (err) {
        rpc_secure_denied(conn, "HELLO", detail, false);
        return rpc_hello_refuse(conn, err, detail);
    }
    if (rpc_hello_is_other_cluster(&identity, conn->peer_cluster, detail, sizeof(detail))) {
        const struct rpc_events *events = &conn->owner->events;
        const struct rpc_foreign peer = {conn->peer_addr, (enum gfs_role)hello->role, conn->peer_id,
                                         conn->peer_cluster};

        if (events->on_foreign) {
            events->on_foreign(events->arg, &peer);
        }
        return rpc_hello_refuse(conn, GFS_ERR_OTHER_CLUSTER, detail);
    }
    err = rpc_hello_keep_subject(conn);
    if (err)
        return err;
    conn->peer_role = (enum gfs_role)hello->role;
    /* It goes to logs and terminals. */
    escape_to_ascii(conn->peer_user, sizeof(conn->peer_user),
                    conn->secure ? conn->secure->subject.name : hello->user);
    ok.version = rpc_hello_agree(hello);
    ok.cluster_id = rpc_hello_uuid(identity.cluster_id);
    ok.role = identity.role;
    conn->peer_features = hello->features;
    ok.features = conn->owner->limits.features;
    ok.peer_id = rpc_hello_uuid(identity.peer_id);
    ok.local = rpc_local_connect(conn, hello);
    err = rpc_conn_send_control(conn, GFS_MSG_HELLO, FRAME_FLAG_REPLY, &ok.base);
    if (!err && ok.local) {
        err = rpc_local_send_answer(conn);
    }
    if (!err)
        rpc_hello_open(conn);
    return err;
}

static enum gfs_err rpc_hello_check_ok(struct rpc_conn *conn, const Gfs__HelloOk *ok)
{
    struct rpc_identity identity;
    char detail[AUTH_DETAIL_BYTES];
    enum gfs_err err;

    rpc_owner_get_identity(conn->owner, &identity);
    if (ok->version < GFS_PROTO_VERSION_MIN || ok->version > GFS_PROTO_VERSION ||
        ok->role < GFS_ROLE_CLIENT || ok->role > GFS_ROLE_MASTER ||
        !rpc_hello_get_uuid(&ok->cluster_id, conn->peer_cluster) ||
        !rpc_hello_get_uuid(&ok->peer_id, conn->peer_id))
        return GFS_ERR_PROTO;
    err = rpc_secure_check(conn, (enum gfs_role)ok->role, detail);
    if (err) {
        return rpc_conn_fail(conn, err, "%s: %s", conn->peer_addr, detail);
    }
    if (rpc_hello_is_other_cluster(&identity, conn->peer_cluster, detail, sizeof(detail))) {
        return rpc_conn_fail(conn, GFS_ERR_OTHER_CLUSTER, "%s: %s", conn->peer_addr, detail);
    }
    err = rpc_hello_keep_subject(conn);
    if (!err) {
        err = rpc_local_on_answer(conn, ok);
    }
    if (err)
        return err;
    conn->peer_role = (enum gfs_role)ok->role;
    conn->peer_features = ok->features;
    rpc_hello_open(conn);
    return GFS_OK;
}

static enum gfs_err rpc_hello_on_refusal(struct rpc_conn *conn, const Gfs__ErrorReply *reply)
{
    enum gfs_err err = gfs_err_from_wire(reply->code);

    if (err == GFS_OK)
        err = GFS_ERR_PROTO;
    if (conn->secure && conn->secure->tls) {
        auth_tls_take_revocations(conn->secure->tls, reply->revocations);
    }
    rpc_secure_fail_refused(conn, err, " rejected the connection",
                            reply->detail[0] != '\0' ? reply->detail : gfs_err_text(err));
    return err;
}

enum gfs_err rpc_hello_on_head(struct rpc_conn *conn)
{
    const struct frame_header *head = &conn->in.head;
    const ProtobufCMessageDescriptor *type = &gfs__hello__descriptor;
    ProtobufCMessage *msg;
    enum gfs_err err;

    if (head->type != GFS_MSG_HELLO || head->payload_bytes ||
        conn->is_outgoing != !!(head->flags & FRAME_FLAG_REPLY))
        return GFS_ERR_PROTO;
    if (conn->is_outgoing)
        type = head->flags & FRAME_FLAG_ERROR ? &gfs__error_reply__descriptor
                                              : &gfs__hello_ok__descriptor;
    msg = protobuf_c_message_unpack(type, NULL, head->message_bytes, rpc_in_message(&conn->in));
    if (!msg)
        return GFS_ERR_PROTO;
    rpc_in_accept(&conn->in, NULL);
    if (!conn->is_outgoing)
        err = rpc_hello_answer(conn, (const Gfs__Hello *)msg);
    else if (head->flags & FRAME_FLAG_ERROR)
        err = rpc_hello_on_refusal(conn, (const Gfs__ErrorReply *)msg);
    else
        err = rpc_hello_check_ok(conn, (const Gfs__HelloOk *)msg);
    protobuf_c_message_free_unpacked(msg, NULL);
    if (rpc_secure_is_guest(conn)) {
        conn->in.message_max_bytes = RPC_HELLO_GUEST_MAX_BYTES;
    } else if (!err && conn->state == RPC_CONN_OPEN) {
        conn->in.message_max_bytes = GFS_MESSAGE_MAX_BYTES;
        conn->in.payload_max_bytes = GFS_PAYLOAD_MAX_BYTES;
    }
    return err;
}
