/*
 * rpc_secure: socket I/O through TLS, for programs with credentials. Floor 4.
 *
 * A peer with a bad certificate passes the handshake and is refused at hello, so that it can read
 * why. A peer without TLS is recognized by its first byte and refused in the clear, but is served
 * while the cluster is switching to credentials.
 *
 * A guest comes to a master to get a credential. It stays among the connections without a hello,
 * with their limits on number and time.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>

#include "rpc_conn.h"

#define GUEST_REQUESTS_MAX 32U

bool rpc_secure_is_wanted(const struct rpc_conn *conn)
{
    const struct auth *auth = conn->owner->identity.auth;

    return auth && !(conn->is_outgoing && auth_switching(auth) == AUTH_SWITCHING_ACCEPT);
}

enum gfs_err rpc_secure_begin(struct rpc_conn *conn)
{
    struct rpc_secure *secure = calloc(1, sizeof(*secure));
    enum gfs_err err;

    if (!secure)
        return GFS_ERR_NO_MEMORY;
    conn->secure = secure;
    secure->local.fd = -1;
    err = auth_tls_new(conn->owner->identity.auth, conn->fd, conn->is_outgoing, &secure->tls);
    if (err)
        rpc_conn_fail(conn, err, "%s: cannot begin TLS: %s", conn->peer_addr, gfs_err_text(err));
    return err;
}

void rpc_secure_end(struct rpc_conn *conn)
{
    if (!conn->secure)
        return;
    rpc_local_release(&conn->secure->local);
    auth_tls_free(conn->secure->tls);
    free(conn->secure);
    conn->secure = NULL;
}

/* ---- handshake ------------------------------------------------------------------------------- */

/* Whether the peer has sent something, and it is not TLS. */
static bool is_in_clear(struct rpc_conn *conn)
{
    uint8_t first;

    if (conn->secure->is_tls || recv(conn->fd, &first, 1, MSG_PEEK | MSG_DONTWAIT) != 1)
        return false;
    conn->secure->is_tls = first != (GFS_PROTO_MAGIC & 0xff);
    return !conn->secure->is_tls;
}

static enum gfs_err go_on_in_clear(struct rpc_conn *conn, bool *ret_done)
{
    if (conn->is_outgoing) {
        return rpc_conn_fail(
            conn, GFS_ERR_CREDENTIAL,
            "%s runs without credentials: connect without one, or start it with --credential",
            conn->peer_addr);
    }
    *ret_done = true;
    if (auth_switching(conn->owner->identity.auth) != AUTH_SWITCHING_NO) {
        rpc_secure_end(conn);
        return GFS_OK;
    }
    auth_tls_free(conn->secure->tls);
    conn->secure->tls = NULL;
    snprintf(conn->secure->refusal, sizeof(conn->secure->refusal),
             "authentication required; pass --credential FILE or set GFS_CREDENTIAL");
    return GFS_OK;
}

enum gfs_err rpc_secure_shake(struct rpc_conn *conn, bool *ret_done)
{
    struct rpc_secure *secure = conn->secure;
    char detail[AUTH_DETAIL_BYTES];
    enum gfs_err err;

    if (is_in_clear(conn))
        return go_on_in_clear(conn, ret_done);
    err = auth_tls_shake(secure->tls, ret_done, detail);
    if (err) {
        return rpc_conn_fail(conn, err, "%s: %s", conn->peer_addr, detail);
    }
    if (!*ret_done)
        return GFS_OK;
    err = auth_tls_check(secure->tls, &secure->subject, secure->refusal);
    if (!err) {
        secure->refusal[0] = '\0';
        return GFS_OK;
    }
    if (!conn->is_outgoing)
        return GFS_OK; /* the peer is refused at hello */
    rpc_secure_fail_refused(conn, err, "", secure->refusal);
    return err;
}

/* ---- guests and renewal ---------------------------------------------------------------------- */

void rpc_secure_admit_guest(struct rpc_conn *conn)
{
    struct rpc_secure *secure = conn->secure;
    struct auth_subject subject;

    if (secure && secure->tls && auth_tls_guest(secure->tls, &subject)) {
        secure->subject = subject;
        secure->is_guest = true;
        conn->state_until_ms = loop_now_ms() + conn->hello_ms;
        secure->refusal[0] = '\0';
    }
}

bool rpc_secure_guest_may(struct rpc_conn *conn)
{
    const struct frame_header *head = &conn->in.head;

    if (++conn->secure->guest_requests > GUEST_REQUESTS_MAX || (head->flags & FRAME_FLAG_REPLY)) {
        return false;
    }
    return head->type == GFS_MSG_PING || head->type == GFS_MSG_CA_CHAIN ||
           head->type == GFS_MSG_CA_ENROL || head->type == GFS_MSG_CA_RENEW ||
           head->type == GFS_MSG_OIDC_LOGIN;
}

void rpc_secure_fail_refused(struct rpc_conn *conn, enum gfs_err err, const char *what,
                             const char *why)
{
    struct auth *auth =
        err == GFS_ERR_CREDENTIAL && conn->secure ? conn->owner->identity.auth : NULL;
    const char *advice = "";
    if (auth_is_sign_in(auth)) {
        /* The peer's own advice is about other credentials. */
        why = auth_until_s(auth) <= (int64_t)time(NULL) ? "the sign-in has expired" : why;
        advice = "; to sign in again, run gfsctl login --oidc";
    }
    rpc_conn_fail(conn, auth != NULL && auth_note_refusal(auth) ? GFS_ERR_CONN : err,
                  "%s%s: %.350s%s", conn->peer_addr, what, why, advice);
}

