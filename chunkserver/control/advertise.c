/* The address that others are told to reach us at. See the header. */
#include "advertise.h"

#include <netdb.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* A connected UDP socket sends nothing, but knows its own address. */
static enum gfs_err local_host(const struct addrinfo *master, char *ret_host, size_t host_bytes)
{
    struct sockaddr_storage local;
    socklen_t len = sizeof local;
    int fd = socket(master->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    enum gfs_err err = GFS_ERR_CONN;

    if (fd < 0)
        return GFS_ERR_LOCAL;
    if (connect(fd, master->ai_addr, master->ai_addrlen) == 0 &&
        getsockname(fd, (struct sockaddr *)&local, &len) == 0 &&
        getnameinfo((struct sockaddr *)&local, len, ret_host, (socklen_t)host_bytes, NULL, 0,
                    NI_NUMERICHOST) == 0)
        err = GFS_OK;
    close(fd);
    return err;
}

static enum gfs_err toward_master(const char *master_addr, int listen_port,
                                  char ret_addr[ADDR_TEXT_MAX_BYTES])
{
    struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_DGRAM};
    struct addrinfo *master = NULL;
    char master_host[MACHINE_NAME_BYTES], host[NI_MAXHOST], text[NI_MAXHOST + 16];
    const char *colon = strrchr(master_addr, ':');
    enum gfs_err err;

    machine_name(NULL, master_addr, master_host);
    if (!colon || getaddrinfo(master_host, colon + 1, &hints, &master) != 0)
        return GFS_ERR_INVAL;
    err = local_host(master, host, sizeof host);
    freeaddrinfo(master);
    if (err != GFS_OK)
        return err;
    snprintf(text, sizeof text, strchr(host, ':') ? "[%s]:%d" : "%s:%d", host, listen_port);
    if (strlen(text) >= ADDR_TEXT_MAX_BYTES)
        return GFS_ERR_INVAL;
    strcpy(ret_addr, text);
    return GFS_OK;
}

/* Of a name's addresses, prefers the current one (may be empty), then one of the IP version that we
 * listen on. */
static enum gfs_err from_option(const char *given, const char *listen, const char *current,
                                char *ret_addr, char *ret_detail)
{
    char addrs[MASTERS_MAX][ADDR_TEXT_MAX_BYTES];
    size_t count, chosen = 0;
    enum gfs_err err = addr_resolve_all(given, addr_port(listen), addrs, MASTERS_MAX, &count);

    if (err != GFS_OK) {
        snprintf(ret_detail, ADVERTISE_DETAIL_BYTES, "--advertise: cannot resolve %.200s", given);
        return err;
    }
    while (chosen < count && (addrs[chosen][0] == '[') != (listen[0] == '[')) {
        chosen++;
    }
    for (size_t i = 0; i < count; i++) {
        if (addr_is_same_host(addrs[i], current)) {
            chosen = i;
        }
    }
    const char *addr = addrs[chosen < count ? chosen : 0];
    if (addr_is_wildcard(addr)) {
        snprintf(ret_detail, ADVERTISE_DETAIL_BYTES,
                 "--advertise: nothing can connect to %.64s; give an address of this machine",
                 addr);
        return GFS_ERR_INVAL;
    }
    /* Port 0 stands for the port that we got, as in --listen. */
    snprintf(ret_addr, ADDR_TEXT_MAX_BYTES, "%.*s:%d", (int)(strrchr(addr, ':') - addr), addr,
             addr_port(addr) != 0 ? addr_port(addr) : addr_port(listen));
    return GFS_OK;
}

static enum gfs_err from_route(const char *listen, const struct masters *masters, char *ret_addr,
                               char *ret_detail)
{
    enum gfs_err err = GFS_ERR_INVAL;

    snprintf(ret_detail, ADVERTISE_DETAIL_BYTES,
             "--listen %.24s accepts only IPv4, but the master has an IPv6 address: use --listen "
             "'[::]:%d', or give an IPv4 address with --advertise",
             listen, addr_port(listen));
    for (uint32_t i = 0; err != GFS_OK && i < masters->count; i++) {
        const char *master = masters->list[i].addr;

        if (addr_covers(listen, master)) {
            err = toward_master(master, addr_port(listen), ret_addr);
            snprintf(ret_detail, ADVERTISE_DETAIL_BYTES, "no route to the master at %.64s", master);
        }
    }
    return err;
}

enum gfs_err advertise_addr(const char *given, const char *listen, const struct masters *masters,
                            char ret_addr[ADDR_TEXT_MAX_BYTES],
                            char ret_detail[ADVERTISE_DETAIL_BYTES])
{
    if (given[0]) {
        return from_option(given, listen, "", ret_addr, ret_detail);
    }
    if (addr_is_wildcard(listen)) {
        return from_route(listen, masters, ret_addr, ret_detail);
    }
    snprintf(ret_addr, ADDR_TEXT_MAX_BYTES, "%s", listen);
    return GFS_OK;
}

bool advertise_may_move(const char *given, const char *listen)
{
    return given[0] != '\0' ? masters_has_names(given) : addr_is_wildcard(listen);
}

/* An address of another machine may be forwarded to us, if the current one is. */
static bool may_reach_us(const char *addr, const char *listen, const char *current)
{
    if (addr_covers(listen, addr) || addr_is_same_host(addr, listen) ||
        addr_is_same_host(addr, current)) {
        return true;
    }
    return !addr_is_local(addr) && !addr_is_same_host(current, listen);
}

enum advertise_verdict advertise_renew(const char *given, const char *listen,
                                       const struct masters *masters,
                                       char inout_addr[ADDR_TEXT_MAX_BYTES])
{
    char addr[ADDR_TEXT_MAX_BYTES], detail[ADVERTISE_DETAIL_BYTES];
    if (!advertise_may_move(given, listen) || (given[0] == '\0' && addr_is_local(inout_addr))) {
        return ADVERTISE_USE;
    }
    enum gfs_err err = given[0] != '\0' ? from_option(given, listen, inout_addr, addr, detail)
                                        : from_route(listen, masters, addr, detail);
    if (err != GFS_OK) {
        return ADVERTISE_USE;
    }
    bool is_usable = may_reach_us(addr, listen, inout_addr);
    strcpy(inout_addr, addr);
    if (is_usable) {
        return ADVERTISE_USE;
    }
    return addr_is_local(listen) ? ADVERTISE_KEEP_OLD : ADVERTISE_RESTART;
}
