/*
 * rpc_local: moves a connection within one machine from TLS to a Unix socket. Layer 4.
 *
 *   client                                             server
 *   listens at a random abstract name
 *   hello, in TLS: the name and two secrets      -->   connects there, and sends its secret
 *   accepts the connection that has that secret  <--   answer, in TLS: agreed
 *   sends its own secret, then requests          -->   checks it before the first request
 *
 * Each end keeps its TLS state for the peer's certificate, which can still expire or be revoked.
 * If a step fails before the answer, the connection stays as it is.
 *
 * Any local user can connect to the name, or bind it after the client has gone; the secrets keep
 * both out. A relay would need a second network namespace, so both ends must see the same one.
 */
#include <errno.h>
#include <event2/event.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/un.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "rpc_conn.h"

#define BACKLOG      8
#define BUFFER_BYTES (1 << 20) /* as far as net.core.wmem_max allows */
#define SOCKET_FLAGS (SOCK_NONBLOCK | SOCK_CLOEXEC)
#ifndef SO_NETNS_COOKIE
#define SO_NETNS_COOKIE (-1) /* headers before Linux 5.14: no peer counts as local */
#endif

/* Equal at both ends only without a proxy between them. False: the peer is not local. */
static bool describe_route(const struct rpc_conn *conn, char ret_route[RPC_LOCAL_ROUTE_BYTES])
{
    const char *client = conn->is_outgoing ? conn->local_addr : conn->peer_addr;
    const char *server = conn->is_outgoing ? conn->peer_addr : conn->local_addr;
    uint64_t namespace;
    socklen_t len = sizeof(namespace);
    struct utsname system;
    if (!conn->owner->limits.local_sockets || conn->secure == NULL ||
        !(addr_is_same_host(client, server) || addr_is_loopback(server)) ||
        getsockopt(conn->fd, SOL_SOCKET, SO_NETNS_COOKIE, &namespace, &len) != 0 ||
        uname(&system) != 0) {
        return false;
    }
    return snprintf(ret_route, RPC_LOCAL_ROUTE_BYTES, "%s %" PRIu64 " %s %s", system.nodename,
                    namespace, client, server) < RPC_LOCAL_ROUTE_BYTES;
}

static socklen_t make_address(const struct rpc_local *local, struct sockaddr_un *ret_address)
{
    char name[2 * RPC_LOCAL_RANDOM_BYTES + 1];
    hex_encode(local->offer.name, sizeof(local->offer.name), name);
    *ret_address = (struct sockaddr_un){.sun_family = AF_UNIX};
    int len =
        snprintf(ret_address->sun_path + 1, sizeof(ret_address->sun_path) - 1, "gfs-%s", name);
    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)len);
}

static bool send_secret(int fd, const uint8_t secret[RPC_LOCAL_RANDOM_BYTES])
{
    return send(fd, secret, RPC_LOCAL_RANDOM_BYTES, MSG_NOSIGNAL) == RPC_LOCAL_RANDOM_BYTES;
}

/* False: see errno. */
static bool receive_secret(int fd, const uint8_t secret[RPC_LOCAL_RANDOM_BYTES])
{
    uint8_t got[RPC_LOCAL_RANDOM_BYTES];
    ssize_t len = read(fd, got, sizeof(got));
    if (len >= 0) {
        errno = EACCES;
    }
    return len == sizeof(got) && memcmp(got, secret, sizeof(got)) == 0;
}

void rpc_local_release(struct rpc_local *local)
{
    if (local->fd >= 0) {
        close(local->fd);
    }
    local->fd = -1;
}

/* The socket takes the number of the TCP socket, so the events stay valid. */
static enum gfs_err replace_socket(struct rpc_conn *conn)
{
    struct rpc_local *local = &conn->secure->local;
    event_del(conn->read_event);
    event_del(conn->write_event);
    conn->is_reading = conn->is_writing = false;
    setsockopt(local->fd, SOL_SOCKET, SO_SNDBUF, &(int){BUFFER_BYTES}, sizeof(int));
    local->is_used = dup3(local->fd, conn->fd, O_CLOEXEC) >= 0;
    rpc_local_release(local);
    return local->is_used ? GFS_OK : GFS_ERR_CONN;
}