enum gfs_err rpc_secure_send_update(struct rpc_conn *conn)
{
    if (!conn->secure || conn->state != RPC_CONN_OPEN || conn->secure->is_guest) {
        return GFS_OK;
    }
    Gfs__Pong pong = GFS__PONG__INIT;
    if (!auth_tls_next_update(conn->secure->tls, &pong.ca_version, &pong.certificate)) {
        return GFS_OK;
    }
    return rpc_conn_send_control(conn, GFS_MSG_PING, FRAME_FLAG_REPLY, &pong.base);
}

void rpc_secure_take_update(struct rpc_conn *conn, const Gfs__Pong *pong)
{
    if (conn->secure && pong->ca_version != 0) {
        /* A client must not be able to make servers renew. */
        uint64_t version = conn->peer_role == GFS_ROLE_CLIENT ? 0 : pong->ca_version;
        auth_tls_take_update(conn->secure->tls, version, pong->certificate);
    }
}

/* ---- what it proves -------------------------------------------------------------------------- */

static bool is_proven(enum auth_role role, enum gfs_role said)
{
    switch (said) {
    case GFS_ROLE_CLIENT: /* a master calls other masters, and itself for its web page */
        return role == AUTH_ROLE_USER || role == AUTH_ROLE_GATEWAY || role == AUTH_ROLE_MASTER;
    case GFS_ROLE_CHUNKSERVER:
        return role == AUTH_ROLE_CHUNKSERVER;
    case GFS_ROLE_MASTER:
        return role == AUTH_ROLE_MASTER;
    }
    return false;
}

enum gfs_err rpc_secure_check(const struct rpc_conn *conn, enum gfs_role said,
                              char ret_detail[AUTH_DETAIL_BYTES])
{
    static const char *const names[] = {[GFS_ROLE_CLIENT] = "client",
                                        [GFS_ROLE_CHUNKSERVER] = "chunkserver",
                                        [GFS_ROLE_MASTER] = "master"};
    const struct rpc_secure *secure = conn->secure;

    if (!secure)
        return GFS_OK;
    if (secure->refusal[0]) {
        strcpy(ret_detail, secure->refusal);
        return GFS_ERR_CREDENTIAL;
    }
    if (is_proven(secure->subject.role, said) && !(conn->is_outgoing && said == GFS_ROLE_CLIENT))
        return GFS_OK;
    snprintf(ret_detail, AUTH_DETAIL_BYTES, "the certificate of %s %s is not valid for a %s",
             auth_role_name(secure->subject.role), secure->subject.name, names[said]);
    return GFS_ERR_CREDENTIAL;
}

void rpc_secure_denied(const struct rpc_conn *conn, const char *what, const char *why,
                       bool is_answered)
{
    const struct rpc_events *events = &conn->owner->events;
    struct rpc_audit *audit = conn->owner->limits.audit;
    const struct rpc_secure *secure = conn->secure;
    char who[AUTH_NAME_BYTES + 16] = "";
    struct rpc_denied denied = {conn->peer_addr, who, what, why, NULL};

    if (!secure)
        return;
    if (!secure->refusal[0])
        snprintf(who, sizeof(who), "%s %s", auth_role_name(secure->subject.role),
                 secure->subject.name);
    if (secure->refusal[0] && secure->tls) {
        denied.server_id = conn->peer_id;
    }
    if (events->on_denied)
        events->on_denied(events->arg, &denied);
    if (audit && !is_answered)
        audit->denied(audit, &denied);
}

enum gfs_err rpc_secure_check_again(struct rpc_conn *conn)
{
    char detail[AUTH_DETAIL_BYTES];

    if (!conn->secure || conn->secure->is_guest || auth_tls_still_counts(conn->secure->tls, detail))
        return GFS_OK;
    if (!conn->fail_detail[0]) /* once, however many calls wait */
        rpc_secure_denied(conn, "HELLO", detail, false);
    /* Calls are to be tried again: on a new connection the peer may show a renewed certificate. */
    rpc_conn_fail(conn, GFS_ERR_CONN, "%s: %s", conn->peer_addr, detail);
    return GFS_ERR_CREDENTIAL;
}

bool rpc_secure_may(const struct rpc_conn *conn, const struct rpc_type *type)
{
    return rpc_table_admits(type, conn->peer_role, conn->secure ? &conn->secure->subject : NULL);
}

/* ---- data ------------------------------------------------------------------------------------ */

ssize_t rpc_secure_write(struct rpc_conn *conn, struct iovec *iov, int count, bool *ret_full)
{
    struct msghdr msg = {.msg_iov = iov, .msg_iovlen = (size_t)count};
    size_t want = 0;
    ssize_t put;

    if (conn->secure && conn->secure->tls && !conn->secure->local.is_used) {
        put = auth_tls_write(conn->secure->tls, iov, count);
        *ret_full = rpc_secure_unsent(conn) > 0;
        return put;
    }
    for (int i = 0; i < count; i++)
        want += iov[i].iov_len;
    put = sendmsg(conn->fd, &msg, MSG_NOSIGNAL | MSG_DONTWAIT);
    *ret_full = put >= 0 && (size_t)put < want;
    return put;
}

ssize_t rpc_secure_read(struct rpc_conn *conn, const struct iovec *iov, int count)
{
    if (conn->secure && conn->secure->local.is_used) {
        return rpc_local_read(conn, iov, count);
    }
    if (conn->secure && conn->secure->tls)
        return auth_tls_read(conn->secure->tls, iov, count);
    return readv(conn->fd, iov, count);
}
