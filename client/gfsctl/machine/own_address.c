#include "own_address.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "client/gfsctl/serve/serve.h"
#include "common/masters/masters.h"
#include "gfs_limits.h"

static bool find_by_route(const char *masters, char ret_addr[ADDR_TEXT_MAX_BYTES])
{
    const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICHOST};
    struct addrinfo *peer = NULL;
    struct masters parsed;
    char bad[MASTERS_TEXT_BYTES], ip[ADDR_TEXT_MAX_BYTES];
    if (masters_parse(masters, &parsed, bad) != GFS_OK || parsed.list[0].addr[0] == '\0') {
        return false;
    }
    ports_strip(parsed.list[0].addr, ip);
    if (getaddrinfo(ip, NULL, &hints, &peer) != 0) {
        return false;
    }
    int fd = socket(peer->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool is_found = fd >= 0 && connect(fd, peer->ai_addr, peer->ai_addrlen) == 0 &&
                    addr_of_socket(fd, false, ret_addr);
    if (fd >= 0) {
        close(fd);
    }
    freeaddrinfo(peer);
    if (is_found) {
        ports_replace(ret_addr, GFS_PORT_MASTER_DEFAULT, ret_addr);
    }
    return is_found;
}

static bool find_default_interface(char ret_name[IF_NAMESIZE])
{
    char line[TEXT_LINE_BYTES], destination[16];
    FILE *routes = fopen("/proc/net/route", "re");
    if (routes == NULL) {
        return false;
    }
    bool is_found = false;
    while (!is_found && fgets(line, sizeof line, routes) != NULL) {
        is_found = sscanf(line, "%15s %15s", ret_name, destination) == 2 &&
                   strcmp(destination, "00000000") == 0;
    }
    fclose(routes);
    return is_found;
}

bool own_address_find(const char *masters, char ret_addr[ADDR_TEXT_MAX_BYTES])
{
    if (masters != NULL) {
        return find_by_route(masters, ret_addr);
    }
    char preferred[IF_NAMESIZE], ip[INET_ADDRSTRLEN];
    bool has_preferred = find_default_interface(preferred);
    struct ifaddrs *all = NULL;
    if (getifaddrs(&all) != 0) {
        return false;
    }
    int count = 0;
    for (const struct ifaddrs *one = all; one != NULL; one = one->ifa_next) {
        if (one->ifa_addr == NULL || one->ifa_addr->sa_family != AF_INET ||
            (one->ifa_flags & (IFF_UP | IFF_LOOPBACK)) != IFF_UP ||
            (has_preferred && strcmp(one->ifa_name, preferred) != 0)) {
            continue;
        }
        inet_ntop(AF_INET, &((const struct sockaddr_in *)one->ifa_addr)->sin_addr, ip, sizeof ip);
        snprintf(ret_addr, ADDR_TEXT_MAX_BYTES, "%s:%d", ip, GFS_PORT_MASTER_DEFAULT);
        count++;
    }
    freeifaddrs(all);
    return count == 1;
}
