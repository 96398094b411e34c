/* addr: splits "host:port", asks the resolver, names and opens sockets. */
#include "addr.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "known_hosts.h"

#define ADDR_HOST_MAX_BYTES 256

static bool addr_is_number(const char *text)
{
    return *text && strspn(text, "0123456789") == strlen(text);
}

static bool addr_parse_port(const char *text, int *ret_port)
{
    long port;

    if (!addr_is_number(text) || strlen(text) > 5)
        return false;
    port = strtol(text, NULL, 10);
    if (port > 65535)
        return false;
    *ret_port = (int)port;
    return true;
}

/* "[v6]:port", "[v6]", "host:port", "host", ":port", "port", "" */
static enum gfs_err addr_split(const char *text, int default_port, char *ret_host, int *ret_port)
{
    const char *host = text, *port = NULL, *end;
    size_t host_len;

    if (text[0] == '[') {
        host = text + 1;
        end = strchr(host, ']');
        if (!end || (end[1] != '\0' && end[1] != ':'))
            return GFS_ERR_INVAL;
        port = end[1] == ':' ? end + 2 : NULL;
    } else {
        end = strchr(text, ':');
        if (end && strchr(end + 1, ':'))
            return GFS_ERR_INVAL; /* IPv6 needs its brackets */
        port = end ? end + 1 : NULL;
        if (!end && addr_is_number(text)) {
            port = text;
            end = text;
        }
        if (!end)
            end = text + strlen(text);
    }
    host_len = (size_t)(end - host);
    if (host_len >= ADDR_HOST_MAX_BYTES)
        return GFS_ERR_INVAL;
    *ret_port = default_port;
    if (port && !addr_parse_port(port, ret_port))
        return GFS_ERR_INVAL;
    memcpy(ret_host, host, host_len);
    ret_host[host_len] = '\0';
    if (host_len == 0)
        strcpy(ret_host, "127.0.0.1");
    return GFS_OK;
}

/* Like addr_split, and checks that the host looks like a name or a numeric address. */
static enum gfs_err addr_parse(const char *text, int default_port, char *ret_host, int *ret_port)
{
    enum gfs_err err = addr_split(text, default_port, ret_host, ret_port);

    if (err)
        return err;
    if (strspn(ret_host, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:%") !=
        strlen(ret_host))
        return GFS_ERR_INVAL;
    return GFS_OK;
}

bool addr_is_valid(const char *text)
{
    char host[ADDR_HOST_MAX_BYTES];
    int port;

    return addr_parse(text, 0, host, &port) == GFS_OK;
}

static enum gfs_err addr_format(const struct addrinfo *info, int port, char *ret_addr)
{
    char numeric[INET6_ADDRSTRLEN];
    int len;

    if (getnameinfo(info->ai_addr, info->ai_addrlen, numeric, sizeof(numeric), NULL, 0,
                    NI_NUMERICHOST))
        return GFS_ERR_CONN;
    len = snprintf(ret_addr, ADDR_TEXT_MAX_BYTES, info->ai_family == AF_INET6 ? "[%s]:%d" : "%s:%d",
                   numeric, port);
    return len > 0 && len < ADDR_TEXT_MAX_BYTES ? GFS_OK : GFS_ERR_CONN;
}

static bool addr_is_among(const char *addr, char (*addrs)[ADDR_TEXT_MAX_BYTES], size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(addrs[i], addr) == 0)
            return true;
    return false;
}

enum gfs_err addr_resolve_all(const char *text, int default_port,
                              char (*ret_addrs)[ADDR_TEXT_MAX_BYTES], size_t max, size_t *ret_count)
{
    char host[ADDR_HOST_MAX_BYTES], addr[ADDR_TEXT_MAX_BYTES];
    struct addrinfo *found = NULL;
    enum gfs_err err;
    size_t count = 0;
    int port;

    err = addr_parse(text ? text : "", default_port, host, &port);
    if (err)
        return err;
    if (known_hosts_resolve(host, &found) || !found)
        return GFS_ERR_CONN;
    for (const struct addrinfo *info = found; info && count < max; info = info->ai_next) {
        err = addr_format(info, port, addr);
        if (!err && !addr_is_among(addr, ret_addrs, count))
            memcpy(ret_addrs[count++], addr, sizeof(addr));
    }
    freeaddrinfo(found);
    if (count == 0)
        return err;
    *ret_count = count;
    return GFS_OK;
}

enum gfs_err addr_resolve(const char *text, int default_port, char ret_addr[ADDR_TEXT_MAX_BYTES])
{
    char addr[1][ADDR_TEXT_MAX_BYTES];
    size_t count;
    enum gfs_err err = addr_resolve_all(text, default_port, addr, 1, &count);

    if (!err)
        memcpy(ret_addr, addr[0], sizeof(addr[0]));
    return err;
}

