/*
 * connections: which client connections are served, and a deadline for each.
 *
 * The time-out of libmicrohttpd cannot serve: it also counts the time that a request spends waiting
 * for the cluster, and a client that sends its headers byte by byte never exceeds it.
 */
#ifndef S3_CONNECTIONS_H
#define S3_CONNECTIONS_H

#include <gnutls/gnutls.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "client/s3/request/s3_request.h"

#define CONNECTIONS_REFUSED_MAX 64U /* beyond conn_max, while they get their error */

/* What the client gets while the connection's thread is busy. The strings are borrowed. */
struct filler {
    uint64_t begin_ms;
    const char *head;  /* once; NULL: there is no filler */
    const char *piece; /* then about once a second */
    bool has_begun;
};

struct connection {
    int fd;
    gnutls_session_t tls; /* NULL: plain HTTP */
    struct ip_address peer;
    bool is_admitted;             /* otherwise its request gets SlowDown */
    _Atomic uint64_t deadline_ms; /* 0: none */
    atomic_bool has_timed_out;
    struct filler filler; /* under the lock */
    atomic_bool is_lost;  /* the filler could not be sent, or the gateway stops */
    struct connection *prev, *next;
};

struct connections {
    struct gateway *gateway;
    pthread_mutex_t lock;
    struct connection *list;
    size_t refused_count;
};

/* Admits it if there is room, or shuts it down if too many are being refused. */
struct connection *connections_add(struct connections *connections, int fd,
                                   const struct ip_address *peer);
/* Whether it is admitted, if need be because there is room by now. */
bool connections_admit(struct connections *connections, struct connection *connection);
/* REQUIRES: its socket is still open. */
void connections_remove(struct connections *connections, struct connection *take_connection);
/* Call about once a second. Sends the fillers, and shuts down overdue connections: first for
 * reading, so that an error can still be sent. */
void connections_tick(struct connections *connections);
/* Shuts down all of them, and those that are added later. */
void connections_stop(struct connections *connections);

/* Returns the previous filler. Until it is replaced by a zeroed one, the caller must not use the
 * socket. */
struct filler connections_fill(struct connections *connections, struct connection *connection,
                               struct filler filler);

/* Bypasses libmicrohttpd, and never waits. False: not all was sent, and it is shut down. */
bool connection_send(struct connection *connection, const char *text);
/* The client has this long for its next step; 0: we are not waiting for it. */
void connection_set_timeout(struct connection *connection, uint64_t timeout_s);
/* Drops what the client still sends, for a while. Closing a socket with unread data would reset the
 * connection, and the client might never see the response. */
void connection_linger(struct connection *connection);

#endif
