#include "ports.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/loop/loop.h"

#define PORTS_WAIT_US 500000
#define PORTS_POLL_US 20000
/* A group keeps its ports, so they lie below the range that the kernel gives to connections. */
#define PORTS_GROUP_FIRST 10000
#define PORTS_GROUP_RANGE 10000
#define PORTS_GROUP_TRIES 100

void ports_replace(const char *addr, int port, char ret_addr[ADDR_TEXT_MAX_BYTES])
{
    char replaced[ADDR_TEXT_MAX_BYTES];
    const char *colon = strrchr(addr, ':');
    assert(colon != NULL);
    snprintf(replaced, sizeof replaced, "%.*s:%d", (int)(colon - addr), addr, port);
    memcpy(ret_addr, replaced, sizeof replaced);
}

void ports_strip(const char *addr, char ret_ip[ADDR_TEXT_MAX_BYTES])
{
    const char *ip = addr[0] == '[' ? addr + 1 : addr;
    snprintf(ret_ip, ADDR_TEXT_MAX_BYTES, "%.*s", (int)strcspn(ip, ip != addr ? "]" : ":"), ip);
}

bool ports_is_free(const char *addr)
{
    char bound[ADDR_TEXT_MAX_BYTES];
    int fd = -1;
    if (addr_listen(addr, 1, &fd, bound) != GFS_OK) {
        return false;
    }
    close(fd);
    return true;
}

enum ctl_exit ports_check(const struct ctl *ctl, const char *addr, const char *advice)
{
    uint64_t deadline_us = clock_now_us() + PORTS_WAIT_US;
    while (!ports_is_free(addr)) {
        if (errno != EADDRINUSE || clock_now_us() > deadline_us) {
            return ctl_fail(ctl, "cannot listen on %s: %s; %s", addr, strerror(errno), advice);
        }
        clock_sleep_us(PORTS_POLL_US);
    }
    return CTL_OK;
}

enum ctl_exit ports_assign(const struct ctl *ctl, const char *first, struct child *masters,
                           int count)
{
    int port = addr_port(first);
    if (port + count - 1 > PORTS_MAX) {
        return ctl_fail(ctl, "%s: %d masters need %d consecutive ports", first, count, count);
    }
    for (int i = 0; i < count; i++) {
        ports_replace(first, port + i, masters[i].addr);
    }
    for (int i = 0, tries = 0; port == 0 && i < count; tries++) {
        if (tries == PORTS_GROUP_TRIES) {
            return ctl_fail(ctl, "%s: no free port: %s", first, strerror(errno));
        }
        /* Processes that start at the same time try different ports. */
        unsigned offset = ((unsigned)getpid() * 101u + (unsigned)tries) % PORTS_GROUP_RANGE;
        ports_replace(first, PORTS_GROUP_FIRST + (int)offset, masters[i].addr);
        i += ports_is_free(masters[i].addr);
    }
    return CTL_OK;
}

void ports_list(const struct child *masters, int count, char ret_list[PORTS_LIST_BYTES])
{
    assert(count >= 1 && count <= PORTS_MASTERS_MAX);
    int used = 0;
    for (int i = 0; i < count; i++) {
        used += snprintf(ret_list + used, (size_t)(PORTS_LIST_BYTES - used), "%s%s",
                         i > 0 ? "," : "", masters[i].addr);
    }
}