bool addr_is_loopback(const char *addr)
{
    return strncmp(addr, "127.", 4) == 0 || strncmp(addr, "[::1]:", 6) == 0;
}

int addr_port(const char *addr)
{
    const char *colon = strrchr(addr, ':');
    int port;

    return colon && addr_parse_port(colon + 1, &port) ? port : 0;
}

bool addr_is_wildcard(const char *addr)
{
    return strncmp(addr, "0.0.0.0:", 8) == 0 || strncmp(addr, "[::]:", 5) == 0;
}

bool addr_is_same_host(const char *addr, const char *other)
{
    const char *port = strrchr(addr, ':'); /* NULL: the "?" of addr_of_socket */

    return strncmp(addr, other, port ? (size_t)(port - addr) + 1 : strlen(addr)) == 0;
}

bool addr_covers(const char *listen, const char *addr)
{
    return addr_is_wildcard(listen) && (listen[0] == '[' || addr[0] != '[');
}

bool addr_of_socket(int fd, bool of_peer, char ret_addr[ADDR_TEXT_MAX_BYTES])
{
    struct sockaddr_storage storage;
    socklen_t len = sizeof(storage);
    const struct sockaddr_in *v4 = (const struct sockaddr_in *)&storage;
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)&storage;
    char text[INET6_ADDRSTRLEN] = "";
    int rc = of_peer ? getpeername(fd, (struct sockaddr *)&storage, &len)
                     : getsockname(fd, (struct sockaddr *)&storage, &len);

    if (rc < 0) {
        strcpy(ret_addr, "?");
    } else if (storage.ss_family == AF_INET6) {
        inet_ntop(AF_INET6, &v6->sin6_addr, text, sizeof(text));
        snprintf(ret_addr, ADDR_TEXT_MAX_BYTES, "[%s]:%d", text, ntohs(v6->sin6_port));
    } else {
        inet_ntop(AF_INET, &v4->sin_addr, text, sizeof(text));
        snprintf(ret_addr, ADDR_TEXT_MAX_BYTES, "%s:%d", text, ntohs(v4->sin_port));
    }
    return rc == 0;
}

/* text: as addr_resolve writes it. */
static enum gfs_err addr_numeric(char *text, struct addrinfo **ret_info)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM,
                                   .ai_flags = AI_NUMERICHOST | AI_NUMERICSERV};
    char *port = strrchr(text, ':');

    *port++ = '\0';
    if (text[0] == '[') {
        text++;
        text[strlen(text) - 1] = '\0';
    }
    return getaddrinfo(text, port, &hints, ret_info) ? GFS_ERR_INVAL : GFS_OK;
}

bool addr_is_local(const char *addr)
{
    char any_port[ADDR_TEXT_MAX_BYTES];
    struct addrinfo *info;

    snprintf(any_port, sizeof(any_port), "%.*s:0", (int)(strrchr(addr, ':') - addr), addr);
    if (addr_numeric(any_port, &info) != GFS_OK) {
        return false;
    }
    int fd = socket(info->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool is_local = fd >= 0 && bind(fd, info->ai_addr, info->ai_addrlen) == 0;
    if (fd >= 0) {
        close(fd);
    }
    freeaddrinfo(info);
    return is_local;
}

/* [::] accepts IPv4 too, whatever net.ipv6.bindv6only says. */
static bool addr_accept_both_versions(int fd, const struct addrinfo *info)
{
    const int off = 0;

    return info->ai_family != AF_INET6 ||
           setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off)) == 0;
}

static bool addr_lacks_ipv6(void)
{
    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (fd < 0) {
        return errno == EAFNOSUPPORT;
    }
    close(fd);
    return false;
}

enum gfs_err addr_listen(const char *text, int backlog, int *ret_fd,
                         char ret_addr[ADDR_TEXT_MAX_BYTES])
{
    char addr[ADDR_TEXT_MAX_BYTES];
    struct addrinfo *info = NULL;
    enum gfs_err err = addr_resolve(text, 0, addr);
    int fd, one = 1, saved_errno;

    if (!err && addr[0] == '[' && addr_is_wildcard(addr) && addr_lacks_ipv6()) {
        int port = addr_port(addr);
        snprintf(addr, sizeof(addr), "0.0.0.0:%d", port);
    }
    if (!err)
        err = addr_numeric(addr, &info);
    if (err)
        return err;
    fd = socket(info->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)) < 0 ||
        !addr_accept_both_versions(fd, info) || bind(fd, info->ai_addr, info->ai_addrlen) < 0 ||
        listen(fd, backlog) < 0 || !addr_of_socket(fd, false, ret_addr))
        err = GFS_ERR_LOCAL;
    saved_errno = errno;
    freeaddrinfo(info);
    if (!err)
        *ret_fd = fd;
    else if (fd >= 0)
        close(fd);
    errno = saved_errno;
    return err;
}
