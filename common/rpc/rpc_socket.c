/* rpc_socket: socket addresses and options. Floor 4. */
#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "rpc_conn.h"

#define RPC_SOCKET_USER_TIMEOUT_MS 20000
#define RPC_SOCKET_UNSENT_BYTES    (128 << 10) /* urgent frames wait behind this much */

bool rpc_has_congestion(const char *name)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool has =
        fd >= 0 && setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, name, (socklen_t)strlen(name)) == 0;

    if (fd >= 0)
        close(fd);
    return has;
}

void rpc_socket_tune(int fd, const char *congestion)
{
    int one = 1, idle_s = 10, interval_s = 5, probes = 3, user_ms = RPC_SOCKET_USER_TIMEOUT_MS;
    int unsent_bytes = RPC_SOCKET_UNSENT_BYTES;

    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &one, sizeof(one));
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof(idle_s));
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof(interval_s));
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof(probes));
    setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &user_ms, sizeof(user_ms));
    setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_bytes, sizeof(unsent_bytes));
    if (congestion)
        setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, congestion, (socklen_t)strlen(congestion));
}

/* "ip:port", "[ip]:port" */
bool rpc_socket_parse(const char *addr, struct sockaddr_storage *ret_addr, socklen_t *ret_len)
{
    struct sockaddr_in *v4 = (struct sockaddr_in *)ret_addr;
    struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)ret_addr;
    const char *colon = strrchr(addr, ':');
    char host[ADDR_TEXT_MAX_BYTES];
    size_t len;
    long port;

    memset(ret_addr, 0, sizeof(*ret_addr));
    if (!colon || colon - addr >= ADDR_TEXT_MAX_BYTES || colon == addr)
        return false;
    port = strtol(colon + 1, NULL, 10);
    if (port <= 0 || port > 65535)
        return false;
    len = (size_t)(colon - addr);
    memcpy(host, addr, len);
    host[len] = '\0';
    if (host[0] == '[' && host[len - 1] == ']') {
        host[len - 1] = '\0';
        v6->sin6_family = AF_INET6;
        v6->sin6_port = htons((uint16_t)port);
        *ret_len = sizeof(*v6);
        return inet_pton(AF_INET6, host + 1, &v6->sin6_addr) == 1;
    }
    v4->sin_family = AF_INET;
    v4->sin_port = htons((uint16_t)port);
    *ret_len = sizeof(*v4);
    return inet_pton(AF_INET, host, &v4->sin_addr) == 1;
}
