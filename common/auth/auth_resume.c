/*
 * auth_resume: TLS session resumption, which saves the signatures. Floor 3.
 *
 * A server keeps its sessions in libssl's cache, and a ticket is only a session id; a client keeps
 * the last ticket of each server. Both are dropped when the credential is reloaded. A session holds
 * the peer's certificate, which auth_tls_check verifies again for each connection.
 */
#include <sys/socket.h>

#include "auth_int.h"
#include "common/base/base.h"

#define RESUME_SESSIONS_MAX 1024 /* of a server */
#define RESUME_LIFE_S       7200

/* Two servers may share a slot: offering the other one's ticket only costs a full handshake. */
static SSL_SESSION *exchange(SSL *ssl, SSL_SESSION *take_session)
{
    struct auth_tickets *tickets = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));
    struct sockaddr_storage peer;
    socklen_t peer_bytes = sizeof(peer);

    if (getpeername(SSL_get_rfd(ssl), (struct sockaddr *)&peer, &peer_bytes) < 0)
        return take_session;
    return __atomic_exchange_n(&tickets->of[crc32c(0, &peer, peer_bytes) % AUTH_TICKETS],
                               take_session, __ATOMIC_ACQ_REL);
}

/* 1: the session's reference is ours. */
static int on_session(SSL *ssl, SSL_SESSION *session)
{
    if (SSL_is_server(ssl))
        return 0;
    SSL_SESSION_free(exchange(ssl, session));
    return 1;
}

bool auth_resume_init(struct auth_tickets *tickets, SSL_CTX *context)
{
    SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_BOTH);
    SSL_CTX_sess_set_cache_size(context, RESUME_SESSIONS_MAX);
    SSL_CTX_set_timeout(context, RESUME_LIFE_S);
    SSL_CTX_sess_set_new_cb(context, on_session);
    return SSL_CTX_set_app_data(context, tickets) == 1 &&
           SSL_CTX_set_num_tickets(context, 1) == 1 &&
           SSL_CTX_set_session_id_context(context, (const uint8_t *)"gfs", 3) == 1;
}

void auth_resume_release(struct auth_tickets *tickets)
{
    for (size_t i = 0; i < AUTH_TICKETS; i++)
        SSL_SESSION_free(tickets->of[i]);
}

void auth_resume_offer(SSL *ssl)
{
    SSL_SESSION *session = exchange(ssl, NULL);

    if (session)
        SSL_set_session(ssl, session);
    SSL_SESSION_free(session);
}

/* libssl drops the session of a connection that was not shut down. We need no TLS shutdown: our
 * frames carry their length. */
void auth_resume_keep(SSL *ssl)
{
    SSL_set_shutdown(ssl, SSL_SENT_SHUTDOWN | SSL_RECEIVED_SHUTDOWN);
}