/* ---- client ---------------------------------------------------------------------------------- */

void rpc_local_offer(struct rpc_conn *conn, Gfs__Hello *hello, char route[RPC_LOCAL_ROUTE_BYTES])
{
    if (!describe_route(conn, route)) {
        return;
    }
    struct rpc_local *local = &conn->secure->local;
    if (getrandom(&local->offer, sizeof(local->offer), GRND_NONBLOCK) != sizeof(local->offer)) {
        return;
    }
    struct sockaddr_un address;
    socklen_t len = make_address(local, &address);
    local->fd = socket(AF_UNIX, SOCK_STREAM | SOCKET_FLAGS, 0);
    if (local->fd < 0 || bind(local->fd, (struct sockaddr *)&address, len) != 0 ||
        listen(local->fd, BACKLOG) != 0) {
        rpc_local_release(local);
        return;
    }
    hello->local_route = route;
    hello->local_offer = (ProtobufCBinaryData){sizeof(local->offer), (uint8_t *)&local->offer};
}

/* The server connected before it answered, so it is in the queue already. -1: it is not. */
static int accept_server(const struct rpc_local *local)
{
    for (int i = 0; i <= BACKLOG; i++) {
        int fd = accept4(local->fd, NULL, NULL, SOCKET_FLAGS);
        if (fd < 0 || receive_secret(fd, local->offer.server_secret)) {
            return fd;
        }
        close(fd);
    }
    return -1;
}

enum gfs_err rpc_local_on_answer(struct rpc_conn *conn, const Gfs__HelloOk *ok)
{
    if (conn->secure == NULL || conn->secure->local.fd < 0) {
        return ok->local ? GFS_ERR_PROTO : GFS_OK;
    }
    struct rpc_local *local = &conn->secure->local;
    int fd = ok->local ? accept_server(local) : -1;
    rpc_local_release(local);
    if (!ok->local) {
        return GFS_OK;
    }
    local->fd = fd;
    if (fd < 0 || !send_secret(fd, local->offer.client_secret)) {
        return rpc_conn_fail(conn, GFS_ERR_CONN, "%s: cannot continue on a Unix socket: %s",
                             conn->peer_addr, strerror(errno));
    }
    return replace_socket(conn);
}

/* ---- server ---------------------------------------------------------------------------------- */

bool rpc_local_connect(struct rpc_conn *conn, const Gfs__Hello *hello)
{
    char route[RPC_LOCAL_ROUTE_BYTES];
    if (hello->local_offer.len != sizeof(struct rpc_local_offer) || !describe_route(conn, route) ||
        strcmp(route, hello->local_route) != 0) {
        return false;
    }
    struct rpc_local *local = &conn->secure->local;
    memcpy(&local->offer, hello->local_offer.data, sizeof(local->offer));
    struct sockaddr_un address;
    socklen_t len = make_address(local, &address);
    local->fd = socket(AF_UNIX, SOCK_STREAM | SOCKET_FLAGS, 0);
    local->awaits_secret = local->fd >= 0 &&
                           connect(local->fd, (struct sockaddr *)&address, len) == 0 &&
                           send_secret(local->fd, local->offer.server_secret);
    if (!local->awaits_secret) {
        rpc_local_release(local);
    }
    return local->awaits_secret;
}

enum gfs_err rpc_local_send_answer(struct rpc_conn *conn)
{
    struct iovec answer;
    int count = rpc_out_iov(&conn->out, &answer, 1, conn);
    ssize_t put = auth_tls_write(conn->secure->tls, &answer, count);
    if (put > 0) {
        rpc_out_sent(&conn->out, (size_t)put, conn);
    }
    bool is_sent = conn->out.first == NULL && rpc_secure_unsent(conn) == 0;
    return is_sent ? replace_socket(conn) : GFS_ERR_CONN;
}

ssize_t rpc_local_read(struct rpc_conn *conn, const struct iovec *iov, int count)
{
    struct rpc_local *local = &conn->secure->local;
    if (local->awaits_secret && !receive_secret(conn->fd, local->offer.client_secret)) {
        return -1;
    }
    local->awaits_secret = false;
    return readv(conn->fd, iov, count);
}
