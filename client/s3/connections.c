#include "connections.h"

#include <assert.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <utlist.h>

#include "common/base/base.h"
#include "common/loop/loop.h"

#define LAST_RESPONSE_MS 5000U
#define LINGER_S         20U
#define LINGER_IDLE_MS   2000

/* An address gets another connection while it has fewer than this many for each that would stay
 * free. Alone it gets seven eighths of conn_max, and only its first can take the last slot. */
#define CLIENT_SHARE 7U
#define PROXY_SHARE  63U

/* REQUIRES: the lock, as the next function does. */
static bool has_room(const struct connections *connections, const struct ip_address *peer)
{
    const struct gateway *gateway = connections->gateway;
    uint64_t admitted = gateway->counters.connections;
    if (admitted == gateway->options.conn_max) {
        return false;
    }
    bool is_proxy = proxies_contain(&gateway->proxies, peer);
    uint64_t limit =
        (is_proxy ? PROXY_SHARE : CLIENT_SHARE) * (gateway->options.conn_max - admitted - 1);
    if (admitted < limit) {
        return true;
    }
    /* One machine may use all addresses of an IPv6 subnet. */
    const struct ip_network client = {*peer, is_proxy || ip_is_v4(peer) ? 128 : 64};
    uint64_t held = 0;
    for (const struct connection *each = connections->list; each != NULL; each = each->next) {
        held += each->is_admitted && ip_network_contains(&client, &each->peer);
    }
    return held == 0 || held < limit;
}

static void try_to_admit(struct connections *connections, struct connection *connection)
{
    struct gateway *gateway = connections->gateway;
    assert(!connection->is_admitted && connections->refused_count > 0);
    if (has_room(connections, &connection->peer)) {
        connection->is_admitted = true;
        connections->refused_count--;
        conn_limit_note(NULL, ++gateway->counters.connections, gateway->options.conn_max);
    }
}

struct connection *connections_add(struct connections *connections, int fd,
                                   const struct ip_address *peer)
{
    struct connection *connection = need_memory(sizeof(*connection));
    *connection = (struct connection){.fd = fd, .peer = *peer};
    pthread_mutex_lock(&connections->lock);
    DL_APPEND(connections->list, connection);
    connections->refused_count++;
    try_to_admit(connections, connection);
    if (connections->gateway->is_stopping ||
        (!connection->is_admitted && connections->refused_count > CONNECTIONS_REFUSED_MAX)) {
        shutdown(fd, SHUT_RDWR);
    }
    pthread_mutex_unlock(&connections->lock);
    return connection;
}

bool connections_admit(struct connections *connections, struct connection *connection)
{
    if (!connection->is_admitted) {
        pthread_mutex_lock(&connections->lock);
        try_to_admit(connections, connection);
        pthread_mutex_unlock(&connections->lock);
    }
    return connection->is_admitted;
}

void connections_remove(struct connections *connections, struct connection *take_connection)
{
    struct gateway *gateway = connections->gateway;
    pthread_mutex_lock(&connections->lock);
    DL_DELETE(connections->list, take_connection);
    if (take_connection->is_admitted) {
        conn_limit_note(NULL, --gateway->counters.connections, gateway->options.conn_max);
    } else {
        connections->refused_count--;
    }
    pthread_mutex_unlock(&connections->lock);
    free(take_connection);
}

bool connection_send(struct connection *connection, const char *text)
{
    for (size_t left_bytes = strlen(text); left_bytes > 0;) {
        ssize_t sent_bytes =
            connection->tls != NULL
                ? gnutls_record_send(connection->tls, text, left_bytes)
                : send(connection->fd, text, left_bytes, MSG_NOSIGNAL | MSG_DONTWAIT);
        if (sent_bytes <= 0) {
            shutdown(connection->fd, SHUT_RDWR);
            return false;
        }
        text += sent_bytes;
        left_bytes -= (size_t)sent_bytes;
    }
    return true;
}

struct filler connections_fill(struct connections *connections, struct connection *connection,
                               struct filler filler)
{
    pthread_mutex_lock(&connections->lock);
    const struct filler previous = connection->filler;
    connection->filler = filler;
    pthread_mutex_unlock(&connections->lock);
    return previous;
}

static void send_filler(struct connection *connection, uint64_t now_ms)
{
    struct filler *filler = &connection->filler;
    if (filler->head != NULL && filler->begin_ms <= now_ms && !connection->is_lost) {
        connection->is_lost =
            !connection_send(connection, filler->has_begun ? filler->piece : filler->head);
        filler->has_begun = true;
    }
}

void connections_tick(struct connections *connections)
{
    uint64_t now_ms = loop_now_ms();
    pthread_mutex_lock(&connections->lock);
    for (struct connection *each = connections->list; each != NULL; each = each->next) {
        send_filler(each, now_ms);
        uint64_t deadline_ms = each->deadline_ms;
        if (deadline_ms != 0 && deadline_ms <= now_ms &&
            atomic_compare_exchange_strong(&each->deadline_ms, &deadline_ms,
                                           now_ms + LAST_RESPONSE_MS)) {
            shutdown(each->fd, atomic_exchange(&each->has_timed_out, true) ? SHUT_RDWR : SHUT_RD);
        }
    }
    pthread_mutex_unlock(&connections->lock);
}

void connections_stop(struct connections *connections)
{
    pthread_mutex_lock(&connections->lock);
    connections->gateway->is_stopping = true;
    for (struct connection *each = connections->list; each != NULL; each = each->next) {
        each->is_lost = true;
        shutdown(each->fd, SHUT_RDWR);
    }
    pthread_mutex_unlock(&connections->lock);
}

void connection_set_timeout(struct connection *connection, uint64_t timeout_s)
{
    connection->deadline_ms = timeout_s == 0 ? 0 : loop_now_ms() + timeout_s * 1000;
}

void connection_linger(struct connection *connection)
{
    struct pollfd readable = {.fd = connection->fd, .events = POLLIN};
    char dropped[16384];
    connection_set_timeout(connection, LINGER_S);
    shutdown(connection->fd, SHUT_WR);
    while (!connection->has_timed_out && poll(&readable, 1, LINGER_IDLE_MS) > 0 &&
           recv(connection->fd, dropped, sizeof(dropped), MSG_DONTWAIT) > 0) {
    }
}
